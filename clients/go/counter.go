package multiraft

import (
	"context"
	"math"
	"strconv"
)

// counterRule has the options that only an add accepts. Its zero value changes nothing.
type counterRule struct {
	atLeast, atMost       int64
	hasAtLeast, hasAtMost bool
	deletesAtZero         bool
}

// AtLeast makes an add fail with [ErrConditionFailed] if it would lower the counter below this number.
func AtLeast(number int64) WriteOption {
	return func(o *writeOptions) error {
		o.rule.atLeast, o.rule.hasAtLeast = number, true
		return nil
	}
}

// AtMost makes an add fail with [ErrConditionFailed] if it would raise the counter above this number.
func AtMost(number int64) WriteOption {
	return func(o *writeOptions) error {
		o.rule.atMost, o.rule.hasAtMost = number, true
		return nil
	}
}

// DeleteAtZero makes an add delete its key if the sum is 0. It cannot be combined with [TTL].
func DeleteAtZero() WriteOption {
	return func(o *writeOptions) error {
		o.rule.deletesAtZero = true
		return nil
	}
}

// Add atomically adds to the decimal number in a key, and returns the sum. A missing key counts
// as 0. If the value is not a number or the sum overflows, it returns [ErrInvalidRequest].
// It accepts the options [AtLeast], [AtMost], [DeleteAtZero], and [TTL], which applies only if the
// call creates the key. The error for a sum beyond a bound has the code "out_of_bounds".
func (k *Keyspace) Add(ctx context.Context, key string, by int64, options ...WriteOption) (int64, error) {
	result, err := k.txn(ctx, callAdd, TxnRequest{Then: []Op{OpAdd(key, by, options...)}})
	return result.only().Sum, err
}

// Max raises a counter to a number unless it is higher already, and creates a missing one.
func (k *Keyspace) Max(ctx context.Context, key string, to int64) error {
	_, err := k.txn(ctx, callMax, TxnRequest{Then: []Op{OpMax(key, to)}})
	return err
}

func checkAdd(key string, options []WriteOption) (writeOptions, error) {
	o, err := applyOptions(options)
	switch r := o.rule; {
	case err != nil:
		return o, err
	case o.condition() != "" || o.keepsTTL:
		return o, invalid("Add accepts only the options TTL, AtLeast, AtMost and DeleteAtZero")
	case r.hasAtLeast && r.hasAtMost && r.atLeast > r.atMost:
		return o, invalid("AtLeast must not be above AtMost")
	case r.deletesAtZero && o.ttlSeconds != 0:
		return o, invalid("DeleteAtZero and TTL cannot be combined")
	}
	return o, checkKey(key)
}

func (r counterRule) hasBound() bool { return r.hasAtLeast || r.hasAtMost }

// isCrossed reports whether an add crosses a bound. To a node, the lowest and the highest counter are no bounds.
func (r counterRule) isCrossed(by, sum int64, overflows bool) bool {
	if by > 0 {
		return r.hasAtMost && r.atMost != math.MaxInt64 && (overflows || sum > r.atMost)
	}
	return by < 0 && r.hasAtLeast && r.atLeast != math.MinInt64 && (overflows || sum < r.atLeast)
}

func (r counterRule) encode(fields *operand) {
	if r.hasAtLeast {
		fields.AtLeast = strconv.FormatInt(r.atLeast, 10)
	}
	if r.hasAtMost {
		fields.AtMost = strconv.FormatInt(r.atMost, 10)
	}
	fields.DeleteAtZero = r.deletesAtZero
}
