package multiraft

import (
	"hash/maphash"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// Names, the list of nodes and the cluster's time are read again after this time.
	refreshInterval = time.Minute
	// A call waits this long for the probe of another address before it uses the same one again.
	alternativeWait = 250 * time.Millisecond
)

// cluster is what a client knows about its cluster, and chooses the address of each attempt. All
// calls use the same address, so that only those in progress wait for a frozen node.
//
// Its methods are spread over health.go, hedge.go, identity.go, names.go, discovery.go,
// departures.go and survey.go. Those that do not lock the mutex expect their caller to hold it.
type cluster struct {
	pool     *pool
	given    []endpoint
	discover func() // Reads the list of nodes. Nil if the application has turned that off.
	seed     maphash.Seed
	epoch    atomic.Uint64
	tokens   tokens

	mutex      sync.Mutex
	changed    chan struct{} // Closed when waiting calls should look again. Nil if none waits.
	learned    []endpoint
	names      map[string]*name
	addresses  []*address // Those of the given endpoints come first, in their order.
	mayLearn   bool       // It stays true, because the nodes at the given addresses may be removed.
	current    *address
	usedSince  instant
	departures map[string]departure // By nodeKey.
	survey     survey
	identity
	time                      clusterTime
	wasReached                bool
	nextUpkeep, nextDiscovery instant
}

// needs is what a call asks of its next address.
type needs struct {
	since     instant // The start of the call.
	needsTime bool
	avoid     [attemptsPerCallMax + 1]*address // Those of its last failure and its open attempts.
	setbacks  []setback
}

// route is where and how an attempt is sent.
type route struct {
	to                 *address
	needsNewConnection bool
	acceptsOtherID     bool
	isProxy            bool
	clusterID          string
	epoch              epoch
	clusterTime        int64
	hedgeDelay         time.Duration // The call needs no hedge before this time.
}

// waiting says why there is no route yet, and when to ask again.
type waiting struct {
	reason     *Error
	isHopeless bool // The settings are probably wrong, so the call should fail now.
	until      instant
	changed    <-chan struct{}
}

func newCluster(p *pool, given []endpoint, id string) *cluster {
	c := &cluster{pool: p, given: given, identity: identity{id: id, isNamed: id != "", isChosen: id != ""}}
	c.seed = maphash.MakeSeed()
	c.epoch.Store(1)
	c.listAddresses()
	return c
}

func (n *needs) avoids(a *address) bool {
	for _, avoided := range n.avoid {
		if avoided == a {
			return true
		}
	}
	return false
}

// avoidsNode is also true for the other addresses of the same nodes.
func (n *needs) avoidsNode(a *address) bool {
	for _, avoided := range n.avoid {
		if avoided != nil && avoided.nodeKey() == a.nodeKey() {
			return true
		}
	}
	return false
}

// hasMetNode reports whether the node is avoided by the call, or has failed it at any time.
func (n *needs) hasMetNode(a *address) bool {
	for _, s := range n.setbacks {
		if s.to.nodeKey() == a.nodeKey() {
			return true
		}
	}
	return n.avoidsNode(a)
}

// choose returns a route, or else starts the lookups and probes that can lead to one.
func (c *cluster) choose(n needs, now instant) (route, *waiting) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if c.current == nil {
		if c.holdVote(now); c.isChosen && c.current == nil {
			if until := c.chooseCurrent(now); now < until {
				return route{}, c.wait(noResponse(c.addresses[0]), until)
			}
		}
	}
	if c.current == nil {
		return route{}, c.search(n.since, now)
	}
	if now >= c.nextUpkeep {
		c.nextUpkeep = now + time.Second
		c.resolveNames(now - refreshInterval)
		c.startDiscovery(now)
	}
	c.surveyIfDue(now)
	to := c.current
	if n.hasMetNode(to) {
		other, until := c.chooseAlternative(&n, now)
		if now < until {
			return route{}, c.wait(noResponse(to), until)
		}
		to = other
	}
	way := route{to: to, needsNewConnection: n.avoids(to), acceptsOtherID: to.replacesIDs, clusterID: c.id,
		isProxy: to.isProxy, epoch: epoch(c.epoch.Load()),
		hedgeDelay: firstHedgeDelay(to.isProxy || c.hasStalled(to, now), now < to.lossyUntil, to.usual())}
	if n.needsTime {
		if c.time.isStale() {
			return route{}, c.wait(noResponse(to), c.probeIfDue(to, now))
		}
		way.clusterTime = c.time.nowMillis()
	}
	c.expectResponse(to)
	return way, nil
}

// chooseCurrent takes an avoided node only if no other responds. If it has to wait for that, it
// returns until when.
func (c *cluster) chooseCurrent(now instant) (until instant) {
	isWelcome := func(a *address) bool { return !c.isAvoided(a, now) }
	chosen := c.pickNearest(func(a *address) bool { return a.isFresh(now) && isWelcome(a) })
	if chosen == nil {
		if chosen = c.pickNearest(func(a *address) bool { return a.isFresh(now) }); chosen == nil {
			return 0
		}
		if until = c.probeAlternatives(isWelcome, now); now < until {
			return until
		}
	}
	c.use(chosen, now)
	return 0
}

// chooseAlternative returns the address for a call that the current node has not served, or else
// until when the call should wait for a better one.
func (c *cluster) chooseAlternative(n *needs, now instant) (to *address, until instant) {
	preferences := []func(*address) bool{
		func(a *address) bool { return !n.hasMetNode(a) && !c.isAvoided(a, now) },
		func(a *address) bool { return !n.hasMetNode(a) },
		func(a *address) bool { return !n.avoidsNode(a) && !c.isAvoided(a, now) },
		func(a *address) bool { return !n.avoidsNode(a) },
		func(a *address) bool { return !n.avoids(a) },
	}
	for _, matches := range preferences {
		if to = c.pick(func(a *address) bool { return a.isFresh(now) && matches(a) }); to != nil {
			return to, 0
		}
		if until = c.probeAlternatives(matches, now); now < until {
			return nil, until
		}
	}
	return c.current, 0
}

// pick returns a random one of the matching addresses, or nil.
func (c *cluster) pick(matches func(*address) bool) (picked *address) {
	count := 0
	for _, a := range c.addresses {
		if matches(a) {
			if count++; randomBelow(count) == 0 {
				picked = a
			}
		}
	}
	return picked
}

// probeAlternatives returns the instant until which their probes are worth waiting for.
func (c *cluster) probeAlternatives(matches func(*address) bool, now instant) (until instant) {
	c.probeSome(now, func(a *address) bool { return matches(a) && a.probes == 0 && now >= a.probeDueAt })
	for _, a := range c.addresses {
		if matches(a) && a.failure == nil && a.probes > 0 {
			until = longer(until, a.probedAt+alternativeWait)
		}
	}
	return until
}

// search looks for a current address on behalf of a call that has started at the instant since.
func (c *cluster) search(since, now instant) *waiting {
	// A client that has never reached its cluster fails a call at once, but only on new evidence.
	c.probeSome(now, func(a *address) bool {
		if !c.isChosen && a.hasVote() {
			return false
		}
		return now >= a.probeDueAt || (!c.wasReached && a.probes == 0 && a.failedAt < since)
	})

	w := c.wait(nil, now+reviewInterval)
	w.isHopeless = !c.wasReached
	consider := func(failure *Error, failedAt instant) {
		w.isHopeless = w.isHopeless && isMisconfiguration(failure) && failedAt >= since
		if w.reason == nil || helpfulness(failure) > helpfulness(w.reason) {
			w.reason = failure
		}
	}
	for _, a := range c.addresses {
		if a.probeDueAt > now {
			w.until = shorter(w.until, a.probeDueAt)
		}
		if a.failure != nil {
			c.resolve(a.host, now-lookupPause)
		}
		if a.isGiven && a.failure != nil {
			consider(a.failure, a.failedAt)
		} else if a.isGiven {
			consider(noResponse(a), 0)
		}
	}
	for _, e := range c.given {
		if n := c.names[e.host]; len(n.ips) == 0 {
			c.resolve(e.host, longer(now-lookupPause, since))
			consider(n.explain(e), n.endedAt)
		}
	}
	return w
}

func isMisconfiguration(err *Error) bool {
	return err.Code == "unreachable" || err.Code == "tls" || err.Code == "unknown_host" ||
		err.Code == "wrong_cluster" || err.Code == "upgrade_needed"
}

func (c *cluster) wait(reason *Error, until instant) *waiting {
	if c.changed == nil {
		c.changed = make(chan struct{})
	}
	return &waiting{reason: reason, until: until, changed: c.changed}
}

func (c *cluster) wakeCalls() {
	if c.changed != nil {
		close(c.changed)
		c.changed = nil
	}
}

// now returns the time of the cluster, or that of this machine until a node has told it.
func (c *cluster) now() time.Time {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if millis := c.time.nowMillis(); millis != 0 {
		return time.UnixMilli(millis)
	}
	return time.Now()
}

// clusterTime follows the time of the cluster between two responses that name it.
type clusterTime struct {
	millis    int64 // 0 until a node has told it.
	learnedAt time.Time
	checkedAt time.Time
}

// update takes 0 from a probe whose response has no time.
func (t *clusterTime) update(millis int64, at time.Time) {
	if t.checkedAt = at; millis > 0 {
		t.millis, t.learnedAt = millis, at
	}
}

// isStale is also true after a suspend, which the monotonic clock has not counted.
func (t *clusterTime) isStale() bool {
	age := time.Since(t.checkedAt)
	return age > refreshInterval || (wallSince(t.checkedAt)-age).Abs() > time.Second
}

func (t *clusterTime) nowMillis() int64 {
	if t.millis == 0 {
		return 0
	}
	return t.millis + time.Since(t.learnedAt).Milliseconds()
}
