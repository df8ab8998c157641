package multiraft

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"sync"
	"time"
)

const (
	checkpointMin     = 100 * time.Millisecond
	checkpointDefault = 5 * time.Second
	checkpointMax     = time.Hour
	ackTimeout        = 5 * time.Second
	ackRetryPause     = time.Second
)

var feedNamePattern = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$`)

// FeedOptions says where a feed begins, and how often it has a checkpoint.
type FeedOptions struct {
	// Position is that of the last stored checkpoint. Without one, the feed begins with a put for
	// each existing key.
	Position string
	// Checkpoint is the time between two checkpoints while keys change. It must be 100 milliseconds
	// to an hour, or 0 for five seconds.
	Checkpoint time.Duration
}

// Feed iterates over the changes that the cluster keeps for one consumer, with checkpoints between
// them. After [ErrCompacted], discard what it has delivered, and open it again without a position.
// Only its methods Ack and Close are safe for concurrent use.
type Feed struct {
	iterator
	keyspace *Keyspace // It is pinned to the cluster that has described the feed.
	route    string
	snapshot *Snapshot // Nil if the feed has begun at a position.

	listing *Scanner // Nil once the keys of the snapshot are delivered.
	stream  *changeStream
	events  []Event

	mutex      sync.Mutex
	endRetries context.CancelFunc // Those of the latest acknowledgement.
}

// Feed reads a feed that an operator has created. It reports each change once, and reconnects
// through any outage, until ctx ends or it is closed. The caller must close it.
func (k *Keyspace) Feed(ctx context.Context, name string, options FeedOptions) (*Feed, error) {
	if options.Checkpoint == 0 {
		options.Checkpoint = checkpointDefault
	}
	if err := checkFeed(name, options); err != nil {
		return nil, err
	}
	if err := k.checkSharded("a feed"); err != nil {
		return nil, err
	}
	f := &Feed{keyspace: k, route: "/feeds/" + name, endRetries: func() {}}
	f.begin(ctx, k.caller, f.nextStep)
	if err := f.open(options); err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

// Ack lets the cluster forget the changes up to a checkpoint, whose position you must have stored.
// If the cluster is unavailable, it returns nil after five seconds and retries in the background.
func (f *Feed) Ack(ctx context.Context, position string) error {
	if err := checkPosition(position); err != nil {
		return err
	}
	if f.isClosed.Load() {
		return &Error{Kind: ErrInvalidRequest, Code: "closed", Detail: "the feed is closed; start a new one"}
	}
	retries := f.replaceRetries()
	err := f.sendAck(ctx, position)
	if !isOutage(err) {
		return compactedIfReplaced(err)
	}
	// An idle feed has no further checkpoint, whose acknowledgement would release the space.
	f.caller.spawn(func() {
		for f.caller.sleep(retries, ackRetryPause) == nil && isOutage(f.sendAck(retries, position)) {
		}
	})
	if interruption := f.caller.interruption(ctx); interruption != nil {
		return interruption
	}
	return nil
}

// Close ends the iteration and closes its connection. The feed stays in the cluster.
func (f *Feed) Close() {
	if f.close(); f.snapshot != nil {
		f.snapshot.Close()
	}
}

func (f *Feed) open(o FeedOptions) error {
	var description jsonFeed
	r := f.keyspace.request(http.MethodGet, f.route, "")
	r.result = &description
	a, err := f.keyspace.callNewRoute(f.ctx, r, nil)
	if err != nil {
		return err
	}
	k, span := f.keyspace.pinnedTo(a.epoch), description.span()
	query := fmt.Sprintf("%s&checkpoint=%dms", span.query(), o.Checkpoint.Milliseconds())
	f.keyspace = k
	f.stream = &changeStream{ctx: f.ctx, keyspace: k, query: query, isFeed: true, position: o.Position}
	if o.Position != "" {
		if description.State == "lost" {
			return startOver("the feed has lost changes")
		}
		return compactedIfReplaced(f.stream.connect())
	}
	// In this order, the feed keeps every change after the snapshot.
	if _, err := k.callNewRoute(f.ctx, k.request(http.MethodPost, f.route+"/restart", ""), struct{}{}); err != nil {
		return err
	}
	f.snapshot, err = k.takeSnapshot(f.ctx, f.ctx, SnapshotOptions{Prefix: span.Prefix, Start: span.Start, End: span.End})
	if err == nil {
		f.listing, f.stream.position = f.snapshot.Scan(f.ctx, ScanOptions{}), f.snapshot.position
	}
	return err
}

func (f *Feed) nextStep() (event Event, hasEvent bool, err error) {
	switch {
	case f.listing != nil:
		return f.nextListed()
	case len(f.events) > 0:
		event, f.events = f.events[0], f.events[1:]
		return event, true, nil
	}
	f.events, err = f.stream.receive()
	return event, false, compactedIfReplaced(err)
}

func (f *Feed) nextListed() (event Event, hasEvent bool, err error) {
	item, err := f.listing.resume()
	switch {
	case item != nil:
		return Event{Type: EventPut, Item: *item}, true, nil
	case errors.Is(err, ErrSnapshotExpired):
		return event, false, startOver("the snapshot expired before its keys were read")
	case err != nil:
		return event, false, err
	}
	f.listing = nil
	f.snapshot.Close()
	return Event{Type: EventCheckpoint, Position: f.snapshot.position, Time: f.snapshot.time}, true, nil
}

// replaceRetries returns a context that the next acknowledgement ends.
func (f *Feed) replaceRetries() (retries context.Context) {
	f.mutex.Lock()
	defer f.mutex.Unlock()
	f.endRetries()
	retries, f.endRetries = context.WithCancel(f.ctx)
	return retries
}

func (f *Feed) sendAck(ctx context.Context, position string) error {
	ctx, cancel := context.WithTimeout(ctx, ackTimeout)
	defer cancel()
	_, err := f.keyspace.callNewRoute(ctx, f.keyspace.request(http.MethodPost, f.route+"/ack", ""), jsonPosition{position})
	return err
}

func checkFeed(name string, o FeedOptions) error {
	switch {
	case !feedNamePattern.MatchString(name):
		return invalid("the name of a feed must have 1 to 64 letters, digits, dots, underscores or hyphens, " +
			"and begin with a letter or a digit")
	case o.Checkpoint < checkpointMin || o.Checkpoint > checkpointMax:
		return invalid("the time between checkpoints must be 0.1 to 3600 seconds, not %v", o.Checkpoint)
	case o.Position != "":
		return checkPosition(o.Position)
	}
	return nil
}

func startOver(reason string) *Error {
	return &Error{Kind: ErrCompacted, Code: "compacted",
		Detail: reason + "; discard what the feed has delivered, and open it without a position"}
}
