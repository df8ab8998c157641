package multiraft

import (
	"strconv"
	"sync"
	"time"
)

const (
	contestedKeysMax = 64
	contestedMemory  = time.Minute
)

// contestedKeys has the keys that nodes have reported as locked by others. clients/README.md has the rule.
// It is safe for concurrent use.
type contestedKeys struct {
	mutex sync.Mutex
	told  map[string]contest
}

// A contest says when a key was last reported or marked, and in which cluster.
type contest struct {
	epoch epoch
	at    instant
}

// learn remembers the key of the operation that the response to a transaction names, if there is one.
func (c *contestedKeys) learn(then []Op, header string, now contest) {
	index, err := strconv.Atoi(header)
	if err != nil || index < 0 || index >= len(then) || then[index].kind == opAppend {
		return
	}
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if c.told == nil {
		c.told = map[string]contest{}
	}
	for _, op := range then {
		delete(c.told, op.key)
	}
	oldest := then[index].key
	if c.told[oldest] = now; len(c.told) <= contestedKeysMax {
		return
	}
	for key, told := range c.told {
		if told.at < c.told[oldest].at {
			oldest = key
		}
	}
	delete(c.told, oldest)
}

// mark marks the writes of remembered keys in a transaction that has not been encoded yet.
func (c *contestedKeys) mark(t *transaction, now contest) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if len(c.told) == 0 {
		return
	}
	for _, branch := range [][]operation{t.Then, t.Else} {
		for _, op := range branch {
			for _, fields := range []*operand{op.Put, op.Delete, op.Add, op.Max} {
				if fields != nil {
					told, isKnown := c.told[string(fields.Key)]
					fields.Contested = isKnown && told.epoch == now.epoch && now.at-told.at < contestedMemory
					if fields.Contested {
						c.told[string(fields.Key)] = now
					}
				}
			}
		}
	}
}
