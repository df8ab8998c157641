package multiraft

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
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
		if r.Header.Get("Last-Event-ID") != "first:5" {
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

// watchEventfully watches a stream that ends, resumes with a change, ends again, and has then lost
// its history.
func watchEventfully(t *testing.T, options WatchOptions) *iterator {
	ending := func(events string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Multiraft-History", "h")
			fmt.Fprint(w, events)
		}
	}
	watcher, err := startHistoryNode(t, routes{
		routeWatch: inTurn(ending(progressText("5")), ending(putText("p/c")+checkpointText("6")),
			refusal(http.StatusGone, "compacted"), streamOf("i", progressText("2"))),
		routeKeys: inTurn(twoPages, twoPages, reply(`{"items":[]}`)),
	}).db.Watch(background, options)
	check(t, err)
	return &watcher.iterator
}

func TestWatcherWithStatusSaysWhereItIs(t *testing.T) {
	expectEvents(t, watchEventfully(t, WatchOptions{Initial: true, Status: true}),
		"put p/a", "put p/b", "synced", "connected", "progress h:5", "disconnected",
		"connected", "put p/c", "progress h:6", "disconnected",
		"delete p/a", "delete p/b", "delete p/c", "synced", "connected", "progress i:2")
}

func TestWatcherWithoutStatusHasOnlyChanges(t *testing.T) {
	expectEvents(t, watchEventfully(t, WatchOptions{Initial: true}),
		"put p/a", "put p/b", "put p/c", "delete p/a", "delete p/b", "delete p/c")
}

// mongodb/specifications#533
func TestWatcherHasItsGivenPositionBeforeANodeHasSentAnEvent(t *testing.T) {
	long := "h:" + strings.Repeat("1", watchHeaderBytesMax)
	for position, header := range map[string]string{"h:5": "h:5", long: ""} {
		n := startHistoryNode(t, routes{routeWatch: streamOf("", ""), routeLongWatch: streamOf("", "")})
		watcher, err := n.db.Watch(background, WatchOptions{Position: position, Status: true})
		check(t, err)
		expectEvents(t, &watcher.iterator, "connected", "progress "+position)
		call := n.calls("")[0]
		if call.header.Get("Last-Event-ID") != header || (call.body["position"] == long) != (position == long) {
			t.Error(header, call.header)
		}
	}
}

func TestPositionThatIsGoneOrMalformedFailsTheOpening(t *testing.T) {
	db := connect(t, refusal(http.StatusGone, "compacted"))
	if _, err := db.Watch(background, WatchOptions{Position: "h:5"}); !errors.Is(err, ErrCompacted) {
		t.Error(err)
	}
	for i, options := range []WatchOptions{{Position: "a b"}, {Position: "\xff"}, {Position: "h:5", Initial: true},
		{Position: strings.Repeat("1", positionBytesMax+1)}} {
		if _, err := db.Watch(background, options); !errors.Is(err, ErrInvalidRequest) {
			t.Error(i, err)
		}
	}
}
