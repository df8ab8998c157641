"""A node gives up log entries first, then snapshots and feeds, and only then refuses writes."""

import contextlib
import os
import shutil
from collections.abc import Callable, Iterator

import pytest
from contents import get_json, read_ranges
from harness import STEADY, Cluster, Node, eventually
from history import Snapshot, problem_of, split
from scratch import small_disk
from test_disk import needs_root
from test_feed_limits import EXPIRED, HELD, dropped, feed, overwrite, problems, put, start_feed
from test_feed_limits import wait_lost
from test_stores_on_a_full_disk import leave_free

NewCluster = Callable[..., Cluster]

MIB = 1 << 20
DISK_MIB = 320

pytestmark = needs_root


@contextlib.contextmanager
def last_has_a_small_disk(cluster: Cluster, count: int) -> Iterator[Node]:
    first = cluster.add(1)
    for node_id in range(2, count + 1):
        cluster.add(node_id, join=first)
    small = cluster[count]
    with small_disk(small.state_dir, DISK_MIB):
        try:
            cluster.start_added()
            yield small
        finally:
            small.kill()


def log_bytes(node: Node) -> int:
    total = 0
    for file in node.state_dir.glob("log/*/*.seg*"):
        with contextlib.suppress(FileNotFoundError):
            total += file.stat().st_size
    return total


def fill_until_low(node: Node, free_mib: int) -> None:
    """The log may free a segment before the node has noticed, so this takes that space too."""
    with leave_free(node, free_mib).open("ab", buffering=0) as ballast:

        def is_low() -> bool:
            ballast.write(bytes(max(shutil.disk_usage(node.state_dir).free - free_mib * MIB, 0)))
            return "disk_low" in problems(node)

        eventually(is_low, "the disk is low")


def test_AbsentNode_CostsNeitherAFeedNorWrites(new_cluster: NewCluster) -> None:
    cluster = new_cluster(flags=[*STEADY, "-workers=1"])
    with last_has_a_small_disk(cluster, 3) as small:
        keys = [f"hot{number:02}" for number in range(16)]
        split(small, *keys)
        start_feed(small, "orders")
        overwrite(small, "orders", 2048)
        cluster[2].kill()
        log_bytes_max = backlog_bytes_max = 0
        for _ in range(DISK_MIB // 6):
            for key in keys:
                put(small, key, bytes(MIB // 4))
            log_bytes_max = max(log_bytes_max, log_bytes(small))
            backlog_bytes_max = max(backlog_bytes_max, small.metric("multiraft_log_backlog_bytes"))
        # Writes continue during the flush that frees a segment.
        assert log_bytes_max <= (DISK_MIB // 4 + 13) * MIB
        assert backlog_bytes_max > 0
        assert feed(small, "orders")["state"] == "active"
        cluster[2].start().wait_ready()
        cluster[1].kill()
        for key in keys:
            put(small, key, b"needs the node that was absent")


def test_ShortDisk_IsReportedWithItsFeeds_BeforeOneIsDropped(new_cluster: NewCluster) -> None:
    cluster = new_cluster(flags=[*STEADY, "-workers=1"])
    with last_has_a_small_disk(cluster, 1) as node:
        start_feed(node, "orders")
        assert "disk_short" not in problems(node)
        ballast = leave_free(node, 190)  # Space is short below 160 MiB.
        eventually(lambda: problems(node).get("disk_short", "").endswith(": orders"), "a notice")
        assert get_json(node, "/v1/health")["status"] == "ok"
        overwrite(node, "orders", 7 * 1024)  # A short disk has room for 10 MiB.
        eventually(lambda: node.request("GET", "/v1/health").json()["status"] == "degraded",
                   "health warns")
        assert list(problems(node)) == ["disk_short"] and dropped(cluster, "space") == 0
        leave_free(node, 110, "more")
        overwrite(node, "orders", 5 * 1024)
        wait_lost(node, "orders")
        ballast.unlink()
        (node.state_dir / "more").unlink()
        start_feed(node, "other")
        eventually(lambda: "disk_short" not in problems(node), "the warning ends")


@pytest.mark.parametrize("nodes", [pytest.param(1, id="leader"), pytest.param(3, id="follower")])
def test_DeletionOnAFullDisk_DropsPinsFirst_ButOnlyIfItMust(
    new_cluster: NewCluster, nodes: int
) -> None:
    cluster = new_cluster(flags=[*STEADY, "-workers=1"])
    with last_has_a_small_disk(cluster, nodes) as small:
        node = cluster[1]
        leader = f"/v1/groups/{read_ranges(node)[0].id}/leader"
        assert node.ask("POST", leader, {"id": 1}).status == 200
        put(node, "old/small", b"value")
        for number in range(60):
            put(node, f"old/{number}", os.urandom(MIB))
        start_feed(node, "old")
        start_feed(node, "other")
        snapshot = Snapshot(node, prefix="old/")
        start_feed(node, "canary")
        overwrite(node, "canary", 1024)
        fill_until_low(small, 52)
        wait_lost(node, "canary")  # So the leader knows that the disk is full.
        eventually(lambda: small.metric(HELD) == 0, "the saved values are gone")

        assert node.ask("DELETE", "/v1/kv/old/small").status == 204
        assert dropped(cluster, "space") == 1
        assert node.request("DELETE", "/v1/kv?prefix=old/", timeout=60).status == 204
        assert get_json(node, "/v1/kv?prefix=old/&count_only=true")["count"] == 0
        assert dropped(cluster, "space") == 3
        node.wait_logged("history dropped")
        wait_lost(node, "old")
        assert problem_of(snapshot.get(node, b"old/0")) == EXPIRED
        assert feed(node, "other")["state"] == "active"
        eventually(lambda: small.request("PUT", "/v1/kv/new", b"x").status == 204, "it has room")
        assert (small.state_dir / "reserve").exists()
        assert "critical" not in small.log_path.read_text(errors="replace")
