package multiraft

// These tests cover what is specific to Go. The scenarios in tests/clients use real nodes.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

var background = context.Background()

// startNode serves the routes of discovery, and passes requests for keys to handle.
func startNode(t *testing.T, clusterID, peer string, handle http.HandlerFunc) string {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Multiraft-Served-By", "1")
		w.Header().Set("Multiraft-Time", "1000")
		io.Copy(io.Discard, r.Body)
		switch r.URL.Path {
		case "/livez", "/v1/cluster", "/v1/nodes":
			fmt.Fprintf(w, `{"id":%q,"nodes":[{"api_address":%q}]}`, clusterID, peer)
		default:
			handle(w, r)
		}
	}))
	t.Cleanup(node.Close)
	return node.Listener.Addr().String()
}

func connect(t *testing.T, peer string, handle http.HandlerFunc) *Client {
	db, err := New([]string{startNode(t, "ours", peer, handle)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	return db
}

func refuse(w http.ResponseWriter, status int, code string) {
	w.Header().Set("Content-Type", "application/problem+json")
	w.WriteHeader(status)
	fmt.Fprintf(w, `{"code":%q,"outcome":"not_applied"}`, code)
}

func TestCancelledWriteIsUnknownOnlyIfItWasSent(t *testing.T) {
	ctx, cancel := context.WithCancel(background)
	db := connect(t, "", func(_ http.ResponseWriter, r *http.Request) {
		cancel()
		<-r.Context().Done()
	})
	for _, kind := range []error{ErrOutcomeUnknown, ErrUnavailable} {
		if _, err := db.Put(ctx, "a", nil); !errors.Is(err, kind) || !errors.Is(err, context.Canceled) {
			t.Errorf("got %v, want %v", err, kind)
		}
	}
}

func TestRefusalAfterABrokenConnectionIsUnknown(t *testing.T) {
	var attempts atomic.Int32
	db := connect(t, "", func(w http.ResponseWriter, _ *http.Request) {
		if attempts.Add(1) == 1 {
			panic(http.ErrAbortHandler)
		}
		refuse(w, http.StatusForbidden, "forbidden")
	})
	if _, err := db.Put(background, "a", []byte("1")); !errors.Is(err, ErrOutcomeUnknown) {
		t.Fatal(err)
	}
}

func TestLearnedAddressIsUsedOnlyInTheSameCluster(t *testing.T) {
	for clusterID, want := range map[string]string{"ours": "learned", "other": "given"} {
		peer := startNode(t, clusterID, "", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "learned") })
		var attempts atomic.Int32
		db := connect(t, peer, func(w http.ResponseWriter, _ *http.Request) {
			if attempts.Add(1) == 1 {
				refuse(w, http.StatusServiceUnavailable, "unavailable")
				return
			}
			fmt.Fprint(w, "given")
		})
		if item, err := db.Get(background, "a"); err != nil || item.Text() != want {
			t.Errorf("got %v, %v, want %s", item, err, want)
		}
	}
}

func TestPanicInTransactionSurfacesOnlyAfterConsistentReads(t *testing.T) {
	var runs atomic.Int32
	db := connect(t, "", func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Idempotency-Key") != "" {
			t.Error("a write was sent")
		}
		fmt.Fprintf(w, `{"succeeded":%t}`, runs.Load() > 1)
	})
	defer func() {
		if run := recover(); run != int32(2) {
			t.Errorf("got the panic of run %v", run)
		}
	}()
	db.Transact(background, func(txn *Txn) error {
		txn.Get("a")
		txn.Put("b", nil)
		panic(runs.Add(1))
	})
}

func TestIgnoredErrorInTransactionPreventsTheCommit(t *testing.T) {
	db := connect(t, "", func(http.ResponseWriter, *http.Request) { t.Error("a request was sent") })
	for _, misuse := range []func(*Txn){
		func(txn *Txn) { txn.Put("", nil) },
		func(txn *Txn) { txn.Scan(ScanOptions{}) },
	} {
		err := db.Transact(background, func(txn *Txn) error {
			txn.Put("a", nil)
			misuse(txn)
			return nil
		})
		if !errors.Is(err, ErrInvalidRequest) {
			t.Error(err)
		}
	}
}

func TestWriteThatNeverGetsASlotIsNotApplied(t *testing.T) {
	db := connect(t, "", func(http.ResponseWriter, *http.Request) { t.Error("a request was sent") })
	db.caller.timeout = time.Millisecond
	for i := 0; i < attemptsAtOnceMax; i++ {
		db.caller.slots <- struct{}{}
	}
	if _, err := db.Put(background, "a", nil); !errors.Is(err, ErrUnavailable) || !hasCode(err, "queued") {
		t.Fatal(err)
	}
}

func TestCloseEndsWatchesAndLocksAndTheirGoroutines(t *testing.T) {
	db := connect(t, "", func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			fmt.Fprint(w, `{"succeeded":true}`)
			return
		}
		fmt.Fprint(w, "id: 1\n\n")
		w.(http.Flusher).Flush()
		<-r.Context().Done()
	})
	watcher, watchErr := db.Watch(background, WatchOptions{})
	lock, lockErr := db.Lock(background, "a", time.Hour)
	if watchErr != nil || lockErr != nil {
		t.Fatal(watchErr, lockErr)
	}
	go db.Close()
	if watcher.Next() || !hasCode(watcher.Err(), "closed") || lock.Context().Err() == nil {
		t.Error(watcher.Err(), lock.Context().Err())
	}
	buffer := make([]byte, 1<<20)
	for began := time.Now(); ; time.Sleep(10 * time.Millisecond) {
		stacks := string(buffer[:runtime.Stack(buffer, true)])
		if !strings.Contains(stacks, "persistConn") && !strings.Contains(stacks, "multiraft.(") {
			return
		}
		if time.Since(began) > 30*time.Second {
			t.Fatal(stacks)
		}
	}
}
