package multiraft

import (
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

func sentAttempt(to *address, at instant) *attempt {
	a := &attempt{route: route{to: to}, request: &request{}, startedAt: at, isSent: true}
	a.progressAt.Store(int64(at))
	return a
}

// The time is simulated, because a stall of the test's machine would rightly cause hedges.
func TestBurstAtASlowNodeIsNotHedgedAndKeepsItsSlots(t *testing.T) {
	shared := &caller{cluster: &cluster{}, admission: newAdmission()}
	to, now := &address{isProxy: true}, clock()
	var queue []*call
	review := func() (hedges, freeSlots int) {
		for _, c := range queue {
			c.review(now)
			if at, _ := c.hedgeTime(now); at <= now {
				hedges++
			}
		}
		return hedges, shared.admission.slots.free
	}
	for served := 0; served < 3*slotsMax; served++ {
		for len(queue) < slotsMax {
			a := sentAttempt(to, now)
			c := &call{caller: shared, request: a.request, began: now, deadline: now + time.Hour,
				ticket: ticket{admission: shared.admission}, open: []*attempt{a}}
			c.ticket.admit(background, c.request, c.deadline)
			queue = append(queue, c)
		}
		now += 8 * time.Millisecond
		if hedges, freeSlots := review(); hedges+freeSlots > 0 {
			t.Fatalf("%d hedges and %d free slots after %d responses", hedges, freeSlots, served)
		}
		to.noteResponseTime(queue[0].open[0], now)
		queue[0].ticket.release()
		queue = queue[1:]
	}
	now += 4 * time.Second
	if hedges, freeSlots := review(); hedges != len(queue) || freeSlots != slotsMax {
		t.Fatalf("%d hedges and %d free slots after the node has stopped", hedges, freeSlots)
	}
}

func TestCallsThatAreOverdueTogetherFreeNoMoreSlotsThanAreSpare(t *testing.T) {
	shared, now := newAdmission(), clock()
	var tickets []*ticket
	for _, burst := range []int{20, slotsMax, slotsMax, slotsMax, slotsMax, slotsMax} {
		for i := 0; i < burst && shared.slots.free > 0; i++ {
			next := &ticket{admission: shared}
			next.admit(background, &request{}, now+time.Hour)
			tickets = append(tickets, next)
		}
		for _, each := range tickets {
			each.releaseUnused(sentAttempt(&address{}, now), now+time.Minute)
		}
	}
	if len(tickets) != 512 {
		t.Fatalf("%d calls were admitted", len(tickets))
	}
}

func TestResponseSetsTheUsualTimeOfItsAddress(t *testing.T) {
	a, err := connect(t, reply("")).caller.call(background, &request{method: "GET", target: "/v1/kv/a"})
	if check(t, err); a.to.usual() == 0 {
		t.Fatal("the response time was not noted")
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
	// A hedge that a busy machine delays rightly earns nothing, so this waits for a fast one.
	eventually(t, "a hedge has paid for itself", func() bool {
		db, _ := connectViaProxy(t, inTurn(hang, reply("")))
		defer db.Close()
		budget := &db.caller.cluster.tokens
		budget.fullAt = clock() + tokensMax/2*tokenInterval
		before := budget.nextAt()
		read(t, db)
		return budget.nextAt() < before
	})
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

func TestOnlyTheAddressOfTheReplacedAttemptDecidesOnASeventh(t *testing.T) {
	now := clock()
	signs := map[string]func(*address){
		"is down":        func(a *address) { a.failure = &Error{} },
		"was down":       func(a *address) { a.failedAt = now + time.Second },
		"loses requests": func(a *address) { a.lossyUntil = now + lossMemory },
	}
	for name, mark := range signs {
		for marked := 0; marked < attemptsPerCallMax; marked++ {
			c := &call{caller: &caller{cluster: &cluster{}}, request: &request{isWrite: true},
				idempotencyTime: 1, began: now, deadline: now + time.Hour}
			for len(c.open) < attemptsPerCallMax {
				c.open = append(c.open, sentAttempt(&address{isProxy: true}, now))
			}
			mark(c.open[marked].to)
			if at, _ := c.hedgeTime(now + 2*time.Second); (at < c.deadline) != (marked == 1) {
				t.Errorf("the address of attempt %d %s: the hedge follows after %v", marked, name, at-now)
			}
		}
	}
}
