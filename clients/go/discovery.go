package multiraft

import (
	"context"
	"errors"
	"net"
	"net/http"
	"sort"
	"time"
)

const (
	learnedEndpointsMax = 8
	discoveryTimeout    = 5 * time.Second
)

func (c *cluster) startDiscovery(now instant) {
	if now >= c.nextDiscovery {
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
			Self    bool
		}
	}
	began := epoch(c.cluster.epoch.Load())
	r := &request{method: http.MethodGet, target: "/v1/nodes", result: &list, epoch: began, needsNoSlot: true}
	a, err := c.call(ctx, r)
	if errors.Is(err, ErrForbidden) {
		// The user lacks the role monitor, and each refusal adds a line to the audit log.
		c.cluster.learn(began, nil, 24*time.Hour)
	}
	if err != nil {
		return
	}
	// The responding node comes last, because the client probably knows it under another name.
	sort.SliceStable(list.Nodes, func(i, j int) bool { return !list.Nodes[i].Self && list.Nodes[j].Self })
	var endpoints []endpoint
	for _, node := range list.Nodes {
		host, port, err := net.SplitHostPort(node.Address)
		if err != nil {
			continue
		}
		if host == "" || net.ParseIP(host).IsUnspecified() {
			host = a.to.host
		}
		endpoints = append(endpoints, endpoint{host, port})
	}
	c.cluster.learn(began, endpoints, refreshInterval)
}

// learn replaces the learned endpoints, unless the client has left their cluster.
func (c *cluster) learn(began epoch, endpoints []endpoint, validity time.Duration) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if c.hasLeft(began) {
		return
	}
	now := clock()
	c.learned, c.nextDiscovery = nil, now+validity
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
