"""The router, through a node that has no replica of the ranges."""

import concurrent.futures
import signal

import pytest
from harness import STEADY, eventually
from test_ranges import borders_of, nodes_of, put, ranges_of, wait_range

MIB = 1 << 20


def outside_of(cluster):
    members = nodes_of(wait_range(cluster))
    return next(node for node in cluster if node.id not in members)


def split(node, *keys):
    answer = node.ask("POST", "/v1/ranges/split", {"keys": list(keys)}, timeout=60)
    assert answer.status == 200, answer


def wait_border(nodes, key):
    """Only the node that was asked for a split knows of it at once."""
    for node in nodes:
        eventually(lambda: key in borders_of(node), f"node {node.id} knows the boundary {key}")


@pytest.fixture(scope="module")
def four(new_shared_cluster):
    """A member of all ranges, and the node that has none."""
    cluster = new_shared_cluster(flags=[*STEADY, "-placement=off"]).start(4)
    outside = outside_of(cluster)
    return next(node for node in cluster if node is not outside), outside


def test_LargestValue_AndAllHeaders_AreTheSameThroughEveryNode(four):
    value = bytes(range(256)) * (8 * MIB // 256)
    assert four[1].request("PUT", "/v1/kv/large?ttl=3600", value).status == 204
    here, there = (node.request("GET", "/v1/kv/large") for node in four)
    assert here.body == there.body == value
    assert sorted(here.headers.keys()) == sorted(there.headers.keys())
    page = four[1].request("GET", "/v1/kv?prefix=large").json()
    assert page["items"] == four[0].request("GET", "/v1/kv?prefix=large").json()["items"]


def test_Scan_GetsPastEmptyRanges(four):
    split(four[1], *(f"q/{number:02}" for number in range(12)))
    wait_border(four, "q/11")
    assert put(four[1], "q/11/last", b"v").status == 204
    for node in four:
        page = node.request("GET", "/v1/kv?prefix=q/&limit=1").json()
        assert [item["key"] for item in page["items"]] == ["q/11/last"]
        assert node.request("GET", "/v1/kv?prefix=q/&count_only=true").json() == {"count": 1}


def test_RepeatedRemoval_GetsAFinalAnswer(four):
    def remove(node):
        return node.request("DELETE", "/v1/kv?prefix=x/", headers={"Idempotency-Key": "clean"})

    split(four[0], "x/m")
    wait_border(four, "x/m")
    assert remove(four[1]).status == 204
    assert [remove(node).headers["Idempotency-Replayed"] for node in four] == ["true"] * 2
    split(four[1], "x/t")
    wait_border(four, "x/t")
    assert put(four[0], "x/z", b"later").status == 204
    assert [remove(node).headers["Idempotency-Replayed"] for node in four] == ["true"] * 2
    assert four[0].request("GET", "/v1/kv/x/z").body == b"later"


def test_ExecutedTransaction_IsReplayedWhileItsRangeSplitsAndMerges(four):
    body = {"then": [{"put": {"key": key, "value": "1"}} for key in ("c/m", "c/z")]}

    def send(node, token):
        return node.request("POST", "/v1/txn", body, headers={"Idempotency-Key": token})

    def split_and_merge():
        for _ in range(3):
            split(four[0], "c/g")
            merge = f"/v1/ranges/{ranges_of(four[0])[0]['id']}/merge"
            eventually(lambda merge=merge: four[0].request("POST", merge).status == 200, "a merge")

    assert send(four[1], "first").status == 200
    split(four[0], "c/t")
    statuses = set()
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        changes = pool.submit(split_and_merge)
        while not changes.done():
            statuses |= {send(node, "first").status for node in four}
        changes.result()
    assert 200 in statuses and statuses <= {200, 503}
    for node in four:
        eventually(lambda node=node: send(node, "second").status == 200, "another one")


def test_FrozenLeader_IsLeft(new_cluster):
    cluster = new_cluster(flags=["-placement=off"]).start(4)
    outside = outside_of(cluster)
    eventually(lambda: put(outside, "k", b"v").status == 204, "a write")
    leader = cluster[int(outside.request("GET", "/v1/kv/k").headers["Multiraft-Leader"])]
    leader.process.send_signal(signal.SIGSTOP)
    try:
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            write = pool.submit(put, outside, "k", b"v")
            read = outside.request("GET", "/v1/kv/k")
        assert (read.status, read.body) == (200, b"v")
        assert write.result().status in (204, 504)
    finally:
        leader.process.send_signal(signal.SIGCONT)
