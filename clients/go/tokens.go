package multiraft

import "sync"

// tokens is the budget for hedges, which keeps them from adding to an overload. The zero value is full.
type tokens struct {
	mutex  sync.Mutex
	fullAt instant // When all tokens will have returned.
}

// nextAt returns the instant from which there is a token.
func (t *tokens) nextAt() instant {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	return t.fullAt - (tokensMax-1)*tokenInterval
}

func (t *tokens) take(now instant) bool {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	fullAt := longer(t.fullAt, now) + tokenInterval
	if fullAt > now+tokensMax*tokenInterval {
		return false
	}
	t.fullAt = fullAt
	return true
}

// reward pays for a hedge that has helped.
func (t *tokens) reward() {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	t.fullAt -= rewardTokens * tokenInterval
}
