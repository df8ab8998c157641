package multiraft

import (
	"context"
	"sync/atomic"
	"time"
)

// Timers stand still while the machine is suspended, so a lease reads the clock this often.
const leaseCheckInterval = 500 * time.Millisecond

// lease is a context that ends when its last renewal is too old. Done and Err read the clock, so
// they are right even if the process has just been thawed and no timer has fired yet.
type lease struct {
	context.Context
	end       context.CancelFunc
	duration  time.Duration
	renewedAt atomic.Pointer[time.Time]
}

func newLease(duration time.Duration) *lease {
	l := &lease{duration: duration}
	l.Context, l.end = context.WithCancel(context.Background())
	return l
}

// age errs on the high side. The monotonic clock omits a suspend, and the wall clock can be set back.
func age(t time.Time) time.Duration { return longer(time.Since(t), wallSince(t)) }

// start must precede all other methods except end.
func (l *lease) start(at time.Time) { l.renewedAt.Store(&at) }

// extend has no effect if the time is already up.
func (l *lease) extend(at time.Time) {
	if l.left() > 0 {
		l.start(at)
	}
}

// left returns the remaining time, and ends the lease if there is none.
func (l *lease) left() time.Duration {
	left := l.duration - age(*l.renewedAt.Load())
	if left <= 0 {
		l.end()
	}
	return left
}

func (l *lease) Done() <-chan struct{} {
	l.left()
	return l.Context.Done()
}

func (l *lease) Err() error {
	l.left()
	return l.Context.Err()
}

// awaitEnd wakes those who wait for the end. It does no I/O, so nothing can delay it.
func (l *lease) awaitEnd() {
	for l.Err() == nil {
		timer := time.NewTimer(shorter(l.left(), leaseCheckInterval))
		select {
		case <-timer.C:
		case <-l.Done():
			timer.Stop()
		}
	}
}
