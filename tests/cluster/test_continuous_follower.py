"""A follower keeps the backup that the cluster expects, and reports what can be restored."""

import json
import pathlib
import signal
import subprocess
import threading
import time
from collections.abc import Callable
from typing import Any

import pytest
import s3_mock
from contents import get_json, group_space, read_items
from following import QUICKLY, Location, seconds_of
from harness import Node, eventually
from history import values_of
from lockers import ctl_words
from test_backup import ctl
from test_backup_faults import one_node
from test_cli_feeds import NewCluster
from test_continuous_backup import change_files, keys_of, put, restored

URL = f"s3://{s3_mock.BUCKET}/prod"


class RefusingS3(s3_mock.MockS3):
    """Refuses the requests that `refuses` selects, for as long as it is set."""

    refuses: Callable[[s3_mock.Request], bool] | None = None

    def respond_to(self, request: s3_mock.Request) -> s3_mock.Response:
        if self.refuses and self.refuses(request):
            return s3_mock.Response(404, b"404 page not found\n")
        return super().respond_to(request)


@pytest.fixture
def node(new_cluster: NewCluster) -> Node:
    started: Node = one_node(new_cluster)
    return started


def in_bucket(s3: s3_mock.MockS3, logs: pathlib.Path) -> Location:
    logs.mkdir(exist_ok=True)
    return Location(URL, logs, environment=s3.environment())


def records(node: Node) -> list[dict[str, Any]]:
    found: list[dict[str, Any]] = get_json(node, "/v1/backups")["backups"]
    return found


def stop(follower: "subprocess.Popen[bytes]") -> None:
    follower.terminate()
    assert follower.wait() == 0


def copies(node: Node, location: Location) -> dict[str, dict[str, str]]:
    return {each["part"]: each for each in location.inspect(node)["newest"]}


@pytest.mark.smoke
def test_Sigterm_SavesALastPoint_AndTheGroupsThatChanged(
        new_cluster: NewCluster, node: Node, location: Location) -> None:
    ctl(node, "group", "create", 7, 1)
    follower = location.follow([node], "--every", "1h")
    eventually(lambda: records(node) and records(node)[0].get("restore_point"), "a base")
    put(node, b"last")
    put(node, b"k", space=group_space(7))
    stop(follower)
    target = restored(new_cluster, location)
    assert keys_of(target) == keys_of(node)
    assert values_of(read_items(target, group_space(7))) == {"k": "v"}
    (record,) = records(node)
    assert record["restore_point"] == location.points(node)[-1] and not record["follower"]


def test_RestoreFlag_PointsToTheCommandForContinuousBackups(
        new_cluster: NewCluster, node: Node, location: Location, tmp_path: pathlib.Path) -> None:
    location.follow([node], *QUICKLY)
    location.next_point(node)
    target = new_cluster().add(1).start([f"-restore={tmp_path / 'backup'}"])
    assert target.wait_exit() == 3
    assert f"multiraftctl backup restore {tmp_path / 'backup'}" in target.tail()


def test_MissingMount_IsRefused_UntilTheBackupIsForgotten(
        node: Node, location: Location, tmp_path: pathlib.Path) -> None:
    follower = location.follow([node], *QUICKLY, "--max-age", "5s")
    location.next_point(node)
    (tmp_path / "backup").rename(tmp_path / "unmounted")
    assert follower.wait(60) == 4
    assert "mounted" in location.run(node, "follow", status=4).stderr
    (record,) = records(node)
    assert "holds no backup" in record["last_error"]
    ctl(node, "backup", "forget", record["name"], "--yes")
    location.follow([node])
    location.next_point(node)


def test_OneBucketName_AtTwoServices_IsTwoBackups(node: Node, tmp_path: pathlib.Path) -> None:
    with (s3_mock.MockS3() as near, s3_mock.MockS3() as far,
          in_bucket(near, tmp_path / "near") as first, in_bucket(far, tmp_path / "far") as second):
        for each in first, second:
            each.follow([node])
            each.next_point(node)
        assert len({record["location_id"] for record in records(node)}) == 2


def test_StorageThatWasNeverReached_IsKnownToHealth(node: Node, tmp_path: pathlib.Path) -> None:
    with RefusingS3() as s3, in_bucket(s3, tmp_path) as bucket:
        s3.refuses = lambda _: True
        assert bucket.follow([node]).wait(60) != 0
    assert "backup_unreachable" in node.request("GET", "/v1/health").body.decode()


def test_Outage_IsReportedAndWaitedFor_AndAStandbyReplacesAFollowerThatCannotWrite(
        node: Node, tmp_path: pathlib.Path) -> None:
    options = (*QUICKLY, "--max-age", "2s")
    with RefusingS3() as route, s3_mock.MockS3() as other_route:
        other_route.objects, other_route.lock = route.objects, route.lock
        with (in_bucket(route, tmp_path / "a") as first,
              in_bucket(other_route, tmp_path / "b") as second):
            active = first.follow([node], *options)
            first.next_point(node)
            route.refuses = lambda _: True
            put(node, b"a")
            eventually(lambda: records(node)[0].get("failing"), "the record has the error")
            route.refuses = None
            first.next_point(node)
            eventually(lambda: records(node)[0]["follower"] and not records(node)[0].get("failing"),
                       "the follower has recovered")

            second.wait_logged(second.follow([node], *options), "standing by")
            route.refuses = lambda request: request.method == "PUT"
            second.next_point(node)
            first.wait_logged(active, "standing by")
            assert second.bases(node) == 1 and len(records(node)) == 1


def test_Groups_AreSavedOnlyIfChanged_AlthoughBasesAreRefused(
        new_cluster: NewCluster, node: Node, tmp_path: pathlib.Path) -> None:
    for group in 7, 8:
        ctl(node, "group", "create", group, 1)
        put(node, b"k", b"old", space=group_space(group))
    with RefusingS3() as s3, in_bucket(s3, tmp_path) as bucket:
        follower = bucket.follow([node], *QUICKLY, "--groups-every", "1s")
        bucket.next_point(node)
        s3.refuses = lambda request: request.method == "PUT" and "/range-" in request.path
        ctl(node, "backup", "now")
        bucket.wait_logged(follower, "cannot save a base")
        put(node, b"k", b"new", space=group_space(7))
        changed = time.time()
        eventually(lambda: all(seconds_of(group["saved_at"]) > changed
                               for group in records(node)[0]["groups"]), "newer groups")
        assert "cannot save a base" in records(node)[0]["last_error"]
        assert copies(node, bucket)["group 7"]["directory"].startswith("groups/")
        assert copies(node, bucket)["group 8"]["directory"].startswith("bases/")
        target = restored(new_cluster, bucket)
        for group, value in (7, "new"), (8, "old"):
            assert values_of(read_items(target, group_space(group))) == {"k": value}


@pytest.mark.long
def test_LargeGroup_GetsItsOwnSet_AndDelaysNoSmallOne(
        new_cluster: NewCluster, node: Node, tmp_path: pathlib.Path) -> None:
    for group in 7, 8:
        ctl(node, "group", "create", group, 1)
    for number in range(70):
        put(node, b"%d" % number, bytes(1 << 20), space=group_space(8))
    with RefusingS3() as s3, in_bucket(s3, tmp_path) as bucket:
        bucket.follow([node], *QUICKLY, "--groups-every", "1s")
        bucket.next_point(node)
        arrived, released = threading.Event(), threading.Event()

        def hold_large_upload(request: s3_mock.Request) -> bool:
            if request.method == "PUT" and request.path.endswith("/group-8"):
                arrived.set()
                released.wait(120)
            return False

        def is_in_a_set(part: str) -> bool:
            return copies(node, bucket)[part]["directory"].startswith("groups/")

        s3.refuses = hold_large_upload
        put(node, b"k", space=group_space(8))
        assert arrived.wait(60)
        put(node, b"k", space=group_space(7))
        eventually(lambda: is_in_a_set("group 7"), "the small group is saved")
        assert not is_in_a_set("group 8")
        released.set()
        eventually(lambda: is_in_a_set("group 8"), "the large group is saved")
        target = restored(new_cluster, bucket)
        for group in 7, 8:
            assert target.ask("GET", f"/v1/groups/{group}/kv/k").status == 200


def test_GroupThatIsCreatedAgain_IsSavedAlthoughItsRevisionIsTheSame(
        new_cluster: NewCluster, node: Node, location: Location) -> None:
    ctl(node, "group", "create", 7, 1)
    put(node, b"k", b"old", space=group_space(7))
    follower = location.follow([node])
    eventually(lambda: records(node) and records(node)[0].get("restore_point"), "a base")
    ctl(node, "group", "delete", 7, "--yes")
    eventually(lambda: node.ask("POST", "/v1/groups", {"id": 7, "members": [1]}).status == 200,
               "the group is created again")
    put(node, b"k", b"new", space=group_space(7))
    stop(follower)
    assert values_of(read_items(restored(new_cluster, location), group_space(7))) == {"k": "new"}


@pytest.mark.parametrize("may_write", [True, False])
def test_DamageThatVerifyFinds_LeadsToOneNewBase(
        new_cluster: NewCluster, node: Node, tmp_path: pathlib.Path, may_write: bool) -> None:
    with RefusingS3() as s3, in_bucket(s3, tmp_path) as bucket:
        s3.refuses = lambda request: not may_write and request.path.endswith(".suspect")
        bucket.follow([node])
        bucket.next_point(node)
        damaged_at = bucket.next_point(node)
        with s3.lock:
            name = min(name for name in s3.objects if "/changes/" in name)
            s3.objects[name] = s3.objects[name][:-1]
        assert "new base" in bucket.run(node, "verify", status=1).stderr
        if may_write:
            bucket.run(node, "inspect", status=8)
        eventually(lambda: records(node)[0].get("oldest_point", "") > damaged_at,
                   "the record begins at a new base")
        put(node, b"a")
        bucket.next_point(node)
        assert "new base" not in bucket.run(node, "verify", status=1).stderr
        assert bucket.bases(node) == 2
        assert keys_of(restored(new_cluster, bucket)) == keys_of(node)


# Litestream restarted the interval of its snapshots with the process, and so saved none for days.
def test_Restarts_DoNotPostponeTheNextBase(node: Node, location: Location) -> None:
    def has_two_bases() -> bool:
        follower = location.follow([node], *QUICKLY, "--base-every", "3s")
        location.next_point(node)
        stop(follower)
        return location.bases(node) > 1

    eventually(has_two_bases, "a second base")


# Litestream has noticed missing segments only during a restore.
def test_MissingChangeFile_IsNoticedWithoutVerify(
        node: Node, location: Location, tmp_path: pathlib.Path) -> None:
    follower = location.follow([node], *QUICKLY, "--max-age", "5s")
    location.next_point(node)
    lost_at = location.next_point(node)
    change_files(tmp_path / "backup")[0].unlink()
    location.wait_logged(follower, "a new base is needed")
    location.next_point(node)
    eventually(lambda: records(node)[0].get("oldest_point", "") > lost_at, "a shorter period")
    oldest = records(node)[0]["oldest_point"]
    plan = location.run(node, "inspect", "--at", oldest, "-o", "json").stdout
    assert json.loads(plan)["keys"] == oldest


def test_NewGroup_IsSavedLongBeforeTheNextRound_AndNoOtherWithIt(
        new_cluster: NewCluster, node: Node, location: Location) -> None:
    ctl(node, "group", "create", 7, 1)
    location.follow([node], *QUICKLY, "--max-age", "5s")
    location.next_point(node)
    put(node, b"k", space=group_space(7))
    ctl(node, "group", "create", 8, 1)
    eventually(lambda: "group 8" in copies(node, location), "a copy of the new group")
    eventually(lambda: len(records(node)[0]["groups"]) == 3, "the record has the new group")
    assert copies(node, location)["group 7"]["directory"].startswith("bases/")
    assert not read_items(restored(new_cluster, location), group_space(8))

    former = copies(node, location)["group 8"]["directory"]
    ctl(node, "group", "delete", 8, "--yes")
    ctl(node, "group", "create", 8, 1)
    eventually(lambda: copies(node, location).get("group 8", {}).get("directory", former) != former,
               "a copy of the group that was created again")


def test_NewGroup_ThatCannotBeSaved_ShowsInHealth(node: Node, tmp_path: pathlib.Path) -> None:
    with RefusingS3() as s3, in_bucket(s3, tmp_path) as bucket:
        bucket.follow([node], *QUICKLY, "--max-age", "2s")
        bucket.next_point(node)
        s3.refuses = lambda request: request.method == "PUT" and "/group-7" in request.path
        ctl(node, "group", "create", 7, 1)
        eventually(lambda: b"cannot save group 7" in node.request("GET", "/v1/health").body,
                   "health names the group")
        s3.refuses = None
        eventually(lambda: not records(node)[0].get("failing"), "the group is saved")


def test_WrongLocations_AreExplained_AndThatOfAnotherClusterLeavesNoRecord(
        new_cluster: NewCluster, node: Node, location: Location, tmp_path: pathlib.Path) -> None:
    for verb in "inspect", "verify", "restore":
        assert "does not exist" in location.run(node, verb, status=3).stderr
    unquoted = location.run(node, "restore", "--at", *"Fri Jan 31 12:00:00 UTC 2031".split(),
                            status=2)
    assert "in quotes" in unquoted.stderr
    follower = location.follow([node])
    location.next_point(node)
    assert "already has" not in location.log_of(follower)
    other = one_node(new_cluster)
    assert "its own location" in location.run(other, "follow", status=4).stderr
    assert not records(other)

    (record,) = records(node)
    (tmp_path / "logs").mkdir()
    with Location(tmp_path / "bakup", tmp_path / "logs") as typo:
        typo.wait_logged(typo.follow([node]), f"already has the backup {record['name']}")


def test_Sigterm_SavesTheAgesForRetention(
        node: Node, location: Location, tmp_path: pathlib.Path) -> None:
    follower = location.follow([node])
    location.next_point(node)
    eventually(lambda: records(node)[0].get("restore_point"), "the base has been checked")
    stop(follower)
    assert list((tmp_path / "backup/retention").glob("ages_*"))


@pytest.mark.parametrize("end", [signal.SIGTERM,
                                 pytest.param(signal.SIGKILL, marks=pytest.mark.long)])
def test_WaitingForABase_SaysThatNoFollowerRuns(
        node: Node, location: Location, end: signal.Signals) -> None:
    follower = location.follow([node])
    eventually(lambda: records(node) and records(node)[0].get("restore_point"), "a base")
    follower.send_signal(end)
    follower.wait()
    log = location.logs / "now.log"
    with log.open("wb") as output, subprocess.Popen(
            [*ctl_words([node]), "backup", "now", "--wait"], stderr=output) as waiting:
        try:
            eventually(lambda: "backup forget" in log.read_text(), "advice for the operator", 60)
        finally:
            waiting.kill()
