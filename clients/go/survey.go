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

// survey schedules the measurements that move the client to an address that is clearly nearer.
// Their failures mark no address as down.
type survey struct {
	isRunning bool
	pause     time.Duration // 0 until the client has chosen an address.
	dueAt     instant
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

// pickNearest returns a random one of the matching addresses that are equally near, or nil.
func (c *cluster) pickNearest(matches func(*address) bool) *address {
	least := unknownTime
	for _, a := range c.addresses {
		if matches(a) {
			least = shorter(least, a.distance())
		}
	}
	return c.pick(func(a *address) bool { return matches(a) && a.distance() <= least+equalTime })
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
	hasProxy := c.pick(func(a *address) bool { return a.isGiven && a.isProxy }) != nil
	chosen := map[*address]bool{c.current: true}
	for len(chosen) < probedAddressesMax {
		a := c.pick(func(a *address) bool { return !chosen[a] && (a.isGiven || !hasProxy) })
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
	nearer := c.pickNearest(func(a *address) bool {
		median, isMeasured := medians[a]
		return isMeasured && a.failure == nil && c.current != nil && isClearlyNearer(median, c.current.distance())
	})
	if nearer != nil {
		c.current = nearer
	}
}
