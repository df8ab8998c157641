package multiraft

import "sort"

const (
	transactionBytesMax = 4 << 20
	spanBytes           = 8 << 10 // What a node charges for a span.
)

// use says what runs of a transaction have done with a key or a span.
type use uint8

const (
	useRead  use = 1 << iota
	useValue     // The read needed the value.
	useAdd
	useWrite
)

func (u use) has(one use) bool { return u&one != 0 }

func readOf(hasValue bool) use {
	if hasValue {
		return useRead | useValue
	}
	return useRead
}

// selector is a key or a span of a refresh.
type selector struct {
	bounds
	use   use
	isKey bool
}

func keySelector(key string, u use) selector { return selector{bounds{key, key + "\x00"}, u, true} }

// cover is a set of keys. Its spans are sorted, and neither overlap nor touch.
type cover []selector

func union(spans ...[]selector) (joined cover) {
	var all []selector
	for _, some := range spans {
		all = append(all, some...)
	}
	sort.Slice(all, func(i, j int) bool { return all[i].start < all[j].start })
	for _, span := range all {
		switch last := len(joined) - 1; {
		case span.isEmpty():
		case last < 0 || span.start > joined[last].end:
			joined = append(joined, selector{bounds: span.bounds, use: span.use})
		default:
			if joined[last].use |= span.use; span.end > joined[last].end {
				joined[last].end = span.end
			}
		}
	}
	return joined
}

// firstEndingAfter returns nil if there is no such span.
func (c cover) firstEndingAfter(key string) *selector {
	if i := sort.Search(len(c), func(i int) bool { return c[i].end > key }); i < len(c) {
		return &c[i]
	}
	return nil
}

func (c cover) containsAll(spans ...selector) bool {
	for _, b := range spans {
		if span := c.firstEndingAfter(b.start); span == nil || span.start > b.start || span.end < b.end {
			return false
		}
	}
	return true
}

func (c cover) overlaps(b selector) bool {
	span := c.firstEndingAfter(b.start)
	return span != nil && span.start < b.end
}

// footprint has the keys and spans that runs of a transaction have used.
type footprint struct {
	keys  map[string]use
	spans cover
}

func (f footprint) joined(other footprint) footprint {
	both := footprint{map[string]use{}, union(f.spans, other.spans)}
	for _, keys := range []map[string]use{f.keys, other.keys} {
		for key, u := range keys {
			both.keys[key] |= u
		}
	}
	return both
}

// keysWith returns the keys that have one of these uses, in their order.
func (f footprint) keysWith(uses use) (keys []selector) {
	for key, u := range f.keys {
		if u.has(uses) {
			keys = append(keys, keySelector(key, u))
		}
	}
	sort.Slice(keys, func(i, j int) bool { return keys[i].start < keys[j].start })
	return keys
}

func (f footprint) allKeys() []selector { return f.keysWith(useRead | useAdd | useWrite) }

func (f footprint) cover() cover { return union(f.allKeys(), f.spans) }

func (f footprint) reads() footprint {
	reads := footprint{map[string]use{}, f.spans}
	for key, u := range f.keys {
		if u.has(useRead) {
			reads.keys[key] = readOf(u.has(useValue))
		}
	}
	return reads
}

func (f footprint) sharedWith(other footprint) footprint {
	shared, theirs := footprint{keys: map[string]use{}}, other.cover()
	for key, u := range f.keys {
		if theirs.overlaps(keySelector(key, u)) {
			shared.keys[key] = u
		}
	}
	for _, span := range f.spans {
		if theirs.overlaps(span) {
			shared.spans = append(shared.spans, span)
		}
	}
	return shared
}

// selectors takes from history the ways in which other runs have used the same keys.
func (f footprint) selectors(history footprint) (selectors []selector) {
	all := f.joined(history)
	changed, withValues := union(all.keysWith(useAdd|useWrite)), cover{}
	for _, span := range f.spans {
		if span.use.has(useValue) {
			withValues = append(withValues, span)
		}
		if changed.overlaps(span) {
			span.use |= useWrite
		}
		selectors = append(selectors, span)
	}
	for _, key := range f.allKeys() {
		suppliers := f.spans
		if key.use = all.keys[key.start]; key.use.has(useValue) {
			suppliers = withValues
		}
		if !suppliers.containsAll(key) {
			selectors = append(selectors, key)
		}
	}
	return selectors
}

func (f footprint) fitsARefresh() bool {
	bytes := spanBytes * len(f.spans)
	for key := range f.keys {
		bytes += len(key)
	}
	return len(f.keys)+len(f.spans) <= transactionStepsMax && bytes <= transactionBytesMax
}
