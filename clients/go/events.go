package multiraft

import (
	"bufio"
	"bytes"
	"encoding/json"
	"io"
	"math"
	"strconv"
)

const (
	eventBytesMax = 50 << 20
	heldBytesMax  = 256 << 20
)

// eventReader parses the server-sent events of one connection.
//
// After a break, a node resends all changes that follow the last id. The reader therefore holds
// each change back until an id covers it, so that no change is delivered twice.
type eventReader struct {
	lines     *bufio.Scanner
	held      []heldEvent
	heldBytes int
}

type heldEvent struct {
	Event
	index uint64
	bytes int
}

func newEventReader(source io.Reader) *eventReader {
	lines := bufio.NewScanner(source)
	lines.Buffer(nil, eventBytesMax)
	return &eventReader{lines: lines}
}

// next returns the next id and the changes that it covers.
func (r *eventReader) next() (id string, events []Event, err error) {
	var kind EventType
	var data []byte
	for r.lines.Scan() {
		if line := r.lines.Bytes(); len(line) > 0 {
			switch name, value, _ := bytes.Cut(line, []byte(": ")); string(name) {
			case "id":
				id = string(value)
			case "event":
				kind = EventType(value)
			case "data":
				data = clone(value)
			}
			continue
		}
		if kind == EventPut || kind == EventDelete {
			if err := r.hold(kind, data); err != nil {
				return "", nil, err
			}
		}
		if id != "" {
			return id, r.release(id), nil
		}
		kind, data = "", nil
	}
	if err = r.lines.Err(); err == nil {
		err = io.EOF
	}
	return "", nil, err
}

func (r *eventReader) hold(kind EventType, data []byte) error {
	var change jsonItem
	if err := json.Unmarshal(data, &change); err != nil {
		return err
	}
	if change.Index == 0 {
		change.Index = uint64(change.ETag)
	}
	r.held = append(r.held, heldEvent{Event{kind, change.item()}, change.Index, len(data)})
	if r.heldBytes += len(data); r.heldBytes > heldBytesMax {
		return &Error{Kind: ErrCompacted, Code: "too_large",
			Detail: "more than 256 MiB of changes arrived without a position; read the keys again"}
	}
	return nil
}

func (r *eventReader) release(id string) (events []Event) {
	through, err := strconv.ParseUint(id, 10, 64)
	if err != nil {
		through = math.MaxUint64 // The position of several ranges covers everything before it.
	}
	for len(r.held) > 0 && r.held[0].index <= through {
		events = append(events, r.held[0].Event)
		r.heldBytes -= r.held[0].bytes
		r.held = r.held[1:]
	}
	return events
}
