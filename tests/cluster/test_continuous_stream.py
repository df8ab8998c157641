"""An agent's requested and last restore points, and its use of TMPDIR."""

import contextlib
import os
import pathlib
import random
import subprocess
import time
from typing import Any

import pytest
import s3_mock
from contents import get_json, group_space, read_items
from following import QUICKLY, Location
from harness import Node, eventually
from history import values_of
from scratch import small_disk
from test_backup import ctl
from test_backup_faults import one_node
from test_cli_feeds import NewCluster
from test_continuous_backup import keys_of, put, restored

SECRET = b"a secret value. "


@pytest.fixture
def node(new_cluster: NewCluster) -> Node:
    started: Node = one_node(new_cluster)
    return started


def record_of(node: Node) -> dict[str, Any]:
    records: list[dict[str, Any]] = get_json(node, "/v1/backups")["backups"]
    return records[0] if records else {}


def follow(node: Node, location: Location, *options: str) -> "subprocess.Popen[bytes]":
    agent = location.follow([node], *options)
    eventually(lambda: record_of(node).get("restore_point"), "a base")
    return agent


def stop(agent: "subprocess.Popen[bytes]") -> int:
    agent.terminate()
    return agent.wait()


def request_point(node: Node) -> str:
    path = f"/v1/backups/{record_of(node)['name']}/events"
    number = node.ask("POST", path, {"type": "point_requested"}).json()["point_requests"]
    eventually(lambda: record_of(node)["point_requests_served"] == number, "the point", 30)
    point: str = record_of(node)["served_point"]
    return point


@pytest.mark.smoke
def test_RequestedPoint_DoesNotWaitForTheInterval_AndHasTheGroups(
        new_cluster: NewCluster, node: Node, location: Location) -> None:
    ctl(node, "group", "create", 7, 1)
    follow(node, location, "--every", "1h")
    idle = request_point(node)
    assert request_point(node) > idle
    put(node, b"before")
    put(node, b"k", space=group_space(7))
    began = time.monotonic()
    point = request_point(node)
    print(f"the point took {time.monotonic() - began:.2f} s")
    before = keys_of(node)
    put(node, b"after")
    assert request_point(node) > point
    target = restored(new_cluster, location, "--at", point)
    assert keys_of(target) == before
    assert values_of(read_items(target, group_space(7))) == {"k": "v"}


# benbjohnson/litestream#436: the exit status did not tell whether the last changes were saved, and
# a process that was stopped just after its start did not try to save them.
def test_LastPoint_ThatFails_IsInTheStatusAndInHealth_UntilAnotherAgentSavesIt(
        node: Node, location: Location, tmp_path: pathlib.Path) -> None:
    agent = follow(node, location, *QUICKLY)
    standby = location.follow([node])
    location.wait_logged(standby, "standing by")
    assert stop(standby) == 0
    assert not record_of(node).get("last_point_error")

    changes = tmp_path / "backup/changes"
    changes.rename(tmp_path / "unmounted")
    changes.touch()
    put(node, b"last")
    location.wait_logged(agent, "retrying")
    assert stop(agent) == 1
    assert "cannot save a last restore point" in location.log_of(agent)
    assert record_of(node)["last_point_error"]
    assert "last_point" in node.ask("GET", "/v1/health").body.decode()

    changes.unlink()
    (tmp_path / "unmounted").rename(changes)
    successor = location.follow([node])
    eventually(lambda: not record_of(node).get("last_point_error"), "the error has ended")
    assert stop(successor) == 0
    brief = location.follow([node])
    location.wait_logged(brief, "following")
    assert stop(brief) == 0
    assert "saved the last restore point" in location.log_of(brief)
    assert not record_of(node).get("last_point_error")


def test_LastPoint_ThatLacksAChangeOfUsers_IsAFailure(
        node: Node, location: Location, tmp_path: pathlib.Path) -> None:
    agent = follow(node, location, *QUICKLY)
    assert not list(tmp_path.glob("backup/groups/*"))
    with contextlib.suppress(FileNotFoundError):
        (tmp_path / "backup/groups").rmdir()
    (tmp_path / "backup/groups").touch()
    ctl(node, "user", "set", "ada", "monitor")
    assert stop(agent) == 1
    assert record_of(node)["last_point_error"]


def test_LastPoint_WithoutABase_IsAFailure(node: Node, tmp_path: pathlib.Path) -> None:
    with (s3_mock.MockS3() as s3,
          Location("s3://backups/prod", tmp_path, environment=s3.environment()) as location):
        s3.faults += [s3_mock.error(503, "SlowDown")] * 1000
        agent = location.follow([node])
        eventually(lambda: record_of(node), "the agent has begun")
        assert stop(agent) == 1


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root to mount a small disk")
def test_Backlog_LargerThanTmpdir_IsSavedInSteps_WithoutANewBase(
        new_cluster: NewCluster, node: Node, location: Location, tmp_path: pathlib.Path) -> None:
    with small_disk(tmp_path / "disk", mib=4):
        location.environment = {**os.environ, "TMPDIR": str(tmp_path / "disk")}
        assert stop(follow(node, location, *QUICKLY)) == 0
        values = random.Random(1)
        for number in range(50):
            put(node, b"photos/%d" % number, values.randbytes(500_000))
        left = tmp_path / "backup/overflow/0123456789abcdef/0"
        left.parent.mkdir(parents=True)
        left.write_bytes(b"of an agent that was killed")
        agent = location.follow([node])
        location.next_point(node)
        assert stop(agent) == 0
    location.environment = None
    assert not list(tmp_path.glob("backup/overflow/*/*"))
    assert len(list(tmp_path.glob("backup/bases/*"))) == 1
    assert keys_of(restored(new_cluster, location)) == keys_of(node)


def temporary_bytes(process: "subprocess.Popen[bytes]", directory: pathlib.Path) -> bytes:
    """The contents of the files that the process has open in the directory."""
    found = b""
    with contextlib.suppress(OSError):
        for link in pathlib.Path(f"/proc/{process.pid}/fd").iterdir():
            with contextlib.suppress(OSError):
                if os.readlink(link).startswith(str(directory)):
                    found += link.read_bytes()
    return found


# tursodatabase/turso#8632: the database was encrypted, but the files of its sorter were not.
def test_Tmpdir_HasNoPlaintext_OfTheAgentOrOfARestore(
        new_cluster: NewCluster, node: Node, tmp_path: pathlib.Path) -> None:
    directory = tmp_path / "tmp"
    directory.mkdir()
    (tmp_path / "key").write_text("ab" * 32)
    with Location(tmp_path / "backup", tmp_path, ["--key-file", tmp_path / "key"],
                  {**os.environ, "TMPDIR": str(directory)}) as location:
        agent = follow(node, location, "--every", "1h")
        request_point(node)
        for number in range(20):
            put(node, b"private/%d" % number, SECRET * 32_000)
        eventually(lambda: len(temporary_bytes(agent, directory)) > 7 << 20, "a temporary file")
        seen = [temporary_bytes(agent, directory)]
        request_point(node)

        target = one_node(new_cluster)
        with subprocess.Popen([*location.command([target], "restore"), "--yes"],
                              env=location.environment) as restore:
            while restore.poll() is None:
                if contents := temporary_bytes(restore, directory):
                    seen[1:] = [max([*seen[1:], contents], key=len)]
        assert restore.returncode == 0
    assert len(seen) == 2 and len(seen[1]) > 7 << 20
    assert not any(SECRET in contents or b"private/" in contents for contents in seen)
    assert keys_of(target) == keys_of(node)
