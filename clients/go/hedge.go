package multiraft

import "time"

// One connection can starve for this long on a full link, where a second copy would do harm.
const starvationTime = 6 * time.Second

func (a *address) usual() time.Duration { return time.Duration(a.usualTime.Load()) }

// noteResponseTime ignores rejections, which may come at once or only at the end of the timeout.
func (a *address) noteResponseTime(served *attempt, now instant) {
	if served.err == nil || served.err.Kind != ErrUnavailable {
		a.usualTime.Store(int64(usualTime(a.usual(), now-served.startedAt-served.uploadTime)))
	}
}

// hedgeTime returns when the call, which has open attempts, should send another one.
func (c *call) hedgeTime(now instant) (at instant, needsToken bool) {
	r, newest := c.request, c.open[len(c.open)-1]
	var progressAt instant
	for _, a := range c.open {
		progressAt = longer(progressAt, a.progress())
	}
	s := silence{timeout: c.deadline - c.began, hedges: c.hedges, usual: newest.to.usual(),
		heard: instant(newest.to.heardAt.Load()) - progressAt, wasSent: newest.wasSent(), bodyBytes: len(r.body),
		isLongWork: r.isLongWork, isRenewal: r.isRenewal}
	if newest.isUploading && now-instant(c.admission.uploadedAt.Load()) < time.Second {
		s.transit = starvationTime
	}
	isSecondSuspect := c.cluster.assess(c.open, &s, now)
	if !hasRoom(len(c.open), r.isWrite, c.isInDoubt, isSecondSuspect) {
		return c.deadline, false
	}
	after, needsToken := hedgeAfter(s)
	if at = progressAt + after; needsToken {
		at = longer(at, c.cluster.tokens.nextAt())
	}
	return at, needsToken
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

// assess adds what is known about the addresses of a call's open attempts. It also keeps the node of
// the newest one probed, because its responses keep the call from hedging.
func (c *cluster) assess(open []*attempt, s *silence, now instant) (isSecondSuspect bool) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	to := open[len(open)-1].to
	s.isProxy, s.losesRequests, s.areAllDown = to.isProxy, now < to.lossyUntil, true
	s.hasStalled = c.hasStalled(to, now)
	for _, a := range open {
		s.areAllDown = s.areAllDown && a.to.failure != nil
	}
	if s.isAtNode() && to.failure == nil {
		c.expectResponse(to)
	}
	if len(open) == 1 {
		return false
	}
	second := open[1].to
	return second.failure != nil || second.failedAt > open[0].startedAt || now < second.lossyUntil
}

// noteRescue moves the client if the current address has failed the call. An attempt from before
// its choice does not count, or each call that an election has delayed would move the client again.
func (c *cluster) noteRescue(setbacks []setback, open []*attempt, served *attempt, now instant) {
	var hasFailed, isSilent bool
	var waited time.Duration
	for _, s := range setbacks {
		if s.to == c.current && s.startedAt >= c.usedSince {
			hasFailed, waited = true, s.waited
		}
	}
	for _, a := range open {
		isSilent = isSilent || (a.to == c.current && a.startedAt >= c.usedSince && a.startedAt < served.startedAt)
	}
	if !hasFailed && !isSilent {
		return
	}
	if served.to.nodeKey() != c.current.nodeKey() {
		c.leave(isSilent, waited, now)
	}
	c.use(served.to, now)
}

// noteRecovery learns from a call that has needed several attempts. The one that was served is
// still among the open ones.
func (c *cluster) noteRecovery(setbacks []setback, open []*attempt, served *attempt) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	now, to, oldest := clock(), served.to, open[0]
	if c.current != nil && to != c.current && to.failure == nil && !to.isRetired {
		c.noteRescue(setbacks, open, served, now)
	}
	if oldest == served {
		return
	}
	learned := onOvertaking(now-served.startedAt, now-oldest.progress(), oldest.to == to, oldest.isReused.Load())
	if learned.earnsTokens {
		c.tokens.reward()
	}
	if learned.losesRequests {
		to.lossyUntil = now + lossMemory
	}
	if learned.closesIdle {
		c.pool.closeIdle(oldest.to, oldest.startedAt)
	}
}
