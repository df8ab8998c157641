"""A cluster that was created with -initial_group_id=0 has only the sharded keyspace."""

import pathlib
from typing import Any

from contents import get_json, read_groups
from harness import STEADY, Node, eventually
from test_backup import ctl

NONE = "-initial_group_id=0"


def wait_healthy(node: Node, **expected: int) -> None:
    def is_healthy() -> bool:
        health = get_json(node, "/v1/health")
        return not health["problems"] and all(health[name] == n for name, n in expected.items())

    eventually(is_healthy, f"a healthy cluster with {expected}", 60)


def group_ids(node: Node) -> list[int]:
    return [group.id for group in read_groups(node)]


def test_ClusterInThreeZones_Grows_Shrinks_AndIsRecovered(new_cluster: Any) -> None:
    cluster = new_cluster()
    for number, zone in enumerate("abcc", 1):
        flags = [NONE] if number <= 2 else []
        cluster.add(number, cluster.nodes.get(1), [*flags, f"-labels=zone={zone}"])
    one, two, three, four = (node.start() for node in cluster)
    cluster.wait_ready()
    ctl(one, "put", "colour", "blue")
    wait_healthy(one, zone_failure_tolerance=1)
    assert group_ids(four) == []
    for response in (one.get(1, "colour"), two.put(1, "k", "v")):
        assert response.status == 404 and "/v1/kv/KEY" in response.text(), response

    ctl(one, "node", "remove", 4, "--yes")
    assert four.wait_exit() == 0
    wait_healthy(one, zone_failure_tolerance=1)

    two.kill()
    three.kill()
    assert one.stop() == 0
    one.start(["-force_new_cluster"]).wait_ready()
    assert one.ask("GET", "/v1/kv/colour").text() == "blue"
    assert group_ids(one) == []


def test_GroupOne_CanBeCreatedLater_AndNewNodesThenJoinIt(new_cluster: Any) -> None:
    cluster = new_cluster(flags=[*STEADY, NONE])
    one = cluster.add(1).start().wait_ready()
    ctl(one, "group", "create", 1, "--voters", 1)
    one.write(1, "colour", "blue")
    two = cluster.add(2, one).start().wait_ready()
    cluster.wait_pair(1)
    assert "blue" in two.read(1, "colour").text()


def test_Backups_MoveBetweenClustersWithAndWithoutGroupOne(
        new_cluster: Any, tmp_path: pathlib.Path) -> None:
    def node_with(*flags: str) -> Node:
        node: Node = new_cluster(flags=[*STEADY, *flags]).add(1).start().wait_ready()
        return node

    without = node_with(NONE)
    ctl(without, "put", "colour", "blue")
    ctl(without, "backup", "save", tmp_path / "without")
    copy = node_with(NONE, f"-restore={tmp_path / 'without'}")
    assert (ctl(copy, "get", "colour").strip(), group_ids(copy)) == ("blue", [])

    usual = node_with()
    ctl(usual, "backup", "restore", tmp_path / "without", "--yes")
    usual.write(1, "shape", "round")
    ctl(usual, "backup", "save", tmp_path / "with")
    target = node_with(NONE)
    ctl(target, "backup", "restore", tmp_path / "with", "--yes")
    assert ctl(target, "get", "colour").strip() == "blue"
    assert "round" in target.read(1, "shape").text()
