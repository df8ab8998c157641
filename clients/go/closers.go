package multiraft

import "sync"

// closerSet holds what must be closed together with the client.
type closerSet struct {
	mutex    sync.Mutex
	closers  map[any]func() error
	isClosed bool
}

// add returns false if the set is already closed.
func (s *closerSet) add(key any, closer func() error) bool {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if s.isClosed {
		return false
	}
	if s.closers == nil {
		s.closers = map[any]func() error{}
	}
	s.closers[key] = closer
	return true
}

func (s *closerSet) remove(key any) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	delete(s.closers, key)
}

// closeAll runs the closers concurrently, because each may wait for the network.
func (s *closerSet) closeAll() (err error) {
	s.mutex.Lock()
	closers := s.closers
	s.closers, s.isClosed = nil, true
	s.mutex.Unlock()
	results := make(chan error)
	for _, closer := range closers {
		go func(closer func() error) { results <- closer() }(closer)
	}
	for range closers {
		if result := <-results; result != nil {
			err = result
		}
	}
	return err
}
