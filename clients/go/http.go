package multiraft

// The syntax of HTTP/1.1 responses. http.ReadResponse would take a sixth of a call's CPU time.

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"net/http"
	"net/http/httputil"
	"strconv"
	"strings"
)

// The errors quote nothing of the response, which may echo the token.
var (
	errStatusLine = errors.New("the response has no valid status line")
	errHeader     = errors.New("a header of the response is malformed")
	errFraming    = errors.New("the length of the response is malformed or ambiguous")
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
	return h, h.findFraming()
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
	if len(line) <= statusEnd || (line[statusEnd] != ' ' && line[statusEnd] != '\r') {
		return head{}, errStatusLine
	}
	isOld := string(line[:statusAt]) == "HTTP/1.0 "
	status, err := strconv.Atoi(string(line[statusAt:statusEnd]))
	if err != nil || status < 100 || (!isOld && string(line[:statusAt]) != "HTTP/1.1 ") {
		return head{}, errStatusLine
	}
	return head{status: status, length: -1, closes: isOld}, nil
}

// readHeaders also consumes the empty line that ends them. The client sends some values back in its
// own headers, so they must have no control characters.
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
		colon := bytes.IndexByte(line, ':')
		if colon <= 0 {
			return "", errHeader
		}
		for i, c := range line {
			if (c <= ' ' && (i < colon || (c != ' ' && c != '\t'))) || c == 0x7f {
				return "", errHeader
			}
		}
	}
}

// findFraming is strict wherever a proxy might see the end of the body elsewhere.
func (h *head) findFraming() error {
	connection, _ := findField(h.lines, "Connection")
	h.closes = h.closes || strings.Contains(strings.ToLower(connection), "close")
	if h.status == http.StatusNoContent || h.status == http.StatusNotModified {
		h.length = 0
		return nil
	}
	length, afterLength := findField(h.lines, "Content-Length")
	coding, afterCoding := findField(h.lines, "Transfer-Encoding")
	secondLength, _ := findField(afterLength, "Content-Length")
	secondCoding, _ := findField(afterCoding, "Transfer-Encoding")
	switch {
	case secondLength != "" || secondCoding != "" || (length != "" && coding != ""):
		return errFraming
	case coding != "":
		if h.isChunked = strings.EqualFold(coding, "chunked"); !h.isChunked {
			return errFraming
		}
	case length != "":
		number, err := strconv.ParseUint(length, 10, 63)
		if h.length = int64(number); err != nil {
			return errFraming
		}
	default:
		h.closes = true
	}
	return nil
}

// findField returns the value of the first header with this name, and the lines after it. Searching
// is cheaper than filling a map, because a call reads only a few headers.
func findField(lines, name string) (value, rest string) {
	for end := strings.IndexByte(lines, '\n'); end >= 0; end = strings.IndexByte(lines, '\n') {
		if end > len(name) && lines[len(name)] == ':' && strings.EqualFold(lines[:len(name)], name) {
			return strings.TrimSpace(lines[len(name)+1 : end]), lines[end+1:]
		}
		lines = lines[end+1:]
	}
	return "", ""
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
		return &chunkedBody{httputil.NewChunkedReader(reader), reader}
	case h.length >= 0:
		return io.LimitReader(reader, h.length)
	}
	return reader
}

// chunkedBody consumes the trailer, so that the connection can be used again.
type chunkedBody struct {
	chunks  io.Reader
	trailer *bufio.Reader // Nil once it has been read.
}

func (b *chunkedBody) Read(buffer []byte) (int, error) {
	count, err := b.chunks.Read(buffer)
	if err == io.EOF && b.trailer != nil {
		if _, err := readHeaders(nil, b.trailer); err != nil {
			return count, err
		}
		b.trailer = nil
	}
	return count, err
}
