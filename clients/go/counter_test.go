package multiraft

import (
	"errors"
	"net/http"
	"testing"
)

func TestOnlyAnAddAcceptsTheOptionsOfCounters(t *testing.T) {
	db := connect(t, func(http.ResponseWriter, *http.Request) { t.Error("a request was sent") })
	for _, option := range []WriteOption{AtLeast(0), AtMost(0), DeleteAtZero()} {
		_, putErr := db.Put(background, "a", nil, option)
		_, deleteErr := db.Delete(background, "a", option)
		_, batchErr := db.Batch(background, OpPut("a", nil, option))
		for _, err := range []error{putErr, deleteErr, batchErr} {
			if !errors.Is(err, ErrInvalidRequest) {
				t.Error(err)
			}
		}
	}
}
