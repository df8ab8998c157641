package multiraft

import (
	"context"
	"errors"
	"sync/atomic"
)

// iterator hands the events of a watcher or a feed to the application.
type iterator struct {
	ctx      context.Context // It ends with the iteration.
	cancel   context.CancelFunc
	isClosed atomic.Bool
	caller   *caller
	// step may return without an event. After ErrUnavailable, it continues at the same place.
	step func() (event Event, hasEvent bool, err error)

	// While pending is not nil, a goroutine owns upcoming and the state of step. It then closes pending.
	pending           chan struct{}
	upcoming, current iteration
}

type iteration struct {
	event    Event
	err      error
	hasEnded bool
}

func (i *iterator) begin(ctx context.Context, c *caller, step func() (Event, bool, error)) {
	i.ctx, i.cancel = context.WithCancel(ctx)
	i.caller, i.step = c, step
}

// Next waits for the next event. After it has returned false, check Err.
func (i *iterator) Next() bool {
	if i.pending != nil {
		<-i.pending
		i.current, i.pending = i.upcoming, nil
	} else if !i.current.hasEnded {
		i.current = i.advance()
	}
	return !i.current.hasEnded
}

// Ready returns a channel that is closed once Next will not block. Use it in a select statement to
// limit the wait for an event. If the wait is given up, no event is lost.
func (i *iterator) Ready() <-chan struct{} {
	if i.pending == nil {
		pending := make(chan struct{})
		i.pending, i.upcoming = pending, i.current
		fetch := func() {
			defer close(pending)
			if !i.upcoming.hasEnded {
				i.upcoming = i.advance()
			}
		}
		if !i.caller.spawn(fetch) {
			fetch() // The client is closed, so this does not block.
		}
	}
	return i.pending
}

// Event returns the current event.
func (i *iterator) Event() Event { return i.current.event }

// Err returns the error that has ended the iteration, or nil if Close has ended it.
func (i *iterator) Err() error { return i.current.err }

func (i *iterator) close() {
	i.isClosed.Store(true)
	i.cancel()
}

// advance waits for the next event or for the end of the iteration.
func (i *iterator) advance() iteration {
	for {
		if err := i.caller.interruption(i.ctx); err != nil {
			return i.end(err)
		}
		switch event, hasEvent, err := i.step(); {
		case hasEvent:
			return iteration{event: event}
		case errors.Is(err, ErrUnavailable):
			i.caller.sleep(i.ctx, pauseMin)
		case err != nil:
			return i.end(err)
		}
	}
}

func (i *iterator) end(err error) iteration {
	if i.cancel(); i.isClosed.Load() {
		err = nil
	}
	return iteration{err: err, hasEnded: true}
}
