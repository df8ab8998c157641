"""backup rollback, and its older spelling: undoing a mistake in a cluster that is in use."""

import base64
import json
import os
import shlex
import struct
import subprocess
import threading
import time

import pytest
from clock import SLOWDOWN
from contents import SHARDED, key_path, read_items
from events import Events
from following import Location, time_text
from harness import BIN, STEADY, eventually
from history import changes_by_key, split
from holding_proxy import HoldingProxy
from lockers import ctl_words
from mistakes import MISTAKE, OTHERS, SAVED, new_mistake, state, write_all  # noqa: F401
from preload import preload
from tcp_proxy import TcpProxy
from test_backup import ctl
from test_backup_faults import one_node
from test_health import SKEW_LIBRARY
from test_users import ctl as secure_ctl
from test_users import new_user


@pytest.mark.smoke
def test_Rollback_MakesThePrefixEqual_AndASecondRunChangesNothing(mistake):
    dry = mistake.roll_back("--dry-run")
    assert dry.stdout == "overwrite\torders/2\ncreate\torders/3\ndelete\torders/4\n"
    question = mistake.roll_back(status=2).stderr
    assert "create 1, overwrite 1 and delete 1" in question
    assert "Clients cannot write these keys" in question
    assert state(mistake.node) == MISTAKE | OTHERS

    with Events(mistake.node, "?prefix=orders/", group=None) as events:
        done = mistake.roll_back("--yes")
        assert "created 1, overwrote 1 and deleted 1" in done.stdout
        assert changes_by_key(events.take(3)) == {
            "orders/2": ["old"], "orders/3": ["deleted"], "orders/4": [None]}
    assert state(mistake.node) == SAVED | OTHERS
    again = json.loads(mistake.roll_back("--yes", "-o", "json").stdout)
    assert (again["created"], again["overwritten"], again["deleted"], again["kept"]) == (0, 0, 0, 3)

    # The follower has recorded both the mistake and its correction.
    mistake.moment = mistake.location.next_point(mistake.node)
    assert mistake.roll_back("--dry-run").stdout == ""
    assert not list(mistake.directory.glob("retention/hold_*"))


def test_OtherPrefix_IsFilled_ButItsOwnKeysAreNotReplacedUnasked(mistake):
    for _ in range(2):
        mistake.roll_back("--to-prefix", "old/", "--yes")
    copied = {"old/1": "kept", "old/2": "old", "old/3": "deleted"}
    assert state(mistake.node, "old/") == copied
    write_all(mistake.node, {"old/9": "unrelated"})
    assert "--keep-existing" in mistake.roll_back("--to-prefix", "old/", "--yes", status=4).stderr
    mistake.roll_back("--to-prefix", "old/", "--replace", "--yes")
    assert state(mistake.node, "old/") == copied
    mistake.roll_back("--keep-existing", "--yes")
    assert state(mistake.node, "or") == MISTAKE | OTHERS | {"orders/3": "deleted"}


def test_RestoreOfASpan_PreviewsItself_AndSaysWhatBecomesUnavailable(mistake):
    def restore(*options, status=0):
        return mistake.location.run(mistake.node, "restore", "--at", mistake.moment, "--start",
                                    "orders/", "--end", "orders0", *options, status=status)

    unavailable = 'unavailable until the restore ends: the keys from "orders/" before "orders0"'
    assert unavailable in restore(status=2).stderr
    assert "already has keys" in restore("--dry-run", status=4).stderr
    dry = restore("--merge", "--dry-run")
    assert unavailable in dry.stderr and not dry.stdout
    assert "overwrite\torders/2" in restore("--replace", "--dry-run").stdout
    last = ctl(mistake.node, "range", "list", "-o", "json")
    words = ("restore", "--only", json.loads(last)["ranges"][-1]["id"])
    assert 'from "p" on' in mistake.location.run(mistake.node, *words, status=2).stderr
    assert state(mistake.node) == MISTAKE | OTHERS
    assert not list(mistake.directory.glob("retention/hold_*"))
    restore("--replace", "--yes")
    assert state(mistake.node) == SAVED | OTHERS


def test_Times_AreThoseOfTheCluster_AndOfTheFiles(mistake, tmp_path):
    node, location = mistake.node, mistake.location
    location.followers[0].kill()
    location.followers[0].wait()
    points = location.points(node)

    def chosen(at):
        return json.loads(location.run(node, "inspect", "--at", at, "-o", "json").stdout)["keys"]

    assert chosen(next(mistake.directory.glob("bases/*"))) == points[0]
    assert chosen(max(mistake.directory.glob("changes/*/0*Z"))) == points[-1]
    (tmp_path / "skew").write_bytes(struct.pack("q", -3600))
    location.environment = {**preload(tmp_path / "skew.so", SKEW_LIBRARY),
                            "SKEW_FILE": str(tmp_path / "skew")}
    assert chosen("now") == chosen(points[-1]) == points[-1]
    assert "behind the cluster's" in mistake.roll_back("--dry-run").stderr
    assert "the oldest is" in location.run(node, "inspect", "--at", "-10m", status=3).stderr
    refusal = location.run(node, "restore", "--at", "now", "--only", 1, "--continue", status=2)
    assert "in each run" in refusal.stderr
    node.kill()
    assert "this machine's clock" in location.run(node, "inspect", "--at", "now", status=3).stderr


def test_TimeLongAfterTheLastPoint_IsRefused(mistake):
    assert "warning" not in mistake.restore("--replace", "--dry-run").stderr
    location = mistake.location
    location.followers[0].kill()
    # A time may be up to a minute ahead of the clock, which spares the test the wait.
    later = ("--at", time_text(time.time() + 50))
    for words in (("inspect",), ("restore", "--prefix", "orders/", "--replace", "--dry-run")):
        refusal = location.run(mistake.node, *words, *later, status=4).stderr
        assert "backup agent is running" in refusal


def test_ExistingKeys_AreKept_UnlessTheyAreToBeReplaced(mistake):
    refusal = mistake.restore("--yes", status=4).stderr
    assert "--merge" in refusal and "--replace" in refusal
    mistake.restore("--to-prefix", "old/", "--yes")
    assert state(mistake.node, "old/") == {"old/1": "kept", "old/2": "old", "old/3": "deleted"}
    assert state(mistake.node, "or") == MISTAKE | OTHERS
    mistake.restore("--continue", "--yes", status=4)
    mistake.restore("--merge", "--yes")
    assert state(mistake.node, "or") == MISTAKE | OTHERS | {"orders/3": "deleted"}


def test_WrongOptions_ChangeNothing(mistake):
    for options in (["--prefix", "", "--replace"], ["--replace"], ["--to-prefix", "x"],
                    ["--prefix", "o", "--to-prefix", ""], ["--prefix", "o", "--start", "a"],
                    ["--prefix", "o", "--only", "7"], ["--prefix", "o", "--group", "1"]):
        mistake.location.run(mistake.node, "restore", *options, "--yes", status=2)
    for options in (["--keep-existing", "--replace"], ["--ttl", "60"], ["--start", "a"],
                    ["--include-expired", "--ttl", "0"], ["--at", "6m"], ["--prefix", ""],
                    ["--replace"], ["--live", "--continue"], ["--no-undo", "--undo-to", "x"],
                    ["--keep-existing", "--allow-empty"], ["--undo-to", ""]):
        mistake.roll_back(*options, "--yes", status=2)
    for options in (["--at", "now"], ["--prefix", "orders/"]):
        mistake.location.run(mistake.node, "rollback", *options, "--yes", status=2)
    mistake.location.run(mistake.node, "restore", "--prefix", "odrers/", "--to-prefix", "orders/",
                         "--replace", "--yes", status=3)
    mistake.location.run(mistake.node, "restore", "--at", mistake.moment, "--prefix", "orders0",
                         "--replace", "--yes", status=3)
    assert "4 KiB" in mistake.restore("--to-prefix", "o" * 4096, "--yes", status=1).stderr
    assert state(mistake.node) == MISTAKE | OTHERS


def test_SavedBackup_WithLargeBinaryAndExpiringKeys(new_cluster, tmp_path):
    node = one_node(new_cluster)
    longest = b"k/" + b"\xff" * 4094
    writes = [(longest, os.urandom(8 << 20), ""), (b"k/ttl", b"", "?ttl=3600")]
    for key, value, query in writes:
        assert node.ask("PUT", key_path(SHARDED, key) + query, value).status == 204
    for first in range(0, 3000, 1000):
        puts = [{"put": {"key": f"k/{n}", "value": "v"}} for n in range(first, first + 1000)]
        assert node.ask("POST", "/v1/batch", {"ops": puts}).status == 200
    split(node, "k/1", "k/2")
    before = read_items(node, SHARDED)
    ctl(node, "backup", "save", tmp_path / "saved")
    ctl(node, "del", "--prefix", "k/")
    ctl(node, "backup", "restore", tmp_path / "saved", "--prefix", "k/", "--yes")
    after = read_items(node, SHARDED)
    assert {k: i.value for k, i in after.items()} == {k: i.value for k, i in before.items()}
    assert abs(after[b"k/ttl"].expires_at - before[b"k/ttl"].expires_at) < 60
    assert after[b"k/1"].expires_at is None and after[b"k/1"].etag != before[b"k/1"].etag


def test_KeyThatAClientWritesMeanwhile_IsNeverOverwrittenUnseen(new_cluster, tmp_path):
    node = one_node(new_cluster)
    puts = [{"put": {"key": f"k/{n}", "value": "saved"}} for n in range(1000)]
    assert node.ask("POST", "/v1/batch", {"ops": puts}).status == 200
    saved = Location(tmp_path / "saved", tmp_path)
    saved.run(node, "save")
    done = threading.Event()

    def keep_writing():
        while not done.is_set():
            node.ask("PUT", "/v1/kv/k/999", b"live")

    writer = threading.Thread(target=keep_writing)
    writer.start()
    try:
        for _ in range(50):
            ctl(node, "del", "--prefix", "k/")
            result = saved.run(node, "rollback", "--prefix", "k/", "--live", "--yes", status=None)
            if result.returncode:
                break
    finally:
        done.set()
        writer.join()
    assert result.returncode == 8 and "1 of these keys" in result.stderr, result
    assert state(node, "k/") == {f"k/{n}": "saved" for n in range(999)} | {"k/999": "live"}


def test_InterruptedLiveRollback_IsCompletedByASecondRun(mistake):
    node = mistake.node
    saved = {f"orders/n{n:04}": "v" for n in range(1000)}
    puts = [{"put": {"key": key, "value": value}} for key, value in saved.items()]
    assert node.ask("POST", "/v1/batch", {"ops": puts}).status == 200
    mistake.moment = mistake.location.next_point(node)
    ctl(node, "del", "--prefix", "orders/")
    # This key is in one of the last transactions.
    with HoldingProxy(node.api_port, base64.b64encode(b"orders/n0900"), freezes=True) as proxy:
        words = ("backup", "rollback", mistake.directory, "--at", mistake.moment, "--prefix",
                 "orders/", "--live", "--yes")
        with subprocess.Popen([BIN / "multiraftctl", "--endpoints", proxy.address, *words]) as run:
            try:
                eventually(proxy.is_holding.is_set, "the rollback has begun")
            finally:
                run.terminate()
    written = state(node, "orders/")
    assert 0 < len(written) < len(saved)
    assert list(mistake.directory.glob("retention/hold_*"))
    rest = json.loads(mistake.roll_back("--yes", "-o", "json").stdout)
    assert rest["kept"] == len(written)
    assert state(node, "orders/") == MISTAKE | saved


def test_LocksAndRenewedSessions_StayAndExpiredKeysComeBackOnRequest(new_cluster, tmp_path):
    node = one_node(new_cluster)
    saved = Location(tmp_path / "saved", tmp_path)

    def hold(key):
        return subprocess.Popen([*ctl_words([node]), "lock", key, "--", "cat"],
                                stdin=subprocess.PIPE)

    def roll_back(target, *options):
        return saved.run(target, "rollback", "--prefix", "k/", "--yes", *options)

    with hold("k/handed-over"), hold("k/released"):
        eventually(lambda: len(state(node, "k/")) == 2, "the locks are taken")
        for key in ("coupon", "session"):
            ctl(node, "put", f"k/{key}", "v", "--ttl", 3 * SLOWDOWN)
        saved.run(node, "save")
    ctl(node, "put", "k/session", "v", "--ttl", 600)
    with hold("k/handed-over") as successor, hold("k/new") as newcomer:
        eventually(lambda: state(node, "k/").keys() == {"k/handed-over", "k/new", "k/session"},
                   "the locks are taken, and the coupon has expired")
        before = state(node, "k/")
        done = roll_back(node)
        assert "3 locks are left alone" in done.stdout and "--include-expired" in done.stderr
        assert state(node, "k/") == before
        for _ in range(2):
            roll_back(node, "--include-expired", "--ttl", "1h")
        assert state(node, "k/") == before | {"k/coupon": "v"}
        assert read_items(node, SHARDED)[b"k/coupon"].expires_at
    assert (successor.returncode, newcomer.returncode) == (0, 0)

    target = one_node(new_cluster)
    eventually(lambda: "2 keys of the backup have expired"
               in saved.run(target, "restore", "--dry-run").stderr, "the session has expired too")
    said = saved.run(target, "restore", "--yes").stderr
    assert "2 keys of the backup have expired" in said
    printed = said.split("credentials: multiraftctl ")[1].splitlines()[0]
    revival = shlex.split(printed.removesuffix(" --ttl DURATION"))
    assert "--no-ttl" in ctl(target, *revival, "--yes", status=2)
    spelled = ("restore", "--prefix", "k/", "--merge", "--include-expired", "--yes")
    assert "--no-ttl" in saved.run(target, *spelled, status=2).stderr
    saved.run(target, *spelled, "--ttl", "1h", "--dry-run")
    ctl(target, *revival, "--no-ttl", "--yes")
    assert read_items(target, SHARDED)[b"k/coupon"].expires_at is None


def test_Writer_RollsBackItsOwnPrefix_OnASecureCluster(new_cluster, tmp_path):
    cluster = new_cluster(flags=STEADY, security="strict").start(1)
    node = cluster[1]
    write_all(node, SAVED | {"other/1": "old"})
    secure_ctl(cluster, "backup", "save", tmp_path / "saved")
    assert node.ask("DELETE", "/v1/kv/orders/3").status == 204
    write_all(node, MISTAKE | {"other/1": "new"})
    user = new_user(cluster, "shop", [{"role": "writer", "group": "sharded", "prefix": "orders/"}])
    token = user["Authorization"].removeprefix("Bearer ")
    words = ("backup", "rollback", tmp_path / "saved", "--yes", "--prefix")
    assert "role writer" in secure_ctl(cluster, *words, "other/", token=token, status=7)
    secure_ctl(cluster, *words, "orders/", token=token)
    assert state(node) == SAVED | {"other/1": "new"}

    options = ("--security-dir", cluster.security.path)
    with Location(tmp_path / "backup", tmp_path, options) as location:
        location.follow([node])
        moment = location.next_point(node)
    write_all(node, MISTAKE)
    secure_ctl(cluster, "backup", "rollback", tmp_path / "backup", "--at", moment, "--prefix",
               "orders/", "--yes", token=token)
    assert state(node) == SAVED | {"other/1": "new"}


def test_SaveAndRestore_RefuseTheGroup(new_cluster, tmp_path):
    node = one_node(new_cluster)
    saved = Location(tmp_path / "saved", tmp_path, ("--group", 1))
    for verb in "save", "restore":
        assert "--group" in saved.run(node, verb, status=2).stderr


def test_KeyThatTheClusterRemovesDuringTheRollback_StillComesBack(new_cluster, tmp_path):
    node = one_node(new_cluster)
    ctl(node, "put", "k/coupon", "v", "--ttl", SLOWDOWN)
    ctl(node, "backup", "save", tmp_path / "saved")
    eventually(lambda: not state(node, "k/"), "the coupon has expired")
    target = one_node(new_cluster)
    ctl(target, "backup", "restore", tmp_path / "saved", "--yes")

    def passes(piece):
        if b"POST /v1/txn" in piece:
            eventually(lambda: not state(target, "k/"), "the loaded coupon is removed")
        return True

    with TcpProxy(target.api_port, lambda: passes) as proxy:
        words = ("backup", "rollback", tmp_path / "saved", "--prefix", "k/", "--keep-existing",
                 "--include-expired", "--no-ttl", "--live", "--yes")
        subprocess.run([BIN / "multiraftctl", "--endpoints", proxy.address, *words], check=True)
    assert read_items(target, SHARDED)[b"k/coupon"].expires_at is None
