package multiraft

import (
	"sync"
	"time"
)

const (
	// The current endpoint is checked, and the list of nodes is read, again after this time.
	refreshInterval = time.Minute
	// Suspect endpoints are tried again after this many failures in a row.
	failuresBeforeSuspects = 3
	learnedEndpointsMax    = 8
)

type endpoint struct {
	address   string
	clusterID string // Of the cluster that has named this endpoint. Empty if the user gave it.

	// The mutex of the cluster guards these fields.
	checkedAt, failedAt time.Time
	isSuspect           bool // It has timed out or failed its check, so trying it may be slow.
}

// cluster is what a client knows about its cluster: the endpoints and the time. All calls use the
// same endpoint until it fails, so that only the calls in progress wait for a frozen node.
type cluster struct {
	given []*endpoint

	mutex         sync.Mutex
	all           []*endpoint // The given endpoints, followed by the learned ones.
	current       *endpoint
	failures      int
	wasReached    bool
	nextDiscovery time.Time
	timeMillis    int64
	timeLearnedAt time.Time
}

func newCluster(addresses []string) *cluster {
	c := &cluster{}
	for _, address := range addresses {
		if find(c.given, address) == nil {
			c.given = append(c.given, &endpoint{address: address})
		}
	}
	c.all, c.current = c.given, c.given[0]
	return c
}

func find(endpoints []*endpoint, address string) *endpoint {
	for _, e := range endpoints {
		if e.address == address {
			return e
		}
	}
	return nil
}

func (c *cluster) pick() (e *endpoint, needsCheck bool) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	return c.current, time.Since(c.current.checkedAt).Abs() > refreshInterval
}

// noteCheck records that a node of the cluster has responded, and the time that it named, or 0.
func (c *cluster) noteCheck(e *endpoint, timeMillis int64) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	// The check ages by the wall clock, because the monotonic clock stops during a suspend.
	e.checkedAt, e.isSuspect, c.wasReached = time.Now().Round(0), false, true
	c.setTime(timeMillis)
}

func (c *cluster) noteResponse(timeMillis int64) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	c.failures = 0
	c.setTime(timeMillis)
}

func (c *cluster) setTime(timeMillis int64) {
	if timeMillis > 0 {
		c.timeMillis, c.timeLearnedAt = timeMillis, time.Now()
	}
}

// now returns the cluster's time in milliseconds, or 0 below cluster version 4.
func (c *cluster) now() int64 {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if c.timeMillis == 0 {
		return 0
	}
	return c.timeMillis + time.Since(c.timeLearnedAt).Milliseconds()
}

func (c *cluster) isUnreached() bool {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	return !c.wasReached
}

// noteFailure moves on to the endpoint whose last failure is the oldest.
func (c *cluster) noteFailure(e *endpoint, hasTimedOut bool) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if e != c.current {
		return // Another call has already moved on.
	}
	hasFailedCheck := e.checkedAt.IsZero()
	e.checkedAt, e.failedAt, e.isSuspect = time.Time{}, time.Now(), hasTimedOut || hasFailedCheck
	c.failures++
	var candidates []*endpoint
	for _, other := range c.all {
		if !other.isSuspect || c.failures >= failuresBeforeSuspects {
			candidates = append(candidates, other)
		}
	}
	// If one learned endpoint is out of reach, as behind NAT, the others probably are too.
	if candidates == nil || (e.clusterID != "" && hasFailedCheck) {
		candidates = c.given
	}
	c.current = candidates[0]
	for _, other := range candidates {
		if other.failedAt.Before(c.current.failedAt) {
			c.current = other
		}
	}
}

// claimDiscovery returns true for one caller when the list of nodes is due.
func (c *cluster) claimDiscovery() bool {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if time.Until(c.nextDiscovery) > 0 {
		return false
	}
	c.nextDiscovery = time.Now().Add(5 * time.Second) // This holds if the discovery fails.
	return true
}

// learn replaces the learned endpoints.
func (c *cluster) learn(clusterID string, addresses []string, validity time.Duration) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	all := append([]*endpoint(nil), c.given...)
	for _, address := range addresses {
		if find(all, address) != nil || len(all) == len(c.given)+learnedEndpointsMax {
			continue
		}
		e := find(c.all, address)
		if e == nil || e.clusterID != clusterID {
			e = &endpoint{address: address, clusterID: clusterID}
		}
		all = append(all, e)
	}
	c.all, c.nextDiscovery = all, time.Now().Add(validity)
}
