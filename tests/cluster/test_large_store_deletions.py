"""One command that deletes many keys of an etcd store needs little memory, also when replayed."""

import concurrent.futures

import pytest
from clock import SANITIZED
from harness import STEADY
from stores import Store, b64, start_with_stores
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


@pytest.mark.long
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
