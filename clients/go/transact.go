package multiraft

import (
	"context"
	"errors"
	"time"
)

const (
	transactionStepsMax = 1024
	// After a conflict, a commit is sent only if a reserve of time between these two is left.
	commitReserveMin = 250 * time.Millisecond
	commitReserveMax = 2 * time.Second
)

// Txn is one run of the function of [Keyspace.Transact]. It keeps the writes until the commit.
// It is not safe for concurrent use.
type Txn struct {
	ctx      context.Context
	keyspace *Keyspace
	items    map[string]*Item // What Get returns. A nil item is a key that does not exist.
	writes   map[string]int   // The position of each written key in body.Then.
	body     transaction
	err      error // The first failure of a method, which prevents the commit.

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
	ctx, cancel := context.WithTimeout(ctx, k.caller.timeout)
	defer cancel()
	deadline, _ := ctx.Deadline()
	timeout := time.Until(deadline)
	endsAt, reserve := clock()+timeout, time.Duration(0)
	for conflicts := 0; ; conflicts++ {
		txn := &Txn{ctx: ctx, keyspace: k.pinned(), items: map[string]*Item{}, writes: map[string]int{}}
		if conflicts > 0 {
			txn.lastCommitAt = endsAt - reserve
		}
		began := clock()
		hasConflict, err := txn.run(fn)
		// If conflicts have used up most of the time, they are the reason why the last run lacks it.
		isCutOff := errors.Is(err, ErrUnavailable) && errors.Is(err, context.DeadlineExceeded) && endsAt-began < timeout/2
		if !hasConflict && !isCutOff {
			return err
		}
		// If the deadline cut off the next commit, a plain conflict would have an unknown outcome.
		reserve = longer(reserve, longer(shorter(commitReserveMin, timeout/3), shorter(commitReserveMax, 3*txn.commitTime)))
		pause := backoff(conflicts) / 4
		if clock()+pause >= endsAt-reserve {
			return &Error{Kind: ErrUnavailable, Code: "conflict", cause: context.DeadlineExceeded,
				Detail: "other clients kept changing the keys of the transaction; try again, raise the timeout, or use Add for a counter"}
		}
		if err := k.caller.sleep(ctx, pause); err != nil && err.cause != context.DeadlineExceeded {
			return err
		}
	}
}

func (t *Txn) run(fn func(*Txn) error) (hasConflict bool, err error) {
	hasReturned := false
	// The commit is deferred, so that a panic on consistent reads continues with its own stack.
	defer func() {
		if err == nil {
			err = t.err
		}
		if err != nil || !hasReturned {
			t.body.Then = nil
		}
		// The reads of a cluster that has been replaced count as changed.
		hasConflict = errors.Is(t.err, errReplaced)
		t.err = invalid("the transaction has ended; use it only inside its function")
		var failure error
		if !hasConflict {
			hasConflict, failure = t.commit()
		}
		if hasConflict || failure != nil {
			_ = recover()
			err = failure
		}
	}()
	err = fn(t)
	hasReturned = true
	return false, err
}

func (t *Txn) commit() (hasConflict bool, err error) {
	if len(t.body.Compare)+len(t.body.Then) == 0 {
		return false, nil
	}
	began := clock()
	if t.lastCommitAt != 0 && began > t.lastCommitAt && len(t.body.Then) > 0 {
		return true, nil
	}
	outcome, err := t.keyspace.execute(t.ctx, t.body)
	t.commitTime = clock() - began
	if errors.Is(err, errReplaced) && !errors.Is(err, ErrOutcomeUnknown) {
		return true, nil
	}
	return err == nil && !outcome.Succeeded, err
}

// Get returns the item with this key, or nil if there is none. It sees the transaction's own
// writes, whose ETag is 0.
func (t *Txn) Get(key string) (*Item, error) {
	item, isKnown := t.items[key]
	if !isKnown && t.hasRoom() {
		if item, t.err = t.keyspace.get(t.ctx, key, linearizable); t.err == nil {
			unchanged := absent(key)
			if item != nil {
				unchanged = operand{Key: []byte(key), ETag: item.ETag}
			}
			t.items[key], t.body.Compare = item, append(t.body.Compare, unchanged)
		}
	}
	if t.err != nil || item == nil {
		return nil, t.err
	}
	return &Item{key, clone(item.Value), item.ETag, item.TTL}, nil
}

// Put writes a key at the commit. It accepts the option [TTL]. If it returns an error, the
// transaction fails too, so the caller need not check it.
func (t *Txn) Put(key string, value []byte, options ...WriteOption) error {
	o, err := checkWrite(key, value, options)
	if o.ifAbsent || o.ifMatch != 0 {
		err = invalid("a put in a transaction accepts no condition; read the key instead")
	}
	if t.fail(err) != nil {
		return t.err
	}
	value = clone(value)
	put := &operand{Key: []byte(key), Value: &value, TTL: o.ttlSeconds}
	return t.write(key, &Item{Key: key, Value: value, TTL: time.Duration(o.ttlSeconds) * time.Second}, operation{Put: put})
}

// Delete removes a key at the commit. If it returns an error, the transaction fails too.
func (t *Txn) Delete(key string) error {
	if t.fail(checkKey(key)) != nil {
		return t.err
	}
	return t.write(key, nil, operation{Delete: &operand{Key: []byte(key)}})
}

// Scan always fails the transaction, because a commit cannot detect keys that were inserted.
func (t *Txn) Scan(ScanOptions) *Scanner {
	return &Scanner{err: t.fail(invalid("a transaction cannot scan, because its commit would miss inserted keys; " +
		"let every insert also write one guard key, and get that key in the transaction"))}
}

func (t *Txn) write(key string, item *Item, op operation) error {
	t.items[key] = item
	if position, isWritten := t.writes[key]; isWritten {
		t.body.Then[position] = op
	} else if t.hasRoom() {
		t.writes[key], t.body.Then = len(t.body.Then), append(t.body.Then, op)
	}
	return t.err
}

func (t *Txn) hasRoom() bool {
	if len(t.body.Compare)+len(t.body.Then) >= transactionStepsMax {
		t.fail(invalid("a transaction may have at most %d reads and writes", transactionStepsMax))
	}
	return t.err == nil
}

func (t *Txn) fail(err error) error {
	if t.err == nil {
		t.err = err
	}
	return t.err
}
