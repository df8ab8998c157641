package multiraft

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"time"
)

const (
	lookupTimeout = time.Minute
	// While the addresses of a name fail, it is looked up again after this time.
	lookupPause         = time.Second
	addressesPerNameMax = 16
)

// endpoint is a host and port that the application has given, or that the client has learned.
type endpoint struct{ host, port string }

func (e endpoint) String() string { return net.JoinHostPort(e.host, e.port) }

// name is the host of one or more endpoints. It keeps its last result while a lookup runs or fails.
type name struct {
	ips                    []string
	isLiteral, isResolving bool
	endedAt                instant // Of the last lookup.
	err                    error
}

// lookUp is a variable so that tests can have slow and changing names.
var lookUp = net.DefaultResolver.LookupHost

// explain says why the name has no address.
func (n *name) explain(e endpoint) *Error {
	if n.err == nil {
		return unavailable("no_response", fmt.Sprintf("%v: the name was not resolved in time; check the name servers", e))
	}
	return &Error{Kind: ErrUnavailable, Code: "unreachable", cause: n.err,
		Detail: fmt.Sprintf("%v: cannot resolve the name; check the address and the name servers: %v", e, n.err)}
}

func (c *cluster) resolveNames(oldest instant) {
	for host := range c.names {
		c.resolve(host, oldest)
	}
}

// resolve starts a lookup unless one has ended since the instant oldest. No call can cancel it.
func (c *cluster) resolve(host string, oldest instant) {
	n := c.names[host]
	if n == nil || n.isLiteral || n.isResolving || n.endedAt >= oldest {
		return
	}
	n.isResolving = c.pool.life.spawn(func() {
		ctx, cancel := context.WithTimeout(c.pool.life.Context, lookupTimeout)
		defer cancel()
		ips, err := lookUp(ctx, host)
		if len(ips) > addressesPerNameMax {
			ips = ips[:addressesPerNameMax]
		}
		c.mutex.Lock()
		defer c.mutex.Unlock()
		if n.isResolving, n.endedAt, n.err = false, clock(), err; len(ips) > 0 {
			n.ips = ips
			c.listAddresses()
		}
		c.wakeCalls()
	})
}

// listAddresses derives the names and addresses from the endpoints. Those that remain keep their state.
func (c *cluster) listAddresses() {
	type key struct {
		endpoint
		socketAddress string
	}
	previous := map[key]*address{}
	for _, a := range c.addresses {
		previous[key{a.endpoint, a.socketAddress}] = a
	}
	names, isListed := map[string]*name{}, map[string]bool{}
	c.addresses = nil
	for i, e := range append(c.given[:len(c.given):len(c.given)], c.learned...) {
		if names[e.host] == nil {
			names[e.host] = c.nameOf(e.host)
		}
		for _, ip := range names[e.host].ips {
			k, isGiven := key{e, net.JoinHostPort(ip, e.port)}, i < len(c.given)
			if isListed[k.socketAddress] && !isGiven {
				continue
			}
			a := previous[k]
			if a == nil {
				a = &address{endpoint: e, socketAddress: k.socketAddress, isGiven: isGiven}
			}
			delete(previous, k)
			c.addresses, isListed[k.socketAddress] = append(c.addresses, a), true
		}
	}
	c.names = names
	for _, a := range previous {
		if a.isRetired = true; c.current == a {
			c.current = nil
		}
		c.pool.closeIdle(a, clock())
	}
}

func (c *cluster) nameOf(host string) *name {
	if n := c.names[host]; n != nil {
		return n
	}
	if _, err := netip.ParseAddr(host); err == nil {
		return &name{ips: []string{host}, isLiteral: true}
	}
	return &name{}
}
