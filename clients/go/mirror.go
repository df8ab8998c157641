package multiraft

import (
	"context"
	"hash/maphash"
	"sort"
)

// mirror knows which keys a watcher has reported, so that it can join a scan with the changes.
type mirror struct {
	options WatchOptions
	keys    map[string]mirroredKey
	seed    maphash.Seed

	keyspace   *Keyspace // It is pinned to the cluster of the watch's position.
	scans      int
	isScanning bool
	scanner    *Scanner
	missing    []string // Keys that the last scan has not found, and whose deletion is unreported.
}

type mirroredKey struct {
	etag ETag
	hash uint64 // Of the value, because another timeline can use the same ETag for another value.
	scan int    // The number of the scan that has seen this ETag, or 0 if a change has brought it.
}

func newMirror(options WatchOptions) *mirror {
	return &mirror{options: options, keys: map[string]mirroredKey{}, seed: maphash.MakeSeed()}
}

func (m *mirror) startReading(k *Keyspace) {
	m.scans++
	m.keyspace, m.isScanning, m.scanner = k, true, nil
}

func (m *mirror) isReading() bool { return m.isScanning || len(m.missing) > 0 }

// nextDifference examines one key. After an error, the next call continues at the same place.
func (m *mirror) nextDifference(ctx context.Context) (event Event, isDifferent bool, err error) {
	if !m.isScanning {
		event, m.missing = Event{Type: EventDelete, Item: Item{Key: m.missing[0]}}, m.missing[1:]
		return event, true, nil
	}
	item, err := m.nextItem(ctx)
	if item != nil {
		known, found := m.keys[item.Key], mirroredKey{item.ETag, maphash.Bytes(m.seed, item.Value), m.scans}
		event, isDifferent = Event{Type: EventPut, Item: *item}, known.etag != found.etag || known.hash != found.hash
		event.TTL, m.keys[item.Key] = 0, found
	}
	if err == nil && (item == nil || m.options.Key != "") {
		m.finishScan()
	}
	return event, isDifferent, err
}

func (m *mirror) nextItem(ctx context.Context) (*Item, error) {
	if m.options.Key != "" {
		return m.keyspace.get(ctx, m.options.Key, linearizable)
	}
	if m.scanner == nil {
		m.scanner = m.keyspace.Scan(ctx, ScanOptions{Prefix: m.options.Prefix, Start: m.options.Start, End: m.options.End})
		m.scanner.query = linearizable
	}
	return m.scanner.resume()
}

func (m *mirror) finishScan() {
	m.isScanning, m.scanner = false, nil
	for key, known := range m.keys {
		if known.scan != m.scans {
			m.missing = append(m.missing, key)
			delete(m.keys, key)
		}
	}
	sort.Strings(m.missing)
}

// apply returns false for a change that the scan has already included.
func (m *mirror) apply(change Event) bool {
	known, exists := m.keys[change.Key]
	if known.scan != 0 && change.ETag <= known.etag {
		return false
	}
	if change.Type == EventDelete {
		delete(m.keys, change.Key)
		return exists
	}
	m.keys[change.Key] = mirroredKey{etag: change.ETag, hash: maphash.Bytes(m.seed, change.Value)}
	return true
}
