"""Two nodes lose their link, but both reach the third, so every group keeps its leader."""

import concurrent.futures

import pytest
from contents import get_json, read_ranges
from events import Events
from following import Location
from harness import eventually
from history import split

LOCKS = "multiraft_transaction_locks"


def make_leader(cluster, group, leader):
    transfer = ("POST", f"/v1/groups/{group}/leader", {"id": leader.id})
    eventually(lambda: any(node.ask(*transfer).status == 200 for node in cluster), "the transfer")


@pytest.fixture
def two_leaders(separate_cluster):
    """Node 1 leads the range of "a", and node 2 that of "z"."""
    cluster, network = separate_cluster(3, ["-election_ms=2000"])
    one, two, _ = cluster
    assert one.ask("PUT", "/v1/placement", {"paused": True}).status == 200
    split(one, "m")
    eventually(lambda: len(read_ranges(two)) == 2, "the coordinator knows the ranges")
    for shard, key, leader in zip(read_ranges(two), "az", (one, two)):
        make_leader(cluster, shard.id, leader)
        assert two.ask("PUT", f"/v1/kv/{key}", b"old").status == 204
    return cluster, network


def test_Locks_WhoseLeaderCannotReachTheirHome_AreReleased(two_leaders):
    (_, two, three), network = two_leaders
    # Node 2 locks "z", and then can neither commit nor abort at the home, which node 1 leads.
    network.part([1], [2])
    body = {"then": [{"put": {"key": key, "value": "new"}} for key in "az"]}
    with concurrent.futures.ThreadPoolExecutor() as pool:
        sent = pool.submit(two.request, "POST", "/v1/txn", body, {"Idempotency-Key": "k"}, 120)
        eventually(lambda: three.metric(LOCKS) == 1, "the key is locked")
        eventually(lambda: three.metric(LOCKS) == 0, "the lock is released", 45, interval_s=0.1)
        network.heal()
        sent.result()
    assert three.ask("POST", "/v1/txn", body, {"Idempotency-Key": "k"}).status == 200
    assert [three.ask("GET", f"/v1/kv/{key}").body for key in "az"] == [b"new", b"new"]


def test_Feed_AtANodeThatCannotReachALeader_MovesToAnotherNode(two_leaders, tmp_path):
    (one, two, three), network = two_leaders
    with (Location(tmp_path / "backup", tmp_path) as location,
          Events(two, "?checkpoint=100ms", group=None) as events):
        location.follow([one, two, three])
        location.next_point(three)
        network.part([1], [2])
        assert three.ask("PUT", "/v1/kv/z", b"new").status == 204
        eventually(lambda: events.take()[0].kind == "lagging", "node 2 ends the stream")
        with Events(two, "?checkpoint=100ms", group=None) as refused:
            assert refused.status == 503
            assert b"node 2 cannot reach node 1" in refused.response.read()
        location.next_point(three)


@pytest.mark.parametrize("is_known", [True, False])
def test_Merge_WhoseLeaderCannotReachTheRegistry_IsEndedByAnotherMember(two_leaders, is_known):
    cluster, network = two_leaders
    registry = cluster[get_json(cluster[1], "/v1/groups/0")["leader"]]
    left, right = cluster.others(registry)
    shards = read_ranges(registry)
    for shard, leader in zip(shards, (left, right)):
        make_leader(cluster, shard.id, leader)

    # The merge begins, but the right range freezes only once its leader reaches all members.
    network.part([left.id], [right.id if is_known else registry.id])
    begun = registry.ask("POST", f"/v1/ranges/{shards[0].id}/merge?wait=1s")
    assert begun.status == 202, begun
    if is_known:
        get_json(left, "/v1/backups")  # This read waits until its copy of the registry is current.
        network.part([left.id], [registry.id])
        for source, target in ((left, right), (right, left)):
            network.point(source.id, target.id, network.hardware(target.id))
    operation = begun.headers["Location"]
    eventually(lambda: get_json(right, operation)["state"] != "running", "the merge ends", 45)
    assert right.ask("GET", "/v1/kv/z").body == b"old"
