// Command workload is the Go workload of bench/calls/run, which describes its jobs.
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"multiraft"
)

type stream interface {
	Next() bool
	Event() multiraft.Event
	Err() error
	Close()
}

var (
	ctx      = context.Background()
	db       = must(multiraft.New(nil))
	subspace = multiraft.NewSubspace("tuples/")
	events   stream

	// The input of the current job.
	prefix, packed string
	keys           []string
	value          []byte
	tuple          multiraft.Tuple
)

var calls = map[string]func(){
	"get":           func() { must(db.Get(ctx, keys[0])) },
	"get_local":     func() { must(db.Local().Get(ctx, keys[0])) },
	"put":           func() { must(db.Put(ctx, keys[0], value)) },
	"delete":        func() { must(db.Delete(ctx, keys[0])) },
	"add":           func() { must(db.Add(ctx, keys[0], 1)) },
	"add_bounded":   func() { must(db.Add(ctx, keys[0], 1, multiraft.AtMost(1e9))) },
	"max":           func() { check(db.Max(ctx, keys[0], 1)) },
	"append":        func() { must(db.Append(ctx, prefix, value)) },
	"lock":          func() { check(must(db.Lock(ctx, keys[0], 15*time.Second)).Unlock(ctx)) },
	"get_many":      func() { must(db.GetMany(ctx, keys...)) },
	"batch":         func() { must(db.Batch(ctx, forKeys(put)...)) },
	"txn":           txn,
	"transact":      func() { rewrite(func(t *multiraft.Txn) { must(t.GetMany(keys...)) }) },
	"transact_scan": func() { rewrite(func(t *multiraft.Txn) { drain(t.Scan(all())) }) },
	"scan":          func() { drain(db.Scan(ctx, all())) },
	"count":         func() { must(db.Count(ctx, multiraft.Span{Prefix: prefix})) },
	"delete_span":   func() { check(db.DeleteSpan(ctx, prefix, prefix+"~")) },
	"snapshot":      scanSnapshot,
	"open_watch":    func() { events = must(db.Watch(ctx, multiraft.WatchOptions{Prefix: prefix})) },
	"open_feed":     openFeed,
	"events":        func() { awaitEvents("put", len(keys)) },
	"close":         func() { events.Close() },
	"pack":          func() { must(subspace.Pack(tuple)) },
	"unpack":        func() { must(subspace.Unpack(packed)) },
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](result T, err error) T {
	check(err)
	return result
}

func forKeys[T any](of func(key string) T) []T {
	results := make([]T, len(keys))
	for i, key := range keys {
		results[i] = of(key)
	}
	return results
}

func put(key string) multiraft.Op { return multiraft.OpPut(key, value) }

func all() multiraft.ScanOptions { return multiraft.ScanOptions{Prefix: prefix} }

func txn() {
	must(db.Txn(ctx, multiraft.TxnRequest{Compare: forKeys(multiraft.CompareExists), Then: forKeys(put)}))
}

func rewrite(read func(*multiraft.Txn)) {
	check(db.Transact(ctx, func(t *multiraft.Txn) error {
		read(t)
		for _, key := range keys {
			check(t.Put(key, value))
		}
		return nil
	}))
}

func drain(scanner *multiraft.Scanner) {
	for scanner.Next() {
	}
	check(scanner.Err())
}

func scanSnapshot() {
	snapshot := must(db.Snapshot(ctx, multiraft.SnapshotOptions{Prefix: prefix}))
	defer snapshot.Close()
	drain(snapshot.Scan(ctx, all()))
}

func openFeed() {
	events = must(db.Feed(ctx, "application.calls", multiraft.FeedOptions{}))
	awaitEvents("checkpoint", 1)
}

func awaitEvents(kind multiraft.EventType, count int) {
	for count > 0 && events.Next() {
		if events.Event().Type == kind {
			count--
		}
	}
	check(events.Err())
}

func main() {
	defer db.Close()
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		var name string
		var count, bytes int
		var seconds float64
		must(fmt.Sscan(input.Text(), &name, &prefix, &count, &bytes, &seconds))
		keys, value, tuple = nil, []byte(strings.Repeat("v", bytes)), nil
		for i := 0; i < count; i++ {
			keys = append(keys, fmt.Sprintf("%s%06d", prefix, i))
		}
		if strings.HasSuffix(name, "pack") {
			for i := range keys {
				tuple = append(tuple, i*1000, string(value))
			}
			packed = must(subspace.Pack(tuple))
		}
		call, done := calls[name], 0
		for began := time.Now(); done == 0 || time.Since(began).Seconds() < seconds; done++ {
			call()
		}
		fmt.Println(done)
	}
}
