"""One command that deletes many keys of an etcd store needs little memory, also when replayed."""

import concurrent.futures
import os
import random
import shutil

import pytest
from clock import SANITIZED
from harness import STEADY, eventually
from scratch import small_disk
from stores import Store, add_node, b64, start_with_stores
from test_budgets import MEMORY_MIB, peak_mib

pytestmark = pytest.mark.skipif(SANITIZED, reason="sanitizers need memory of their own")

EVERYTHING = {"key": b64("k"), "range_end": b64("l")}
LEASE = 7
KEYS = 16_000  # The keys of one lease may have 64 MiB together.


def fill(store, padding=lambda size: "x" * size, key_count=KEYS):
    store.call("lease/grant", {"ID": LEASE, "TTL": 3_600})
    for first in range(0, key_count, 125):
        keys = (f"k{n:06}{padding(3_993)}" for n in range(first, first + 125))
        puts = [{"request_put": {"key": b64(key), "lease": LEASE}} for key in keys]
        store.call("kv/txn", {"success": puts})


def count(store):
    return int(store.call("kv/range", {**EVERYTHING, "count_only": True}).get("count", 0))


def has_count(store, node_id, keys):
    try:
        status, response = store.post("kv/range", {**EVERYTHING, "count_only": True}, node_id)
    except TimeoutError:  # The replica is still waiting for its snapshot.
        return False
    return status == 200 and int(response.get("count", 0)) == keys


def test_DeletionAndRevocationAtOnce_NeedLittleMemory_AndSurviveACrash(new_cluster):
    cluster = start_with_stores(new_cluster(flags=[*STEADY, f"-memory_mb={MEMORY_MIB}"]), 1)
    node = cluster[1]
    stores = [Store.create(cluster), Store.create(cluster)]
    for store in stores:
        fill(store)
        assert count(store) == KEYS
    before = peak_mib(node)

    # Each command changes 190 MB of rows.
    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        deletion = pool.submit(stores[0].call, "kv/deleterange", EVERYTHING)
        revocation = pool.submit(stores[1].post, "lease/revoke", {"ID": LEASE})
        deletion.result()
        assert revocation.result()[0] in (200, 503, 504)
    assert [count(store) for store in stores] == [0, 0]
    assert peak_mib(node) - before < 150
    assert peak_mib(node) < 1.25 * MEMORY_MIB

    node.kill()
    node.start()
    assert [count(store.wait()) for store in stores] == [0, 0]
    assert peak_mib(node) < 1.25 * MEMORY_MIB


def test_ModerateDeletionsInManyStores_NeedLittleMemoryTogether(new_cluster):
    cluster = start_with_stores(new_cluster(flags=[*STEADY, f"-memory_mb={MEMORY_MIB}"]), 1)
    stores = [Store.create(cluster) for _ in range(80)]
    for store in stores:
        fill(store, key_count=625)  # Each deletion changes 7.5 MB of rows, which is not spilled.
    # This also fills the cache, whose growth must not count as that of the deletions.
    assert all(count(store) == 625 for store in stores)
    before = peak_mib(cluster[1])
    with concurrent.futures.ThreadPoolExecutor(len(stores)) as pool:
        list(pool.map(lambda store: store.call("kv/deleterange", EVERYTHING), stores))
    assert not any(map(count, stores))
    assert peak_mib(cluster[1]) - before < 200


def leave_free(node, mib):
    """Fills the node's disk with a file, and returns its path."""
    ballast = node.state_dir / "ballast"
    with ballast.open("wb") as file:
        os.posix_fallocate(file.fileno(), 0, shutil.disk_usage(ballast).free - (mib << 20))
    return ballast


def problems(node):
    return [problem["code"] for problem in node.request("GET", "/v1/health").json()["problems"]]


@pytest.mark.skipif(os.geteuid() != 0, reason="mounting a small disk needs root")
def test_DeletionOnAFullDisk_WaitsForSpace_AndHarmsNoOtherGroup(new_cluster):
    cluster = new_cluster(flags=[f"-memory_mb={MEMORY_MIB}"])
    first = add_node(cluster, 1)
    add_node(cluster, 2, first)
    full = add_node(cluster, 3, first)
    with small_disk(full.state_dir, mib=1_000):
        cluster.start_added()
        store, neighbour = Store.create(cluster), Store.create(cluster, [3])
        noise = random.Random(1)
        fill(store, lambda size: noise.randbytes(size).hex()[:size])
        eventually(lambda: has_count(store, 3, KEYS), "node 3 has the keys")
        before = peak_mib(full)
        ballast = leave_free(full, 20)

        eventually(lambda: store.post("kv/deleterange", EVERYTHING)[0] == 200, "the deletion", 90)
        eventually(lambda: "cannot be applied" in full.log_path.read_text(), "node 3 waits")
        eventually(lambda: "replicas_behind" in problems(first), "health reports the replica")
        # This is more than node 3 has space for in its log.
        for _ in range(200):
            store.put("z", "v" * 1_000_000)
        neighbour.call("kv/deleterange", EVERYTHING)

        ballast.unlink()
        eventually(lambda: has_count(store, 3, 0), "node 3 continues", 120)
        assert peak_mib(full) - before < 200
        full.kill()
