package multiraft

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"math"
	"strconv"
	"time"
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
	// If not nil, the reader also reports checkpoints, and times to live by the clock of this cluster.
	feedKeyspace *Keyspace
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

// next returns the next id and the changes that it covers, followed by its checkpoint if it is one.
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
		if kind == EventPut || kind == EventDelete || kind == EventDeleteSpan {
			if err := r.hold(kind, data); err != nil {
				return "", nil, err
			}
		}
		if id != "" {
			return r.conclude(id, kind, data)
		}
		kind, data = "", nil
	}
	if err = r.lines.Err(); err == nil {
		err = io.EOF
	}
	return "", nil, err
}

func (r *eventReader) conclude(id string, kind EventType, data []byte) (string, []Event, error) {
	if err := checkPosition(id); err != nil {
		return "", nil, err
	}
	if (kind != EventCheckpoint && kind != EventIdle) || r.feedKeyspace == nil {
		return id, r.release(id), nil
	}
	var checkpoint struct{ Time time.Time }
	if err := json.Unmarshal(data, &checkpoint); err != nil {
		return "", nil, err
	}
	event := Event{Type: kind, Time: checkpoint.Time}
	if kind == EventCheckpoint {
		event.Position = id
	}
	return id, append(r.release(id), event), nil
}

func (r *eventReader) hold(kind EventType, data []byte) error {
	var change jsonItem
	if err := json.Unmarshal(data, &change); err != nil {
		return err
	}
	if change.Index == 0 {
		change.Index = uint64(change.ETag)
	}
	event := Event{Type: kind}
	if r.feedKeyspace != nil {
		event.Item = r.feedKeyspace.itemWithTTL(&change)
	} else {
		event.Item = change.item()
	}
	if kind == EventDeleteSpan {
		if err := decodeSpan(data, &event); err != nil {
			return err
		}
	}
	r.held = append(r.held, heldEvent{event, change.Index, len(data)})
	if r.heldBytes += len(data); r.heldBytes > heldBytesMax {
		return &Error{Kind: ErrCompacted, Code: "too_large",
			Detail: "more than 256 MiB of changes arrived without a position; read the keys again"}
	}
	return nil
}

func decodeSpan(data []byte, event *Event) error {
	// A missing bound must not be taken for an open one, which would delete too much.
	var span struct {
		Start, End  *string
		BinaryStart []byte `json:"start_base64"`
		BinaryEnd   []byte `json:"end_base64"`
	}
	if err := json.Unmarshal(data, &span); err != nil {
		return err
	}
	if (span.Start == nil && span.BinaryStart == nil) || (span.End == nil && span.BinaryEnd == nil) {
		return errors.New("a deleted span lacks a bound")
	}
	if event.Start = string(span.BinaryStart); span.Start != nil {
		event.Start = *span.Start
	}
	if event.End = string(span.BinaryEnd); span.End != nil {
		event.End = *span.End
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
