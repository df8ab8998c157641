"""A location holds one history, its copy is another backup, and no command substitutes a point."""

import json
import pathlib
import shutil
import time
from collections.abc import Iterator
from typing import Any

import pytest
from contents import get_json
from following import QUICKLY, Location, seconds_of, time_text
from harness import Node, eventually
from test_backup import ctl
from test_backup_faults import one_node
from test_cli_feeds import NewCluster
from test_continuous_backup import keys_of, put, restored


@pytest.fixture
def node(new_cluster: NewCluster) -> Node:
    return one_node(new_cluster)


@pytest.fixture
def location(tmp_path: pathlib.Path) -> Iterator[Location]:
    with Location(tmp_path / "backup", tmp_path) as place:
        yield place


def records(node: Node) -> list[dict[str, Any]]:
    backups: list[dict[str, Any]] = get_json(node, "/v1/backups")["backups"]
    return backups


def epoch_of(node: Node) -> str:
    epoch: str = get_json(node, "/v1/cluster")["epoch"]["id"]
    return epoch


def files_in(directory: pathlib.Path) -> set[pathlib.Path]:
    return {path for path in directory.rglob("*")
            if path.is_file() and "retention" not in path.parts}


def snapshot_volume(node: Node, copy: pathlib.Path) -> None:
    node.kill()
    shutil.copytree(node.state_dir, copy)
    node.start().wait_ready()


def rewind(node: Node, copy: pathlib.Path) -> None:
    node.kill()
    shutil.rmtree(node.state_dir)
    copy.rename(node.state_dir)
    node.start().wait_ready()


@pytest.mark.smoke
def test_RewoundCluster_IsRefusedByItsRunningAgent_UntilItsEpochIsAdopted(
        new_cluster: NewCluster, node: Node, location: Location, tmp_path: pathlib.Path) -> None:
    agent = location.follow([node])
    location.next_point(node)
    snapshot_volume(node, tmp_path / "volume")
    put(node, b"discarded")
    discarded_at = location.next_point(node)
    assert epoch_of(node) == "1"
    rewind(node, tmp_path / "volume")
    files = files_in(tmp_path / "backup")
    put(node, b"new")
    assert agent.wait(60) == 4
    epoch = epoch_of(node)
    assert f"--adopt-epoch {epoch}" in location.log_of(agent) and epoch != "1"
    assert "backup_other_history" in node.request("GET", "/v1/health").body.decode()
    assert "--adopt-epoch" in location.run(node, "follow", "--adopt-epoch", "1", status=4).stderr
    assert files_in(tmp_path / "backup") == files

    location.follow([node], *QUICKLY, "--adopt-epoch", epoch)
    location.next_point(node)
    assert [(each["epoch"], each["adopted"]) for each in location.inspect(node)["epochs"]] == [
        ("1", False), (epoch, True)]
    assert keys_of(restored(new_cluster, location)) == keys_of(node)
    assert "--epoch 1 " in location.run(node, "inspect", "--at", discarded_at, status=4).stderr
    assert b"discarded" in keys_of(
        restored(new_cluster, location, "--at", discarded_at, "--epoch", "1"))


def test_Copy_CannotAdoptTheLocation_OfAnOriginalThatStillRuns(
        new_cluster: NewCluster, node: Node, location: Location, tmp_path: pathlib.Path) -> None:
    location.follow([node])
    location.next_point(node)
    snapshot_volume(node, tmp_path / "volume")
    staging = one_node(new_cluster)
    rewind(staging, tmp_path / "volume")
    began = time.time()
    eventually(lambda: seconds_of(location.next_point(node)) > began + 2, "a later point")
    refusal = location.run(staging, "follow", "--adopt-epoch", epoch_of(staging), status=4).stderr
    assert "stays with that cluster" in refusal and "--adopt-epoch" not in refusal
    location.next_point(node)
    assert keys_of(restored(new_cluster, location)) == keys_of(node)


def test_BackupsOfACopy_BelongToIt_AndNotToItsOriginal(
        new_cluster: NewCluster, node: Node, location: Location, tmp_path: pathlib.Path) -> None:
    put(node, b"orders/1", b"original")
    snapshot_volume(node, tmp_path / "volume")
    staging = one_node(new_cluster)
    rewind(staging, tmp_path / "volume")
    put(staging, b"orders/1", b"copy")
    location.follow([staging])
    moment = location.next_point(staging)
    ctl(staging, "backup", "save", tmp_path / "saved")
    put(staging, b"orders/1", b"mistake")
    words = ("backup", "rollback", "--prefix", "orders/", "--yes")
    ctl(staging, *words, tmp_path / "saved")
    (undo,) = (tmp_path / "saved/undo").iterdir()
    for source in [tmp_path / "saved"], [undo], [tmp_path / "backup", "--at", moment]:
        assert f"epoch {epoch_of(staging)}" in ctl(node, *words, *source, status=4)
        ctl(staging, *words, *source)
    assert node.ask("GET", "/v1/kv/orders/1").body == b"original"


def test_RestoreOfAnOldEpoch_LacksTheUsersThatThisEpochHasRemoved(
        new_cluster: NewCluster, node: Node, location: Location, tmp_path: pathlib.Path) -> None:
    ctl(node, "user", "set", "ada", "monitor")
    snapshot_volume(node, tmp_path / "volume")
    agent = location.follow([node])
    moment = location.next_point(node)
    ctl(node, "user", "remove", "ada")
    agent.terminate()
    assert agent.wait() == 0
    rewind(node, tmp_path / "volume")
    agent = location.follow([node], *QUICKLY, "--adopt-epoch", epoch_of(node))
    location.next_point(node)
    assert "may have returned" in location.log_of(agent)
    target = restored(new_cluster, location, "--at", moment, "--epoch", "1")
    assert get_json(target, "/v1/auth/users")["users"] == []


def test_ForgottenBackup_IsContinuedOnlyOnRequest_AndBeginsNoEpoch(
        node: Node, location: Location) -> None:
    agent = location.follow([node])
    oldest = location.next_point(node)
    agent.terminate()
    agent.wait()
    ctl(node, "backup", "forget", records(node)[0]["name"], "--yes")
    assert "--adopt-epoch 1 " in location.run(node, "follow", status=4).stderr
    location.follow([node], *QUICKLY, "--adopt-epoch", "1")
    location.next_point(node)
    assert oldest in location.points(node) and epoch_of(node) == "1"


def test_CopyOfALocation_IsABackupOfItsOwn_AndNeverVouchesForTheOriginal(
        node: Node, location: Location, tmp_path: pathlib.Path) -> None:
    agent = location.follow([node])
    location.next_point(node)
    agent.terminate()
    agent.wait()
    shutil.copytree(tmp_path / "backup", tmp_path / "offsite")
    (tmp_path / "logs").mkdir()
    location.wait_logged(location.follow([node]), "continuing after")
    with Location(tmp_path / "offsite", tmp_path / "logs") as offsite:
        assert "may be a copy" in offsite.run(node, "verify").stderr
        assert not records(node)[0].get("verified_at")
        offsite.wait_logged(offsite.follow([node]), "a backup of its own")
        offsite.next_point(node)
        location.next_point(node)
        assert len({(each["name"], each["location_id"]) for each in records(node)}) == 2
        assert epoch_of(node) == "1"


def test_MovedLocation_StaysTheSameBackup(
        node: Node, location: Location, tmp_path: pathlib.Path) -> None:
    agent = location.follow([node])
    location.next_point(node)
    agent.terminate()
    agent.wait()
    (tmp_path / "backup").rename(tmp_path / "moved")
    with Location(tmp_path / "moved", tmp_path) as moved:
        moved.follow([node])
        moved.next_point(node)
        (record,) = records(node)
        assert record["location"].endswith("moved")
        assert moved.bases(node) == 1


# pgbackrest#956: a restore silently ended long before the time that was asked for.
def test_TimeInAGap_IsShownAndRefused(node: Node, location: Location) -> None:
    agent = location.follow([node])
    location.next_point(node)
    agent.kill()
    agent.wait()
    last = location.points(node)[-1]
    killed_at = time.time()
    eventually(lambda: time.time() > killed_at + 0.3, "an interval has passed")
    put(node, b"orders/1")
    in_gap = time_text(time.time())
    location.follow([node])
    location.next_point(node)
    (gap,) = json.loads(location.run(node, "inspect", "-o", "json").stdout)["gaps"]
    assert gap["from"] == last
    refusal = location.run(node, "rollback", "--at", in_gap, "--prefix", "orders/", "--yes",
                           status=4)
    assert f"--at {last}" in refusal.stderr and f"--at {gap['until']}" in refusal.stderr
    assert b"orders/1" in keys_of(node)
    location.run(node, "inspect", "--at", last)
    eventually(lambda: records(node)[0].get("gaps") == [{"from": last, "until": gap["until"]}],
               "the record has the gap")
