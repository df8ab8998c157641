package multiraft

import (
	"bufio"
	"errors"
	"io"
)

const partHeadBytesMax = 64 << 10

var errMalformedPart = errors.New("a response in a bundle is malformed")

// readPart reads one response of a bundle, and the number of its request.
func readPart(reader *bufio.Reader) (number int, part response, err error) {
	line, err := reader.ReadSlice('\n')
	if err != nil {
		return 0, part, err
	}
	numbers, ok := parsePartLine(line)
	number, status, headBytes, bodyBytes := numbers[0], numbers[1], numbers[2], numbers[3]
	if !ok || status < 200 || status > 599 || headBytes > partHeadBytesMax || bodyBytes > responseBytesMax {
		return 0, part, errMalformedPart
	}
	part.status = status
	if part.lines, err = readText(reader, headBytes); err == nil && bodyBytes > 0 {
		part.body = make([]byte, bodyBytes)
		_, err = io.ReadFull(reader, part.body)
	}
	return number, part, err
}

// parsePartLine accepts four numbers of up to nine digits, separated by spaces and followed by CRLF.
func parsePartLine(line []byte) (numbers [4]int, ok bool) {
	for i, separator := range []byte("   \r") {
		digits := 0
		for ; digits < len(line) && digits < 9 && line[digits]-'0' <= 9; digits++ {
			numbers[i] = 10*numbers[i] + int(line[digits]-'0')
		}
		if digits == 0 || digits == len(line) || line[digits] != separator {
			return numbers, false
		}
		line = line[digits+1:]
	}
	return numbers, string(line) == "\n"
}

func readText(reader *bufio.Reader, size int) (string, error) {
	if size > reader.Size() {
		text := make([]byte, size)
		_, err := io.ReadFull(reader, text)
		return string(text), err
	}
	buffered, err := reader.Peek(size)
	text := string(buffered)
	_, _ = reader.Discard(len(buffered))
	return text, err
}
