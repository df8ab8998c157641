package multiraft

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"os"
	"sync"
	"time"
)

const (
	lockTTLMin = 3 * time.Second
	lockTTLMax = 24 * time.Hour
	// A claim that arrives after its client has given up blocks the lock for at most this time.
	claimTTLMax = 15 * time.Second
	// How long the cleanup after a failed claim, or in Client.Close, may take.
	cleanupTimeout = 3 * time.Second
	// A watch needs a connection of its own, which would cost more than the rest of a short hold.
	holderWatchDelay = 100 * time.Millisecond
)

// Lock is a held lock: a key with a time to live, which is renewed in the background. It excludes
// the locks of all other clients and of "multiraftctl lock". It is safe for concurrent use.
type Lock struct {
	keyspace *Keyspace // It is pinned to the cluster in which the lock was claimed.
	key      string
	value    []byte // Unique to this holder.
	ttl      time.Duration
	token    uint64

	lease   *lease
	keepers sync.WaitGroup
}

// Lock waits until it holds the lock with this key, or until ctx ends. The context limits only the
// wait. If the holder dies, the lock becomes free after ttl, which must be 3 seconds to 24 hours.
func (k *Keyspace) Lock(ctx context.Context, key string, ttl time.Duration) (*Lock, error) {
	return k.LockWithin(ctx, key, ttl, timeoutMax)
}

// TryLock is like [Keyspace.Lock], but returns [ErrLockTaken] at once if the lock is taken.
func (k *Keyspace) TryLock(ctx context.Context, key string, ttl time.Duration) (*Lock, error) {
	return k.LockWithin(ctx, key, ttl, 0)
}

// Token returns the fencing token, which is higher for each new holder of the lock.
func (l *Lock) Token() uint64 { return l.token }

// Lost returns a channel that is closed once the lock is lost or released. If renewals fail, that
// happens while two fifths of the time to live remain.
func (l *Lock) Lost() <-chan struct{} { return l.lease.Done() }

// Context returns a context that is cancelled once the lock is lost or released.
func (l *Lock) Context() context.Context { return l.lease }

// Unlock releases the lock. It may be called again, and after a loss. If it fails, the lock expires.
func (l *Lock) Unlock(ctx context.Context) error {
	l.lease.end()
	l.keepers.Wait()
	defer l.keyspace.closers.remove(l)
	ctx, cancel := context.WithTimeout(ctx, l.ttl)
	defer cancel()
	_, err := l.keyspace.execute(ctx, transaction{
		Compare: []operand{l.isOurs()},
		Then:    []operation{{Delete: &operand{Key: []byte(l.key)}}},
	})
	if errors.Is(err, errReplaced) {
		return nil // The lock has ended with its cluster.
	}
	return err
}

func (l *Lock) cleanUp() error {
	ctx, cancel := context.WithTimeout(context.Background(), cleanupTimeout)
	defer cancel()
	return l.Unlock(ctx)
}

// LockWithin is like [Keyspace.Lock], but returns [ErrLockTaken] if the lock is still taken after
// the time in wait. Unlike a deadline of ctx, that limit does not interrupt a request.
func (k *Keyspace) LockWithin(ctx context.Context, key string, ttl, wait time.Duration) (*Lock, error) {
	if err := checkKey(key); err != nil {
		return nil, err
	}
	if ttl < lockTTLMin || ttl > lockTTLMax {
		return nil, invalid("the ttl of a lock must be 3 to 86400 seconds, not %v", ttl)
	}
	host, _ := os.Hostname() // The name only informs operators.
	value, _ := json.Marshal(map[string]any{"value": "", "host": host, "pid": os.Getpid(), "id": randomID()})
	l := &Lock{keyspace: k.pinned(), key: key, value: value, ttl: ttl, lease: newLease(3 * ttl / 5)}
	waitCtx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	sentAt, mayHold, err := l.acquire(ctx, waitCtx)
	for errors.Is(err, errReplaced) {
		l.keyspace = k.pinned()
		sentAt, mayHold, err = l.acquire(ctx, waitCtx)
	}
	if err == nil {
		l.lease.start(sentAt)
		l.keep(l.lease.awaitEnd)
		l.keep(func() { l.renew(sentAt) })
		l.keep(func() { l.awaitChange(l.lease, l.value, holderWatchDelay) })
		if k.closers.add(l, l.cleanUp) {
			return l, nil
		}
		err = closedError()
	}
	if mayHold {
		_ = l.cleanUp() // If this fails too, the key expires.
	}
	return nil, err
}

// acquire returns a time before the write that has started the current time to live.
func (l *Lock) acquire(ctx, waitCtx context.Context) (sentAt time.Time, mayHold bool, err error) {
	isClaimed, isWaiting := false, false
	for {
		condition, ttl := absent(l.key), shorter(l.ttl, claimTTLMax)
		if isClaimed {
			condition, ttl = l.isOurs(), l.ttl
		}
		sentAt = time.Now()
		outcome, err := l.putIf(ctx, condition, ttl)
		if err != nil {
			mayHold = mayHold || errors.Is(err, ErrOutcomeUnknown)
			isTemporary := errors.Is(err, ErrUnavailable) || errors.Is(err, ErrOutcomeUnknown)
			if !isWaiting || !isTemporary || errors.Is(err, errReplaced) || l.keyspace.caller.sleep(waitCtx, pauseMax) != nil {
				return sentAt, mayHold, err
			}
			continue
		}
		// A slow response may describe a key that is about to expire, so a renewal follows it.
		if outcome.Succeeded && ttl == l.ttl && age(sentAt) < 2*l.ttl/5 {
			l.token = outcome.Index
			return sentAt, true, nil
		}
		holder := outcome.result(0).Get.item()
		isClaimed = outcome.Succeeded || bytes.Equal(holder.Value, l.value)
		if mayHold = isClaimed; isClaimed || holder.ETag == 0 {
			continue
		}
		if waitCtx.Err() == nil {
			isWaiting = true
			l.awaitChange(waitCtx, holder.Value, 0)
		}
		if waitCtx.Err() != nil {
			return sentAt, false, &Error{Kind: ErrConditionFailed, Code: "lock_taken",
				Detail: "another client holds the lock; wait longer, or try again later", cause: ctx.Err()}
		}
	}
}

// keep runs a task in the background. The lock is lost when the task returns.
func (l *Lock) keep(task func()) {
	l.keepers.Add(1)
	go func() {
		defer l.keepers.Done()
		defer l.lease.end()
		task()
	}()
}

// renew writes the key after each fifth of its time to live, until the lease ends.
func (l *Lock) renew(renewedAt time.Time) {
	for l.keyspace.caller.sleep(l.lease, longer(pauseMin, l.ttl/5-age(renewedAt))) == nil {
		sentAt := time.Now()
		ctx, cancel := context.WithTimeout(l.lease, l.lease.left())
		outcome, err := l.putIf(ctx, l.isOurs(), l.ttl)
		cancel()
		if errors.Is(err, errReplaced) || (err == nil && !outcome.Succeeded) {
			return
		}
		if err == nil {
			renewedAt = sentAt
			l.lease.extend(sentAt)
		}
	}
}

// awaitChange returns when the key no longer has this value or may not be read, or when ctx ends.
// It also reads the key every second, because a watch takes long to notice a frozen node.
func (l *Lock) awaitChange(ctx context.Context, value []byte, watchDelay time.Duration) {
	ctx, cancel := context.WithCancel(ctx)
	check := func() {
		item, err := l.keyspace.get(ctx, l.key, linearizable)
		if !isOutage(err) && (item == nil || !bytes.Equal(item.Value, value)) {
			cancel()
		}
	}
	watchEnded := make(chan struct{})
	go func() {
		defer close(watchEnded)
		if l.keyspace.caller.sleep(ctx, watchDelay) != nil {
			return
		}
		if watcher, err := l.keyspace.Watch(ctx, WatchOptions{Key: l.key}); err == nil {
			for check(); watcher.Next(); {
				check()
			}
		}
	}()
	for l.keyspace.caller.sleep(ctx, time.Second) == nil {
		check()
	}
	cancel()
	<-watchEnded
}

func (l *Lock) isOurs() operand { return operand{Key: []byte(l.key), Value: &l.value} }

func (l *Lock) putIf(ctx context.Context, condition operand, ttl time.Duration) (outcome, error) {
	return l.keyspace.execute(ctx, transaction{
		isRenewal: condition.Value != nil,
		Compare:   []operand{condition},
		Then:      []operation{{Put: &operand{Key: []byte(l.key), Value: &l.value, TTL: wholeSeconds(ttl)}}},
		Else:      []operation{{Get: &operand{Key: []byte(l.key)}}},
	})
}
