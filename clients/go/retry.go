package multiraft

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"net/http"
	"regexp"
	"strconv"
	"strings"
)

// clients/README.md specifies the format for all languages. The body and the checksum follow.
var retryHeadPattern = regexp.MustCompile(`^retry1\.` +
	`(put|delete|delete_prefix|delete_span|put_keep_ttl|add|max|append|txn|batch|transact)` +
	`\.([\w-]{1,128})\.([0-9a-f]{16}|)\.([1-9]\d{0,18}|)\.([\w-]{1,128})\.([1-9]\d{11,13})` +
	`\.([\w-]*)\.([1-9]\d{0,7}|)\.([1-9]\d{0,19}|absent|)\.`)

// stamp is what makes a cluster recognize the attempts of one write.
type stamp struct {
	key, cluster string
	timeMillis   int64
}

// retry is a write in doubt.
type retry struct {
	write                write
	stamp                stamp
	group, credentialsID string
}

// RetryText returns the text with which [Keyspace.Retry] gets the result of a write that has failed
// with [ErrOutcomeUnknown], in any process. The text contains the keys and values of the write, but
// no credentials. It is empty for other errors, and if a retry cannot find out more.
func RetryText(err error) string {
	var failure *Error
	if !errors.As(err, &failure) || failure.retry == nil {
		return ""
	}
	return failure.retry.text()
}

// A RetryHook gets the retry text of a write before that is sent. If it returns an error, nothing is
// sent, and the call returns that error.
type RetryHook func(ctx context.Context, text string) error

// WithRetryHook returns these keys with a hook for each write. Store the text durably, and pass it
// to [Keyspace.Retry] after a crash. In [Keyspace.Transact], the text of each commit replaces the one before.
func (k *Keyspace) WithRetryHook(hook RetryHook) *Keyspace {
	hooked := *k
	if hooked.hook = nil; hook != nil {
		hooked.hook = &hook
	}
	return &hooked
}

func (k *Keyspace) retryOf(w write, r *request) *retry {
	return &retry{w, *r.stamp, k.group, k.caller.pool.files.current.Load().id()}
}

// stampInAdvance fixes the identity of a write before its first attempt.
func (k *Keyspace) stampInAdvance(ctx context.Context, r *request) error {
	s, e := k.caller.cluster.newStamp()
	if s == nil {
		if _, err := k.caller.call(ctx, &request{method: http.MethodGet, target: "/livez"}); err != nil {
			return err
		}
		if s, e = k.caller.cluster.newStamp(); s == nil {
			return unavailable("unavailable", "a retry hook needs the id and the time of the cluster, so nothing was "+
				"sent; wait until the nodes have started")
		}
	}
	if r.stamp, r.isNew = s, true; r.epoch == 0 {
		r.epoch = e
	}
	return nil
}

// newStamp returns nil unless the id and the current time of the cluster are known.
func (c *cluster) newStamp() (*stamp, epoch) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if c.id == "" || c.time.millis == 0 || c.time.isStale() {
		return nil, 0
	}
	return &stamp{randomID(), c.id, c.time.nowMillis()}, epoch(c.epoch.Load())
}

// A RetryOption changes what [Keyspace.Retry] accepts.
type RetryOption func(*retryOptions)

type retryOptions struct{ isSameUser bool }

// SameUser promises that the client's credentials belong to the user who has sent the write.
func SameUser() RetryOption { return func(o *retryOptions) { o.isSameUser = true } }

// Retry completes the write in a [RetryText], which is applied only once. It needs the credentials
// of the first call, and returns the results or the error that this would have had. Put, Delete, Add,
// Max and Append have one result. DeletePrefix, DeleteSpan and Transact have none, and the error is
// [ErrConditionFailed] if Transact has not committed.
func (k *Keyspace) Retry(ctx context.Context, text string, options ...RetryOption) (TxnResult, error) {
	if text == "" {
		return TxnResult{}, &Error{Kind: ErrInvalidRequest, Code: "bad_retry_text",
			Detail: "the retry text is empty; pass the RetryText of an ErrOutcomeUnknown, if it has one. " +
				"The outcome of its write is still unknown"}
	}
	var o retryOptions
	for _, apply := range options {
		apply(&o)
	}
	r, isValid := parseRetry(text)
	if !isValid {
		return TxnResult{}, &Error{Kind: ErrInvalidRequest, Code: "bad_retry_text", Detail: "the retry text is damaged, " +
			"or from a newer library; pass the whole result of RetryText. The outcome of its write is still unknown"}
	}
	if !o.isSameUser && r.credentialsID != k.caller.pool.files.get(clock()).id() {
		return TxnResult{}, &Error{Kind: ErrOutcomeUnknown, Code: "other_credentials", Detail: "it was sent with other " +
			"credentials, and another user would apply it again; use the same ones, or pass SameUser if both belong to one user"}
	}
	result, err := k.inGroup(r.group).write(ctx, r.write, &r.stamp)
	if err != nil || r.write.call != callTransact {
		return result, err
	}
	if !result.Succeeded {
		err = &Error{Kind: ErrConditionFailed, Code: "conflict",
			Detail: "the transaction has not committed, and never will; run it again"}
	}
	return TxnResult{Succeeded: result.Succeeded}, err
}

func (r *retry) text() string {
	w, encode := r.write, base64.RawURLEncoding.EncodeToString
	text := strings.Join([]string{"retry1", string(w.call), r.stamp.cluster, r.credentialsID, r.group, r.stamp.key,
		strconv.FormatInt(r.stamp.timeMillis, 10), encode([]byte(w.key)), w.ttl, w.condition, encode(w.body)}, ".")
	return text + "." + shortHash([]byte(text))
}

func parseRetry(text string) (r retry, isValid bool) {
	text = strings.TrimSpace(text)
	head := retryHeadPattern.FindStringSubmatch(text)
	if head == nil {
		return r, false
	}
	encodedBody, checksum, _ := strings.Cut(text[len(head[0]):], ".")
	key, keyErr := base64.RawURLEncoding.DecodeString(head[7])
	body, bodyErr := base64.RawURLEncoding.DecodeString(encodedBody)
	if keyErr != nil || bodyErr != nil || checksum != shortHash([]byte(head[0]+encodedBody)) {
		return r, false
	}
	r = retry{credentialsID: head[3], group: head[4], stamp: stamp{cluster: head[2], key: head[5]},
		write: write{call: callName(head[1]), key: string(key), ttl: head[8], condition: head[9], body: body}}
	r.stamp.timeMillis, _ = strconv.ParseInt(head[6], 10, 64) // The pattern has checked it.
	if r.write.call == callDeleteSpan && string(body) <= r.write.key {
		return r, false
	}
	if r.write.isPlain() {
		return r, len(key) > 0 // An empty prefix would delete all keys.
	}
	r.write.then, r.write.otherwise, isValid = parseBranches(body)
	isSingle := r.write.call == callAdd || r.write.call == callMax || r.write.call == callAppend || r.write.call == callPutKeepTTL
	return r, isValid && (!isSingle || len(r.write.then) == 1)
}

// parseBranches returns only the kinds and keys of the operations, at least one of which must write.
func parseBranches(body []byte) (then, otherwise []Op, isValid bool) {
	type branch []map[OpKind]struct {
		Key    string `json:"key_base64"`
		Prefix string `json:"prefix_base64"`
	}
	var branches struct{ Then, Else branch }
	isValid = json.Unmarshal(body, &branches) == nil
	// Another library may have used the other alphabet.
	normalize := strings.NewReplacer("+", "-", "/", "_", "=", "")
	parse := func(operations branch) (ops []Op) {
		for _, operation := range operations {
			isValid = isValid && len(operation) == 1
			for kind, fields := range operation {
				if kind == opAppend {
					fields.Key = fields.Prefix
				}
				key, err := base64.RawURLEncoding.DecodeString(normalize.Replace(fields.Key))
				isKnown := kind == opGet || kind == opPut || kind == opDelete || kind == opAdd || kind == opMax ||
					kind == opAppend
				isValid = isValid && isKnown && err == nil && len(key) > 0
				ops = append(ops, Op{kind: kind, key: string(key)})
			}
		}
		return ops
	}
	then, otherwise = parse(branches.Then), parse(branches.Else)
	return then, otherwise, isValid && (hasWrites(then) || hasWrites(otherwise))
}

func shortHash(data []byte) string {
	hash := sha256.Sum256(data)
	return hex.EncodeToString(hash[:8])
}
