package multiraft

import "context"

// A node adds 20 digits to the prefix of a log to make a key.
const logPrefixBytesMax = keyBytesMax - 20

// Append writes a new entry of the log with this prefix, and returns its key. Keys rise in the order
// of commits, so a reader can continue after the last one that it has seen. It accepts the option [TTL].
func (k *Keyspace) Append(ctx context.Context, prefix string, value []byte, options ...WriteOption) (string, error) {
	result, err := k.txn(ctx, callAppend, TxnRequest{Then: []Op{OpAppend(prefix, value, options...)}})
	return result.only().Key, err
}

// OpAppend appends to a log, like [Keyspace.Append]. All appends of one transaction must have the same prefix.
func OpAppend(prefix string, value []byte, options ...WriteOption) Op {
	o, err := checkWrite(prefix, value, options)
	if prefix == "" || len(prefix) > logPrefixBytesMax {
		err = invalid("the prefix of a log must have 1 to %d bytes, not %d", logPrefixBytesMax, len(prefix))
	} else if o.condition() != "" || o.keepsTTL {
		err = invalid("Append accepts only the option TTL")
	}
	return Op{kind: opAppend, key: prefix, value: clone(value), writeOptions: o, err: err}
}

// Append appends to a log at the commit, which causes no conflict. The transaction's own reads do not
// see the entry. It can append to only one prefix. If Append returns an error, the transaction fails too.
func (t *Txn) Append(prefix string, value []byte, options ...WriteOption) error {
	op := OpAppend(prefix, value, options...)
	if op.err == nil && len(t.appends) > 0 && t.appends[0].key != prefix {
		op.err = invalid("a transaction can append to only one prefix")
	}
	if t.fail(op.err) != nil || !t.hasRoom(1) {
		return t.err
	}
	t.appends = append(t.appends, op)
	t.writeCount++
	return nil
}
