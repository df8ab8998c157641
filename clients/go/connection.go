package multiraft

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"time"
)

const (
	headBytesMax     = 1 << 20
	responseBytesMax = 128 << 20
	// How long the writer may take to finish once the response is complete.
	writerGrace = 50 * time.Millisecond
)

var errTooLarge = errors.New("the response is too large")

// connection carries one attempt at a time. Its goroutine is always reading, so that it also
// notices when the peer closes an idle connection.
type connection struct {
	net.Conn // The socket, or TLS on top of it.
	socket   *net.TCPConn
	to       *address
	tls      *tls.Config
	pool     *pool

	// Only the goroutine of the connection uses these.
	reader    *bufio.Reader
	parts     *bufio.Reader // Reads the body of a bundle's response. Nil until the first one.
	receiver  *attempt      // The attempt whose response is being read.
	allowance int           // The bytes that may still be read for it.

	// The mutex of the pool guards these.
	attempt *attempt // Nil while the connection is idle.
	usedAt  instant
}

// close omits the alert of TLS, which could block. HTTP marks the ends of its messages anyway.
func (c *connection) close() { _ = c.socket.Close() }

// Read counts only bytes above TLS as signs of life, because a proxy completes a handshake even if
// its node is frozen.
func (c *connection) Read(buffer []byte) (int, error) {
	if c.allowance <= 0 {
		return 0, errTooLarge
	}
	count, err := c.Conn.Read(buffer)
	if c.allowance -= count; count > 0 && c.receiver != nil {
		c.noteBytes()
	}
	return count, err
}

func (c *connection) noteBytes() {
	now := int64(clock())
	c.receiver.progressAt.Store(now)
	c.to.heardAt.Store(now)
}

// serve reads responses until the connection cannot be reused or has become a stream.
func (c *connection) serve() {
	c.reader = bufio.NewReader(c)
	for isReusable := true; isReusable; {
		c.allowance = headBytesMax
		_, err := c.reader.Peek(1)
		a := c.pool.claim(c)
		if a == nil {
			c.pool.discard(c)
			return
		}
		if c.receiver = a; err == nil {
			c.noteBytes()
			isReusable, err = c.receive(a)
		}
		c.receiver, a.cause = nil, err
		isReusable = isReusable && err == nil && c.awaitWriter(a)
		isWanted := a.end()
		// The connection returns to the pool first, so that the next call of the application finds it.
		if isReusable = isReusable && isWanted && c.pool.put(c); !isReusable && (a.stream == nil || !isWanted) {
			c.pool.discard(c)
		}
		if isWanted {
			a.report()
		}
	}
}

func (c *connection) receive(a *attempt) (isReusable bool, err error) {
	h, err := readHead(c.reader)
	if err != nil {
		return false, err
	}
	a.status, a.lines, c.allowance = h.status, h.lines, responseBytesMax
	id := a.field("X-Request-Id")
	a.hasOtherID = id != "" && id != a.id
	mayBeRefusal := h.closes && a.status >= http.StatusBadRequest
	switch {
	case a.hasOtherID && !a.acceptsOtherID && !mayBeRefusal:
		return false, nil
	case a.load != nil && a.isBundleResponse():
		isReusable, err = a.load.receive(c, h.body(c.reader))
		return isReusable && !h.closes && c.reader.Buffered() == 0, err
	case a.request.isStream && a.status == http.StatusOK:
		a.stream = &stream{connection: c, body: h.body(c.reader), closed: make(chan struct{})}
		return false, nil
	}
	a.body, err = h.readBody(c.reader)
	if a.hasOtherID && mayBeRefusal && a.isRefusalOfHead() {
		a.hasOtherID = false
	}
	c.to.bundler.learn(a)
	return !h.closes && c.reader.Buffered() == 0, err
}

// awaitWriter reports whether the whole request was written. A response can precede its end.
func (c *connection) awaitWriter(a *attempt) bool {
	if !a.isWritten.Load() && a.wasSent() {
		_ = c.SetWriteDeadline(time.Now().Add(writerGrace))
		a.writer.Wait()
		_ = c.SetWriteDeadline(time.Time{})
	}
	return a.isWritten.Load()
}

// stream is the body of a watch. It has taken over its connection, and has no goroutine that reads.
type stream struct {
	connection *connection
	body       io.Reader
	silence    time.Duration // A read fails after this time.
	closed     chan struct{}
}

func (s *stream) Read(buffer []byte) (int, error) {
	s.connection.allowance = responseBytesMax
	if err := s.connection.SetReadDeadline(time.Now().Add(s.silence)); err != nil {
		return 0, err
	}
	return s.body.Read(buffer)
}

// bind closes the connection when the context ends.
func (s *stream) bind(ctx context.Context) {
	p := s.connection.pool
	p.life.spawn(func() {
		select {
		case <-ctx.Done():
		case <-p.life.Done():
		case <-s.closed:
		}
		p.discard(s.connection)
	})
}

// close may be called once, and on nil.
func (s *stream) close() {
	if s != nil {
		close(s.closed)
		s.connection.pool.discard(s.connection)
	}
}
