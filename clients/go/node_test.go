package multiraft

// The tests of this package use mock nodes. The scenarios in tests/clients use real ones.

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

var background = context.Background()

// node serves probes and discovery, and passes the requests for keys to a handler.
type node struct {
	*httptest.Server
	address                       string
	cluster, peer                 atomic.Value // Strings.
	isOld, isFrozen               atomic.Bool  // An old node neither sends nor reads Multiraft-Cluster.
	probes, requests, connections atomic.Int32
	// If set before the start, it sees each request first, and returns whether it has handled it.
	intercept func(http.ResponseWriter, *http.Request) bool
}

func newNode(t testing.TB, handle http.HandlerFunc) *node {
	n := &node{}
	n.cluster.Store("ours")
	n.peer.Store("")
	n.Server = httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Multiraft-Served-By", n.address)
		w.Header().Set("Multiraft-Time", "1000")
		w.Header().Set("X-Request-Id", r.Header.Get("X-Request-Id"))
		if n.intercept == nil || !n.intercept(w, r) {
			n.serve(w, r, handle)
		}
	}))
	n.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateNew {
			n.connections.Add(1)
		}
	}
	n.address = n.Listener.Addr().String()
	t.Cleanup(n.Close)
	return n
}

func (n *node) serve(w http.ResponseWriter, r *http.Request, handle http.HandlerFunc) {
	body, _ := io.ReadAll(r.Body) // The server notices a closed connection only after this.
	r.Body = io.NopCloser(bytes.NewReader(body))
	cluster, wanted := n.cluster.Load().(string), r.Header.Get("Multiraft-Cluster")
	if !n.isOld.Load() {
		w.Header().Set("Multiraft-Cluster", cluster)
	}
	if r.URL.Path == "/livez" {
		n.probes.Add(1)
	}
	switch path := r.URL.Path; {
	case n.isFrozen.Load():
		hang(w, r)
	case wanted != "" && wanted != cluster && !n.isOld.Load():
		refuse(w, http.StatusMisdirectedRequest, "wrong_cluster")
	case path == "/livez" || path == "/v1/nodes":
		fmt.Fprintf(w, `{"nodes":[{"api_address":%q,"self":true},{"api_address":%q}]}`, n.address, n.peer.Load())
	case path == "/readyz":
		http.NotFound(w, r) // The tests rely on the client's first choice, so no survey may move it.
	default:
		n.requests.Add(1)
		handle(w, r)
	}
}

func startNode(t testing.TB, handle http.HandlerFunc) *node {
	n := newNode(t, handle)
	n.Start()
	return n
}

func open(t testing.TB, endpoints []string, options ...Option) *Client {
	t.Helper()
	db, err := New(endpoints, options...)
	check(t, err)
	t.Cleanup(func() { db.Close() })
	return db
}

func connect(t testing.TB, handle http.HandlerFunc) *Client {
	return open(t, []string{startNode(t, handle).address})
}

func refuse(w http.ResponseWriter, status int, code string) {
	w.Header().Set("Content-Type", "application/problem+json")
	w.WriteHeader(status)
	fmt.Fprintf(w, `{"code":%q,"outcome":"not_applied"}`, code)
}

func reply(text string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, text) }
}

func hang(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }

// inTurn passes each request to the next handler, and all remaining ones to the last.
func inTurn(handlers ...http.HandlerFunc) http.HandlerFunc {
	var count atomic.Int32
	return func(w http.ResponseWriter, r *http.Request) {
		if turn := int(count.Add(1)); turn < len(handlers) {
			handlers[turn-1](w, r)
		} else {
			handlers[len(handlers)-1](w, r)
		}
	}
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func read(t testing.TB, db *Client) string {
	t.Helper()
	item, err := db.Get(background, "a")
	check(t, err)
	return item.Text()
}

func eventually(t testing.TB, what string, condition func() bool) {
	t.Helper()
	for began := time.Now(); !condition(); time.Sleep(5 * time.Millisecond) {
		if time.Since(began) > time.Minute {
			t.Fatal("timed out waiting until ", what)
		}
	}
}

// awaitNoGoroutine waits until no stack has any of these texts. The test must not be parallel.
func awaitNoGoroutine(t testing.TB, texts ...string) {
	t.Helper()
	buffer := make([]byte, 4<<20)
	for _, text := range texts {
		eventually(t, "no goroutine is in "+text, func() bool {
			return !strings.Contains(string(buffer[:runtime.Stack(buffer, true)]), text)
		})
	}
}

func awaitDiscovery(t testing.TB, db *Client) {
	c := db.caller.cluster
	eventually(t, "the client has read the list of nodes", func() bool {
		c.mutex.Lock()
		defer c.mutex.Unlock()
		return c.nextDiscovery > clock()+2*discoveryTimeout
	})
}
