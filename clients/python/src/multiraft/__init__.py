"""A client for the multiraft key-value store, with failover and exactly-once writes.

    with multiraft.Client(["node1:9090", "node2:9090"]) as db:
        db.put("colour", "blue")

AsyncClient has the same methods for asyncio.
"""

from ._async_client import (
    AsyncClient,
    AsyncFeed,
    AsyncKeyspace,
    AsyncLock,
    AsyncShare,
    AsyncSnapshot,
    AsyncTransaction,
    AsyncWatch,
)
from ._client import Client, Feed, Keyspace, Lock, Share, Snapshot, Transaction, Watch
from ._operations import Compare, Op, TxnResult
from ._subspace import Subspace
from ._values import Event, Item
from .errors import (
    Compacted,
    ConditionFailed,
    Error,
    FeedInUse,
    FeedTakenOver,
    Forbidden,
    InvalidRequest,
    LockLost,
    LockTaken,
    OutcomeUnknown,
    SnapshotExpired,
    Unauthenticated,
    Unavailable,
)

__all__ = [
    "AsyncClient", "AsyncFeed", "AsyncKeyspace", "AsyncLock", "AsyncShare", "AsyncSnapshot",
    "AsyncTransaction", "AsyncWatch",
    "Client", "Feed", "Keyspace", "Lock", "Share", "Snapshot", "Transaction", "Watch",
    "Compare", "Event", "Item", "Op", "Subspace", "TxnResult",
    "Compacted", "ConditionFailed", "Error", "Forbidden", "InvalidRequest", "LockLost", "LockTaken",
    "OutcomeUnknown", "SnapshotExpired", "Unauthenticated", "Unavailable",
    "FeedInUse", "FeedTakenOver",
]
