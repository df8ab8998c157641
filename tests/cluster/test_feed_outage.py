"""A range without a majority stops the checkpoints of a feed, but not its other changes."""

import pytest
from history import (
    Snapshot,
    changes_by_key,
    create_feed,
    move,
    start_with_outsider,
    take_through_checkpoint,
    watch_from,
)


@pytest.mark.long
def test_RangeWithoutMajority_PausesOnlyCheckpoints(new_cluster):
    cluster = start_with_outsider(new_cluster(), ["m"])
    move(cluster, "m")  # Nodes 1 to 3 have "a", and nodes 2 to 4 have "z".
    node = cluster[1]
    create_feed(node, "all")
    with Snapshot(node) as snapshot:
        position = snapshot.position
    for lost in 3, 4:
        cluster[lost].kill()
    assert node.ask("PUT", "/v1/kv/a", b"1").status == 204
    assert node.request("POST", "/v1/snapshots", {}, timeout=40).status == 503

    # Opening it outlasts the time for which a plain watch waits for the other range.
    with watch_from(node, position, prefix="") as events:
        assert changes_by_key(events.take()) == {"a": ["1"]}
        assert node.ask("PUT", "/v1/kv/a", b"2").status == 204
        assert changes_by_key(events.take()) == {"a": ["2"]}
        cluster[3].start()
        assert node.ask("PUT", "/v1/kv/z", b"3").status == 204
        changes, _ = take_through_checkpoint(events, 1)
        assert changes_by_key(changes) == {"z": ["3"]}
