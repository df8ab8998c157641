// Package multiraft is the client of multiraft, a replicated key-value store.
//
// A [Client] fails over between the nodes of a cluster, and retries writes in such a way that
// none is applied twice. A write that returns an error was not applied, unless the error is
// [ErrOutcomeUnknown].
package multiraft

import "strconv"

// Client is a connection pool for one cluster. Its embedded [Keyspace] is the sharded keyspace.
// It is safe for concurrent use.
type Client struct {
	Keyspace
}

// New returns a client for the nodes at the given endpoints, each HOST:PORT or a URL. Without
// endpoints, it takes them and all other settings from the environment of multiraftctl.
// The client connects when it is first used.
func New(endpoints []string, options ...Option) (*Client, error) {
	s := settings{endpoints: endpoints, timeout: defaultTimeout}
	for _, apply := range options {
		apply(&s)
	}
	if len(endpoints) == 0 {
		if err := s.readEnvironment(); err != nil {
			return nil, err
		}
	}
	if s.timeout <= 0 {
		return nil, invalid("the timeout must be greater than 0")
	}
	if !tokenPattern.MatchString(s.cluster) {
		return nil, invalid("the cluster id is malformed; use the id that /v1/cluster returns")
	}
	given, isSecure, err := s.parseEndpoints()
	if err != nil {
		return nil, err
	}
	files, err := newCredentialFiles(&s, isSecure)
	if err != nil {
		return nil, err
	}
	c := &caller{lifetime: newLifetime(), admission: newAdmission(), timeout: s.timeout}
	c.pool = newPool(c.lifetime, files)
	c.cluster = newCluster(c.pool, given, s.cluster)
	if !s.lacksDiscovery {
		c.cluster.discover = c.discover
	}
	client := &Client{Keyspace{caller: c, closers: &closerSet{}}}
	if s.group != 0 {
		client.Keyspace = *client.Group(s.group)
	}
	return client, nil
}

// Group returns the keys of an explicit group. They are reached over the client's connections.
func (c *Client) Group(id uint64) *Keyspace { return c.inGroup(strconv.FormatUint(id, 10)) }

// Close releases the client's locks and snapshots, ends its calls, watches and feeds, and disconnects.
// It returns an error if a lock could not be released; that lock expires with its time to live.
func (c *Client) Close() error {
	defer c.caller.pool.close()
	return c.closers.closeAll()
}
