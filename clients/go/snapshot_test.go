package multiraft

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"testing"
	"time"
)

func TestEveryReadNamesTheSnapshotAndStaysWithinItsKeys(t *testing.T) {
	n := startHistoryNode(t, routes{
		routeKeys: inTurn(twoPages, twoPages, reply(`{"count":7}`), refusal(http.StatusNotFound, "no_such_key")),
	})
	snapshot := n.snapshot(t, SnapshotOptions{Prefix: "p/"})
	if body := fmt.Sprint(n.calls(routeSnapshot)[0].body); body != "map[prefix_base64:cC8= ttl:60]" {
		t.Error(body)
	}
	if snapshot.Position() != "h:0" || snapshot.Time().Format(time.RFC3339Nano) != mockTime {
		t.Error(snapshot.Position(), snapshot.Time())
	}
	values := ""
	for items := snapshot.Scan(background, ScanOptions{}); items.Next(); {
		values += items.Item().Text()
	}
	count, err := snapshot.Count(background, Span{Start: "p/k"})
	check(t, err)
	if item, err := snapshot.Get(background, "p/x"); values != "12" || count != 7 || item != nil || err != nil {
		t.Error(values, count, item, err)
	}

	for _, span := range []Span{{Prefix: "p"}, {Start: "a"}, {Start: "q"}, {End: "q"}, {End: "a"}} {
		items := snapshot.Scan(background, ScanOptions{Prefix: span.Prefix, Start: span.Start, End: span.End})
		if _, err := snapshot.Count(background, span); !errors.Is(err, ErrInvalidRequest) || items.Next() ||
			!errors.Is(items.Err(), ErrInvalidRequest) {
			t.Error(span, err, items.Err())
		}
	}
	if _, err := snapshot.Get(background, "p0"); !errors.Is(err, ErrInvalidRequest) {
		t.Error(err)
	}
	reads := ""
	for _, call := range n.calls(routeKeys) {
		reads += fmt.Sprint(call.query["snapshot"], call.query["start_base64"], call.query["end_base64"], ";")
	}
	if reads != "[s1] [] [];[s1] [] [];[s1] [cC9r] [];[s1] [] [];" {
		t.Error(reads)
	}
}

func TestWrongSnapshotOptionsSendNothing(t *testing.T) {
	n := startHistoryNode(t, nil)
	for _, options := range []SnapshotOptions{{TTL: time.Second}, {TTL: 25 * time.Hour}, {Prefix: "p", Start: "pa"}} {
		if _, err := n.db.Snapshot(background, options); !errors.Is(err, ErrInvalidRequest) {
			t.Error(options, err)
		}
	}
	if _, err := n.db.Group(1).Snapshot(background, SnapshotOptions{}); !errors.Is(err, ErrInvalidRequest) {
		t.Error(err)
	}
	if len(n.calls("")) > 0 {
		t.Error(n.calls(""))
	}
}

func TestSnapshotThatExpiresBetweenTwoPagesFailsTheScan(t *testing.T) {
	n := startHistoryNode(t, routes{routeKeys: inTurn(twoPages, refusal(http.StatusGone, "snapshot_expired"))})
	items := n.snapshot(t, SnapshotOptions{}).Scan(background, ScanOptions{})
	if !items.Next() || items.Next() || !errors.Is(items.Err(), ErrSnapshotExpired) {
		t.Error(items.Err())
	}
}

// etcd-io/etcd#7732
func TestRenewalsOutlastErrorsAndTheContextOfTheCreation(t *testing.T) {
	t.Parallel()
	n := startHistoryNode(t, routes{routeRenew: inTurn(failCall, noContent)})
	ctx, cancel := context.WithCancel(background)
	_, err := n.db.Snapshot(ctx, SnapshotOptions{TTL: snapshotTTLMin})
	cancel()
	check(t, err)
	eventually(t, "the snapshot is renewed again", func() bool { return len(n.calls(routeRenew)) >= 3 })
	if body := fmt.Sprint(n.calls(routeRenew)[2].body); body != "map[ttl:3]" {
		t.Error(body)
	}
}

// etcd-io/etcd#22253
func TestRenewalsEndWithASnapshotThatHasExpired(t *testing.T) {
	n := startHistoryNode(t, routes{routeRenew: refusal(http.StatusGone, "snapshot_expired")})
	n.snapshot(t, SnapshotOptions{TTL: snapshotTTLMin})
	eventually(t, "a renewal is refused", func() bool { return len(n.calls(routeRenew)) > 0 })
	awaitNoGoroutine(t, "(*Snapshot).renew")
}

func TestClosingASnapshotOrItsClientReleasesItOnce(t *testing.T) {
	for _, closesClient := range []bool{false, true} {
		n := startHistoryNode(t, routes{routeRelease: refusal(http.StatusForbidden, "forbidden")})
		snapshot := n.snapshot(t, SnapshotOptions{})
		if closesClient {
			check(t, n.db.Close())
		} else {
			snapshot.Close()
		}
		awaitNoGoroutine(t, "(*Snapshot).renew")
		_, err := snapshot.Get(background, "a")
		if snapshot.Close(); !hasCode(err, "closed") || len(n.calls(routeRelease)) != 1 {
			t.Error(err, n.calls(""))
		}
	}
}

func TestAnotherClusterHasNeitherTheSnapshotNorTheFeed(t *testing.T) {
	t.Parallel()
	n := startHistoryNode(t, nil)
	snapshot, feed := n.snapshot(t, SnapshotOptions{}), n.feed(t, FeedOptions{})
	n.cluster.Store("restored")
	if _, err := snapshot.Get(background, "a"); !errors.Is(err, ErrSnapshotExpired) {
		t.Error(err)
	}
	if err := feed.Ack(background, "h:0"); !errors.Is(err, ErrCompacted) {
		t.Error(err)
	}
	if feed.Next() || !errors.Is(feed.Err(), ErrCompacted) {
		t.Error(feed.Err())
	}
}
