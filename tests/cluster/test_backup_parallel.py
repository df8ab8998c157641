"""Backups and restores that work on several ranges at once, while nodes and the command fail."""

import http.server
import json
import signal
import subprocess
import threading

import pytest
from contents import read_ranges
from harness import BIN, STEADY, eventually
from test_backup import ctl
from test_backup_faults import one_node, proxy
from test_restore_state import relay

PREFIXES = "abcdef"
KEYS = [f"{prefix}/{number}" for prefix in PREFIXES for number in range(6)]
VALUE_BYTES = 520 << 10  # Each fills one piece.


def value_of(key):
    return f"<{key}>".encode().ljust(VALUE_BYTES, b".")


def split(node, *keys):
    count = len(read_ranges(node)) + len(keys)
    assert node.ask("POST", "/v1/ranges/split", {"keys": keys}).status == 200
    eventually(lambda: len(read_ranges(node)) == count, "the new ranges")


def fill(node):
    eventually(lambda: read_ranges(node), "the first range")
    split(node, *PREFIXES[1:])
    for key in KEYS:
        assert node.ask("PUT", f"/v1/kv/{key}", value_of(key)).status == 204


def assert_has_all_keys(node):
    assert node.ask("GET", "/v1/kv?count_only=true").json()["count"] == len(KEYS)
    assert [key for key in KEYS if node.ask("GET", f"/v1/kv/{key}").body != value_of(key)] == []


def start_ctl(node, *words):
    command = [BIN / "multiraftctl", "--endpoints", node.url, "backup", *map(str, words)]
    return subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)


@pytest.fixture(scope="module")
def source(new_shared_cluster):
    node = one_node(new_shared_cluster)
    fill(node)
    node.backup = node.state_dir.parent / "backup"
    ctl(node, "backup", "save", node.backup)
    return node


def test_Save_ReadsRangesAtOnce_AndRepeatsOnlyTheOneThatFails(source, tmp_path):
    ranges = [each.id for each in read_ranges(source)]
    all_begun, asked = threading.Barrier(len(ranges)), []

    def decide(_, target):
        if "snapshot=" not in target:
            return None
        group = int(target.split("/")[3])
        asked.append(group)
        if asked.count(group) > 1:
            return None
        all_begun.wait(60)
        return (200, "application/octet-stream", b"MRMT") if group == int(ranges[2]) else None

    with proxy(source, decide) as front, start_ctl(
            front, "save", tmp_path / "b", "--parallel", len(ranges)) as command:
        progress = command.stderr.read()
    assert command.returncode == 0, progress
    assert sorted(asked) == sorted(map(int, [*ranges, ranges[2]]))
    assert "saving: 6 of 6 ranges, 18 MiB" in progress
    ctl(source, "backup", "verify", tmp_path / "b")
    assert "1 to 64" in ctl(source, "backup", "save", tmp_path / "c", "--parallel", 0, status=2)


def test_Save_WhileANodeDiesAndRangesChange_HasEachKeyOnce(new_cluster, tmp_path):
    cluster = new_cluster(flags=STEADY).start(3)
    cluster.wait_placed(3)
    node, turn, steps = cluster[1], threading.Lock(), []
    fill(node)

    def merge(start):
        def is_merged():
            left = next(each for each in read_ranges(node) if each.start == start)
            return node.request("POST", f"/v1/ranges/{left.id}/merge").status == 200

        eventually(is_merged, "a merge")

    def decide(_, target):
        with turn:
            if "snapshot=" in target:
                steps.append(target)
            if "snapshot=" in target and len(steps) == 2:
                merge(b"b")
                merge(b"e")
                assert node.ask("POST", "/v1/ranges/split", {"keys": ["c/3", "d/3"]}).status == 200
                cluster[3].kill()
                assert node.ask("PUT", "/v1/kv/f/0", b"too late").status == 204

    with proxy(node, decide) as front:
        ctl(front, "--timeout", 120, "backup", "save", tmp_path / "b", "--parallel", 2)
    files = json.loads(ctl(node, "backup", "verify", tmp_path / "b", "-o", "json"))["files"]
    assert sum(file["keys"] for file in files if file["file"].startswith("range")) == len(KEYS)
    assert {path.name for path in (tmp_path / "b").iterdir()} == {
        "MANIFEST", *(file["file"] for file in files)}
    restored = one_node(new_cluster)
    ctl(restored, "backup", "restore", tmp_path / "b", "--yes")
    assert_has_all_keys(restored)


def test_Restore_KilledWithAnEarlyPieceInFlight_ContinuesWithThatPiece(new_cluster, source):
    node, is_killed = one_node(new_cluster), threading.Event()
    held, last = b"<b/2>", f"<{KEYS[-1]}>".encode()

    def hold(_, body):
        return held in body and is_killed.wait(60) and (400, "bad_request")

    words = ("restore", source.backup, "--yes", "--parallel", 8)
    with relay([node], hold, http.server.ThreadingHTTPServer) as front:
        with start_ctl(front, *words) as command:
            eventually(lambda: any(last in body for _, body in front.pieces), "the last piece")
            command.kill()
        is_killed.set()
    assert node.request("GET", "/v1/kv/b/2").status == 503

    with relay([node]) as front:
        ctl(front, "backup", *words, "--continue")
    resent = [key for key in KEYS if any(f"<{key}>".encode() in body for _, body in front.pieces)]
    assert resent == KEYS[KEYS.index("b/2"):]
    assert_has_all_keys(node)


def test_FrozenNode_StopsNeitherARestoreNorABackup(new_cluster, source, tmp_path):
    cluster = new_cluster(flags=STEADY).start(3)
    cluster.wait_placed(3)
    with start_ctl(cluster[1], "restore", source.backup, "--yes", "--timeout", 5) as command:
        assert any(line.startswith("loading") for line in command.stderr)
        cluster[3].signal(signal.SIGSTOP)
        rest = command.stderr.read()
    assert command.returncode == 0, rest
    assert_has_all_keys(cluster[1])

    # The node is frozen again before the others can suspect it, so the command tries to use it.
    cluster[3].signal(signal.SIGCONT)
    cluster.wait_ready()
    eventually(lambda: all(each["state"] == "live"
                           for each in cluster[1].ask("GET", "/v1/nodes").json()["nodes"]), "live")
    cluster[3].signal(signal.SIGSTOP)
    ctl(cluster[1], "backup", "save", tmp_path / "b")
    cluster[3].kill()
    files = json.loads(ctl(cluster[1], "backup", "verify", tmp_path / "b", "-o", "json"))["files"]
    assert sum(file["keys"] for file in files) == len(KEYS)


def test_PieceOfManyRows_KeepsTheOneKeyThatExists(new_cluster, tmp_path):
    node = one_node(new_cluster)
    keys = [f"k{number:03}" for number in range(200)]
    puts = [{"put": {"key": key, "value": "saved"}} for key in keys]
    assert node.ask("POST", "/v1/batch", {"ops": puts}).status == 200
    ctl(node, "backup", "save", tmp_path / "b")
    for kept in (keys[0], keys[100], keys[-1]):
        assert node.ask("DELETE", "/v1/kv?prefix=k").status == 204
        assert node.ask("PUT", f"/v1/kv/{kept}", b"newer").status == 204
        ctl(node, "backup", "restore", tmp_path / "b", "--start", "k", "--again", "--merge",
            "--yes")
        items = node.ask("GET", "/v1/kv?prefix=k&limit=1000").json()["items"]
        assert {each["key"]: each["value"] for each in items} == {
            **dict.fromkeys(keys, "saved"), kept: "newer"}
