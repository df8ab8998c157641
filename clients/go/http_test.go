package multiraft

import (
	"bufio"
	"bytes"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/iotest"
)

const statusOK = "HTTP/1.1 200 OK\r\n"

var validResponses = map[string]string{
	statusOK + "etag:  7 \r\nContent-Length: 2\r\n\r\nab":                                             "ab",
	"HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 204\r\nETag: 7\r\n\r\n":                                    "",
	statusOK + "ETag: 7\r\nA: " + strings.Repeat("b", 5000) + "\r\nContent-Length: 0\r\n\r\n":         "",
	statusOK + "ETag: 7\r\nTransfer-Encoding: Chunked\r\n\r\n1\r\na\r\n1;x\r\nb\r\n0\r\nA: b\r\n\r\n": "ab",
}

var malformedResponses = []string{
	"SSH-2.0-OpenSSH\r\n",
	"HTTP/1.1 2000\r\n\r\n",
	statusOK + "A b\r\n\r\n",
	statusOK + "A: b\rInjected: c\r\n\r\n",
	statusOK + "A: b\r\n folded: c\r\n\r\n",
	statusOK + "Content-Length: -1\r\n\r\n",
	statusOK + "Content-Length: 0\r\nContent-Length: 1\r\n\r\na",
	statusOK + "Content-Length: 5\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n",
	statusOK + "Content-Length: 99999999999\r\n\r\na",
	statusOK + "Transfer-Encoding: gzip\r\n\r\n",
}

func parseResponse(text string) (h head, body []byte, rest string, err error) {
	reader := bufio.NewReader(iotest.OneByteReader(strings.NewReader(text)))
	if h, err = readHead(reader); err == nil {
		body, err = h.readBody(reader)
	}
	left, _ := io.ReadAll(reader)
	return h, body, string(left), err
}

func TestResponseIsParsedOnlyIfItIsWholeAndValid(t *testing.T) {
	for text, expected := range validResponses {
		h, body, rest, err := parseResponse(text + "next")
		if etag, _ := findField(h.lines, "Etag"); err != nil || string(body) != expected || etag != "7" || rest != "next" || h.closes {
			t.Error(text, h, body, rest, err)
		}
		for length := 0; length < len(text); length += 1 + len(text)/200 {
			if _, _, _, err := parseResponse(text[:length]); err == nil {
				t.Errorf("%q is accepted", text[:length])
			}
		}
	}
	for _, text := range malformedResponses {
		if _, _, _, err := parseResponse(text); err == nil {
			t.Errorf("%q is accepted", text)
		}
	}
	for _, text := range []string{statusOK + "\r\nab", "HTTP/1.0 200 OK\r\nContent-Length: 2\r\n\r\nab", statusOK + "Connection: Close\r\nContent-Length: 2\r\n\r\nab"} {
		if h, body, _, err := parseResponse(text); err != nil || string(body) != "ab" || !h.closes {
			t.Error(text, h, body, err)
		}
	}
}

// FuzzResponse compares the parser with that of the standard library, where both accept the text.
func FuzzResponse(f *testing.F) {
	for text := range validResponses {
		f.Add(text)
	}
	for _, text := range malformedResponses {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		h, body, _, err := parseResponse(text)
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
