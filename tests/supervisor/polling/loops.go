// The loops of loops.c, in Go.
package main

import (
	"fmt"
	"os"
	"strconv"
	"time"
)

func main() {
	amount, _ := strconv.Atoi(os.Args[3])
	content, _ := os.Open("content")
	buffer := make([]byte, 1)
	start := time.Now()
	poll := map[string]func() bool{
		"clock": func() bool { return time.Since(start) >= time.Duration(amount)*time.Second },
		"exists": func() bool {
			_, err := os.Stat("stop")
			return err == nil
		},
		"tail": func() bool {
			length, _ := content.Read(buffer)
			return length > 0
		},
		"print": func() bool {
			fmt.Println(".")
			return time.Since(start) >= time.Duration(amount)*time.Second
		},
		"reopen": func() bool {
			bytes, _ := os.ReadFile("content")
			return len(bytes) > 0
		},
	}[os.Args[1]]
	rounds := 0
	if os.Args[2] == "wait" {
		for !poll() {
			rounds++
		}
	} else {
		var records []bool
		for ; rounds < amount; rounds++ {
			records = append(records, poll())
		}
	}
	fmt.Println(time.Since(start).Milliseconds(), rounds)
}
