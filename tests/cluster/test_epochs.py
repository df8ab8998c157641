"""When a cluster begins an epoch and when it must not, and the ETags of restored keys.

test_histories.py has the starts with -restored_at that are interrupted or repeated.
"""

import pathlib
import shutil
import signal
from typing import Any

import pytest
from contents import etag_of, get_json
from harness import STEADY, Node, eventually
from test_backup import ctl
from test_backup_faults import one_node
from test_histories import (
    WATCHES,
    NewCluster,
    Seen,
    new_restore_flag,
    position_of,
    put_copies_back,
    save_copies,
    start_split,
    status_of,
    write,
    write_all,
)

FIRST = {"id": "1", "parent": None, "cause": "first", "began_at": None}


def epoch_of(node: Node) -> Any:
    return get_json(node, "/v1/cluster")["epoch"]


def begin_epoch(node: Node, previous: str) -> int:
    return int(node.ask("POST", "/v1/cluster/epoch", {"previous": previous}).status)


def move_directory(node: Node, is_rename: bool = False) -> None:
    """Copies the directory of a stopped node to another path, or only renames it."""
    former = node.state_dir
    node.state_dir = former.with_name(former.name + "-moved")
    if is_rename:
        former.rename(node.state_dir)
    else:
        shutil.copytree(former, node.state_dir)


def assert_continues(node: Node, etags: list[int]) -> None:
    for before, after in zip(etags, write_all(node), strict=True):
        assert before < after < before + 100


@pytest.mark.smoke
def test_Copies_BeginAnEpochWithoutAFlag_AndAnotherOneEachTime(
    new_cluster: NewCluster, tmp_path: pathlib.Path
) -> None:
    """In pgbackrest/pgbackrest#1908, two clones of one backup chose the same timeline. In
    etcd-io/etcd#16028, watchers missed changes because revisions went back."""
    cluster = start_split(new_cluster, 3)
    save_copies(cluster, tmp_path)
    assert epoch_of(cluster[1]) == FIRST
    epochs = set()
    for is_in_place in (False, True):
        seen = Seen.after_writes(cluster[1])
        history = position_of(cluster[1], None, "")[1]
        inodes = {node: node.state_dir.with_name(f"epoch-{node.id}") for node in cluster}
        for node in cluster if is_in_place else ():
            inodes[node].hardlink_to(node.state_dir / "epoch")
        put_copies_back(cluster, tmp_path)
        for node in cluster if is_in_place else ():  # As cp writes into a file that exists.
            inodes[node].write_bytes((node.state_dir / "epoch").read_bytes())
            inodes[node].replace(node.state_dir / "epoch")
        for node in cluster:
            node.start()
        epoch = epoch_of(cluster[1].wait_ready())
        assert (epoch["parent"], epoch["cause"]) == ("1", "copy")
        seen.assert_left_behind(cluster[1])
        assert position_of(cluster[1], None, "")[1] != history
        assert all(epoch_of(node.wait_ready()) == epoch for node in cluster)
        assert epoch["id"] in str(ctl(cluster[2], "cluster", "status"))
        epochs.add(epoch["id"])
    assert len(epochs) == 2


def test_SecureCopy_SaysThatRightsMayHaveReturned(new_cluster: NewCluster) -> None:
    node = new_cluster(security="strict").start(1)[1]
    eventually(lambda: get_json(node, "/v1/auth/revocations")["nodes"], "the node reports its key")
    assert node.stop() == 0
    move_directory(node)
    node.start().wait_ready().wait_logged("after the directories were copied may have returned")


def test_MovingOneNodeAtATime_AndRenamingAll_BeginNoEpoch(new_cluster: NewCluster) -> None:
    cluster = start_split(new_cluster, 3)
    etags = write_all(cluster[1])
    history = position_of(cluster[1], None, "")[1]
    for node in cluster:
        assert node.stop() == 0
        move_directory(node)
        node.start().wait_ready().wait_logged("so no epoch begins")
    cluster.kill_all()
    for node in cluster:
        move_directory(node, is_rename=True)
        node.start()
    cluster.wait_ready()
    assert all(epoch_of(node) == FIRST for node in cluster)
    assert position_of(cluster[1], None, "")[1] == history
    assert_continues(cluster[1], etags)


def test_RestoredAt_BeginsOneEpoch_AlsoIfANodeComesLateWithAnotherTime(
    new_cluster: NewCluster,
) -> None:
    cluster = start_split(new_cluster, 3)
    cluster.kill_all()  # A snapshot of a volume keeps the identity of its files.
    flag = new_restore_flag()
    eventually(cluster[1].start([flag]).is_listening, "node 1 listens")
    for path in ("/v1/kv/a?consistency=local", "/v1/backups"):
        assert cluster[1].request("GET", path).status == 503
    cluster[1].kill()
    cluster[1].start()
    cluster[2].start([flag])
    epoch = epoch_of(cluster[1].wait_ready())
    assert (epoch["parent"], epoch["cause"]) == ("1", "copy")

    etags = write_all(cluster[2].wait_ready())
    cluster[3].start([new_restore_flag()]).wait_ready()
    assert all(epoch_of(node) == epoch for node in cluster)
    assert_continues(cluster[3], etags)


def test_Route_BeginsOneEpoch_AndRaisesRevisions_AndALaggingNodeKeepsGoodPositions(
    new_cluster: NewCluster,
) -> None:
    cluster = start_split(new_cluster, 3)
    node, lagging = cluster[1], cluster[3]
    seen = Seen.after_writes(node)
    old = [position_of(node, group, query + "&with_history=true")[0] for group, query in WATCHES]
    lagging.kill()
    assert [begin_epoch(node, previous) for previous in ("7-0", "1", "1")] == [409, 204, 204]
    assert node.ask("POST", "/v1/cluster/epoch", {}).status == 400
    assert epoch_of(node)["id"].startswith("2-")
    node.wait_logged("revisions raised")
    seen.assert_left_behind(node)
    new = [position_of(node, group, query + "&with_history=true")[0] for group, query in WATCHES]

    # Alone, the node has only the first epoch.
    for other in cluster.others(lagging):
        other.signal(signal.SIGSTOP)
    eventually(lagging.start().is_listening, "node 3 listens")
    asked = lagging.request("GET", "/v1/watch?key=a", None, {"Last-Event-ID": new[0]}, timeout=30)
    assert (asked.status, "registry" in asked.json()["detail"]) == (503, True)
    for other in cluster.others(lagging):
        other.signal(signal.SIGCONT)
    for watch, before, after in zip(WATCHES, old, new, strict=True):
        assert status_of(lagging, *watch, last_event_id=after) == 200
        assert status_of(lagging, *watch, last_event_id=before) == 410


def read_etag(node: Node, path: str = "/v1/kv/a") -> int:
    return etag_of(node.ask("GET", path))


@pytest.mark.smoke
def test_RestoredKeys_KeepTheirEtags_OnlyInAClusterThatNeverHadAKey(
    new_cluster: NewCluster, tmp_path: pathlib.Path
) -> None:
    source, unused, emptied = (new_cluster(flags=STEADY).start(1)[1] for _ in range(3))
    paths = ["/v1/kv/a", "/v1/groups/1/kv/k"]
    saved = [write(source, None, "a"), write(source, 1, "k")]
    ctl(source, "backup", "save", tmp_path / "backup")

    assert unused.stop() == 0
    ctl(unused.start().wait_ready(), "backup", "restore", tmp_path / "backup", "--yes")
    assert [read_etag(unused, path) for path in paths] == saved
    assert epoch_of(unused)["cause"] == "restore"

    # The same writes give this cluster the same ETags, with other values.
    issued = [etag_of(emptied.ask("PUT", path, b"other")) for path in paths]
    for path in paths:
        assert emptied.ask("DELETE", path).status == 204
    ctl(emptied, "backup", "restore", tmp_path / "backup", "--yes")
    for path, etag in zip(paths, issued, strict=True):
        assert read_etag(emptied, path) > max(etag, *saved)
        assert emptied.ask("PUT", path, b"stale", {"If-Match": f'"{etag}"'}).status == 412


def test_PartialRestore_RaisesEtags_SoThatAStaleReplicaRefutesNothingThatIsTrue(
    new_cluster: NewCluster, tmp_path: pathlib.Path
) -> None:
    """A replica that has a higher ETag than a comparison expects calls it false without asking."""
    node = new_cluster(flags=STEADY).start(1)[1]
    assert node.ask("POST", "/v1/groups", {"id": 7, "members": [1]}).status == 201
    saved = write(node, None, "a")
    write(node, 7, "k")
    ctl(node, "backup", "save", tmp_path / "backup")
    later = [write(node, None, "a"), write(node, 7, "k")]
    assert node.ask("DELETE", "/v1/kv/a").status == 204
    assert node.ask("DELETE", "/v1/groups/7").status == 204
    ctl(node, "backup", "restore", tmp_path / "backup", "--start=a", "--end=b", "--yes")
    ctl(node, "backup", "restore", tmp_path / "backup", "--only", 7, "--yes")
    assert read_etag(node) > later[0] and read_etag(node, "/v1/groups/7/kv/k") > later[1]
    check = {"compare": [{"key": "a", "etag": str(saved)}], "then": [{"get": {"key": "z"}}]}
    assert node.ask("POST", "/v1/txn", check).json()["succeeded"] is False
    assert epoch_of(node) == FIRST


def test_Report_OfAnotherEpochOrHead_IsRefused(new_cluster: NewCluster) -> None:
    node = one_node(new_cluster)

    def report(**checks: str) -> Any:
        return node.ask("PUT", "/v1/backups/b", {"location": "l", "checks": checks}).json()

    assert report(epoch="1", head="a", previous_head="")["head"] == "a"
    assert report(epoch="1", head="c", previous_head="b")["code"] == "wrong_head"
    assert report(epoch="2-0a1b2c3d", head="b", previous_head="a")["code"] == "wrong_epoch"
