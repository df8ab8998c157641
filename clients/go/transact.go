package multiraft

import (
	"bytes"
	"context"
	"errors"
	"time"
)

const (
	transactionStepsMax = 1024
	// After a conflict, a commit is sent only if a margin of time between these two is left.
	commitMarginMin = 250 * time.Millisecond
	commitMarginMax = 2 * time.Second
)

// Txn is one run of the function of [Keyspace.Transact]. It keeps the writes until the commit.
// It is not safe for concurrent use.
type Txn struct {
	ctx        context.Context
	keyspace   *Keyspace
	reads      readSet
	writes     []ownWrites
	appends    []Op
	writeCount int            // Of the operations in writes and appends.
	positions  map[string]int // Of each written key in writes.
	locks      []*Lock
	err        error // The first failure of a method, which prevents the commit.
	refusal    error // A failure that ends the transaction without a check of its reads.

	consistency string // The query parameter of its reads.
	needsRerun  bool   // Its reads were local, and its commit was refused without a comparison.

	refreshed        refreshed
	hasUsedRefreshed bool
	waits            []readWait    // One for each read that has gone to the cluster.
	functionTime     time.Duration // It includes that of the retry hook.

	lastCommitAt instant // The commit is not sent after this instant.
	commitTime   time.Duration
}

// Transact runs fn as a serializable transaction. If another client changes a key that fn has
// read, fn runs again, so it should have no effects outside of txn. The client's timeout applies
// to all runs together.
//
// If fn returns an error or panics, nothing is written. The error or panic reaches the caller only
// after the reads of fn have been confirmed as one consistent state.
func (k *Keyspace) Transact(ctx context.Context, fn func(txn *Txn) error) error {
	return k.transact(ctx, fn, linearizable)
}

// transact uses the consistency only for the first run.
func (k *Keyspace) transact(ctx context.Context, fn func(txn *Txn) error, consistency string) error {
	ctx, cancel := context.WithTimeout(ctx, k.caller.timeout)
	defer cancel()
	deadline, _ := ctx.Deadline()
	timeout := time.Until(deadline)
	startedAt := clock()
	endsAt, margin := startedAt+timeout, time.Duration(0)
	c := contention{keyspace: k.pinned(), beganAt: startedAt}
	defer c.release()
	for conflicts := 0; ; conflicts++ {
		if k.caller.cluster.hasLeft(c.keyspace.epoch) {
			c = contention{keyspace: k.pinned(), beganAt: startedAt}
		}
		txn := &Txn{ctx: ctx, keyspace: c.keyspace.forRun(c.reservationID, conflicts == 0),
			refreshed: c.refreshed, reads: newReadSet(), positions: map[string]int{},
			consistency: consistency}
		consistency = linearizable
		if conflicts > 0 {
			txn.lastCommitAt = endsAt - margin
		}
		began := clock()
		hasConflict, err := txn.run(fn)
		if txn.needsRerun {
			continue // A stale read may be the cause of the error.
		}
		// If conflicts have used up most of the time, they are the reason why the last run lacks it.
		isCutOff := errors.Is(err, ErrUnavailable) && errors.Is(err, context.DeadlineExceeded) && endsAt-began < timeout/2
		if !hasConflict && !isCutOff {
			if err == nil {
				c.afterCommit(txn)
			}
			return err
		}
		// If the deadline cut off the next commit, a plain conflict would have an unknown outcome.
		margin = longer(margin, longer(shorter(commitMarginMin, timeout/3), shorter(commitMarginMax, 3*txn.commitTime)))
		lastStart := endsAt - margin
		if txn.writeCount == 0 {
			lastStart = endsAt // No outcome can be unknown.
		}
		if left := lastStart - clock(); left > 0 {
			refreshCtx, cancel := context.WithTimeout(ctx, left)
			isReady, err := c.afterConflict(refreshCtx, txn)
			if cancel(); err != nil {
				return err
			} else if isReady {
				continue
			}
		}
		pause := backoff(conflicts) / 4
		if clock()+pause >= lastStart {
			return &Error{Kind: ErrUnavailable, Code: "conflict", cause: context.DeadlineExceeded,
				Detail: "other writes kept changing the keys of the transaction; try again, raise the timeout, or use Add for a counter; " +
					"inside the function, write through txn, because writes through the client conflict too; " +
					"a function that needs more than two seconds cannot keep its turn"}
		}
		if err := k.caller.sleep(ctx, pause); err != nil && err.cause != context.DeadlineExceeded {
			return err
		}
	}
}

func (t *Txn) run(fn func(*Txn) error) (hasConflict bool, err error) {
	hasReturned, began := false, clock()
	// The commit is deferred, so that a panic on consistent reads continues with its own stack.
	defer func() {
		t.functionTime = clock() - began
		if err == nil {
			err = t.err
		}
		if err != nil || !hasReturned {
			t.writes, t.positions, t.appends, t.writeCount = nil, nil, nil, 0
		}
		// The reads of a cluster that has been replaced count as changed.
		hasConflict = errors.Is(t.err, errReplaced)
		t.err = invalid("the transaction has ended; use it only inside its function")
		var failure error
		if !hasConflict {
			hasConflict, failure = t.commit()
		}
		t.needsRerun = t.consistency == local && isRefusal(failure)
		if hasConflict || failure != nil {
			_ = recover()
			err = failure
		}
	}()
	err = fn(t)
	hasReturned = true
	return false, err
}

// isRefusal is true for the errors that can end a run before a node has compared its reads. They
// leave no write behind.
func isRefusal(err error) bool {
	return errors.Is(err, ErrForbidden) || errors.Is(err, ErrInvalidRequest) || errors.Is(err, ErrLockLost)
}

func (t *Txn) commit() (hasConflict bool, err error) {
	if t.refusal != nil {
		return false, t.refusal
	}
	if t.writeCount+len(t.locks) == 0 && t.hasReadOneState() {
		return false, nil
	}
	compare, areConsistent := t.reads.comparisons()
	for _, lock := range t.locks {
		if lock.lease.Err() != nil {
			return false, lockLost()
		}
		// A renewal changes the ETag of a lock, but not its value.
		compare = append(compare, CompareValue(lock.key, lock.value))
	}
	began := clock()
	if !areConsistent || (t.lastCommitAt != 0 && began > t.lastCommitAt && t.writeCount > 0) {
		return true, nil
	}
	outcome, err := t.timedKeyspace().txn(t.ctx, callTransact, TxnRequest{Compare: compare, Then: t.toSend()})
	if t.commitTime = clock() - began; err == nil && !outcome.Succeeded {
		err = t.checkLocks()
	}
	if errors.Is(err, errReplaced) && !errors.Is(err, ErrOutcomeUnknown) {
		return true, nil
	}
	return err == nil && !outcome.Succeeded, err
}

func (t *Txn) hasReadOneState() bool {
	if t.consistency == local {
		return false // Even a single read may be stale.
	}
	if t.hasUsedRefreshed {
		return t.refreshed.isConsistent && len(t.waits) == 0
	}
	// A page of a scan does not count, because it may have skipped empty ranges earlier.
	return len(t.waits) == 1 && len(t.reads.scans) == 0
}

// toSend returns the operations of the commit.
func (t *Txn) toSend() (ops []Op) {
	for _, writes := range t.writes {
		_, isRead := t.reads.etags[writes[0].key]
		for i, op := range writes {
			// This lets the adds to keys that were not read commute, in the sharded keyspace.
			op.omitsSum = op.kind == opAdd && !isRead && t.keyspace.group == ""
			// A node lets KeepTTL without TTL create only a key that is compared or written before.
			if op.keepsTTL && op.ttlSeconds == 0 && !isRead && i == 0 {
				if t.reads.hasPassed(op.key) {
					op.keepsTTL = false // The count proves that the key is missing.
				} else if op.replacesAdd {
					ops = append(ops, OpAdd(op.key, 0))
				}
			}
			ops = append(ops, op)
		}
	}
	return append(ops, t.appends...)
}

func (t *Txn) timedKeyspace() *Keyspace {
	if t.keyspace.hook == nil {
		return t.keyspace
	}
	return t.keyspace.WithRetryHook(func(ctx context.Context, text string) error {
		began := clock()
		defer func() { t.functionTime += clock() - began }()
		return (*t.keyspace.hook)(ctx, text)
	})
}

// checkLocks tells the loss of a required lock from a conflict.
func (t *Txn) checkLocks() error {
	keys := make([]string, len(t.locks))
	for i, lock := range t.locks {
		keys[i] = lock.key
	}
	holders, err := t.keyspace.GetMany(t.ctx, keys...)
	for i, holder := range holders {
		if holder == nil || !bytes.Equal(holder.Value, t.locks[i].value) {
			return lockLost()
		}
	}
	return err
}

// footprint lacks the required locks, because reserving one would delay its renewal.
func (t *Txn) footprint() footprint {
	used := t.reads.footprint()
	for _, writes := range t.writes {
		for _, op := range writes {
			if op.changesCounter() {
				used.keys[op.key] |= useAdd
			} else {
				used.keys[op.key] |= useWrite
			}
		}
	}
	return used
}

func (t *Txn) noteWait(began instant, wait readWait) {
	wait.time = clock() - began
	t.waits = append(t.waits, wait)
}

func lockLost() error {
	return &Error{Kind: ErrConditionFailed, Code: "lock_lost",
		Detail: "the lock is not held, so nothing was written; acquire it again"}
}

// Get returns the item with this key, or nil if there is none. It sees the transaction's own
// writes, whose ETag is 0.
func (t *Txn) Get(key string) (*Item, error) {
	if unread := t.unread(key); len(unread) > 0 {
		defer t.noteWait(clock(), readWait{keys: unread})
		if item, err := t.keyspace.get(t.ctx, key, t.consistency); t.fail(err) == nil {
			t.reads.note(key, item, true)
		}
	}
	item := t.visible(key)
	return item, t.err
}

// GetMany is like [Txn.Get] for each key, but needs only one request.
func (t *Txn) GetMany(keys ...string) ([]*Item, error) {
	if unread := t.unread(keys...); len(unread) > 0 {
		defer t.noteWait(clock(), readWait{keys: unread})
		stored, err := t.keyspace.GetMany(t.ctx, unread...)
		t.fail(err)
		for i, item := range stored {
			t.reads.note(unread[i], item, true)
		}
	}
	items := make([]*Item, len(keys))
	for i, key := range keys {
		items[i] = t.visible(key)
	}
	if t.err != nil {
		return nil, t.err
	}
	return items, nil
}

// unread takes what the refresh knows, and returns the keys that have to be fetched, or none after a failure.
func (t *Txn) unread(keys ...string) (unread []string) {
	added := map[string]bool{}
	for _, key := range keys {
		_, hasValue := t.reads.items[key]
		if hasValue || !t.writesOf(key).needsStored() {
			continue
		}
		if item, isKnown := t.refreshed.item(key); isKnown {
			t.hasUsedRefreshed = true
			t.reads.note(key, item, true)
			continue
		}
		unread = append(unread, key)
		if _, isRead := t.reads.etags[key]; !isRead {
			added[key] = true
		}
	}
	if !t.hasRoom(len(added)) {
		return nil
	}
	return unread
}

func (t *Txn) writesOf(key string) ownWrites {
	if position, isWritten := t.positions[key]; isWritten {
		return t.writes[position]
	}
	return nil
}

func (t *Txn) visible(key string) (item *Item) {
	if t.err == nil {
		item, t.err = t.writesOf(key).itemAfter(t.reads.items[key], false)
	}
	return item
}

// Put writes a key at the commit. It accepts the options [TTL] and [KeepTTL]. If it returns an
// error, the transaction fails too, so the caller need not check it.
func (t *Txn) Put(key string, value []byte, options ...WriteOption) error {
	return t.write(OpPut(key, value, options...))
}

// Delete removes a key at the commit. If it returns an error, the transaction fails too.
func (t *Txn) Delete(key string) error { return t.write(OpDelete(key)) }

// Add adds to a counter at the commit, which causes no conflict unless the transaction also reads
// the key. It accepts the options of [Keyspace.Add]. If the sum would cross a bound, the transaction
// fails with [ErrConditionFailed]. If Add returns an error, the transaction fails too.
func (t *Txn) Add(key string, by int64, options ...WriteOption) error {
	return t.write(OpAdd(key, by, options...))
}

// Max raises a counter to a number at the commit. Like [Txn.Add], it causes no conflict. If it
// returns an error, the transaction fails too.
func (t *Txn) Max(key string, to int64) error { return t.write(OpMax(key, to)) }

// Require makes the transaction commit only while the lock is held, and otherwise fail with
// [ErrLockLost]. If it returns an error, the transaction fails too.
func (t *Txn) Require(lock *Lock) error {
	if lock == nil {
		return t.refuse(invalid("Require needs the lock that Lock returns, not nil"))
	}
	if lock.keyspace.caller != t.keyspace.caller || lock.keyspace.group != t.keyspace.group {
		return t.refuse(invalid("Require needs a lock of the same client and keyspace"))
	}
	if lock.lease.Err() != nil {
		return t.refuse(lockLost())
	}
	for _, required := range t.locks {
		if required == lock {
			return t.err
		}
	}
	t.locks = append(t.locks, lock)
	return t.err
}

func (t *Txn) write(op Op) error {
	if t.fail(op.err) != nil {
		return t.err
	}
	earlier := t.writesOf(op.key)
	writes, err := earlier.appended(op)
	if t.fail(err) != nil || !t.hasRoom(len(writes)-len(earlier)) {
		return t.err
	}
	if earlier == nil {
		t.positions[op.key] = len(t.writes)
		t.writes = append(t.writes, nil)
	}
	t.writes[t.positions[op.key]] = writes
	t.writeCount += len(writes) - len(earlier)
	return nil
}

func (t *Txn) hasRoom(added int) bool {
	if len(t.reads.keys)+t.writeCount+added > transactionStepsMax {
		t.refuse(tooManySteps())
	}
	return t.err == nil
}

func (t *Txn) refuse(err error) error {
	if t.err == nil {
		t.refusal = err
	}
	return t.fail(err)
}

func (t *Txn) fail(err error) error {
	if t.err == nil {
		t.err = err
	}
	return t.err
}
