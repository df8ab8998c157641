package multiraft

import (
	"math"
	"net/http"
	"sort"
	"time"
)

const (
	surveyRequests = 5
	roundTripsMax  = 4 * surveyRequests
	surveyTimeMax  = 2 * time.Second
	unknownTime    = time.Duration(math.MaxInt64 / 2)
)

// survey schedules the measurements that move the client to a nearer or preferred node.
// Their failures mark no address as down.
type survey struct {
	isRunning bool
	pause     time.Duration // 0 until the client has chosen an address.
	dueAt     instant
	count     int // Of those that have ended.
}

// hasten lets the client return soon after the pause for which it avoids a node.
func (s *survey) hasten(pause time.Duration, now instant) {
	s.pause, s.dueAt = shorter(s.pause, pause), shorter(s.dueAt, now+pause)
}

func (a *address) noteRoundTrip(took time.Duration) {
	if a.roundTrips = append(a.roundTrips, took); len(a.roundTrips) > roundTripsMax {
		a.roundTrips = a.roundTrips[1:]
	}
}

func (a *address) distance() time.Duration {
	least := unknownTime
	for _, took := range a.roundTrips {
		least = shorter(least, took)
	}
	return least
}

func (c *cluster) leastDistance(matches func(*address) bool) time.Duration {
	least := unknownTime
	for _, a := range c.addresses {
		if matches(a) {
			least = shorter(least, a.distance())
		}
	}
	return least
}

// pickNearest returns the highest in rank of the matching addresses that are equally near, or nil.
func (c *cluster) pickNearest(matches func(*address) bool) *address {
	farthest := c.leastDistance(matches) + equalTime
	isNear := func(a *address) bool { return matches(a) && a.distance() <= farthest }
	var highest uint64
	for _, a := range c.addresses {
		if rank := c.rank(a.nodeKey()); isNear(a) && rank > highest {
			highest = rank
		}
	}
	return c.pick(func(a *address) bool { return isNear(a) && c.rank(a.nodeKey()) == highest })
}

// surveyIfDue needs a current address.
func (c *cluster) surveyIfDue(now instant) {
	s := &c.survey
	if s.pause == 0 {
		s.pause, s.dueAt = surveyPauseMin, now+surveyPauseMin
	}
	if s.isRunning || now < s.dueAt {
		return
	}
	chosen := map[*address]bool{c.current: true}
	for len(chosen) < probedAddressesMax {
		a := c.pick(func(a *address) bool { return !chosen[a] })
		if a == nil {
			break
		}
		chosen[a] = true
	}
	if len(chosen) == 1 || c.id == "" {
		c.concludeSurvey(nil)
		return
	}
	s.isRunning = true
	medians := map[*address]time.Duration{}
	for a := range chosen {
		// The idle connection to the current address is for the call that is about to start.
		way := route{to: a, needsNewConnection: a == c.current, acceptsOtherID: true}
		c.pool.life.spawn(func() {
			median := c.measure(way, now+surveyTimeMax)
			c.mutex.Lock()
			defer c.mutex.Unlock()
			if medians[way.to] = median; len(medians) == len(chosen) {
				c.concludeSurvey(medians)
			}
		})
	}
}

// measure returns the median of the round trips, or unknownTime. It runs without the mutex.
func (c *cluster) measure(way route, deadline instant) time.Duration {
	readyz := &request{method: http.MethodGet, target: "/readyz", isAnonymous: true}
	timer := time.NewTimer(deadline - clock())
	defer timer.Stop()
	done := make(chan *attempt, 1)
	var times []time.Duration
	for ; len(times) < surveyRequests; way.needsNewConnection = false {
		a := c.pool.start(readyz, way, nil, done)
		select {
		case <-done:
			times = append(times, a.progress()-a.startedAt)
			if a.interpret(); c.noteMeasurement(a, times) {
				continue
			}
		case <-timer.C:
		case <-c.pool.life.Done():
		}
		a.abort(true)
		return unknownTime
	}
	sort.Slice(times, func(i, j int) bool { return times[i] < times[j] })
	return times[len(times)/2]
}

// noteMeasurement reports whether a ready node of the client's cluster has responded.
func (c *cluster) noteMeasurement(a *attempt, times []time.Duration) bool {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if a.status == http.StatusServiceUnavailable {
		a.to.roundTrips = nil
	}
	if a.err != nil || a.field("Multiraft-Cluster") != c.id {
		return false
	}
	if a.to.noteRoundTrip(times[len(times)-1]); len(times) == surveyRequests {
		c.passProbe(a, reportOf(a))
	}
	return true
}

func (c *cluster) concludeSurvey(medians map[*address]time.Duration) {
	s, now := &c.survey, clock()
	s.isRunning, s.pause = false, nextSurveyPause(s.pause)
	s.dueAt = now + s.pause
	if better := c.betterAddress(medians, now); better != nil {
		if c.current.distance() == unknownTime { // It is not ready.
			c.leave(false, 0, now)
		}
		c.use(better, now)
	}
	s.count++
}

// betterAddress returns nil if the client should stay.
func (c *cluster) betterAddress(medians map[*address]time.Duration, now instant) *address {
	current := c.current
	if current == nil {
		return nil
	}
	isUsable := func(a *address) bool {
		median, isMeasured := medians[a]
		return isMeasured && median != unknownTime && a.failure == nil && !c.isAvoided(a, now)
	}
	isNearer := func(a *address) bool { return isUsable(a) && isClearlyNearer(medians[a], current.distance()) }
	if nearer := c.pickNearest(isNearer); nearer != nil {
		return nearer
	}
	least, rank := shorter(current.distance(), c.leastDistance(isUsable)), c.rank(current.nodeKey())
	return c.pickNearest(func(a *address) bool {
		return isUsable(a) && spreads(c.survey.count, a.distance(), least, c.rank(a.nodeKey()) > rank)
	})
}
