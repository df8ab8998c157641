"""A cluster of 0.1.0 whose nodes are not all upgraded, so that its cluster version stays at 2."""

import struct

import pytest
from contents import SHARDED, get_json, read_ranges
from expected import Expected
from harness import BIN, Cluster, Node, eventually
from old_release import OLD, needs_old_release, old_version
from packing import EXPECTED, TESTDATA, unpack
from raft_wire import MESSAGES, RaftConnection

UNSUPPORTED = 16
UPGRADE_PATH = "first upgrade all nodes to 0.3.0"
FLAGS = ["-election_ms=2000"]


@pytest.fixture
def expected(cluster: Cluster, is_isolated: bool) -> Expected:
    """Adds the three recorded nodes to the cluster, without starting them."""
    if not is_isolated:
        pytest.skip("the nodes would call their former ports, and a network namespace needs root")
    unpack(TESTDATA / "b6a4667/three-nodes.tar.xz", cluster.folder)
    for number in (1, 2, 3):
        cluster.add(number, flags=FLAGS)
    for node in cluster:  # All have new ports.
        node.join = ",".join(other.raft_address for other in cluster)
    return Expected.load(cluster.folder / EXPECTED)


def start(*nodes: Node) -> None:
    for node in nodes:
        node.start()
    for node in nodes:
        node.wait_ready()


def version_of(node: Node) -> int:
    return int(get_json(node, "/v1/cluster")["cluster_version"])


def too_old(node: Node) -> str:
    """The text of that problem in the node's health, or nothing."""
    problems = node.request("GET", "/v1/health").json()["problems"]
    found = [problem for problem in problems if problem["code"] == "nodes_too_old"]
    return "".join(f"{problem['summary']} {problem['advice']}" for problem in found)


@pytest.mark.smoke
def test_MemberThatIsNotUpgraded_IsRefused_AndTheOthersServeAllData(
    cluster: Cluster, expected: Expected
) -> None:
    first, second, old = cluster
    start(first, second)
    expected.check(first)

    identity = (old.state_dir / "node").read_bytes()
    cluster_id, _, high, low, _, boots = struct.unpack_from("<QQQQIQ", identity, 13)
    with RaftConnection(first.raft_port) as connection:  # It sends the handshake of 0.1.0.
        reply = connection.greet(
            MESSAGES, cluster_id, old.id, to=first.id, state=(high, low), boot_count=boots + 1
        )
    assert reply["code"] == UNSUPPORTED
    assert "node 3 is too old" in reply["text"] and UPGRADE_PATH in reply["text"]
    first.wait_logged(UPGRADE_PATH)
    eventually(lambda: "take part: 3 (" in too_old(first), "health names the old node")
    assert UPGRADE_PATH in too_old(first)

    # A new node can join, and it serves the ranges of which it has no replica.
    assert first.ask("PUT", "/v1/placement", {"paused": True}).status == 200
    joined = cluster.add(4, join=first, flags=FLAGS).start().wait_ready()
    eventually(lambda: read_ranges(joined) == read_ranges(first), "node 4 knows the ranges")
    assert not any(joined.id in shard.voters for shard in read_ranges(joined))
    expected.spaces = {SHARDED: expected.spaces[SHARDED]}
    expected.check_keys(joined)
    assert joined.ask("PUT", f"{SHARDED}/kv/new", b"value").status == 204
    assert first.ask("GET", f"{SHARDED}/kv/new").body == b"value"
    across = {"then": [{"put": {"key": key, "value": "v"}} for key in "az"]}
    assert joined.ask("POST", "/v1/txn", across).json()["code"] == "cross_range"
    assert joined.request("POST", "/v1/ranges/cut").json()["code"] == "upgrade_needed"
    assert version_of(first) == 2

    assert first.ask("PUT", "/v1/placement", {"paused": False}).status == 200
    assert first.ask("DELETE", f"/v1/nodes/{old.id}").status in (200, 202, 204)
    eventually(lambda: version_of(first) > 2, "the cluster version rises without the old node", 120)
    eventually(lambda: not too_old(first), "health forgets the old node")
    assert first.ask("POST", "/v1/txn", across, {"Idempotency-Key": "across"}).status == 200


@needs_old_release
def test_NewNodeAmongOldOnes_StaysOut_UntilItTakesTheUpgradePath(
    cluster: Cluster, expected: Expected
) -> None:
    """At cluster version 2, the old release has the handshake and the join of 0.1.0."""
    if old_version() > (0, 3, 0):
        pytest.skip("needs a release that announces no cluster version: 0.2.0 or 0.3.0")
    first, second, upgraded = cluster
    first.bin = second.bin = OLD
    start(first, second)
    upgraded.start()
    for node in (upgraded, first):
        node.wait_logged(UPGRADE_PATH)
    eventually(lambda: upgraded.is_listening() and UPGRADE_PATH in too_old(upgraded), "health")

    joiner = cluster.add(4, join=first, flags=FLAGS).start()
    assert joiner.wait_exit() == 4
    joiner.wait_logged(UPGRADE_PATH)
    assert [node["id"] for node in get_json(first, "/v1/nodes")["nodes"]] == [1, 2, 3]
    expected.check(first)
    assert version_of(first) == 2

    assert upgraded.stop() == 0
    upgraded.bin = OLD
    start(upgraded)
    eventually(lambda: version_of(upgraded) > 2, "the cluster version rises")
    assert upgraded.stop() == 0
    upgraded.bin = BIN
    start(upgraded)
    expected.check(upgraded)
    assert not too_old(upgraded)
