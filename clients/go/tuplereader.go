package multiraft

import (
	"fmt"
	"math"
	"unicode/utf8"
)

// tupleReader unpacks a key. In each method, start is the position of the element's type code,
// which is already read.
type tupleReader struct {
	key string
	at  int
}

func cannotUnpack(at int, problem string) error {
	return badTuple("cannot unpack the key, because the element at byte %d %s; keep only packed tuples under "+
		"the prefix of a subspace", at, problem)
}

func truncatedElement(at int) error { return cannotUnpack(at, "is truncated") }

func (r *tupleReader) tuple(depth int) (Tuple, error) {
	tuple, first := make(Tuple, 0, 4), r.at
	for r.at < len(r.key) {
		start := r.at
		r.at++
		if depth > 0 && r.key[start] == 0 {
			if !r.isEscape(r.at) {
				return tuple, nil
			}
			r.at++
		}
		element, err := r.element(start, depth)
		if err != nil {
			return nil, err
		}
		tuple = append(tuple, element)
	}
	if depth > 0 {
		return nil, truncatedElement(first - 1)
	}
	return tuple, nil
}

func (r *tupleReader) element(start, depth int) (any, error) {
	code := r.key[start]
	if code > codeLongNegative && code < codeLongPositive {
		return r.integer(start, int(code)-codeZero)
	}
	switch code {
	case codeNull:
		return nil, nil
	case codeFalse, codeTrue:
		return code == codeTrue, nil
	case codeBytes:
		content, err := r.unescaped(start)
		return []byte(content), err
	case codeText:
		text, err := r.unescaped(start)
		if !utf8.ValidString(text) {
			return nil, cannotUnpack(start, "is not valid UTF-8")
		}
		return text, err
	case codeFloat:
		content, err := r.take(start, 8)
		word := bigEndian(content, 0)
		if word&floatSignBit == 0 {
			return math.Float64frombits(^word), err
		}
		return math.Float64frombits(word ^ floatSignBit), err
	case codeUUID:
		var id UUID
		content, err := r.take(start, len(id))
		copy(id[:], content)
		return id, err
	case codeNested:
		if depth == tupleDepthMax {
			return nil, cannotUnpack(start, fmt.Sprintf("is nested more than %d levels deep", tupleDepthMax))
		}
		return r.tuple(depth + 1)
	case codeLongNegative, codeLongPositive:
		return nil, cannotUnpack(start, "is an integer in the unsupported long form")
	}
	return nil, cannotUnpack(start, fmt.Sprintf("has the unsupported type code 0x%02x", code))
}

func (r *tupleReader) isEscape(at int) bool { return at < len(r.key) && r.key[at] == tupleEscape }

func (r *tupleReader) take(start, size int) (string, error) {
	if r.at += size; r.at > len(r.key) {
		return "", truncatedElement(start)
	}
	return r.key[start+1 : r.at], nil
}

// integer takes a negative size for a negative number.
func (r *tupleReader) integer(start, size int) (any, error) {
	isNegative, mask := size < 0, byte(0)
	if isNegative {
		size, mask = -size, 0xff
	}
	digits, err := r.take(start, size)
	magnitude := bigEndian(digits, mask)
	switch {
	case err != nil:
		return nil, err
	case size > 0 && digits[0] == mask:
		return nil, cannotUnpack(start, "is an integer that is not in its shortest form")
	case isNegative && magnitude > -math.MinInt64:
		return nil, cannotUnpack(start, "is an integer outside the range from -2^63 to 2^64 - 1")
	case isNegative:
		return int64(-magnitude), nil
	case magnitude > math.MaxInt64:
		return magnitude, nil
	}
	return int64(magnitude), nil
}

// bigEndian flips the bits of mask in each digit.
func bigEndian(digits string, mask byte) (number uint64) {
	for i := 0; i < len(digits); i++ {
		number = number<<8 | uint64(digits[i]^mask)
	}
	return number
}

func (r *tupleReader) unescaped(start int) (string, error) {
	var content []byte // It stays nil if nothing is escaped, and then the result is a part of the key.
	for {
		zero := indexOfZero(r.key[r.at:])
		if zero < 0 {
			return "", truncatedElement(start)
		}
		run := r.key[r.at : r.at+zero]
		switch r.at += zero + 1; {
		case r.isEscape(r.at):
			content = append(append(content, run...), 0)
			r.at++
		case content == nil:
			return run, nil
		default:
			return string(content) + run, nil
		}
	}
}
