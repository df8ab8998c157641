package multiraft

import (
	"testing"
	"time"
)

func TestAContestedKeyIsMarkedForAMinuteInItsOwnCluster(t *testing.T) {
	var keys contestedKeys
	isMarked := func(e epoch, at instant) bool {
		put := &operand{Key: []byte("a")}
		keys.mark(&transaction{Then: []operation{{Put: put}}}, contest{e, at})
		return put.Contested
	}
	then := []Op{OpPut("a", nil)}
	keys.learn(then, new(int), contest{1, time.Second})
	if !isMarked(1, time.Minute) || isMarked(1, 61*time.Second) || isMarked(2, time.Second) {
		t.Error("the mark does not end after a minute, or reaches another cluster")
	}
	keys.learn(then, new(int), contest{1, 50 * time.Second})
	if !isMarked(1, 109*time.Second) {
		t.Error("a second report does not prolong the mark")
	}
}
