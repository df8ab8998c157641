package multiraft

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"sort"
	"time"
)

const (
	learnedEndpointsMax = 8
	discoveryTimeout    = 5 * time.Second
)

func (c *cluster) startDiscovery(now instant) {
	if c.discover != nil && now >= c.nextDiscovery {
		c.nextDiscovery = now + discoveryTimeout + time.Second // This holds if the discovery fails.
		c.pool.life.spawn(c.discover)
	}
}

// discover learns the other nodes. It runs in the background, so that no call waits for it.
func (c *caller) discover() {
	ctx, cancel := context.WithTimeout(c.Context, discoveryTimeout)
	defer cancel()
	var list struct {
		Nodes []struct {
			Address string `json:"api_address"`
			ID      json.Number
			State   string
			Self    bool
		}
	}
	began := epoch(c.cluster.epoch.Load())
	r := &request{method: http.MethodGet, target: "/v1/nodes", result: &list, epoch: began, needsNoSlot: true}
	a, err := c.call(ctx, r)
	if errors.Is(err, ErrForbidden) {
		// The user lacks the role monitor, and each refusal adds a line to the audit log.
		c.cluster.learn(began, nil, nil, 24*time.Hour)
	}
	if err != nil {
		return
	}
	// In a large cluster, the ranks make each client learn other nodes.
	sort.Slice(list.Nodes, func(i, j int) bool {
		x, y := list.Nodes[i], list.Nodes[j]
		if isLive := x.State == "live"; isLive != (y.State == "live") {
			return isLive
		}
		return c.cluster.rank(x.ID.String()) > c.cluster.rank(y.ID.String())
	})
	var endpoints []endpoint
	var own endpoint
	for _, node := range list.Nodes {
		host, port, err := net.SplitHostPort(node.Address)
		if err != nil {
			continue
		}
		if host == "" || net.ParseIP(host).IsUnspecified() {
			host = a.to.host
		}
		endpoints = append(endpoints, endpoint{host, port})
		if node.Self {
			own = endpoint{host, port}
		}
	}
	mayLearn := c.cluster.reachesNodes(a.to, own, endpoints)
	if !mayLearn && own.port == a.to.port {
		ips, _ := lookUp(ctx, own.host) // After a failure, the next discovery tries again.
		for _, ip := range ips {
			mayLearn = mayLearn || c.cluster.reachesNodes(a.to, own, []endpoint{{ip, own.port}})
		}
	}
	if !mayLearn {
		endpoints = nil
	}
	c.cluster.learn(began, endpoints, a.to, refreshInterval)
}

// reachesNodes reports whether the given addresses are those of nodes, and not of proxies. The node
// at source advertises the endpoint own.
func (c *cluster) reachesNodes(source *address, own endpoint, listed []endpoint) bool {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	isListed := false
	for _, e := range listed {
		isListed = isListed || contains(c.given, e) ||
			c.pick(func(a *address) bool { return a.isGiven && a.socketAddress == e.String() }) != nil
	}
	place, _ := netip.ParseAddrPort(source.socketAddress)
	c.mayLearn = c.mayLearn || learns(isListed, place.Addr().IsLoopback(), own.port == source.port, source.isProxy)
	return c.mayLearn
}

// learn replaces the learned endpoints, unless the client has left their cluster. It keeps that of
// the source, which is in use.
func (c *cluster) learn(began epoch, endpoints []endpoint, source *address, validity time.Duration) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if c.hasLeft(began) {
		return
	}
	now := clock()
	c.learned, c.nextDiscovery = nil, now+validity
	if source != nil && contains(endpoints, source.endpoint) {
		endpoints = append([]endpoint{source.endpoint}, endpoints...)
	}
	for _, e := range endpoints {
		if !contains(c.given, e) && !contains(c.learned, e) && len(c.learned) < learnedEndpointsMax {
			c.learned = append(c.learned, e)
		}
	}
	c.listAddresses()
	c.resolveNames(now - refreshInterval)
	c.wakeCalls()
}

func contains(endpoints []endpoint, e endpoint) bool {
	for _, other := range endpoints {
		if other == e {
			return true
		}
	}
	return false
}
