package multiraft

// This file has the client's decisions, as pure functions. clients/policy.json has the rules and
// their reasons.

import (
	"net/http"
	"time"
)

const (
	probeAfter          = 500 * time.Millisecond
	downAfter           = 1500 * time.Millisecond
	probeLifetime       = 10 * time.Second
	probesPerAddressMax = 3
	probedAddressesMax  = 8
	freshness           = 2 * time.Second
	lossMemory          = 30 * time.Second
	slotsMax            = 128
	spareSlotsMax       = 384
	laneSlotsMax        = 8
	laneSlotTime        = 250 * time.Millisecond
	tokensMax           = 32
	tokenInterval       = 250 * time.Millisecond
	rewardTokens        = 3
	attemptsPerCallMax  = 6
	retryTimeMin        = 100 * time.Millisecond
	retryAfterMax       = time.Hour
	pauseMin            = 20 * time.Millisecond
	pauseMax            = time.Second
	marginMin           = 50 * time.Millisecond
	marginMax           = 500 * time.Millisecond
	nodeHedgeDelay      = 2 * time.Second
	liveNodeHedgeDelay  = 10 * time.Second
	proxyHedgeDelay     = 500 * time.Millisecond
	hedgeDelayMin       = 10 * time.Millisecond
	slotTimeMin         = 500 * time.Millisecond
	equalTime           = 500 * time.Microsecond
	surveyPauseMin      = time.Second
	surveyPauseMax      = time.Minute
	surveysBeforeSpread = 3
	stallTime           = time.Second
	avoidAfterFailure   = 2 * time.Second
	avoidAfterStall     = 30 * time.Second
	avoidTimeMax        = 10 * time.Minute
	trialTime           = 30 * time.Second
)

func kindOf(status int, code string) error {
	switch code {
	case "snapshot_expired":
		return ErrSnapshotExpired
	case "feed_in_use", "feed_taken_over", "out_of_bounds":
		return ErrConditionFailed
	}
	switch status {
	case http.StatusUnauthorized:
		return ErrUnauthenticated
	case http.StatusForbidden:
		return ErrForbidden
	case http.StatusGone:
		return ErrCompacted
	case http.StatusPreconditionFailed:
		return ErrConditionFailed
	case http.StatusRequestTimeout, http.StatusMisdirectedRequest, http.StatusTooManyRequests:
		return ErrUnavailable
	}
	if status/100 == 4 {
		return ErrInvalidRequest
	}
	return ErrUnavailable
}

type action string

const (
	actionRetry       action = "retry"
	actionEnd         action = "end"
	actionAwaitOthers action = "await_others"
)

type rejection struct {
	status                     int
	code, outcome              string
	isWrite, hasNewCredentials bool
}

type reaction struct {
	action                                   action
	isInDoubt, needsLane, needsNewConnection bool
}

func onRefusal(r rejection) reaction {
	// A request that is refused before it is routed has no outcome.
	isUnrouted := r.outcome == "" && (r.status < 500 || r.status == http.StatusServiceUnavailable)
	next := reaction{action: actionEnd, isInDoubt: r.isWrite && r.outcome != "not_applied" && !isUnrouted}
	isStored := r.code == "precondition_failed" || r.code == "not_a_number" || r.code == "overflow" ||
		r.code == "out_of_bounds"
	isPermanent := r.code == "no_space" || r.code == "idempotency_key_expired" || r.code == "response_expired"
	switch {
	case r.status == http.StatusUnauthorized && r.hasNewCredentials:
		next.action = actionRetry
	case kindOf(r.status, r.code) == ErrUnavailable && !isPermanent:
		next.action, next.needsNewConnection = actionRetry, r.status != http.StatusTooManyRequests
		next.needsLane = r.status == http.StatusServiceUnavailable || r.status == http.StatusGatewayTimeout
	case r.isWrite && !isStored:
		next.action = actionAwaitOthers
	}
	return next
}

// failureCause says why an attempt has ended without a response of the client's cluster.
type failureCause string

const (
	causeUnreachable           failureCause = "unreachable"
	causeBroken                failureCause = "broken"
	causeNotANode              failureCause = "not_a_node"
	causeOtherRequest          failureCause = "other_request"
	causeRefusedByOtherCluster failureCause = "refused_by_other_cluster"
	causeServedByOtherCluster  failureCause = "served_by_other_cluster"
)

type addressChange string

const (
	addressDown      addressChange = "down"
	addressProbe     addressChange = "probe"
	addressUnchanged addressChange = "unchanged"
)

func onFailure(cause failureCause, isWrite, wasSent bool) (isInDoubt bool, change addressChange) {
	isInDoubt = isWrite && wasSent && cause != causeRefusedByOtherCluster
	switch cause {
	case causeBroken, causeNotANode:
		return isInDoubt, addressUnchanged
	case causeOtherRequest:
		return isInDoubt, addressProbe
	}
	return isInDoubt, addressDown
}

type sending struct {
	isWrite, isFirst, mayBeApplied, hasTime bool
	elapsed, left                           time.Duration
}

func maySend(s sending) bool {
	if s.mayBeApplied && !s.hasTime {
		return false
	}
	if hasWaited := !s.isFirst || (s.isWrite && s.elapsed > s.left); hasWaited {
		return s.left >= retryTimeMin
	}
	return s.left > 0
}

func nodeTimeout(left time.Duration) time.Duration {
	margin := shorter(left/2, longer(marginMin, shorter(marginMax, left/10)))
	return longer(left-margin, time.Millisecond)
}

// retryPause takes a chance from 0 to 1.
func retryPause(failures int, retryAfter string, chance float64) time.Duration {
	var asked time.Duration
	for _, digit := range retryAfter {
		if digit < '0' || digit > '9' {
			asked = 0
			break
		}
		asked = shorter(10*asked+time.Duration(digit-'0')*time.Second, retryAfterMax)
	}
	return asked + time.Duration(chance*float64(doubled(pauseMin, failures, pauseMax)))
}

// silence describes the open attempts of a call. Its times count from the start of the silence.
type silence struct {
	timeout, usual, heard, transit              time.Duration
	hedges, bodyBytes                           int
	wasSent, isProxy, losesRequests, areAllDown bool
	hasStalled, isLongWork, isRenewal           bool
}

// isDoubted reports whether the address may answer probes, and still never serve the attempt.
func (s *silence) isDoubted() bool { return s.isProxy || (s.hasStalled && !s.isLongWork) }

// isAtNode reports whether a probe says something about the newest attempt.
func (s *silence) isAtNode() bool { return s.wasSent && !s.isDoubted() && !s.losesRequests }

func firstHedgeDelay(isDoubted, losesRequests bool, usual time.Duration) time.Duration {
	switch {
	case losesRequests:
		return longer(hedgeDelayMin, shorter(proxyHedgeDelay, 3*usual))
	case isDoubted:
		return proxyHedgeDelay
	}
	return nodeHedgeDelay
}

func hedgeAfter(s silence) (after time.Duration, needsToken bool) {
	if s.areAllDown {
		return 0, false
	}
	third := s.timeout / 3
	first := firstHedgeDelay(s.isDoubted(), s.losesRequests, s.usual)
	after = longer(doubled(first, s.hedges, third), shorter(3*s.usual, third))
	after += longer(time.Duration(s.bodyBytes)*time.Second>>20, s.transit)
	if s.isAtNode() {
		trusted := s.heard + shorter(nodeHedgeDelay, third)
		if !s.isLongWork {
			trusted = shorter(trusted, shorter(liveNodeHedgeDelay, third))
		}
		after = longer(after, trusted)
	}
	return after, !s.isRenewal
}

func hasRoom(open int, isWrite, isInDoubt, isSecondSuspect bool) bool {
	return open < attemptsPerCallMax || !isWrite || isInDoubt || isSecondSuspect
}

type lesson struct{ earnsTokens, losesRequests, closesIdle bool }

func onOvertaking(took, silent time.Duration, isSameAddress, isReused bool) lesson {
	hasHelped := took < silent/2
	return lesson{earnsTokens: hasHelped, losesRequests: hasHelped && isSameAddress, closesIdle: isReused}
}

func usualTime(usual, took time.Duration) time.Duration {
	if usual == 0 {
		return took
	}
	return usual + (took-usual)/8
}

func slotTime(usual time.Duration) time.Duration { return longer(slotTimeMin, 3*usual) }

type leaving struct {
	isSilent, isAvoided     bool
	waited, lastPause, used time.Duration
}

type avoidance struct {
	hasStalled bool
	pause      time.Duration
}

func onLeaving(l leaving) avoidance {
	next := avoidance{pause: avoidAfterFailure}
	if l.isSilent || l.waited >= stallTime {
		next = avoidance{hasStalled: true, pause: avoidAfterStall}
	}
	if l.used >= shorter(20*l.lastPause, avoidTimeMax) {
		return next
	}
	grown := 2 * l.lastPause
	if l.isAvoided {
		grown = l.lastPause
	}
	next.pause = shorter(longer(grown, next.pause), avoidTimeMax)
	return next
}

func learns(isListed, isLoopback, hasSamePort, isProxy bool) bool {
	return isListed || (isLoopback && hasSamePort && !isProxy)
}

func spreads(surveys int, distance, least time.Duration, outranks bool) bool {
	return outranks && surveys >= surveysBeforeSpread && distance <= least+equalTime
}

// isClearlyNearer compares a median with a minimum, because jitter only adds time.
func isClearlyNearer(median, distance time.Duration) bool {
	return median+median/2+equalTime < distance
}

func nextSurveyPause(pause time.Duration) time.Duration { return shorter(2*pause, surveyPauseMax) }
