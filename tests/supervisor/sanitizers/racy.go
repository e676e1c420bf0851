// Has a data race, and keeps running.
package main

import "time"

var term int

func nextTerm() { term++ }

func main() {
	go nextTerm()
	go nextTerm()
	time.Sleep(time.Hour)
}
