"""A log keeps the entries that a stopped node has missed, and no old ones that all nodes have."""

import os
from collections.abc import Callable

import pytest

from harness import STEADY, Cluster, eventually
from test_snapshots import caught_up

MIB = 1 << 20
BACKLOG = "multiraft_log_backlog_bytes"
# Without a backlog, a group's log is truncated at 64 MiB.
MISSED_MIB = 68


@pytest.mark.smoke
def test_StoppedNode_CatchesUpFromTheLog_OfAnotherLeader(
    new_cluster: Callable[..., Cluster],
) -> None:
    cluster = new_cluster(flags=STEADY).start(3)
    leader = cluster.leader()
    follower, absent = cluster.others(leader)

    def put(key: str, size: int) -> None:
        path = f"/v1/groups/1/kv/{key}"
        assert leader.ask("PUT", path, os.urandom(size), again=(429, 503, 504)).status == 204

    def has_backlogs() -> bool:
        put("small", 1)  # A log is truncated at the first write after a flush.
        return all(node.metric(BACKLOG) > 0 for node in (leader, follower))

    for number in range(4):
        put(f"old{number}", MIB)
    leader.write(1, "marker", "before")
    caught_up(absent, "marker", "before")
    absent.stop()
    for number in range(MISSED_MIB):
        put(f"new{number}", MIB)
    eventually(has_backlogs, "both nodes keep the entries")
    leader.write(1, "marker", "after")
    caught_up(follower, "marker", "after")

    leader.kill()
    absent.start().wait_ready()
    caught_up(absent, "marker", "after")
    assert absent.metric("multiraft_snapshots_installed_total") == 0
    assert absent.metric("multiraft_peer_bytes_received_total") <= 3 * MISSED_MIB * MIB
    leader.start().wait_ready()
    eventually(lambda: follower.metric(BACKLOG) == 0, "the backlog is deleted")


def test_WritesToManyRanges_LeaveAShortLog_ThatRestoresThemAfterAKill(
    new_cluster: Callable[..., Cluster],
) -> None:
    """No range reaches its own limits, and the memtable is too large to be flushed unasked."""
    segment_mib, ranges = 13, 16
    flags = [*STEADY, "-workers=1", f"-log_segment_mb={segment_mib}", "-engine_buffer_kb=131072"]
    node = new_cluster(flags=flags).start(1)[1]
    prefixes = [f"{number:02}/" for number in range(ranges)]
    assert node.ask("POST", "/v1/ranges/split", {"keys": prefixes}).status == 200
    values: dict[str, bytes] = {}

    def put_everywhere(name: object, size: int) -> None:
        for path in (f"/v1/kv/{prefix}{name}" for prefix in prefixes):
            values[path] = os.urandom(size)
            assert node.ask("PUT", path, values[path], again=(429, 503, 504)).status == 204

    def is_short() -> bool:
        put_everywhere("small", 1)  # The log of an idle range would be deleted anyway.
        return bool(node.metric("multiraft_log_entry_bytes") < 3 * segment_mib * MIB)

    for number in range(20):
        put_everywhere(number, MIB // 4)
    eventually(is_short, "old entries are deleted", interval_s=0.2)
    node.kill()
    node.start().wait_ready()
    assert all(node.ask("GET", path).body == value for path, value in values.items())
