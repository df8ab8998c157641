package multiraft

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"testing"
)

const (
	routeFeed, routeAck        = "GET /v1/feeds/shop", "POST /v1/feeds/shop/ack"
	routeRestart               = "POST /v1/feeds/shop/restart"
	routeOpen, routeRead       = "POST /v1/feeds/shop/open", "POST /v1/feeds/shop/read"
	routeSnapshot              = "POST /v1/snapshots"
	routeRenew, routeRelease   = "PATCH /v1/snapshots/s1", "DELETE /v1/snapshots/s1"
	routeKeys                  = "GET /v1/kv"
	routeWatch, routeLongWatch = "GET /v1/watch", "POST /v1/watch"

	mockTime = "2031-01-31T12:00:00.25Z"
)

type routes map[string]http.HandlerFunc

// historyNode is a mock node with the routes of snapshots and feeds. It records its requests.
type historyNode struct {
	*node
	db    *Client
	mutex sync.Mutex
	log   []recorded
}

type recorded struct {
	route  string
	query  url.Values
	header http.Header
	body   map[string]any
}

// startHistoryNode takes the handlers that differ from the usual ones. Nil removes a route.
func startHistoryNode(t *testing.T, handlers routes) *historyNode {
	all := routes{
		routeFeed:     reply(`{"prefix":"p/","start":"p/","end":"p0","state":"active","compact":false}`),
		routeSnapshot: reply(`{"id":"s1","position":"h:0","time":"` + mockTime + `"}`),
		routeRestart:  noContent, routeAck: noContent, routeRenew: noContent, routeRelease: noContent,
		routeKeys: twoPages,
		routeRead: streamOf("h", checkpointText("h:0")),
	}
	for route, handler := range handlers {
		all[route] = handler
	}
	n := &historyNode{}
	n.node = startNode(t, func(w http.ResponseWriter, r *http.Request) {
		call := recorded{route: r.Method + " " + r.URL.Path, query: r.URL.Query(), header: r.Header}
		body, _ := io.ReadAll(r.Body)
		r.Body = io.NopCloser(bytes.NewReader(body))
		json.Unmarshal(body, &call.body)
		n.mutex.Lock()
		n.log = append(n.log, call)
		n.mutex.Unlock()
		if handler := all[call.route]; handler != nil {
			handler(w, r)
		} else {
			refuse(w, http.StatusNotFound, "no_such_path")
		}
	})
	n.db = open(t, []string{n.address})
	return n
}

// calls returns the requests whose route begins with this text.
func (n *historyNode) calls(route string) (found []recorded) {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	for _, call := range n.log {
		if strings.HasPrefix(call.route, route) {
			found = append(found, call)
		}
	}
	return found
}

func (n *historyNode) feed(t *testing.T, options FeedOptions) *Feed {
	t.Helper()
	feed, err := n.db.Feed(background, "shop", options)
	check(t, err)
	return feed
}

func (n *historyNode) snapshot(t *testing.T, options SnapshotOptions) *Snapshot {
	t.Helper()
	snapshot, err := n.db.Snapshot(background, options)
	check(t, err)
	return snapshot
}

func noContent(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) }

func refusal(status int, code string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { refuse(w, status, code) }
}

// failCall ends a call with ErrUnavailable at once, as a long outage would at its timeout.
var failCall = refusal(http.StatusServiceUnavailable, "no_space")

func twoPages(w http.ResponseWriter, r *http.Request) {
	if r.URL.Query().Has("page_token") {
		fmt.Fprint(w, `{"items":[{"key":"p/b","value":"2","etag":"2"}]}`)
	} else {
		fmt.Fprint(w, `{"items":[{"key":"p/a","value":"1","etag":"1"}],"next_page_token":"next"}`)
	}
}

func putText(key string) string {
	return `event: put` + "\n" + `data: {"key":"` + key + `","value":"v","etag":"6"}` + "\n\n"
}

func progressText(id string) string { return "id: " + id + "\nevent: progress\ndata: {}\n\n" }

func checkpointText(id string) string {
	return "id: " + id + "\nevent: checkpoint\ndata: {\"time\":\"" + mockTime + "\"}\n\n"
}

// expectEvents compares the type of each next event, followed by its key or position.
func expectEvents(t *testing.T, events *iterator, expected ...string) {
	t.Helper()
	for i, want := range expected {
		if !events.Next() {
			t.Errorf("%q is missing: %v", want, events.Err())
			return
		}
		event := events.Event()
		if got := strings.TrimSpace(fmt.Sprint(event.Type, " ", event.Key, event.Position)); got != want {
			t.Errorf("event %d is %q, not %q", i, got, want)
			return
		}
	}
}
