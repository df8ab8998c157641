package multiraft

// The syntax of HTTP/1.1 responses. http.ReadResponse would take a sixth of a call's CPU time.

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"net/http"
	"strconv"
	"strings"
)

// The errors quote nothing of the response, which may echo the token.
var (
	errStatusLine = errors.New("the response has no valid status line")
	errHeader     = errors.New("a header of the response is malformed")
	errFraming    = errors.New("the length of the response is malformed or ambiguous")
	errChunk      = errors.New("a chunk of the response is malformed")
	errEncoded    = errors.New("the response is compressed or otherwise encoded")
)

// head is the part of a response before its body.
type head struct {
	status    int
	lines     string // The headers.
	length    int64  // Of the body, or -1 if it is chunked or ends with the connection.
	isChunked bool
	closes    bool // The connection cannot carry another request.
}

// readHead skips interim responses. The reader must limit the number of bytes.
func readHead(reader *bufio.Reader) (h head, err error) {
	var space [1024]byte
	for h.status < http.StatusOK {
		line, err := appendLine(space[:0], reader)
		if err != nil {
			return head{}, err
		}
		if h, err = parseStatusLine(line); err != nil {
			return head{}, err
		}
		if h.lines, err = readHeaders(space[:0], reader); err != nil {
			return head{}, err
		}
	}
	if err := h.findFraming(); err != nil {
		return head{}, err
	}
	if codings, _ := joinFields(h.lines, "Content-Encoding"); h.length != 0 && hasOtherCoding(codings, "identity") {
		return head{}, errEncoded
	}
	return h, nil
}

// appendLine includes the end of the line.
func appendLine(buffer []byte, reader *bufio.Reader) ([]byte, error) {
	for {
		piece, err := reader.ReadSlice('\n')
		if buffer = append(buffer, piece...); err == io.EOF {
			return buffer, io.ErrUnexpectedEOF
		} else if err != bufio.ErrBufferFull {
			return buffer, err
		}
	}
}

func parseStatusLine(line []byte) (head, error) {
	const statusAt, statusEnd = len("HTTP/1.1 "), len("HTTP/1.1 200")
	line = bytes.TrimSuffix(line, []byte("\r\n"))
	if len(line) < statusEnd || (len(line) > statusEnd && line[statusEnd] != ' ') || hasControl(line) {
		return head{}, errStatusLine
	}
	isOld := string(line[:statusAt]) == "HTTP/1.0 "
	status, err := strconv.Atoi(string(line[statusAt:statusEnd]))
	isKnown := isOld || string(line[:statusAt]) == "HTTP/1.1 "
	if err != nil || !isKnown || status < 100 || status == http.StatusSwitchingProtocols {
		return head{}, errStatusLine
	}
	return head{status: status, length: -1, closes: isOld}, nil
}

func hasControl(line []byte) bool {
	for _, c := range line {
		if (c < ' ' && c != '\t') || c == 0x7f {
			return true
		}
	}
	return false
}

// readHeaders joins folded lines, and also consumes the empty line that ends the headers. The client
// sends some values back in its own headers, so they must have no control characters.
func readHeaders(buffer []byte, reader *bufio.Reader) (lines string, err error) {
	for {
		at := len(buffer)
		if buffer, err = appendLine(buffer, reader); err != nil {
			return "", err
		}
		line := bytes.TrimSuffix(buffer[at:], []byte("\r\n"))
		if len(line) == 0 {
			return string(buffer[:at]), nil
		}
		isFolded := at > 0 && (line[0] == ' ' || line[0] == '\t')
		colon := bytes.IndexByte(line, ':')
		hasName := colon > 0 && bytes.IndexByte(line[:colon], ' ') < 0 && bytes.IndexByte(line[:colon], '\t') < 0
		if hasControl(line) || !(isFolded || hasName) {
			return "", errHeader
		}
		if isFolded {
			start := append(bytes.TrimRight(buffer[:at], " \t\r\n"), ' ')
			buffer = append(start, bytes.TrimLeft(buffer[at:], " \t")...)
		}
	}
}

// findFraming is strict wherever a proxy might see the end of the body elsewhere.
func (h *head) findFraming() (err error) {
	connection, _ := joinFields(h.lines, "Connection")
	h.closes = h.closes || strings.Contains(strings.ToLower(connection), "close")
	if h.status == http.StatusNoContent || h.status == http.StatusNotModified {
		h.length = 0
		return nil
	}
	lengths, hasLength := joinFields(h.lines, "Content-Length")
	codings, hasCodings := joinFields(h.lines, "Transfer-Encoding")
	switch {
	case hasOtherCoding(codings, "chunked"):
		return errEncoded
	case hasCodings:
		if h.isChunked = strings.EqualFold(codings, "chunked"); hasLength || !h.isChunked {
			return errFraming
		}
	case hasLength:
		h.length, err = parseLength(lengths)
	default:
		h.closes = true
	}
	return err
}

// parseLength accepts a list of equal numbers, because a proxy may repeat the length.
func parseLength(list string) (int64, error) {
	first, rest, hasMore := strings.Cut(list, ",")
	first = strings.TrimSpace(first)
	for hasMore {
		var next string
		if next, rest, hasMore = strings.Cut(rest, ","); strings.TrimSpace(next) != first {
			return 0, errFraming
		}
	}
	length, err := strconv.ParseUint(first, 10, 63)
	if err != nil {
		return 0, errFraming
	}
	return int64(length), nil
}

func hasOtherCoding(list, allowed string) bool {
	for list != "" {
		var coding string
		coding, list, _ = strings.Cut(list, ",")
		if coding = strings.TrimSpace(coding); coding != "" && !strings.EqualFold(coding, allowed) {
			return true
		}
	}
	return false
}

// findField returns the value of the first header with this name, and the lines after it. Searching
// is cheaper than filling a map, because a call reads only a few headers.
func findField(lines, name string) (value, rest string) {
	value, rest, _ = cutField(lines, name)
	return value, rest
}

func cutField(lines, name string) (value, rest string, isFound bool) {
	for end := strings.IndexByte(lines, '\n'); end >= 0; end = strings.IndexByte(lines, '\n') {
		if end > len(name) && lines[len(name)] == ':' && strings.EqualFold(lines[:len(name)], name) {
			return strings.TrimSpace(lines[len(name)+1 : end]), lines[end+1:], true
		}
		lines = lines[end+1:]
	}
	return "", "", false
}

// joinFields returns the values of all headers with this name, separated by commas.
func joinFields(lines, name string) (list string, isFound bool) {
	list, lines, isFound = cutField(lines, name)
	value, lines, hasMore := cutField(lines, name)
	if !hasMore {
		return list, isFound
	}
	values := []string{list}
	for ; hasMore; value, lines, hasMore = cutField(lines, name) {
		values = append(values, value)
	}
	return strings.Join(values, ","), true
}

// readBody allocates no more than the largest value for a length that is only announced.
func (h *head) readBody(reader *bufio.Reader) (body []byte, err error) {
	if h.length > 0 && h.length <= valueBytesMax {
		body = make([]byte, h.length)
		_, err = io.ReadFull(reader, body)
	} else if h.length != 0 {
		if body, err = io.ReadAll(h.body(reader)); err == nil && int64(len(body)) < h.length {
			err = io.ErrUnexpectedEOF
		}
	}
	return body, err
}

func (h *head) body(reader *bufio.Reader) io.Reader {
	switch {
	case h.isChunked:
		return &chunkedBody{reader: reader}
	case h.length >= 0:
		return io.LimitReader(reader, h.length)
	}
	return reader
}

// chunkedBody also consumes the trailer, so that the connection can be used again. The reader of
// httputil is not used, because in Go 1.19 it takes an empty line for the last chunk.
type chunkedBody struct {
	reader   *bufio.Reader
	left     uint64 // Of the current chunk.
	hasChunk bool   // The line end after a chunk precedes the next size.
	err      error  // It is permanent.
}

func (b *chunkedBody) Read(buffer []byte) (count int, err error) {
	if b.err == nil && b.left == 0 {
		b.err = b.beginChunk()
	}
	if b.err != nil {
		return 0, b.err
	}
	if uint64(len(buffer)) > b.left {
		buffer = buffer[:b.left]
	}
	if count, b.err = b.reader.Read(buffer); b.err == io.EOF {
		b.err = io.ErrUnexpectedEOF
	}
	b.left -= uint64(count)
	return count, b.err
}

// beginChunk returns io.EOF after the last chunk and the trailer.
func (b *chunkedBody) beginChunk() error {
	var space [32]byte
	if b.hasChunk {
		if line, err := appendLine(space[:0], b.reader); err != nil {
			return err
		} else if string(line) != "\r\n" {
			return errChunk
		}
	}
	line, err := appendLine(space[:0], b.reader)
	if err != nil {
		return err
	}
	line = bytes.TrimSuffix(line, []byte("\r\n"))
	size, _, _ := bytes.Cut(line, []byte(";"))
	if b.left, err = strconv.ParseUint(string(bytes.TrimRight(size, " \t")), 16, 63); err != nil || hasControl(line) {
		return errChunk
	}
	if b.hasChunk = true; b.left > 0 {
		return nil
	}
	if _, err := readHeaders(space[:0], b.reader); err != nil {
		return err
	}
	return io.EOF
}
