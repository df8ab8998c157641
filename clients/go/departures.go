package multiraft

import (
	"hash/maphash"
	"time"
)

// departure says why the client has last left a node, and for how long it avoids all its addresses.
type departure struct {
	avoidance
	until      instant
	returnedAt instant // 0 until the client uses the node again.
}

func (d departure) used(now instant) time.Duration {
	if d.returnedAt == 0 {
		return 0
	}
	return now - d.returnedAt
}

// nodeKey is the same for all addresses of a node. A proxy counts as a node of its own.
func (a *address) nodeKey() string {
	if a.node == "" || a.isProxy {
		return a.socketAddress
	}
	return a.node
}

// rank is random, differs between clients, and never changes.
func (c *cluster) rank(nodeKey string) uint64 { return maphash.String(c.seed, nodeKey) }

// use makes the address the current one. It may be nil.
func (c *cluster) use(a *address, now instant) {
	if c.current, c.usedSince = a, now; a == nil {
		return
	}
	if d, wasLeft := c.departures[a.nodeKey()]; wasLeft && d.returnedAt == 0 {
		d.returnedAt = now
		c.departures[a.nodeKey()] = d
	}
}

// leave gives up the current address.
func (c *cluster) leave(isSilent bool, waited time.Duration, now instant) {
	key := c.current.nodeKey()
	last := c.departures[key]
	next := onLeaving(leaving{isSilent: isSilent, waited: waited, lastPause: last.pause, isAvoided: now < last.until,
		used: last.used(now)})
	kept := map[string]departure{}
	for _, a := range c.addresses {
		if d, wasLeft := c.departures[a.nodeKey()]; wasLeft {
			kept[a.nodeKey()] = d
		}
	}
	kept[key] = departure{avoidance: next, until: now + next.pause}
	c.departures, c.current = kept, nil
	c.survey.hasten(next.pause, now)
}

func (c *cluster) isAvoided(a *address, now instant) bool {
	return now < c.departures[a.nodeKey()].until
}

// hasStalled reports whether the node was left for a stall, has not passed its trial since, and has
// an alternative.
func (c *cluster) hasStalled(a *address, now instant) bool {
	d := c.departures[a.nodeKey()]
	return d.hasStalled && d.used(now) < trialTime && c.pick(func(other *address) bool {
		return other.node != "" && other.failure == nil && other.nodeKey() != a.nodeKey()
	}) != nil
}
