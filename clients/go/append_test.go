package multiraft

import (
	"errors"
	"net/http"
	"testing"
)

func TestAppendAcceptsOnlyTheOptionTTL(t *testing.T) {
	db := connect(t, func(http.ResponseWriter, *http.Request) { t.Error("a request was sent") })
	for _, option := range []WriteOption{AtMost(0), KeepTTL(), IfAbsent(), IfMatch(1)} {
		if _, err := db.Append(background, "log/", nil, option); !errors.Is(err, ErrInvalidRequest) {
			t.Error(err)
		}
	}
}
