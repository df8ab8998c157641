package multiraft

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

func TestCancelledWriteIsUnknownOnlyIfItWasSent(t *testing.T) {
	ctx, cancel := context.WithCancel(background)
	db := connect(t, func(_ http.ResponseWriter, r *http.Request) {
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
	db := connect(t, func(w http.ResponseWriter, _ *http.Request) {
		if attempts.Add(1) == 1 {
			panic(http.ErrAbortHandler)
		}
		refuse(w, http.StatusForbidden, "forbidden")
	})
	if _, err := db.Put(background, "a", []byte("1")); !errors.Is(err, ErrOutcomeUnknown) {
		t.Fatal(err)
	}
}

func TestPanicInTransactionSurfacesOnlyAfterConsistentReads(t *testing.T) {
	var runs atomic.Int32
	db := connect(t, func(w http.ResponseWriter, r *http.Request) {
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
		txn.Get("b")
		txn.Put("b", nil)
		panic(runs.Add(1))
	})
}

func TestIgnoredErrorInTransactionPreventsTheCommit(t *testing.T) {
	db := connect(t, func(http.ResponseWriter, *http.Request) { t.Error("a request was sent") })
	for _, misuse := range []func(*Txn){
		func(txn *Txn) { txn.Put("", nil) },
		func(txn *Txn) { txn.Scan(ScanOptions{Limit: -1}) },
		func(txn *Txn) { txn.Require(nil) },
		func(txn *Txn) { txn.Add("a", 1, KeepTTL()) },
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

func TestConflictsUntilTheDeadlineAreNotInDoubt(t *testing.T) {
	db := connect(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost && time.Duration(number(r, "Multiraft-Timeout"))*time.Millisecond < commitMarginMin/4 {
			t.Error("a commit was sent just before the deadline")
		}
		fmt.Fprint(w, `{"succeeded":false}`)
	})
	read(t, db)
	ctx, cancel := context.WithTimeout(background, 2*time.Second)
	defer cancel()
	runs := 0
	err := db.Transact(ctx, func(txn *Txn) error {
		if deadline, _ := ctx.Deadline(); runs > 0 {
			time.Sleep(time.Until(deadline) - 20*time.Millisecond)
		}
		runs++
		return txn.Put("a", nil)
	})
	if !errors.Is(err, ErrUnavailable) || !hasCode(err, "conflict") || !strings.Contains(err.Error(), "through the client") {
		t.Fatal(err)
	}
}

func TestTimeToLiveOfAnItemIsValidForAPut(t *testing.T) {
	for header, want := range map[string]time.Duration{"": 0, "0": time.Second, "60": time.Minute, "31536002": ttlMax} {
		db := connect(t, func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Multiraft-Expires-In", header) })
		if item, err := db.Get(background, "a"); err != nil || item.TTL != want {
			t.Errorf("%q: got %v, %v, want %v", header, item, err, want)
		}
	}
}

func TestCloseEndsCallsWatchesAndLocksAndTheirGoroutines(t *testing.T) {
	n := startNode(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			fmt.Fprint(w, `{"succeeded":true}`)
		} else if r.URL.Path == "/v1/watch" {
			streamOf("", "id: 1\n\n")(w, r)
		} else {
			hang(w, r)
		}
	})
	frozen := startNode(t, nil)
	frozen.isFrozen.Store(true)
	db := open(t, []string{n.address, frozen.address})
	watcher, err := db.Watch(background, WatchOptions{})
	check(t, err)
	ready := watcher.Ready()
	lock, err := db.Lock(background, "a", time.Hour)
	check(t, err)
	results := make(chan error)
	for i := 0; i < 2*slotsMax; i++ {
		go func() {
			_, err := db.Get(background, "a")
			results <- err
		}()
	}
	eventually(t, "all slots are in use", func() bool { return n.requests.Load() >= slotsMax })

	check(t, db.Close())
	for i := 0; i < 2*slotsMax; i++ {
		if err := <-results; !hasCode(err, "closed") {
			t.Fatal(err)
		}
	}
	if <-ready; watcher.Next() || !hasCode(watcher.Err(), "closed") || lock.Context().Err() == nil {
		t.Error(watcher.Err(), lock.Context().Err())
	}
	// The mock nodes have a goroutine for each open connection.
	awaitNoGoroutine(t, "multiraft.(", "http.(*conn).serve")
}

func TestRequireNamesANilLock(t *testing.T) {
	err := connect(t, hang).Transact(background, func(txn *Txn) error { return txn.Require(nil) })
	if !errors.Is(err, ErrInvalidRequest) || !strings.Contains(err.Error(), "not nil") {
		t.Fatal(err)
	}
}

func TestRetryNamesAnEmptyText(t *testing.T) {
	_, err := connect(t, hang).Retry(background, "")
	if !hasCode(err, "bad_retry_text") || !strings.Contains(err.Error(), "empty") {
		t.Fatal(err)
	}
}
