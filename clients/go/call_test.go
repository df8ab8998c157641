package multiraft

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

func number(r *http.Request, header string) int {
	value, _ := strconv.Atoi(r.Header.Get(header))
	return value
}

// connectViaProxy returns a client that hedges early.
func connectViaProxy(t *testing.T, handle http.HandlerFunc, options ...Option) (*Client, *node) {
	n := newNode(t, handle)
	n.intercept = func(w http.ResponseWriter, _ *http.Request) bool {
		w.Header().Set("Via", "1.1 proxy")
		return false
	}
	n.Start()
	return open(t, []string{n.address}, options...), n
}

func unavailableGroup(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Multiraft-Group", "7")
	refuse(w, http.StatusServiceUnavailable, "unavailable")
}

func TestResponseOfAnotherRequestIsDiscarded(t *testing.T) {
	db := connect(t, inTurn(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("X-Request-Id", "another")
		fmt.Fprint(w, "not ours")
	}, reply("ours")))
	if value := read(t, db); value != "ours" {
		t.Fatal(value)
	}
}

func TestHedgedWriteKeepsItsKeyAndTime(t *testing.T) {
	t.Parallel()
	stamps := make(chan string, 10)
	respond := inTurn(hang, reply(""))
	db, _ := connectViaProxy(t, func(w http.ResponseWriter, r *http.Request) {
		stamps <- r.Header.Get("Idempotency-Key") + " " + r.Header.Get("Idempotency-Time")
		respond(w, r)
	})
	_, err := db.Put(background, "a", nil)
	check(t, err)
	if first, second := <-stamps, <-stamps; first != second || len(strings.Fields(first)) != 2 {
		t.Fatal(first, second)
	}
}

func TestRefusedHedgeWaitsForTheOpenAttempt(t *testing.T) {
	t.Parallel()
	forbid := func(w http.ResponseWriter, _ *http.Request) { refuse(w, http.StatusForbidden, "forbidden") }
	for want, first := range map[error]http.HandlerFunc{
		nil:               reply(""),
		ErrForbidden:      unavailableGroup,
		ErrOutcomeUnknown: func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) },
	} {
		first, refused := first, make(chan struct{}, 10)
		db, _ := connectViaProxy(t, inTurn(func(w http.ResponseWriter, r *http.Request) {
			<-refused
			time.Sleep(50 * time.Millisecond) // The result must be the same in either order.
			first(w, r)
		}, func(w http.ResponseWriter, r *http.Request) {
			forbid(w, r)
			refused <- struct{}{}
		}))
		if _, err := db.Put(background, "a", nil); !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
}

func TestRefusalWithTheNodesOwnRequestIDIsNotInDoubt(t *testing.T) {
	t.Parallel()
	for code, want := range map[string]error{"too_many_connections": ErrUnavailable, "no_leader": ErrOutcomeUnknown} {
		code := code
		n := startNode(t, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("X-Request-Id", "own")
			w.Header().Set("Connection", "close")
			refuse(w, http.StatusServiceUnavailable, code)
		})
		if _, err := open(t, []string{n.address}, WithTimeout(2*time.Second)).Put(background, "a", nil); !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
}

func TestRetryAfterA429KeepsItsConnection(t *testing.T) {
	var peers []string
	var mutex sync.Mutex
	db := connect(t, func(w http.ResponseWriter, r *http.Request) {
		mutex.Lock()
		defer mutex.Unlock()
		if peers = append(peers, r.RemoteAddr); len(peers) == 2 {
			refuse(w, http.StatusTooManyRequests, "overloaded")
		}
	})
	read(t, db)
	awaitDiscovery(t, db)
	read(t, db)
	if peers[1] != peers[2] {
		t.Fatal(peers)
	}
}

func TestWriteThatGetsItsSlotTooLateIsNotSent(t *testing.T) {
	t.Parallel()
	n := startNode(t, reply(""))
	db := open(t, []string{n.address})
	read(t, db)
	all, _ := db.caller.admission.slots.take(background, slotsMax, clock()+time.Minute)
	ctx, cancel := context.WithTimeout(background, time.Second)
	defer cancel()
	time.AfterFunc(time.Second-retryTimeMin+10*time.Millisecond, all.release)
	if _, err := db.Put(ctx, "a", nil); !hasCode(err, "queued") || n.requests.Load() != 1 {
		t.Fatal(err, n.requests.Load())
	}
}

func TestLanePacesItsRetriesUntilTheGroupIsBack(t *testing.T) {
	t.Parallel()
	const calls, retries = 200, 5 * laneSlotsMax
	var count atomic.Int32
	var outage atomic.Int64
	began := clock()
	db := connect(t, func(w http.ResponseWriter, r *http.Request) {
		if count.Add(1) <= calls+retries {
			outage.Store(int64(clock() - began))
			unavailableGroup(w, r)
		}
	})
	putAtOnce(t, db, calls)
	if took := time.Duration(outage.Load()); took < (retries/laneSlotsMax-1)*laneSlotTime {
		t.Fatalf("%d retries in %v", retries, took)
	}
}

func TestWriteWithoutTheClustersTimeIsNeitherHedgedNorResent(t *testing.T) {
	t.Parallel()
	n := newNode(t, func(http.ResponseWriter, *http.Request) {
		time.Sleep(2 * proxyHedgeDelay)
		panic(http.ErrAbortHandler)
	})
	n.intercept = func(w http.ResponseWriter, _ *http.Request) bool {
		w.Header().Del("Multiraft-Time")
		w.Header().Set("Server", "proxy")
		return false
	}
	n.Start()
	_, err := open(t, []string{n.address}).Put(background, "a", nil)
	if !errors.Is(err, ErrOutcomeUnknown) || n.requests.Load() != 1 {
		t.Fatal(err, n.requests.Load())
	}
}

// golang/go#22158
func TestIdleConnectionThatThePeerHasClosedIsNotUsed(t *testing.T) {
	n := newNode(t, reply(""))
	// Without the time, a write that was sent on a closed connection would not be retried.
	n.intercept = func(w http.ResponseWriter, _ *http.Request) bool {
		w.Header().Del("Multiraft-Time")
		return false
	}
	n.Start()
	db := open(t, []string{n.address})
	read(t, db)
	awaitDiscovery(t, db)
	n.CloseClientConnections()
	eventually(t, "the pool is empty", func() bool {
		db.caller.pool.mutex.Lock()
		defer db.caller.pool.mutex.Unlock()
		return len(db.caller.pool.all) == 0
	})
	_, err := db.Put(background, "a", nil)
	check(t, err)
}

// psf/requests#2422
func TestRefusalInTheMiddleOfAnUploadIsReported(t *testing.T) {
	n := newNode(t, reply("next"))
	n.intercept = func(w http.ResponseWriter, r *http.Request) bool {
		if r.Method == http.MethodPut {
			refuse(w, http.StatusRequestEntityTooLarge, "too_large")
		}
		return r.Method == http.MethodPut
	}
	n.Start()
	db := open(t, []string{n.address})
	_, err := db.Put(background, "a", make([]byte, valueBytesMax))
	if !errors.Is(err, ErrInvalidRequest) || read(t, db) != "next" {
		t.Fatal(err)
	}
}

func TestUploadThatProgressesIsSentOnce(t *testing.T) {
	t.Parallel()
	var uploads atomic.Int32
	n := newNode(t, reply(""))
	n.intercept = func(w http.ResponseWriter, r *http.Request) bool {
		if w.Header().Set("Via", "1.1 proxy"); r.Method == http.MethodPut {
			uploads.Add(1)
			for _, err := io.CopyN(io.Discard, r.Body, 64<<10); err == nil; _, err = io.CopyN(io.Discard, r.Body, 64<<10) {
				time.Sleep(120 * time.Millisecond)
			}
		}
		return false
	}
	n.Start()
	_, err := open(t, []string{n.address}).Put(background, "a", make([]byte, 2<<20))
	if err != nil || uploads.Load() != 1 {
		t.Fatal(err, uploads.Load())
	}
}

func TestCallsToADeadGroupBlockNoOthers(t *testing.T) {
	t.Parallel()
	for name, dead := range map[string]http.HandlerFunc{"silent": hang, "refusing": unavailableGroup} {
		dead := dead
		var arrived sync.Map
		var count atomic.Int32
		db := connect(t, func(w http.ResponseWriter, r *http.Request) {
			if strings.Contains(r.URL.Path, "/groups/7/") {
				if _, isKnown := arrived.LoadOrStore(r.Header.Get("Idempotency-Key"), true); !isKnown {
					count.Add(1)
				}
				dead(w, r)
			}
		})
		ctx, cancel := context.WithCancel(background)
		var calls sync.WaitGroup
		value := make([]byte, 2*uploadBytesMax/slotsMax)
		for i := 0; i < 2*slotsMax; i++ {
			calls.Add(1)
			go func() {
				defer calls.Done()
				if _, err := db.Group(7).Put(ctx, "a", value); !errors.Is(err, context.Canceled) {
					t.Errorf("%s: %v", name, err)
				}
			}()
		}
		eventually(t, "all calls have been sent", func() bool { return count.Load() == 2*slotsMax })
		_, err := db.Put(background, "a", value)
		cancel()
		calls.Wait()
		check(t, err)
		awaitDiscovery(t, db)
		a := db.caller.admission
		if a.slots.free != slotsMax || a.uploads.free != uploadBytesMax || len(a.lanes) != 0 || a.spareSlots.free != spareSlotsMax {
			t.Errorf("%s: the calls have not given everything back: %+v", name, a)
		}
	}
}

func TestWriteThatNeverGetsASlotIsNotApplied(t *testing.T) {
	db := connect(t, func(http.ResponseWriter, *http.Request) { t.Error("a request was sent") })
	db.caller.timeout, db.caller.admission.slots.free = time.Millisecond, 0
	if _, err := db.Put(background, "a", nil); !errors.Is(err, ErrUnavailable) || !hasCode(err, "queued") {
		t.Fatal(err)
	}
}

func TestWaiterThatGivesUpLetsLighterOnesPass(t *testing.T) {
	g, passed := gate{free: 1}, make(chan bool)
	ctx, cancel := context.WithCancel(background)
	for i, weight := range []int{2, 1} {
		go func(ctx context.Context, weight int) {
			_, ok := g.take(ctx, weight, clock()+time.Minute)
			passed <- ok == (weight == 1)
		}([]context.Context{ctx, background}[i], weight)
		eventually(t, "it waits", func() bool {
			g.mutex.Lock()
			defer g.mutex.Unlock()
			return g.waiters.Len() == i+1
		})
	}
	cancel()
	if one, other := <-passed, <-passed; !one || !other {
		t.Fatal("the wrong waiter has passed")
	}
}

func TestHealthyCallsShareOneConnection(t *testing.T) {
	n := startNode(t, reply("value"))
	db := open(t, []string{n.address})
	for i := 0; i < 200; i++ {
		_, err := db.Put(background, "a", make([]byte, i*100))
		check(t, err)
	}
	if count := n.connections.Load(); count > 10 { // Probes and discovery open some too.
		t.Fatal(count)
	}
}

func BenchmarkGet(b *testing.B) {
	db := connect(b, reply("value"))
	b.ReportAllocs()
	for i := 0; i < b.N; i++ {
		read(b, db)
	}
}
