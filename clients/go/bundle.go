package multiraft

import (
	"bufio"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

const (
	bundleType = "application/vnd.multiraft.bundle"
	// How long the end of the response may follow its last part.
	bundleEndGrace = time.Second
)

var bundleRequest = &request{method: http.MethodPost, target: "/v1/bundle", header: "Content-Type: " + bundleType + "\r\n"}

// bundle is one request that carries those of several attempts, its members. If it is lost, each of
// them is.
type bundle struct {
	carrier attempt // The request itself, which belongs to no call.
	pool    *pool
	members []*attempt
	awaited atomic.Int32 // The members that have neither a response nor been aborted.

	mutex  sync.Mutex
	packed []*attempt // The members that were sent, by their numbers.
}

func (p *pool) sendBundle(members []*attempt) {
	b, first := &bundle{pool: p, members: members}, members[0]
	c := &b.carrier
	c.route, c.request, c.id, c.credentials = first.route, bundleRequest, p.newID(), first.credentials
	c.load, c.startedAt = b, clock()
	b.awaited.Store(int32(len(members)))
	for _, a := range members {
		if !a.join(b) {
			b.leave()
		}
	}
	p.send(c)
}

// leave closes the connection once all members are aborted, which also stops the node's work.
func (b *bundle) leave() {
	if b.awaited.Add(-1) == 0 {
		b.carrier.abort(true)
	}
}

// pack builds the request. That happens only when it can be written, because a member that was
// aborted while the bundle was connecting must not be sent.
func (b *bundle) pack(c *connection) {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	size := 0
	b.packed = make([]*attempt, 0, len(b.members))
	for _, a := range b.members {
		if a.board(b, c, b.carrier.isReused.Load()) {
			b.packed, size = append(b.packed, a), size+a.bundledBytes()
		}
	}
	message := b.carrier.encodeHead(nil, size, size)
	for _, a := range b.packed {
		message = append(append(message, a.head[:a.commonAt]...), a.head[a.commonEnd:]...)
	}
	b.carrier.head = message
}

// receive passes each part of the response to its member as soon as it has arrived.
func (b *bundle) receive(c *connection, body io.Reader) (isComplete bool, err error) {
	b.mutex.Lock()
	packed := b.packed
	b.mutex.Unlock()
	b.carrier.to.bundler.noteSuccess()
	if c.parts == nil {
		c.parts = bufio.NewReader(nil)
	}
	c.parts.Reset(body)
	for range packed {
		if b.awaited.Load() == 0 {
			return false, nil
		}
		c.allowance = responseBytesMax
		number, part, err := readPart(c.parts)
		if err != nil {
			return false, err
		}
		if number >= len(packed) || packed[number] == nil {
			return false, errMalformedPart
		}
		part.bundleLines = b.carrier.lines
		b.deliver(packed[number], part)
		packed[number] = nil
	}
	_ = c.SetReadDeadline(time.Now().Add(bundleEndGrace))
	_, err = c.parts.ReadByte()
	_ = c.SetReadDeadline(time.Time{})
	return err == io.EOF, nil
}

func (b *bundle) deliver(a *attempt, part response) {
	if part.status == http.StatusRequestEntityTooLarge && !a.request.isWrite {
		if a.disembark(b) {
			b.awaited.Add(-1)
			b.pool.send(a)
		}
	} else if a.end() {
		b.awaited.Add(-1)
		a.response = part
		a.done <- a
	}
}

// finish decides about the members that have no response when the carrier has ended.
func (b *bundle) finish() {
	if b.awaited.Load() == 0 {
		return
	}
	c := &b.carrier
	c.to.bundler.noteFailure()
	isOurs := c.cause == nil && (!c.hasOtherID || c.acceptsOtherID)
	isRefused := isOurs && c.field("Multiraft-Served-By") != "" &&
		(c.status/100 == 4 || c.status == http.StatusServiceUnavailable)
	isForeign := isOurs && !isRefused && !c.isBundleResponse()
	if isForeign {
		c.to.bundler.noteForeignResponse()
	}
	for _, a := range b.members {
		switch {
		case isRefused, isForeign && !a.request.isWrite:
			// Nothing was written. Alone, each attempt gets the response that applies to it.
			if a.disembark(b) {
				b.pool.send(a)
			}
		case a.bundle.Load() == b && a.end():
			// It gets no headers, so that the response cannot be taken for its own.
			a.connection, a.status, a.hasOtherID, a.cause = c.connection, c.status, c.hasOtherID, c.cause
			a.done <- a
		}
	}
}

func (r *response) isBundleResponse() bool {
	return r.status == http.StatusOK && r.field("Content-Type") == bundleType && r.field("Multiraft-Served-By") != ""
}

func (a *attempt) bundledBytes() int { return len(a.head) - (a.commonEnd - a.commonAt) }

// join returns false if the attempt has been aborted.
func (a *attempt) join(b *bundle) bool {
	a.mutex.Lock()
	defer a.mutex.Unlock()
	if !a.isEnded {
		a.bundle.Store(b)
	}
	return !a.isEnded
}

// board marks a member as sent, unless it has ended or left.
func (a *attempt) board(b *bundle, c *connection, isReused bool) bool {
	a.mutex.Lock()
	defer a.mutex.Unlock()
	if a.isEnded || a.bundle.Load() != b {
		return false
	}
	a.connection, a.isSent = c, true
	a.isReused.Store(isReused)
	return true
}

// disembark prepares a member for being sent alone. It returns false if that has ended or left.
func (a *attempt) disembark(b *bundle) bool {
	a.mutex.Lock()
	defer a.mutex.Unlock()
	if a.isEnded || !a.bundle.CompareAndSwap(b, nil) {
		return false
	}
	a.connection, a.isSent = nil, false
	a.isReused.Store(false)
	a.progressAt.Store(int64(clock()))
	return true
}
