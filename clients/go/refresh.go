package multiraft

import (
	"context"
	"net/http"
	"sort"
	"time"
)

const reservationReleaseTimeout = 250 * time.Millisecond

type jsonSelector struct {
	operand
	KeysOnly bool   `json:"keys_only,omitempty"`
	Mode     string `json:"mode,omitempty"`
}

type jsonReserve struct {
	ID        string `json:"id"`
	Millis    int64  `json:"ms"`
	AgeMillis int64  `json:"age_ms"`
}

func encodeSelectors(selectors []selector) []jsonSelector {
	encoded := make([]jsonSelector, len(selectors))
	for i, s := range selectors {
		e := &encoded[i]
		if e.KeysOnly = !s.use.has(useValue); s.isKey {
			e.Key = []byte(s.start)
		} else {
			e.Start, e.End = []byte(s.start), []byte(s.endKey())
		}
		if s.use == useAdd {
			e.Mode = "add"
		} else if s.use.has(useAdd | useWrite) {
			e.Mode = "write"
		}
	}
	return encoded
}

// refreshed is the current state of what a transaction has read, from which its next run starts.
// The zero value is for a run that follows no refresh.
type refreshed struct {
	isConsistent, isReserved bool
	items                    map[string]*Item
	spans                    []refreshedSpan
}

type refreshedSpan struct {
	selector
	items []Item // In key order.
}

func (s *refreshedSpan) position(key string) int {
	return sort.Search(len(s.items), func(i int) bool { return s.items[i].Key >= key })
}

func (r *refreshed) add(s selector, items []Item) {
	if !s.isKey {
		r.spans = append(r.spans, refreshedSpan{s, items})
	} else if len(items) == 0 {
		r.items[s.start] = nil
	}
	for i := 0; i < len(items) && s.use.has(useValue); i++ {
		r.items[items[i].Key] = &items[i]
	}
}

func (r *refreshed) item(key string) (item *Item, isKnown bool) {
	if item, isKnown := r.items[key]; isKnown {
		return item, true
	}
	for _, span := range r.spans {
		if span.has(key) {
			return nil, span.position(key) == span.position(key+"\x00")
		}
	}
	return nil, false
}

// scan returns the first items of a scan, and the part of its span that is left to fetch.
func (r *refreshed) scan(b bounds, o ScanOptions) (first []Item, rest bounds) {
	for _, span := range r.spans {
		hasFirst := span.has(b.start)
		if rest = (bounds{firstKeyFrom(span.end), b.end}); o.Reverse {
			hasFirst, rest = span.start < b.end && b.end <= span.end, bounds{b.start, span.start}
		}
		if b.isEmpty() || !hasFirst || !(o.KeysOnly || span.use.has(useValue)) {
			continue
		}
		for _, item := range span.items[span.position(b.start):span.position(b.end)] {
			// The application may change the value, and then scan again.
			if item.Value = clone(item.Value); o.KeysOnly {
				item.Value = nil
			}
			first = append(first, item)
		}
		if o.Reverse {
			sort.Slice(first, func(i, j int) bool { return first[i].Key > first[j].Key })
		}
		return first, rest
	}
	return nil, b
}

func (k *Keyspace) refresh(ctx context.Context, selectors []selector, isConsistent bool, reserve *jsonReserve) (*refreshed, error) {
	var response struct {
		Results              []struct{ Items []jsonItem }
		Consistent, Reserved bool
	}
	r := k.request(http.MethodPost, "/txn/refresh", "")
	r.result = &response
	body := struct {
		Keys       []jsonSelector `json:"keys"`
		Consistent bool           `json:"consistent"`
		Reserve    *jsonReserve   `json:"reserve,omitempty"`
	}{encodeSelectors(selectors), isConsistent, reserve}
	if _, err := k.callJSON(ctx, r, body); err != nil {
		return nil, err
	}
	result := &refreshed{isReserved: response.Reserved, items: map[string]*Item{}}
	if len(response.Results) == len(selectors) {
		result.isConsistent = response.Consistent
		for i, found := range response.Results {
			items := make([]Item, len(found.Items))
			for j := range items {
				items[j] = k.itemWithTTL(&found.Items[j])
			}
			result.add(selectors[i], items)
		}
	}
	return result, nil
}

// releaseReservation ignores the context of the transaction, which may have been cancelled.
func (k *Keyspace) releaseReservation(id string, selectors []selector) {
	ctx, cancel := context.WithTimeout(context.Background(), reservationReleaseTimeout)
	defer cancel()
	r := k.request(http.MethodPost, "/txn/release", "")
	r.needsNoSlot = true
	_, _ = k.callJSON(ctx, r, map[string]any{"id": id, "keys": encodeSelectors(selectors)}) // Otherwise it expires.
}
