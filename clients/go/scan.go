package multiraft

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
)

const pageItemsMax = 1000

// ScanOptions selects the keys of a scan. The zero value selects all keys.
type ScanOptions struct {
	Prefix     string
	Start, End string // End is exclusive. Both must begin with Prefix.
	Limit      int    // The largest number of items, or 0 for all.
	Reverse    bool
	KeysOnly   bool // The values of the items are empty.
}

// Scanner iterates over items in key order. It holds one page at a time, and needs no closing.
// It is not safe for concurrent use.
type Scanner struct {
	ctx        context.Context
	keyspace   *Keyspace
	options    ScanOptions
	bounds     bounds
	merged     *txnScan // In a transaction, the items come from here.
	query      string
	page       []jsonItem
	pageToken  string
	epoch      epoch // That of the first page.
	isLastPage bool
	count      int
	item       Item
	err        error
}

// Scan lists keys. Each page is a consistent state, but different pages may show different states.
// The client's timeout applies to each page, and ctx to the whole scan.
// Inside [Keyspace.Transact], use [Txn.Scan], because this scan is not protected.
func (k *Keyspace) Scan(ctx context.Context, options ScanOptions) *Scanner {
	s := &Scanner{ctx: ctx, keyspace: k, options: options}
	s.bounds, s.err = Span{options.Prefix, options.Start, options.End}.bounds()
	s.isLastPage = s.bounds.isEmpty()
	if options.Limit < 0 {
		s.err = invalid("the limit must be at least 0")
	}
	return s
}

// Count returns the number of keys in a span. It counts one range at a time.
func (k *Keyspace) Count(ctx context.Context, span Span) (int64, error) {
	b, err := span.bounds()
	if err != nil || b.isEmpty() {
		return 0, err
	}
	var result struct{ Count int64 }
	start, end := k.boundParameters(b)
	r := k.request(http.MethodGet, "/kv", "&count_only=true"+start+end)
	r.result, r.isLongWork = &result, true
	_, err = k.read(ctx, r)
	return result.Count, err
}

// boundParameters leaves a snapshot's own bounds to the node. Long ones would not fit beside its id.
func (k *Keyspace) boundParameters(b bounds) (start, end string) {
	if k.snapshot == nil || b.start != k.snapshot.bounds.start {
		start = parameter("start", b.start)
	}
	if k.snapshot == nil || b.end != k.snapshot.bounds.end {
		end = parameter("end", b.endKey())
	}
	return start, end
}

// Next advances to the next item. After it has returned false, check [Scanner.Err].
func (s *Scanner) Next() bool {
	if s.merged != nil {
		item, err := s.merged.next()
		if s.err = err; item != nil {
			s.item = *item
		}
		return item != nil
	}
	for len(s.page) == 0 {
		if s.err != nil || s.isLastPage {
			return false
		}
		s.err = s.fetch()
	}
	s.item, s.page = s.keyspace.itemWithTTL(&s.page[0]), s.page[1:]
	return true
}

// Item returns the current item.
func (s *Scanner) Item() Item { return s.item }

// Err returns the error that has ended the scan, or nil.
func (s *Scanner) Err() error { return s.err }

// resume returns the next item, or nil at the end. After an error, it asks for the same page again.
func (s *Scanner) resume() (*Item, error) {
	if s.err = nil; s.Next() {
		return &s.item, nil
	}
	return nil, s.err
}

func (s *Scanner) fetch() error {
	o, limit := s.options, pageItemsMax
	if o.Limit != 0 && o.Limit-s.count < limit {
		limit = o.Limit - s.count
	}
	query := s.query + "&limit=" + strconv.Itoa(limit)
	if o.KeysOnly {
		query += "&keys_only=true"
	}
	from, to := s.keyspace.boundParameters(s.bounds)
	if o.Reverse {
		query, from, to = query+"&order=desc", to, from
	}
	if s.pageToken != "" {
		from = "&page_token=" + url.QueryEscape(s.pageToken) // Three long keys would not fit into a request.
	}
	var page struct {
		Items []jsonItem
		Token string `json:"next_page_token"`
	}
	r := s.keyspace.request(http.MethodGet, "/kv", query+from+to)
	if r.result = &page; s.epoch != 0 {
		r.epoch = s.epoch
	}
	a, err := s.keyspace.read(s.ctx, r)
	if err != nil {
		return err
	}
	s.epoch = a.epoch
	s.page, s.pageToken, s.count = page.Items, page.Token, s.count+len(page.Items)
	s.isLastPage = page.Token == "" || (o.Limit != 0 && s.count >= o.Limit)
	return nil
}
