package multiraft

import "strings"

// These stand for open bounds, so that all bounds can be compared.
var firstKey, afterAllKeys = "\x00", strings.Repeat("\xff", keyBytesMax+1)

// Span selects the keys of a count. The zero value selects all keys.
type Span struct {
	Prefix     string
	Start, End string // End is exclusive. Both must begin with Prefix.
}

// bounds are those of a checked span. The end is exclusive.
type bounds struct{ start, end string }

func (s Span) bounds() (bounds, error) {
	b := bounds{s.Start, s.End}
	switch {
	case len(s.Prefix) > keyBytesMax || len(s.Start) > keyBytesMax || len(s.End) > keyBytesMax:
		return b, invalid("prefix, start and end may have at most %d bytes", keyBytesMax)
	case s.End != "" && s.End <= s.Start:
		return b, invalid("end must be greater than start, also in a reverse scan")
	case s.Start != "" && !strings.HasPrefix(s.Start, s.Prefix), s.End != "" && !strings.HasPrefix(s.End, s.Prefix):
		return b, invalid("start and end are whole keys, so they must begin with the prefix")
	}
	if b.start == "" {
		b.start = s.Prefix
	}
	if b.start == "" {
		b.start = firstKey
	}
	if b.end == "" {
		b.end = afterPrefix(s.Prefix)
	}
	return b, nil
}

// unmixedBounds is for a subject that takes either a prefix, or a start and an end.
func (s Span) unmixedBounds(subject string) (bounds, error) {
	if s.Prefix != "" && s.Start+s.End != "" {
		return bounds{}, invalid("%s cannot combine a prefix with start or end", subject)
	}
	return s.bounds()
}

func (s Span) query() string {
	return parameter("prefix", s.Prefix) + parameter("start", s.Start) + parameter("end", s.End)
}

func afterPrefix(prefix string) string {
	for i := len(prefix) - 1; i >= 0; i-- {
		if prefix[i] != 0xff {
			return prefix[:i] + string([]byte{prefix[i] + 1})
		}
	}
	return afterAllKeys
}

// firstKeyFrom is needed because the end of a span can be longer than any key, but the start of a scan cannot.
func firstKeyFrom(bound string) string {
	if len(bound) > keyBytesMax {
		return afterPrefix(bound[:keyBytesMax])
	}
	return bound
}

func (b bounds) isEmpty() bool { return b.start >= b.end }

func (b bounds) has(key string) bool { return b.start <= key && key < b.end }

// endKey is empty for an open end.
func (b bounds) endKey() string {
	if b.end == afterAllKeys {
		return ""
	}
	return b.end
}

func (b bounds) hasCount(count int) operand {
	return operand{Start: []byte(b.start), End: []byte(b.endKey()), Count: &count}
}
