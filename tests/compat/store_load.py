"""A client that checks an etcd store while its nodes are replaced."""

import http.client
import random
import threading

from contents import Json
from harness import eventually
from stores import Store, b64

KEY = b64("counter")
PAUSE_S = 0.05
# The gateway's statuses for calls that were refused, or whose outcome is unknown.
INDEFINITE = (408, 429, 503, 504)


class StoreLoad(threading.Thread):
    """Increments a counter by compare-and-swap through all nodes. The key has a lease.

    A lost write shows as a counter below the last acknowledged value. A write that is applied
    twice shows as a version of the key that differs from the counter.
    """

    def __init__(self, store: Store, seed: int) -> None:
        super().__init__(daemon=True)
        self.store = store
        self.chance = random.Random(f"{seed}/store")
        self.lease = store.call("lease/grant", {"TTL": 86_400})["ID"]
        store.call("kv/put", {"key": KEY, "value": b64("1"), "lease": self.lease})
        self.acknowledged = 1
        self.served_by: set[int] = set()
        self.stopping = threading.Event()
        self.failure: Exception | None = None

    def run(self) -> None:
        while not self.stopping.wait(PAUSE_S):
            try:
                self.increment(self.chance.choice(list(self.store.cluster.nodes)))
            except (OSError, http.client.HTTPException):
                continue
            except Exception as failure:  # The main thread reports it.
                self.failure = failure
                return

    def call(self, path: str, body: Json, node_id: int) -> Json:
        status, response = self.store.post(path, body, node_id)
        if status in INDEFINITE:
            raise ConnectionError(response)
        assert status == 200, f"node {node_id}, {path}: {status} {response}"
        return response

    def checked_counter(self, response: Json) -> int:
        (found,) = response["kvs"]
        assert (found["value"], found["lease"]) == (b64(found["version"]), self.lease), found
        assert int(found["version"]) >= self.acknowledged, f"{found} is below {self.acknowledged}"
        return int(found["version"])

    def increment(self, node_id: int) -> None:
        counter = self.checked_counter(self.call("kv/range", {"key": KEY}, node_id))
        put = {"key": KEY, "value": b64(str(counter + 1)), "lease": self.lease}
        swap = {
            "compare": [{"key": KEY, "target": "VALUE", "value": b64(str(counter))}],
            "success": [{"request_put": put}],
        }
        if self.call("kv/txn", swap, node_id).get("succeeded"):
            self.acknowledged = counter + 1
            self.served_by.add(node_id)

    def check(self) -> None:
        if self.failure:
            raise AssertionError(f"the store: {self.failure!r}") from self.failure

    def wait_served_by_every_node(self, deadline_s: float) -> None:
        self.served_by = set()
        eventually(
            lambda: self.failure or self.served_by == set(self.store.cluster.nodes),
            "each node has served a write to the store",
            deadline_s,
        )
        self.check()

    def stop(self) -> None:
        self.stopping.set()
        if self.is_alive():
            self.join()

    def close(self) -> None:
        """All nodes must be up. Every replica must have the same history."""
        self.stop()
        self.check()
        response = self.store.call("kv/range", {"key": KEY})
        self.checked_counter(response)
        at_revision = {"revision": response["header"]["revision"]}
        hashes = set()
        for node_id in self.store.nodes:
            self.checked_counter(self.store.call("kv/range", {"key": KEY}, node_id))
            hashes.add(self.store.call("maintenance/hashkv", at_revision, node_id)["hash"])
        assert len(hashes) == 1, hashes
