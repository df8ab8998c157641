package multiraft

import (
	"net"
	"net/http"
	"sort"
	"time"
)

// A sender sends one attempt to an endpoint that is already chosen.
type sender func(*request) attempt

// check makes sure that a node of our cluster responds at e, and learns the cluster's time.
// A write that was sent to a frozen node instead would have an unknown outcome.
func (c *cluster) check(e *endpoint, send sender) attempt {
	a := send(&request{method: http.MethodGet, target: "/livez", isAnonymous: true})
	timeMillis := a.clusterTime()
	if a.err == nil && e.clusterID != "" {
		// From where the client runs, a private address may lead to another cluster.
		var info struct{ ID string }
		a = send(&request{method: http.MethodGet, target: "/v1/cluster", result: &info})
		if a.status != 0 && info.ID != e.clusterID {
			a.err = unavailable("unreachable", e.address+" has not confirmed that it is in this cluster")
		}
	}
	if a.err == nil {
		c.noteCheck(e, timeMillis)
	}
	return a
}

// discover learns the other nodes from the one at e.
func (c *cluster) discover(e *endpoint, send sender) attempt {
	var info struct{ ID string }
	var list struct {
		Nodes []struct {
			Address string `json:"api_address"`
			Self    bool
		}
	}
	a := send(&request{method: http.MethodGet, target: "/v1/cluster", result: &info})
	if a.err == nil {
		a = send(&request{method: http.MethodGet, target: "/v1/nodes", result: &list})
	}
	if a.status == http.StatusForbidden {
		// The user lacks the role monitor, and each refusal adds a line to the audit log.
		c.learn("", nil, 24*time.Hour)
	}
	if a.err != nil || info.ID == "" {
		return a
	}
	// The responding node comes last, because it is probably e under another name.
	sort.SliceStable(list.Nodes, func(i, j int) bool { return !list.Nodes[i].Self && list.Nodes[j].Self })
	var addresses []string
	for _, node := range list.Nodes {
		host, port, err := net.SplitHostPort(node.Address)
		if err != nil {
			continue
		}
		if host == "" || net.ParseIP(host).IsUnspecified() {
			host, _, _ = net.SplitHostPort(e.address)
		}
		addresses = append(addresses, net.JoinHostPort(host, port))
	}
	c.learn(info.ID, addresses, refreshInterval)
	return a
}
