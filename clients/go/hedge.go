package multiraft

import (
	"net/http"
	"time"
)

const (
	nodeHedgeDelay  = 2 * time.Second
	proxyHedgeDelay = 500 * time.Millisecond
	// A node that answers probes is working on the request, unless the connection has died unnoticed.
	liveNodeHedgeDelay = 10 * time.Second
	hedgeDelayMin      = 10 * time.Millisecond
	// An address counts as losing requests for this long after a hedge has shown it.
	lossMemory = 30 * time.Second
	// A larger request is too expensive to be hedged on a mere suspicion.
	eagerHedgeBytesMax = 64 << 10
)

func (a *address) overdueTime() time.Duration { return 3 * time.Duration(a.usualTime.Load()) }

// noteResponseTime ignores rejections, which may come at once or only at the end of the timeout.
func (a *address) noteResponseTime(served *attempt, now instant) {
	if served.status >= http.StatusInternalServerError || (served.err != nil && !isFinal(served.err)) {
		return
	}
	took, usual := int64(now-served.startedAt-served.uploadTime), a.usualTime.Load()
	if usual == 0 {
		usual = took
	}
	a.usualTime.Store(usual + (took-usual)/8)
}

// hedgeDelay returns the silence after which a call sends its first hedge.
func (a *address) hedgeDelay(bodyBytes int, now instant) time.Duration {
	switch {
	case now < a.lossyUntil && bodyBytes <= eagerHedgeBytesMax:
		return longer(hedgeDelayMin, shorter(proxyHedgeDelay, a.overdueTime()))
	case a.isProxy:
		return proxyHedgeDelay
	}
	return nodeHedgeDelay
}

// hedgeTime returns when the call, which has open attempts, should send another one.
func (c *call) hedgeTime(now instant) (at instant, needsToken bool) {
	newest := c.open[len(c.open)-1]
	delay, areDown := c.cluster.assess(c.open, now)
	if c.request.isWrite && c.idempotencyTime == 0 && newest.wasSent() {
		return c.deadline, false
	}
	// Abandoning an attempt puts a write in doubt, so that needs a sign that the attempt is lost.
	if len(c.open) == attemptsPerCallMax && c.request.isWrite && !c.isInDoubt &&
		!c.cluster.mayHaveLost(c.open[1].to, c.open[0].startedAt, now) {
		return c.deadline, false
	}
	var progressAt, overdueAt instant
	for _, a := range c.open {
		progressAt, overdueAt = longer(progressAt, a.progress()), longer(overdueAt, a.overdueAt())
	}
	switch {
	case areDown && !newest.isUploading:
		return now, false
	case areDown:
		// A probe can fail only because this upload fills the link.
		return progressAt + nodeHedgeDelay, false
	case newest.isUploading && now-instant(c.admission.uploadedAt.Load()) < time.Second:
		// One connection can starve for seconds on a full link, where a second copy would do harm.
		delay = 4 * nodeHedgeDelay
	case c.request.isUpload():
		// A proxy has yet to pass the body on, and a node has yet to replicate it.
		delay += time.Duration(len(c.request.body)) * time.Second >> 20
	}
	longest := longer(hedgeDelayMin, (c.deadline-c.began)/3)
	at = longer(progressAt+doubled(delay, c.hedges, longest), c.cluster.trustedUntil(newest, longest, now))
	if c.request.isRenewal {
		return at, false
	}
	// After a stall, the usual response time may exceed what this call has.
	overdueAt = shorter(overdueAt, progressAt+longest)
	return longer(longer(at, overdueAt), c.cluster.tokens.nextAt()), true
}

// makeRoom aborts an open attempt if another one cannot be sent beside it. It returns false if that
// attempt turns out to be beyond recall.
func (c *call) makeRoom() bool {
	switch {
	case len(c.open) > 0 && c.request.isWrite && c.idempotencyTime == 0:
		a := c.open[0]
		if !a.abort(false) {
			return false
		}
		c.hedges++
		c.abandon(a)
	case len(c.open) == attemptsPerCallMax:
		// Behind a proxy, all of them can be stuck at one frozen node. The oldest stays open, because
		// it is the first to be served if the request is merely slow.
		a := c.open[1]
		if !a.abort(true) {
			return false
		}
		c.abandon(a)
	}
	return true
}

// assess describes the addresses of a call's open attempts. The delay is that of the newest one.
func (c *cluster) assess(open []*attempt, now instant) (delay time.Duration, areDown bool) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	areDown = true
	for _, a := range open {
		areDown = areDown && a.to.failure != nil
		delay = a.to.hedgeDelay(len(a.request.body), now)
	}
	return delay, areDown
}

// trustedUntil keeps a call from hedging while its node is heard from, because a copy would only
// repeat the work. It also keeps that node probed.
func (c *cluster) trustedUntil(a *attempt, longest time.Duration, now instant) instant {
	if !a.wasSent() {
		return 0
	}
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if a.to.isProxy || a.to.failure != nil || now < a.to.lossyUntil {
		return 0
	}
	c.expectResponse(a.to)
	until := instant(a.to.heardAt.Load()) + shorter(nodeHedgeDelay, longest)
	if a.request.isLongWork {
		return until
	}
	return shorter(until, a.progress()+shorter(liveNodeHedgeDelay, longest))
}

// mayHaveLost reports whether the address loses requests, or was down at any time after since.
func (c *cluster) mayHaveLost(to *address, since, now instant) bool {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	return to.failure != nil || to.failedAt > since || now < to.lossyUntil
}

// noteRecovery learns from a call that has needed several attempts. It gets the first one, the
// oldest one that was still open, and the one that was served.
func (c *cluster) noteRecovery(first, oldest, served *attempt) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	now, to := clock(), served.to
	if first.to == c.current && to != c.current && to.failure == nil && !to.isRetired {
		c.current = to
	}
	if oldest == served {
		return
	}
	if oldest.isReused {
		c.pool.closeIdle(oldest.to, oldest.startedAt)
	}
	if now-served.startedAt < (now-oldest.progress())/2 {
		if c.tokens.reward(); oldest.to == to {
			to.lossyUntil = now + lossMemory
		}
	}
}
