package multiraft

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"regexp"
	"sync"
	"sync/atomic"
	"time"
)

const (
	snapshotTTLMin     = 3 * time.Second
	snapshotTTLDefault = time.Minute
	snapshotTTLMax     = 24 * time.Hour
	releaseTimeout     = 5 * time.Second
	snapshotIDBytesMax = 12000
	renewalRetryPause  = 500 * time.Millisecond
)

var snapshotIDPattern = regexp.MustCompile(`^[\w-]+$`)

// SnapshotOptions selects the keys of a snapshot. The zero value selects all keys.
type SnapshotOptions struct {
	Prefix     string
	Start, End string // End is exclusive. Neither can be combined with Prefix.
	// TTL is the time after which the snapshot expires if the process dies. It must be 3 seconds to
	// 24 hours, or 0 for a minute.
	TTL time.Duration
}

// Snapshot is the state that some keys had at one instant. It is renewed in the background until it
// is closed. Reads fail with [ErrSnapshotExpired] if the cluster has dropped it. It is safe for
// concurrent use.
type Snapshot struct {
	keyspace *Keyspace // It is pinned to the cluster of the snapshot, and reads the snapshot.
	bounds   bounds
	id       string
	position string
	time     time.Time

	endRenewals context.CancelFunc
	isClosed    atomic.Bool
	release     sync.Once
}

// Snapshot takes a snapshot of keys in the sharded keyspace. The context limits only this call.
// The caller must close the snapshot.
func (k *Keyspace) Snapshot(ctx context.Context, options SnapshotOptions) (*Snapshot, error) {
	return k.takeSnapshot(ctx, context.Background(), options)
}

// takeSnapshot renews the snapshot at most until lifetime ends.
func (k *Keyspace) takeSnapshot(ctx, lifetime context.Context, o SnapshotOptions) (*Snapshot, error) {
	if err := k.checkSnapshot(&o.TTL); err != nil {
		return nil, err
	}
	b, err := Span{o.Prefix, o.Start, o.End}.unmixedBounds("a snapshot")
	if err != nil {
		return nil, err
	}
	var created struct {
		ID, Position string
		Time         time.Time
	}
	r := k.request(http.MethodPost, "/snapshots", "")
	r.result, r.isLongWork = &created, true
	body := jsonSnapshot{[]byte(o.Prefix), []byte(o.Start), []byte(o.End), wholeSeconds(o.TTL)}
	a, err := k.callJSON(ctx, r, body)
	if err != nil {
		return nil, err
	}
	s := &Snapshot{keyspace: k.pinnedTo(a.epoch), bounds: b, id: created.ID,
		position: created.Position, time: created.Time}
	s.keyspace.snapshot = s
	lifetime, s.endRenewals = context.WithCancel(lifetime)
	if !k.closers.add(s, func() error { s.Close(); return nil }) {
		s.Close()
		return nil, closedError()
	}
	k.caller.spawn(func() { s.renew(lifetime, o.TTL) })
	return s, nil
}

// checkSnapshot replaces a ttl of 0 by the default.
func (k *Keyspace) checkSnapshot(ttl *time.Duration) error {
	if *ttl == 0 {
		*ttl = snapshotTTLDefault
	}
	if *ttl < snapshotTTLMin || *ttl > snapshotTTLMax {
		return invalid("the ttl of a snapshot must be 3 to 86400 seconds, not %v", *ttl)
	}
	return k.checkSharded("a snapshot")
}

// OpenedSnapshot has the methods of a [Snapshot] except for its position and time, which only the
// process that has taken it knows.
type OpenedSnapshot interface {
	ID() string
	Get(ctx context.Context, key string) (*Item, error)
	Scan(ctx context.Context, options ScanOptions) *Scanner
	Count(ctx context.Context, span Span) (int64, error)
	Detach()
	Close()
}

// OpenSnapshot opens a snapshot by its [Snapshot.ID], in any process, and renews it for ttl
// unless that is 0. It is not renewed after that, and stays in the cluster unless you close it.
func (k *Keyspace) OpenSnapshot(ctx context.Context, id string, ttl time.Duration) (OpenedSnapshot, error) {
	method, body := http.MethodGet, any(nil)
	if ttl != 0 {
		method, body = http.MethodPatch, jsonSnapshot{TTL: wholeSeconds(ttl)}
	}
	if err := k.checkSnapshot(&ttl); err != nil {
		return nil, err
	}
	if len(id) > snapshotIDBytesMax || !snapshotIDPattern.MatchString(id) {
		return nil, invalid("the id of a snapshot must be the unchanged result of its ID")
	}
	a, err := k.callJSON(ctx, k.request(method, "/snapshots/"+id, ""), body)
	if err != nil {
		return nil, err
	}
	// It has no bounds of its own, so the nodes fill them in and check them.
	s := &Snapshot{keyspace: k.pinnedTo(a.epoch), bounds: bounds{firstKey, afterAllKeys}, id: id, endRenewals: func() {}}
	s.keyspace.snapshot = s
	return s, nil
}

// ID names the snapshot for [Keyspace.OpenSnapshot], HTTP and multiraftctl.
func (s *Snapshot) ID() string { return s.id }

// Position returns where a watch of the same keys must begin to report exactly the later changes.
func (s *Snapshot) Position() string { return s.position }

// Time returns when the snapshot was taken, by the clock of a node.
func (s *Snapshot) Time() time.Time { return s.time }

// Get returns the item that had this key, or nil if there was none.
func (s *Snapshot) Get(ctx context.Context, key string) (*Item, error) {
	if checkKey(key) == nil && !s.bounds.has(key) {
		return nil, outsideError()
	}
	return s.keyspace.Get(ctx, key)
}

// Scan lists keys, by default all of the snapshot.
func (s *Snapshot) Scan(ctx context.Context, options ScanOptions) *Scanner {
	span, err := s.narrow(Span{options.Prefix, options.Start, options.End})
	if err != nil {
		return &Scanner{err: err}
	}
	options.Prefix, options.Start, options.End = span.Prefix, span.Start, span.End
	return s.keyspace.Scan(ctx, options)
}

// Count returns the number of keys in a span, by default in all of the snapshot.
func (s *Snapshot) Count(ctx context.Context, span Span) (int64, error) {
	span, err := s.narrow(span)
	if err != nil {
		return 0, err
	}
	return s.keyspace.Count(ctx, span)
}

// Close releases the snapshot, which takes at most five seconds. If that fails, the snapshot expires.
func (s *Snapshot) Close() { s.end(true) }

// Detach closes this value, but leaves the snapshot for [Keyspace.OpenSnapshot] until its TTL ends.
func (s *Snapshot) Detach() { s.end(false) }

func (s *Snapshot) end(shouldRelease bool) {
	s.release.Do(func() {
		s.isClosed.Store(true)
		if s.endRenewals(); shouldRelease {
			ctx, cancel := context.WithTimeout(context.Background(), releaseTimeout)
			defer cancel()
			_, _ = s.keyspace.callJSON(ctx, s.request(http.MethodDelete), nil)
		}
		s.keyspace.closers.remove(s)
	})
}

func (s *Snapshot) request(method string) *request {
	return s.keyspace.request(method, "/snapshots/"+url.QueryEscape(s.id), "")
}

func (s *Snapshot) narrow(span Span) (Span, error) {
	b, err := span.bounds()
	if err != nil {
		return span, err
	}
	if span.Prefix+span.Start == "" {
		b.start = s.bounds.start
	}
	if span.Prefix+span.End == "" {
		b.end = s.bounds.end
	}
	if b.start < s.bounds.start || b.end > s.bounds.end || b.isEmpty() {
		return span, outsideError()
	}
	return Span{Start: b.start, End: b.endKey()}, nil
}

// read sends a request whose target already has a query.
func (s *Snapshot) read(ctx context.Context, r *request) (*attempt, error) {
	if !s.isClosed.Load() {
		r.target += "&snapshot=" + url.QueryEscape(s.id)
		a, err := s.keyspace.caller.call(ctx, r)
		if errors.Is(err, errReplaced) {
			return nil, &Error{Kind: ErrSnapshotExpired, Code: "snapshot_expired",
				Detail: "another cluster has replaced the one of this snapshot; take a new snapshot"}
		}
		// A read that the release has overtaken finds the snapshot gone.
		if !errors.Is(err, ErrSnapshotExpired) || !s.isClosed.Load() {
			return a, err
		}
	}
	return nil, &Error{Kind: ErrInvalidRequest, Code: "closed", Detail: "the snapshot or its client is closed"}
}

func (s *Snapshot) renew(lifetime context.Context, ttl time.Duration) {
	for pause := ttl / 4; s.keyspace.caller.sleep(lifetime, pause) == nil; {
		sentAt, r := clock(), s.request(http.MethodPatch)
		r.needsNoSlot, r.isRenewal = true, true
		ctx, cancel := context.WithTimeout(lifetime, ttl/4)
		_, err := s.keyspace.callJSON(ctx, r, jsonSnapshot{TTL: wholeSeconds(ttl)})
		cancel()
		switch {
		case err == nil:
			pause = sentAt + ttl/4 - clock()
		case isOutage(err):
			pause = renewalRetryPause
		default:
			return
		}
	}
}

func outsideError() *Error {
	return invalid("the keys are outside of the snapshot; take one that covers them")
}
