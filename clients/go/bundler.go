package multiraft

import (
	"bytes"
	"runtime"
	"sync"
	"time"
)

const (
	bundleRequestsMax = 64
	bundleBytesMax    = 64 << 10
	// A node returns 413 in a bundle for a read with a larger value. After each such value some reads
	// are sent alone, so that few are executed twice.
	bundledReadBytesMax = 16 << 10
	readsAlonePerValue  = 8
	readsAloneMax       = 256
	bundlePauseMin      = time.Second
	bundlePauseMax      = time.Minute
)

// bundler decides which attempts to one address travel together. clients/README.md has the rules.
type bundler struct {
	mutex        sync.Mutex
	isOffered    bool // The last probe has found a node that accepts bundles.
	isPassing    bool // A node has accepted a bundle, and no proxy has responded to one since.
	isBlocked    bool // A proxy has responded to a bundle at some time.
	openAttempts int
	readsAlone   int
	failures     int // In a row.
	pausedUntil  instant
	waiting      []*attempt
	isFlushing   bool
}

// fitsBundle refuses a write without a time. It could not be retried, so the loss of a bundle would
// end its call.
func fitsBundle(a *attempt, extra []byte) bool {
	return a.request.mayBeBundled && !a.needsNewConnection && a.isSmall() &&
		(!a.request.isWrite || bytes.Contains(extra, []byte("Idempotency-Time:")))
}

// enter counts an attempt until leave. It returns false if the caller must send the attempt alone.
func (b *bundler) enter(p *pool, a *attempt) bool {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	if b.openAttempts++; b.openAttempts == 1 || !b.isOffered || a.startedAt < b.pausedUntil {
		return false
	}
	// A proxy's refusal would leave a write in doubt, so only reads find out whether it refuses.
	if a.request.isWrite && !b.isPassing && (a.isProxy || b.isBlocked) {
		return false
	}
	if !a.request.isWrite && b.readsAlone > 0 {
		b.readsAlone--
		return false
	}
	if b.waiting = append(b.waiting, a); !b.isFlushing {
		b.isFlushing = p.life.spawn(func() { b.flush(p) })
	}
	return true
}

func (b *bundler) leave() {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	b.openAttempts--
}

// flush sends the waiting attempts until there are none.
func (b *bundler) flush(p *pool) {
	for {
		// Goroutines that are ready to run may be about to start attempts too.
		runtime.Gosched()
		waiting := b.takeWaiting()
		if len(waiting) == 0 {
			return
		}
		for len(waiting) > 0 {
			count := countCompatible(waiting)
			if count == 1 {
				p.send(waiting[0])
			} else {
				p.sendBundle(waiting[:count])
			}
			waiting = waiting[count:]
		}
	}
}

func (b *bundler) takeWaiting() (waiting []*attempt) {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	waiting, b.waiting = b.waiting, nil
	b.isFlushing = len(waiting) > 0
	return waiting
}

// countCompatible returns how many of the first attempts fit into one bundle.
func countCompatible(attempts []*attempt) int {
	first, size := attempts[0], 0
	for i, a := range attempts {
		size += a.bundledBytes()
		if i == bundleRequestsMax || size > bundleBytesMax || a.credentials != first.credentials ||
			a.clusterID != first.clusterID || a.acceptsOtherID != first.acceptsOtherID {
			return i
		}
	}
	return len(attempts)
}

// learn takes note of the complete response to an attempt that was sent alone.
func (b *bundler) learn(a *attempt) {
	isLivez := a.request.target == "/livez" && a.status == 200
	if !isLivez && (!a.fitsBundle || len(a.body) <= bundledReadBytesMax) {
		return
	}
	b.mutex.Lock()
	defer b.mutex.Unlock()
	if isLivez {
		b.isOffered = a.field("Multiraft-Bundles") == "true"
	} else if b.readsAlone < readsAloneMax {
		b.readsAlone += readsAlonePerValue
	}
}

func (b *bundler) noteSuccess() {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	b.failures, b.isPassing = 0, true
}

func (b *bundler) noteForeignResponse() {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	b.isPassing, b.isBlocked = false, true
}

// noteFailure sends the retries alone, because a proxy may be unable to pass bundles.
func (b *bundler) noteFailure() {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	if now := clock(); now >= b.pausedUntil {
		b.pausedUntil = now + doubled(bundlePauseMin, b.failures, bundlePauseMax)
		b.failures++
	}
}
