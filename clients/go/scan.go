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
	Start, End string // End is exclusive. Neither can be combined with Prefix.
	Limit      int    // The largest number of items, or 0 for all.
	Reverse    bool
}

// Scanner iterates over items in key order. It holds one page at a time, and needs no closing.
// It is not safe for concurrent use.
type Scanner struct {
	ctx        context.Context
	keyspace   *Keyspace
	options    ScanOptions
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
func (k *Keyspace) Scan(ctx context.Context, options ScanOptions) *Scanner {
	s := &Scanner{ctx: ctx, keyspace: k, options: options, err: checkSpan(options.Prefix, options.Start, options.End)}
	if options.Limit < 0 {
		s.err = invalid("the limit must be at least 0")
	}
	return s
}

func checkSpan(prefix, start, end string) error {
	switch {
	case prefix != "" && start+end != "":
		return invalid("a prefix cannot be combined with start or end")
	case len(prefix+start) > keyBytesMax || len(end) > keyBytesMax:
		return invalid("prefix, start and end may have at most %d bytes", keyBytesMax)
	case end != "" && end <= start:
		return invalid("end must be greater than start, also in a reverse scan")
	}
	return nil
}

// Next advances to the next item. After it has returned false, check [Scanner.Err].
func (s *Scanner) Next() bool {
	for len(s.page) == 0 {
		if s.err != nil || s.isLastPage {
			return false
		}
		s.err = s.fetch()
	}
	s.item, s.page = s.page[0].item(), s.page[1:]
	return true
}

// Item returns the current item.
func (s *Scanner) Item() Item { return s.item }

// Err returns the error that has ended the scan, or nil.
func (s *Scanner) Err() error { return s.err }

func (s *Scanner) fetch() error {
	o, limit := s.options, pageItemsMax
	if o.Limit != 0 && o.Limit-s.count < limit {
		limit = o.Limit - s.count
	}
	query := s.query + "&limit=" + strconv.Itoa(limit) + parameter("prefix", o.Prefix)
	from, to := parameter("start", o.Start), parameter("end", o.End)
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
	a, err := s.keyspace.caller.call(s.ctx, r)
	if err != nil {
		return err
	}
	s.epoch = a.epoch
	s.page, s.pageToken, s.count = page.Items, page.Token, s.count+len(page.Items)
	s.isLastPage = page.Token == "" || (o.Limit != 0 && s.count >= o.Limit)
	return nil
}
