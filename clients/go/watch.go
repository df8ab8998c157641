package multiraft

import (
	"context"
	"errors"
	"io"
	"net/http"
	"sync/atomic"
	"time"
)

// A node sends an event at least every 10 seconds.
const watchSilence = 12 * time.Second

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
	Key    string // One key. It cannot be combined with Prefix.
	Prefix string
	// Initial begins with a put for each existing key. If the cluster later lacks the history that
	// the watch needs, the watcher reads the keys again and reports the differences. For this it
	// keeps all watched keys in memory, without their values.
	Initial bool
}

// Watcher iterates over changes. Only its Close method is safe for concurrent use.
type Watcher struct {
	ctx      context.Context
	cancel   context.CancelFunc
	isClosed atomic.Bool
	keyspace *Keyspace
	options  WatchOptions

	connection attempt
	reader     *eventReader // Nil between two connections.
	position   string
	changes    []Event
	mirror     *mirror // Nil without the option Initial.

	event Event
	err   error
}

// Watch returns a watcher that reports every change from now on, once and in order for each key.
// It reconnects through any outage, until ctx ends or it is closed. The caller must close it.
func (k *Keyspace) Watch(ctx context.Context, options WatchOptions) (*Watcher, error) {
	if options.Key != "" && options.Prefix != "" {
		return nil, invalid("watch a key or a prefix, not both")
	}
	if len(options.Key+options.Prefix) > keyBytesMax {
		return nil, invalid("a key or prefix may have at most %d bytes", keyBytesMax)
	}
	w := &Watcher{keyspace: k, options: options}
	w.ctx, w.cancel = context.WithCancel(ctx)
	if options.Initial {
		w.mirror = &mirror{keyspace: k, options: options, keys: map[string]mirroredKey{}}
	}
	// The margin lets a request that times out report its own, more precise error.
	timer := time.AfterFunc(k.caller.timeout+pauseMin, w.cancel)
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
	for w.err == nil {
		if err := w.keyspace.caller.interruption(w.ctx); err != nil {
			if !w.isClosed.Load() {
				w.err = err
			}
			break
		}
		hasEvent, err := w.step()
		switch {
		case hasEvent:
			return true
		case errors.Is(err, ErrCompacted) && w.mirror != nil:
			w.position = ""
		case errors.Is(err, ErrUnavailable):
			w.keyspace.caller.sleep(w.ctx, pauseMin)
		default:
			w.err = err
		}
	}
	w.cancel()
	return false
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

func (w *Watcher) step() (hasEvent bool, err error) {
	switch {
	case w.mirror != nil && w.mirror.isReading():
		w.event, hasEvent, err = w.mirror.nextDifference(w.ctx)
		return hasEvent, err
	case len(w.changes) > 0:
		w.event, w.changes = w.changes[0], w.changes[1:]
		return w.mirror == nil || w.mirror.apply(w.event), nil
	}
	return false, w.receive()
}

// receive waits for the next position, or for the end of the connection.
func (w *Watcher) receive() error {
	if w.reader == nil {
		if err := w.connect(); err != nil {
			return err
		}
	}
	began := time.Now()
	id, changes, err := w.reader.next()
	if err == nil {
		if w.position == "" && w.mirror != nil {
			w.mirror.startReading() // The watch is open by now, so no change falls in between.
		}
		w.position, w.changes = id, changes
		return nil
	}
	w.connection.stream.close()
	w.reader = nil
	if errors.Is(err, ErrCompacted) {
		return err
	}
	if err != io.EOF && w.ctx.Err() == nil {
		w.keyspace.caller.cluster.noteFailure(w.connection.endpoint, time.Since(began) >= watchSilence)
	}
	w.keyspace.caller.sleep(w.ctx, backoff(2))
	return nil
}

func (w *Watcher) connect() (err error) {
	query := parameter("key", w.options.Key) + parameter("prefix", w.options.Prefix)
	r := w.keyspace.request(http.MethodGet, "/watch", query)
	r.isStream = true
	if w.position != "" {
		r.header.Set("Last-Event-ID", w.position)
	}
	if w.connection, err = w.keyspace.caller.call(w.ctx, r); err != nil {
		return err
	}
	if w.connection.stream == nil {
		return unavailable("not_a_node", "the response to a watch is not a stream; check any proxy")
	}
	w.connection.stream.silence = watchSilence
	w.reader = newEventReader(w.connection.stream)
	return nil
}
