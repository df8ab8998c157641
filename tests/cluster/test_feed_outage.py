"""Feeds while a range or the registry has no majority."""

import pytest
from harness import eventually
from history import (
    Snapshot,
    changes_by_key,
    create_feed,
    move,
    problem_of,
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


def test_NodeThatHasMissedAFeed_DoesNotSayThatItIsGone(new_cluster):
    cluster = new_cluster().start(3)
    create_feed(cluster[3], "known")
    cluster[3].stop()
    create_feed(cluster[1], "new")
    for node in cluster[1], cluster[2]:
        node.kill()
    node = cluster[3].start()
    eventually(node.is_listening, "the node listens")
    assert node.ask("GET", "/v1/feeds/known").status == 200
    for method, path in (("GET", "/v1/feeds/new"), ("POST", "/v1/feeds/new/restart"),
                         ("POST", "/v1/feeds/known/restart"), ("GET", "/v1/restores")):
        assert problem_of(node.request(method, path, timeout=40)) == (503, "unavailable")
