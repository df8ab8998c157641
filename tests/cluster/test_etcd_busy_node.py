"""Stores on a node that pauses, or on which other stores run long commands."""

import concurrent.futures
import contextlib
import json
import signal
import time

import pytest
from harness import STEADY, eventually
from stores import Store, b64, start_with_stores


@contextlib.contextmanager
def paused(nodes, seconds):
    for node in nodes:
        node.signal(signal.SIGSTOP)
    try:
        yield
        time.sleep(seconds)  # The pause must outlast a TTL, which a stopped node cannot report.
    finally:
        for node in nodes:
            node.signal(signal.SIGCONT)


@pytest.mark.long("followers-*")
@pytest.mark.parametrize(("role", "ttl_s", "pause_s"), [("leader", 2, 2.7), ("followers", 4, 5.5)])
def test_KeepAlivesThatWaitAtAPausedNode_RenewTheirLeases(new_cluster, role, ttl_s, pause_s):
    # The pause must not cause an election, after which every lease would be extended anyway.
    # Followers give up a leader whose node is silent for 3 seconds, whatever the election timeout.
    flags = ["-heartbeat_ms=100", "-election_ms=7000"]
    cluster = start_with_stores(new_cluster(flags=flags))
    store = Store.create(cluster)
    leader = cluster.leader(store.group)
    nodes = [leader] if role == "leader" else [node for node in cluster if node is not leader]
    leases = [store.call("lease/grant", {"TTL": ttl_s})["ID"] for _ in range(8)]
    with contextlib.ExitStack() as stack:
        connections = [
            stack.enter_context(contextlib.closing(store.connect(nodes[0].id))) for _ in leases
        ]
        with paused(nodes, pause_s):
            for lease, connection in zip(leases, connections, strict=True):
                connection.request("POST", "/v3/lease/keepalive", json.dumps({"ID": lease}))
        results = [json.loads(each.getresponse().readline())["result"] for each in connections]
    assert [result.get("TTL") for result in results] == [str(ttl_s)] * len(leases)
    eventually(lambda: "leases" not in store.call("lease/leases", {}), "the leases expire")


@pytest.mark.long
def test_LargeDeletionsInManyStoresAtOnce_AreAllApplied(new_cluster):
    cluster = start_with_stores(new_cluster(flags=STEADY), 1)
    stores = [Store.create(cluster) for _ in range(5)]
    everything = {"key": b64("0"), "range_end": b64("a")}
    for store in stores:
        for batch in range(16):
            keys = (f"{batch}/{n}".ljust(3000, "x") for n in range(128))
            store.call("kv/txn", {"success": [{"request_put": {"key": b64(key)}} for key in keys]})
    with concurrent.futures.ThreadPoolExecutor(len(stores)) as pool:
        list(pool.map(lambda store: store.call("kv/deleterange", everything), stores))
    for store in stores:
        remaining = store.call("kv/range", {**everything, "count_only": True})
        assert "count" not in remaining
