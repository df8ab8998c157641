// Command driver lets the scenario suite use the Go client. tests/clients/README.md has the protocol.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"math"
	"os"
	"sync"
	"time"

	"multiraft"
)

type object = map[string]any

type request struct {
	ID, Limit, Amount, Workers, Take           int
	Op, Client, Name, Token, CA, Cert, Cluster string
	Snapshot, Feed, Position                   string
	Checkpoint                                 *float64
	Discovery, Sum                             *bool
	Compact, Exclusive, Peek, Local            bool
	TakeOver                                   bool   `json:"take_over"`
	TokenFile                                  string `json:"token_file"`
	KeyFile                                    string `json:"key_file"`
	Endpoints                                  []string
	Group                                      *uint64
	Key, Value, Prefix, Start, End, From, To   []byte
	Timeout, TTL, Wait, Seconds, Pause         *float64
	CancelAfter                                *float64        `json:"cancel_after"`
	By                                         int64           `json:"by,string"`
	Number                                     int64           `json:"number,string"`
	AtLeast                                    *int64          `json:"at_least,string"`
	AtMost                                     *int64          `json:"at_most,string"`
	DeleteAtZero                               bool            `json:"delete_at_zero"`
	IfMatch                                    *multiraft.ETag `json:"if_match,string"`
	IfAbsent                                   bool            `json:"if_absent"`
	Reverse, Initial, Status, Write, Catch     bool
	KeepTTL                                    bool            `json:"keep_ttl"`
	KeysOnly                                   bool            `json:"keys_only"`
	SameUser                                   bool            `json:"same_user"`
	ETag                                       *multiraft.ETag `json:"etag,string"`
	Exists                                     bool
	Count, Part                                *int
	Keys, Parts                                [][]byte
	Text, Journal                              string
	Crash                                      bool
	Runs                                       []int
	Steps, Compare, Then, Otherwise            []request
}

var (
	clients, watchers, locks, snapshots, shares sync.Map
	errAborted                                  = errors.New("aborted by the scenario")
	kinds                                       = map[string]error{
		"ConditionFailed": multiraft.ErrConditionFailed,
		"Unavailable":     multiraft.ErrUnavailable,
		"OutcomeUnknown":  multiraft.ErrOutcomeUnknown,
		"Unauthenticated": multiraft.ErrUnauthenticated,
		"Forbidden":       multiraft.ErrForbidden,
		"InvalidRequest":  multiraft.ErrInvalidRequest,
		"Compacted":       multiraft.ErrCompacted,
		"SnapshotExpired": multiraft.ErrSnapshotExpired,
		"Aborted":         errAborted,
	}
)

func main() {
	input, output := json.NewDecoder(os.Stdin), log.New(os.Stdout, "", 0)
	for {
		var r request
		if err := input.Decode(&r); err == io.EOF {
			return
		} else if err != nil {
			log.Fatal(err)
		}
		go func() {
			ctx, finish := r.context()
			result, err := r.serve(ctx)
			finish()
			reply := object{"id": r.ID, "result": result}
			if err != nil {
				reply = object{"id": r.ID, "error": describe(err)}
			}
			line, _ := json.Marshal(reply)
			output.Printf("%s", line)
		}()
	}
}

func describe(err error) object {
	kind, details := "Other", &multiraft.Error{}
	for name, target := range kinds {
		if errors.Is(err, target) {
			kind = name
		}
	}
	// These errors also match one of the kinds above.
	if errors.Is(err, multiraft.ErrLockTaken) {
		kind = "LockTaken"
	}
	if errors.Is(err, multiraft.ErrLockLost) {
		kind = "LockLost"
	}
	if errors.Is(err, multiraft.ErrFeedInUse) {
		kind = "FeedInUse"
	}
	if errors.Is(err, multiraft.ErrFeedTakenOver) {
		kind = "FeedTakenOver"
	}
	if errors.Is(err, context.Canceled) {
		kind = "Cancelled"
	}
	errors.As(err, &details)
	return object{"kind": kind, "code": details.Code, "message": err.Error(), "request_id": details.RequestID,
		"retry_text": multiraft.RetryText(err)}
}

func load[T any](named *sync.Map, name string) *T {
	value, _ := named.Load(name)
	return value.(*T)
}

func seconds(count *float64) time.Duration { return time.Duration(*count * float64(time.Second)) }

func encode(item multiraft.Item) object {
	fields := object{"key": []byte(item.Key), "value": append([]byte{}, item.Value...), "etag": fmt.Sprint(item.ETag)}
	if item.TTL != 0 {
		fields["ttl"] = item.TTL.Seconds()
	}
	return fields
}

// context also returns a function that keeps it from being cancelled, because a watch outlives its request.
func (r *request) context() (context.Context, func() bool) {
	if r.CancelAfter == nil {
		return context.Background(), func() bool { return true }
	}
	ctx, cancel := context.WithCancel(context.Background())
	return ctx, time.AfterFunc(seconds(r.CancelAfter), cancel).Stop
}

func (r *request) db() *multiraft.Keyspace {
	client := load[multiraft.Client](&clients, r.Client)
	db := &client.Keyspace
	if r.Group != nil {
		db = client.Group(*r.Group)
	}
	if r.Journal != "" {
		db = db.WithRetryHook(r.writeJournal)
	}
	return db
}

// itemReader has the reads that a keyspace, its local view and a snapshot have in common.
type itemReader interface {
	Get(context.Context, string) (*multiraft.Item, error)
	Scan(context.Context, multiraft.ScanOptions) *multiraft.Scanner
}

// keyspace has the calls that can be local.
type keyspace interface {
	itemReader
	Transact(context.Context, func(*multiraft.Txn) error) error
}

func (r *request) keyspace() keyspace {
	if r.Local {
		return r.db().Local()
	}
	return r.db()
}

func (r *request) itemReader() itemReader {
	if r.Local {
		return r.keyspace()
	}
	return r.reader()
}

func (r *request) writeOptions() (options []multiraft.WriteOption) {
	if r.TTL != nil {
		options = append(options, multiraft.TTL(seconds(r.TTL)))
	}
	if r.IfMatch != nil {
		options = append(options, multiraft.IfMatch(*r.IfMatch))
	}
	if r.KeepTTL {
		options = append(options, multiraft.KeepTTL())
	}
	if r.AtLeast != nil {
		options = append(options, multiraft.AtLeast(*r.AtLeast))
	}
	if r.AtMost != nil {
		options = append(options, multiraft.AtMost(*r.AtMost))
	}
	if r.DeleteAtZero {
		options = append(options, multiraft.DeleteAtZero())
	}
	if r.IfAbsent {
		options = append(options, multiraft.IfAbsent())
	}
	return options
}

func (r *request) serve(ctx context.Context) (any, error) {
	switch key := string(r.Key); r.Op {
	case "open":
		options := []multiraft.Option{multiraft.WithToken(r.Token), multiraft.WithTokenFile(r.TokenFile),
			multiraft.WithCA(r.CA), multiraft.WithCertificate(r.Cert, r.KeyFile), multiraft.WithCluster(r.Cluster)}
		if r.Timeout != nil {
			options = append(options, multiraft.WithTimeout(seconds(r.Timeout)))
		}
		if r.Discovery != nil {
			options = append(options, multiraft.WithDiscovery(*r.Discovery))
		}
		client, err := multiraft.New(r.Endpoints, options...)
		clients.Store(r.Client, client)
		return nil, err
	case "close":
		return nil, load[multiraft.Client](&clients, r.Client).Close()
	case "get":
		item, err := r.itemReader().Get(ctx, key)
		if item == nil {
			return nil, err
		}
		return encode(*item), err
	case "put":
		etag, err := r.db().Put(ctx, key, r.Value, r.writeOptions()...)
		return fmt.Sprint(etag), err
	case "delete":
		return r.db().Delete(ctx, key, r.writeOptions()...)
	case "add":
		sum, err := r.db().Add(ctx, key, r.By, r.writeOptions()...)
		return fmt.Sprint(sum), err
	case "max":
		return nil, r.db().Max(ctx, key, r.Number)
	case "append":
		appended, err := r.db().Append(ctx, string(r.Prefix), r.Value, r.writeOptions()...)
		return []byte(appended), err
	case "scan":
		return r.collect(r.itemReader().Scan(ctx, r.scanOptions()))
	case "get_many":
		return encodeAll(r.db().GetMany(ctx, r.keys()...))
	case "count":
		return r.reader().Count(ctx, r.span())
	case "delete_prefix":
		return nil, r.db().DeletePrefix(ctx, string(r.Prefix))
	case "delete_span":
		return nil, r.db().DeleteSpan(ctx, string(r.Start), string(r.End))
	case "txn":
		return r.txn(ctx)
	case "batch":
		results, err := r.db().Batch(ctx, operations(r.Steps)...)
		return encodeResults(results), err
	case "retry":
		return r.retry(ctx)
	case "book":
		return r.book(ctx)
	case "transact":
		return r.transact(ctx)
	case "transfer":
		return nil, r.keyspace().Transact(ctx, r.transfer)
	case "watch":
		watcher, err := r.db().Watch(ctx, multiraft.WatchOptions{
			Key: key, Prefix: string(r.Prefix), Start: string(r.Start), End: string(r.End), Initial: r.Initial,
			Status: r.Status, Position: r.Position,
		})
		watchers.Store(r.Name, watcher)
		return nil, err
	case "feed":
		feed, err := r.feed(ctx)
		watchers.Store(r.Name, feed)
		return nil, err
	case "create_feed":
		return nil, r.createFeed(ctx)
	case "delete_feed":
		return nil, r.db().DeleteFeed(ctx, r.Feed)
	case "share":
		share, err := r.db().Share(ctx, string(r.Prefix), *r.Count, seconds(r.TTL))
		shares.Store(r.Name, share)
		return nil, err
	case "next_part":
		return r.nextPart(load[multiraft.Share](&shares, r.Name))
	case "unshare":
		load[multiraft.Share](&shares, r.Name).Close()
		return nil, nil
	case "ack":
		return nil, load[multiraft.Feed](&watchers, r.Name).Ack(ctx, r.Position)
	case "staleness":
		return r.staleness(), nil
	case "snapshot":
		return r.snapshot(ctx)
	case "open_snapshot":
		snapshot, err := r.db().OpenSnapshot(ctx, r.Text, secondsOrZero(r.TTL))
		snapshots.Store(r.Name, snapshot)
		return nil, err
	case "detach":
		load[multiraft.Snapshot](&snapshots, r.Name).Detach()
		return nil, nil
	case "release":
		load[multiraft.Snapshot](&snapshots, r.Name).Close()
		return nil, nil
	case "next":
		return r.next(ctx, r.events())
	case "unwatch":
		r.events().Close()
		return nil, nil
	case "lock":
		lock, err := r.lock(ctx)
		if err != nil {
			return nil, err
		}
		locks.Store(r.Name, lock)
		return fmt.Sprint(lock.Token()), nil
	case "lost":
		return load[multiraft.Lock](&locks, r.Name).Context().Err() != nil, nil
	case "unlock":
		return nil, load[multiraft.Lock](&locks, r.Name).Unlock(ctx)
	case "load":
		return r.runLoad(ctx), nil
	}
	return nil, fmt.Errorf("unknown operation %s", r.Op)
}

func (r *request) lock(ctx context.Context) (*multiraft.Lock, error) {
	if r.Wait == nil {
		return r.db().Lock(ctx, string(r.Key), seconds(r.TTL))
	}
	return r.db().LockWithin(ctx, string(r.Key), seconds(r.TTL), seconds(r.Wait))
}

func (r *request) nextPart(share *multiraft.Share) (any, error) {
	if !share.Next() {
		return nil, share.Err()
	}
	part, lock := share.Part()
	locks.Store(fmt.Sprintf("%s/%d", r.Name, part), lock)
	return part, nil
}

func (r *request) runLoad(ctx context.Context) object {
	var mutex sync.Mutex
	var workers sync.WaitGroup
	db, began := r.db(), time.Now()
	done, failed := make([]int, int(math.Ceil(*r.Seconds))), 0
	for i := 0; i < r.Workers; i++ {
		workers.Add(1)
		go func() {
			defer workers.Done()
			for time.Since(began) < seconds(r.Seconds) && ctx.Err() == nil {
				var err error
				if r.Write {
					_, err = db.Add(ctx, string(r.Key), 1)
				} else {
					_, err = db.Get(ctx, string(r.Key))
				}
				mutex.Lock()
				if second := int(time.Since(began).Seconds()); err != nil {
					failed++
				} else if second < len(done) {
					done[second]++
				}
				mutex.Unlock()
				if r.Pause != nil {
					time.Sleep(seconds(r.Pause))
				}
			}
		}()
	}
	workers.Wait()
	return object{"done": done, "failed": failed}
}

func (r *request) next(ctx context.Context, watcher events) (any, error) {
	var limit <-chan time.Time
	if r.Wait != nil {
		limit = time.After(seconds(r.Wait))
	}
	if r.Wait != nil || r.CancelAfter != nil {
		select {
		case <-watcher.Ready():
		case <-limit:
			return nil, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	if !watcher.Next() {
		return nil, watcher.Err()
	}
	return encodeEvent(watcher.Event()), nil
}

func (r *request) span() multiraft.Span {
	return multiraft.Span{Prefix: string(r.Prefix), Start: string(r.Start), End: string(r.End)}
}

func (r *request) scanOptions() multiraft.ScanOptions {
	return multiraft.ScanOptions{Prefix: string(r.Prefix), Start: string(r.Start), End: string(r.End),
		Limit: r.Limit, Reverse: r.Reverse, KeysOnly: r.KeysOnly}
}

func (r *request) collect(scanner *multiraft.Scanner) ([]object, error) {
	items := []object{}
	for (r.Take == 0 || len(items) < r.Take) && scanner.Next() {
		items = append(items, encode(scanner.Item()))
	}
	return items, scanner.Err()
}
