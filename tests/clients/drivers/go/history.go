package main

import (
	"context"
	"fmt"
	"math"
	"time"

	"multiraft"
)

// reader is a keyspace or a snapshot.
type reader interface {
	Get(context.Context, string) (*multiraft.Item, error)
	Scan(context.Context, multiraft.ScanOptions) *multiraft.Scanner
	Count(context.Context, multiraft.Span) (int64, error)
}

// events is a watcher or a feed.
type events interface {
	Ready() <-chan struct{}
	Next() bool
	Event() multiraft.Event
	Err() error
	Close()
}

func (r *request) reader() reader {
	if r.Snapshot != "" {
		return load[multiraft.Snapshot](&snapshots, r.Snapshot)
	}
	return r.db()
}

func (r *request) events() events {
	value, _ := watchers.Load(r.Name)
	return value.(events)
}

func secondsOrZero(count *float64) time.Duration {
	if count == nil {
		return 0
	}
	return seconds(count)
}

func (r *request) snapshot(ctx context.Context) (any, error) {
	snapshot, err := r.db().Snapshot(ctx, multiraft.SnapshotOptions{
		Prefix: string(r.Prefix), Start: string(r.Start), End: string(r.End), TTL: secondsOrZero(r.TTL),
	})
	if err != nil {
		return nil, err
	}
	snapshots.Store(r.Name, snapshot)
	return object{"id": snapshot.ID(), "position": snapshot.Position(), "time": snapshot.Time().UnixMilli()}, nil
}

func (r *request) createFeed(ctx context.Context) error {
	options := multiraft.CreateFeedOptions{
		Prefix: string(r.Prefix), Start: string(r.Start), End: string(r.End), Compact: r.Compact,
	}
	for _, boundary := range r.Parts {
		options.Parts = append(options.Parts, string(boundary))
	}
	return r.db().CreateFeed(ctx, r.Feed, options)
}

func (r *request) feed(ctx context.Context) (*multiraft.Feed, error) {
	if r.Part != nil {
		return r.db().FeedPart(ctx, r.Feed, *r.Part, r.feedOptions())
	}
	return r.db().Feed(ctx, r.Feed, r.feedOptions())
}

func (r *request) feedOptions() multiraft.FeedOptions {
	return multiraft.FeedOptions{Position: r.Position, Checkpoint: secondsOrZero(r.Checkpoint),
		Compact: r.Compact, Status: r.Status, Exclusive: r.Exclusive, TakeOver: r.TakeOver, Peek: r.Peek}
}

func (r *request) staleness() any {
	if staleness := load[multiraft.Feed](&watchers, r.Name).Staleness(); staleness != math.MaxInt64 {
		return staleness.Seconds()
	}
	return nil
}

func encodeEvent(event multiraft.Event) object {
	fields := object{}
	if event.Type == multiraft.EventDeleteSpan {
		fields = object{"start": []byte(event.Start), "end": nil, "etag": fmt.Sprint(event.ETag)}
		if event.End != "" {
			fields["end"] = []byte(event.End)
		}
	}
	if event.Key != "" {
		fields = encode(event.Item)
	}
	if fields["type"] = event.Type; event.Type == multiraft.EventDelete {
		fields["value"] = nil
	}
	if event.Position != "" {
		fields["position"] = event.Position
	}
	if !event.Time.IsZero() {
		fields["time"] = event.Time.UnixMilli()
	}
	return fields
}
