package multiraft

import "strings"

// A Subspace turns tuples into keys with a common prefix. The keys sort element by element, and
// have FoundationDB's encoding. For an element or a key that is not valid, the methods return
// [ErrInvalidRequest] with the code bad_tuple. The zero value has no prefix.
type Subspace struct{ prefix string }

// NewSubspace returns the subspace whose keys begin with prefix.
func NewSubspace(prefix string) Subspace { return Subspace{prefix} }

// Prefix returns the bytes with which all keys of the subspace begin.
func (s Subspace) Prefix() string { return s.prefix }

// Pack returns the key of a tuple.
func (s Subspace) Pack(tuple Tuple) (string, error) {
	var space [128]byte // Most keys fit, and then only the result is allocated.
	key, err := appendTuple(append(space[:0], s.prefix...), tuple, 0)
	return string(key), err
}

// Unpack returns the tuple of a key that [Subspace.Pack] has made.
func (s Subspace) Unpack(key string) (Tuple, error) {
	if !s.Contains(key) {
		return nil, badTuple("cannot unpack the key, because it is not in this subspace; use the subspace that has packed it")
	}
	reader := tupleReader{key, len(s.prefix)}
	return reader.tuple(0)
}

// Span returns the Start and End of this tuple and of all longer ones that begin with it.
// After an error it returns a span that all calls refuse, because the zero value would select all keys.
func (s Subspace) Span(tuple Tuple) (Span, error) {
	start, err := s.Pack(tuple)
	if err != nil {
		return Span{Start: firstKey, End: firstKey}, err
	}
	// No element begins with 0xff. After a string, that byte would continue the string.
	return Span{Start: start, End: start + "\xff"}, nil
}

// Contains reports whether the key is in the span of the empty tuple. Such a key may still be malformed.
func (s Subspace) Contains(key string) bool {
	return strings.HasPrefix(key, s.prefix) && !strings.HasPrefix(key[len(s.prefix):], "\xff")
}

// Subspace returns the subspace whose prefix is the key of this tuple.
func (s Subspace) Subspace(tuple Tuple) (Subspace, error) {
	prefix, err := s.Pack(tuple)
	return Subspace{prefix}, err
}
