package multiraft

import (
	"fmt"
	"strconv"
	"time"
)

const counterBytesMax = 20

// isRelative reports whether the effect of a write depends on the item that it replaces.
func (op *Op) isRelative() bool { return op.kind == opAdd || op.keepsTTL }

// combined returns one write with the effect of two writes of the same key.
func combined(first, second Op) (_ Op, err error) {
	switch {
	case !second.isRelative():
		return second, nil
	case first.kind == opDelete:
		first.kind, first.ttlSeconds = opPut, second.ttlSeconds
		first.value, err = second.valueAfter(nil)
	case first.kind == opPut:
		first.value, err = second.valueAfter(&Item{Value: first.value})
	case second.kind == opAdd:
		first.by, err = second.addTo(first.by)
	default:
		second.ttlSeconds, second.replacesAdd = first.ttlSeconds, true
		return second, nil
	}
	return first, err
}

// itemAfter returns a new item, because the application may change it. Both arguments may be nil.
func itemAfter(write *Op, stored *Item, keysOnly bool) (item *Item, err error) {
	if write == nil && stored != nil {
		return &Item{stored.Key, clone(stored.Value), stored.ETag, stored.TTL}, nil
	}
	if write == nil || write.kind == opDelete {
		return nil, nil
	}
	item = &Item{Key: write.key, TTL: time.Duration(write.ttlSeconds) * time.Second}
	if stored != nil && write.isRelative() {
		item.TTL = stored.TTL
	}
	if !keysOnly {
		if item.Value, err = write.valueAfter(stored); err != nil {
			return nil, err
		}
	}
	return item, nil
}

func (op *Op) valueAfter(old *Item) (_ []byte, err error) {
	if op.kind == opPut {
		return clone(op.value), nil
	}
	var number int64
	if old != nil {
		number, err = strconv.ParseInt(old.Text(), 10, 64)
		if err != nil || len(old.Value) > counterBytesMax || old.Value[0] == '+' {
			return nil, op.addFailure("not_a_number", "its value is not a 64-bit decimal integer")
		}
	}
	number, err = op.addTo(number)
	return strconv.AppendInt(nil, number, 10), err
}

func (op *Op) addTo(number int64) (int64, error) {
	sum := number + op.by
	if (sum > number) != (op.by > 0) {
		return 0, op.addFailure("overflow", "the sum would not fit into 64 bits")
	}
	return sum, nil
}

func (op *Op) addFailure(code, reason string) error {
	return &Error{Kind: ErrInvalidRequest, Code: code, Detail: fmt.Sprintf("cannot add to %q, because %s", op.key, reason)}
}
