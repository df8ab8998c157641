package multiraft

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"sync"
	"time"
)

const (
	sharePartsMax       = 1024
	sharePrefixBytesMax = keyBytesMax - 40 // The key of a worker is that much longer.
	shareRound          = time.Second
)

// Share iterates over the parts that a worker gets. Only its method Close is safe for concurrent use.
type Share struct {
	ctx         context.Context
	cancel      context.CancelFunc
	keyspace    *Keyspace
	prefix, key string
	parts       int
	ttl         time.Duration

	mutex       sync.Mutex // Next holds it, so that Close can wait for its end.
	held        []*Lock    // The newest is the last.
	free        []int
	quota       int
	roundAt     instant
	announceAt  instant
	mayBeListed bool
	hasJoined   bool

	part int
	lock *Lock
	err  error
}

// Share divides the numbers below parts evenly among the workers that use this prefix. Keep calling Next,
// and do the work of each part in another goroutine. When its lock is lost, stop, and unlock it.
// If a worker dies, its parts become free after ttl, which must be 3 seconds to 24 hours.
// The iteration continues until ctx ends or the share is closed. The caller must close it.
func (k *Keyspace) Share(ctx context.Context, prefix string, parts int, ttl time.Duration) (*Share, error) {
	switch {
	case prefix == "" || len(prefix) > sharePrefixBytesMax:
		return nil, invalid("the prefix of a share must have 1 to %d bytes, not %d", sharePrefixBytesMax, len(prefix))
	case parts < 1 || parts > sharePartsMax:
		return nil, invalid("a share must have 1 to %d parts, not %d", sharePartsMax, parts)
	case ttl < lockTTLMin || ttl > lockTTLMax:
		return nil, invalid("the ttl of a share must be 3 to 86400 seconds, not %v", ttl)
	}
	s := &Share{keyspace: k, prefix: prefix, key: prefix + "workers/" + randomID(), parts: parts, ttl: ttl}
	s.ctx, s.cancel = context.WithCancel(ctx)
	if !k.closers.add(s, func() error { s.Close(); return nil }) {
		s.cancel()
		return nil, closedError()
	}
	return s, nil
}

// Next waits until the worker holds another part. After it has returned false, the locks are lost; check Err.
func (s *Share) Next() bool {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	for s.ctx.Err() == nil && s.err == nil {
		hasPart, err := s.advance()
		if hasPart {
			return true
		}
		// A failure of the first round is reported, so that no wrong endpoint is waited for.
		isTemporary := s.hasJoined && (errors.Is(err, ErrUnavailable) || errors.Is(err, ErrOutcomeUnknown))
		if err != nil && !isTemporary && s.ctx.Err() == nil {
			s.err = err
			break
		}
		if err != nil {
			s.free, s.roundAt = nil, clock()+shareRound
		}
		if s.keyspace.caller.sleep(s.ctx, s.roundAt-clock()) != nil {
			break
		}
	}
	s.leave()
	return false
}

// Part returns the number and the held lock of the part that Next has got.
func (s *Share) Part() (int, *Lock) { return s.part, s.lock }

// Err returns the error that has ended the iteration. It is nil after Close, and after the end of the context.
func (s *Share) Err() error { return s.err }

// Close ends the iteration, also for a goroutine that waits in Next, and makes the locks lost.
func (s *Share) Close() {
	s.cancel()
	s.mutex.Lock()
	defer s.mutex.Unlock()
	s.leave()
	s.keyspace.closers.remove(s)
}

func (s *Share) advance() (hasPart bool, err error) {
	if clock() >= s.roundAt {
		if err := s.lookAround(); err != nil {
			return false, err
		}
	}
	for len(s.free) > 0 && len(s.held) < s.quota {
		// Workers that look at once should try different parts.
		chosen := randomBelow(len(s.free))
		part := s.free[chosen]
		s.free = append(s.free[:chosen], s.free[chosen+1:]...)
		lock, err := s.keyspace.TryLock(s.ctx, s.lockKey(part), s.ttl)
		if err == nil {
			s.part, s.lock, s.held = part, lock, append(s.held, lock)
		}
		if !errors.Is(err, ErrLockTaken) {
			return err == nil, err
		}
	}
	return false, nil
}

func (s *Share) lookAround() error {
	if began := clock(); began >= s.announceAt {
		s.mayBeListed = true
		put := &operand{Key: []byte(s.key), Value: &[]byte{}, TTL: wholeSeconds(s.ttl)}
		if _, err := s.keyspace.execute(s.ctx, transaction{Then: []operation{{Put: put}}}); err != nil {
			return err
		}
		s.announceAt = began + s.ttl/5
	}
	found, workers, rank := map[string]bool{}, 1, 0
	scanner := s.keyspace.Scan(s.ctx, ScanOptions{Prefix: s.prefix, KeysOnly: true})
	for scanner.query = linearizable; scanner.Next(); {
		key := scanner.Item().Key
		if found[key] = true; key != s.key && strings.HasPrefix(key, s.prefix+"workers/") {
			if workers++; key < s.key {
				rank++
			}
		}
	}
	if err := scanner.Err(); err != nil {
		return err
	}
	var held []*Lock
	for _, lock := range s.held {
		if lock.lease.Err() == nil {
			held = append(held, lock)
		}
	}
	s.held, s.free, s.quota = held, nil, quotaOf(s.parts, workers, rank)
	s.keepAtMost(s.quota)
	for part := 0; part < s.parts; part++ {
		if !found[s.lockKey(part)] {
			s.free = append(s.free, part)
		}
	}
	s.hasJoined, s.roundAt = true, clock()+shareRound
	return nil
}

// quotaOf makes the quotas of all workers add up to the number of parts, and differ by at most one.
func quotaOf(parts, workers, rank int) int {
	if rank < parts%workers {
		return parts/workers + 1
	}
	return parts / workers
}

func (s *Share) lockKey(part int) string { return s.prefix + "parts/" + strconv.Itoa(part) }

// keepAtMost leaves it to the application to unlock, so that no other worker starts before it stops.
func (s *Share) keepAtMost(count int) {
	for ; len(s.held) > count; s.held = s.held[:len(s.held)-1] {
		s.held[len(s.held)-1].lease.end()
	}
}

func (s *Share) leave() {
	if s.keepAtMost(0); !s.mayBeListed {
		return
	}
	s.mayBeListed = false
	ctx, cancel := context.WithTimeout(context.Background(), cleanupTimeout)
	defer cancel()
	// If this fails, the key expires.
	_, _ = s.keyspace.execute(ctx, transaction{Then: []operation{{Delete: &operand{Key: []byte(s.key)}}}})
}
