package multiraft

import (
	"context"
	"errors"
	"io"
	"net/http"
	"sync/atomic"
	"time"
)

// A node sends an event at least every 10 seconds, and a heartbeat every second if it offers them.
const (
	watchSilence     = 12 * time.Second
	heartbeatSilence = 2500 * time.Millisecond
)

// While a member is down, a node needs over five seconds to find that a position is gone.
const resumeTimeoutMin = 15 * time.Second

// EventType says what has happened to a key.
type EventType string

// The types of events.
const (
	EventPut    EventType = "put"
	EventDelete EventType = "delete"
)

// Event is a change of a key. A deletion has no value, and its ETag is 0 if the watcher has found
// it by reading the keys again.
type Event struct {
	Type EventType
	Item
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
}

// Watcher iterates over changes. Only its Close method is safe for concurrent use.
type Watcher struct {
	ctx      context.Context
	cancel   context.CancelFunc
	isClosed atomic.Bool
	keyspace *Keyspace
	options  WatchOptions

	connection *attempt
	reader     *eventReader // Nil between two connections.
	hasBroken  bool         // The last connection has failed, so the next one goes elsewhere.
	position   string
	history    string
	pinned     *Keyspace // Its epoch is that of the position.
	changes    []Event
	mirror     *mirror // Nil without the option Initial.

	// While pending is not nil, a goroutine owns the fields above and upcoming. It then closes pending.
	pending  chan struct{}
	upcoming watchResult
	watchResult
}

type watchResult struct {
	event    Event
	err      error
	hasEnded bool
}

// Watch returns a watcher that reports every change from now on, once and in order for each key.
// It reconnects through any outage, until ctx ends or it is closed. The caller must close it.
func (k *Keyspace) Watch(ctx context.Context, options WatchOptions) (*Watcher, error) {
	if options.Key != "" && options.Prefix+options.Start+options.End != "" {
		return nil, invalid("watch a key, a prefix, or the keys from start to end, but only one of them")
	}
	if len(options.Key) > keyBytesMax {
		return nil, checkKey(options.Key)
	}
	if err := checkWatchSpan(options.Prefix, options.Start, options.End); err != nil {
		return nil, err
	}
	w := &Watcher{keyspace: k, options: options}
	w.ctx, w.cancel = context.WithCancel(ctx)
	if options.Initial {
		w.mirror = newMirror(options)
	}
	// The margin lets a request that times out report its own, more precise error.
	timer := time.AfterFunc(k.caller.timeout+reviewInterval, w.cancel)
	var err error
	for err == nil && w.position == "" {
		err = w.receive()
	}
	if !timer.Stop() && (err == nil || hasCode(err, "cancelled")) {
		err = unavailable("no_response", "no node has opened the watch in time")
	}
	if err != nil {
		w.Close()
		return nil, err
	}
	return w, nil
}

// Next waits for the next change. After it has returned false, check [Watcher.Err].
func (w *Watcher) Next() bool {
	if w.pending != nil {
		<-w.pending
		w.watchResult, w.pending = w.upcoming, nil
	} else if !w.hasEnded {
		w.watchResult = w.advance()
	}
	return !w.hasEnded
}

// Ready returns a channel that is closed once [Watcher.Next] will not block. Use it in a select
// statement to limit the wait for a change. If the wait is given up, no change is lost.
func (w *Watcher) Ready() <-chan struct{} {
	if w.pending == nil {
		pending := make(chan struct{})
		w.pending, w.upcoming = pending, w.watchResult
		fetch := func() {
			defer close(pending)
			if !w.upcoming.hasEnded {
				w.upcoming = w.advance()
			}
		}
		if !w.keyspace.caller.spawn(fetch) {
			fetch() // The client is closed, so this does not block.
		}
	}
	return w.pending
}

// advance waits for the next change or for the end of the watch.
func (w *Watcher) advance() watchResult {
	for {
		if err := w.keyspace.caller.interruption(w.ctx); err != nil {
			return w.end(err)
		}
		event, hasEvent, err := w.step()
		if errors.Is(err, errReplaced) {
			err = &Error{Kind: ErrCompacted, Code: "compacted",
				Detail: "another cluster has replaced the one in which this watch began; read the keys again"}
		}
		switch {
		case hasEvent:
			return watchResult{event: event}
		case errors.Is(err, ErrCompacted) && w.mirror != nil:
			w.disconnect()
			w.position, w.history, w.changes, w.mirror.isScanning = "", "", nil, false
		case errors.Is(err, ErrUnavailable):
			w.keyspace.caller.sleep(w.ctx, pauseMin)
		case err != nil:
			return w.end(err)
		}
	}
}

func (w *Watcher) end(err error) watchResult {
	if w.cancel(); w.isClosed.Load() {
		err = nil
	}
	return watchResult{err: err, hasEnded: true}
}

// Event returns the current change.
func (w *Watcher) Event() Event { return w.event }

// Err returns the error that has ended the watch, or nil if [Watcher.Close] has ended it.
func (w *Watcher) Err() error { return w.err }

// Close ends the watch and closes its connection.
func (w *Watcher) Close() {
	w.isClosed.Store(true)
	w.cancel()
}

func (w *Watcher) step() (event Event, hasEvent bool, err error) {
	switch {
	case w.mirror != nil && w.mirror.isReading():
		return w.mirror.nextDifference(w.ctx)
	case len(w.changes) > 0:
		event, w.changes = w.changes[0], w.changes[1:]
		return event, w.mirror == nil || w.mirror.apply(event), nil
	}
	return event, false, w.receive()
}

// receive waits for the next position, or for the end of the connection.
func (w *Watcher) receive() error {
	if w.reader == nil {
		if err := w.connect(); err != nil {
			return err
		}
	}
	id, changes, err := w.reader.next()
	if err != nil {
		w.disconnect()
		if errors.Is(err, ErrCompacted) {
			return err
		}
		w.hasBroken = err != io.EOF
		w.keyspace.caller.sleep(w.ctx, backoff(2))
		return nil
	}
	if w.position == "" {
		pinned := *w.keyspace
		if pinned.epoch, w.pinned = w.connection.epoch, &pinned; w.mirror != nil {
			w.mirror.startReading(w.pinned) // The watch is open by now, so no change falls in between.
		}
	}
	// A node of 0.3.0 names no history, but it continues the one of the position that it was given.
	if history := w.connection.field("Multiraft-History"); history != "" {
		w.history = history
	}
	w.position, w.changes = id, changes
	return nil
}

func (w *Watcher) connect() error {
	o := w.options
	query := parameter("key", o.Key) + parameter("prefix", o.Prefix) + parameter("start", o.Start) + parameter("end", o.End)
	r := w.keyspace.request(http.MethodGet, "/watch", query)
	if r.isStream = true; w.hasBroken {
		r.avoid = w.connection.to
	}
	r.header = "Multiraft-Heartbeat: true\r\n"
	if w.position != "" {
		r.header += "Last-Event-ID: " + w.position + "\r\n"
		r.epoch = w.pinned.epoch
		r.timeoutMin = resumeTimeoutMin
	}
	if w.history != "" {
		r.header += "Multiraft-History: " + w.history + "\r\n"
	}
	a, err := w.keyspace.caller.call(w.ctx, r)
	if err != nil {
		return err
	}
	if a.stream == nil {
		return unavailable("not_a_node", "the response to a watch is not a stream; check any proxy")
	}
	a.stream.silence = watchSilence
	if a.field("Multiraft-Heartbeat") == "true" {
		a.stream.silence = heartbeatSilence
	}
	a.stream.bind(w.ctx)
	w.connection, w.reader, w.hasBroken = a, newEventReader(a.stream), false
	return nil
}

func (w *Watcher) disconnect() {
	if w.reader != nil {
		w.connection.stream.close()
		w.reader = nil
	}
}
