package multiraft

import (
	"testing"
	"time"
)

func TestAContestedKeyIsMarkedUntilItRestsForAMinuteInItsOwnCluster(t *testing.T) {
	var keys contestedKeys
	isMarked := func(e epoch, at instant) bool {
		put := &operand{Key: []byte("a")}
		keys.mark(&transaction{Then: []operation{{Put: put}}}, contest{e, at})
		return put.Contested
	}
	then := []Op{OpPut("a", nil)}
	keys.learn(then, "0", contest{1, time.Second})
	if isMarked(2, time.Second) || !isMarked(1, time.Minute) || !isMarked(1, 119*time.Second) {
		t.Error("the mark reaches another cluster, or ends while the key is in use")
	}
	if isMarked(1, 179*time.Second) {
		t.Error("the mark does not end after a minute of rest")
	}
}
