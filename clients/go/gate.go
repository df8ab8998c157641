package multiraft

import (
	"container/list"
	"context"
	"sync"
)

// gate is a weighted semaphore that serves its waiters in order.
type gate struct {
	mutex   sync.Mutex
	free    int
	waiters list.List
}

type waiter struct {
	weight  int
	granted chan struct{}
}

// permit is what a call has taken from a gate. The zero value holds nothing.
type permit struct {
	gate   *gate
	weight int
}

// tryTake returns false if the caller would have to wait.
func (g *gate) tryTake(weight int) (permit, bool) {
	g.mutex.Lock()
	defer g.mutex.Unlock()
	return g.takeIfFree(weight)
}

// takeIfFree needs the mutex.
func (g *gate) takeIfFree(weight int) (permit, bool) {
	if g.waiters.Len() > 0 || g.free < weight {
		return permit{}, false
	}
	g.free -= weight
	return permit{g, weight}, true
}

// take returns false if the context ends or the deadline passes first. Closing the client needs no
// case here, because it ends the calls that hold the permits.
func (g *gate) take(ctx context.Context, weight int, deadline instant) (permit, bool) {
	g.mutex.Lock()
	if taken, ok := g.takeIfFree(weight); ok {
		g.mutex.Unlock()
		return taken, true
	}
	granted := make(chan struct{})
	place := g.waiters.PushBack(waiter{weight, granted})
	g.mutex.Unlock()

	ctx, cancel := context.WithTimeout(ctx, deadline-clock())
	defer cancel()
	select {
	case <-granted:
		return permit{g, weight}, true
	case <-ctx.Done():
	}
	g.mutex.Lock()
	defer g.mutex.Unlock()
	select {
	case <-granted:
		g.free += weight
	default:
		g.waiters.Remove(place)
	}
	g.serveWaiters()
	return permit{}, false
}

func (g *gate) serveWaiters() {
	for g.waiters.Len() > 0 && g.waiters.Front().Value.(waiter).weight <= g.free {
		first := g.waiters.Remove(g.waiters.Front()).(waiter)
		g.free -= first.weight
		close(first.granted)
	}
}

// release may be called again.
func (p *permit) release() {
	if g := p.gate; g != nil {
		g.mutex.Lock()
		defer g.mutex.Unlock()
		p.gate = nil
		g.free += p.weight
		g.serveWaiters()
	}
}
