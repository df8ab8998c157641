package multiraft

import (
	"context"
	"encoding/json"
	"net/http"
)

// jsonItem is an item of a page, a change of a watch, or the result of a read in a transaction.
type jsonItem struct {
	Key         string `json:"key"`
	BinaryKey   []byte `json:"key_base64"`
	Value       string `json:"value"`
	BinaryValue []byte `json:"value_base64"`
	ETag        ETag   `json:"etag,string"`
	Index       uint64 `json:"index,string"`
}

func (j *jsonItem) item() Item {
	return Item{Key: j.Key + string(j.BinaryKey), Value: append(j.BinaryValue, j.Value...), ETag: j.ETag}
}

// operand is a comparison, or the arguments of an operation.
type operand struct {
	Key    []byte  `json:"key_base64"`
	Value  *[]byte `json:"value_base64,omitempty"`
	ETag   ETag    `json:"etag,omitempty,string"`
	Exists *bool   `json:"exists,omitempty"`
	TTL    int64   `json:"ttl,omitempty"`
	By     string  `json:"by,omitempty"`
}

func absent(key string) operand { return operand{Key: []byte(key), Exists: new(bool)} }

type operation struct {
	Put    *operand `json:"put,omitempty"`
	Delete *operand `json:"delete,omitempty"`
	Add    *operand `json:"add,omitempty"`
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
	// No caller needs more than the first result.
	Results [1]struct {
		Get jsonItem
		Add struct {
			Value int64 `json:"value,string"`
		}
	}
}

func (k *Keyspace) execute(ctx context.Context, t transaction) (result outcome, err error) {
	r := k.request(http.MethodPost, "/txn", "")
	r.isWrite, r.needsNoSlot, r.isRenewal, r.result = len(t.Then) > 0, t.isRenewal, t.isRenewal, &result
	r.header = "Content-Type: application/json\r\n"
	if r.body, err = json.Marshal(t); err == nil {
		_, err = k.caller.call(ctx, r)
	}
	return result, err
}
