"""A node that 0.2.0 has left in a crash loop starts with this version, under the same limit."""

import contextlib
import resource

import pytest
from harness import BIN, STEADY, eventually
from old_release import OLD, needs_old_release, old_version

pytestmark = needs_old_release

MEMORY_MIB = 512
DATA_BYTES_MAX = (MEMORY_MIB * 5 // 4 + 256) << 20  # What the manual asks for with `ulimit -d`.
KEYS = 90_000


def limit_memory(node):
    with contextlib.suppress(ProcessLookupError):
        resource.prlimit(node.process.pid, resource.RLIMIT_DATA, (DATA_BYTES_MAX,) * 2)
        resource.prlimit(node.process.pid, resource.RLIMIT_CORE, (0, 0))


def test_DeletionThatKillsTheOldVersionAtEveryStart_IsApplied(cluster):
    if old_version() != (0, 2, 0):
        pytest.skip("needs the fault of 0.2.0; run tests/compat/upgrade --stopped 85f7587")
    cluster.flags += [*STEADY, f"-memory_mb={MEMORY_MIB}", "-split_ops=0", "-range_max_mb=0"]
    node = cluster.add(1)
    node.bin = OLD
    node.start().wait_ready()
    assert node.ask("PUT", "/v1/kv/other", b"stays").status == 204
    for first in range(0, KEYS, 500):
        keys = (f"k/{n:06}".ljust(4096, "x") for n in range(first, first + 500))
        body = {"then": [{"put": {"key": key, "value": ""}} for key in keys]}
        assert node.ask("POST", "/v1/txn", body, again=(429, 503, 504)).status == 200

    limit_memory(node)
    with contextlib.suppress(OSError):
        node.request("DELETE", "/v1/kv?prefix=k/", timeout=60)
    assert node.wait_exit(90) != 0
    limit_memory(node.start())
    assert node.wait_exit(90) != 0

    node.bin = BIN
    limit_memory(node.start())
    node.wait_ready()
    count = "/v1/kv?prefix=k/&count_only=true"
    eventually(lambda: node.request("GET", count).status == 200, "the log is replayed", 90)
    assert node.ask("GET", count).json()["count"] == 0
    assert node.ask("GET", "/v1/kv/other").body == b"stays"
