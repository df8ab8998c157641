package multiraft

import "sort"

// readSet is what one run of a transaction has read.
type readSet struct {
	keys       []string         // In the order of their first reads.
	etags      map[string]ETag  // A missing key has 0.
	items      map[string]*Item // It lacks the keys of a scan without values.
	scans      []*scanned
	hasChanged bool
}

// scanned is the part of its span that a scan has passed, and the number of stored keys in that part.
type scanned struct {
	selector
	count int
}

func newReadSet() readSet { return readSet{etags: map[string]ETag{}, items: map[string]*Item{}} }

func (r *readSet) note(key string, item *Item, hasValue bool) {
	var etag ETag
	if item != nil {
		etag = item.ETag
	}
	if first, isKnown := r.etags[key]; !isKnown {
		r.keys, r.etags[key] = append(r.keys, key), etag
	} else if first != etag {
		r.hasChanged = true
	}
	if _, isKnown := r.items[key]; hasValue && !isKnown {
		r.items[key] = item
	}
}

// comparisons show that the reads still hold. There are none if the reads contradict each other.
func (r *readSet) comparisons() (compare []Compare, areConsistent bool) {
	if r.hasChanged {
		return nil, false
	}
	var found []string
	for _, key := range r.keys {
		if etag := r.etags[key]; etag == 0 {
			compare = append(compare, CompareAbsent(key))
		} else {
			compare, found = append(compare, CompareETag(key, etag)), append(found, key)
		}
	}
	sort.Strings(found)
	count := func(b bounds) int { return sort.SearchStrings(found, b.end) - sort.SearchStrings(found, b.start) }
	for _, scan := range r.scans {
		if count(scan.bounds) != scan.count {
			return nil, false // The scan has missed a key that another read has found.
		}
	}
	for _, span := range r.spans() {
		compare = append(compare, Compare{operand: span.hasCount(count(span.bounds))})
	}
	return compare, true
}

func (r *readSet) hasPassed(key string) bool {
	for _, scan := range r.scans {
		if scan.start <= key && key < scan.end {
			return true
		}
	}
	return false
}

func (r *readSet) spans() cover {
	passed := make([]selector, len(r.scans))
	for i, scan := range r.scans {
		passed[i] = scan.selector
	}
	return union(passed)
}

func (r *readSet) footprint() footprint {
	used := footprint{map[string]use{}, r.spans()}
	for _, key := range r.keys {
		_, hasValue := r.items[key]
		used.keys[key] = readOf(hasValue)
	}
	return used
}
