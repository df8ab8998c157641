package multiraft

import (
	"context"
	"encoding/base64"
	"net/http"
	"strconv"
	"strings"
	"time"
)

const (
	keyBytesMax   = 4 << 10
	valueBytesMax = 8 << 20
	ttlMax        = 365 * 24 * time.Hour

	// The flag -read of a node may choose a weaker default, which this parameter overrides.
	linearizable = "&consistency=linearizable"
	local        = "&consistency=local"
)

// Keyspace is the sharded keyspace or an explicit group. A key is a string of 1 to 4,096 arbitrary
// bytes. A Keyspace is safe for concurrent use.
type Keyspace struct {
	caller   *caller
	closers  *closerSet
	group    string    // Its number, or empty for the sharded keyspace.
	epoch    epoch     // If not 0, calls fail once the cluster has been replaced.
	snapshot *Snapshot // If not nil, Get, Scan and Count read it.

	hook        *RetryHook // A pointer, so that a Keyspace stays comparable.
	reservation string     // Its id, during a run of a transaction that has one.
	mayRerun    bool       // The first run of a transaction may fail instead of waiting for a lock.
}

func (k *Keyspace) inGroup(group string) *Keyspace {
	return &Keyspace{caller: k.caller, closers: k.closers, group: group}
}

// pinned returns a copy whose calls all go to the cluster that the client uses now.
func (k *Keyspace) pinned() *Keyspace {
	if k.epoch != 0 {
		return k.pinnedTo(k.epoch)
	}
	return k.pinnedTo(epoch(k.caller.cluster.epoch.Load()))
}

func (k *Keyspace) pinnedTo(e epoch) *Keyspace {
	pinned := *k
	pinned.epoch = e
	return &pinned
}

func (k *Keyspace) forRun(reservation string, isFirst bool) *Keyspace {
	run := *k
	run.mayRerun, run.reservation = isFirst, reservation
	return &run
}

func (k *Keyspace) checkSharded(subject string) error {
	if k.group != "" {
		return invalid("%s needs the sharded keyspace, not an explicit group", subject)
	}
	return nil
}

func (k *Keyspace) read(ctx context.Context, r *request) (*attempt, error) {
	if k.snapshot != nil {
		return k.snapshot.read(ctx, r)
	}
	return k.caller.call(ctx, r)
}

// ETag is the revision of a key. It grows with every write of that key.
type ETag uint64

// Item is a key with its value.
type Item struct {
	Key   string
	Value []byte
	ETag  ETag
	// TTL is the time until the key expires, in whole seconds, or 0 if it does not. A watcher does not set it.
	// A put removes the time to live unless it has the option [TTL] or [KeepTTL].
	TTL time.Duration
}

// Text returns the value as a string.
func (i Item) Text() string { return string(i.Value) }

// A WriteOption adds a condition, a bound or a time to live to a write.
type WriteOption func(*writeOptions) error

type writeOptions struct {
	ttlSeconds int64
	ifMatch    ETag
	ifAbsent   bool
	keepsTTL   bool
	rule       counterRule
}

func (o writeOptions) condition() string {
	if o.ifAbsent {
		return "absent"
	}
	return decimalOrEmpty(uint64(o.ifMatch))
}

func decimalOrEmpty(number uint64) string {
	if number == 0 {
		return ""
	}
	return strconv.FormatUint(number, 10)
}

// TTL makes the cluster delete the key after this time, which is rounded up to whole seconds.
func TTL(ttl time.Duration) WriteOption {
	return func(o *writeOptions) error {
		if ttl < time.Second || ttl > ttlMax {
			return invalid("a ttl must be 1 to 31536000 seconds, not %v", ttl)
		}
		o.ttlSeconds = wholeSeconds(ttl)
		return nil
	}
}

// KeepTTL makes a put keep the expiry time of an existing key. [TTL] then applies only to a new key.
func KeepTTL() WriteOption {
	return func(o *writeOptions) error {
		o.keepsTTL = true
		return nil
	}
}

// IfMatch makes a write fail with [ErrConditionFailed] unless the key has this ETag.
func IfMatch(etag ETag) WriteOption {
	return func(o *writeOptions) error {
		if etag == 0 {
			return invalid("an ETag is at least 1; use IfAbsent for a key that must not exist")
		}
		o.ifMatch = etag
		return nil
	}
}

// IfAbsent makes a put fail with [ErrConditionFailed] if the key exists.
func IfAbsent() WriteOption {
	return func(o *writeOptions) error {
		o.ifAbsent = true
		return nil
	}
}

// Get returns the item with this key, or nil if there is none.
func (k *Keyspace) Get(ctx context.Context, key string) (*Item, error) { return k.get(ctx, key, "") }

func (k *Keyspace) get(ctx context.Context, key, query string) (*Item, error) {
	if err := checkKey(key); err != nil {
		return nil, err
	}
	r := k.request(http.MethodGet, "/kv", parameter("key", key)+query)
	r.mayBeBundled = true
	a, err := k.read(ctx, r)
	if err == nil {
		return &Item{key, a.body, a.etag(), a.timeToLive()}, nil
	}
	if hasCode(err, "no_such_key") {
		return nil, nil
	}
	return nil, err
}

// Put writes a key and returns its new ETag.
func (k *Keyspace) Put(ctx context.Context, key string, value []byte, options ...WriteOption) (ETag, error) {
	o, err := checkWrite(key, value, options)
	if err != nil {
		return 0, err
	}
	// The value is copied, because an aborted attempt may still read it after the call has returned.
	value = clone(value)
	if o.keepsTTL && !o.ifAbsent { // Only a transaction can do this.
		r := TxnRequest{Then: []Op{{kind: opPut, key: key, value: value, writeOptions: o}}}
		if o.ifMatch != 0 {
			r.Compare = []Compare{CompareETag(key, o.ifMatch)}
		}
		result, err := k.txn(ctx, callPutKeepTTL, r)
		return result.only().ETag, err
	}
	ttl := decimalOrEmpty(uint64(o.ttlSeconds))
	result, err := k.write(ctx, write{call: callPut, key: key, ttl: ttl, condition: o.condition(), body: value}, nil)
	return result.only().ETag, err
}

// Delete removes a key and reports whether it existed. It accepts the option [IfMatch].
func (k *Keyspace) Delete(ctx context.Context, key string, options ...WriteOption) (bool, error) {
	o, err := checkWrite(key, nil, options)
	if err != nil {
		return false, err
	}
	if o.ifAbsent || o.ttlSeconds != 0 || o.keepsTTL {
		return false, invalid("Delete accepts only the option IfMatch")
	}
	result, err := k.write(ctx, write{call: callDelete, key: key, condition: o.condition()}, nil)
	return result.only().Deleted, err
}

// DeletePrefix removes the keys with this prefix, one range at a time. It must not be empty.
func (k *Keyspace) DeletePrefix(ctx context.Context, prefix string) error {
	if prefix == "" {
		return invalid("the prefix must not be empty, because that would delete all keys")
	}
	if err := checkKey(prefix); err != nil {
		return err
	}
	_, err := k.write(ctx, write{call: callDeletePrefix, key: prefix}, nil)
	return err
}

// DeleteSpan removes the keys from start up to but not including end, one range at a time.
func (k *Keyspace) DeleteSpan(ctx context.Context, start, end string) error {
	switch {
	case start == "" || end == "":
		return invalid("start and end must not be empty, because a deletion needs both bounds")
	case len(start) > keyBytesMax || len(end) > keyBytesMax:
		return invalid("start and end may have at most %d bytes", keyBytesMax)
	case end <= start:
		return invalid("end must be greater than start")
	}
	_, err := k.write(ctx, write{call: callDeleteSpan, key: start, body: []byte(end)}, nil)
	return err
}

// request takes a query in which each parameter begins with "&".
func (k *Keyspace) request(method, route, query string) *request {
	if k.group != "" {
		// Nodes forward the requests, because a redirect could lead past a proxy.
		route, query = "/groups/"+k.group+route, query+"&forward=1"
	}
	target := "/v1" + route + strings.Replace(query, "&", "?", 1)
	// The calls that wait for a reservation may hold all slots.
	return &request{method: method, target: target, epoch: k.epoch, needsNoSlot: k.reservation != ""}
}

// parameter encodes a key for the query, because proxies rewrite "..", "//" and "%2F" in a path.
func parameter(name, key string) string {
	if key == "" {
		return ""
	}
	return "&" + name + "_base64=" + base64.RawURLEncoding.EncodeToString([]byte(key))
}

func (a *attempt) etag() ETag {
	// A proxy that compresses the response marks the tag as weak.
	number, _ := strconv.ParseUint(strings.Trim(a.field("Etag"), `W/"`), 10, 64)
	return ETag(number)
}

func (a *attempt) timeToLive() time.Duration {
	if a.field("Multiraft-Expires-In") == "" {
		return 0
	}
	return validTTL(a.number("Multiraft-Expires-In"))
}

// validTTL returns the nearest time that the option TTL accepts.
func validTTL(seconds int64) time.Duration {
	return longer(time.Second, shorter(ttlMax, time.Duration(seconds)*time.Second))
}

func checkKey(key string) error {
	if key == "" || len(key) > keyBytesMax {
		return invalid("a key must have 1 to %d bytes, not %d", keyBytesMax, len(key))
	}
	return nil
}

func applyOptions(options []WriteOption) (o writeOptions, err error) {
	for _, apply := range options {
		if err := apply(&o); err != nil {
			return o, err
		}
	}
	return o, nil
}

// checkWrite checks the arguments of a put or a delete.
func checkWrite(key string, value []byte, options []WriteOption) (o writeOptions, err error) {
	if o, err = applyOptions(options); err != nil {
		return o, err
	}
	if o.rule != (counterRule{}) {
		return o, invalid("only an add accepts the options AtLeast, AtMost and DeleteAtZero")
	}
	if o.ifAbsent && o.ifMatch != 0 {
		return o, invalid("IfMatch and IfAbsent cannot be combined")
	}
	if len(value) > valueBytesMax {
		return o, invalid("a value may have at most %d bytes (8 MiB), not %d", valueBytesMax, len(value))
	}
	return o, checkKey(key)
}

func wholeSeconds(d time.Duration) int64 { return int64((d + time.Second - 1) / time.Second) }

// clone never returns nil, which JSON would encode as null.
func clone(value []byte) []byte { return append([]byte{}, value...) }
