package multiraft

import (
	"context"
	"errors"
	"net/http"
	"sync/atomic"
	"testing"
	"time"
)

// expiredLease has no goroutine, like that of a process that has just been thawed. Its renewal has
// no reading of the monotonic clock, so the wall clock decides, as it does after a suspend.
func expiredLease() *lease {
	l := newLease(time.Minute)
	l.start(time.Now().Round(0).Add(-time.Minute))
	return l
}

func TestLossIsDerivedFromTheClock(t *testing.T) {
	select {
	case <-(&Lock{lease: expiredLease()}).Lost():
	default:
		t.Error("Lost is open")
	}
	derived, cancel := context.WithCancel((&Lock{lease: expiredLease()}).Context())
	defer cancel()
	if derived.Err() == nil || expiredLease().Err() == nil {
		t.Error("a context is not cancelled")
	}
}

func TestLateRenewalDoesNotReviveALease(t *testing.T) {
	l := expiredLease()
	if l.extend(time.Now()); l.Err() == nil {
		t.Fatal("the lease is held")
	}
}

func TestLossWakesAWaiterWhileTheRenewalHangs(t *testing.T) {
	t.Parallel()
	// On a busy machine, taking the lock needs more than one write.
	var isHeld atomic.Bool
	db := connect(t, func(w http.ResponseWriter, r *http.Request) {
		if isHeld.Load() || r.Method != http.MethodPost {
			hang(w, r)
		} else {
			reply(`{"succeeded":true}`)(w, r)
		}
	})
	lock, err := db.Lock(background, "a", lockTTLMin)
	check(t, err)
	isHeld.Store(true)
	defer isHeld.Store(false)
	select {
	case <-lock.Lost():
	case <-time.After(defaultTimeout / 2):
		t.Fatal("the lock is held")
	}
}

func TestHolderWatchesItsKeyOnlyAfterADelay(t *testing.T) {
	t.Parallel()
	watchedAt := make(chan time.Time, 1)
	db := connect(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			reply(`{"succeeded":true}`)(w, r)
			return
		}
		if r.URL.Path == "/v1/watch" {
			select {
			case watchedAt <- time.Now():
			default:
			}
		}
		hang(w, r)
	})
	began := time.Now()
	_, err := db.Lock(background, "a", time.Minute)
	check(t, err)
	if delay := (<-watchedAt).Sub(began); delay < holderWatchDelay {
		t.Error("the watch began after", delay)
	}
}

func TestTakenLockHasBothKinds(t *testing.T) {
	db := connect(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			reply(`{"succeeded":false,"results":[{"get":{"value":"other","etag":"3"}}]}`)(w, r)
		} else {
			hang(w, r)
		}
	})
	for _, wait := range []time.Duration{0, 50 * time.Millisecond} {
		_, err := db.LockWithin(background, "a", time.Minute, wait)
		if !errors.Is(err, ErrLockTaken) || !errors.Is(err, ErrConditionFailed) || errors.Is(err, context.DeadlineExceeded) {
			t.Error(err)
		}
	}
}
