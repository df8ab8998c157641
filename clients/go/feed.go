package multiraft

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	checkpointMin     = 100 * time.Millisecond
	checkpointDefault = 5 * time.Second
	checkpointMax     = time.Hour
	feedPartsMax      = 64
	ackTimeout        = 5 * time.Second
	ackRetryPause     = time.Second
	// Applications store and acknowledge each EventProgress, and that writes to the ranges.
	progressInterval = time.Second
)

var feedNamePattern = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$`)

// FeedOptions says where a feed begins, which events it has, and whether it excludes other consumers.
type FeedOptions struct {
	// Position is the last stored one. Without one, the feed begins with a put for each existing key.
	Position string
	// Checkpoint is the time between two checkpoints while keys change. It must be 100 milliseconds
	// to an hour, or 0 for five seconds. For a part, 0 means that there are no checkpoints.
	Checkpoint time.Duration
	// Compact says that you handle EventDeleteSpan, which a compact feed needs. It also acts as Exclusive.
	Compact bool
	// Status adds EventProgress, EventIdle, EventConnected and EventDisconnected.
	Status bool
	// Exclusive makes you the feed's only consumer. If it has another one, the error is [ErrFeedInUse].
	Exclusive bool
	// TakeOver makes you the feed's only consumer, even if it has another one.
	TakeOver bool
	// Peek reads without any effect on the feed or its consumer, and does not allow Ack.
	Peek bool
}

// CreateFeedOptions selects the keys of a new feed, by a prefix or by Start and End.
type CreateFeedOptions struct {
	Prefix     string
	Start, End string // End is exclusive.
	// Compact makes the feed keep only the latest change of each key.
	Compact bool
	// Parts has up to 63 ascending keys that divide the feed, so that each part can have its own consumer.
	Parts []string
}

func (o FeedOptions) needsSession() bool { return (o.Compact || o.Exclusive || o.TakeOver) && !o.Peek }

// needsSnapshot is true without any mode. The node's own first copy is unsorted and has deletions,
// so a program has to ask for it.
func (o FeedOptions) needsSnapshot() bool { return !o.needsSession() && !o.Status && !o.Peek }

// Feed iterates over the changes that the cluster keeps for one consumer, with checkpoints between
// them. After [ErrCompacted], discard what it has delivered, and open it again without a position.
// Only its methods Ack, Staleness and Close are safe for concurrent use.
type Feed struct {
	iterator
	keyspace *Keyspace // It is pinned to the cluster that has described the feed.
	route    string
	options  FeedOptions
	part     *int // Nil for the whole feed.
	session  string
	snapshot *Snapshot // Nil unless the feed has begun with its keys.

	listing *Scanner // Nil once the keys of the snapshot are delivered.
	stream  *changeStream
	events  []Event

	// What the events have said so far.
	reportedConnected bool
	reportedPosition  string
	reportedAt        time.Time
	currentAt         atomic.Pointer[time.Time]

	mutex      sync.Mutex
	endRetries context.CancelFunc // Those of the latest acknowledgement.
}

// CreateFeed creates a feed, unless the same one exists. The name must begin with that of your user
// and a dot. After any error, you can call it again.
func (k *Keyspace) CreateFeed(ctx context.Context, name string, o CreateFeedOptions) error {
	if err := k.checkFeedName(name); err != nil {
		return err
	}
	if _, err := (Span{o.Prefix, o.Start, o.End}).unmixedBounds("a feed"); err != nil {
		return err
	}
	body := jsonNewFeed{Prefix: []byte(o.Prefix), Start: []byte(o.Start), End: []byte(o.End), Compact: o.Compact}
	for _, boundary := range o.Parts {
		if err := checkKey(boundary); err != nil {
			return err
		}
		body.Parts = append(body.Parts, []byte(boundary))
	}
	_, err := k.callJSON(ctx, k.request(http.MethodPut, "/feeds/"+name, ""), body)
	return err
}

// DeleteFeed deletes a feed, if it exists. After any error, you can call it again.
func (k *Keyspace) DeleteFeed(ctx context.Context, name string) error {
	if err := k.checkFeedName(name); err != nil {
		return err
	}
	_, err := k.callJSON(ctx, k.request(http.MethodDelete, "/feeds/"+name, ""), nil)
	if hasCode(err, "no_such_feed") {
		return nil // An earlier attempt may have deleted it.
	}
	return err
}

// Feed reads a feed. It reports each change once, and reconnects through any outage, until ctx ends or
// it is closed. The caller must close it. A feed with parts needs [Keyspace.FeedPart], or the option Peek.
func (k *Keyspace) Feed(ctx context.Context, name string, options FeedOptions) (*Feed, error) {
	if options.Checkpoint == 0 {
		options.Checkpoint = checkpointDefault
	}
	return k.openFeed(ctx, name, nil, options)
}

// FeedPart is like [Keyspace.Feed] for one part of a feed, numbered from 0. It acts as Exclusive unless you
// set Peek. A part has EventProgress, and EventCheckpoint only if you set Checkpoint.
func (k *Keyspace) FeedPart(ctx context.Context, name string, part int, options FeedOptions) (*Feed, error) {
	if part < 0 || part >= feedPartsMax {
		return nil, invalid("a part must be 0 to %d, not %d", feedPartsMax-1, part)
	}
	options.Exclusive = options.Exclusive || !options.Peek
	return k.openFeed(ctx, name, &part, options)
}

func (k *Keyspace) openFeed(ctx context.Context, name string, part *int, options FeedOptions) (*Feed, error) {
	if err := k.checkFeedName(name); err != nil {
		return nil, err
	}
	if err := options.check(); err != nil {
		return nil, err
	}
	f := &Feed{keyspace: k, route: "/feeds/" + name, options: options, part: part, endRetries: func() {}}
	f.begin(ctx, k.caller, f.nextStep)
	if err := f.open(); err != nil {
		f.Close()
		return nil, err
	}
	f.noteReported(f.stream.position)
	return f, nil
}

// Next waits for the next event. After it has returned false, check Err.
func (f *Feed) Next() bool {
	hasEvent := f.iterator.Next()
	if event := f.Event(); event.Type == EventCheckpoint || event.Type == EventIdle {
		currentAt := event.Time
		f.currentAt.Store(&currentAt)
	}
	return hasEvent
}

// Staleness returns the time since the last EventCheckpoint or EventIdle was current. Before the
// first one, it returns the longest duration.
func (f *Feed) Staleness() time.Duration {
	currentAt := f.currentAt.Load()
	if currentAt == nil {
		return math.MaxInt64
	}
	if staleness := f.caller.cluster.now().Sub(*currentAt); staleness > 0 {
		return staleness
	}
	return 0
}

// Ack lets the cluster forget the changes up to a position, which you must have stored.
// If the cluster is unavailable, it returns nil after five seconds and retries in the background.
func (f *Feed) Ack(ctx context.Context, position string) error {
	if err := checkPosition(position); err != nil {
		return err
	}
	if f.isClosed.Load() {
		return &Error{Kind: ErrInvalidRequest, Code: "closed", Detail: "the feed is closed; start a new one"}
	}
	if f.options.Peek {
		return invalid("a feed that was opened with Peek cannot be acknowledged")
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

func (f *Feed) open() error {
	o := f.options
	var description jsonFeed
	r := f.keyspace.request(http.MethodGet, f.route, "")
	r.result = &description
	a, err := f.keyspace.callJSON(f.ctx, r, nil)
	if err != nil {
		return err
	}
	k, span := f.keyspace.pinnedTo(a.epoch), description.span()
	f.keyspace = k
	if err := f.prepare(&description); err != nil {
		return err
	}
	var interval string
	if o.Checkpoint != 0 {
		interval = fmt.Sprintf("%dms", o.Checkpoint.Milliseconds())
	}
	f.stream = &changeStream{ctx: f.ctx, keyspace: k, position: o.Position, readRoute: f.route + "/read",
		reading: jsonReading{Part: f.part, Session: f.session, Checkpoint: interval, Idle: o.Status}}
	if o.Position != "" || !o.needsSnapshot() {
		return compactedIfReplaced(f.stream.connect())
	}
	f.snapshot, err = k.takeSnapshot(f.ctx, f.ctx, SnapshotOptions{Prefix: span.Prefix, Start: span.Start, End: span.End})
	if err == nil {
		f.listing, f.stream.position = f.snapshot.Scan(f.ctx, ScanOptions{}), f.snapshot.position
	}
	return err
}

// prepare makes sure that the feed keeps the changes after the position, or else from now on.
func (f *Feed) prepare(description *jsonFeed) (err error) {
	k, o := f.keyspace, f.options
	switch {
	case description.Compact == nil:
		return tooOld()
	case *description.Compact && !o.Compact:
		return unexpectedlyCompact()
	case len(description.Parts) > 0 && f.part == nil && !o.Peek:
		// A restart would otherwise disturb the consumers of all parts.
		return invalid("the feed has parts; choose one with FeedPart, or use Peek")
	case o.needsSession():
		var opened struct{ Session string }
		r := k.request(http.MethodPost, f.route+"/open", "")
		r.result = &opened
		// The instance lets the cluster recognize a late attempt, which must not fence us.
		opening := jsonOpening{Part: f.part, Instance: randomID()[:16], TakeOver: o.TakeOver, Position: o.Position}
		_, err = k.callJSON(f.ctx, r, opening)
		f.session = opened.Session
	case o.Position == "" && !o.Peek:
		_, err = k.callJSON(f.ctx, k.request(http.MethodPost, f.route+"/restart", ""), struct{}{})
	case description.State == "lost" && description.LostDetail != "":
		return startOver(strings.TrimSuffix(description.LostDetail, "."))
	case description.State == "lost":
		return startOver("the feed has lost changes")
	}
	return err
}

func (f *Feed) nextStep() (event Event, hasEvent bool, err error) {
	switch {
	case f.listing != nil:
		return f.nextListed()
	case f.options.Status && f.reportedConnected != f.stream.isConnected():
		if f.reportedConnected = !f.reportedConnected; f.reportedConnected {
			return Event{Type: EventConnected}, true, nil
		}
		return Event{Type: EventDisconnected}, true, nil
	case len(f.events) > 0:
		event, f.events = f.events[0], f.events[1:]
		if event.Type == EventDeleteSpan && !f.options.Compact {
			return Event{}, false, unexpectedlyCompact() // It was converted since we have opened it.
		}
		if event.Type == EventCheckpoint {
			f.noteReported(event.Position)
		}
		return event, true, nil
	case (f.options.Status || f.part != nil) && f.isProgressDue():
		f.noteReported(f.stream.position)
		return Event{Type: EventProgress, Position: f.stream.position}, true, nil
	}
	f.events, err = f.stream.receive()
	return event, false, compactedIfReplaced(err)
}

func (f *Feed) isProgressDue() bool {
	interval := progressInterval
	if f.options.Checkpoint != 0 {
		interval = shorter(interval, f.options.Checkpoint)
	}
	return f.reportedPosition != f.stream.position && time.Since(f.reportedAt) >= interval
}

func (f *Feed) noteReported(position string) { f.reportedPosition, f.reportedAt = position, time.Now() }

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
	r := f.keyspace.request(http.MethodPost, f.route+"/ack", "")
	_, err := f.keyspace.callJSON(ctx, r, jsonAck{f.part, position, f.session})
	return err
}

func (k *Keyspace) checkFeedName(name string) error {
	if !feedNamePattern.MatchString(name) {
		return invalid("the name of a feed must have 1 to 64 letters, digits, dots, underscores or hyphens, " +
			"and begin with a letter or a digit")
	}
	return k.checkSharded("a feed")
}

func (o FeedOptions) check() error {
	switch {
	case o.Checkpoint != 0 && (o.Checkpoint < checkpointMin || o.Checkpoint > checkpointMax):
		return invalid("the time between checkpoints must be 0.1 to 3600 seconds, not %v", o.Checkpoint)
	case o.Peek && (o.Exclusive || o.TakeOver):
		return invalid("Peek cannot be combined with Exclusive or TakeOver")
	case o.Position != "":
		return checkPosition(o.Position)
	}
	return nil
}

func unexpectedlyCompact() *Error {
	return &Error{Kind: ErrInvalidRequest, Code: "compact_feed",
		Detail: "the feed is compact; handle EventDeleteSpan, and set the option Compact"}
}

func startOver(reason string) *Error {
	return &Error{Kind: ErrCompacted, Code: "compacted",
		Detail: reason + "; discard what the feed has delivered, and open it without a position"}
}
