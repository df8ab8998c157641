"""A backup that goes on after an unsafe recovery has the empty range that replaced a lost one."""

import pathlib
import re
import subprocess
from collections.abc import Callable

import pytest
from contents import SHARDED, group_space, read_items, read_ranges
from following import Location
from harness import STEADY, Cluster, eventually
from history import split, values_of
from lockers import ctl_words
from test_backup import ctl

SPAN = ("--start", "cache/", "--end", "cache0", "--yes")


@pytest.mark.parametrize("is_in_base", [True, pytest.param(False, marks=pytest.mark.long)])
def test_LostRange_ComesBackFromBeforeTheRecovery(
    new_cluster: Callable[..., Cluster], tmp_path: pathlib.Path, is_in_base: bool
) -> None:
    cluster = new_cluster(flags=STEADY)
    node = cluster.add(1).start().wait_ready()
    lost = cluster.add(2, join=node, flags=["-labels", "tier=cache"])
    lost.start().wait_ready()

    def isolate_range() -> None:
        split(node, "cache/", "cache0")
        ctl(node, "rule", "set", "cache", *SPAN[:4], "--voters", 1, "--constraints", "tier=cache")
        eventually(lambda: read_ranges(node)[1].voters == (2,), "node 2 has the only copy")

    with Location(tmp_path / "backup", tmp_path) as location:
        ctl(node, "group", "create", 7, 2)
        ctl(lost, "-g", 7, "put", "k", "kept")
        if is_in_base:
            isolate_range()
        follower = location.follow([node])
        location.wait_logged(follower, "saved the base")
        if not is_in_base:
            isolate_range()
        ctl(node, "put", "cache/a", "kept")
        location.next_point(node)
        lost.kill()

        def recover() -> str:
            words = [*ctl_words([node]), "unsafe", "recover", "--lost", "2", "--yes"]
            done = subprocess.run(words, capture_output=True, text=True, check=False)
            return done.stderr if done.returncode == 0 else ""

        printed = re.findall(r"--at (\S+Z)", eventually(recover, "the recovery"))[0]
        location.next_point(node)
        ctl(node, "backup", "save", tmp_path / "late", status=8)
        assert "after a recovery" in ctl(node, "backup", "restore", tmp_path / "late", *SPAN,
                                         status=3)
        late = location.run(node, "restore", *SPAN, "--at", "now", status=3)
        assert "before that recovery is --at" in late.stderr

        # A restore opens the keys that it covers, and no others.
        def read(key: str) -> int:
            return int(node.request("GET", f"/v1/kv/{key}").status)

        assert (read("cache/a"), read("cache/b")) == (503, 503)
        before = re.findall(r"before that recovery is --at (\S+Z)", late.stderr)[0]
        location.run(node, "restore", "--start=cache/", "--end=cache/b", "--yes", "--at", before)
        assert (read("cache/a"), read("cache/b")) == (200, 503)
        ctl(node, "del", "cache/a")
        ctl(node, "fence", "lift", "lost", "--accept-loss")

        # Now the newest point has a key in the span, but none that the cluster lacks.
        ctl(node, "put", "cache/b", "new")
        location.next_point(node)
        refusal = location.run(node, "restore", *SPAN, "--merge", status=4).stderr
        named = re.findall(r"--at (\S+Z)", refusal)[0]
        # The outage is a gap, and a time in it is refused with the point before it.
        chosen = location.run(node, "inspect", "--at", printed, status=None)
        assert named in chosen.stdout + chosen.stderr
        location.run(node, "restore", *SPAN, "--merge", "--at", named)
        location.run(node, "restore", "--only", 7, "--yes", "--at", named)
    assert values_of(read_items(node, SHARDED, prefix="cache/")) == {
        "cache/a": "kept", "cache/b": "new"}
    assert values_of(read_items(node, group_space(7))) == {"k": "kept"}
