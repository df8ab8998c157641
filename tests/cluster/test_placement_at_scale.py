"""Placement with enough data that moves take time and a small disk could fill. A long run."""

import base64
import collections
import contextlib
import os
import random
import shutil
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from harness import eventually
from load import Load
from scratch import small_disk
from test_placement import DEADLINE_S, ctl, send, wait_layout
from test_range_growth import ask, scan

KEYS = int(os.environ.get("MULTIRAFT_PLACEMENT_KEYS", "0"))
BATCH = 100
VALUE_BYTES = 1000
RANGE_MB = 4
FLAGS = ["-workers=1", f"-range_max_mb={RANGE_MB}", "-dead_after_s=10", "-move_mb_per_s=16"]
ZONES = {1: "a", 2: "b", 3: "c", 4: "a", 5: "b", 6: "c"}
SMALL_NODE = 5
SHARE_WITHIN_S = 120
# The small disk is smaller than all data, and has to hold the log too.
DISK_MIB = {node: 160 if node == SMALL_NODE else 4096 for node in ZONES}

pytestmark = pytest.mark.skipif(
    not KEYS or os.geteuid() != 0, reason="takes long and needs root: set MULTIRAFT_PLACEMENT_KEYS"
)


def batch(number):
    values = random.Random(number)
    prefix = f"data/{number * 2654435761 % 2**32:08x}"
    return {
        f"{prefix}{i:03}": base64.b64encode(values.randbytes(VALUE_BYTES * 3 // 4)).decode()
        for i in range(BATCH)
    }


def write(nodes, number):
    ops = [{"put": {"key": key, "value": value}} for key, value in batch(number).items()]
    ask(
        nodes,
        "POST",
        "/v1/batch",
        {"ops": ops},
        lambda answer: all(result["status"] == 204 for result in answer["results"]),
    )


def data_bytes(node):
    """{node id: bytes of its replicas}, or nothing while replicas move."""
    status = send(node, "GET", "/v1/placement")
    return {} if status["moves"] else {each["id"]: each["data_bytes"] for each in status["nodes"]}


def statuses(load):
    return collections.Counter(answer and answer.status for answer in list(load.refusals))


def one_per_zone(without=None):
    return lambda layout: all(
        sorted(ZONES[node] for node in nodes) == ["a", "b", "c"] and without not in nodes
        for nodes in layout.values()
    )


@contextlib.contextmanager
def least_free_share(path):
    """A list that gets the lowest share of free space that the disk had, when the block ends."""
    done, result = threading.Event(), []

    def watch():
        least = 1.0
        while not done.wait(0.05):
            disk = shutil.disk_usage(path)
            least = min(least, disk.free / disk.total)
        result.append(least)

    watcher = threading.Thread(target=watch)
    watcher.start()
    try:
        yield result
    finally:
        done.set()
        watcher.join()


@contextlib.contextmanager
def timed(what):
    start = time.monotonic()
    yield
    print(f"{what}: {time.monotonic() - start:.0f} s")


@pytest.fixture
def zoned(new_cluster):
    """Six nodes with their zones and disks, not started yet."""
    cluster = new_cluster(flags=FLAGS)
    with contextlib.ExitStack() as disks:
        for number, zone in ZONES.items():
            join = None if number == 1 else cluster[1 if number <= 3 else 2]
            node = cluster.add(number, join=join, flags=[f"-labels=zone={zone}"])
            disks.enter_context(small_disk(node.state_dir, DISK_MIB[number]))
        yield cluster
        cluster.kill_all()


def test_NodesJoinLeaveAndDie_DataFollowsZonesAndDisks(zoned):
    two = zoned[2]
    founders = [zoned[number].start().wait_ready() for number in (1, 2, 3)]
    zoned.wait_placed(3)
    with ThreadPoolExecutor(4) as writers:
        list(writers.map(lambda number: write(founders, number), range(KEYS // BATCH)))

    def is_divided():
        ranges = send(two, "GET", "/v1/ranges?limit=1000")["ranges"]
        return all(each.get("size_bytes", 2**60) <= RANGE_MB << 20 for each in ranges)

    eventually(is_divided, "no range is too large", DEADLINE_S)

    def has_its_share():
        # Half of its zone, except for the four full ranges that the balance tolerates on each side.
        data = data_bytes(two)
        return data and data.get(4, 0) >= data[1] - (8 * RANGE_MB << 20) and data

    with Load([two], clients=2, group=None, pause_s=0.01, idempotent=True) as load:
        with timed("a fourth node gets its share"):
            zoned[4].start().wait_ready()
            print(eventually(has_its_share, "node 4 gets its share", SHARE_WITHIN_S))
        wait_layout(two, one_per_zone(), "each range is in all zones")

        with least_free_share(zoned[SMALL_NODE].state_dir) as least_free:
            zoned[SMALL_NODE].start().wait_ready()
            eventually(lambda: data_bytes(two).get(SMALL_NODE), "the small disk is used", DEADLINE_S)

            with timed("a node is removed"):
                ctl(two, "node", "remove", "1", "--yes", "--no-wait")
                assert zoned[1].wait_exit(DEADLINE_S) == 0
            for each in send(two, "GET", "/v1/ranges?limit=1000")["ranges"]:
                voters = {member["id"] for member in each["members"] if member["type"] == "voter"}
                assert 4 in voters and 1 not in voters, "its replicas have moved before it ends"
            wait_layout(two, one_per_zone(without=1), "each range is in all zones")
            load.wait_progress()
            assert set(statuses(load)) <= {429, 503}, "no outcome is unknown while no node fails"

            zoned[6].start().wait_ready()
            with timed("a dead node is replaced"):
                zoned[3].kill()
                wait_layout(two, one_per_zone(without=3), "node 6 has the replicas of node 3")
            load.wait_progress()

    data = eventually(lambda: data_bytes(two), "no replica moves", DEADLINE_S)
    print(f"{data}; at least {least_free[0]:.0%} of the small disk were free; {statuses(load)}")
    assert data[SMALL_NODE] < data[2] / 2
    assert least_free[0] > 0.05
    assert all(answer and answer.json()["retryable"] for answer in load.refusals), load.refusals
    load.check(zoned[6], zoned.folder)
    written = {key: value for n in range(KEYS // BATCH) for key, value in batch(n).items()}
    is_equal = scan([zoned[6]], "data/") == written  # Too large for pytest to explain.
    assert is_equal
