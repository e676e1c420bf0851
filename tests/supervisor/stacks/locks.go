// One goroutine takes a lock twice, and another blocks its thread.
package main

import (
	"sync"
	"syscall"
	"time"
)

var table sync.Mutex

func compact() {
	table.Lock()
	table.Lock() // again
}

func main() {
	go compact()
	time.Sleep(time.Millisecond)
	for {
		syscall.Pause() // pause
	}
}
