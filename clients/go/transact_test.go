package multiraft

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"testing"
)

func TestTransact_KeepTTL_CreatesOnlyAKeyThatTheRunHasWritten(t *testing.T) {
	db := connect(t, func(w http.ResponseWriter, r *http.Request) {
		var commit struct{ Then []operation }
		if err := json.NewDecoder(r.Body).Decode(&commit); err != nil {
			t.Error(err)
		} else if put := commit.Then[0].Put; put == nil {
			reply(`{"succeeded":true,"results":[{"add":{"value":"0","etag":"2"}},{"put":{"etag":"2"}}]}`)(w, r)
		} else if put.KeepTTL && put.TTL == 0 {
			refuse(w, http.StatusPreconditionFailed, "precondition_failed")
		} else {
			reply(`{"succeeded":true,"results":[{"put":{"etag":"2"}}]}`)(w, r)
		}
	})
	for name, before := range map[string]func(*Txn) error{
		"add":     func(txn *Txn) error { return txn.Add("k", 1) },
		"put":     func(txn *Txn) error { return txn.Put("k", nil) },
		"delete":  func(txn *Txn) error { return txn.Delete("k") },
		"nothing": func(*Txn) error { return nil },
	} {
		runs := 0
		err := db.Transact(context.Background(), func(txn *Txn) error {
			runs++
			check(t, before(txn))
			return txn.Put("k", []byte("7"), KeepTTL())
		})
		var want error
		if name == "nothing" {
			want = ErrConditionFailed
		}
		if runs != 1 || !errors.Is(err, want) {
			t.Errorf("after %s: %d runs, and the error %v", name, runs, err)
		}
	}
}
