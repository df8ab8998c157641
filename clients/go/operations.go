package multiraft

import (
	"context"
	"strconv"
)

// Compare is a condition of [Keyspace.Txn]. An invalid argument is reported by that call.
type Compare struct {
	operand operand
	err     error
}

// CompareExists is true if the key exists.
func CompareExists(key string) Compare {
	exists := true
	return Compare{operand{Key: []byte(key), Exists: &exists}, checkKey(key)}
}

// CompareAbsent is true if the key does not exist.
func CompareAbsent(key string) Compare { return Compare{absent(key), checkKey(key)} }

// CompareValue is true if the key has this value.
func CompareValue(key string, value []byte) Compare {
	_, err := checkWrite(key, value, nil)
	value = clone(value)
	return Compare{operand{Key: []byte(key), Value: &value}, err}
}

// CompareETag is true if the key has this ETag.
func CompareETag(key string, etag ETag) Compare {
	if etag == 0 {
		return Compare{err: invalid("an ETag is at least 1; use CompareAbsent for a key that must not exist")}
	}
	return Compare{operand{Key: []byte(key), ETag: etag}, checkKey(key)}
}

// CompareCount is true if the span has exactly this many keys.
func CompareCount(span Span, count int) Compare {
	b, err := span.bounds()
	if count < 0 || count > transactionStepsMax {
		err = invalid("a count must be 0 to %d, not %d", transactionStepsMax, count)
	}
	return Compare{b.hasCount(count), err}
}

// OpKind is "get", "put", "delete", "add", "max" or "append".
type OpKind string

const (
	opGet    OpKind = "get"
	opPut    OpKind = "put"
	opDelete OpKind = "delete"
	opAdd    OpKind = "add"
	opMax    OpKind = "max"
	opAppend OpKind = "append"
)

// Op is an operation of [Keyspace.Txn] or [Keyspace.Batch], which report an invalid argument.
type Op struct {
	kind  OpKind
	key   string // Also the prefix of an append.
	value []byte
	by    int64 // Also the number of a max.
	writeOptions
	omitsSum    bool
	replacesAdd bool // It is a put into which an earlier add was folded.
	err         error
}

// OpGet reads a key.
func OpGet(key string) Op { return Op{kind: opGet, key: key, err: checkKey(key)} }

// OpPut writes a key. It accepts the options [TTL] and [KeepTTL].
func OpPut(key string, value []byte, options ...WriteOption) Op {
	o, err := checkWrite(key, value, options)
	if o.condition() != "" {
		err = invalid("a put in a transaction accepts no condition; read or compare the key instead")
	}
	return Op{kind: opPut, key: key, value: clone(value), writeOptions: o, err: err}
}

// OpDelete removes a key.
func OpDelete(key string) Op { return Op{kind: opDelete, key: key, err: checkKey(key)} }

// OpAdd adds to a counter, like [Keyspace.Add].
func OpAdd(key string, by int64, options ...WriteOption) Op {
	o, err := checkAdd(key, options)
	return Op{kind: opAdd, key: key, by: by, writeOptions: o, err: err}
}

// OpMax raises a counter, like [Keyspace.Max].
func OpMax(key string, to int64) Op { return Op{kind: opMax, key: key, by: to, err: checkKey(key)} }

// WithoutSum returns an add whose result has the Sum 0, and which does not wait for other such adds.
func (op Op) WithoutSum() Op {
	if op.omitsSum = true; op.kind != opAdd {
		op.err = invalid("WithoutSum needs an operation that was made with OpAdd")
	}
	return op
}

func encodeOps(ops []Op) ([]operation, error) {
	encoded := make([]operation, len(ops))
	for i, op := range ops {
		if op.err != nil {
			return nil, op.err
		}
		fields := &operand{Key: []byte(op.key), TTL: op.ttlSeconds, KeepTTL: op.keepsTTL}
		switch op.kind {
		case opGet:
			encoded[i].Get = fields
		case opPut:
			encoded[i].Put, fields.Value = fields, &ops[i].value
		case opDelete:
			encoded[i].Delete = fields
		case opAdd:
			encoded[i].Add, fields.By = fields, strconv.FormatInt(op.by, 10)
			if op.omitsSum {
				fields.Sum = new(bool)
			}
			op.rule.encode(fields)
		case opMax:
			encoded[i].Max, fields.To = fields, strconv.FormatInt(op.by, 10)
		case opAppend:
			encoded[i].Append = &operand{Prefix: fields.Key, Value: &ops[i].value, TTL: op.ttlSeconds}
		default:
			return nil, invalid("an Op must be made with OpGet, OpPut, OpDelete, OpAdd, OpMax or OpAppend")
		}
	}
	return encoded, nil
}

// OpResult is the result of one operation. Only the field for its kind is set.
type OpResult struct {
	Kind    OpKind
	Item    *Item  // Of a get. It is nil if the key does not exist.
	ETag    ETag   // Of a put.
	Deleted bool   // Of a delete: whether the key existed.
	Sum     int64  // Of an add. It is 0 after [Op.WithoutSum].
	Key     string // Of an append.
}

// TxnRequest is a transaction that is sent in one request.
type TxnRequest struct {
	Compare    []Compare
	Then, Else []Op
}

// TxnResult says whether all comparisons were true, and has a result for each operation that ran.
type TxnResult struct {
	Succeeded bool
	Results   []OpResult
}

// Txn atomically runs Then if all comparisons are true, and Else if not.
func (k *Keyspace) Txn(ctx context.Context, request TxnRequest) (TxnResult, error) {
	return k.txn(ctx, callTxn, request)
}

// Batch runs up to 1,024 operations atomically and in order, and returns their results.
func (k *Keyspace) Batch(ctx context.Context, ops ...Op) ([]OpResult, error) {
	result, err := k.txn(ctx, callBatch, TxnRequest{Then: ops})
	return result.Results, err
}

// GetMany reads up to 1,024 keys from one consistent state, and returns them in the same order.
// The item of a missing key is nil.
func (k *Keyspace) GetMany(ctx context.Context, keys ...string) ([]*Item, error) {
	var gets []Op
	positions := map[string]int{}
	for _, key := range keys {
		if _, isKnown := positions[key]; !isKnown {
			positions[key] = len(gets)
			gets = append(gets, OpGet(key))
		}
	}
	results, err := k.Batch(ctx, gets...)
	if err != nil {
		return nil, err
	}
	items := make([]*Item, len(keys))
	for i, key := range keys {
		items[i] = results[positions[key]].Item
	}
	return items, nil
}

func tooManySteps() *Error {
	err := invalid("a transaction, a batch or a GetMany may have at most %d reads and writes, including each scan "+
		"and each key that it finds; use fewer keys, or give the scan a limit", transactionStepsMax)
	err.Code = "too_large"
	return err
}
