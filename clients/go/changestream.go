package multiraft

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"time"
)

const (
	// A node sends an event at least every 10 seconds, and a heartbeat every second if it offers them.
	watchSilence     = 12 * time.Second
	heartbeatSilence = 2500 * time.Millisecond
	// While a member is down, a node needs over five seconds to find that a position is gone.
	resumeTimeoutMin = 15 * time.Second

	positionBytesMax = 32 << 20
	// A watch sends a longer position in the body of a POST.
	watchHeaderBytesMax = 14 << 10
)

// changeStream reads the changes of some keys in one cluster, across any number of connections.
// It closes its connection when its context ends.
type changeStream struct {
	ctx      context.Context
	keyspace *Keyspace // It is pinned once a node has accepted or sent a position.
	position string    // Covers exactly the changes that receive has returned.
	query    string    // Of a watch.
	// A feed is read through its own route. Its stream also has checkpoints and times to live.
	readRoute string
	reading   jsonReading

	connection *attempt
	history    string
	reader     *eventReader // Nil between two connections.
	hasBroken  bool         // The last connection has failed, so the next one goes elsewhere.
	needsPause bool
}

func (s *changeStream) isConnected() bool { return s.reader != nil && s.position != "" }

// receive connects, or else waits for the next position or for the end of the connection.
func (s *changeStream) receive() ([]Event, error) {
	if s.reader == nil {
		return nil, s.connect()
	}
	id, events, err := s.reader.next()
	if err != nil {
		s.disconnect()
		if errors.Is(err, ErrCompacted) {
			return nil, err
		}
		s.hasBroken, s.needsPause = err != io.EOF, true
		return nil, nil
	}
	if s.position = id; s.history != "" && !strings.Contains(id, ":") {
		s.position = s.history + ":" + id
	}
	s.pin()
	return events, nil
}

func (s *changeStream) pin() {
	if s.keyspace.epoch == 0 {
		s.keyspace = s.keyspace.pinnedTo(s.connection.epoch)
	}
}

func (s *changeStream) connect() error {
	if s.needsPause {
		s.keyspace.caller.sleep(s.ctx, backoff(2))
		s.needsPause = false
	}
	a, err := s.call()
	if err != nil {
		return err
	}
	if a.stream == nil {
		return unavailable("not_a_node", "the response to a watch is not a stream; check any proxy")
	}
	a.stream.silence = watchSilence
	if a.field("Multiraft-Heartbeat") == "true" {
		a.stream.silence = heartbeatSilence
	}
	a.stream.bind(s.ctx)
	s.connection, s.reader, s.hasBroken = a, newEventReader(a.stream), false
	if s.readRoute != "" {
		s.reader.feedKeyspace = s.keyspace
	}
	s.history = a.field("Multiraft-History")
	if s.position != "" {
		s.pin()
	}
	return nil
}

func (s *changeStream) call() (*attempt, error) {
	r := s.keyspace.request(http.MethodGet, "/watch", s.query)
	if s.readRoute != "" {
		r = s.keyspace.request(http.MethodPost, s.readRoute, "")
	}
	if r.isStream = true; s.hasBroken {
		r.avoid = s.connection.to
	}
	if r.header = "Multiraft-Heartbeat: true\r\n"; s.position != "" {
		r.timeoutMin = resumeTimeoutMin
	}
	if s.readRoute != "" {
		s.reading.Position = s.position
		return s.keyspace.callJSON(s.ctx, r, s.reading)
	}
	if s.position == "" {
		return s.keyspace.caller.call(s.ctx, r)
	}
	if len(s.position) > watchHeaderBytesMax {
		r.method = http.MethodPost
		return s.keyspace.callJSON(s.ctx, r, jsonPosition{s.position})
	}
	r.header += "Last-Event-ID: " + s.position + "\r\n"
	return s.keyspace.caller.call(s.ctx, r)
}

func (s *changeStream) disconnect() {
	if s.reader != nil {
		s.connection.stream.close()
		s.reader = nil
	}
}

// checkPosition keeps line breaks out of the header in which a position is sent.
func checkPosition(position string) error {
	isForbidden := func(r rune) bool { return r < '!' || r > '~' }
	if position == "" || len(position) > positionBytesMax || strings.IndexFunc(position, isForbidden) >= 0 {
		return invalid("a position must be the unchanged position of an event or a snapshot")
	}
	return nil
}

func compactedIfReplaced(err error) error {
	if !errors.Is(err, errReplaced) {
		return err
	}
	return &Error{Kind: ErrCompacted, Code: "compacted",
		Detail: "another cluster has replaced the watched one; read the keys again"}
}
