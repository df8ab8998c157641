package multiraft

import (
	"context"
	"errors"
	"strconv"
	"time"
)

const (
	reserveFromConflict    = 2
	reserveAllFromConflict = 16
	reservePartFromStreak  = 3
	reservationMargin      = 50 * time.Millisecond
	reservationMax         = 2 * time.Second
)

// contention decides what a transaction does between a conflict and its next run. It serves one
// call of Transact with one cluster. clients/README.md has the rule.
type contention struct {
	keyspace  *Keyspace // It is pinned.
	beganAt   instant
	refreshed refreshed // For the next run.

	// The reservation that may be held, so that it has to be ended. The id is empty if there is none.
	reservationID string
	reserved      []selector

	conflicts, reservedConflicts int
	previous, history            footprint
	streak                       int // So many of the latest runs have had stable keys.
}

// readWait is how long a run has waited for one request, and what that request has read.
type readWait struct {
	time time.Duration
	keys []string
	scan *scanned
}

// afterConflict prepares the next run, and reports whether it can start without a pause. A
// failed refresh is an error only if the cluster needs an upgrade.
func (c *contention) afterConflict(ctx context.Context, lost *Txn) (bool, error) {
	if c.keyspace.group != "" {
		return false, nil // Only the sharded keyspace has refreshes.
	}
	if c.conflicts++; c.refreshed.isReserved {
		c.reservedConflicts++
	}
	c.refreshed = refreshed{}
	c.release()
	hasWrites := lost.writeCount > 0
	shouldReserve := c.conflicts >= reserveFromConflict
	selectors := c.choose(lost.footprint(), hasWrites, shouldReserve)
	if len(selectors) == 0 {
		return false, nil
	}
	var reserve *jsonReserve
	if shouldReserve {
		c.reservationID, c.reserved = strconv.FormatUint(randomUint64()>>1|1, 10), selectors
		reserve = &jsonReserve{c.reservationID, c.reservationTime(lost).Milliseconds(), (clock() - c.beganAt).Milliseconds()}
	}
	result, err := c.keyspace.refresh(ctx, selectors, !hasWrites, reserve)
	if err != nil {
		c.release()
		if failure := (*Error)(nil); errors.As(err, &failure) && failure.Code == "upgrade_needed" {
			return false, err
		}
		return false, nil
	}
	if !result.isReserved {
		c.reservationID = ""
	}
	isReady := result.isReserved || c.conflicts < reserveFromConflict
	// A consistent result ends a run without writes, however much it has aged in the pause.
	if isReady || (result.isConsistent && !hasWrites) {
		c.refreshed = *result
	}
	return isReady, nil
}

func (c *contention) choose(used footprint, hasWrites, shouldReserve bool) []selector {
	previous := c.previous
	if c.previous, c.history = used, c.history.joined(used); !c.history.fitsARefresh() {
		c.history = used
	}
	switch {
	case !shouldReserve:
		return used.reads().selectors(footprint{})
	case !hasWrites:
		return c.history.reads().selectors(footprint{})
	case c.conflicts >= reserveAllFromConflict:
		return c.history.selectors(footprint{})
	}
	stable := used.sharedWith(previous)
	selectors := stable.selectors(c.history)
	if c.streak++; len(selectors) == 0 {
		c.streak = 0
	}
	// A function that picks its keys at random repeats some by chance, which is no pattern.
	isSame := len(stable.reads().selectors(footprint{})) == len(used.reads().selectors(footprint{}))
	if isSame || c.streak >= reservePartFromStreak {
		return selectors
	}
	return nil
}

func (c *contention) reservationTime(lost *Txn) time.Duration {
	needed, supplied := lost.functionTime, union(c.reserved)
	for _, wait := range lost.waits {
		isSupplied := wait.scan == nil || supplied.containsAll(wait.scan.selector)
		for _, key := range wait.keys {
			isSupplied = isSupplied && supplied.containsAll(keySelector(key, useRead))
		}
		if isSupplied {
			needed -= wait.time
		}
	}
	return doubled(2*longer(needed, 0)+reservationMargin, c.reservedConflicts, reservationMax)
}

// afterCommit notes that a write has ended the reservation in the ranges that it has reached.
func (c *contention) afterCommit(t *Txn) {
	if c.reservationID != "" && t.writeCount > 0 && t.footprint().cover().containsAll(c.reserved...) {
		c.reservationID = ""
	}
}

func (c *contention) release() {
	if id := c.reservationID; id != "" {
		c.reservationID = ""
		c.keyspace.releaseReservation(id, c.reserved)
	}
}
