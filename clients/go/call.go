package multiraft

import (
	"context"
	"time"
)

const (
	// A call that waits looks at its attempts and their addresses at least this often.
	reviewInterval = 100 * time.Millisecond
	uploadPollMin  = 5 * time.Millisecond
)

// caller has the loop through which every request passes.
type caller struct {
	*lifetime
	pool      *pool
	cluster   *cluster
	admission *admission
	contested contestedKeys
	timeout   time.Duration
}

// call is the state of one request across its attempts. One goroutine uses it.
type call struct {
	*caller
	request         *request
	began, deadline instant
	ticket          ticket

	open             []*attempt // The oldest is the first.
	done             chan *attempt
	first, failed    *attempt  // The first attempt, and the one that has failed last.
	setbacks         []setback // One for each address that has failed.
	hedges, failures int
	pausedUntil      instant
	reaction         reaction // To the attempt that has failed last.

	idempotencyKey  string
	idempotencyTime int64  // 0 until a node has told the cluster's time.
	clusterID       string // Of the attempts that may have been applied.
	isInDoubt       bool   // An attempt of the write has ended, and may have been applied.

	reason   *Error // The best explanation so far for a failure of the call.
	isFailed bool   // The call sends nothing more, and only waits for its open attempts.
}

// setback is the last attempt of a call that has failed at an address.
type setback struct {
	to        *address
	startedAt instant
	waited    time.Duration
}

// call returns the attempt that has decided the call. It is nil only together with an error.
func (c *caller) call(ctx context.Context, r *request) (*attempt, error) {
	if err := c.interruption(ctx); err != nil {
		if r.stamp != nil && !r.isNew {
			err.Kind = ErrOutcomeUnknown
		}
		return nil, err
	}
	timeout := longer(c.timeout, r.timeoutMin)
	if deadline, ok := ctx.Deadline(); ok {
		timeout = shorter(timeout, time.Until(deadline))
	}
	now := clock()
	state := call{caller: c, request: r, began: now, deadline: now + timeout, ticket: ticket{admission: c.admission},
		done: make(chan *attempt, attemptsPerCallMax)}
	if r.stamp != nil {
		state.idempotencyKey, state.idempotencyTime, state.isInDoubt = r.stamp.key, r.stamp.timeMillis, !r.isNew
	} else if r.isWrite {
		state.idempotencyKey = randomID()
	}
	a := state.run(ctx)
	state.cleanUp()
	switch {
	case a == nil:
		err := *tooOldIfUnknown(state.reason) // Other calls may have the same reason.
		if state.isInDoubt {
			err.Kind = ErrOutcomeUnknown
			if state.idempotencyTime != 0 && state.clusterID != "" {
				r.stamp = &stamp{state.idempotencyKey, state.clusterID, state.idempotencyTime}
			}
		}
		return nil, &err
	case a.err != nil:
		return a, tooOldIfUnknown(a.err)
	}
	return a, nil
}

// run returns nil if the call has failed without a response that holds for all of its attempts.
func (c *call) run(ctx context.Context) *attempt {
	var timer *time.Timer
	for {
		wakeAt, changed := c.advance(ctx)
		if c.isFailed && len(c.open) == 0 {
			return nil
		}
		// A tick that is left over from an earlier round only causes another round.
		if wait := shorter(wakeAt, c.deadline) - clock(); timer == nil {
			timer = time.NewTimer(wait)
			defer timer.Stop()
		} else {
			timer.Reset(wait)
		}
		select {
		case a := <-c.done:
			if c.conclude(a) {
				return a
			}
			continue
		case <-changed:
		case <-timer.C:
		case <-ctx.Done():
		case <-c.Done():
		}
		if len(c.done) == 0 && c.hasEnded(ctx) {
			return nil
		}
	}
}

// hasEnded sets the reason if the call is interrupted or its time is up.
func (c *call) hasEnded(ctx context.Context) bool {
	err := c.interruption(ctx)
	switch {
	case err != nil && err.cause != context.DeadlineExceeded:
		c.reason = err
	case err != nil || clock() >= c.deadline:
		if len(c.open) > 0 && !c.isFailed {
			c.explain(noResponse(c.open[0].to))
		} else if c.reason == nil {
			c.reason = unavailable("queued", "the call ended while it waited behind the other calls of this "+
				"client; make fewer calls at once, or raise the timeout")
		}
		reason := *c.reason
		reason.cause = context.DeadlineExceeded
		c.reason = &reason
	default:
		return false
	}
	return true
}

// advance starts an attempt if one is due. It returns when the call should be advanced again, and
// perhaps a channel that makes this earlier.
func (c *call) advance(ctx context.Context) (wakeAt instant, changed <-chan struct{}) {
	now := clock()
	wakeAt, dueAt := c.deadline, c.pausedUntil
	needsToken := false
	if len(c.open) > 0 {
		wakeAt = c.review(now)
		var hedgeAt instant
		hedgeAt, needsToken = c.hedgeTime(now)
		dueAt = longer(dueAt, hedgeAt)
	}
	if c.isFailed || !c.maySend(longer(now, dueAt)) {
		return wakeAt, nil
	}
	if now < dueAt {
		return shorter(wakeAt, dueAt), nil
	}
	// A hedge uses the ticket of the attempt that it accompanies.
	if !c.ticket.isAdmitted && !c.ticket.admit(ctx, c.request, c.deadline) {
		return wakeAt, nil
	}
	if now = clock(); !c.maySend(now) || c.interruption(ctx) != nil {
		if len(c.open) == 0 {
			c.ticket.release()
		}
		return wakeAt, nil
	}
	way, wait := c.cluster.choose(c.needs(), now)
	switch {
	case c.isObsolete():
		c.abortAll()
		c.reason, c.isFailed = replacedError(), true
	case wait != nil:
		c.explain(wait.reason)
		c.isFailed = wait.isHopeless
		return shorter(wakeAt, wait.until), wait.changed
	case c.request.stamp != nil && c.request.stamp.cluster != way.clusterID:
		detail := "the write was sent to the cluster " + c.request.stamp.cluster + "; use a client for it"
		c.reason, c.isFailed = unavailable("other_cluster", detail), true
	case needsToken && !c.cluster.tokens.take(now):
		// Another call has taken the token meanwhile.
	case c.makeRoom():
		c.send(way, now)
		return shorter(c.review(now), now+way.hedgeDelay), nil
	}
	return wakeAt, nil
}

// maySend does not count an attempt that is still connecting, because makeRoom can abort it.
func (c *call) maySend(at instant) bool {
	hasSent := c.request.isWrite && len(c.open) > 0 && c.open[len(c.open)-1].wasSent()
	return maySend(sending{isWrite: c.request.isWrite, isFirst: c.first == nil, mayBeApplied: c.isInDoubt || hasSent,
		hasTime: c.idempotencyTime != 0, elapsed: at - c.began, left: c.deadline - at})
}

func (c *call) mayBeApplied() bool { return c.request.isWrite && (c.isInDoubt || len(c.open) > 0) }

// isObsolete reports whether the call belongs to a cluster that has been replaced.
func (c *call) isObsolete() bool {
	if c.mayBeApplied() && c.first != nil && c.cluster.hasLeft(c.first.epoch) {
		return true
	}
	return c.cluster.hasLeft(c.request.epoch)
}

func (c *call) needs() (n needs) {
	n.since, n.needsTime = c.began, c.request.isWrite && !c.mayBeApplied()
	n.setbacks = c.setbacks
	if n.avoid[0] = c.request.avoid; c.failed != nil {
		n.avoid[0] = c.failed.to
	}
	for i, a := range c.open {
		n.avoid[i+1] = a.to
	}
	return n
}

func (c *call) send(way route, now instant) {
	extra := append(make([]byte, 0, 192), "Multiraft-Leader-Wait: 250\r\n"...)
	extra = appendNumber(extra, "Multiraft-Timeout: ", nodeTimeout(c.deadline-now).Milliseconds())
	if c.request.isWrite {
		// The time stays the same from the first attempt that may have been applied. Until then it is
		// renewed, so that a long outage does not make the request too old for its group.
		if !c.mayBeApplied() {
			if c.clusterID = way.clusterID; !c.request.isNew {
				c.idempotencyTime = way.clusterTime
			}
		}
		extra = appendAll(extra, "Idempotency-Key: ", c.idempotencyKey, "\r\n")
		if c.idempotencyTime != 0 {
			extra = appendNumber(extra, "Idempotency-Time: ", c.idempotencyTime)
		}
	}
	if f := c.failed; way.needsNewConnection && f != nil && f.to == way.to && f.connection != nil {
		if !c.reaction.needsNewConnection && len(c.open) == 0 {
			way.needsNewConnection = false
		} else {
			c.pool.closeIfIdle(f.connection) // Otherwise retries would fill the pool.
		}
	}
	if len(c.open) > 0 {
		c.hedges++
	}
	a := c.pool.start(c.request, way, extra, c.done)
	if c.first == nil || (!c.mayBeApplied() && c.first.epoch != a.epoch) {
		c.first = a
	}
	c.open = append(c.open, a)
}

// review measures the uploads and trims the ticket. It returns when to do so again.
func (c *call) review(now instant) instant {
	interval := reviewInterval
	for _, a := range c.open {
		if !a.isUploading {
			continue
		}
		if a.measureUpload(now); a.progress() > instant(c.admission.uploadedAt.Load()) {
			c.admission.uploadedAt.Store(int64(a.progress()))
		}
		interval = shorter(interval, longer(uploadPollMin, (now-a.startedAt)/4))
	}
	c.ticket.releaseUnused(c.open[0], now)
	return now + interval
}

// conclude handles an attempt that has ended, and reports whether it decides the call.
func (c *call) conclude(a *attempt) bool {
	a.interpret()
	c.cluster.observe(a)
	next := c.reactTo(a)
	if next.action != actionRetry && (len(c.open) > 1 || c.failed != nil) {
		c.cluster.noteRecovery(c.setbacks, c.open, a)
	}
	if next.needsLane && len(c.open) == 1 {
		c.ticket.pauseLaneSlot(a.startedAt)
	}
	c.remove(a)
	if next.action == actionEnd {
		return true
	}
	a.stream.close()
	c.isInDoubt = c.isInDoubt || next.isInDoubt
	if next.action == actionAwaitOthers {
		c.reason, c.isFailed = a.err, true
	} else if !c.isFailed {
		c.explain(a.err)
	}
	if next.needsLane {
		c.ticket.joinLane(&a.response)
	}
	retryAfter := ""
	if a.isFromNode {
		retryAfter = a.field("Retry-After")
	}
	c.failed, c.reaction = a, next
	c.noteSetback(a)
	c.pausedUntil = clock() + retryPause(c.failures, retryAfter, randomFraction())
	c.failures++
	// A write that can never be sent again has no reason to wait for its deadline.
	c.isFailed = c.isFailed || (c.isInDoubt && c.idempotencyTime == 0)
	return false
}

func (c *call) noteSetback(a *attempt) {
	latest := setback{to: a.to, startedAt: a.startedAt, waited: clock() - a.startedAt}
	for i := range c.setbacks {
		if c.setbacks[i].to == a.to {
			c.setbacks[i] = latest
			return
		}
	}
	c.setbacks = append(c.setbacks, latest)
}

func (c *call) reactTo(a *attempt) reaction {
	r := c.request
	hasNewCredentials := c.pool.files.areNewerAfter(a) // This also reads them again after a TLS error.
	switch {
	case a.err == nil:
		return reaction{action: actionEnd}
	case !a.isFromNode:
		isInDoubt, _ := onFailure(a.failure, r.isWrite, a.mayHaveArrived)
		return reaction{action: actionRetry, isInDoubt: isInDoubt, needsNewConnection: true}
	}
	return onRefusal(rejection{status: a.status, code: a.err.Code, outcome: a.outcome, isWrite: r.isWrite,
		hasNewCredentials: hasNewCredentials})
}

// explain keeps the reason that helps most, and the later one of two that are equally helpful.
func (c *call) explain(err *Error) {
	if c.reason == nil || helpfulness(err) >= helpfulness(c.reason) {
		c.reason = err
	}
}

// What a node or a TLS handshake has said explains more than a missing response does.
func helpfulness(err *Error) int {
	switch err.Code {
	case "no_response":
		return 0
	case "unreachable", "connection_lost", "not_a_node":
		return 1
	case "tls":
		return 2
	}
	return 3
}

func (c *call) remove(a *attempt) {
	for i := range c.open {
		if c.open[i] == a {
			c.open = append(c.open[:i], c.open[i+1:]...)
			break
		}
	}
	if len(c.open) == 0 {
		c.ticket.release()
	}
}

// abandon forgets an attempt whose response the call has not used.
func (c *call) abandon(a *attempt) {
	c.isInDoubt = c.isInDoubt || (c.request.isWrite && a.wasSent())
	c.remove(a)
}

func (c *call) abortAll() {
	for i := len(c.open) - 1; i >= 0; i-- {
		if a := c.open[i]; a.abort(true) {
			c.abandon(a)
		}
	}
	// The others have ended, so they are about to arrive.
	for len(c.open) > 0 {
		a := <-c.done
		a.stream.close()
		c.abandon(a)
	}
}

func (c *call) cleanUp() {
	c.abortAll()
	c.ticket.release()
	c.ticket.leaveLane()
}
