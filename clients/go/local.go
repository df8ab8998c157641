package multiraft

import "context"

// LocalKeyspace reads the nearest replicas of a keyspace, whose data may be stale. It is safe for
// concurrent use.
type LocalKeyspace struct {
	keyspace *Keyspace
}

// Local returns a view of these keys whose reads need not wait for other nodes.
func (k *Keyspace) Local() LocalKeyspace { return LocalKeyspace{k} }

// Get is like [Keyspace.Get], but the item may be stale.
func (l LocalKeyspace) Get(ctx context.Context, key string) (*Item, error) {
	return l.keyspace.get(ctx, key, local)
}

// Scan is like [Keyspace.Scan], but the items may be stale.
func (l LocalKeyspace) Scan(ctx context.Context, options ScanOptions) *Scanner {
	s := l.keyspace.Scan(ctx, options)
	s.query = local
	return s
}

// Transact is like [Keyspace.Transact], but the first run of fn reads the nearest replicas. The
// transaction stays strictly serializable, because a stale read is a conflict.
func (l LocalKeyspace) Transact(ctx context.Context, fn func(txn *Txn) error) error {
	return l.keyspace.transact(ctx, fn, local)
}
