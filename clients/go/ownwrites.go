package multiraft

import (
	"fmt"
	"strconv"
	"time"
)

const counterBytesMax = 20

// ownWrites are the writes of one key that a commit has to send, in their order. A scan keeps them,
// so they are replaced instead of changed.
type ownWrites []Op

func (op *Op) changesCounter() bool { return op.kind == opAdd || op.kind == opMax }

// isRelative reports whether the effect of a write depends on the item that it replaces.
func (op *Op) isRelative() bool { return op.changesCounter() || op.keepsTTL }

func (op *Op) isPlain() bool { return op.kind != opMax && op.rule == counterRule{} }

// appended returns as few writes as have the effect of all, and fail at the same bounds.
func (w ownWrites) appended(op Op) (_ ownWrites, err error) {
	kept := len(w)
	if !op.isRelative() {
		// A bound is a condition of the commit, even if its key is overwritten afterwards.
		for kept > 0 && !w[kept-1].rule.hasBound() {
			kept--
		}
	} else if kept > 0 && canCombine(&w[kept-1], &op) {
		kept--
		if op, err = combined(w[kept], op); err != nil {
			return w, err
		}
	}
	return append(w[:kept:kept], op), nil
}

func canCombine(first, second *Op) bool {
	if (first.isPlain() && second.isPlain()) || (first.kind == opMax && second.kind == opMax) {
		return true
	}
	// Two steps in one direction cross a bound exactly if their total does.
	total := first.by + second.by
	isOneStep := (first.by > 0 && second.by > 0 && total > 0) || (first.by < 0 && second.by < 0 && total < 0)
	return isOneStep && first.rule == second.rule && first.rule.hasBound() && !first.rule.deletesAtZero
}

// combined returns one write with the effect of two. The second one is relative.
func combined(first, second Op) (_ Op, err error) {
	switch {
	case first.kind == opDelete:
		first.kind, first.ttlSeconds = opPut, second.ttlSeconds
		first.value, err = second.valueAfter(nil)
	case first.kind == opPut:
		first.value, err = second.valueAfter(&Item{Value: first.value})
	case second.rule.hasBound():
		first.by += second.by
	case second.changesCounter():
		first.by, err = second.counterAfter(first.by)
	default:
		second.ttlSeconds, second.replacesAdd = first.ttlSeconds, true
		return second, nil
	}
	return first, err
}

// visible returns the writes from the last one that replaces the whole item.
func (w ownWrites) visible() ownWrites {
	for i := len(w) - 1; i > 0; i-- {
		if !w[i].isRelative() {
			return w[i:]
		}
	}
	return w
}

// needsStored reports whether the item that the writes leave depends on the stored one.
func (w ownWrites) needsStored() bool { return len(w) == 0 || w.visible()[0].isRelative() }

func (w ownWrites) mayDelete() bool {
	last := &w[len(w)-1]
	return last.kind == opDelete || last.rule.deletesAtZero
}

// deletesAtZero is true if only the stored value tells whether the key still exists, and when it expires.
func (w ownWrites) deletesAtZero() bool {
	for _, op := range w.visible() {
		if op.rule.deletesAtZero {
			return true
		}
	}
	return false
}

// itemAfter returns a new item, because the application may change it. The stored item may be nil.
func (w ownWrites) itemAfter(stored *Item, keysOnly bool) (item *Item, err error) {
	item, skipsValues := stored, keysOnly && !w.deletesAtZero()
	for _, op := range w.visible() {
		if item, err = op.itemAfter(item, skipsValues); err != nil {
			return nil, err
		}
	}
	if item == nil {
		return nil, nil
	}
	if keysOnly {
		return &Item{item.Key, []byte{}, item.ETag, item.TTL}, nil
	}
	return &Item{item.Key, clone(item.Value), item.ETag, item.TTL}, nil
}

func (op *Op) itemAfter(old *Item, skipsValue bool) (item *Item, err error) {
	if op.kind == opDelete {
		return nil, nil
	}
	item = &Item{Key: op.key, TTL: time.Duration(op.ttlSeconds) * time.Second}
	if old != nil && op.isRelative() {
		item.TTL = old.TTL
	}
	if !skipsValue {
		item.Value, err = op.valueAfter(old)
	}
	if err != nil || (op.rule.deletesAtZero && item.Text() == "0") {
		return nil, err
	}
	return item, nil
}

func (op *Op) valueAfter(old *Item) (_ []byte, err error) {
	if op.kind == opPut {
		return op.value, nil
	}
	var number int64
	if old != nil {
		number, err = strconv.ParseInt(old.Text(), 10, 64)
		if err != nil || len(old.Value) > counterBytesMax || old.Value[0] == '+' {
			return nil, op.addFailure(ErrInvalidRequest, "not_a_number", "its value is not a 64-bit decimal integer")
		}
	} else if op.kind == opMax {
		number = op.by
	}
	number, err = op.counterAfter(number)
	return strconv.AppendInt(nil, number, 10), err
}

func (op *Op) counterAfter(number int64) (int64, error) {
	if op.kind == opMax {
		if op.by > number {
			return op.by, nil
		}
		return number, nil
	}
	sum := number + op.by
	overflows := (sum > number) != (op.by > 0)
	if op.rule.isCrossed(op.by, sum, overflows) {
		return 0, op.addFailure(ErrConditionFailed, "out_of_bounds", "the sum would cross its bound")
	}
	if overflows {
		return 0, op.addFailure(ErrInvalidRequest, "overflow", "the sum would not fit into 64 bits")
	}
	return sum, nil
}

func (op *Op) addFailure(kind error, code, reason string) error {
	return &Error{Kind: kind, Code: code, Detail: fmt.Sprintf("cannot add to %q, because %s", op.key, reason)}
}
