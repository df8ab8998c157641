package multiraft

import (
	"errors"
	"fmt"
	"time"
)

const (
	voteTime = 250 * time.Millisecond
	// Each given address must report the new cluster this often, over this time.
	replacementReports = 5
	replacementTime    = 2 * time.Second
)

// An epoch numbers the clusters that a client has used, from 1 up. ETags, page tokens and positions
// have a meaning only within their epoch.
type epoch uint64

var errReplaced = errors.New("the cluster has been replaced")

// identity is the cluster that a client uses.
type identity struct {
	id            string // Empty as long as the nodes have no cluster yet.
	isNamed       bool   // The application has given the id.
	isChosen      bool
	firstReportAt instant
	confirmedAt   instant // When a response has last named the id.
}

// report is what the last successful probe of an address has found.
type report struct {
	id         string
	timeMillis int64
	at         time.Time

	// The reports of this other cluster in a row, since ours was last confirmed.
	count int
	since instant
}

func (a *address) hasVote() bool { return a.failure == nil && !a.report.at.IsZero() }

// hasLeft returns false for the epoch 0. It needs no mutex.
func (c *cluster) hasLeft(e epoch) bool { return e != 0 && uint64(e) != c.epoch.Load() }

// accepts reports whether a response that names this cluster, or none, may be used.
func (c *cluster) accepts(id string, now instant) bool {
	if id != "" && id == c.id {
		c.confirmedAt = now
	}
	return id == "" || c.id == "" || id == c.id
}

func (c *cluster) wrongCluster(a *address, id string) *Error {
	return unavailable("wrong_cluster", fmt.Sprintf(
		"%v belongs to the cluster %s, but this client uses %s; check the endpoints and the cluster id", a, id, c.id))
}

func replacedError() *Error {
	return &Error{Kind: ErrUnavailable, Code: "wrong_cluster", cause: errReplaced,
		Detail: "another cluster has replaced the one in which this operation began; check its data before you continue"}
}

func (c *cluster) noteReport(a *address, r report) {
	now := clock()
	r.count, r.since = 1, now
	if r.id == a.report.id && a.report.since > c.confirmedAt {
		r.count, r.since = a.report.count+1, a.report.since
	}
	if a.report = r; c.isChosen {
		if c.verify(a, now); a.failure != nil && c.isReplacedBy(r.id) {
			c.follow(r.id, now)
		}
		return
	}
	if a.failure = nil; c.firstReportAt == 0 {
		c.firstReportAt = now
		time.AfterFunc(voteTime, func() {
			c.mutex.Lock()
			defer c.mutex.Unlock()
			c.wakeCalls()
		})
	}
	c.holdVote(now)
}

// verify makes an address up or down, according to its report.
func (c *cluster) verify(a *address, now instant) {
	if c.accepts(a.report.id, now) {
		c.time.update(a.report.timeMillis, a.report.at)
		c.markUp(a)
	} else {
		c.markDown(a, c.wrongCluster(a, a.report.id))
	}
}

// holdVote chooses the first cluster, unless further reports could change the result.
func (c *cluster) holdVote(now instant) {
	if c.isChosen {
		return
	}
	votes, voters, isComplete := map[string]int{}, len(c.addresses), true
	for _, e := range c.given {
		if n := c.names[e.host]; len(n.ips) == 0 {
			voters++
			isComplete = isComplete && n.err != nil
		}
	}
	for _, a := range c.addresses {
		if a.hasVote() {
			votes[a.report.id]++
		}
		isComplete = isComplete && (a.hasVote() || a.failure != nil)
	}
	id, most := "", 0
	for _, a := range c.addresses {
		if a.hasVote() && votes[a.report.id] > most {
			id, most = a.report.id, votes[a.report.id]
		}
	}
	if most > 0 && (2*most > voters || isComplete || now >= c.firstReportAt+voteTime) {
		c.id, c.isChosen = id, true
		c.verifyAll((*address).hasVote, now)
	}
}

// verifyAll verifies the matching addresses, and makes the nearest of those that pass the current.
func (c *cluster) verifyAll(matches func(*address) bool, now instant) {
	for _, a := range c.addresses {
		if matches(a) {
			c.verify(a, now)
		}
	}
	c.use(c.pickNearest(func(a *address) bool { return a.hasVote() && a.report.id == c.id }), now)
}

// isReplacedBy reports whether all given endpoints have led to this other cluster for long enough.
func (c *cluster) isReplacedBy(id string) bool {
	agreeing := map[endpoint]bool{}
	for _, a := range c.addresses {
		r := &a.report
		switch {
		case !a.isGiven:
		case r.id == id && r.since > c.confirmedAt && r.count >= replacementReports && a.servedAt-r.since >= replacementTime:
			agreeing[a.endpoint] = true
		case r.at.IsZero() && a.failure != nil:
			// A name may have an address at which no node has ever responded, such as ::1 for localhost.
		default:
			return false
		}
	}
	return !c.isNamed && len(agreeing) == len(c.given)
}

func (c *cluster) follow(id string, now instant) {
	c.epoch.Add(1)
	c.id, c.time, c.learned, c.nextDiscovery = id, clusterTime{}, nil, 0
	c.departures = nil
	c.listAddresses()
	c.verifyAll(func(a *address) bool { return a.report.id == id }, now)
}
