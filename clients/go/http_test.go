package multiraft

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"os"
	"reflect"
	"strings"
	"testing"
	"testing/iotest"
	"time"
)

// latin1 is a JSON string in which each character stands for one byte.
type latin1 string

func (l *latin1) UnmarshalText(text []byte) error {
	var decoded []byte
	for _, character := range string(text) {
		decoded = append(decoded, byte(character))
	}
	*l = latin1(decoded)
	return nil
}

type parsedResponse struct {
	Status  int
	Headers map[string]string
	Body    latin1
	Closes  bool
}

type responseCase struct {
	Name               string
	Text               latin1
	Then               parsedResponse
	Error              string
	EndsWithConnection bool `json:"ends_with_connection"`
}

func responseCases(t testing.TB) []responseCase {
	text, err := os.ReadFile("../responses.json")
	check(t, err)
	var table struct{ Cases []responseCase }
	check(t, json.Unmarshal(text, &table))
	return table.Cases
}

func parseResponse(source io.Reader) (h head, body []byte, hasRest bool, err error) {
	reader := bufio.NewReader(source)
	if h, err = readHead(reader); err == nil {
		body, err = h.readBody(reader)
	}
	_, end := reader.Peek(1)
	return h, body, end == nil, err
}

// parse returns either the response, with the headers that the case names, or the kind of error.
func (c responseCase) parse(source io.Reader) (parsed parsedResponse, kind string) {
	h, body, hasRest, err := parseResponse(source)
	switch {
	case err == io.EOF || err == io.ErrUnexpectedEOF:
		return parsed, "truncated"
	case err == errEncoded:
		return parsed, "encoded"
	case err != nil:
		return parsed, "malformed"
	}
	parsed = parsedResponse{Status: h.status, Body: latin1(body), Closes: h.closes || hasRest}
	if c.Then.Headers != nil {
		parsed.Headers = map[string]string{}
	}
	for name := range c.Then.Headers {
		parsed.Headers[name], _ = findField(h.lines, name)
	}
	return parsed, ""
}

func TestResponsesAreParsedAsTheTableSays(t *testing.T) {
	for _, c := range responseCases(t) {
		t.Run(c.Name, func(t *testing.T) {
			expect := func(source io.Reader, then parsedResponse, expectedKind string) {
				t.Helper()
				if parsed, kind := c.parse(source); kind != expectedKind || !reflect.DeepEqual(parsed, then) {
					t.Fatalf("got %+v and the error %q", parsed, kind)
				}
			}
			text := string(c.Text)
			expect(iotest.OneByteReader(strings.NewReader(text)), c.Then, c.Error)
			for cut := 0; cut < len(text); cut++ {
				expect(io.MultiReader(strings.NewReader(text[:cut]), strings.NewReader(text[cut:])), c.Then, c.Error)
			}
			if c.Error != "" || c.EndsWithConnection {
				return
			}
			closing := c.Then
			closing.Closes = true
			expect(strings.NewReader(text+"H"), closing, "")
			for cut := 0; cut < len(text); cut++ {
				expect(strings.NewReader(text[:cut]), parsedResponse{}, "truncated")
			}
		})
	}
}

func TestHeaderMayBeLongerThanTheBuffer(t *testing.T) {
	long := strings.Repeat("b", 5000)
	h, _, _, err := parseResponse(strings.NewReader("HTTP/1.1 204 \r\nA: " + long + "\r\n\r\n"))
	if value, _ := findField(h.lines, "A"); err != nil || value != long {
		t.Error(len(value), err)
	}
}

func TestCompressedResponseIsRefusedAndLeavesAWriteInDoubt(t *testing.T) {
	t.Parallel()
	n := startNode(t, func(w http.ResponseWriter, r *http.Request) {
		if accepted := r.Header.Get("Accept-Encoding"); accepted != "identity" {
			t.Errorf("the request accepts %q", accepted)
		}
		w.Header().Set("Content-Encoding", "zstd")
		reply("packed")(w, r)
	})
	db := open(t, []string{n.address}, WithTimeout(2*time.Second))
	_, readError := db.Get(background, "a")
	_, writeError := db.Put(background, "a", []byte("b"))
	for kind, err := range map[error]error{ErrUnavailable: readError, ErrOutcomeUnknown: writeError} {
		if !errors.Is(err, kind) || !hasCode(err, "encoded_response") || !strings.Contains(err.Error(), "turn off compression") {
			t.Errorf("got %v instead of %v", err, kind)
		}
	}
}

// FuzzResponse compares the parser with that of the standard library, where both accept the text.
func FuzzResponse(f *testing.F) {
	for _, c := range responseCases(f) {
		f.Add(string(c.Text))
	}
	f.Fuzz(func(t *testing.T, text string) {
		h, body, _, err := parseResponse(iotest.OneByteReader(strings.NewReader(text)))
		theirs, theirError := http.ReadResponse(bufio.NewReader(strings.NewReader(text)), nil)
		if err != nil || theirError != nil || theirs.StatusCode < http.StatusOK || theirs.ProtoMinor == 0 {
			return
		}
		theirBody, err := io.ReadAll(theirs.Body)
		if err == nil && (h.status != theirs.StatusCode || !bytes.Equal(body, theirBody)) {
			t.Fatalf("%q has the status %d and the body %q", text, h.status, body)
		}
	})
}
