package multiraft

import "sort"

// txnScan merges the stored keys with earlier writes of a transaction, and notes how far it has come.
type txnScan struct {
	txn     *Txn
	options ScanOptions
	bounds  bounds
	known   []Item // The stored items that a refresh has supplied. Those of the scanner follow.
	stored  *Scanner
	ahead   *Item       // The next stored item, if it has been fetched.
	own     []ownWrites // In the order of the scan.
	passed  scanned
	count   int
}

// Scan also sees the writes that the transaction has made before the call. The function runs again
// if a key appears, changes or disappears in the part that it has iterated over. If the scan fails,
// the transaction fails too.
func (t *Txn) Scan(options ScanOptions) *Scanner {
	s := &txnScan{txn: t, options: options, stored: t.keyspace.Scan(t.ctx, options)}
	if t.fail(s.stored.err) != nil {
		return &Scanner{err: t.err}
	}
	s.bounds = s.stored.bounds
	// Each deletion may hide a stored key. With this limit, the pages therefore run out only at the
	// end of the span, or after the limit of the scan or of the transaction is reached.
	limit := options.Limit
	if limit == 0 || limit > transactionStepsMax {
		limit = transactionStepsMax + 1
	}
	for _, writes := range t.writes {
		if s.bounds.has(writes[0].key) {
			if s.own = append(s.own, writes); writes.mayDelete() {
				limit++
			}
			if writes.deletesAtZero() {
				s.stored.options.KeysOnly = false
			}
		}
	}
	s.passed.use = readOf(!s.stored.options.KeysOnly)
	sort.Slice(s.own, func(i, j int) bool { return s.isBefore(s.own[i][0].key, s.own[j][0].key) })
	s.known, s.stored.bounds = t.refreshed.scan(s.bounds, s.stored.options)
	t.hasUsedRefreshed = t.hasUsedRefreshed || s.stored.bounds != s.bounds
	s.stored.options.Limit, s.stored.query = limit-len(s.known), t.consistency
	s.stored.isLastPage = s.stored.bounds.isEmpty() || limit <= len(s.known)
	t.reads.scans = append(t.reads.scans, &s.passed)
	return &Scanner{merged: s}
}

func (s *txnScan) isBefore(a, b string) bool { return a != b && (a < b) != s.options.Reverse }

// next returns nil at the end.
func (s *txnScan) next() (*Item, error) {
	t := s.txn
	for t.err == nil && (s.options.Limit == 0 || s.count < s.options.Limit) {
		if s.ahead == nil {
			s.ahead = s.nextStored()
		}
		if t.fail(s.stored.err) != nil {
			break
		}
		if s.ahead == nil && len(s.own) == 0 {
			s.passed.bounds = s.bounds
			break
		}
		writes, stored := s.passKey()
		item, err := writes.itemAfter(stored, s.options.KeysOnly)
		if t.hasRoom(0) && t.fail(err) == nil && item != nil {
			s.count++
			return item, nil
		}
	}
	return nil, t.err
}

// nextStored returns nil at the end, and after a failure.
func (s *txnScan) nextStored() (item *Item) {
	if len(s.known) > 0 {
		item, s.known = &s.known[0], s.known[1:]
		return item
	}
	if len(s.stored.page) == 0 && !s.stored.isLastPage {
		defer s.txn.noteWait(clock(), readWait{scan: &s.passed})
	}
	if s.stored.Next() {
		stored := s.stored.Item()
		item = &stored
	}
	return item
}

// passKey takes the next key, which has writes, a stored item, or both.
func (s *txnScan) passKey() (writes ownWrites, stored *Item) {
	var key string
	if len(s.own) > 0 && (s.ahead == nil || !s.isBefore(s.ahead.Key, s.own[0][0].key)) {
		key, writes, s.own = s.own[0][0].key, s.own[0], s.own[1:]
	}
	if s.ahead != nil && (writes == nil || s.ahead.Key == key) {
		key, stored, s.ahead = s.ahead.Key, s.ahead, nil
		s.txn.reads.note(key, stored, !s.stored.options.KeysOnly)
		s.passed.count++
	}
	if s.passed.bounds = s.bounds; s.options.Reverse {
		s.passed.start = key
	} else {
		s.passed.end = key + "\x00"
	}
	return writes, stored
}
