// Usage: loops KIND. A goroutine waits in a loop of this kind, which another ends after a second.
package main

import (
	"fmt"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

func main() {
	var done int32
	var lock sync.Mutex
	channel, start := make(chan int32, 1), time.Now()
	closed, silent := make(chan int), make(chan int)
	close(closed)
	go func() {
		time.Sleep(time.Second)
		runtime.GC()
		atomic.StoreInt32(&done, 1)
		channel <- 1
	}()
	for seen := int32(0); seen == 0; {
		switch os.Args[1][0] {
		case 'f':
			seen = atomic.LoadInt32(&done)
		case 'm':
			lock.Lock()
			seen = atomic.LoadInt32(&done)
			lock.Unlock()
		case 'c':
			select {
			case seen = <-channel:
			case <-closed:
			case <-closed:
			case <-silent:
			}
		case 's':
			select {
			case seen = <-channel:
			default:
			}
		}
	}
	fmt.Printf("%s: %.0f\n", os.Args[1], time.Since(start).Seconds())
}
