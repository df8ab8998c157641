"""Backups that take hours, and restores that meet a node that is down or an uneven cluster."""

import collections
import pathlib
import subprocess
import urllib.parse
from collections.abc import Callable

import pytest
from harness import BIN, STEADY, Cluster, eventually
from preload import preload
from test_backup import ctl
from test_backup_faults import one_node, proxy, write
from test_restore_state import relay, restore, states

NewCluster = Callable[..., Cluster]

# Each byte in the file CLOCK_FILE puts the monotonic clocks one minute ahead.
JUMPING_CLOCK = """
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t clock, struct timespec* now) {
  const int result = (int)syscall(SYS_clock_gettime, clock, now);
  const char* path = getenv("CLOCK_FILE");
  struct stat file;
  if ((clock == CLOCK_MONOTONIC || clock == CLOCK_BOOTTIME) && path && stat(path, &file) == 0) {
    now->tv_sec += 60 * file.st_size;
  }
  return result;
}
"""


@pytest.mark.smoke
def test_Save_WhoseFirstRangeTakesLong_KeepsItsCut_WhichExpiresWithoutIt(
        new_cluster: NewCluster, tmp_path: pathlib.Path) -> None:
    clock = tmp_path / "clock"
    node = new_cluster(flags=STEADY).add(1)
    node.env = {**preload(tmp_path / "clock.so", JUMPING_CLOCK), "CLOCK_FILE": str(clock)}
    node.start().wait_ready()
    ctl(node, "range", "split", "m")
    eventually(lambda: len(node.ask("GET", "/v1/ranges").json()["ranges"]) == 2, "two ranges")
    unused = node.ask("POST", "/v1/ranges/cut").json()["ranges"][0]
    seen: collections.Counter[str] = collections.Counter()

    def await_renewal() -> None:
        # A renewal that is counted next may have reached the node before the clock has jumped.
        wanted = seen["renew"] + 2
        eventually(lambda: seen["renew"] >= wanted, "a renewal")

    def delay_first_range(_: str, target: str) -> tuple[int, str, bytes] | None:
        if target == "/v1/snapshots":  # As an older node does, so that the command makes a cut.
            return 404, "application/problem+json", b'{"code":"no_such_path"}'
        step = urllib.parse.urlsplit(target).path.rpartition("/")[2]
        seen[step] += 1
        if step == "backup" and "view=" in target and not clock.exists():
            for minutes in (10, 20):
                clock.write_bytes(bytes(minutes))
                await_renewal()
        return None

    with proxy(node, delay_first_range) as front:
        ctl(front, "--timeout", 120, "backup", "save", tmp_path / "backup")
    assert seen["cut"] == 1 and clock.stat().st_size == 20
    # A renewal would keep this cut too, so the test cannot poll.
    renew = "/v1/groups/{id}/backup/renew?view={view}&keeper={keeper}".format(**unused)
    assert node.request("POST", renew).status == 409


def test_Renewal_ReachesTheKeeperThroughAnyNode(cluster: Cluster) -> None:
    kept = cluster[1].ask("POST", "/v1/ranges/cut").json()["ranges"][0]
    keeper = cluster[kept["keeper"]]
    other = cluster.others(keeper)[0]
    backup = f"/v1/groups/{kept['id']}/backup"
    query = "?view={view}&keeper={keeper}".format(**kept)
    assert other.request("POST", f"{backup}/renew{query}").status == 307
    assert other.request("POST", f"{backup}/renew{query}&forward=1").status == 204
    assert keeper.request("POST", f"{backup}/renew").status == 400
    assert keeper.request("GET", backup + query).status == 200
    gone = other.request("POST", f"{backup}/renew{query}&forward=1")
    assert (gone.status, gone.json()["code"]) == (409, "conflict")


def test_CutsThatNobodyReads_NeverUseUpTheSnapshots(new_cluster: NewCluster) -> None:
    node = one_node(new_cluster)
    cuts = [node.request("POST", "/v1/ranges/cut").json()["ranges"][0] for _ in range(70)]
    path = "/v1/groups/{id}/backup?view={view}&keeper={keeper}"
    assert [node.request("GET", path.format(**cuts[i])).status for i in (0, -1)] == [409, 200]


def test_Save_ToAUrlOrADash_WritesNothing(tmp_path: pathlib.Path) -> None:
    for name in ("gs://bucket/x", "-"):
        command = [str(BIN / "multiraftctl"), "backup", "save", name]
        done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
        assert done.returncode == 2 and "./" in done.stderr
    assert not list(tmp_path.iterdir())


@pytest.mark.long
def test_RestoreOfADeletedGroup_NamesTheNodeThatIsDown_AndLeavesNoRecord(
        new_cluster: NewCluster, tmp_path: pathlib.Path) -> None:
    cluster = new_cluster().start(3)
    first = cluster[1]
    ctl(first, "group", "create", 7, "1,2,3")
    write(first, "/v1/groups/7/kv/k")
    ctl(first, "backup", "save", tmp_path / "before")
    cluster[3].kill()
    cluster.wait_serving(1, [1, 2])
    eventually(lambda: first.request("DELETE", "/v1/groups/7").status in (202, 204, 404),
               "the deletion")

    assert "unreachable node 3" in restore(first, tmp_path / "before", "--only", 7, status=5)
    assert "node 3" in ctl(first, "group", "create", 7, "1,2", status=1)
    assert states(first) == []
    ctl(first, "backup", "save", tmp_path / "after")

    cluster[3].start().wait_ready()
    restore(first, tmp_path / "before", "--only", 7)
    assert first.ask("GET", "/v1/groups/7/kv/k").body == b"v"


def test_Restore_WhoseGroupIsRefusedAfterTheChecks_EndsItsRecord(
        new_cluster: NewCluster, tmp_path: pathlib.Path) -> None:
    node = one_node(new_cluster)
    ctl(node, "group", "create", 7, 1)
    write(node, "/v1/groups/7/kv/k")
    ctl(node, "backup", "save", tmp_path / "backup")
    ctl(node, "group", "delete", 7, "--yes")
    refusal = (200, "application/json", b'[{"id":7,"status":409,"detail":"it is still on node 3"}]')

    def refuse_group(method: str, path: str) -> tuple[int, str, bytes] | None:
        if method == "POST" and path.startswith("/v1/groups?"):
            ctl(node, "group", "delete", 7, "--yes")  # The proxy has passed the request on.
            return refusal
        return None

    with proxy(node, refuse_group) as front:
        said = restore(front, tmp_path / "backup", "--only", 7, status=4)
    assert "still on node 3" in said and states(node) == ["abandoned"], said
    restore(node, tmp_path / "backup", "--only", 7, "--again")
    assert node.ask("GET", "/v1/groups/7/kv/k").body == b"v"


@pytest.mark.long
def test_Restore_SpreadsTheEmptyRanges_BeforeItPausesPlacement(
        new_cluster: NewCluster, tmp_path: pathlib.Path) -> None:
    former = one_node(new_cluster)
    keys = [f"k{number:02}" for number in range(15)]
    assert former.ask("POST", "/v1/ranges/split", {"keys": keys}).status == 200
    eventually(lambda: len(former.ask("GET", "/v1/ranges").json()["ranges"]) == 16, "16 ranges")
    assert former.ask("PUT", "/v1/kv/a", b"the only value").status == 204
    ctl(former, "backup", "save", tmp_path / "backup")
    former.stop()

    cluster = new_cluster().start(6)
    during_load = []

    def look_at_placement(_: str, body: bytes) -> None:
        if b"the only value" in body:
            during_load.append(cluster[1].ask("GET", "/v1/placement").json())

    with relay(list(cluster), look_at_placement) as front:
        restore(front, tmp_path / "backup")
    assert during_load[0]["paused"]
    assert max(node["replicas"] for node in during_load[0]["nodes"]) <= 12  # The mean is 8.
