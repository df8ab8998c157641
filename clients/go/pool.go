package multiraft

import (
	"context"
	"crypto/tls"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
)

const (
	connectTimeout = 10 * time.Second
	// A node closes a connection that has been idle for 75 seconds.
	idleTimeMax        = 50 * time.Second
	idleConnectionsMax = 256
)

// pool sends attempts. It exists because http.Transport resends requests on its own, and can
// neither force a new connection nor close chosen ones. It follows no redirect and uses no proxy of
// the environment, so the token goes only to the address of the attempt.
type pool struct {
	life     *lifetime
	files    *credentialFiles
	idPrefix string
	idCount  atomic.Uint64

	mutex   sync.Mutex
	all     map[*connection]struct{}   // Nil once the pool is closed.
	idle    map[*address][]*connection // The most recently used connection is the last.
	sweeper *time.Timer                // Nil unless a sweep is scheduled.
}

func newPool(life *lifetime, files *credentialFiles) *pool {
	return &pool{life: life, files: files, idPrefix: randomID()[:20] + "-",
		all: map[*connection]struct{}{}, idle: map[*address][]*connection{}}
}

// start sends a request without blocking. The channel must have room for the attempt. If the client
// is closed, the attempt may never arrive there.
func (p *pool) start(r *request, way route, extra []byte, done chan<- *attempt) *attempt {
	a := &attempt{route: way, request: r, done: done, startedAt: clock(), isUploading: r.isUpload()}
	a.id, a.credentials = p.newID(), p.files.get(a.startedAt)
	a.progressAt.Store(int64(a.startedAt))
	a.encode(extra)
	if a.fitsBundle = fitsBundle(a, extra); !a.fitsBundle || !a.to.bundler.enter(p, a) {
		p.send(a)
	}
	return a
}

func (p *pool) newID() string { return p.idPrefix + strconv.FormatUint(p.idCount.Add(1), 36) }

// send gives the attempt a connection of its own, without blocking.
func (p *pool) send(a *attempt) {
	a.writer.Add(1)
	if c := p.take(a); c != nil {
		p.write(c, a)
		return
	}
	ctx, cancel := context.WithTimeout(p.life.Context, connectTimeout)
	if !a.beginDial(cancel) {
		cancel()
		return
	}
	p.life.spawn(func() {
		c, err := p.connect(ctx, a)
		cancel()
		switch {
		case err != nil:
			if a.end() {
				a.cause = err
				a.report()
			}
		case a.attach(c):
			p.write(c, a)
			c.serve()
		default:
			p.discard(c)
		}
	})
}

func (p *pool) write(c *connection, a *attempt) {
	if a.load != nil {
		a.load.pack(c)
	}
	if a.isSmall() {
		a.write(c)
	} else {
		p.life.spawn(func() { a.write(c) })
	}
}

func (p *pool) connect(ctx context.Context, a *attempt) (*connection, error) {
	socket, err := new(net.Dialer).DialContext(ctx, "tcp", a.to.socketAddress)
	if err != nil {
		return nil, err
	}
	c := &connection{Conn: socket, socket: socket.(*net.TCPConn), to: a.to, tls: a.credentials.tls, pool: p, attempt: a}
	limitSendQueue(c.socket)
	if c.tls != nil {
		config := c.tls.Clone()
		config.ServerName = a.to.host
		secure := tls.Client(socket, config)
		c.Conn, err = secure, secure.HandshakeContext(ctx)
	}
	p.mutex.Lock()
	defer p.mutex.Unlock()
	if err == nil && p.all == nil {
		err = net.ErrClosed
	}
	if err != nil {
		c.close()
		return nil, err
	}
	p.all[c] = struct{}{}
	return c, nil
}

// take assigns an idle connection to the attempt. It returns nil if there is none, or if the attempt
// has been aborted.
func (p *pool) take(a *attempt) *connection {
	if a.needsNewConnection {
		return nil
	}
	p.mutex.Lock()
	defer p.mutex.Unlock()
	for idle := p.idle[a.to]; len(idle) > 0; {
		last := len(idle) - 1
		c := idle[last]
		isUsable := c.tls == a.credentials.tls && a.startedAt-c.usedAt < idleTimeMax
		if isUsable && !a.attach(c) {
			return nil
		}
		idle[last], idle = nil, idle[:last]
		if p.idle[a.to] = idle; isUsable {
			c.attempt = a
			a.isReused.Store(true)
			return c
		}
		c.close()
	}
	return nil
}

// put returns false if the pool has no use for the connection.
func (p *pool) put(c *connection) bool {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	idle := p.idle[c.to]
	// Each probe opens a connection, and these must not pile up.
	if p.all == nil || len(idle) >= idleConnectionsMax || (c.attempt.request.isProbe && len(idle) > 0) {
		return false
	}
	c.attempt, c.usedAt, p.idle[c.to] = nil, clock(), append(idle, c)
	if p.sweeper == nil {
		p.sweeper = time.AfterFunc(idleTimeMax/5, p.sweep)
	}
	return true
}

// claim returns the attempt to which arriving bytes belong. If the connection is idle, the bytes
// belong to none, so it leaves the pool before another attempt can take it.
func (p *pool) claim(c *connection) *attempt {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	if c.attempt == nil {
		p.closeIdleLocked(c.to, func(other *connection) bool { return other == c })
	}
	return c.attempt
}

func (p *pool) discard(c *connection) {
	c.close()
	p.mutex.Lock()
	defer p.mutex.Unlock()
	delete(p.all, c)
}

// closeIdle closes the idle connections to an address that were last used before an instant.
func (p *pool) closeIdle(to *address, before instant) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	p.closeIdleLocked(to, func(c *connection) bool { return c.usedAt <= before })
}

func (p *pool) closeIfIdle(c *connection) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	p.closeIdleLocked(c.to, func(other *connection) bool { return other == c })
}

func (p *pool) closeIdleLocked(to *address, isUnwanted func(*connection) bool) {
	var kept []*connection
	for _, c := range p.idle[to] {
		if isUnwanted(c) {
			c.close()
		} else {
			kept = append(kept, c)
		}
	}
	if p.idle[to] = kept; kept == nil {
		delete(p.idle, to)
	}
}

func (p *pool) sweep() {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	now := clock()
	for to := range p.idle {
		p.closeIdleLocked(to, func(c *connection) bool { return now-c.usedAt >= idleTimeMax })
	}
	if p.sweeper = nil; len(p.idle) > 0 && p.all != nil {
		p.sweeper = time.AfterFunc(idleTimeMax/5, p.sweep)
	}
}

// close ends the lifetime, closes all connections, and waits for all goroutines.
func (p *pool) close() {
	p.life.end()
	p.mutex.Lock()
	for c := range p.all {
		c.close()
	}
	if p.all = nil; p.sweeper != nil {
		p.sweeper.Stop()
	}
	p.mutex.Unlock()
	p.life.goroutines.Wait()
}
