"""Stores on a node that pauses, or on which other stores run long commands."""

import concurrent.futures
import contextlib
import json
import signal
import time

from clock import SLOWDOWN
from harness import STEADY, eventually
from stores import Store, b64, start_with_stores


def test_KeepAlivesThatWaitForAPausedLeader_RenewTheirLeases(new_cluster):
    cluster = start_with_stores(new_cluster(flags=STEADY), 1)
    store = Store.create(cluster)
    ttl_s = 4 * SLOWDOWN
    leases = [store.call("lease/grant", {"TTL": ttl_s})["ID"] for _ in range(8)]
    with contextlib.ExitStack() as stack:
        cluster[1].signal(signal.SIGSTOP)
        connections = [stack.enter_context(contextlib.closing(store.connect(1))) for _ in leases]
        for lease, connection in zip(leases, connections, strict=True):
            connection.request("POST", "/v3/lease/keepalive", json.dumps({"ID": lease}))
        time.sleep(ttl_s + 1)  # The pause must outlast the leases.
        cluster[1].signal(signal.SIGCONT)
        results = [json.loads(each.getresponse().readline())["result"] for each in connections]
    assert [result.get("TTL") for result in results] == [str(ttl_s)] * len(leases)
    eventually(lambda: "leases" not in store.call("lease/leases", {}), "the leases expire")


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
