package multiraft

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

func TestFeedListsASnapshotPageByPageAndContinuesAtItsPosition(t *testing.T) {
	// The clock of a mock node stands at one second after 1970.
	expiring := "event: put\ndata: {\"key\":\"p/c\",\"etag\":\"3\",\"expires_at\":\"1970-01-01T01:00:00Z\"}\n\n"
	n := startHistoryNode(t, routes{
		routeKeys: inTurn(twoPages, failCall, twoPages),
		routeRead: inTurn(failCall, streamOf("h", expiring+checkpointText("h:1"))),
	})
	feed := n.feed(t, FeedOptions{Checkpoint: 250 * time.Millisecond})
	expectEvents(t, &feed.iterator, "put p/a")
	var sent []string
	for _, call := range n.calls("") {
		sent = append(sent, call.route)
	}
	if fmt.Sprint(sent) != fmt.Sprint([]string{routeFeed, routeRestart, routeSnapshot, routeKeys}) {
		t.Error(sent)
	}
	expectEvents(t, &feed.iterator, "put p/b", "checkpoint h:0", "put p/c")
	if ttl := feed.Event().TTL; ttl > time.Hour || ttl < 58*time.Minute || len(n.calls(routeRelease)) != 1 {
		t.Error(ttl, n.calls(""))
	}
	expectEvents(t, &feed.iterator, "checkpoint h:1")
	read := n.calls(routeRead)[1].body
	if feed.Event().Time.Format(time.RFC3339Nano) != mockTime || read["position"] != "h:0" || read["checkpoint"] != "250ms" {
		t.Error(feed.Event(), read)
	}
}

func TestFeedThatBreaksAtAnyByteDeliversEachChangeOnce(t *testing.T) {
	parts := []string{putText("a") + progressText("h:1"), putText("b") + putText("c") + checkpointText("h:2"),
		checkpointText("h:3")}
	var broken sync.Map
	n := startHistoryNode(t, routes{routeRead: func(w http.ResponseWriter, r *http.Request) {
		// The interval tells the node where to break the first connection.
		var body jsonReading
		json.NewDecoder(r.Body).Decode(&body)
		interval, _ := time.ParseDuration(body.Checkpoint)
		cut, rest := (interval - time.Second).Milliseconds(), strings.Join(parts[body.Position[2]-'0':], "")
		if _, wasBroken := broken.LoadOrStore(cut, true); wasBroken {
			streamOf("h", rest)(w, r)
			return
		}
		fmt.Fprint(w, rest[:cut])
		if w.(http.Flusher).Flush(); cut%2 == 1 {
			panic(http.ErrAbortHandler)
		}
	}})
	var consumers sync.WaitGroup
	for cut := range strings.Join(parts, "") {
		feed := n.feed(t, FeedOptions{Position: "h:0", Checkpoint: time.Second + time.Duration(cut)*time.Millisecond})
		consumers.Add(1)
		go func() {
			defer consumers.Done()
			defer feed.Close()
			expectEvents(t, &feed.iterator, "put a", "put b", "put c", "checkpoint h:2", "checkpoint h:3")
		}()
	}
	consumers.Wait()
	awaitNoGoroutine(t, "(*stream).bind", "multiraft.hang")
}

func TestFeedKeepsABinarySpanAndTheLongestPosition(t *testing.T) {
	long := "h:" + strings.Repeat("2", positionBytesMax-2)
	n := startHistoryNode(t, routes{
		routeFeed: reply(`{"start_base64":"/w==","state":"active","compact":false}`),
		routeKeys: reply(`{"items":[]}`),
		routeRead: inTurn(reply(progressText(long)), streamOf("h", checkpointText("h:3"))),
	})
	expectEvents(t, &n.feed(t, FeedOptions{}).iterator, "checkpoint h:0", "checkpoint h:3")
	reads, taken := n.calls(routeRead), n.calls(routeSnapshot)[0].body
	if reads[len(reads)-1].body["position"] != long || taken["start_base64"] != "/w==" {
		t.Error(len(reads), taken)
	}
}

func TestConsumerThatDoesNotReadHoldsTheNodeBack(t *testing.T) {
	var pieces atomic.Int32
	piece := strings.Replace(putText("a"), `"v"`, `"`+strings.Repeat("v", 1<<20)+`"`, 1) + progressText("h:1")
	n := startHistoryNode(t, routes{routeRead: func(w http.ResponseWriter, _ *http.Request) {
		for err := error(nil); err == nil && pieces.Add(1) < 200; {
			_, err = fmt.Fprint(w, piece)
		}
	}})
	feed := n.feed(t, FeedOptions{Position: "h:0"})
	expectEvents(t, &feed.iterator, "put a")
	for i := 0; i < 300; i++ {
		check(t, feed.Ack(background, "h:1"))
	}
	if pieces.Load() >= 64 {
		t.Error(pieces.Load(), "MiB were sent")
	}
}

func TestLostChangesAreCompactedAndTheFeedDoesNotStartOver(t *testing.T) {
	gone := refusal(http.StatusGone, "compacted")
	for _, handlers := range []routes{{routeFeed: reply(`{"state":"lost","compact":false}`)}, {routeRead: gone}} {
		_, err := startHistoryNode(t, handlers).db.Feed(background, "shop", FeedOptions{Position: "h:0"})
		if !errors.Is(err, ErrCompacted) {
			t.Error(err)
		}
	}
	for position, handlers := range map[string]routes{
		"":    {routeKeys: inTurn(twoPages, refusal(http.StatusGone, "snapshot_expired"))},
		"h:0": {routeRead: inTurn(reply(putText("p/a")+progressText("h:1")), gone)},
	} {
		feed := startHistoryNode(t, handlers).feed(t, FeedOptions{Position: position})
		expectEvents(t, &feed.iterator, "put p/a")
		for i := 0; i < 2; i++ {
			if feed.Next() || !errors.Is(feed.Err(), ErrCompacted) {
				t.Error(position, feed.Err())
			}
		}
	}
}

func TestFeedThatEndsDuringItsListingLeavesNothingBehind(t *testing.T) {
	for _, code := range []string{"", "cancelled", "closed"} {
		n := startHistoryNode(t, routes{routeKeys: inTurn(twoPages, hang), routeAck: failCall})
		ctx, cancel := context.WithCancel(background)
		feed, err := n.db.Feed(ctx, "shop", FeedOptions{})
		check(t, err)
		check(t, feed.Ack(background, "h:0"))
		expectEvents(t, &feed.iterator, "put p/a")
		feed.Ready()
		eventually(t, "the second page is requested", func() bool { return len(n.calls(routeKeys)) > 1 })
		map[string]func(){"": feed.Close, "cancelled": cancel, "closed": func() { n.db.Close() }}[code]()
		if feed.Next() || (feed.Err() == nil) != (code == "") || (code != "" && !hasCode(feed.Err(), code)) {
			t.Error(code, feed.Err())
		}
		awaitNoGoroutine(t, "(*Snapshot)", "(*Feed)", "(*iterator)")
		if feed.Close(); len(n.calls(routeRelease)) != 1 {
			t.Error(code, n.calls(""))
		}
		cancel()
	}
}

func TestOnlyTheLatestAckIsRetriedThroughAnOutage(t *testing.T) {
	t.Parallel()
	n := startHistoryNode(t, routes{routeAck: failCall})
	feed := n.feed(t, FeedOptions{Position: "h:0"})
	check(t, feed.Ack(background, "h:1"))
	check(t, feed.Ack(background, "h:2"))
	sent := len(n.calls(routeAck))
	eventually(t, "two retries have arrived", func() bool { return len(n.calls(routeAck)) >= sent+2 })
	for _, call := range n.calls(routeAck)[sent:] {
		if call.body["position"] != "h:2" {
			t.Error(call.body)
		}
	}
}

func TestAckReportsWhatARetryCannotCure(t *testing.T) {
	n := startHistoryNode(t, routes{
		routeAck: inTurn(refusal(http.StatusGone, "compacted"), refusal(http.StatusNotFound, "no_such_feed")),
	})
	feed := n.feed(t, FeedOptions{Position: "h:0"})
	for _, code := range []string{"compacted", "no_such_feed", "closed"} {
		if code == "closed" {
			feed.Close()
		}
		if err := feed.Ack(background, "h:1"); !hasCode(err, code) {
			t.Error(code, err)
		}
	}
}

func spanText(bounds string) string {
	return "event: delete_span\ndata: {" + bounds + `,"etag":"3"}` + "\n\n"
}

func feedRoutes(isCompact bool, read http.HandlerFunc) routes {
	description := fmt.Sprintf(`{"state":"active","compact":%v}`, isCompact)
	return routes{routeFeed: reply(description), routeOpen: reply(`{"session":"7"}`), routeRead: read}
}

func TestCompactFeedKeepsItsSessionAndReportsSpansAndItsAge(t *testing.T) {
	spans := spanText(`"start":"b","end":"d"`) + spanText(`"start_base64":"Yg==","end":""`)
	idle := "id: h:3\nevent: idle\ndata: {\"time\":\"1970-01-01T00:00:00Z\"}\n\n"
	n := startHistoryNode(t, feedRoutes(true, inTurn(
		reply(progressText("h:1")+spanText(`"start":"a"`)+progressText("h:2")), streamOf("h", spans+idle))))
	feed := n.feed(t, FeedOptions{Compact: true})
	for _, expected := range []string{"bc", "bcd"} {
		covered := ""
		expectEvents(t, &feed.iterator, "delete_span")
		for _, key := range []string{"a", "b", "c", "d"} {
			if feed.Event().Covers(key) {
				covered += key
			}
		}
		if covered != expected || feed.Staleness() != math.MaxInt64 {
			t.Error(covered, feed.Staleness())
		}
	}
	if !feed.Next() || feed.Event().Type != EventIdle || feed.Staleness() <= 0 || feed.Staleness() > time.Hour {
		t.Error(feed.Event(), feed.Staleness())
	}
	check(t, feed.Ack(background, "h:3"))
	if read := n.calls(routeRead)[1].body; read["session"] != "7" || read["position"] != "h:1" ||
		n.calls(routeAck)[0].body["session"] != "7" || len(n.calls(routeOpen)) != 1 {
		t.Error(n.calls(""))
	}
}

func TestProgressFollowsItsChangesOnceItIsDue(t *testing.T) {
	text := putText("a") + progressText("h:1") + putText("b") + progressText("h:2") + checkpointText("h:3")
	feed := startHistoryNode(t, feedRoutes(false, reply(text))).feed(t, FeedOptions{Position: "h:0", Status: true})
	feed.reportedAt = time.Now().Add(time.Hour)
	expectEvents(t, &feed.iterator, "connected", "put a", "put b")
	feed.reportedAt = time.Now().Add(-time.Hour)
	expectEvents(t, &feed.iterator, "progress h:2", "checkpoint h:3", "disconnected")
}

func TestTakeoverAndConversionUnderAnOldProgramEndTheFeed(t *testing.T) {
	for code, read := range map[string]http.HandlerFunc{
		"feed_taken_over": refusal(http.StatusConflict, "feed_taken_over"),
		"compact_feed":    streamOf("h", spanText(`"start":"","end":""`)+checkpointText("h:2")),
	} {
		n := startHistoryNode(t, feedRoutes(false, inTurn(reply(progressText("h:1")), read)))
		feed := n.feed(t, FeedOptions{Position: "h:0", Exclusive: code == "feed_taken_over"})
		if feed.Next() || !hasCode(feed.Err(), code) {
			t.Error(code, feed.Err())
		}
	}
	handlers := feedRoutes(true, nil)
	handlers[routeOpen] = refusal(http.StatusConflict, "feed_in_use")
	_, err := startHistoryNode(t, handlers).db.Feed(background, "shop", FeedOptions{Compact: true})
	if !errors.Is(err, ErrFeedInUse) || !errors.Is(err, ErrConditionFailed) {
		t.Error(err)
	}
}

func TestWrongArgumentsOfAFeedSendNothing(t *testing.T) {
	n := startHistoryNode(t, nil)
	for name, options := range map[string]FeedOptions{
		"": {}, "a/b": {}, "..": {}, "a\n": {}, strings.Repeat("a", 65): {},
		"b": {Position: "a\r\nb"}, "c": {Checkpoint: time.Millisecond}, "d": {Checkpoint: 2 * time.Hour},
		"e": {Peek: true, TakeOver: true},
	} {
		if _, err := n.db.Feed(background, name, options); !errors.Is(err, ErrInvalidRequest) {
			t.Error(name, err)
		}
	}
	if _, err := n.db.Group(1).Feed(background, "shop", FeedOptions{}); !errors.Is(err, ErrInvalidRequest) {
		t.Error(err)
	}
	if len(n.calls("")) > 0 {
		t.Error(n.calls(""))
	}
}
