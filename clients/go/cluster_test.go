package multiraft

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// readBriefly cancels its call long before the client could give up an address.
func readBriefly(db *Client) string {
	ctx, cancel := context.WithCancel(background)
	defer cancel()
	defer time.AfterFunc(50*time.Millisecond, cancel).Stop()
	if item, err := db.Get(ctx, "a"); err == nil {
		return item.Text()
	}
	return ""
}

func TestOneCancelledCallLeadsToAProbe(t *testing.T) {
	t.Parallel()
	nodes := map[string]*node{"a": startNode(t, reply("a")), "b": startNode(t, reply("b"))}
	db := open(t, []string{nodes["a"].address, nodes["b"].address})
	used := read(t, db)
	awaitDiscovery(t, db)
	nodes[used].isFrozen.Store(true)
	probes := nodes[used].probes.Load()
	readBriefly(db)
	eventually(t, "the node is probed", func() bool { return nodes[used].probes.Load() > probes })
	eventually(t, "the client uses the other node", func() bool { return readBriefly(db) != "" })
}

func TestProbesThatAProxyLosesAreRepeated(t *testing.T) {
	t.Parallel()
	var count atomic.Int32
	n := newNode(t, reply(""))
	n.intercept = func(w http.ResponseWriter, r *http.Request) bool {
		if count.Add(1) <= probesPerAddressMax {
			hang(w, r)
		}
		return false
	}
	n.Start()
	read(t, open(t, []string{n.address}, WithTimeout(probeLifetime-time.Second)))
}

func TestLearnedAddressIsUsedOnlyInTheSameCluster(t *testing.T) {
	for cluster, want := range map[string]string{"ours": "learned", "other": "given", "old": "given"} {
		cluster, peer := cluster, startNode(t, reply("learned"))
		given := startNode(t, func(w http.ResponseWriter, r *http.Request) {
			if cluster == "ours" || peer.probes.Load() < 2 {
				unavailableGroup(w, r)
			} else {
				reply("given")(w, r)
			}
		})
		peer.cluster.Store(cluster)
		peer.isOld.Store(cluster == "old")
		given.peer.Store(peer.address)
		if value := read(t, open(t, []string{given.address})); value != want {
			t.Errorf("got %s, want %s", value, want)
		}
	}
}

func TestClusterThatIsTooOldIsRefused(t *testing.T) {
	expectRefusal := func(_ any, err error) {
		t.Helper()
		if !errors.Is(err, ErrUnavailable) || !hasCode(err, "upgrade_needed") ||
			!strings.Contains(err.Error(), "use the library of its release") {
			t.Error(err)
		}
	}
	old := startNode(t, reply(""))
	old.isOld.Store(true)
	expectRefusal(open(t, []string{old.address}, WithTimeout(time.Hour)).Put(background, "a", nil))
	if old.requests.Load() > 0 {
		t.Error("a node that ignores headers has got a request")
	}

	n := startHistoryNode(t, routes{
		routeFeed: reply(`{"state":"active"}`), routeSnapshot: nil, routeKeys: refusal(http.StatusNotFound, "no_such_key"),
		"POST /v1/txn": inTurn(reply(`{"succeeded":false}`), func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/problem+json")
			w.WriteHeader(http.StatusBadRequest)
			fmt.Fprint(w, `{"code":"bad_request","detail":"an add has the unknown field sum"}`)
		}),
	})
	expectRefusal(n.db.Feed(background, "shop", FeedOptions{}))
	if len(n.calls("POST")) > 0 {
		t.Error(n.calls("POST"))
	}
	expectRefusal(n.db.Snapshot(background, SnapshotOptions{}))
	// The first transaction fails at its refresh, and the second at its commit.
	for i := 0; i < 2; i++ {
		expectRefusal(nil, n.db.Transact(background, func(txn *Txn) error {
			_, err := txn.Get("a")
			txn.Add("b", 1)
			return err
		}))
	}
	if len(n.calls("POST /v1/txn/refresh")) != 1 {
		t.Error(n.calls("POST"))
	}
}

func TestReplacementIsFollowedAlthoughAnAddressHasAlwaysBeenSilent(t *testing.T) {
	n, original := startNode(t, reply("")), lookUp
	_, port, _ := net.SplitHostPort(n.address)
	silent, err := net.Listen("tcp", "127.0.0.2:"+port)
	if err != nil {
		t.Skip("there is no second loopback address: ", err)
	}
	t.Cleanup(func() { lookUp = original; silent.Close() })
	lookUp = func(context.Context, string) ([]string, error) { return []string{"127.0.0.1", "127.0.0.2"}, nil }
	db := open(t, []string{"kv.test:" + port})
	read(t, db)
	n.cluster.Store("new")
	read(t, db)
}

func TestReplacementFailsAScanAndRepeatsATransaction(t *testing.T) {
	t.Parallel()
	n := startNode(t, reply(`{"succeeded":true,"items":[{"key":"a"}],"next_page_token":"b"}`))
	db := open(t, []string{n.address})
	scanner := db.Scan(background, ScanOptions{})
	scanner.Next()
	runs := 0
	check(t, db.Transact(background, func(txn *Txn) error {
		runs++
		txn.Get("a")
		n.cluster.Store("new")
		return txn.Put("a", nil)
	}))
	if runs != 2 || scanner.Next() || !hasCode(scanner.Err(), "wrong_cluster") {
		t.Fatal(runs, scanner.Err())
	}
}

func TestCallFailsAtOnceIfNoEndpointCanBeRight(t *testing.T) {
	closed, other := startNode(t, nil), startNode(t, nil)
	closed.Close()
	for code, endpoint := range map[string]string{"unreachable": closed.address, "wrong_cluster": other.address} {
		db := open(t, []string{endpoint}, WithCluster("named"))
		for i := 0; i < 2; i++ {
			if _, err := db.Put(background, "a", nil); !hasCode(err, code) || errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("got %v, want %s", err, code)
			}
		}
	}
}

func TestLookupOutlivesItsCall(t *testing.T) {
	var lookups atomic.Int32
	answer, original := make(chan struct{}), lookUp
	t.Cleanup(func() { lookUp = original })
	lookUp = func(ctx context.Context, _ string) ([]string, error) {
		lookups.Add(1)
		select {
		case <-answer:
		case <-ctx.Done():
		}
		return []string{"127.0.0.1"}, nil
	}
	n := startNode(t, func(w http.ResponseWriter, r *http.Request) { reply(r.Host)(w, r) })
	_, port, _ := net.SplitHostPort(n.address)
	db := open(t, []string{"kv.test:" + port})
	readBriefly(db)
	readBriefly(db)
	close(answer)
	if host := read(t, db); host != "kv.test:"+port || lookups.Load() != 1 {
		t.Fatal(host, lookups.Load())
	}
}
