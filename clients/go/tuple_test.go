package multiraft

import (
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/big"
	"math/rand"
	"os"
	"sort"
	"strconv"
	"strings"
	"testing"
	"time"
)

type hexKey string

func (k *hexKey) UnmarshalText(text []byte) error {
	key, err := hex.DecodeString(string(text))
	*k = hexKey(key)
	return err
}

type tupleVectors struct {
	Ordered, Malformed []struct {
		Tuple []any
		Key   hexKey
		Error string
	}
	OtherNaNs []hexKey `json:"other_nans"`
	Spans     []struct {
		Tuple              []any
		Prefix, Start, End hexKey
		Inside, Outside    []hexKey
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func readTupleVectors(t *testing.T) (vectors tupleVectors) {
	check(t, json.Unmarshal(must(os.ReadFile("../tuples.json")), &vectors))
	if len(vectors.Ordered) == 0 || len(vectors.Malformed) == 0 || len(vectors.OtherNaNs) == 0 || len(vectors.Spans) == 0 {
		t.Fatal("a list of vectors is missing")
	}
	return vectors
}

func parsedTuple(elements []any) Tuple {
	tuple := Tuple{}
	for _, element := range elements {
		if nested, isNested := element.([]any); isNested {
			element = parsedTuple(nested)
		}
		tagged, _ := element.(map[string]any)
		for kind, value := range tagged {
			switch text := value.(string); kind {
			case "bytes":
				element = must(hex.DecodeString(text))
			case "float":
				element = must(strconv.ParseFloat(text, 64))
			case "uuid":
				element = *(*UUID)(must(hex.DecodeString(strings.ReplaceAll(text, "-", ""))))
			case "int":
				var err error
				if element, err = strconv.ParseInt(text, 10, 64); err != nil {
					element = must(strconv.ParseUint(text, 10, 64))
				}
			}
		}
		tuple = append(tuple, element)
	}
	return tuple
}

// describeTuple shows the types and the sign of a zero, and makes NaNs equal.
func describeTuple(tuple Tuple) (text string) {
	for _, element := range tuple {
		if nested, isNested := element.(Tuple); isNested {
			text += "(" + describeTuple(nested) + ") "
		} else {
			text += fmt.Sprintf("%T:%#v ", element, element)
		}
	}
	return text
}

func expectTuple(t *testing.T, got, want Tuple) {
	t.Helper()
	if describeTuple(got) != describeTuple(want) {
		t.Fatalf("got %s, want %s", describeTuple(got), describeTuple(want))
	}
}

func expectBadTuple(t *testing.T, err error, problem string) {
	t.Helper()
	var e *Error
	if !errors.As(err, &e) || e.Kind != ErrInvalidRequest || e.Code != "bad_tuple" || !strings.Contains(e.Detail, problem) {
		t.Errorf("got %v, want %q", err, problem)
	}
}

func TestTupleVectorsArePackedAndUnpacked(t *testing.T) {
	var plain Subspace
	vectors := readTupleVectors(t)
	for _, c := range vectors.Ordered {
		if key := must(plain.Pack(parsedTuple(c.Tuple))); key != string(c.Key) {
			t.Errorf("got %x, want %x", key, c.Key)
		}
		expectTuple(t, must(plain.Unpack(string(c.Key))), parsedTuple(c.Tuple))
	}
	for _, key := range vectors.OtherNaNs {
		if must(plain.Pack(must(plain.Unpack(string(key))))) != must(plain.Pack(Tuple{math.NaN()})) {
			t.Errorf("%x is not packed as the usual NaN", key)
		}
	}
}

func TestMalformedTupleIsRefused(t *testing.T) {
	for _, c := range readTupleVectors(t).Malformed {
		_, err := Subspace{}.Unpack(string(c.Key))
		expectBadTuple(t, err, c.Error)
	}
	_, err := Subspace{}.Unpack(strings.Repeat("\x05", 1e6))
	expectBadTuple(t, err, "levels deep")
}

func TestSpanHasTheTupleAndLongerOnes(t *testing.T) {
	for _, c := range readTupleVectors(t).Spans {
		outer, tuple := NewSubspace(string(c.Prefix)), parsedTuple(c.Tuple)
		inner, want := must(outer.Subspace(tuple)), Span{Start: string(c.Start), End: string(c.End)}
		if must(outer.Span(tuple)) != want || must(inner.Span(nil)) != want || inner.Prefix() != want.Start {
			t.Errorf("the span is not %q", want)
		}
		for _, key := range c.Inside {
			expectTuple(t, must(outer.Unpack(string(key))), append(tuple, must(inner.Unpack(string(key)))...))
		}
		for _, key := range c.Outside {
			_, err := inner.Unpack(string(key))
			expectBadTuple(t, err, "not in this subspace")
		}
	}
}

func TestElementWithoutAnEncodingIsRefused(t *testing.T) {
	cycle := Tuple{nil}
	cycle[0] = cycle
	deepest := must(Subspace{}.Unpack(strings.Repeat("\x05", 32) + strings.Repeat("\x00", 32)))
	for _, c := range []struct {
		element any
		problem string
	}{
		{"\xff", "UTF-8"}, {"\xed\xa0\x80", "UTF-8"}, {float32(1), "type float32"}, {[]int{1}, "type []int"},
		{(*int)(nil), "type *int"}, {[15]byte{}, "type [15]uint8"}, {cycle, "levels deep"}, {deepest, "levels deep"},
	} {
		span, err := NewSubspace("a").Span(Tuple{c.element})
		expectBadTuple(t, err, c.problem)
		if _, err := span.bounds(); err == nil {
			t.Errorf("the span after the error %q selects keys", c.problem)
		}
	}
}

func TestRelatedTypesHaveTheSameKey(t *testing.T) {
	var plain Subspace
	key := must(plain.Pack(Tuple{int8(-128), uint16(7), time.Second, OpKind("a"), json.RawMessage("b"), [16]byte{1},
		[]any{nil}, []byte(nil)}))
	expectTuple(t, must(plain.Unpack(key)),
		Tuple{int64(-128), int64(7), int64(1e9), "a", []byte("b"), UUID{1}, Tuple{nil}, []byte{}})
}

func randomTuple(rng *rand.Rand, depth int) Tuple {
	some := func(choices ...string) (text string) {
		for i := rng.Intn(4); i > 0; i-- {
			text += choices[rng.Intn(len(choices))]
		}
		return text
	}
	tuple := make(Tuple, rng.Intn(4))
	for i := range tuple {
		choices := Tuple{
			nil, []byte(some("\x00", "\x01", "a", "\xff")), some("\x00", "a", "é", "\uffff", "\U00010000"),
			int64(rng.Uint64()) >> rng.Intn(64), rng.Uint64() | 1<<63, rng.Intn(2) == 0,
			math.Ldexp(rng.NormFloat64(), rng.Intn(2400)-1200), UUID{byte(rng.Int()), 15: byte(rng.Int())},
		}
		if tuple[i] = choices[rng.Intn(len(choices))]; depth < 3 && rng.Intn(8) == 0 {
			tuple[i] = randomTuple(rng, depth+1)
		}
	}
	return tuple
}

// compareElements is the order that the manual promises, without the encoding.
func compareElements(a, b any) int {
	rank := func(element any) int {
		name := strings.Replace(fmt.Sprintf("%T", element), "uint64", "int64", 1)
		return strings.Index("<nil> []uint8 string multiraft.Tuple int64 float64 bool multiraft.UUID", name)
	}
	if rank(a) != rank(b) {
		return rank(a) - rank(b)
	}
	switch a := a.(type) {
	case Tuple:
		b := b.(Tuple)
		for i := 0; i < len(a) && i < len(b); i++ {
			if order := compareElements(a[i], b[i]); order != 0 {
				return order
			}
		}
		return len(a) - len(b)
	case int64, uint64:
		x, _ := new(big.Int).SetString(fmt.Sprint(a), 10)
		y, _ := new(big.Int).SetString(fmt.Sprint(b), 10)
		return x.Cmp(y)
	case float64:
		if b := b.(float64); a != b {
			return big.NewFloat(a).Cmp(big.NewFloat(b))
		}
		return int(math.Copysign(1, a) - math.Copysign(1, b.(float64)))
	case bool, nil:
		return strings.Compare(fmt.Sprint(a), fmt.Sprint(b))
	}
	return strings.Compare(fmt.Sprintf("%x", a), fmt.Sprintf("%x", b))
}

func TestRandomTuplesRoundTripAndSortLikeTheirKeys(t *testing.T) {
	for seed := int64(1); seed <= 3; seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			rng, space := rand.New(rand.NewSource(seed)), NewSubspace("app/")
			tuples, keys := make([]Tuple, 1000), make([]string, 1000)
			for i := range tuples {
				tuples[i] = randomTuple(rng, 0)
				keys[i] = must(space.Pack(tuples[i]))
			}
			sort.Strings(keys)
			sort.Slice(tuples, func(i, j int) bool { return compareElements(tuples[i], tuples[j]) < 0 })
			for i, key := range keys {
				expectTuple(t, must(space.Unpack(key)), tuples[i])
			}
		})
	}
}
