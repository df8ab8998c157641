"""A rollback beside clients: its fence, its undo, and what is left after each interruption."""

import base64
import contextlib
import json
import os
import pathlib
import pty
import random
import re
import signal
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest
from contents import Json, get_json
from following import Location, time_text
from harness import BIN, STEADY, Node, eventually
from history import split
from holding_proxy import HoldingProxy
from lockers import DEFAULT_SIGNALS
from mistakes import (MISTAKE, OTHERS, SAVED, Mistake, new_mistake, run_printed,  # noqa: F401
                      state, write_all)
from test_backup import ctl
from test_backup_faults import one_node
from test_compact_feeds import new_consumer
from test_stores_on_a_full_disk import leave_free

# The first request of each step. The deletions come before the write of this key.
PLANNING, CLOSING, LIFTING = b"GET /v1/kv?", b'"phase":"all"', b"DELETE /v1/fences"
APPLYING = base64.b64encode(b"orders/2")


def fences(node: Node) -> list[Json]:
    return list(get_json(node, "/v1/fences")["fences"])


def noted_commands(node: Node) -> list[str]:
    [fence] = fences(node)
    return re.findall("`(.*?)`", fence["note"])


def words_of(mistake: Mistake, address: str, *options: str) -> list[Any]:
    return [*DEFAULT_SIGNALS, BIN / "multiraftctl", "--endpoints", address, "backup", "rollback",
            mistake.directory, "--at", mistake.moment, "--prefix", "orders/", *options]


def interrupt(mistake: Mistake, request: bytes, how: int = signal.SIGKILL) -> None:
    with HoldingProxy(mistake.node.api_port, request) as proxy:
        with subprocess.Popen(words_of(mistake, proxy.address, "--yes", "--timeout", "5m")) as run:
            try:
                eventually(proxy.is_holding.is_set, f"the rollback sends {request!r}")
            finally:
                run.send_signal(how)
        assert run.returncode == -how


@contextlib.contextmanager
def question(mistake: Mistake, *options: str) -> Iterator[Callable[[str], tuple[int, str]]]:
    """Yields a function that replies, and returns the exit status and the output."""
    terminal, other_end = pty.openpty()
    log = mistake.directory.with_name("dialogue")
    with log.open("w") as out, subprocess.Popen(words_of(mistake, mistake.node.url, *options),
                                                stdin=other_end, stdout=out, stderr=out) as run:
        def reply(text: str) -> tuple[int, str]:
            os.write(terminal, text.encode())
            return run.wait(), log.read_text()

        try:
            eventually(lambda: "Type yes" in log.read_text() or run.poll() is not None, "it asks")
            assert run.poll() is None, log.read_text()
            yield reply
        finally:
            run.kill()
            os.close(terminal)
            os.close(other_end)


@pytest.mark.smoke
def test_Question_IsAskedBehindTheFence_AndThePrintedCommandUndoesTheRollback(
    mistake: Mistake,
) -> None:
    node = mistake.node
    with question(mistake) as reply:
        assert node.request("PUT", "/v1/kv/orders/5", b"late").json()["code"] == "fenced"
        assert state(node) == MISTAKE | OTHERS
        assert "--continue" in ctl(node, "fence", "list")
        assert "covers some of these keys" in mistake.roll_back("--yes", status=4).stderr
        assert reply("no\n")[0] == 2
    assert not fences(node)

    write_all(node, {"orders/5": "just written"})
    with question(mistake) as reply:
        status, said = reply("yes\n")
    assert status == 0 and state(node) == SAVED | OTHERS and not fences(node), said
    undo = re.search("to undo this rollback, run: (.*)\nThis will", said)
    assert undo and "--at" in undo[1], said
    run_printed(node, undo[1])
    assert state(node) == MISTAKE | OTHERS | {"orders/5": "just written"}


def test_FenceThatIsLiftedDuringTheQuestion_StopsTheRollback(mistake: Mistake) -> None:
    node = mistake.node
    with question(mistake) as reply:
        ctl(node, "fence", "lift", fences(node)[0]["id"])
        write_all(node, {"orders/2": "newer"})
        status, said = reply("yes\n")
    assert status in (3, 4) and "changed no key" in said, said
    assert state(node) == MISTAKE | OTHERS | {"orders/2": "newer"}


def test_LiveRollback_DoesNoMoreThanItsPlan(mistake: Mistake) -> None:
    later = {"orders/2": "newer", "orders/4": "newer", "orders/5": "newer"}
    with question(mistake, "--live") as reply:
        write_all(mistake.node, later)
        status, said = reply("yes\n")
    assert status == 8 and "3 of these keys" in said, said
    assert state(mistake.node) == SAVED | OTHERS | later


# After a restart during a flashback, TiDB's issue 38554 leaves a cluster that nobody can use.
def test_KillInEachStep_LeavesAFence_WhoseNoteFinishesOrUndoesTheRollback(mistake: Mistake) -> None:
    node = mistake.node
    assert "no rollback to continue" in mistake.roll_back("--continue", "--yes", status=4).stderr
    for request in PLANNING, CLOSING, APPLYING, LIFTING:
        interrupt(mistake, request)
        assert fences(node)[0]["phase"] == ("writes" if request in (PLANNING, CLOSING) else "all")
        for other in ("--keep-existing",), ("--include-expired", "--no-ttl"):
            mistake.roll_back("--continue", "--yes", *other, status=4)
        run_printed(node, noted_commands(node)[0])
        assert state(node) == SAVED | OTHERS and not fences(node), request
        assert node.ask("DELETE", "/v1/kv/orders/3").status == 204
        write_all(node, MISTAKE)

    interrupt(mistake, APPLYING)
    node.kill()
    node.start().wait_ready()
    assert node.request("GET", "/v1/kv/orders/1").status == 503
    run_printed(node, noted_commands(node)[1])
    assert state(node) == MISTAKE | OTHERS and not fences(node)


@pytest.mark.parametrize("ends_with", ["changes", "base"])
def test_FenceOnReads_StopsAllBackups_AndLeavesAGap(
        mistake: Mistake, tmp_path: pathlib.Path, ends_with: str) -> None:
    node, location = mistake.node, mistake.location
    interrupt(mistake, APPLYING)
    stopped = time.time()
    write_all(node, {"others/1": "written in the gap"})
    refusal = ctl(node, "backup", "save", tmp_path / "saved", "--partial", "--timeout", 1, status=5)
    assert "fence list" in refusal
    if ends_with == "base":
        ctl(node, "backup", "now")
    eventually(lambda: time.time() > stopped + 6, "the pause is longer than an election")
    in_gap = ("rollback", "--at", time_text(time.time()), "--prefix", "others/", "--allow-empty")
    with ThreadPoolExecutor() as pool:
        early = pool.submit(location.run, node, *in_gap, "--dry-run", status=4)
        run_printed(node, noted_commands(node)[0])
        assert "is in a gap" in early.result().stderr
    assert "is in a gap" in location.run(node, *in_gap, "--yes", status=4).stderr
    eventually(lambda: get_json(node, "/v1/backups")["backups"][0]["gaps"], "the record has it")


def test_Signal_LiftsTheFence_OnlyBeforeTheFirstWrite(mistake: Mistake) -> None:
    node = mistake.node
    for request in PLANNING, CLOSING:
        interrupt(mistake, request, signal.SIGINT)
        assert state(node) == MISTAKE | OTHERS and not fences(node)
    assert not list(mistake.directory.glob("retention/hold_*"))

    interrupt(mistake, APPLYING, signal.SIGTERM)
    [fence] = fences(node)
    assert list(mistake.directory.glob("retention/hold_*"))
    assert "--half-applied" in ctl(node, "fence", "lift", fence["id"], status=4)
    assert "orders/4" not in mistake.roll_back("--continue", "--dry-run").stdout
    ctl(node, "fence", "lift", fence["id"], "--half-applied")
    assert state(node, "orders/") == {"orders/1": "kept", "orders/2": "wrong"}
    ctl(node, "fence", "lift", fence["id"], status=3)


def test_WithoutARestorePoint_TheKeysAreCopied_OrTheRollbackIsRefused(
    new_cluster: Any, tmp_path: pathlib.Path
) -> None:
    node = one_node(new_cluster)
    (tmp_path / "key").write_text(os.urandom(32).hex())
    saved = Location(tmp_path / "saved", tmp_path, ("--key-file", tmp_path / "key"))

    def roll_back(target: Node, *options: object, status: int = 0) -> Any:
        done = saved.run(target, "rollback", "--prefix", "orders/", "--yes", "-o", "json", *options,
                         status=status)
        return done.stderr if status else json.loads(done.stdout).get("undo")

    write_all(node, SAVED)
    saved.run(node, "save")
    ctl(node, "del", "--prefix", "orders/")
    assert roll_back(node) is None
    write_all(node, MISTAKE)
    before = state(node)
    undo = roll_back(node)
    assert state(node) == SAVED
    [copy] = tmp_path.glob("saved/undo/*/range-1")
    assert b"added" not in copy.read_bytes()
    run_printed(node, undo)
    assert state(node) == before

    other = one_node(new_cluster)
    write_all(other, MISTAKE)
    for options in (), ("--dry-run",):
        assert "--other-cluster" in roll_back(other, *options, status=4)
    assert "--undo-to" in roll_back(other, "--other-cluster", status=4)
    assert state(other) == MISTAKE and not fences(other)
    run_printed(other, roll_back(other, "--other-cluster", "--undo-to", tmp_path / "elsewhere"))
    assert state(other) == MISTAKE
    assert roll_back(other, "--other-cluster", "--no-undo") is None
    assert state(other) == SAVED


def test_BelowVersion7_OnlyALiveRollbackRuns(new_cluster: Any, tmp_path: pathlib.Path) -> None:
    node = new_cluster(flags=STEADY).add(1)
    node.env["MULTIRAFT_HOLD_CLUSTER_VERSION"] = "6"
    node.start().wait_ready()
    saved = Location(tmp_path / "saved", tmp_path)
    write_all(node, SAVED)
    saved.run(node, "save")
    write_all(node, MISTAKE)
    words = ("rollback", "--prefix", "orders/")
    assert "orders/4" in saved.run(node, *words, "--dry-run").stdout
    assert "--live" in saved.run(node, *words, "--yes", status=4).stderr
    saved.run(node, *words, "--yes", "--live")
    assert state(node) == SAVED


def test_FullDisk_RollbackThatOnlyAddsKeys_LiftsItsFence(
    separate_cluster: Any, tmp_path: pathlib.Path
) -> None:
    node = separate_cluster(1, disk_mib=300)[0][1]
    saved = Location(tmp_path / "saved", tmp_path)
    write_all(node, SAVED)
    saved.run(node, "save")
    ctl(node, "del", "orders/3")
    leave_free(node, 20)
    eventually(lambda: node.request("PUT", "/v1/kv/probe", b"x").status == 507, "the disk is full")
    said = saved.run(node, "rollback", "--prefix", "orders/", "--yes", status=1).stderr
    assert "no_space" in said and "changed no key" in said and not fences(node), said


# In TiKV's issue 17415, a flashback tears a transaction whose locks were left in its span.
def test_BesideTransfers_NoReaderOrFeedSeesAWrongTotal(
    new_cluster: Any, tmp_path: pathlib.Path
) -> None:
    node = one_node(new_cluster)
    accounts = [f"bank/{number:04}" for number in range(3_000)]
    total = 100 * len(accounts)
    for first in range(0, len(accounts), 1_000):
        puts = [{"put": {"key": key, "value": "100"}} for key in accounts[first:first + 1_000]]
        assert node.ask("POST", "/v1/batch", {"ops": puts}).status == 200
    split(node, "bank/1", "bank/2")
    is_over = threading.Event()
    rounds = {"transfers": 0, "exports": 0, "checkpoints": 0}

    def transfer() -> bool:
        adds = [{"add": {"key": key, "by": str(amount)}}
                for key, amount in zip(random.sample(accounts, 2), (1, -1))]
        response = node.request("POST", "/v1/txn", {"then": adds})
        assert response.status in (200, 429, 503), response
        return bool(response.status == 200)

    def export() -> bool:
        done = subprocess.run([BIN / "multiraftctl", "--endpoints", node.url, "export", "bank/"],
                              capture_output=True, text=True, check=False)
        balances = [int(json.loads(line)["value"]) for line in done.stdout.splitlines()]
        assert done.returncode or sum(balances) == total
        return not done.returncode

    feed = new_consumer(node, "bank", compact=False)

    def follow() -> bool:
        feed.catch_up(node)
        assert sum(map(int, feed.keys.values())) == total
        return True

    def repeat(name: str, step: Callable[[], bool]) -> None:
        while not is_over.wait(0.005):
            rounds[name] += step()

    with Location(tmp_path / "backup", tmp_path) as location, ThreadPoolExecutor(3) as pool:
        location.follow([node])
        moment = location.next_point(node)
        clients = [pool.submit(repeat, *pair) for pair in zip(rounds, (transfer, export, follow))]
        try:
            for _ in range(3):
                before = dict(rounds)
                eventually(lambda: any(client.done() for client in clients) or (
                    rounds["transfers"] > before["transfers"] + 50
                    and all(rounds[name] > before[name] for name in rounds)), "the clients work")
                location.run(node, "rollback", "--at", moment, "--prefix", "bank/", "--yes")
        finally:
            is_over.set()
            # A feed has no checkpoint while nothing changes.
            eventually(lambda: transfer() and all(c.done() for c in clients), "the clients end")
        for client in clients:
            client.result()
    assert export()
