package main

import (
	"context"
	"fmt"
	"log"
	"strconv"
	"sync"
	"time"

	"multiraft"
)

const (
	cachePrefix = "cache/"
	cacheSlots  = 4
	cachePause  = 300 * time.Millisecond
)

// cache follows a prefix in two ranges. The value of a deleted key is 0.
type cache struct {
	mutex   sync.Mutex
	values  map[string]int
	changed map[string]chan struct{} // It is closed at the key's next event.
}

func (c *cache) follow(watcher *multiraft.Watcher) {
	for watcher.Next() {
		event := watcher.Event()
		value := 0
		if event.Type != multiraft.EventDelete {
			value = number(event.Value)
		}
		report(fields{"fact": "delivered", "key": event.Key, "value": value})
		c.mutex.Lock()
		c.values[event.Key] = value
		if changed := c.changed[event.Key]; changed != nil {
			close(changed)
			delete(c.changed, event.Key)
		}
		c.mutex.Unlock()
	}
	log.Fatal("the watch has ended: ", watcher.Err())
}

// change writes a key, and then waits until the cache has the change.
func (c *cache) change(db *multiraft.Client, key string, value int) (err error) {
	changed := make(chan struct{})
	c.mutex.Lock()
	c.changed[key] = changed
	c.mutex.Unlock()

	report(fields{"fact": "writing", "key": key, "value": value})
	end := begin("write and follow")
	defer func() { end(err) }()
	if value == 0 {
		_, err = db.Delete(context.Background(), key)
	} else {
		_, err = db.Put(context.Background(), key, []byte(strconv.Itoa(value)))
	}
	if err == nil {
		<-changed
	}
	return err
}

// write keeps one change of a key in progress, because a watch that has to read the keys again
// reports only the last of several.
func (c *cache) write(running context.Context, db *multiraft.Client, slot int) {
	pause(running, time.Duration(slot)*cachePause)
	for generation := 0; running.Err() == nil; generation++ {
		key := fmt.Sprintf("%s%d/%d-%d", cachePrefix, slot%2, slot, generation)
		for version := 1; running.Err() == nil; version++ {
			value := version
			if version%4 == 0 {
				value = 0
			}
			err := c.change(db, key, value)
			pause(running, cacheSlots*cachePause)
			if err != nil {
				report(fields{"fact": "abandoned", "key": key})
				break
			}
		}
	}
}

func number(text []byte) int {
	value, err := strconv.Atoi(string(text))
	must(err)
	return value
}

func runCache(running context.Context) {
	ctx, db := context.Background(), connect()
	c := &cache{values: map[string]int{}, changed: map[string]chan struct{}{}}
	watcher, err := db.Watch(ctx, multiraft.WatchOptions{Prefix: cachePrefix, Initial: true})
	must(err)
	go c.follow(watcher)
	report(fields{"ready": true})

	var writers sync.WaitGroup
	for slot := 0; slot < cacheSlots; slot++ {
		writers.Add(1)
		go func(slot int) {
			defer writers.Done()
			c.write(running, db, slot)
		}(slot)
	}
	writers.Wait()

	stored := map[string]int{}
	scanner := db.Scan(ctx, multiraft.ScanOptions{Prefix: cachePrefix})
	for scanner.Next() {
		stored[scanner.Item().Key] = number(scanner.Item().Value)
	}
	must(scanner.Err())
	c.mutex.Lock()
	defer c.mutex.Unlock()
	report(fields{"fact": "compared", "cached": c.values, "stored": stored})
}
