package multiraft

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net/http"
)

// callName names the application's call, whose result a retry has to return.
type callName string

const (
	callPut          callName = "put"
	callDelete       callName = "delete"
	callDeletePrefix callName = "delete_prefix"
	callDeleteSpan   callName = "delete_span"
	callPutKeepTTL   callName = "put_keep_ttl"
	callAdd          callName = "add"
	callMax          callName = "max"
	callAppend       callName = "append"
	callTxn          callName = "txn"
	callBatch        callName = "batch"
	callTransact     callName = "transact"
)

// write is everything from which the request of a write or a transaction is built, except for its group.
type write struct {
	call            callName
	key, ttl        string
	condition       string // An ETag, or "absent".
	body            []byte // For callDeleteSpan, this is the end, and key is the start.
	then, otherwise []Op   // The operations in the body, because a response does not repeat their keys.
}

// isPlain is false for the calls that are sent as a transaction.
func (w *write) isPlain() bool {
	return w.call == callPut || w.call == callDelete || w.deletesMany()
}

func (w *write) deletesMany() bool { return w.call == callDeletePrefix || w.call == callDeleteSpan }

func hasWrites(ops []Op) bool {
	for i := range ops {
		if ops[i].kind != opGet {
			return true
		}
	}
	return false
}

func (k *Keyspace) txn(ctx context.Context, call callName, r TxnRequest) (result TxnResult, err error) {
	if steps := len(r.Compare) + len(r.Then) + len(r.Else); steps == 0 {
		return TxnResult{Succeeded: true}, nil
	} else if steps > transactionStepsMax {
		return result, tooManySteps()
	}
	t, err := r.encode()
	if err != nil {
		return result, err
	}
	// The marks choose the range that stores the idempotency key, so they must not differ between attempts.
	// They are set only here, and retries and retry texts have these bytes. The other calls have a single key.
	if k.group == "" && (call == callTxn || call == callBatch || call == callTransact) {
		k.caller.contested.mark(&t, contest{epoch(k.caller.cluster.epoch.Load()), clock()})
	}
	body, err := json.Marshal(t)
	if err != nil {
		return result, err
	}
	return k.write(ctx, write{call: call, body: body, then: r.Then, otherwise: r.Else}, nil)
}

func (r *TxnRequest) encode() (t transaction, err error) {
	for _, compare := range r.Compare {
		if compare.err != nil {
			return t, compare.err
		}
		t.Compare = append(t.Compare, compare.operand)
	}
	if t.Then, err = encodeOps(r.Then); err != nil {
		return t, err
	}
	t.Else, err = encodeOps(r.Else)
	return t, err
}

// write continues the attempts of an earlier call if it has their stamp.
func (k *Keyspace) write(ctx context.Context, w write, earlier *stamp) (TxnResult, error) {
	r := k.requestFor(&w)
	if r.stamp = earlier; k.hook != nil && r.isWrite {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, k.caller.timeout)
		defer cancel()
		if err := k.stampInAdvance(ctx, r); err != nil {
			return TxnResult{}, err
		}
		if err := (*k.hook)(ctx, k.retryOf(w, r).text()); err != nil {
			return TxnResult{}, err
		}
	}
	a, err := k.caller.call(ctx, r)
	if err != nil {
		var failure *Error
		if errors.As(err, &failure) && failure.Kind == ErrOutcomeUnknown && r.stamp != nil && !isHopeless(failure) {
			failure.retry = k.retryOf(w, r)
		}
		return TxnResult{}, err
	}
	switch w.call {
	case callPut:
		return TxnResult{true, []OpResult{{Kind: opPut, ETag: a.etag()}}}, nil
	case callDelete:
		return TxnResult{true, []OpResult{{Kind: opDelete, Deleted: a.field("Multiraft-Deleted") == "1"}}}, nil
	case callDeletePrefix, callDeleteSpan:
		return TxnResult{Succeeded: true}, nil
	}
	o := r.result.(*outcome)
	if k.group == "" && earlier == nil {
		k.caller.contested.learn(w.then, a.field("Multiraft-Contested"), contest{a.epoch, clock()})
	}
	return k.resultOf(&w, o)
}

// isHopeless reports whether a further retry by the same client would end in the same way.
func isHopeless(err *Error) bool {
	return err.Code == "idempotency_key_expired" || err.Code == "response_expired" || err.Code == "other_cluster"
}

func (k *Keyspace) requestFor(w *write) *request {
	if !w.isPlain() {
		r := k.txnRequest(w.body, &outcome{})
		r.isWrite = hasWrites(w.then) || hasWrites(w.otherwise)
		// The values that a transaction reads may be large.
		r.mayBeBundled = r.isWrite && !bytes.Contains(w.body, []byte(`"get"`))
		return r
	}
	var query string
	switch w.call {
	case callDeletePrefix:
		query = parameter("prefix", w.key)
	case callDeleteSpan:
		query = parameter("start", w.key) + parameter("end", string(w.body))
	default:
		query = parameter("key", w.key)
	}
	if w.ttl != "" {
		query += "&ttl=" + w.ttl
	}
	r := k.request(http.MethodDelete, "/kv", query)
	r.isLongWork = w.deletesMany()
	r.mayBeBundled = !r.isLongWork
	if r.isWrite = true; w.call == callPut {
		r.method, r.body = http.MethodPut, w.body
	}
	if w.condition == "absent" {
		r.header = "If-None-Match: *\r\n"
	} else if w.condition != "" {
		r.header = `If-Match: "` + w.condition + "\"\r\n"
	}
	return r
}

func (k *Keyspace) resultOf(w *write, o *outcome) (TxnResult, error) {
	ops := w.then
	if !o.Succeeded {
		if ops = w.otherwise; w.call == callPutKeepTTL {
			return TxnResult{}, &Error{Kind: ErrConditionFailed, Code: "precondition_failed",
				Detail: "the key does not have the ETag of IfMatch"}
		}
	}
	results := make([]OpResult, len(ops))
	for i, op := range ops {
		r := o.result(i)
		results[i] = OpResult{Kind: op.kind, ETag: r.Put.ETag, Deleted: r.Delete.Deleted, Sum: r.Add.Value,
			Key: r.Append.item().Key}
		if r.Get.ETag != 0 {
			item := k.itemWithTTL(&r.Get)
			item.Key, results[i].Item = op.key, &item
		}
	}
	return TxnResult{o.Succeeded, results}, nil
}

// only returns the result of a call with one operation, or the zero value after an error.
func (r TxnResult) only() OpResult {
	if len(r.Results) == 0 {
		return OpResult{}
	}
	return r.Results[0]
}
