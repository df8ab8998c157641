"""Backups with unavailable groups, damaged files and proxies, and what a restoration keeps."""

import contextlib
import http.server
import json
import os
import pathlib
import shutil
import stat
import threading
import time

import pytest
from harness import STEADY, eventually
from preload import preload
from test_backup import ctl
from test_histories import revision_by_clock

PROBLEM = "application/problem+json"


@contextlib.contextmanager
def proxy(node, decide):
    """In front of the node. decide(method, path) gives (status, type, body) in place of the node's
    answer, or None."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            sent = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            real = node.request(self.command, self.path, sent or None)
            passed = real.status, real.headers.get("Content-Type", ""), real.body
            status, kind, body = decide(self.command, self.path) or passed
            self.send_response_only(status)
            self.send_header("Content-Type", kind)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        do_PUT = do_POST = do_PATCH = do_DELETE = do_GET

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        server.url = f"http://127.0.0.1:{server.server_port}"
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        try:
            yield server
        finally:
            server.shutdown()


def one_node(new_cluster, security=None):
    return new_cluster(flags=STEADY, security=security).add(1).start().wait_ready()


def write(node, path):
    answer = node.ask("PUT", path, b"v")
    assert answer.status == 204, answer
    return int(answer.headers["ETag"].strip('"'))


@pytest.fixture(scope="module")
def source(new_shared_cluster):
    """A node with a rule, groups 1 and 7, and three ranges, of which the last is empty."""
    node = one_node(new_shared_cluster)
    ctl(node, "group", "create", 7, 1)
    ctl(node, "rule", "set", "default", "--voters", 1, "--delimiter", "/", "--depth", 1)
    for path in ("/v1/groups/1/kv/k", "/v1/groups/7/kv/k", "/v1/kv/a", "/v1/kv/n"):
        write(node, path)
    assert node.ask("POST", "/v1/ranges/split", {"keys": ["m", "x"]}).status == 200
    eventually(lambda: len(node.ask("GET", "/v1/ranges").json()["ranges"]) == 3, "three ranges")
    node.backup = node.state_dir.parent / "backup"
    ctl(node, "backup", "save", node.backup)
    return node


def test_Backup_CanOnlyBeReadByItsOwner(source):
    assert stat.S_IMODE(source.backup.stat().st_mode) == 0o700
    assert {stat.S_IMODE(file.stat().st_mode) for file in source.backup.iterdir()} == {0o600}


@pytest.mark.parametrize("group", [0, 7])
def test_Save_ThatIsToldOfNoSuchGroup_Fails(source, tmp_path, group):
    lagging_node = (404, PROBLEM, b'{"code":"no_such_group"}')
    for answer, status in [((404, "text/html", b"nothing"), 1), (lagging_node, 5)]:
        answers = {f"/v1/groups/{group}/backup": answer}
        with proxy(source, lambda _, path, answers=answers: answers.get(path)) as front:
            ctl(front, "backup", "save", tmp_path / "b", status=status)
        assert not (tmp_path / "b" / "MANIFEST").exists()


def test_Save_ThatFindsHealthBehindTheFirstWrite_StillHasGroupOne(source, tmp_path):
    stale = {"/v1/health": (200, "application/json", b'{"unused_without_quorum":[1]}')}
    with proxy(source, lambda _, path: stale.pop(path, None)) as front:
        ctl(front, "backup", "save", tmp_path / "b")
    assert not stale and (tmp_path / "b" / "group-1").exists()


def test_PartialBackup_IsSavedAndRestoredOnlyOnRequest(source, new_cluster, tmp_path):
    middle = source.ask("GET", "/v1/ranges").json()["ranges"][1]["id"]
    down = (504, PROBLEM, b'{"code":"outcome_unknown"}')
    answers = {f"/v1/groups/{group}/backup": down for group in (7, middle)}
    with proxy(source, lambda _, path: answers.get(path.partition("?")[0])) as front:
        assert "--partial" in ctl(front, "backup", "save", tmp_path / "b", status=5)
        ctl(front, "backup", "save", tmp_path / "b", "--partial", status=8)
    listed = json.loads(ctl(source, "backup", "inspect", tmp_path / "b", "-o", "json"))
    assert listed["missing"] == ["7", middle]
    ctl(source, "backup", "verify", tmp_path / "b", status=8)

    node = one_node(new_cluster)
    assert "--partial" in ctl(node, "backup", "restore", tmp_path / "b", "--yes", status=4)
    ctl(node, "backup", "restore", tmp_path / "b", "--yes", "--partial")
    paths = ("/v1/groups/1/kv/k", "/v1/groups/7/kv/k", "/v1/kv/a", "/v1/kv/n")
    assert [node.ask("GET", path).status for path in paths] == [200, 404, 200, 404]
    assert min(write(node, path) for path in paths) > 1 << 40


def test_DamagedBackup_ChangesNothing_AndTheFlagMayStay(source, new_cluster, tmp_path):
    damaged = shutil.copytree(source.backup, tmp_path / "damaged")
    os.truncate(damaged / "range-3", 60)
    node = one_node(new_cluster)
    assert "range-3" in ctl(node, "backup", "restore", damaged, "--yes", status=1)
    assert node.ask("GET", "/v1/groups/7").status == 404
    assert node.ask("GET", "/v1/groups/1/kv/k").status == 404

    node = new_cluster(flags=STEADY).add(1)
    for wrong in (damaged, tmp_path / "mistyped"):
        assert node.start([f"-restore={wrong}"]).wait_exit() == 3
    node.start([f"-restore={source.backup}"]).wait_ready()
    assert node.ask("DELETE", "/v1/kv/a").status == 204
    node.stop()
    node.start([f"-restore={source.backup}"]).wait_ready()
    assert [node.ask("GET", f"/v1/kv/{key}").status for key in "an"] == [404, 200]
    node.wait_logged("-restore is ignored")


def test_Restore_RepeatsCalls_SetsRulesFirst_AndNoETagComesTwice(source, new_cluster):
    paths = ("/v1/groups/7/kv/new", "/v1/kv/b", "/v1/kv/z")
    highest = max(write(source, path) for path in paths)
    changes = []

    def lose_first_answer(method, path):
        if method == "GET":
            return None
        changes.append(path)
        return (502, "text/html", b"lost") if changes.count(path) == 1 else None

    for _ in range(2):
        node = one_node(new_cluster)
        with proxy(node, lose_first_answer) as front:
            ctl(front, "backup", "restore", source.backup, "--yes")
        assert node.ask("GET", "/v1/kv/n").body == b"v"
        etags = [write(node, path) for path in paths]
        assert min(etags) > highest
        highest = max(etags)
    assert changes.index("/v1/placement/rules/default") < changes.index("/v1/ranges/split")


def test_Restore_FromAMachineWhoseClockIsBehind_RepeatsNoETag(
    source, new_cluster, tmp_path, monkeypatch
):
    first, second = one_node(new_cluster), one_node(new_cluster)
    ctl(first, "backup", "restore", source.backup, "--yes")
    issued = write(first, "/v1/kv/a")
    shifted_clock = pathlib.Path(__file__).parents[1] / "compat" / "shifted_clock.c"
    library = preload(tmp_path / "shifted_clock.so", shifted_clock.read_text())["LD_PRELOAD"]
    with monkeypatch.context() as patch:
        patch.setenv("LD_PRELOAD", library)
        patch.setenv("CLOCK_SHIFT_S", "-3600")
        ctl(second, "backup", "restore", source.backup, "--yes")
    assert write(second, "/v1/kv/a") > issued


def test_Restore_OfARestoredCluster_StaysNearTheClock(source, new_cluster, tmp_path):
    first, second = one_node(new_cluster), one_node(new_cluster)
    ctl(first, "backup", "restore", source.backup, "--yes")
    ctl(first, "backup", "save", tmp_path / "b")
    issued = write(first, "/v1/kv/a")
    ctl(second, "backup", "restore", tmp_path / "b", "--yes")
    assert issued < write(second, "/v1/kv/a") < revision_by_clock(time.time() + 36 * 60)


def test_NodeThatDoesNotRedirect_SavesAndRestoresTheGroupsOfOthers(new_cluster, tmp_path):
    flags = [*STEADY, "-redirect=false"]
    former = new_cluster(flags=flags).start(2)
    ctl(former[1], "group", "create", 7, 2)
    write(former[2], "/v1/groups/7/kv/k")
    ctl(former[1], "placement", "pause")
    ctl(former[1], "backup", "save", tmp_path / "b")
    former.kill_all()

    restored = new_cluster(flags=flags).start(2)
    ctl(restored[1], "backup", "restore", tmp_path / "b", "--yes")
    assert restored[2].ask("GET", "/v1/groups/7/kv/k").body == b"v"
    eventually(lambda: restored[1].ask("GET", "/v1/placement").json()["paused"], "the pause")
