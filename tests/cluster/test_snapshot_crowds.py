"""Many clients that want snapshots or checkpoints of the same keys at once."""

import contextlib
from concurrent.futures import ThreadPoolExecutor

import pytest
from harness import STEADY
from history import Snapshot, split, take_through_checkpoint, watch_from

pytestmark = pytest.mark.long
CLIENTS = 50


def test_ConcurrentSnapshots_FillTheLimit_InsteadOfDefeatingEachOther(new_cluster):
    cluster = new_cluster(flags=STEADY)
    cluster.start(3)
    node = cluster[1]
    # With such boundaries, a range has room for seven snapshots.
    split(node, *(letter * 4096 for letter in "abcdefgh"))

    def create(_):
        return node.request("POST", "/v1/snapshots", {}, timeout=60).status

    with ThreadPoolExecutor(CLIENTS) as pool:
        statuses = list(pool.map(create, range(CLIENTS)))
    assert 201 in statuses
    assert set(statuses) <= {201, 429, 503}


def test_WatchesOfOneSpan_AllGetTheirCheckpoints(new_cluster):
    cluster = new_cluster(flags=STEADY)
    cluster.start(3)
    node = cluster[1]
    split(node, "m")
    with Snapshot(node) as snapshot, contextlib.ExitStack() as stack:
        watches = [stack.enter_context(watch_from(node, snapshot.position, prefix=""))
                   for _ in range(CLIENTS)]
        for value in b"1", b"2":
            both = [{"put": {"key": key, "value": value.decode()}} for key in "az"]
            assert node.ask("POST", "/v1/txn", {"then": both}).status == 200
            for events in watches:
                take_through_checkpoint(events, 2)
