package multiraft

import (
	"context"
	"sync"
	"time"
)

// lifetime is a context that ends when the client is closed. It owns the client's goroutines.
type lifetime struct {
	context.Context
	cancel     context.CancelFunc
	mutex      sync.Mutex // Orders the start of each goroutine and the end of the context.
	goroutines sync.WaitGroup
}

func newLifetime() *lifetime {
	l := &lifetime{}
	l.Context, l.cancel = context.WithCancel(context.Background())
	return l
}

// spawn runs a task that returns soon after the lifetime has ended. If the lifetime has already
// ended, it returns false instead.
func (l *lifetime) spawn(task func()) bool {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	if l.Err() != nil {
		return false
	}
	l.goroutines.Add(1)
	go func() {
		defer l.goroutines.Done()
		task()
	}()
	return true
}

func (l *lifetime) end() {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	l.cancel()
}

// interruption returns an error if the client is closed or the context has ended.
func (l *lifetime) interruption(ctx context.Context) *Error {
	select {
	case <-l.Done():
		return closedError()
	default:
	}
	if err := ctx.Err(); err != nil {
		return &Error{Kind: ErrUnavailable, Code: "cancelled", Detail: err.Error(), cause: err}
	}
	return nil
}

func (l *lifetime) sleep(ctx context.Context, duration time.Duration) *Error {
	timer := time.NewTimer(duration)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	case <-l.Done():
	}
	return l.interruption(ctx)
}
