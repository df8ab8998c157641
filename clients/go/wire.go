package multiraft

import (
	"context"
	"encoding/json"
	"net/http"
	"time"
)

// jsonItem is an item of a page, a change of a watch, or the result of a read in a transaction.
type jsonItem struct {
	Key         string     `json:"key"`
	BinaryKey   []byte     `json:"key_base64"`
	Value       string     `json:"value"`
	BinaryValue []byte     `json:"value_base64"`
	ETag        ETag       `json:"etag,string"`
	Index       uint64     `json:"index,string"`
	ExpiresAt   *time.Time `json:"expires_at"`
}

func (j *jsonItem) item() Item {
	return Item{Key: j.Key + string(j.BinaryKey), Value: append(j.BinaryValue, j.Value...), ETag: j.ETag}
}

func (k *Keyspace) itemWithTTL(j *jsonItem) Item {
	item := j.item()
	if j.ExpiresAt != nil {
		item.TTL = validTTL(wholeSeconds(j.ExpiresAt.Sub(k.caller.cluster.now())))
	}
	return item
}

type jsonSnapshot struct {
	Prefix []byte `json:"prefix_base64,omitempty"`
	Start  []byte `json:"start_base64,omitempty"`
	End    []byte `json:"end_base64,omitempty"`
	TTL    int64  `json:"ttl"`
}

type jsonPosition struct {
	Position string `json:"position"`
}

type jsonOpening struct {
	Part     *int   `json:"part,omitempty"`
	Instance string `json:"instance"`
	TakeOver bool   `json:"take_over"`
	Position string `json:"position,omitempty"`
}

type jsonReading struct {
	Part       *int   `json:"part,omitempty"`
	Session    string `json:"session,omitempty"`
	Checkpoint string `json:"checkpoint,omitempty"`
	Idle       bool   `json:"idle"`
	Position   string `json:"position,omitempty"`
}

type jsonAck struct {
	Part     *int   `json:"part,omitempty"`
	Position string `json:"position"`
	Session  string `json:"session,omitempty"`
}

type jsonNewFeed struct {
	Prefix  []byte   `json:"prefix_base64,omitempty"`
	Start   []byte   `json:"start_base64,omitempty"`
	End     []byte   `json:"end_base64,omitempty"`
	Compact bool     `json:"compact,omitempty"`
	Parts   [][]byte `json:"parts_base64,omitempty"`
}

type jsonFeed struct {
	Compact                   *bool // Nil if the cluster is too old.
	Parts                     []struct{}
	LostDetail                string `json:"lost_detail"`
	State, Prefix, Start, End string
	BinaryPrefix              []byte `json:"prefix_base64"`
	BinaryStart               []byte `json:"start_base64"`
	BinaryEnd                 []byte `json:"end_base64"`
}

func (j *jsonFeed) span() Span {
	if prefix := j.Prefix + string(j.BinaryPrefix); prefix != "" {
		return Span{Prefix: prefix}
	}
	return Span{Start: j.Start + string(j.BinaryStart), End: j.End + string(j.BinaryEnd)}
}

// callJSON sends the body, if there is one, as JSON. The request must be safe to repeat.
func (k *Keyspace) callJSON(ctx context.Context, r *request, body any) (a *attempt, err error) {
	if body != nil {
		r.header += "Content-Type: application/json\r\n"
		if r.body, err = json.Marshal(body); err != nil {
			return nil, err
		}
	}
	return k.caller.call(ctx, r)
}

// operand is a comparison, or the arguments of an operation.
type operand struct {
	Key     []byte  `json:"key_base64,omitempty"`
	Value   *[]byte `json:"value_base64,omitempty"`
	ETag    ETag    `json:"etag,omitempty,string"`
	Exists  *bool   `json:"exists,omitempty"`
	TTL     int64   `json:"ttl,omitempty"`
	By      string  `json:"by,omitempty"`
	Sum     *bool   `json:"sum,omitempty"`
	KeepTTL bool    `json:"keep_ttl,omitempty"`
	Start   []byte  `json:"start_base64,omitempty"`
	End     []byte  `json:"end_base64,omitempty"`
	Count   *int    `json:"count,omitempty"`

	AtLeast      string `json:"at_least,omitempty"`
	AtMost       string `json:"at_most,omitempty"`
	DeleteAtZero bool   `json:"delete_at_zero,omitempty"`
	To           string `json:"to,omitempty"`
	Prefix       []byte `json:"prefix_base64,omitempty"`
	Contested    bool   `json:"contested,omitempty"`
}

func absent(key string) operand { return operand{Key: []byte(key), Exists: new(bool)} }

type operation struct {
	Put    *operand `json:"put,omitempty"`
	Delete *operand `json:"delete,omitempty"`
	Add    *operand `json:"add,omitempty"`
	Max    *operand `json:"max,omitempty"`
	Append *operand `json:"append,omitempty"`
	Get    *operand `json:"get,omitempty"`
}

type transaction struct {
	Compare []operand   `json:"compare,omitempty"`
	Then    []operation `json:"then,omitempty"`
	Else    []operation `json:"else,omitempty"`

	isRenewal bool
}

type outcome struct {
	Succeeded bool
	Index     uint64 `json:"index,string"`
	Results   []jsonResult
}

type jsonResult struct {
	Get, Put, Append jsonItem
	Delete           struct{ Deleted bool }
	Add              struct {
		Value int64 `json:"value,string"`
	}
}

func (o *outcome) result(position int) *jsonResult {
	if position >= len(o.Results) {
		return &jsonResult{}
	}
	return &o.Results[position]
}

func (k *Keyspace) txnRequest(body []byte, result *outcome) *request {
	r := k.request(http.MethodPost, "/txn", "")
	r.header, r.body, r.result = "Content-Type: application/json\r\n", body, result
	if k.reservation != "" {
		r.header += "Multiraft-Reservation: " + k.reservation + "\r\n"
	} else if k.mayRerun {
		r.header += "Multiraft-Rerun: true\r\n"
	}
	return r
}

// execute sends a write of a lock. It has no retry text, because nobody would renew such a lock.
func (k *Keyspace) execute(ctx context.Context, t transaction) (result outcome, err error) {
	body, err := json.Marshal(t)
	if err == nil {
		r := k.txnRequest(body, &result)
		r.isWrite, r.needsNoSlot, r.isRenewal = true, t.isRenewal, t.isRenewal
		_, err = k.caller.call(ctx, r)
	}
	return result, err
}
