// Reads from a socket while another goroutine keeps the only CPU busy, so that only sysmon polls the network.
package main

import (
	"fmt"
	"net"
	"runtime"
	"time"
)

func main() {
	listener, _ := net.Listen("tcp", "127.0.0.1:0")
	client, _ := net.Dial("tcp", listener.Addr().String())
	server, _ := listener.Accept()
	go func() {
		for start, sent := time.Now(), false; ; runtime.Gosched() {
			if time.Since(start) > 30*time.Millisecond && !sent {
				client.Write([]byte("hello"))
				sent = true
			}
		}
	}()
	buffer := make([]byte, 9)
	count, _ := server.Read(buffer)
	fmt.Println(string(buffer[:count]))
}
