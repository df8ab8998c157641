package multiraft

import "context"

const transactionStepsMax = 1024

// Txn is one run of the function of [Keyspace.Transact]. It keeps the writes until the commit.
// It is not safe for concurrent use.
type Txn struct {
	ctx      context.Context
	keyspace *Keyspace
	items    map[string]*Item // What Get returns. A nil item is a key that does not exist.
	writes   map[string]int   // The position of each written key in body.Then.
	body     transaction
	err      error // The first failure of a method, which prevents the commit.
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
	for conflicts := 0; ; conflicts++ {
		txn := &Txn{ctx: ctx, keyspace: k, items: map[string]*Item{}, writes: map[string]int{}}
		if hasConflict, err := txn.run(fn); !hasConflict {
			return err
		}
		if err := k.caller.sleep(ctx, backoff(conflicts)/4); err != nil {
			if err.cause == context.DeadlineExceeded {
				err.Code, err.Detail = "conflict", "other clients kept changing the keys of the transaction"
			}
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
		t.err = invalid("the transaction has ended; use it only inside its function")
		if err != nil || !hasReturned {
			t.body.Then = nil
		}
		if len(t.body.Compare)+len(t.body.Then) == 0 {
			return
		}
		if outcome, failure := t.keyspace.execute(t.ctx, t.body); failure != nil || !outcome.Succeeded {
			_ = recover()
			hasConflict, err = failure == nil, failure
		}
	}()
	err = fn(t)
	hasReturned = true
	return false, err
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
	return &Item{key, clone(item.Value), item.ETag}, nil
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
	return t.write(key, &Item{Key: key, Value: value}, operation{Put: put})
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
	return &Scanner{err: t.fail(invalid(
		"a transaction cannot scan, because it would miss inserted keys; scan first, then get each key"))}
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
