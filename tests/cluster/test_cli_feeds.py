"""The commands for feeds, and watches with checkpoints."""

import json
import os
import pathlib
import subprocess
from collections.abc import Callable, Iterator
from typing import Any

import pytest
from bank import ACCOUNTS, TOTAL, Bank, balance_of, version_of
from harness import Cluster, Node, eventually
from lockers import finish, launcher
from test_backup import ctl
from test_backup_faults import one_node, write

NewCluster = Callable[..., Cluster]
Start = Callable[..., subprocess.Popen[str]]
Event = dict[str, Any]
QUICK = ("--checkpoint", "100ms")


@pytest.fixture(scope="module")
def node(new_shared_cluster: NewCluster) -> Node:
    started: Node = one_node(new_shared_cluster)
    return started


@pytest.fixture
def start() -> Iterator[Start]:
    yield from launcher()


def lines_until(process: subprocess.Popen[str], last: str) -> list[list[str]]:
    """Splits the lines into their fields, up to one that begins with `last`."""
    assert process.stdout
    lines = []
    for line in process.stdout:
        lines.append(line.rstrip("\n").split("\t"))
        if line.startswith(last):
            return lines
    raise AssertionError((lines, finish(process)))


def kinds_of(lines: list[list[str]]) -> list[str]:
    """Leaves out `progress`, which depends on the speed of the machine."""
    return [line[0] for line in lines if line[0] != "progress"]


def await_position(file: pathlib.Path, position: str) -> None:
    eventually(lambda: file.read_text() == position + "\n", "the position is stored")


def kill(process: subprocess.Popen[str]) -> None:
    process.kill()
    process.wait()


@pytest.mark.smoke
def test_Feed_IsReadFromItsKeys_AndResumedFromItsFile(
        node: Node, start: Start, tmp_path: pathlib.Path) -> None:
    file = tmp_path / "position"
    words = ("feed", "read", "billing", "--position-file", file, *QUICK)
    write(node, "/v1/kv/orders/1")
    assert "orders/*" in ctl(node, "feed", "create", "billing", "orders/")
    assert "billing  orders/*" in ctl(node, "feed", "list")
    first = start([node], *words)
    *keys, checkpoint = lines_until(first, "checkpoint")
    assert [line for line in keys if line[0] != "progress"] == [["reset"], ["put", "orders/1", "v"]]
    await_position(file, checkpoint[2])
    assert "position file" in ctl(node, *words, status=2)
    kill(first)

    stored = file.read_text().strip()
    ctl(node, "del", "orders/1")
    second = start([node], *words)
    changes = [line for line in lines_until(second, "delete")
               if line[0] not in ("checkpoint", "progress")]
    assert changes == [["resume", stored], ["delete", "orders/1", ""]]
    ctl(node, "feed", "ack", "billing", lines_until(second, "checkpoint")[-1][2])
    assert json.loads(ctl(node, "-o", "json", "feed", "show", "billing"))["state"] == "active"
    ctl(node, "feed", "delete", "billing")
    ctl(node, "feed", "read", "billing", status=3)


def test_ReaderThatLeavesOutputInThePipe_KeepsItsPosition(
        node: Node, start: Start, tmp_path: pathlib.Path) -> None:
    file = tmp_path / "position"
    ctl(node, "feed", "create", "piped", "piped/")
    reader = start([node], "feed", "read", "piped", "--position-file", file)
    assert reader.stdout
    assert [os.read(reader.stdout.fileno(), size) for size in (6, 5)] == [b"reset\n", b"check"]
    reader.stdout.close()
    assert reader.wait() == 1 and file.read_text() == ""


def test_WrongPosition_IsRefused_AndItsFileIsKept(node: Node, tmp_path: pathlib.Path) -> None:
    file = tmp_path / "position"
    ctl(node, "feed", "create", "strict", "strict/")
    other = json.loads(ctl(node, "-o", "json", "snapshot", "create", "other/"))["position"]
    for text in ("two words", other):
        file.write_text(text)
        assert "position" in ctl(node, "feed", "read", "strict", "--position-file", file, status=2)
        assert file.read_text() == text
    assert "100ms" in ctl(node, "feed", "read", "strict", "--checkpoint", "1ms", status=2)


def test_Watch_BeginsAtASnapshot_AndResumesAtACheckpoint(node: Node, start: Start) -> None:
    # This watch makes the node keep recent changes in memory.
    lines_until(start([node], "watch", "w/", *QUICK), "checkpoint")
    position = json.loads(ctl(node, "-o", "json", "snapshot", "create", "w/"))["position"]
    for key in ("w/1", "w/2"):
        write(node, f"/v1/kv/{key}")
        watch = start([node], "watch", "w/", "--position", position, *QUICK)
        assert lines_until(watch, "put")[-1] == ["put", key, "v"]
        position = lines_until(watch, "checkpoint")[-1][2]


# pingcap/tiflow#6021: a feed that had fallen behind could only be removed and created again.
def test_LostFeed_EndsItsReader_UnlessThatMayBeginAgain(
        new_cluster: NewCluster, start: Start, tmp_path: pathlib.Path) -> None:
    node = one_node(new_cluster)
    file = tmp_path / "position"
    words = ("feed", "read", "f", "--position-file", file)
    # The change after this position is in no feed, and the restart removes it from memory.
    file.write_text(json.loads(ctl(node, "-o", "json", "snapshot", "create"))["position"])
    write(node, "/v1/kv/missed")
    assert node.stop() == 0
    node.start().wait_ready()
    ctl(node, "feed", "create", "f")
    status, _, error = finish(start([node], *words))
    assert status == 4 and "--reset-if-lost" in error
    lines = lines_until(start([node], *words, "--reset-if-lost"), "checkpoint")
    assert kinds_of(lines) == ["resume", "reset", "put", "checkpoint"]


def replay(output: pathlib.Path) -> list[dict[str, str]]:
    """Checks that no change is missing or repeated. Returns the state at each checkpoint."""
    state: dict[str, str] = {}
    at_position: dict[str, dict[str, str]] = {}
    at_progress: dict[str, dict[str, str]] = {}
    for line in output.read_text().split("\n")[:-1]:
        event: Event = json.loads(line)
        if event["event"] == "reset":
            state = {}
        elif event["event"] == "resume":
            state = dict((at_progress | at_position)[event["position"]])
        elif event["event"] == "progress":
            at_progress[event["position"]] = dict(state)
        elif event["event"] == "checkpoint":
            assert (len(state), sum(map(balance_of, state.values()))) == (len(ACCOUNTS), TOTAL)
            at_position[event["position"]] = dict(state)
        else:
            if event["key"] in state:
                assert version_of(event["value"]) == version_of(state[event["key"]]) + 1, event
            state[event["key"]] = event["value"]
    return list(at_position.values())


@pytest.mark.long
def test_Reader_HasEachChangeOnce_WhileItAndEachNodeAreKilled(
        new_cluster: NewCluster, start: Start, tmp_path: pathlib.Path) -> None:
    cluster = new_cluster().start(3)
    bank = Bank(list(cluster), clients=2, pause_s=0.02)
    output = tmp_path / "output"
    ctl(cluster[1], "feed", "create", "bank", "bank/")

    def read() -> subprocess.Popen[str]:
        with output.open("a") as file:
            return start(cluster, "-o", "json", "--timeout", "60", "feed", "read", "bank",
                         "--checkpoint", "300ms", "--position-file", tmp_path / "position",
                         stdout=file)

    def await_checkpoints() -> None:
        goal = len(replay(output)) + 2
        eventually(lambda: reader.poll() is not None or len(replay(output)) >= goal, "checkpoints")
        assert reader.poll() is None, finish(reader)

    try:
        bank.open()
        for victim in cluster:
            reader = read()
            await_checkpoints()
            victim.kill()
            await_checkpoints()
            kill(reader)
            bank.wait_transfers(5)
            victim.start().wait_ready()
        bank.close()
    finally:
        bank.stop()
    cluster.kill_all()
    for node in cluster:
        node.start()
    cluster.wait_ready()
    reader = read()
    final = {key: cluster[1].ask("GET", f"/v1/kv/{key}").text() for key in ACCOUNTS}
    eventually(lambda: final in replay(output), "the reader catches up")
    eventually(lambda: cluster[1].ask("GET", "/v1/feeds/bank").json()["history_bytes"] == 0,
               "the acknowledgement frees the space")
