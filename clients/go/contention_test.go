package multiraft

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"
)

// conflictingNode lets every commit conflict, and records the reservations and releases.
type conflictingNode struct {
	mutex        sync.Mutex
	reservations []jsonReserve
	released     []string
}

func (n *conflictingNode) handle(w http.ResponseWriter, r *http.Request) {
	var body struct {
		ID      string
		Reserve *jsonReserve
	}
	_ = json.NewDecoder(r.Body).Decode(&body) // A get has no body.
	n.mutex.Lock()
	defer n.mutex.Unlock()
	switch r.URL.Path {
	case "/v1/kv":
		refuse(w, http.StatusNotFound, "no_such_key")
	case "/v1/txn":
		fmt.Fprint(w, `{"succeeded":false,"index":"1","results":[]}`)
	case "/v1/txn/release":
		n.released = append(n.released, body.ID)
	default:
		if body.Reserve != nil {
			n.reservations = append(n.reservations, *body.Reserve)
		}
		fmt.Fprintf(w, `{"consistent":false,"reserved":%v}`, body.Reserve != nil)
	}
}

func TestReservationsGrowToTheirLimitAndAreReleasedAfterAPanic(t *testing.T) {
	t.Parallel()
	n, runs := &conflictingNode{}, 0
	db := connect(t, n.handle)
	defer func() {
		n.mutex.Lock()
		defer n.mutex.Unlock()
		if recover() != "stop" || len(n.reservations) != 7 {
			t.Fatalf("%d runs have made the reservations %v", runs, n.reservations)
		}
		for i, each := range n.reservations {
			least := doubled(reservationMargin, i, reservationMax).Milliseconds()
			if each.Millis < least || each.Millis > 2000 || (i > 0 && each.ID == n.reservations[i-1].ID) {
				t.Errorf("reservation %d is %v", i, each)
			}
		}
		if !strings.Contains(fmt.Sprint(n.released), n.reservations[6].ID) {
			t.Errorf("only %v were released", n.released)
		}
	}()
	t.Error(db.Transact(background, func(txn *Txn) error {
		if runs++; runs == 9 {
			panic("stop")
		}
		_, _ = txn.Get("a")
		return txn.Put("a", nil)
	}))
}

func TestReservationOmitsTheWaitsThatTheRefreshSaves(t *testing.T) {
	c := contention{reserved: []selector{keySelector("a", useRead), {bounds: bounds{"p", "q"}}}}
	lost := &Txn{functionTime: 700 * time.Millisecond, waits: []readWait{
		{time: 100 * time.Millisecond, keys: []string{"a", "p1"}},
		{time: 100 * time.Millisecond, keys: []string{"a", "b"}},
		{time: 200 * time.Millisecond, scan: &scanned{selector: selector{bounds: bounds{"p1", "q"}}}},
		{time: 200 * time.Millisecond, scan: &scanned{selector: selector{bounds: bounds{"p", "r"}}}},
	}}
	if got := c.reservationTime(lost); got != 850*time.Millisecond {
		t.Error(got)
	}
}

func TestHistoryBeyondTheLimitsIsForgotten(t *testing.T) {
	c := contention{conflicts: reserveAllFromConflict}
	for run, expected := range []int{500, 1000, 500} {
		used := footprint{keys: map[string]use{}}
		for i := 0; i < 500; i++ {
			used.keys[fmt.Sprint(run, "/", i)] = useWrite
		}
		if got := len(c.choose(used, true, true)); got != expected {
			t.Errorf("run %d has %d selectors", run, got)
		}
	}
}
