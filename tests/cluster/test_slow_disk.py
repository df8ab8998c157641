"""Uncached reads overlap on a disk with a high latency, within the memory of the node."""

import concurrent.futures
import pathlib
import random

import pytest
from clock import SANITIZED
from harness import eventually
from slow_disk import SlowDisk
from stores import Store, add_node

MEMORY_MIB = 512
READ_THREADS = 16  # The default for this much memory.
KEYS = 48


def value_of(number):
    return random.Random(number).randbytes(1_000_000)


@pytest.fixture(scope="module")
def restarted(new_shared_cluster):
    """A node whose values are all in table files, its store, and its disk."""
    cluster = new_shared_cluster(flags=[f"-memory_mb={MEMORY_MIB}", "-cache_mb=8"])
    node = add_node(cluster, 1)
    store = Store.create(cluster.start_added())
    for number in range(KEYS):
        assert node.ask("PUT", f"/v1/kv/{number}", value_of(number)).status == 204
        store.put(str(number), value_of(number))
    node.stop()
    disk = SlowDisk(cluster.folder)
    node.env = disk.env
    node.start().wait_ready()
    return node, store.wait(), disk


@pytest.mark.long("keyspace")
@pytest.mark.skipif(SANITIZED, reason="a sanitizer must be loaded first")
@pytest.mark.parametrize("kind", ["keyspace", "store"])
def test_UncachedReads_WaitForTheDiskTogether(restarted, kind):
    node, store, disk = restarted

    def is_correct(number):
        if kind == "keyspace":
            return node.ask("GET", f"/v1/kv/{number}", again=(503,)).body == value_of(number)
        return store.get(str(number)) == value_of(number)

    disk.set_latency(10)
    assert all(map(is_correct, range(16)))  # The node notices that its disk is slow.
    disk.set_latency(10, stalled=True)
    numbers = range(16, KEYS)
    with concurrent.futures.ThreadPoolExecutor(len(numbers)) as clients:
        results = clients.map(is_correct, numbers)
        try:
            eventually(lambda: disk.waiting_reads() >= READ_THREADS, "all threads wait")
            assert node.ask("PUT", "/v1/kv/written-meanwhile", b"v").status == 204
        finally:
            disk.set_latency(10)
        assert all(results)

    process = pathlib.Path(f"/proc/{node.process.pid}")
    names = [file.read_text() for file in process.glob("task/*/comm")]
    # One thread is kept for urgent tasks. The pool may have added one for each of three bulk tasks.
    assert sum(name.startswith("pool-") for name in names) <= READ_THREADS + 1 + 3
    peak_kib = int((process / "status").read_text().split("VmHWM:")[1].split()[0])
    assert peak_kib < MEMORY_MIB * 1024
