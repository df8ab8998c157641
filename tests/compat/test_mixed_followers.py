"""A continuous backup has no gap when its follower and its cluster are upgraded, in any order."""

import pathlib
import subprocess
from collections.abc import Iterator

import pytest
from contents import get_json
from following import QUICKLY, Location
from harness import BIN, STEADY, Cluster, Node, eventually
from old_release import OLD, needs_old_release
from packing import recording_cluster
from test_continuous_backup import keys_of, put

pytestmark = needs_old_release


@pytest.fixture
def node(cluster: Cluster) -> Node:
    cluster.flags += STEADY
    old: Node = cluster.add(1)
    old.bin = OLD
    old.start().wait_ready()
    return old


@pytest.fixture
def location(tmp_path: pathlib.Path) -> Iterator[Location]:
    with Location(tmp_path / "backup", tmp_path) as made:
        yield made


def upgrade(node: Node) -> None:
    assert node.stop() == 0
    node.bin = BIN
    node.start().wait_ready()


def await_compact_feed(node: Node) -> None:
    eventually(lambda: get_json(node, "/v1/feeds")["feeds"][0].get("compact"), "a compact feed", 90)


def change_keys(node: Node, round_name: bytes) -> None:
    for number in range(50):
        put(node, b"k/%s/%d" % (round_name, number))
    assert node.ask("DELETE", "/v1/kv?prefix=k/").status in (200, 204)
    put(node, b"k/" + round_name)
    put(node, b"counter", round_name)


@pytest.mark.parametrize("upgraded_first", ["follower", "cluster"])
def test_Location_IsContinuedWithoutANewBase(
        node: Node, location: Location, upgraded_first: str) -> None:
    change_keys(node, b"base")
    command = [OLD / "multiraftctl", "--endpoints", node.url, "backup", "follow", *location.words]
    with subprocess.Popen([*command, *QUICKLY]) as old_follower:
        try:
            points = {location.next_point(node): keys_of(node)}
            if upgraded_first == "cluster":
                upgrade(node)
                change_keys(node, b"old follower")
                points[location.next_point(node)] = keys_of(node)
        finally:
            old_follower.terminate()
    change_keys(node, b"no follower")
    follower = location.follow([node])
    points[location.next_point(node)] = keys_of(node)
    if upgraded_first == "follower":
        change_keys(node, b"old cluster")
        upgrade(node)
    await_compact_feed(node)
    change_keys(node, b"compact")
    points[location.next_point(node)] = keys_of(node)

    assert follower.poll() is None
    assert [each["kind"] for each in location.inspect(node)["archives"]].count("base") == 1
    location.run(node, "verify")
    for point, keys in points.items():
        with recording_cluster() as fresh:
            target = fresh.add(1).start().wait_ready()
            location.run(target, "restore", "--yes", "--at", point)
            assert keys_of(target) == keys
