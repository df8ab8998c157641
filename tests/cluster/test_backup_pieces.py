"""Backups and restores of many ranges, which several processes share and which continue."""

import http.server
import json
import threading

import pytest
from contents import SHARDED, read_items, read_ranges
from following import Location
from harness import eventually
from tcp_proxy import TcpProxy
from test_backup import ctl
from test_backup_faults import one_node, proxy
from test_backup_parallel import split, start_ctl
from test_restore_state import relay

RANGES = 48
KEYS = [f"{number:02}/{each}" for number in range(RANGES) for each in "ab"]


def put_all(node, value):
    puts = [{"put": {"key": key, "value": f"<{key}>{value}"}} for key in KEYS]
    assert node.ask("POST", "/v1/batch", {"ops": puts}).status == 200


def values(node):
    """A restore point may fall between the put and the deletion of Location.next_point()."""
    return {key: item.value for key, item in read_items(node, SHARDED).items() if key != b"tick"}


def restored_values(new_cluster, location):
    node = one_node(new_cluster)
    ctl(node, "backup", "restore", location, "--yes")
    return values(node)


def assert_has_only_listed_files(node, location):
    files = json.loads(ctl(node, "backup", "verify", location, "-o", "json"))["files"]
    assert {str(path.relative_to(location)) for path in location.rglob("*") if path.is_file()} == {
        "MANIFEST", *(file["file"] for file in files)}


class Downloads:
    """For `proxy`: notes the ranges that are read, and holds those after the first `free` ones."""

    def __init__(self, free=RANGES * 10):
        self.free, self.ranges = free, []
        self.is_holding, self.may_go_on = threading.Event(), threading.Event()

    def __call__(self, _, target):
        if "snapshot=" not in target:
            return
        self.ranges.append(target.split("/")[3])
        if len(self.ranges) > self.free:
            self.is_holding.set()
            self.may_go_on.wait(60)


def interrupt_save(node, location):
    """It has saved five pieces of four ranges each."""
    downloads = Downloads(free=20)
    with proxy(node, downloads) as front:
        with start_ctl(front, "save", location, "--parallel", 1) as command:
            assert downloads.is_holding.wait(60)
            command.kill()
        downloads.may_go_on.set()
    assert not (location / "MANIFEST").exists()


@pytest.fixture(scope="module")
def divided(new_shared_cluster):
    node = one_node(new_shared_cluster)
    eventually(lambda: read_ranges(node), "the first range")
    split(node, *(f"{number:02}" for number in range(1, RANGES)))
    return node


@pytest.fixture
def source(divided):
    for snapshot in divided.ask("GET", "/v1/snapshots").json()["snapshots"]:
        divided.ask("DELETE", f"/v1/snapshots/{snapshot['id']}")
    put_all(divided, "saved")
    return divided


@pytest.mark.smoke
def test_KilledSave_ContinuesAtItsSnapshot_WithTheMissingRanges(new_cluster, source, tmp_path):
    expected = values(source)
    interrupt_save(source, tmp_path / "b")
    put_all(source, "too late")
    downloads = Downloads()
    with proxy(source, downloads) as front:
        ctl(front, "backup", "save", tmp_path / "b", "--continue")
    assert len(downloads.ranges) == RANGES - 20
    assert_has_only_listed_files(source, tmp_path / "b")
    assert source.ask("GET", "/v1/snapshots").json()["snapshots"] == []
    assert restored_values(new_cluster, tmp_path / "b") == expected


@pytest.mark.parametrize("flags", [(), ("--continue",)], ids=["again", "expired"])
def test_KilledSave_WithoutItsSnapshot_KeepsNoneOfItsRanges(new_cluster, source, tmp_path, flags):
    interrupt_save(source, tmp_path / "b")
    if flags:
        (snapshot,) = source.ask("GET", "/v1/snapshots").json()["snapshots"]
        assert source.ask("DELETE", f"/v1/snapshots/{snapshot['id']}").status == 204
    put_all(source, "newer")
    ctl(source, "backup", "save", tmp_path / "b", *flags)
    assert_has_only_listed_files(source, tmp_path / "b")
    assert restored_values(new_cluster, tmp_path / "b") == values(source)


def test_InterruptedSave_NamesTheFlagThatContinuesIt_WhichIgnoresAStrayFile(source, tmp_path):
    downloads = Downloads(free=20)
    with proxy(source, downloads) as front:
        with start_ctl(front, "save", tmp_path / "b", "--parallel", 1) as command:
            assert downloads.is_holding.wait(60)
            command.terminate()
            assert "--continue" in command.stderr.read()
        downloads.may_go_on.set()
    (tmp_path / "b/nohup.out").touch()
    downloads = Downloads()
    with proxy(source, downloads) as front:
        ctl(front, "backup", "save", tmp_path / "b", "--continue")
    assert len(downloads.ranges) == RANGES - 20


def test_KilledSave_IsNotContinuedFromAnotherCluster(new_cluster, source, tmp_path):
    interrupt_save(source, tmp_path / "b")
    other = one_node(new_cluster)
    for flag in ("--continue", "--join"):
        with start_ctl(other, "save", tmp_path / "b", flag) as command:
            assert "another cluster" in command.stderr.read()
        assert command.returncode != 0
    ctl(source, "backup", "save", tmp_path / "b", "--continue")


def test_ReplacedSave_LeavesTheSnapshotToItsSuccessor(source, tmp_path):
    slow, later = Downloads(free=8), Downloads(free=1)
    words = ("save", tmp_path / "b", "--parallel", 1)
    with proxy(source, slow) as slow_front, proxy(source, later) as later_front:
        with start_ctl(slow_front, *words) as first:
            assert slow.is_holding.wait(60)
            second = start_ctl(later_front, *words, "--continue")
            assert later.is_holding.wait(60)
            slow.may_go_on.set()
            assert "another backup has been started" in first.stderr.read()
        later.may_go_on.set()
        output = second.communicate()[1]
    assert (first.returncode, second.returncode) == (4, 0), output
    assert_has_only_listed_files(source, tmp_path / "b")


def test_Save_IsContinuedAlthoughTheFirstRenewalFails(source, tmp_path):
    interrupt_save(source, tmp_path / "b")
    downloads = Downloads()

    def decide(method, target):
        if method not in ("GET", "DELETE") and target.startswith("/v1/snapshots/"):
            return 503, "application/problem+json", b'{"code":"no_leader"}'
        return downloads(method, target)

    with proxy(source, decide) as front:
        ctl(front, "--timeout", 1, "backup", "save", tmp_path / "b", "--continue")
    assert len(downloads.ranges) == RANGES - 20


def test_JoinedProcess_SavesTheFreePieces(new_cluster, source, tmp_path):
    downloads = Downloads(free=0)
    with proxy(source, downloads) as front, start_ctl(
            front, "save", tmp_path / "b", "--parallel", 1) as owner:
        with start_ctl(source, "save", tmp_path / "b", "--join") as helper:
            assert f"saved {RANGES - 4} ranges" in helper.stderr.read()
        downloads.may_go_on.set()
        assert owner.wait() == 0, owner.stderr.read()
    assert (helper.returncode, len(downloads.ranges)) == (0, 4)
    assert_has_only_listed_files(source, tmp_path / "b")
    assert restored_values(new_cluster, tmp_path / "b") == values(source)


def test_UnavailableRange_DelaysOnlyItsPiece(source, tmp_path):
    broken, asked = str(read_ranges(source)[1].id), set()

    def decide(_, target):
        if "snapshot=" in target:
            asked.add(target.split("/")[3])
            if target.split("/")[3] == broken and len(asked) < RANGES - 2:
                return 503, "application/problem+json", b'{"code":"no_leader"}'
        return None

    with proxy(source, decide) as front:
        ctl(front, "--timeout", 2, "backup", "save", tmp_path / "b", "--parallel", 1)
    assert_has_only_listed_files(source, tmp_path / "b")


def test_KilledAgent_IsFollowedByOneThatContinuesItsBase(new_cluster, source, tmp_path):
    downloads = Downloads(free=20)

    def hold_downloads(request):
        if request.startswith(b"GET "):
            downloads("GET", request.split()[1].decode())
        return True

    with Location(tmp_path / "b", tmp_path) as location, TcpProxy(
            source.api_port, lambda: hold_downloads) as front:
        front.url = f"http://{front.address}"
        first = location.follow([front], "--every", "100ms", "--parallel", "1")
        assert downloads.is_holding.wait(60)
        first.kill()
        downloads.may_go_on.set()
        put_all(source, "newer")
        second = location.follow([source])
        location.wait_logged(second, "continuing the base")
        location.next_point(source)
        assert location.bases(source) == 1
        location.run(source, "verify")
    assert restored_values(new_cluster, tmp_path / "b") == values(source)


def test_SharesOfARestore_SpareTheFirstOneTheirRanges(new_cluster, source, tmp_path):
    ctl(source, "backup", "save", tmp_path / "b")
    node, others_have_loaded = one_node(new_cluster), threading.Event()

    others_have_exited = threading.Event()

    def hold(path, body):
        """The first share waits at its first range, and again in the middle of the second share."""
        if not path.endswith("/load"):
            return
        if f"<{KEYS[0]}>".encode() in body:
            others_have_loaded.wait(60)
        elif others_have_loaded.is_set() and f"<{KEYS[len(KEYS) // 2]}>".encode() in body:
            others_have_exited.wait(60)

    words = ("restore", tmp_path / "b", "--yes", "--parallel", 1, "--share")
    with relay([node], hold, http.server.ThreadingHTTPServer) as front:
        shares = [start_ctl(front, *words, f"{number}/3") for number in (3, 2, 1)]
        for share in shares[:2]:
            assert any("waiting for the earlier shares" in line for line in share.stderr)
        assert node.request("GET", "/v1/kv?count_only=true").status == 503
        others_have_loaded.set()
        outputs = [share.communicate()[1] for share in shares[:2]]
        others_have_exited.set()
        outputs.append(shares[2].communicate()[1])
    assert [share.returncode for share in shares] == [0, 0, 0], outputs
    assert values(node) == values(source)
    assert sum(f"<{KEYS[-1]}>".encode() in body for _, body in front.pieces) == 1


def test_FirstShare_LoadsWhatTheOthersNeverLoad(new_cluster, source, tmp_path):
    ctl(source, "backup", "save", tmp_path / "b")
    node = one_node(new_cluster)
    for wrong in ("0/2", "3/2", "2"):
        assert "--share 2/8" in ctl(
            node, "backup", "restore", tmp_path / "b", "--share", wrong, status=2)
    ctl(node, "backup", "restore", tmp_path / "b", "--yes", "--share", "1/4")
    assert values(node) == values(source)
    # A share that starts late must not bring back what has been deleted since.
    assert node.ask("DELETE", f"/v1/kv/{KEYS[-1]}").status == 204
    ctl(node, "backup", "restore", tmp_path / "b", "--yes", "--share", "4/4")
    assert node.ask("GET", f"/v1/kv/{KEYS[-1]}").status == 404


def test_FirstShare_ChangesNothing_IfAnotherLacksAFile(new_cluster, source, tmp_path):
    files = json.loads(ctl(source, "backup", "save", tmp_path / "b", "-o", "json"))["files"]
    (tmp_path / "b" / files[-1]["file"]).unlink()
    node = one_node(new_cluster)
    with start_ctl(node, "restore", tmp_path / "b", "--yes", "--share", "1/2") as command:
        assert files[-1]["file"] in command.stderr.read()
    assert command.returncode != 0
    assert values(node) == {}
