package multiraft

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/bits"
	"reflect"
	"strings"
	"unicode/utf8"
)

// A Tuple is the elements of a key; see [Subspace]. An element is nil, a []byte, a string of valid
// UTF-8, a Tuple or []any, an integer of any type, a float64, a bool or a [UUID]. Your own types of
// strings, bytes, numbers and Booleans are packed like their underlying types.
//
// An integer is unpacked as an int64, or as a uint64 if it is too large for that.
type Tuple []any

// A UUID is an element of a [Tuple]. The UUID type of another package can be packed directly if it
// is a [16]byte.
type UUID [16]byte

// docs/formats/tuples.md specifies the encoding for all languages.
const (
	codeNull         = 0x00
	codeBytes        = 0x01
	codeText         = 0x02
	codeNested       = 0x05
	codeLongNegative = 0x0b
	codeZero         = 0x14 // Plus the number of bytes of an integer, or minus that if it is negative.
	codeLongPositive = 0x1d
	codeFloat        = 0x21
	codeFalse        = 0x26
	codeTrue         = 0x27
	codeUUID         = 0x30

	tupleEscape   = 0xff // It follows each zero that does not end a string or a nested tuple.
	tupleDepthMax = 32
	floatSignBit  = 1 << 63
	packedNaNBits = 0x7ff8 << 48 // math.NaN has other bits than the NaN of other languages.
)

func badTuple(format string, arguments ...any) error {
	return &Error{Kind: ErrInvalidRequest, Code: "bad_tuple", Detail: fmt.Sprintf(format, arguments...)}
}

func cannotPack(format string, arguments ...any) error {
	return badTuple("cannot pack the tuple, because an element "+format, arguments...)
}

func appendTuple(key []byte, tuple Tuple, depth int) (_ []byte, err error) {
	for _, element := range tuple {
		nested, isNested := element.(Tuple)
		if !isNested {
			nested, isNested = element.([]any)
		}
		switch {
		case isNested && depth == tupleDepthMax:
			err = cannotPack("is nested more than %d levels deep; flatten it", tupleDepthMax)
		case isNested:
			key, err = appendTuple(append(key, codeNested), nested, depth+1)
			key = append(key, 0)
		case element == nil && depth > 0:
			key = append(key, codeNull, tupleEscape)
		case element == nil:
			key = append(key, codeNull)
		default:
			key, err = appendScalar(key, reflect.ValueOf(element))
		}
		if err != nil {
			return nil, err
		}
	}
	return key, nil
}

func appendScalar(key []byte, value reflect.Value) ([]byte, error) {
	switch kind := value.Kind(); {
	case kind == reflect.String:
		if !utf8.ValidString(value.String()) {
			return nil, cannotPack("is not valid UTF-8; pass a []byte instead")
		}
		return appendEscaped(append(key, codeText), value.String()), nil
	case value.CanInt() && value.Int() < 0:
		return appendInteger(key, true, -uint64(value.Int())), nil
	case value.CanInt():
		return appendInteger(key, false, uint64(value.Int())), nil
	case value.CanUint():
		return appendInteger(key, false, value.Uint()), nil
	case kind == reflect.Float64:
		return appendFloat(key, value.Float()), nil
	case kind == reflect.Bool && value.Bool():
		return append(key, codeTrue), nil
	case kind == reflect.Bool:
		return append(key, codeFalse), nil
	case kind == reflect.Slice && value.Type().Elem().Kind() == reflect.Uint8:
		return appendEscaped(append(key, codeBytes), string(value.Bytes())), nil
	case kind == reflect.Array && value.CanConvert(uuidType):
		id := value.Convert(uuidType).Interface().(UUID)
		return append(append(key, codeUUID), id[:]...), nil
	}
	return nil, cannotPack("has the type %s; use nil, []byte, string, an integer, float64, bool, UUID or Tuple", value.Type())
}

var uuidType = reflect.TypeOf(UUID{})

func appendEscaped(key []byte, content string) []byte {
	for {
		zero := indexOfZero(content)
		if zero < 0 {
			return append(append(key, content...), 0)
		}
		key = append(append(key, content[:zero]...), 0, tupleEscape)
		content = content[zero+1:]
	}
}

// indexOfZero spares a search where zeros follow each other.
func indexOfZero(content string) int {
	if content != "" && content[0] == 0 {
		return 0
	}
	return strings.IndexByte(content, 0)
}

func appendInteger(key []byte, isNegative bool, magnitude uint64) []byte {
	size := (bits.Len64(magnitude) + 7) / 8
	code := codeZero + size
	if isNegative {
		code, magnitude = codeZero-size, ^magnitude
	}
	var digits [8]byte
	binary.BigEndian.PutUint64(digits[:], magnitude)
	return append(append(key, byte(code)), digits[8-size:]...)
}

func appendFloat(key []byte, number float64) []byte {
	word := math.Float64bits(number)
	if math.IsNaN(number) {
		word = packedNaNBits
	}
	if word&floatSignBit == 0 {
		word ^= floatSignBit
	} else {
		word = ^word
	}
	return binary.BigEndian.AppendUint64(append(key, codeFloat), word)
}
