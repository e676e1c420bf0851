// Sleeps while another goroutine is blocked in a read of standard input, and prints the whole seconds that it took.
package main

import (
	"fmt"
	"os"
	"time"
)

func main() {
	start := time.Now()
	go os.Stdin.Read(make([]byte, 1))
	time.Sleep(100 * time.Millisecond)
	fmt.Println(int(time.Since(start).Seconds()))
}
