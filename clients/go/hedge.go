package multiraft

import "time"

const (
	nodeHedgeDelay  = 2 * time.Second
	proxyHedgeDelay = 500 * time.Millisecond
	hedgeDelayMin   = 10 * time.Millisecond
	// An address counts as losing requests for this long after a hedge has shown it.
	lossMemory = 30 * time.Second
	// A larger request is too expensive to be hedged on a mere suspicion.
	eagerHedgeBytesMax = 64 << 10
)

// hedgeDelay returns the silence after which a call sends its first hedge.
func (a *address) hedgeDelay(bodyBytes int, now instant) time.Duration {
	switch {
	case now < a.lossyUntil && bodyBytes <= eagerHedgeBytesMax:
		return longer(hedgeDelayMin, shorter(proxyHedgeDelay, 3*a.usualTime))
	case a.isProxy:
		return proxyHedgeDelay
	}
	return nodeHedgeDelay
}

// hedgeTime returns when the call, which has open attempts, should send another one.
func (c *call) hedgeTime(now instant) instant {
	newest := c.open[len(c.open)-1]
	delay, areDown, isLossy := c.cluster.assess(c.open, now)
	if c.request.isWrite && c.idempotencyTime == 0 && newest.wasSent() {
		return c.deadline
	}
	// Abandoning an attempt puts a write in doubt, so that needs a sign that the attempt is lost.
	if len(c.open) == attemptsPerCallMax && c.request.isWrite && !c.isInDoubt && !areDown && !isLossy {
		return c.deadline
	}
	var progressAt instant
	for _, a := range c.open {
		progressAt = longer(progressAt, a.progress())
	}
	switch {
	case areDown && !newest.isUploading:
		return now
	case areDown:
		// A probe can fail only because this upload fills the link.
		return progressAt + nodeHedgeDelay
	case newest.isUploading && now-instant(c.admission.uploadedAt.Load()) < time.Second:
		// One connection can starve for seconds on a full link, where a second copy would do harm.
		delay = 4 * nodeHedgeDelay
	case c.request.isUpload():
		// A proxy has yet to pass the body on, and a node has yet to replicate it.
		delay += time.Duration(len(c.request.body)) * time.Second >> 20
	}
	return progressAt + doubled(delay, c.hedges, longer(hedgeDelayMin, (c.deadline-c.began)/3))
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
		// Behind a proxy, all three can be stuck at one frozen node. The oldest stays open, because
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
func (c *cluster) assess(open []*attempt, now instant) (delay time.Duration, areDown, isLossy bool) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	areDown = true
	for _, a := range open {
		areDown = areDown && a.to.failure != nil
		delay, isLossy = a.to.hedgeDelay(len(a.request.body), now), now < a.to.lossyUntil
	}
	return delay, areDown, isLossy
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
	if oldest != served && oldest.to == to && now-served.startedAt < (now-oldest.progress())/2 {
		to.lossyUntil = now + lossMemory
		if oldest.isReused {
			c.pool.closeIdle(to, oldest.startedAt)
		}
	}
}
