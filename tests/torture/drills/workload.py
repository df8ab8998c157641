"""A light, steady stream of writes to all keyspaces of a drill."""

import concurrent.futures
import itertools
import random
import threading

from deployment import Deployment, wait_until
from keyspaces import Keyspace
from ledger import Value

# A key is overwritten rarely, so that a later write does not hide a lost one before the next audit.
KEYS = 500


class Workload:
    """Whoever holds `pause` stops the stream, and may use the ledgers and change `keyspaces`."""

    def __init__(self, deployment: Deployment, seed: int, writes_per_s: int) -> None:
        self.deployment = deployment
        self.keyspaces: list[Keyspace] = []
        self.pause = threading.RLock()
        self.acknowledged = 0
        self.chance = random.Random(seed)
        self.values = itertools.count(1)
        self.stopping = threading.Event()
        self.thread = concurrent.futures.ThreadPoolExecutor(1)
        self.stream = self.thread.submit(self.write_steadily, 1 / writes_per_s)

    def write_steadily(self, interval_s: float) -> None:
        while not self.stopping.wait(interval_s):
            with self.pause:
                if self.keyspaces:
                    keyspace = self.chance.choice(self.keyspaces)
                    key = f"{keyspace.prefix}{self.chance.randrange(KEYS)}"
                    self.try_write(keyspace, key, next(self.values))

    def try_write(self, keyspace: Keyspace, key: str, value: Value) -> bool:
        nodes = self.deployment.running
        with self.pause:
            is_applied = bool(nodes) and keyspace.write(self.chance.choice(nodes), key, value)
            self.acknowledged += is_applied
        return is_applied

    def write_markers(self, occasion: str) -> None:
        """Requires each keyspace to accept a write."""
        for keyspace in self.keyspaces:
            value = next(self.values)
            wait_until(
                lambda: self.try_write(keyspace, keyspace.marker_key, value),
                f"{keyspace.name} accepts no write {occasion}",
            )
            keyspace.marker = value

    def delete_markers(self) -> None:
        for keyspace in self.keyspaces:
            self.try_write(keyspace, keyspace.marker_key, None)
            keyspace.marker = 0

    def checkpoint(self) -> None:
        with self.pause:
            for keyspace in self.keyspaces:
                keyspace.ledger.checkpoint()

    def permit_rollback(self) -> None:
        with self.pause:
            for keyspace in self.keyspaces:
                keyspace.ledger.permit_rollback()

    def close(self) -> None:
        self.stopping.set()
        self.thread.shutdown()
        self.stream.result()
