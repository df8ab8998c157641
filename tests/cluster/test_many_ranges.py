"""Backups, feeds and health with many ranges. MULTIRAFT_RANGES=99990 is the long check."""

import contextlib
import itertools
import os
import random
import signal
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from contents import SHARDED, get_json, read_items, read_ranges
from following import Location, seconds_of
from harness import STEADY, eventually
from history import values_of
from splitting import divide, first_key
from test_backup import ctl
from test_backup_faults import one_node

RANGES = int(os.environ.get("MULTIRAFT_RANGES", "300"))
SECONDS_MAX = 60 + RANGES / 50
GAP_SECONDS_MAX = 20 + RANGES / 2500


def restart(node, other):
    """As the manual does for an upgrade."""
    patiently = ("--timeout", int(SECONDS_MAX))
    ctl(node, *patiently, "node", "drain", node.id)
    ctl(node, *patiently, "node", "ok-to-stop", node.id, "--wait")
    node.signal(signal.SIGTERM)
    assert node.wait_exit(SECONDS_MAX) == 0
    node.start()
    # A drained node is not ready, and health is degraded this near to the limit for groups.
    ctl(other, *patiently, "node", "undrain", node.id)
    node.wait_ready(SECONDS_MAX)


def problems(node):
    return {each["code"]: each for each in node.ask("GET", "/v1/health").json()["problems"]}


@contextlib.contextmanager
def writing(cluster):
    """Yields the acknowledged values. A write is retried through any node until it succeeds."""
    written, is_done = {}, threading.Event()

    def put(key, value):
        node = random.choice(list(cluster))
        with contextlib.suppress(OSError):
            headers = {"Idempotency-Key": value}
            return node.request("PUT", f"/v1/kv/{key}", value.encode(), headers).status == 204
        return False

    def write(writer):
        for number in itertools.takewhile(lambda _: not is_done.wait(0.05), itertools.count()):
            key, value = f"{first_key(random.randrange(RANGES))}/{writer}", f"{writer}-{number}"
            eventually(lambda key=key, value=value: put(key, value), "a write", SECONDS_MAX)
            written[key] = value

    with ThreadPoolExecutor(4) as pool:
        writers = [pool.submit(write, writer) for writer in range(4)]
        try:
            yield written
        finally:
            is_done.set()
    for writer in writers:
        writer.result()


def test_Backup_KeepsUpThroughARollingRestart_AndIsRestored(new_cluster, tmp_path):
    began = time.monotonic()

    def say(text):
        print(f"{time.monotonic() - began:.0f} s: {text}", flush=True)

    flags = [*STEADY, "-workers=1", f"-memory_mb={max(1024, RANGES // 20)}"]
    cluster = new_cluster(flags=flags).start(3)
    cluster.wait_placed(3)
    divide(cluster[1], [first_key(number) for number in range(1, RANGES)])
    say(f"the cluster has {RANGES} ranges")
    with Location(tmp_path / "b", tmp_path) as location:
        with writing(cluster) as written:
            follower = location.follow(cluster, "--every", f"{2 + RANGES // 30_000}s")
            eventually(lambda: any(each.get("restore_point") for each in get_json(
                cluster[1], "/v1/backups")["backups"]), "the base", SECONDS_MAX, interval_s=1)
            say("the backup has a base")
            for node in cluster:
                restart(node, cluster[node.id % 3 + 1])
                say(f"node {node.id} has restarted")
        location.next_point(cluster[1])
        times = [seconds_of(point) for point in location.points(cluster[1])]
        assert location.bases(cluster[1]) == 1, location.log_of(follower)
    gap = max(later - earlier for earlier, later in itertools.pairwise(times))
    say(f"{len(written)} keys were written, and restore points were at most {gap:.0f} s apart")
    cluster.kill_all()

    restored = new_cluster(flags=flags).add(1).start().wait_ready()
    ctl(restored, "backup", "restore", tmp_path / "b", "--yes")
    say("the backup is restored")
    found = values_of(read_items(restored, SHARDED))
    found.pop("tick", None)  # Of Location.next_point().
    assert found == written
    assert gap <= GAP_SECONDS_MAX


@pytest.mark.long
def test_MoreGroupsThanAWorkerCanTick_HibernateAgain_AfterAFrozenLeader(new_cluster):
    """Frequent heartbeats make these ranges cost as much as five times as many."""
    ranges = 20_000
    flags = ["-heartbeat_ms=20", "-election_ms=2000", "-workers=1", "-memory_mb=2048"]
    cluster = new_cluster(flags=flags).start(3)
    cluster.wait_placed(3)
    divide(cluster[1], [first_key(number) for number in range(1, ranges)])
    frozen = max(cluster, key=lambda node: node.metric("multiraft_groups_led"))
    other = next(node for node in cluster if node is not frozen)
    frozen.signal(signal.SIGSTOP)
    eventually(lambda: other.metric("multiraft_groups_led") > ranges / 20, "elections", 120)
    frozen.signal(signal.SIGCONT)
    eventually(lambda: all(node.metric("multiraft_groups_hibernating") > 0.99 * ranges and
                           node.metric("multiraft_groups_without_leader") == 0 for node in cluster),
               "the groups hibernate", 120, interval_s=1)


def test_LongestBoundaries_AreRestored(new_cluster, tmp_path):
    node, restored = one_node(new_cluster), one_node(new_cluster)
    keys = sorted(random.Random(number).randbytes(2048).hex() for number in range(40))
    divide(node, keys)
    ctl(node, "backup", "save", tmp_path / "b")
    ctl(restored, "backup", "restore", tmp_path / "b", "--yes", "--parallel", 1)
    assert [each.start.decode() for each in read_ranges(restored)] == ["", *keys]


@pytest.mark.long
def test_LongBoundaries_AreReportedAtHalfOfTheirLimit_AndRefusedBeyondIt(new_cluster, tmp_path):
    node = one_node(new_cluster)
    keys = sorted(random.Random(number).randbytes(2048).hex() for number in range(5200))
    divide(node, keys[:2500])
    assert "limit_near" not in problems(node)
    divide(node, keys[2500:5100])
    assert "19 of at most 20 MiB" in problems(node)["limit_near"]["summary"]
    statuses = [node.ask("POST", "/v1/ranges/split", {"keys": [key]}).status for key in keys[5100:]]
    assert statuses == [200] * 20 + [409] * 80
    with Location(tmp_path / "b", tmp_path) as location:
        first = location.follow([node], "--every", "2s")
        location.next_point(node)
        first.kill()
        location.follow([node], "--every", "2s")
        location.next_point(node)
        assert location.bases(node) == 1
