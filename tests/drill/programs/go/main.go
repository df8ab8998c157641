// The applications of the drill that use the Go library. The argument names one of them.
package main

import (
	"context"
	"encoding/json"
	"io"
	"log"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"multiraft"
)

// Each application runs until its context ends, and then reports its final state.
var applications = map[string]func(running context.Context){"cache": runCache, "lock": runLock}

type fields map[string]any

var (
	outputLock sync.Mutex
	calls      atomic.Int64
)

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func report(line fields) {
	outputLock.Lock()
	defer outputLock.Unlock()
	must(json.NewEncoder(os.Stdout).Encode(line))
}

// begin reports the beginning of a call, and returns the function that reports its end.
func begin(name string) func(error) {
	number := calls.Add(1)
	report(fields{"begin": number, "call": name})
	return func(err error) {
		line := fields{"end": number}
		if err != nil {
			line["error"] = err.Error()
		}
		report(line)
	}
}

// pause returns false if ctx ends first.
func pause(ctx context.Context, duration time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(duration):
		return true
	}
}

func connect() *multiraft.Client {
	db, err := multiraft.New(nil)
	must(err)
	return db
}

func main() {
	running, stop := context.WithCancel(context.Background())
	go func() {
		_, err := io.Copy(io.Discard, os.Stdin)
		must(err)
		stop()
	}()
	applications[os.Args[1]](running)
}
