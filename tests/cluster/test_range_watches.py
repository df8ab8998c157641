"""Watches and backups of the sharded keyspace, through a node that has none of its ranges."""

import http.client
import signal

import pytest
from events import Events
from harness import STEADY, eventually
from test_ranges import nodes_of, wait_range

RANGES = 220
LARGEST_VALUE = 8 * 2**20


def ranges_of(node):
    return node.ask("GET", "/v1/ranges?limit=1000").json()["ranges"]


def put(node, key, value):
    """Exactly one change."""
    once = {"Idempotency-Key": f"{key}-{hash(value)}"}
    assert node.ask("PUT", f"/v1/kv/{key}", value, once).status == 204


def start(make):
    """A cluster, a member of its only range, and the node that is none."""
    cluster = make(flags=STEADY).start(4)
    members = nodes_of(wait_range(cluster))
    assert cluster[1].ask("PUT", "/v1/placement", {"paused": True}).status == 200
    return cluster, cluster[members[0]], next(node for node in cluster if node.id not in members)


def split(cluster, node, keys):
    for first in range(0, len(keys), 20):
        assert node.ask("POST", "/v1/ranges/split", {"keys": keys[first:first + 20]}).status == 200
    for each in cluster:
        eventually(lambda each=each: len(ranges_of(each)) == len(keys) + 1, "all know the ranges")


def keys_of(changes):
    return [change.data.get("key", change.kind) for change in changes]


@pytest.fixture(scope="module")
def sharded(new_shared_cluster):
    cluster, inside, outside = start(new_shared_cluster)
    split(cluster, inside, [f"k{number:03}" for number in range(1, RANGES)])
    return cluster, inside, outside


def test_WatchOfAllRanges_SeesEach_AndContinuesOnAnyNode(sharded):
    _, inside, outside = sharded
    keys = [f"k{number:03}/each" for number in range(RANGES)]
    with Events(outside, group=None) as first, Events(outside, group=None) as second:
        assert (first.status, second.status) == (200, 200)
        beginning = next(iter(first)).id
        for key in keys:
            put(inside, key, b"v")
        assert sorted(keys_of(first.take(RANGES))) == keys
        assert sorted(keys_of(second.take(RANGES))) == keys
    for node in (inside, outside):
        with Events(node, group=None, last_event_id=beginning) as events:
            assert sorted(keys_of(events.take(RANGES))) == keys


def test_LargestValue_DoesNotStopTheWatch(sharded):
    _, inside, outside = sharded
    with Events(outside, group=None) as events:
        put(inside, "k007/large", b"\x01" * LARGEST_VALUE)  # Six bytes each in JSON.
        put(inside, "k007/next", b"v")
        large, following = events.take(2)
        assert large.data["value"] == "\x01" * LARGEST_VALUE
        assert following.data["key"] == "k007/next"


def test_WatchOfOneRangeOrGroup_IsForwarded(sharded):
    _, inside, outside = sharded
    with Events(outside, "?key=k005/one&redirect=1", group=None) as events:
        assert events.status == 307
    with Events(outside, "?key=k005/one", group=None) as events:
        put(inside, "k005/one", b"v")
        (change,) = events.take()
        assert change.id == int(change.data["etag"])
    assert inside.ask("PUT", "/mgmt/groups", {"GroupID": 77, "IDs": [inside.id]}).status == 200
    eventually(lambda: Events(outside, "?key=g", group=77).status == 307, "a redirect")
    with Events(outside, "?key=g&forward=1", group=77) as events:
        inside.write(77, "g", "v")
        assert keys_of(events.take()) == ["g"]


def test_Backup_IsPassedOn(sharded):
    _, inside, outside = sharded
    value = b"0123456789abcdef" * 2**18
    put(inside, "k009/saved", value)
    (found,) = inside.ask("GET", "/v1/ranges?key=k009/saved").json()["ranges"]
    connection = http.client.HTTPConnection("127.0.0.1", outside.api_port, timeout=20)
    connection.request("GET", f"/v1/groups/{found['id']}/backup?forward=1")
    answer = connection.getresponse()
    assert answer.status == 200 and answer.headers["Multiraft-Index"]
    assert value in answer.read()
    connection.close()


def test_IdleWatch_OutlivesItsHistory_AndFollowsASplitAndAMerge(new_cluster):
    cluster = new_cluster(flags=STEADY).start(1)
    node = cluster[1]
    put(node, "a", b"v")
    others = {"then": [{"put": {"key": f"a{number}", "value": ""}} for number in range(1000)]}

    def keys_with_reconnects(events):
        for _ in range(10):
            assert events.status == 200
            with events:
                yield from (event.data["key"] for event in events if event.kind == "put")
            events = Events(node, "?prefix=z", group=None, last_event_id=events.last_id)

    keys = keys_with_reconnects(Events(node, "?prefix=z", group=None))
    for _ in range(110):  # These are more changes than a history keeps.
        assert node.ask("POST", "/v1/txn", others).status == 200
    split(cluster, node, ["m"])
    put(node, "z/split", b"v")
    assert next(keys) == "z/split"
    merge = f"/v1/ranges/{ranges_of(node)[0]['id']}/merge"
    eventually(lambda: node.request("POST", merge) and len(ranges_of(node)) == 1, "the merge")
    put(node, "z/merged", b"v")
    assert next(keys) == "z/merged"
    keys.close()


@pytest.mark.long
def test_Watch_GoesOnWhileAnyMemberIsFrozen(new_cluster):
    cluster, inside, outside = start(new_cluster)
    split(cluster, inside, ["m"])
    members = [node for node in cluster if node is not outside]
    with Events(outside, group=None) as events:
        for turn, frozen in enumerate(members):
            frozen.signal(signal.SIGSTOP)
            try:
                put(members[turn - 1], f"z{turn}", b"v")
                assert keys_of(events.take()) == [f"z{turn}"]
            finally:
                frozen.signal(signal.SIGCONT)


@pytest.mark.parametrize("query", ["?key=z", "?prefix="])
def test_QuietWatch_GoesOnWhenTheOnlyReplicaMoves(new_cluster, query):
    cluster, inside, outside = start(new_cluster)
    split(cluster, inside, ["m"])
    high = ranges_of(inside)[1]["id"]
    rule = {"start": "m", "voters": 1}
    assert inside.ask("PUT", "/v1/placement/rules/one", rule).status // 100 == 2
    alone = [inside.id]
    assert inside.ask("PUT", f"/v1/groups/{high}/members", alone).status == 200
    for source, target in ((inside, outside), (outside, inside)):
        with Events(inside, query, group=None) as events:
            put(inside, "z", f"before {target.id}".encode())
            assert keys_of(events.take()) == ["z"]
            move = {"from": source.id, "to": target.id}
            assert inside.ask("POST", f"/v1/ranges/{high}/move?force=true", move).status == 200
            put(inside, "z", f"after {target.id}".encode())
            change = next((event for event in events if event.kind == "put"), None)
        if change is None:  # A watch of one range ends with its replica.
            with Events(inside, query, group=None, last_event_id=events.last_id) as again:
                assert again.status == 200
                (change,) = again.take()
        assert change.data["value"] == f"after {target.id}"


def test_NewReplica_GetsTheHistoryFromOtherMembers(new_cluster):
    cluster, inside, outside = start(new_cluster)
    put(inside, "k", b"seen")
    seen = inside.ask("GET", "/v1/kv/k").headers["ETag"].strip('"')
    put(inside, "k", b"missed")
    (only,) = ranges_of(inside)
    for member in nodes_of(only):  # So that the new replica starts from a snapshot.
        assert cluster[member].ask("POST", f"/v1/groups/{only['id']}/snapshot").status == 200
    move = {"from": inside.id, "to": outside.id}
    assert inside.ask("POST", f"/v1/ranges/{only['id']}/move", move).status == 200
    with Events(outside, "?key=k&redirect=1", group=None, last_event_id=seen) as events:
        assert events.status == 410
    for node in (inside, outside):
        with Events(node, "?key=k", group=None, last_event_id=seen) as events:
            assert events.take()[0].data["value"] == "missed"


def test_HistoryOfSeveralRangesThatIsGone_GetsAdviceThatWorksForThem(new_cluster):
    cluster = new_cluster(flags=STEADY).start(1)
    node = cluster[1]
    put(node, "a", b"v")
    split(cluster, node, ["m"])
    assert node.stop() == 0
    node.start().wait_ready()
    answer = node.ask("GET", "/v1/watch", None, {"Last-Event-ID": "1"})
    assert answer.status == 410 and "without Last-Event-ID" in answer.json()["detail"]
