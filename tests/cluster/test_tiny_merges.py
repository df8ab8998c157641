"""The merges that need no flag: tiny ranges disappear, and the boundaries of operators stay."""

import os
import pathlib
import subprocess
import time
from collections.abc import Callable

import pytest
from harness import BIN, Cluster, Node, eventually
from test_merges import borders, split
from test_placement import DEADLINE_S, ctl, send
from test_ranges import ranges_of
from test_retries import KEYS_MAX, first_attempt, write_with_new_keys

# The planner also waits for ten election timeouts after each change of the boundaries.
FLAGS = ["-election_ms=300", "-workers=1", "-range_max_mb=1", "-merge_after_s=1"]
NewCluster = Callable[..., Cluster]


def wait_boundaries(node: Node, *keys: str) -> None:
    eventually(lambda: borders(node) == ["", *keys], f"only {keys} are left", DEADLINE_S)


def wait_explained(node: Node, reason: str) -> None:
    first = str(ranges_of(node)[0]["id"])
    eventually(lambda: reason in ctl(node, "range", "show", first), reason, DEADLINE_S)


def fill_queue(node: Node) -> list[str]:
    """Writes ascending keys until the cluster has split them, and returns the new boundaries."""
    before = set(borders(node))
    for job in range(30):
        send(node, "PUT", f"/v1/kv/queue/{job:03}", os.urandom(100_000), 204)
    eventually(lambda: len(set(borders(node)) - before) >= 2, "splits by size", DEADLINE_S)
    return sorted(set(borders(node)) - before)


def empty_queue(node: Node) -> None:
    send(node, "DELETE", "/v1/kv?prefix=queue/", status=204)


@pytest.mark.smoke
def test_ManualBoundary_StaysUntilItIsReleased(new_cluster: NewCluster) -> None:
    node = new_cluster(flags=FLAGS).start(1)[1]
    split(node, "d", "m", "t")
    ctl(node, "range", "release", "m")
    # Setting a boundary again takes its release back, even if its merge has begun.
    send(node, "POST", "/v1/ranges/release", {"keys": ["t", "no boundary"]}, 204)
    split(node, "t")
    wait_boundaries(node, "d", "t")
    wait_explained(node, "range release")
    command = [BIN / "multiraftctl", "--endpoints", node.url, "range", "release"]
    for arguments, status in ([], 2), (["d", "--all"], 2), (["e"], 3):
        assert subprocess.run([*command, *arguments], capture_output=True).returncode == status


@pytest.mark.long
def test_Queue_LeavesNoEmptyRanges_AlsoAfterANodeWasDown(new_cluster: NewCluster) -> None:
    cluster = new_cluster(flags=FLAGS).start(3)
    cluster.wait_placed(3)
    node = cluster[1]
    split(node, "users/")
    pinned = fill_queue(node)[-1]
    split(node, pinned)
    cluster[3].kill()
    empty_queue(node)
    wait_explained(node, "unreachable")
    cluster[3].start().wait_ready()
    wait_boundaries(node, pinned, "users/")
    assert ctl(node, "range", "release", "--all") == "released boundaries: 2\n"
    wait_boundaries(cluster[3])


@pytest.mark.long
def test_MergedRange_WithoutWrites_ForgetsIdempotencyKeysBeyondItsLimit(
    new_cluster: NewCluster,
) -> None:
    node = new_cluster(flags=["-election_ms=300", "-split_ops=0", "-merge_after_s=1"]).start(1)[1]
    split(node, *"bcdefghijkl")
    oldest = ("PUT", "/v1/kv/a", b"v", first_attempt(node, "oldest"))
    assert node.ask(*oldest).status == 204
    for key in "bcdefghijkl":
        write_with_new_keys(node, f"/v1/kv/{key}", KEYS_MAX)
    newest = ("PUT", "/v1/kv/a", b"v", first_attempt(node, "newest"))
    assert node.ask(*newest).status == 204
    time.sleep(126)  # No key is forgotten in its first 125 seconds.
    ctl(node, "range", "release", "--all")
    eventually(lambda: len(borders(node)) == 1, "all ranges are merged", 120)
    eventually(lambda: node.request(*oldest).status == 504, "the oldest key is forgotten")
    assert node.ask(*newest).headers["Idempotency-Replayed"] == "true"


@pytest.mark.long
def test_Restore_KeepsTheOriginOfEachBoundary(
    new_cluster: NewCluster, tmp_path: pathlib.Path
) -> None:
    saved = new_cluster(flags=[*FLAGS, "-merge=false"]).start(1)[1]
    split(saved, "users/")
    fill_queue(saved)
    empty_queue(saved)
    wait_explained(saved, "automatic merges are off")
    ctl(saved, "backup", "save", tmp_path / "backup")
    node = new_cluster(flags=FLAGS).start(1)[1]
    ctl(node, "backup", "restore", tmp_path / "backup", "--yes")
    wait_boundaries(node, "users/")
    wait_explained(node, "range release")
