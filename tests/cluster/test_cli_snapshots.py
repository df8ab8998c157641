"""Scans, exports and backups at a snapshot, through multiraftctl."""

import contextlib
import json
import pathlib
import signal
import subprocess
import threading
import urllib.parse
from collections.abc import Callable, Iterator
from typing import Any

import pytest
from bank import ACCOUNTS, TOTAL, Bank, balance_of, total_at
from harness import STEADY, Cluster, Node, eventually
from lockers import DEFAULT_SIGNALS, ctl_words
from test_backup import ctl
from test_backup_faults import one_node, proxy
from test_ranges import ranges_of

NewCluster = Callable[..., Cluster]
Substitute = tuple[int, str, bytes] | None
KEYS = ["k/1", "k/2", "k/3"]


@pytest.fixture(scope="module")
def node(new_shared_cluster: NewCluster) -> Node:
    """Each of KEYS is in its own range, and so on its own page."""
    started: Node = one_node(new_shared_cluster)
    assert started.ask("POST", "/v1/ranges/split", {"keys": KEYS[1:]}).status == 200
    return started


def write_all(node: Node, value: str) -> None:
    for key in KEYS:
        assert node.ask("PUT", f"/v1/kv/{key}", value.encode()).status == 204


def run(endpoints: list[Any], *words: object) -> subprocess.CompletedProcess[str]:
    command = [*ctl_words(endpoints), "--timeout", "60", *map(str, words)]
    return subprocess.run(command, capture_output=True, text=True, check=False)


def values_in(export: str) -> list[str]:
    return [json.loads(line)["value"] for line in export.splitlines()]


def snapshot_in(target: str) -> str | None:
    return dict(urllib.parse.parse_qsl(urllib.parse.urlsplit(target).query)).get("snapshot")


def is_gone(node: Node, snapshot: str) -> bool:
    return bool(node.ask("GET", f"/v1/kv?snapshot={snapshot}").status == 410)


@contextlib.contextmanager
def between_reads(node: Node, action: Callable[[str], None]) -> Iterator[Any]:
    """A proxy that calls action(snapshot) before it passes on each response from a snapshot."""

    def decide(_: str, target: str) -> None:
        if snapshot := snapshot_in(target):
            front.snapshots.append(snapshot)
            action(snapshot)

    with proxy(node, decide) as front:
        front.snapshots = []
        yield front


@pytest.mark.smoke
def test_ScanAndExport_SeeOneInstant_AndReleaseTheirSnapshot(node: Node) -> None:
    for words, expected in [
        (["scan", "k/", "--snapshot"], "".join(f"{key}\told\n" for key in KEYS)),
        (["scan", "--start", "k/2", "--snapshot", "--count"], "2\n"),
        (["export", "k/"], "".join(f'{{"key":"{key}","value":"old"}}\n' for key in KEYS)),
    ]:
        write_all(node, "old")
        with between_reads(node, lambda _: write_all(node, "new")) as front:
            done = run([front], *words)
        assert (done.returncode, done.stdout, done.stderr) == (0, expected, "")
        assert is_gone(node, front.snapshots[0])


def test_Script_ReadsAtItsOwnSnapshot(node: Node) -> None:
    write_all(node, "old")
    snapshot = ctl(node, "snapshot", "create", "k/", "--ttl", "10m").strip()
    at = ("--snapshot-id", snapshot)
    write_all(node, "new")
    ctl(node, "snapshot", "renew", snapshot)
    assert ctl(node, "get", "k/2", *at) == "old"
    assert ctl(node, "scan", "--count", *at) == "3\n"
    assert ctl(node, "scan", "k/3", *at) == "k/3\told\n"
    assert values_in(ctl(node, "export", *at)) == ["old"] * 3
    assert values_in(ctl(node, "export", "k/", "--no-snapshot")) == ["new"] * 3
    assert "its span" in ctl(node, "get", "other", *at, status=2)
    assert "--group" in ctl(node, "-g", 1, "scan", "--snapshot", status=2)
    ctl(node, "snapshot", "release", snapshot)
    assert "snapshot_expired" in ctl(node, "get", "k/2", *at, status=1)
    assert "snapshot_expired" in ctl(node, "snapshot", "renew", snapshot, status=1)


def test_Export_WhoseSnapshotEnds_SaysSo_AndIsContinuedOnlyWithoutOne(
        node: Node, tmp_path: pathlib.Path) -> None:
    write_all(node, "old")
    words = ["export", "k/", "--file", tmp_path / "rows"]

    def release_after_two_pages(snapshot: str) -> None:
        if len(front.snapshots) == 2:
            ctl(node, "snapshot", "release", snapshot)

    with between_reads(node, release_after_two_pages) as front:
        failed = run([front], *words)
    assert failed.returncode == 1 and "the snapshot has ended" in failed.stderr
    write_all(node, "new")
    assert "another instant" in ctl(node, *words, "--continue", status=2)
    ctl(node, *words, "--continue", "--no-snapshot")
    assert values_in((tmp_path / "rows").read_text()) == ["old", "new", "new"]


def test_Export_IsContinuedAtItsOwnSnapshot(node: Node, tmp_path: pathlib.Path) -> None:
    write_all(node, "old")
    first = ctl(node, "snapshot", "create", "k/").strip()
    words = ["export", "k/", "--file", tmp_path / "rows", "--continue", "--snapshot-id"]
    pages = []

    def refuse_later_pages(_: str, path: str) -> tuple[int, str, bytes] | None:
        pages.extend([path] if "snapshot=" in path else [])
        return (400, "text/plain", b"") if len(pages) > 2 else None

    with proxy(node, refuse_later_pages) as front:
        assert run([front], *words, first).returncode != 0
    write_all(node, "new")
    second = ctl(node, "snapshot", "create", "k/").strip()
    assert "another instant" in ctl(node, *words, second, status=2)
    ctl(node, *words, first)
    assert values_in((tmp_path / "rows").read_text()) == ["old"] * 3
    for snapshot in first, second:
        ctl(node, "snapshot", "release", snapshot)


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM, signal.SIGPIPE])
def test_InterruptedCommand_ReleasesItsSnapshot(
        node: Node, tmp_path: pathlib.Path, number: int) -> None:
    write_all(node, "old")
    is_pipe = number == signal.SIGPIPE
    words = ["export"] if is_pipe else ["backup", "save", str(tmp_path / "backup")]
    interrupted = threading.Event()

    def wait(_: str) -> None:
        interrupted.wait()

    with between_reads(node, wait) as front:
        command = [*DEFAULT_SIGNALS, *ctl_words([front]), *words]
        with subprocess.Popen(command, stdout=subprocess.PIPE) as process:
            try:
                eventually(lambda: front.snapshots, "a read at a snapshot")
                assert process.stdout
                process.stdout.close()
                if is_pipe:
                    interrupted.set()
                else:
                    process.send_signal(number)
                assert process.wait() == (1 if is_pipe else -number)
            finally:
                interrupted.set()
    eventually(lambda: is_gone(node, front.snapshots[0]), "the release")


def test_Backup_HasNothingOfPins_AndNamesWhatIsWrong(node: Node) -> None:
    write_all(node, "overwritten")
    snapshot, narrow = (ctl(node, "snapshot", "create", *keys).strip() for keys in ([], ["k/2"]))
    write_all(node, "current")
    path = f"/v1/groups/{ranges_of(node)[0]['id']}/backup"
    for query, present, absent in (("", b"current", b"overwritten"),
                                   (f"?snapshot={snapshot}", b"overwritten", b"current")):
        body = node.ask("GET", path + query).body
        assert present in body and absent not in body
        # After the header, the frame of a piece and its begin item comes the kind of a range.
        assert body[52 + 8 + 23] == 1
    assert node.ask("GET", f"{path}?snapshot={narrow}").status == 400
    assert node.ask("GET", f"/v1/groups/1/backup?snapshot={snapshot}").status == 400
    for each in (snapshot, narrow):
        ctl(node, "snapshot", "release", each)
    assert node.ask("GET", f"{path}?snapshot={snapshot}").status == 410


def test_Backup_WhoseRangesChange_IsOneInstant(
        new_cluster: NewCluster, tmp_path: pathlib.Path) -> None:
    node = one_node(new_cluster)
    ctl(node, "range", "split", "k/2")
    ctl(node, "put", "lease", "v", "--ttl", "1h")
    write_all(node, "old")

    def change(snapshot: str) -> None:
        step = len(front.snapshots)
        if step == 1:
            ctl(node, "snapshot", "release", snapshot)
        elif step == 3:
            write_all(node, "new")
            ctl(node, "range", "split", "k/3")
            merge = f"/v1/ranges/{ranges_of(node)[0]['id']}/merge"
            eventually(lambda: node.request("POST", merge).status == 200, "a merge")

    with between_reads(node, change) as front:
        ctl(front, "--timeout", 120, "backup", "save", tmp_path / "backup", "--parallel", 1)
    assert len(set(front.snapshots)) == 2 and is_gone(node, front.snapshots[-1])
    restored = one_node(new_cluster)
    ctl(restored, "backup", "restore", tmp_path / "backup", "--yes")
    assert values_in(ctl(restored, "export", "k/")) == ["old"] * 3
    assert ctl(restored, "export", "lease") == ctl(node, "export", "lease")


def run_while_killing(cluster: Cluster, bank: Bank, victim: Node, *words: object) -> str:
    """Money moves between all reads of the command, and the victim dies at the second one."""
    snapshots: list[str] = []

    def decider(node: Node) -> Callable[[str, str], Substitute]:
        def decide(_: str, target: str) -> Substitute:
            if snapshot := snapshot_in(target):
                snapshots.append(snapshot)
                if len(snapshots) == 2:
                    victim.kill()
                bank.wait_transfers(3)
            return None if node.is_alive() else (502, "text/plain", b"")
        return decide

    with contextlib.ExitStack() as stack:
        done = run([stack.enter_context(proxy(node, decider(node))) for node in cluster], *words)
    assert done.returncode == 0, done
    assert len(set(snapshots)) == 1 and not victim.is_alive()
    victim.start().wait_ready()
    return done.stdout


@pytest.mark.long
def test_ExportAndBackup_HaveTheExactTotal_WhileEachNodeIsKilled(
        new_cluster: NewCluster, tmp_path: pathlib.Path) -> None:
    cluster = new_cluster().start(3)
    bank = Bank(list(cluster), clients=2, pause_s=0.02)
    try:
        bank.open()
        for victim in cluster:
            values = values_in(run_while_killing(cluster, bank, victim, "export", "bank/"))
            assert (len(values), sum(map(balance_of, values))) == (len(ACCOUNTS), TOTAL)
            run_while_killing(cluster, bank, victim, "backup", "save", tmp_path / str(victim.id))
        bank.close()
    finally:
        bank.stop()
    for victim in cluster:
        restored = new_cluster(flags=STEADY).start(1)[1]
        ctl(restored, "backup", "restore", tmp_path / str(victim.id), "--yes")
        assert total_at(restored) == TOTAL
        restored.kill()


def test_IdAfterTheWrongFlag_IsNotTakenForAPrefix(node: Node) -> None:
    snapshot = node.ask("POST", "/v1/snapshots", {"prefix": "k/"}).json()["id"]
    mistaken = run([node], "scan", "--snapshot", snapshot)
    assert (mistaken.returncode, mistaken.stdout) == (2, "")
    assert "--snapshot-id" in mistaken.stderr
    assert run([node], "scan", "--snapshot", "A" * len(snapshot)).returncode == 0
    assert node.ask("DELETE", f"/v1/snapshots/{snapshot}").status == 204


def test_PositionOfOtherKeys_NamesItsFile(node: Node, tmp_path: pathlib.Path) -> None:
    assert node.ask("PUT", "/v1/feeds/other", {"prefix": "other/"}).status == 200
    file = tmp_path / "position"
    snapshot = node.ask("POST", "/v1/snapshots", {"prefix": "k/", "ttl": 1}).json()
    file.write_text(snapshot["position"])
    refused = run([node], "feed", "read", "other", "--position-file", file)
    assert refused.returncode == 2
    assert f"{file} does not contain a position of this feed" in refused.stderr
    assert node.ask("DELETE", "/v1/feeds/other").status == 204
