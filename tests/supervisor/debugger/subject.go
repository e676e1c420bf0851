// Panics in a goroutine, after three deposits.
package main

import "time"

var balances = []int{0, 0, 0}

//go:noinline
func deposit(account int) {
	time.Sleep(100 * time.Millisecond)
	balances[account]++ // panics
}

func main() {
	go func() {
		for account := 0; ; account++ {
			deposit(account)
		}
	}()
	select {}
}
