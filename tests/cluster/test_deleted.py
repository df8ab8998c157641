"""Deleted and expired keys leave the disk of every node, without any later write."""

import base64
import contextlib
import os
import time

import pytest
from harness import STEADY, eventually
from test_placement import send
from test_ranges import put, ranges_of, wait_range

PATIENCE_S = 90


def table_bytes(node):
    total = 0
    for table in (node.state_dir / "kv").glob("*.sst"):
        with contextlib.suppress(FileNotFoundError):
            total += table.stat().st_size
    return total


def load(cluster, **options):
    """2 MB in four ranges, in table files. Returns the size of those on each node."""
    node = cluster[1]
    eventually(lambda: put(node, "first", b"").status == 204, "the first range")
    send(node, "POST", "/v1/ranges/split", {"keys": ["d/1", "d/2", "d/3"]})
    for part in range(4):
        values = (base64.b64encode(os.urandom(300)).decode() for _ in range(1200))
        puts = [
            {"put": {"key": f"d/{part}/{number:04}", "value": value, **options}}
            for number, value in enumerate(values)
        ]
        for half in (puts[:600], puts[600:]):
            send(node, "POST", "/v1/txn", {"then": half})
    for each in cluster:
        each.ask("GET", "/v1/kv?count_only=true")
        send(each, "POST", f"/v1/groups/{ranges_of(node)[-1]['id']}/snapshot")
    return {each: table_bytes(each) for each in cluster}


def wait_freed(before, deadline_s=PATIENCE_S):
    for node, full in before.items():
        assert full > 1_000_000
        eventually(lambda: table_bytes(node) < full / 4, f"node {node.id} frees it", deadline_s)

    def reported():
        return [each.get("size_bytes", full) for each in ranges_of(node)]

    eventually(lambda: sum(reported()) < full / 4, "the ranges report small sizes", PATIENCE_S)


def test_PrefixWithLongTimesToLive_IsFreed_AlsoAfterAStopOrAKill(new_cluster):
    cluster = new_cluster(flags=STEADY).start(3)
    wait_range(cluster)
    before = load(cluster, ttl=86_400)
    send(cluster[1], "DELETE", "/v1/kv?prefix=d/", status=204)
    cluster[2].stop()
    cluster[3].kill()
    for node_id in (2, 3):
        cluster[node_id].start()
    cluster.wait_ready()
    wait_freed(before)


@pytest.mark.long
def test_ExpiredKeys_AreFreedOnLeadersAndFollowers(new_cluster):
    cluster = new_cluster(flags=STEADY).start(3)
    wait_range(cluster)
    # The sizes only count if no key has expired yet. A slow machine needs a longer time to live.
    for ttl in (10, 40, 160):
        began = time.monotonic()
        before = load(cluster, ttl=ttl)
        if time.monotonic() - began < ttl:
            break
    wait_freed(before, ttl + PATIENCE_S)
    assert cluster[2].ask("GET", "/v1/kv?prefix=d/&count_only=true").json()["count"] == 0
