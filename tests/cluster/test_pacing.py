"""A follower whose disk is slow makes the other nodes pace writes."""

import os
import pathlib
from collections.abc import Callable

import pytest
from harness import STEADY, Cluster, eventually
from preload import preload

LIMIT = "multiraft_engine_write_limit_bytes_per_second"
PACED = 'multiraft_tenant_paced_writes_total{tenant="anonymous"}'

# While the file SLOW_WHILE exists, each sync of a table file takes 0.6 seconds longer.
SLOW_TABLES = r"""
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

int fdatasync(int fd) {
  char link[64], path[4096] = {0};
  snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
  if (readlink(link, path, sizeof path - 1) > 0 && strstr(path, ".sst") != NULL &&
      access(getenv("SLOW_WHILE"), F_OK) == 0) {
    usleep(600000);
  }
  return syscall(SYS_fdatasync, fd);
}
"""


@pytest.mark.long
def test_SlowDiskOfAnotherNode_PacesTheLoader_UntilItRecovers(
    new_cluster: Callable[..., Cluster], tmp_path: pathlib.Path
) -> None:
    cluster = new_cluster(flags=STEADY)
    first = cluster.add(1)
    cluster.add(2, join=first)
    slow = cluster.add(3, join=first, flags=["-engine_buffer_kb=1024"])
    marker = tmp_path / "slow"
    slow.env = {
        **preload(tmp_path / "slow_tables.so", SLOW_TABLES),
        "SLOW_WHILE": str(marker),
        "ASAN_OPTIONS": os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0",
    }
    cluster.start_added()
    assert slow.metric(LIMIT) == 0
    marker.touch()

    def is_paced() -> bool:
        for key in range(8):
            response = first.request("PUT", f"/v1/groups/1/kv/{key}", os.urandom(256 << 10))
            assert response.status != 429, response.text()
        return first.metric(PACED) > 0 and slow.metric(LIMIT) > 0

    eventually(is_paced, "the first node delays writes for the slow one")
    marker.unlink()
    eventually(lambda: all(node.metric("multiraft_pacing_nodes") == 0 for node in cluster),
               "the limit ends", deadline_s=90)
