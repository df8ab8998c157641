package multiraft

import (
	"crypto/rand"
	"encoding/hex"
	"hash/maphash"
	"time"
)

// An instant is a reading of the monotonic clock. Unlike a time.Time, it fits into an atomic
// variable. Its zero value lies a day before the start of the process.
type instant = time.Duration

var processStart = time.Now()

func clock() instant { return time.Since(processStart) + 24*time.Hour }

// wallSince also counts the time during which the machine was suspended, which time.Since omits.
func wallSince(t time.Time) time.Duration { return time.Now().Round(0).Sub(t) }

// doubled returns base * 2^times, but at most limit.
func doubled(base time.Duration, times int, limit time.Duration) time.Duration {
	for ; times > 0 && base < limit; times-- {
		base *= 2
	}
	return shorter(base, limit)
}

func backoff(failures int) time.Duration { return retryPause(failures, "", randomFraction()) }

// randomUint64 avoids math/rand, which returns the same numbers in every process before Go 1.20.
func randomUint64() uint64 { return new(maphash.Hash).Sum64() }

func randomBelow(limit int) int { return int(randomUint64() % uint64(limit)) }

func randomFraction() float64 { return float64(randomUint64()>>11) / (1 << 53) }

func randomID() string {
	var id [16]byte
	if _, err := rand.Read(id[:]); err != nil {
		panic(err) // Two writes with one id would be taken for the same write.
	}
	return hex.EncodeToString(id[:])
}

func shorter(a, b time.Duration) time.Duration {
	if a < b {
		return a
	}
	return b
}

func longer(a, b time.Duration) time.Duration {
	if a > b {
		return a
	}
	return b
}
