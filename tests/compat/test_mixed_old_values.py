"""An entry that 0.4.0 cannot apply within its memory has the same effect in this version."""

import contextlib

import pytest
from contents import compare_replicas, get_json, read_ranges
from harness import BIN, eventually
from history import Snapshot, create_feed
from old_release import OLD, needs_old_release, old_version
from test_crash_loop import limit_memory
from test_large_old_values import DOCUMENT, FLAGS, KEYS, REPLACE_ALL, feed_state, store_documents

pytestmark = needs_old_release


def test_BatchThatKillsTwoOldNodesAtEveryStart_IsAppliedAlikeByBothVersions(cluster):
    if old_version() != (0, 4, 0):
        pytest.skip("this test needs the fault of 0.4.0")
    cluster.flags += FLAGS
    roomy = cluster.add(1)
    tight = [cluster.add(2, join=roomy), cluster.add(3, join=roomy)]
    for node in cluster:
        node.bin = OLD
    cluster.start_added()
    eventually(lambda: [r.voters for r in read_ranges(roomy)] == [(1, 2, 3)], "three voters")
    store_documents(roomy)
    create_feed(roomy, "all")
    snapshot = Snapshot(roomy, ttl=3600)

    for node in tight:
        limit_memory(node)
    with contextlib.suppress(OSError):
        roomy.request("POST", "/v1/batch", REPLACE_ALL, timeout=60)
    for node in tight:
        assert node.wait_exit(90) != 0
        limit_memory(node.start())
        assert node.wait_exit(90) != 0
        node.bin = BIN
    for node in tight:
        limit_memory(node.start())

    for node in tight:
        node.wait_ready()
        assert node.ask("GET", f"/v1/kv/{KEYS[-1]}").body == b"archived"
    assert feed_state(tight[0]) == "active"
    assert get_json(roomy, "/v1/cluster")["cluster_version"] == 5
    for node in cluster:  # Each node reads a snapshot from its own replica.
        for key in KEYS[::7]:
            assert node.ask("GET", f"/v1/kv/{key}?snapshot={snapshot.id}").body == DOCUMENT
    compare_replicas(cluster)
