package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"multiraft"
)

const (
	lockGroup = 8
	lockTTL   = 30 * time.Second
	// A turn is long enough for a renewal, which is due after a fifth of the time to live.
	lockTurn  = 8 * time.Second
	lockPause = 500 * time.Millisecond
)

// handover is the call that lasts from the release of the lock until the next holder has it.
type handover struct {
	mutex sync.Mutex
	end   func(error)
}

func (h *handover) replace(next func(error)) {
	h.mutex.Lock()
	defer h.mutex.Unlock()
	if h.end != nil {
		h.end(nil)
	}
	h.end = next
}

// hold works under the lock for one turn, and stops at once if the lock is lost.
func hold(running context.Context, group *multiraft.Keyspace, lock *multiraft.Lock) {
	for began := time.Now(); time.Since(began) < lockTurn && running.Err() == nil; {
		end := begin("work")
		_, err := group.Put(lock.Context(), "work", []byte(fmt.Sprint(lock.Token())))
		if lock.Context().Err() != nil {
			end(errors.New("the lock is lost"))
			return
		}
		end(err)
		pause(lock.Context(), lockPause)
	}
}

func contend(running context.Context, holder string, next *handover) {
	group := connect().Group(lockGroup)
	for pause(running, lockPause) {
		lock, err := group.Lock(running, "lock", lockTTL)
		if err != nil {
			if running.Err() == nil {
				begin("lock")(err)
			}
			continue
		}
		report(fields{"fact": "acquired", "holder": holder, "token": lock.Token()})
		next.replace(nil)
		hold(running, group, lock)
		report(fields{"fact": "released"})
		next.replace(begin("handover"))
		end := begin("unlock")
		end(lock.Unlock(context.Background()))
	}
}

// runLock lets two holders, each with its own client, take turns at a lock in an explicit group.
func runLock(running context.Context) {
	report(fields{"ready": true})
	var next handover
	var holders sync.WaitGroup
	for _, holder := range []string{"ada", "bob"} {
		holders.Add(1)
		go func(holder string) {
			defer holders.Done()
			contend(running, holder, &next)
		}(holder)
	}
	holders.Wait()
	next.replace(nil)
	report(fields{"fact": "stopped"})
}
