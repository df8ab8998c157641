package multiraft

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// Uploads share these bytes until the peer has acknowledged them. The largest weight is lower
	// than the largest value, because one connection alone does not fill a long link.
	uploadBytesMax  = 4 << 20
	uploadWeightMax = 512 << 10
	// An upload that makes no progress for this long lets the next one start.
	uploadStallTime = 2 * time.Second
)

// admission limits the work that a client has in progress.
type admission struct {
	slots, spareSlots, uploads gate
	uploadedAt                 atomic.Int64 // The instant at which any upload has last made progress.

	mutex sync.Mutex
	lanes map[string]*lane
}

// lane holds the retries to one group or range, so that they take nothing from other calls.
type lane struct {
	gate
	name  string
	users int // The mutex of the admission guards it.
}

// ticket is what one call holds. The call releases it whenever it has no attempt open.
type ticket struct {
	*admission
	lane         *lane // Nil until a node has returned 503 or 504.
	slot, upload permit
	isAdmitted   bool
}

func newAdmission() *admission {
	return &admission{slots: gate{free: slotsMax}, spareSlots: gate{free: spareSlotsMax},
		uploads: gate{free: uploadBytesMax}, lanes: map[string]*lane{}}
}

// admit waits until the request may be sent. It returns false if the call ends first.
func (t *ticket) admit(ctx context.Context, r *request, deadline instant) bool {
	// In this order, a call never holds something while it waits for a gate that fewer calls need.
	ok := true
	if t.lane != nil && !r.needsNoSlot {
		t.slot, ok = t.lane.take(ctx, 1, deadline)
	}
	if weight := len(r.body); ok && r.isUpload() {
		if weight > uploadWeightMax {
			weight = uploadWeightMax
		}
		t.upload, ok = t.uploads.take(ctx, weight, deadline)
	}
	if ok && t.lane == nil && !r.needsNoSlot {
		t.slot, ok = t.slots.take(ctx, 1, deadline)
	}
	t.isAdmitted = ok
	return ok
}

// releaseUnused gives back what the call's oldest attempt no longer needs.
func (t *ticket) releaseUnused(a *attempt, now instant) {
	silent := now - a.progress()
	if !a.isUploading || silent >= uploadStallTime {
		t.upload.release()
	}
	isStuck := silent >= slotTime(a.to.usual()) && a.wasSent()
	if t.slot.gate != &t.slots || !isStuck {
		return
	}
	if spare, ok := t.spareSlots.tryTake(1); ok {
		t.slot.release()
		t.slot = spare
	}
}

func (t *ticket) release() {
	t.slot.release()
	t.upload.release()
	t.isAdmitted = false
}

// pauseLaneSlot delays the release of a lane's slot, whose attempt has been rejected.
func (t *ticket) pauseLaneSlot(sentAt instant) {
	if slot := t.slot; t.lane != nil && slot.gate == &t.lane.gate {
		t.slot = permit{}
		time.AfterFunc(sentAt+laneSlotTime-clock(), slot.release)
	}
}

// joinLane moves the call to the lane that a response names.
func (t *ticket) joinLane(r *response) {
	rangeID, _, _ := strings.Cut(r.field("Multiraft-Range"), ";")
	name := "range " + rangeID
	if rangeID == "" {
		name = "group " + r.field("Multiraft-Group")
	}
	if t.lane != nil && t.lane.name == name {
		return
	}
	t.leaveLane()
	t.mutex.Lock()
	defer t.mutex.Unlock()
	if t.lanes[name] == nil {
		t.lanes[name] = &lane{gate: gate{free: laneSlotsMax}, name: name}
	}
	t.lane = t.lanes[name]
	t.lane.users++
}

func (t *ticket) leaveLane() {
	if t.lane == nil {
		return
	}
	t.mutex.Lock()
	defer t.mutex.Unlock()
	if t.lane.users--; t.lane.users == 0 {
		delete(t.lanes, t.lane.name)
	}
	t.lane = nil
}
