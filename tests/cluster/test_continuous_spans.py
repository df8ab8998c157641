"""A continuous backup on a compact feed: deleted prefixes, long absences, and takeovers."""

import os
import pathlib
import subprocess

import pytest
from contents import get_json
from following import Location
from harness import Node, eventually
from history import split
from test_backup import ctl
from test_backup_faults import one_node
from test_cli_consumers import fill
from test_cli_feeds import NewCluster
from test_continuous_backup import change_files, keys_of, put, restored


@pytest.fixture
def node(new_cluster: NewCluster) -> Node:
    started: Node = one_node(new_cluster)
    return started


def stop_and_forget(node: Node, follower: "subprocess.Popen[bytes]") -> None:
    """The restart removes the recent changes from memory, so the next follower needs a scan."""
    follower.terminate()
    follower.wait()
    assert node.stop() == 0
    node.start().wait_ready()


def bytes_of_changes(tmp_path: pathlib.Path) -> int:
    return sum(path.stat().st_size for path in change_files(tmp_path / "backup"))


@pytest.mark.smoke
def test_DeletedPrefix_IsOneSmallChange_AndEachPointIsExact(
        new_cluster: NewCluster, node: Node, location: Location, tmp_path: pathlib.Path) -> None:
    for number in range(100):
        fill(node, f"logs/{os.urandom(16).hex()}/{number}/", 20)
    put(node, b"logs")
    put(node, b"logs0")
    split(node, "logs/8")
    follower = location.follow([node])
    moment, before = location.next_point(node), keys_of(node)
    location.wait_logged(follower, "saved the base")
    assert get_json(node, "/v1/feeds")["feeds"][0]["compact"]
    follower.terminate()
    follower.wait()
    put(node, b"logs/written before")
    ctl(node, "del", "--prefix", "logs/")
    put(node, b"logs/written after")
    stop_and_forget(node, follower)
    size = bytes_of_changes(tmp_path)
    location.follow([node], "--every", "1s")
    location.next_point(node)
    assert bytes_of_changes(tmp_path) - size < 3200, "the names of the deleted keys take more"

    location.run(node, "verify")
    assert location.bases(node) == 1
    assert keys_of(restored(new_cluster, location)) == keys_of(node)
    assert keys_of(restored(new_cluster, location, "--at", moment)) == before
    location.run(node, "restore", "--prefix", "logs/", "--to-prefix", "copy/", "--yes")
    assert ctl(node, "scan", "copy/", "--count") == "1\n"
    location.run(node, "restore", "--at", moment, "--prefix", "logs/", "--replace", "--yes")
    assert ctl(node, "scan", "logs/", "--count") == "2000\n"


def test_LongAbsence_UploadsOnlyTheKeysThatChanged_AndNeverLosesTheFeed(
        new_cluster: NewCluster, location: Location, tmp_path: pathlib.Path) -> None:
    node = new_cluster(flags=["-history_max_mb=1"]).add(1).start().wait_ready()
    for number in range(40):
        put(node, b"k/%d" % number, os.urandom(20_000))
    follower = location.follow([node])
    location.next_point(node)
    location.wait_logged(follower, "saved the base")
    follower.terminate()
    follower.wait()
    for number in range(200):
        put(node, b"k/%d" % (number % 10), os.urandom(20_000))
    stop_and_forget(node, follower)
    size = bytes_of_changes(tmp_path)
    location.follow([node], "--every", "1s")
    location.next_point(node)
    assert 1 <= (bytes_of_changes(tmp_path) - size) / (10 * 20_000) <= 1.2
    assert location.bases(node) == 1
    assert keys_of(restored(new_cluster, location)) == keys_of(node)


def test_FeedOfAFollower_IsRefusedToOthers_AndTakenBack(
        new_cluster: NewCluster, node: Node, location: Location, tmp_path: pathlib.Path) -> None:
    follower = location.follow([node])
    location.next_point(node)
    name = get_json(node, "/v1/feeds")["feeds"][0]["name"]
    eventually(lambda: get_json(node, f"/v1/feeds/{name}")["has_consumer"], "it has a consumer")
    ctl(node, "feed", "read", name, "--position-file", tmp_path / "position", status=4)
    assert node.ask("POST", f"/v1/feeds/{name}/open", {"take_over": True}).status == 200
    put(node, b"a")
    location.wait_logged(follower, "another consumer has taken the feed")
    put(node, b"b")
    location.next_point(node)
    assert location.bases(node) == 1
    assert keys_of(restored(new_cluster, location)) == keys_of(node)
