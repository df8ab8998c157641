"""Nothing but a restore or an operator's word makes keys that have lost their last copy absent."""

import pathlib
import subprocess
from collections.abc import Callable

from contents import get_json, read_ranges
from following import Location
from harness import STEADY, Cluster, Node, eventually
from history import split
from lockers import ctl_words
from test_backup import ctl

LACKS = 'lacks the keys from "m" to "t"'


def lose_keys(new_cluster: Callable[..., Cluster]) -> Node:
    """Returns the survivor of a cluster that has the key "a", and has lost those from m to t."""
    cluster = new_cluster(flags=STEADY)
    node = cluster.add(1).start().wait_ready()
    lost = cluster.add(2, join=node, flags=["-labels", "tier=cache"]).start().wait_ready()
    split(node, "m", "t")
    ctl(node, "rule", "set", "one", "--start=m", "--end=t", "--voters=1",
        "--constraints=tier=cache")
    eventually(lambda: read_ranges(node)[1].voters == (2,), "node 2 has the only copy")
    for key in ("a", "m1"):
        ctl(node, "put", key, "old")
    lost.kill()
    words = [*ctl_words([node]), "unsafe", "recover", "--lost", "2", "--yes"]
    eventually(lambda: subprocess.run(words, capture_output=True, check=False).returncode == 0,
               "the recovery")
    ctl(node, "rule", "remove", "one")
    return node


def test_FirstCopyAndSnapshot_AreRefused_AndAnUnrelatedBackupOpensNothing(
    new_cluster: Callable[..., Cluster], tmp_path: pathlib.Path
) -> None:
    node = lose_keys(new_cluster)
    ctl(node, "feed", "create", "all")
    assert node.ask("PUT", "/v1/feeds/other", {"prefix": "a"}).status in (200, 201)
    for step in ("open", "read"):
        refused = node.ask("POST", f"/v1/feeds/all/{step}", {}, again=())
        assert refused.status == 503 and refused.json()["code"] == "fenced", refused
    assert node.ask("POST", "/v1/feeds/other/open", {}).status == 200
    ctl(node, "feed", "create", "backup-mine")
    for step in "open", "read":
        refused = node.ask("POST", f"/v1/feeds/backup-mine/{step}", {}, again=())
        assert refused.status == 503 and refused.json()["code"] == "fenced", refused

    # A snapshot would still lack the keys once they are restored.
    refused = node.ask("POST", "/v1/snapshots", {}, again=())
    assert refused.status == 503 and refused.json()["code"] == "fenced", refused
    assert refused.json()["retryable"] is False
    assert node.ask("POST", "/v1/snapshots", {"prefix": "a"}).status in (200, 201)

    for options in [], ["--exclusive"]:
        with subprocess.Popen([*ctl_words([node]), "feed", "read", "all", *options], text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as reader:
            assert reader.stdout
            first_line = reader.stdout.readline()
            reader.kill()
        assert "--accept-loss" in first_line  # `reset` would make a program discard its keys.

    # A command that retried would outlast the test.
    assert node.request("GET", "/v1/kv/m1").json()["retryable"] is False
    for command in (["get", "m1"], ["put", "m1", "new"], ["snapshot", "create"], ["export"]):
        done = subprocess.run([*ctl_words([node]), "--timeout", "600", *command],
                              capture_output=True, text=True, check=False, timeout=30)
        assert done.returncode != 0 and "--accept-loss" in done.stderr, done

    other = new_cluster(flags=STEADY).add(1).start().wait_ready()
    ctl(other, "put", "b", "x")
    ctl(other, "backup", "save", tmp_path / "other")
    restore = ["backup", "restore", tmp_path / "other", "--yes", "--merge", "--other-cluster"]
    done = subprocess.run([*ctl_words([node]), *restore], capture_output=True, text=True,
                          check=True)
    assert "lost keys stay closed" in done.stderr
    assert [node.request("GET", f"/v1/kv/{key}").status for key in ("b", "m1")] == [200, 503]
    ctl(node, "fence", "lift", "lost", "--accept-loss")
    assert node.ask("POST", "/v1/feeds/all/open", {}).status == 200
    assert node.ask("POST", "/v1/snapshots", {}).status in (200, 201)


def test_BackupWhileKeysAreClosed_IsRestoredOnlyAsPartial(
    new_cluster: Callable[..., Cluster], tmp_path: pathlib.Path
) -> None:
    node = lose_keys(new_cluster)
    target = new_cluster(flags=STEADY).add(1).start().wait_ready()
    saved = tmp_path / "saved"
    for verb in ("save", "verify"):
        assert LACKS in ctl(node, "backup", verb, saved, status=8)
    with Location(tmp_path / "continuous", tmp_path) as location:
        location.wait_logged(location.follow([node]), "saved the base")
        location.next_point(node)
        assert LACKS in location.run(node, "verify", status=8).stderr
        assert LACKS in location.run(target, "restore", "--yes", status=4).stderr
        assert LACKS in ctl(target, "backup", "restore", saved, "--yes", status=4)
        assert not get_json(target, "/v1/kv")["items"]

        ctl(node, "fence", "lift", "lost", "--accept-loss")
        ctl(node, "put", "m1", "new")
        back = ("backup", "rollback", saved, "--yes", "--no-undo")
        assert LACKS in ctl(node, *back, "--start=a", "--end=z", status=4)
        ctl(node, *back, "--prefix=a")
        assert node.request("GET", "/v1/kv/m1").body == b"new"
    ctl(node, "backup", "save", tmp_path / "accepted")
    ctl(target, "backup", "restore", saved, "--yes", "--partial")
    assert [target.request("GET", f"/v1/kv/{key}").status for key in ("a", "m1")] == [200, 404]
