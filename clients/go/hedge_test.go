package multiraft

import (
	"net/http"
	"sync"
	"testing"
	"time"
)

func putAtOnce(t *testing.T, db *Client, count int) {
	var calls sync.WaitGroup
	for i := 0; i < count; i++ {
		calls.Add(1)
		go func() {
			defer calls.Done()
			if _, err := db.Put(background, "a", nil); err != nil {
				t.Error(err)
			}
		}()
	}
	calls.Wait()
}

func TestBurstAtASlowNodeIsNotHedgedAndKeepsItsSlots(t *testing.T) {
	t.Parallel()
	const calls = 3 * slotsMax
	var queue sync.Mutex
	var db *Client
	db, n := connectViaProxy(t, func(http.ResponseWriter, *http.Request) {
		queue.Lock()
		defer queue.Unlock()
		if open := db.caller.admission.openAttempts.Load(); open > slotsMax+tokensMax {
			t.Errorf("%d attempts are open", open)
		}
		time.Sleep(8 * time.Millisecond)
	})
	if putAtOnce(t, db, calls); n.requests.Load() >= calls+tokensMax {
		t.Fatal(n.requests.Load())
	}
}

func TestHedgesThatDoNotHelpAreLimitedButRenewalsAreNot(t *testing.T) {
	t.Parallel()
	const calls = 100
	db, n := connectViaProxy(t, hang)
	began := clock()
	for i := 0; i < calls; i++ {
		go db.Get(background, "a")
	}
	eventually(t, "returned tokens are used", func() bool { return n.requests.Load() >= calls+tokensMax+4 })
	if hedges := int(n.requests.Load()) - calls; hedges > tokensMax+int((clock()-began)/tokenInterval) {
		t.Fatal(hedges)
	}

	db, _ = connectViaProxy(t, inTurn(hang, reply("{}")))
	db.caller.cluster.tokens.fullAt = clock() + time.Hour
	_, err := db.execute(background, transaction{isRenewal: true})
	check(t, err)
}

func TestHedgeThatHelpsEarnsTokens(t *testing.T) {
	t.Parallel()
	db, _ := connectViaProxy(t, inTurn(hang, reply("")))
	budget := &db.caller.cluster.tokens
	budget.fullAt = clock() + tokensMax/2*tokenInterval
	before := budget.nextAt()
	if read(t, db); budget.nextAt() >= before {
		t.Fatal("the hedge has not paid for itself")
	}
}

func TestWriteEscapesThreeSilentAttempts(t *testing.T) {
	t.Parallel()
	db, _ := connectViaProxy(t, inTurn(hang, hang, hang, reply("")))
	putAtOnce(t, db, 1)
}

func TestCallReplacesAnAttemptAtAnAddressThatLosesRequests(t *testing.T) {
	t.Parallel()
	db, _ := connectViaProxy(t, inTurn(reply(""), hang, hang, hang, hang, hang, hang, reply("")))
	read(t, db)
	awaitDiscovery(t, db)
	c := db.caller.cluster
	c.mutex.Lock()
	c.current.lossyUntil = clock() + time.Hour
	c.current.usualTime.Store(1)
	c.mutex.Unlock()
	_, err := db.Put(background, "a", nil)
	check(t, err)
}
