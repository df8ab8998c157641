package multiraft

import (
	"context"
	"errors"
	"time"
)

// EventType says what has happened to a key, or where a watcher or a feed is.
type EventType string

// The types of changes.
const (
	EventPut    EventType = "put"
	EventDelete EventType = "delete"
)

// A watcher or a feed has these events only with the option Status. They have no key.
const (
	// EventSynced follows each listing of a watcher with the option Initial.
	EventSynced EventType = "synced"
	// EventConnected and EventDisconnected alternate.
	EventConnected    EventType = "connected"
	EventDisconnected EventType = "disconnected"
	// EventProgress has a Position that covers the changes before it.
	EventProgress EventType = "progress"
)

// Only a feed has these events.
const (
	// EventCheckpoint has a Position and a Time. The changes before it lead to the state that the
	// keys had at one instant.
	EventCheckpoint EventType = "checkpoint"
	// EventDeleteSpan occurs in a compact feed. It deletes the keys that [Event.Covers] selects.
	EventDeleteSpan EventType = "delete_span"
	// EventIdle occurs with the option Status. The last checkpoint was still current at its Time.
	EventIdle EventType = "idle"
)

// Event is a change of a key, or says where a watcher or a feed is. A deletion has no value, and
// its ETag is 0 if the watcher has found it by reading the keys again.
type Event struct {
	Type EventType
	Item
	Position string    // Of EventProgress and EventCheckpoint.
	Time     time.Time // Of EventCheckpoint and EventIdle.
	// Of EventDeleteSpan. End is exclusive, and is empty at the end of the keyspace.
	Start, End string
}

// Covers reports whether the event is an EventDeleteSpan that deletes the key.
func (e Event) Covers(key string) bool {
	return e.Type == EventDeleteSpan && e.Start <= key && (e.End == "" || key < e.End)
}

// WatchOptions selects the keys of a watch. The zero value selects all keys.
type WatchOptions struct {
	Key    string // One key. It cannot be combined with Prefix, Start or End.
	Prefix string
	// Initial begins with a put for each existing key. If the cluster later lacks the history that
	// the watch needs, the watcher reads the keys again and reports the differences. For this it
	// keeps all watched keys in memory, without their values.
	Initial    bool
	Start, End string // End is exclusive. Neither can be combined with Prefix.
	// Status adds EventSynced, EventConnected, EventDisconnected and EventProgress.
	Status bool
	// Position begins after an EventProgress, or after a snapshot of the same keys. It cannot be
	// combined with Initial.
	Position string
}

func (o WatchOptions) check() error {
	switch {
	case o.Key != "" && o.Prefix+o.Start+o.End != "":
		return invalid("watch a key, a prefix, or the keys from start to end, but only one of them")
	case len(o.Key) > keyBytesMax:
		return checkKey(o.Key)
	case o.Position != "" && o.Initial:
		return invalid("Position and Initial cannot be combined")
	case o.Position != "":
		if err := checkPosition(o.Position); err != nil {
			return err
		}
	}
	_, err := Span{o.Prefix, o.Start, o.End}.unmixedBounds("a watch")
	return err
}

// Watcher iterates over changes. Only its Close method is safe for concurrent use.
type Watcher struct {
	iterator
	keyspace *Keyspace
	options  WatchOptions

	stream  *changeStream
	changes []Event
	mirror  *mirror // Nil without the option Initial.

	isListing bool // The mirror has started a listing, whose end is unreported.
	// What the status events have said so far.
	reportedConnected bool
	reportedPosition  string
}

// Watch returns a watcher that reports every change from now on, once and in order for each key.
// It reconnects through any outage, until ctx ends or it is closed. The caller must close it.
func (k *Keyspace) Watch(ctx context.Context, options WatchOptions) (*Watcher, error) {
	if err := options.check(); err != nil {
		return nil, err
	}
	w := &Watcher{keyspace: k, options: options}
	w.begin(ctx, k.caller, w.nextStep)
	w.startStream(options.Position)
	if options.Initial {
		w.mirror = newMirror(options)
	}
	if err := w.open(); err != nil {
		w.Close()
		return nil, err
	}
	return w, nil
}

// Close ends the watch and closes its connection.
func (w *Watcher) Close() { w.close() }

func (w *Watcher) startStream(position string) {
	o := w.options
	query := parameter("key", o.Key) + Span{o.Prefix, o.Start, o.End}.query()
	w.stream = &changeStream{ctx: w.ctx, keyspace: w.keyspace, query: query, position: position}
	w.changes, w.reportedPosition = nil, ""
}

// open returns once a node has accepted the given position, or else has sent a first one.
func (w *Watcher) open() (err error) {
	if w.stream.position != "" {
		return w.stream.connect()
	}
	// The margin lets a request that times out report its own, more precise error.
	timer := time.AfterFunc(w.caller.timeout+reviewInterval, w.cancel)
	for err == nil && w.stream.position == "" {
		err = w.receive()
	}
	if !timer.Stop() && (err == nil || hasCode(err, "cancelled")) {
		err = unavailable("no_response", "no node has opened the watch in time")
	}
	return err
}

func (w *Watcher) nextStep() (event Event, hasEvent bool, err error) {
	hasStatus := w.options.Status
	switch {
	case w.mirror != nil && w.mirror.isReading():
		event, hasEvent, err = w.mirror.nextDifference(w.ctx)
	case w.isListing:
		w.isListing = false
		return Event{Type: EventSynced}, hasStatus, nil
	case hasStatus && w.reportedConnected != w.stream.isConnected():
		if w.reportedConnected = !w.reportedConnected; w.reportedConnected {
			return Event{Type: EventConnected}, true, nil
		}
		return Event{Type: EventDisconnected}, true, nil
	case len(w.changes) > 0:
		event, w.changes = w.changes[0], w.changes[1:]
		return event, w.mirror == nil || w.mirror.apply(event), nil
	case hasStatus && w.reportedPosition != w.stream.position:
		w.reportedPosition = w.stream.position
		return Event{Type: EventProgress, Position: w.stream.position}, true, nil
	default:
		err = w.receive()
	}
	if err = compactedIfReplaced(err); errors.Is(err, ErrCompacted) && w.mirror != nil {
		w.stream.disconnect()
		w.startStream("")
		w.isListing, w.mirror.isScanning, err = false, false, nil
	}
	return event, hasEvent, err
}

func (w *Watcher) receive() (err error) {
	wasOpen := w.stream.position != ""
	if w.changes, err = w.stream.receive(); !wasOpen && w.stream.position != "" && w.mirror != nil {
		w.mirror.startReading(w.stream.keyspace) // The watch is open by now, so no change falls in between.
		w.isListing = true
	}
	return err
}
