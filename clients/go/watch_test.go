package multiraft

import (
	"fmt"
	"net/http"
	"testing"
)

// streamOf sends the events of a history, and keeps the stream open.
func streamOf(history, events string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Multiraft-History", history)
		fmt.Fprint(w, events)
		w.(http.Flusher).Flush()
		hang(w, r)
	}
}

func TestWaitThatIsGivenUpLosesNoChange(t *testing.T) {
	release := make(chan struct{})
	db := connect(t, func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, "id: 1\n\n")
		w.(http.Flusher).Flush()
		<-release
		streamOf("", eventStream)(w, r)
	})
	watcher, err := db.Watch(background, WatchOptions{})
	check(t, err)
	select {
	case <-watcher.Ready():
		t.Error("the watcher is ready without a change")
	default:
	}
	close(release)
	for _, key := range []string{"a", "b", "c"} {
		hasEvent := watcher.Next()
		if watcher.Ready(); !hasEvent || watcher.Event().Key != key {
			t.Fatal(watcher.Event(), watcher.Err())
		}
	}
	watcher.Close()
	for i := 0; i < 2; i++ {
		if <-watcher.Ready(); watcher.Next() || watcher.Err() != nil {
			t.Fatal(watcher.Err())
		}
	}
}

func TestAnotherHistoryWithTheSameETagIsNoticed(t *testing.T) {
	page := func(value string) http.HandlerFunc {
		return reply(`{"items":[{"key":"a","value":"same","etag":"4"},{"key":"b","value":"` + value + `","etag":"5"}]}`)
	}
	db := connect(t, inTurn(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Multiraft-History", "first")
		fmt.Fprint(w, "id: 5\n\n")
	}, page("old"), func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Multiraft-History") != "first" || r.Header.Get("Last-Event-ID") != "5" {
			t.Error(r.Header)
		}
		refuse(w, http.StatusGone, "compacted")
	}, streamOf("second", "id: 5\n\n"), page("new")))
	watcher, err := db.Watch(background, WatchOptions{Initial: true})
	check(t, err)
	for _, value := range []string{"same", "old", "new"} {
		if !watcher.Next() || watcher.Event().Text() != value {
			t.Fatal(watcher.Event(), watcher.Err())
		}
	}
}
