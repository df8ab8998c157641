package multiraft

import (
	"net/http"
	"sync/atomic"
	"time"
)

const probePauseMax = 400 * time.Millisecond

// address is one IP address of an endpoint. Its state depends only on what it has sent, and never
// on the deadline of a call.
type address struct {
	endpoint
	socketAddress string
	isGiven       bool
	heardAt       atomic.Int64 // The instant at which bytes have last arrived.
	usualTime     atomic.Int64 // The moving average of its response times.
	bundler       bundler

	// The mutex of the cluster guards the remaining fields.
	failure            *Error // Not nil while the address is down.
	failedAt, servedAt instant
	isRetired          bool // Its endpoint is forgotten, or its name no longer leads to it.

	awaitedAt  instant // When the oldest request since heardAt was sent.
	isExpected bool    // A timer will check awaitedAt.

	probes, failedProbes int // The open ones, and the failures in a row.
	probedAt, probeDueAt instant
	hasLongProbe         bool // One of the open probes lasts for probeLifetime, and the others for downAfter.
	report               report
	replacesIDs          bool
	roundTrips           []time.Duration // Of its last probes.

	node       string // The node that has responded last.
	isProxy    bool
	lossyUntil instant
}

type probe struct {
	to     *address
	began  instant
	isLong bool
}

func (a *address) isFresh(now instant) bool { return a.failure == nil && now-a.servedAt < freshness }

// expectResponse probes the address if it stays silent, even if the call has ended by then.
func (c *cluster) expectResponse(a *address) {
	if a.awaitedAt <= instant(a.heardAt.Load()) {
		a.awaitedAt = clock()
	}
	if !a.isExpected {
		a.isExpected = true
		time.AfterFunc(probeAfter, func() { c.checkSilence(a) })
	}
}

func (c *cluster) checkSilence(a *address) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	a.isExpected = a.awaitedAt > instant(a.heardAt.Load()) && a.failure == nil && c.pool.life.Err() == nil
	if !a.isExpected {
		return
	}
	now := clock()
	wait := a.awaitedAt + probeAfter - now
	if wait <= 0 {
		if wait = probeAfter; a.probes == 0 {
			c.startProbe(a, now)
		}
	}
	time.AfterFunc(wait, func() { c.checkSilence(a) })
}

// observe learns from an attempt that has ended. It rejects a response of another cluster.
func (c *cluster) observe(a *attempt) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	now, to, id := clock(), a.to, a.field("Multiraft-Cluster")
	if a.cause == nil && a.failure != causeOtherRequest && !c.accepts(id, now) {
		if a.failure = causeServedByOtherCluster; a.err != nil && a.err.Code == "wrong_cluster" {
			a.failure = causeRefusedByOtherCluster
		}
		a.err, a.isFromNode = c.wrongCluster(to, id), false
	}
	if a.isFromNode {
		if c.id == "" {
			c.id = id
		}
		if millis := a.number("Multiraft-Time"); millis > 0 {
			c.time.update(millis, time.Now())
		}
		to.noteResponseTime(a, now)
		to.noteSender(&a.response, now)
		c.markUp(to)
		return
	}
	switch _, change := onFailure(a.failure, a.request.isWrite, a.mayHaveArrived); {
	case change == addressDown:
		c.markDown(to, a.err)
	case change == addressProbe && to.probes == 0:
		c.startProbe(to, now)
	}
}

func (a *address) noteSender(r *response, now instant) {
	node := r.field("Multiraft-Served-By")
	a.isProxy = a.isProxy || r.field("Server") != "" || r.field("Via") != "" || (a.node != "" && a.node != node)
	a.node, a.servedAt = node, now
}

func (c *cluster) markUp(a *address) {
	if a.failure, c.wasReached = nil, true; c.current == nil && !a.isRetired {
		if now := clock(); !c.isAvoided(a, now) {
			c.use(a, now)
		}
		c.wakeCalls()
	}
}

func (c *cluster) markDown(a *address, failure *Error) {
	now := clock()
	if a.failure, a.failedAt = failure, now; c.current == a {
		c.leave(failure.Code == "no_response", 0, now)
	}
	c.pool.closeIdle(a, now)
	c.resolve(a.host, now-lookupPause)
	c.wakeCalls()
}

// probeSome probes the matching addresses in a random order, the given ones first.
func (c *cluster) probeSome(now instant, matches func(*address) bool) {
	room := probedAddressesMax
	for _, a := range c.addresses {
		if a.probes > 0 && a.failure == nil {
			room--
		}
	}
	for _, isGiven := range []bool{true, false} {
		for ; room > 0; room-- {
			a := c.pick(func(a *address) bool { return a.isGiven == isGiven && matches(a) })
			if a == nil {
				break
			}
			c.startProbe(a, now)
		}
	}
}

// probeIfDue returns when the next probe is due.
func (c *cluster) probeIfDue(a *address, now instant) instant {
	if now >= a.probeDueAt {
		c.startProbe(a, now)
	}
	return a.probeDueAt
}

func (c *cluster) startProbe(a *address, now instant) {
	a.probes++
	if a.probedAt, a.probeDueAt = now, now+time.Duration(a.probes)*probeAfter; a.probes >= probesPerAddressMax {
		a.probeDueAt = now + probeLifetime
	}
	p := probe{to: a, began: now, isLong: !a.hasLongProbe}
	a.hasLongProbe = true
	c.pool.life.spawn(func() { c.runProbe(p) })
}

// runProbe runs without the mutex.
func (c *cluster) runProbe(p probe) {
	to := p.to
	way := route{to: to, needsNewConnection: true, acceptsOtherID: true}
	livez := &request{method: http.MethodGet, target: "/livez", isAnonymous: true, isProbe: true}
	a := c.exchange(livez, way, p)
	if a != nil && c.pool.files.areNewerAfter(a) {
		a = c.exchange(livez, way, p)
	}
	// Such an old node would ignore the headers of a request.
	if a != nil && a.err == nil && a.field("Multiraft-Cluster") == "" && a.field("Multiraft-Bundles") == "" {
		a.err = tooOld()
	}

	c.mutex.Lock()
	defer c.mutex.Unlock()
	defer c.wakeCalls()
	to.probes--
	to.hasLongProbe = to.hasLongProbe && !p.isLong
	switch {
	case a == nil:
	case a.err == nil:
		to.noteRoundTrip(a.progress() - a.startedAt)
		c.passProbe(a, reportOf(a))
	case to.servedAt < p.began:
		c.markDown(to, a.err)
	}
	if to.failedProbes++; a != nil && a.err == nil && to.failure == nil {
		to.failedProbes = 0
	}
	to.probeDueAt = clock() + doubled(pauseMin/2, to.failedProbes, probePauseMax)
}

func reportOf(a *attempt) report {
	return report{id: a.field("Multiraft-Cluster"), timeMillis: a.number("Multiraft-Time"), at: time.Now()}
}

func (c *cluster) passProbe(a *attempt, found report) {
	a.to.replacesIDs = a.hasOtherID
	a.to.noteSender(&a.response, clock())
	c.noteReport(a.to, found)
}

// exchange sends one request of a probe, and marks the address as down if it stays silent. It
// returns nil if there was no response. It runs without the mutex.
func (c *cluster) exchange(r *request, way route, p probe) *attempt {
	done := make(chan *attempt, 1)
	a := c.pool.start(r, way, nil, done)
	defer a.abort(true)
	ticker := time.NewTicker(downAfter)
	defer ticker.Stop()
	for {
		select {
		case <-done:
			a.interpret()
			return a
		case <-c.pool.life.Done():
			return nil
		case <-ticker.C:
			if !c.isProbeNeeded(p) {
				return nil
			}
		}
	}
}

// isProbeNeeded handles a probe that is still unanswered.
func (c *cluster) isProbeNeeded(p probe) bool {
	a, began := p.to, p.began
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if instant(a.heardAt.Load()) < began && (a.failure == nil || a.failedAt < began) {
		c.markDown(a, noResponse(a))
	}
	return p.isLong && a.servedAt < began && clock()-began < probeLifetime
}
