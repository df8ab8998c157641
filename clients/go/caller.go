package multiraft

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"hash/maphash"
	"strconv"
	"strings"
	"time"
)

const (
	silenceMin = 250 * time.Millisecond
	silenceMax = 2 * time.Second
	pauseMin   = 20 * time.Millisecond
	pauseMax   = time.Second

	// Without this limit, a burst of calls would open more connections than a node accepts.
	attemptsAtOnceMax = 128
)

// caller has the retry loop through which every request passes.
type caller struct {
	transport *transport
	cluster   *cluster
	timeout   time.Duration

	// These are semaphores. The renewals of locks must not wait behind the application's calls.
	slots, renewalSlots chan struct{}
}

func newCaller(t *transport, c *cluster, timeout time.Duration) *caller {
	return &caller{t, c, timeout, make(chan struct{}, attemptsAtOnceMax), make(chan struct{}, attemptsAtOnceMax)}
}

// call is the state of one request across its attempts.
type call struct {
	*caller
	request   *request
	deadline  time.Time
	silence   time.Duration
	isInDoubt bool // An attempt of the write may have been applied.
}

// call returns the attempt that has succeeded.
func (c *caller) call(ctx context.Context, r *request) (attempt, error) {
	timeout := c.timeout
	if deadline, ok := ctx.Deadline(); ok {
		timeout = shorter(timeout, time.Until(deadline))
	}
	silence := longer(silenceMin, shorter(silenceMax, timeout/3))
	state := call{caller: c, request: r, deadline: time.Now().Add(timeout), silence: silence}
	if r.isWrite {
		// With the canonical spelling, net/http would resend the write by itself after a broken
		// connection, which is not safe below cluster version 4.
		r.header[strings.ToLower("Idempotency-Key")] = []string{randomID()}
	}
	a, err := state.run(ctx)
	if err == nil {
		return a, nil
	}
	if state.isInDoubt {
		err.Kind = ErrOutcomeUnknown
	}
	return a, err
}

func (c *call) run(ctx context.Context) (attempt, *Error) {
	if err := c.interruption(ctx); err != nil {
		return attempt{}, err
	}
	slots := c.slots
	if c.request.isRenewal {
		slots = c.renewalSlots
	}
	var reason *Error
	timeouts, refusals := 0, 0
	for failures := 0; ; failures++ {
		if err := c.take(ctx, slots); err != nil {
			return attempt{}, err
		}
		began := time.Now()
		a := c.try(ctx)
		<-slots
		if a.err == nil || isFinal(a.err) {
			c.cluster.noteResponse(a.clusterTime())
			return a, a.err
		}
		hasTimedOut := a.err.Code == "no_response"
		if ctx.Err() != context.Canceled {
			c.cluster.noteFailure(a.endpoint, hasTimedOut)
		}
		// Behind a TCP load balancer, only a new connection can lead to another node.
		if (hasTimedOut && time.Since(began) >= silenceMin) || (a.status >= 500 && failures > 0) {
			c.transport.http.CloseIdleConnections()
		}
		// What a node or a TLS handshake has said explains more than a missing response does.
		if reason == nil || a.status != 0 || (reason.RequestID == "" && reason.Code != "tls") {
			reason = a.err
		}
		switch a.err.Code {
		case "no_response":
			// One timeout suggests a frozen node. Several suggest that the request needs longer.
			if timeouts++; timeouts > 1 {
				c.silence *= 2
			}
		case "unreachable", "tls", "unknown_host":
			if refusals++; refusals > failures && refusals >= len(c.cluster.given) && c.cluster.isUnreached() {
				return a, reason // The settings are probably wrong.
			}
		}
		// Without a time, a retry would be applied again if the group had forgotten its key.
		if c.isInDoubt && c.request.header["Idempotency-Time"] == nil {
			return a, reason
		}
		pause := shorter(a.retryAfter()+backoff(failures), time.Until(c.deadline))
		if err := c.sleep(ctx, pause); err != nil && err.cause != context.DeadlineExceeded {
			return a, err
		}
		if ctx.Err() != nil || time.Until(c.deadline) <= 0 {
			reason.cause = context.DeadlineExceeded
			return a, reason
		}
	}
}

// take waits for a slot. Closing the client frees all slots, because it ends their attempts.
func (c *call) take(ctx context.Context, slots chan<- struct{}) *Error {
	select {
	case slots <- struct{}{}:
		return nil
	default:
	}
	ctx, cancel := context.WithDeadline(ctx, c.deadline)
	defer cancel()
	select {
	case slots <- struct{}{}:
		return nil
	case <-ctx.Done():
		err := unavailable("queued", "the call ended while it waited behind the other calls of this client")
		err.cause = ctx.Err()
		return err
	}
}

// try sends the request to the current endpoint.
func (c *call) try(ctx context.Context) attempt {
	to, needsCheck := c.cluster.pick()
	send := func(r *request) attempt {
		upload := time.Duration(len(r.body)) * time.Second >> 20 // One second per MiB.
		return c.transport.send(ctx, to, r, c.silence+upload, c.deadline)
	}
	if needsCheck {
		if a := c.cluster.check(to, send); a.err != nil {
			return a
		}
	}
	if c.cluster.claimDiscovery() {
		if a := c.cluster.discover(to, send); a.err != nil && a.err.Code == "no_response" {
			return a
		}
	}
	if !c.request.isWrite {
		return send(c.request)
	}
	// The time stays the same from the first attempt that may have been applied. Until then it is
	// renewed, so that a long outage does not make the request too old for its group.
	if c.isInDoubt {
		c.request.header["Idempotency-Retry"] = []string{"true"}
	} else if now := c.cluster.now(); now != 0 {
		c.request.header["Idempotency-Time"] = []string{strconv.FormatInt(now, 10)}
	}
	a := send(c.request)
	c.isInDoubt = (c.isInDoubt || a.isInDoubt) && a.err != nil && !isRemembered(a.err)
	return a
}

// isRemembered reports whether a group stores this refusal under the idempotency key, so that it
// holds for all attempts. Any other refusal describes only the attempt that gets it.
func isRemembered(err *Error) bool {
	return err.Code == "precondition_failed" || err.Code == "not_a_number" || err.Code == "overflow"
}

func isFinal(err *Error) bool {
	switch err.Code {
	case "no_space", "idempotency_key_expired", "response_expired":
		return true
	}
	return err.Kind != ErrUnavailable
}

func (a *attempt) clusterTime() (millis int64) {
	if values := a.header["Multiraft-Time"]; values != nil {
		millis, _ = strconv.ParseInt(values[0], 10, 64)
	}
	return millis
}

// interruption returns an error if the client is closed or the context has ended.
func (c *caller) interruption(ctx context.Context) *Error {
	if c.transport.lifetime.Err() != nil {
		return closedError()
	}
	if err := ctx.Err(); err != nil {
		return &Error{Kind: ErrUnavailable, Code: "cancelled", Detail: err.Error(), cause: err}
	}
	return nil
}

func (c *caller) sleep(ctx context.Context, duration time.Duration) *Error {
	timer := time.NewTimer(duration)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	case <-c.transport.lifetime.Done():
	}
	return c.interruption(ctx)
}

func backoff(failures int) time.Duration {
	limit := pauseMax
	if failures < 10 {
		limit = shorter(limit, pauseMin<<failures)
	}
	// Before Go 1.20, math/rand returns the same numbers in every process.
	return time.Duration(new(maphash.Hash).Sum64() % uint64(limit))
}

func randomID() string {
	var id [16]byte
	if _, err := rand.Read(id[:]); err != nil {
		panic(err) // Two writes with one id would be taken for the same write.
	}
	return hex.EncodeToString(id[:])
}

func shorter(a, b time.Duration) time.Duration {
	if a < b {
		return a
	}
	return b
}

func longer(a, b time.Duration) time.Duration {
	if a > b {
		return a
	}
	return b
}
