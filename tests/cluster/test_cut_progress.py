"""Snapshots and checkpoints succeed beside transactions that always hold locks."""

import concurrent.futures
import contextlib
import itertools
import threading
from collections.abc import Iterator
from typing import Any

import pytest
from harness import STEADY, Cluster, eventually
from history import Snapshot, split, watch_from

pytestmark = pytest.mark.long
CLIENTS = 24
BACKUP = {"Multiraft-Purpose": "backup"}


@contextlib.contextmanager
def counted_orders(cluster: Cluster) -> Iterator[None]:
    """Each client keeps the lock of its order while it waits for the counter. None may fail."""
    has_ended = threading.Event()

    def place_orders(client: int) -> int:
        node = cluster[1 + client % 3]
        for number in itertools.count():
            if has_ended.is_set():
                break
            then = [{"put": {"key": f"orders/{client}/{number}", "value": "v"}},
                    {"add": {"key": "total", "by": "1"}}]
            once = {"Idempotency-Key": f"{client}-{number}"} if client % 2 else {}
            response = node.request("POST", "/v1/txn", {"then": then}, once, timeout=60)
            assert response.status == 200, response
        return number

    with concurrent.futures.ThreadPoolExecutor(CLIENTS) as pool:
        clients = [pool.submit(place_orders, client) for client in range(CLIENTS)]
        try:
            eventually(lambda: cluster[1].ask("GET", "/v1/kv/total").status == 200, "an order")
            yield
        finally:
            has_ended.set()
    placed = sum(client.result() for client in clients)
    assert int(cluster[1].ask("GET", "/v1/kv/total").body) == placed


def test_QueueOnOneKey_StopsNoCut_AndNoTransactionFails(new_cluster: Any) -> None:
    cluster = new_cluster(flags=STEADY).start(3)
    node = cluster[1]
    split(node, "p")
    with counted_orders(cluster):
        for headers in BACKUP, None, BACKUP:
            with Snapshot(node, headers) as snapshot:
                values = snapshot.values(node)
            assert int(values.pop("total")) == len(values)
        # The queue for the counter is outside of this span, so refusing locks does not empty it.
        with Snapshot(node, prefix="orders/") as snapshot:
            with watch_from(node, snapshot.position, prefix="orders/") as events:
                checkpoints = (event for event in events if event.kind == "checkpoint")
                assert len(list(itertools.islice(checkpoints, 3))) == 3
