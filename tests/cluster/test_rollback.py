"""backup restore --prefix: undoing a mistake in a cluster that is in use."""

import json
import os
import threading
import time

import pytest
from contents import SHARDED, key_path, read_items
from events import Events
from following import Location, time_text
from history import changes_by_key, split, values_of
from test_backup import ctl
from test_backup_faults import one_node

SAVED = {"orders/1": "kept", "orders/2": "old", "orders/3": "deleted"}
MISTAKE = {"orders/1": "kept", "orders/2": "wrong", "orders/4": "added"}
OTHERS = {"orders": "new", "orders0": "new"}


def write_all(node, values):
    for key, value in values.items():
        assert node.ask("PUT", key_path(SHARDED, key.encode()), value.encode()).status == 204


def state(node, prefix="o"):
    return values_of(read_items(node, SHARDED, prefix=prefix))


class Mistake:
    """A followed node whose orders were SAVED at one moment, and are MISTAKE now."""

    def __init__(self, node, location):
        self.node, self.location = node, location
        write_all(node, SAVED | {"orders": "old"})
        split(node, "orders/2", "p")
        location.follow([node])
        self.moment = location.next_point(node)
        assert node.ask("DELETE", "/v1/kv/orders/3").status == 204
        write_all(node, MISTAKE | OTHERS)
        location.next_point(node)

    def restore(self, *options, status=0):
        return self.location.run(self.node, "restore", "--at", self.moment, "--prefix", "orders/",
                                 *options, status=status)


@pytest.fixture
def mistake(new_cluster, tmp_path):
    with Location(tmp_path / "backup", tmp_path) as location:
        yield Mistake(one_node(new_cluster), location)


@pytest.mark.smoke
def test_Replace_MakesThePrefixEqual_AndWatchesSeeEachChange(mistake):
    dry = mistake.restore("--replace", "--dry-run")
    assert dry.stdout == "overwrite\torders/2\ncreate\torders/3\ndelete\torders/4\n"
    assert "create 1, overwrite 1 and delete 1" in mistake.restore("--replace", status=2).stderr
    assert state(mistake.node) == MISTAKE | OTHERS

    with Events(mistake.node, "?prefix=orders/", group=None) as events:
        done = mistake.restore("--replace", "--yes")
        assert "created 1, overwrote 1 and deleted 1" in done.stdout
        assert changes_by_key(events.take(3)) == {
            "orders/2": ["old"], "orders/3": ["deleted"], "orders/4": [None]}
    assert state(mistake.node) == SAVED | OTHERS
    again = json.loads(mistake.restore("--replace", "--yes", "-o", "json").stdout)
    assert (again["created"], again["overwritten"], again["deleted"], again["kept"]) == (0, 0, 0, 3)

    # The follower has recorded both the mistake and its correction.
    mistake.moment = mistake.location.next_point(mistake.node)
    assert mistake.restore("--replace", "--dry-run").stdout == ""


def test_TimeLongAfterTheLastPoint_GetsAWarning(mistake):
    assert "warning" not in mistake.restore("--replace", "--dry-run").stderr
    location = mistake.location
    location.followers[0].kill()
    # A time may be up to a minute ahead of the clock, which spares the test the wait.
    later = ("--at", time_text(time.time() + 50))
    for words in (("inspect",), ("restore", "--prefix", "orders/", "--replace", "--dry-run")):
        assert "follower is running" in location.run(mistake.node, *words, *later).stderr


def test_ExistingKeys_AreKept_UnlessTheyAreToBeReplaced(mistake):
    refusal = mistake.restore("--yes", status=4).stderr
    assert "--continue" in refusal and "--replace" in refusal
    mistake.restore("--to-prefix", "old/", "--yes")
    assert state(mistake.node, "old/") == {"old/1": "kept", "old/2": "old", "old/3": "deleted"}
    assert state(mistake.node, "or") == MISTAKE | OTHERS
    mistake.restore("--continue", "--yes")
    assert state(mistake.node, "or") == MISTAKE | OTHERS | {"orders/3": "deleted"}


def test_WrongOptions_ChangeNothing(mistake):
    for options in (["--prefix", "", "--replace"], ["--replace"], ["--to-prefix", "x"],
                    ["--prefix", "o", "--to-prefix", ""], ["--prefix", "o", "--start", "a"],
                    ["--prefix", "o", "--only", "7"], ["--prefix", "o", "--group", "1"]):
        mistake.location.run(mistake.node, "restore", *options, "--yes", status=2)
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
            result = saved.run(node, "restore", "--prefix", "k/", "--replace", "--yes", status=None)
            if result.returncode:
                break
    finally:
        done.set()
        writer.join()
    assert result.returncode == 8 and "1 of these keys" in result.stderr, result
    assert state(node, "k/") == {f"k/{n}": "saved" for n in range(999)} | {"k/999": "live"}
