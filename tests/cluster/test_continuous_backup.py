"""backup follow, and restores into a new cluster. src/backup/agent tests chains and retention."""

import json
import os
import shutil
import signal
import time

import pytest
from contents import SHARDED, get_json, group_space, key_path, read_items
from following import SHORT, Location, seconds_of, time_text
from harness import eventually
from history import merge, split, start_with_outsider, values_of
from test_backup import ctl
from test_backup_faults import one_node
from test_restore_state import relay


@pytest.fixture
def node(new_cluster):
    return one_node(new_cluster)


@pytest.fixture
def directory(tmp_path):
    return tmp_path / "backup"


@pytest.fixture
def location(directory, tmp_path):
    with Location(directory, tmp_path) as made:
        yield made


def put(node, key, value=b"v", query="", space=SHARDED):
    assert node.ask("PUT", key_path(space, key) + query, value).status == 204


def keys_of(node):
    items = read_items(node, SHARDED)
    items.pop(b"tick", None)
    return items


def restored(new_cluster, location, *options):
    target = one_node(new_cluster)
    location.run(target, "restore", "--yes", *options)
    return target


def change_files(directory):
    return sorted(directory.glob("changes/*/0*"))


@pytest.mark.smoke
def test_Restore_ReturnsToTheChosenMoment_WithEtagsAndExpiry(new_cluster, node, location):
    put(node, b"in the base")
    put(node, b"deleted")
    location.follow([node])
    location.next_point(node)
    split(node, "m")
    put(node, b"z\xff\x00", bytes(range(256)), "?ttl=3600")
    put(node, b"empty", b"")
    assert node.ask("DELETE", "/v1/kv/deleted").status == 204
    moment, before = location.next_point(node), keys_of(node)
    assert node.ask("DELETE", "/v1/kv?prefix=z").status in (200, 204)
    put(node, b"later")
    location.next_point(node)

    target = restored(new_cluster, location, "--at", moment)
    assert keys_of(target) == before
    put(target, b"new")
    assert keys_of(target)[b"new"].etag > max(item.etag for item in keys_of(node).values())
    assert keys_of(restored(new_cluster, location)) == keys_of(node)
    location.run(node, "verify")
    (record,) = get_json(node, "/v1/backups")["backups"]
    eventually(lambda: get_json(node, f"/v1/backups/{record['name']}").get("restore_point", "")
               >= moment, "the cluster knows the restore point")


def test_GroupsAndUsers_ReturnToTheirOwnTime_WhichIsStated(new_cluster, node, location):
    ctl(node, "group", "create", 7, 1)
    put(node, b"k", b"old", space=group_space(7))
    location.follow([node], "--every", "100ms", "--groups-every", "1s")
    early = location.next_point(node)
    put(node, b"k", b"new", space=group_space(7))
    ctl(node, "user", "set", "ada", "monitor")
    changed = time.time()

    def has_newer_groups():
        plan = location.run(node, "inspect", "--at", time_text(time.time()), "-o", "json")
        return seconds_of(json.loads(plan.stdout)["groups_from"]) > changed

    eventually(has_newer_groups, "the groups are saved again", interval_s=0.2)
    for options, value, has_user in (("--at", early), "old", False), ((), "new", True):
        target = one_node(new_cluster)
        said = location.run(target, "restore", "--add-users", "--yes", *options).stderr
        assert "keys are restored as they were at" in said and "as they were between" in said
        assert values_of(read_items(target, group_space(7))) == {"k": value}
        assert ("ada" in ctl(target, "user", "list")) == has_user


def test_InterruptedRestore_ContinuesWithItsOwnFiles_AlthoughTheFollowerWentOn(
        new_cluster, node, location, directory):
    split(node, "b", "c", "d")
    for key in b"a", b"b", b"c", b"d":
        put(node, key, b"<%s>" % key)
    follower = location.follow([node])
    location.next_point(node)
    follower.terminate()
    # The second base has all keys in a file whose number the interrupted restore has passed.
    for boundary in "dcb":
        merge(node, boundary)
    follower = location.follow([node], "--every", "100ms", "--base-every", "1s")
    eventually(lambda: location.next_point(node) and len(location.inspect(node)["archives"]) > 1,
               "a second base")
    location.next_point(node)
    follower.terminate()
    follower.wait()
    first, *later = sorted(directory.glob("bases/*/MANIFEST"))
    unfinished = {path: path.read_bytes() for path in later}
    for path in later:
        path.unlink()
    expected, target = keys_of(node), one_node(new_cluster)
    with relay([target], lambda _, body: b"<d>" in body and (400, "bad_request")) as front:
        location.run(front, "restore", "--yes", "--parallel", 1, status=1)

    for path, manifest in unfinished.items():
        path.write_bytes(manifest)
    follower = location.follow([node])
    put(node, b"later")
    location.next_point(node)
    follower.terminate()
    follower.wait()
    moment = get_json(target, "/v1/restores")["restores"][0]["taken"]
    hidden = first.rename(directory / "hidden")
    location.run(target, "restore", "--yes", "--continue", "--at", moment, status=4)
    hidden.rename(first)
    location.run(target, "restore", "--yes", "--continue")
    assert keys_of(target) == expected


def test_FinishedRestore_IsNotRepeatedWithANewerPoint(new_cluster, node, location):
    ctl(node, "group", "create", 7, 1)
    put(node, b"a")
    put(node, b"a", space=group_space(7))
    location.follow([node])
    location.next_point(node)
    target = restored(new_cluster, location, "--continue")
    location.run(node, "restore", "--only", 7, "--continue", "--merge", "--yes")
    assert target.ask("DELETE", "/v1/kv/a").status == 204
    assert node.ask("DELETE", "/v1/groups/7/kv/a").status == 204
    put(node, b"b")
    newer = location.next_point(node)
    assert "already finished" in location.run(target, "restore", "--continue", "--yes").stderr
    location.run(target, "restore", "--continue", "--yes", "--at", newer, status=4)
    location.run(node, "restore", "--only", 7, "--continue", "--yes", status=4)
    assert not keys_of(target) and not read_items(node, group_space(7))

    location.run(node, "restore", "--only", 7, "--dry-run")
    location.run(node, "restore", "--only", 99, "--dry-run", status=3)
    location.run(node, "restore", "--dry-run", status=4)
    assert not read_items(node, group_space(7))
    location.run(target, "restore", "--again", "--merge", "--yes")
    assert keys_of(target).keys() == {b"a"}


def test_WipedLocation_GetsANewBase(new_cluster, node, location, directory):
    put(node, b"a")
    follower = location.follow([node], "--every", "100ms", "--max-age", "5s")
    location.next_point(node)
    location.wait_logged(follower, "saved the base")
    shutil.rmtree(directory / "bases")
    assert "MANIFEST is missing" in location.run(node, "verify", status=1).stderr
    location.next_point(node)
    assert keys_of(restored(new_cluster, location)) == keys_of(node)


@pytest.mark.long
def test_GroupThatIsDown_LeavesTheKeysProtected_AndIsSavedLater(new_cluster, location):
    cluster = start_with_outsider(new_cluster(), [])
    node = cluster[1]
    ctl(node, "group", "create", 7, 4)
    put(cluster[4], b"k", space=group_space(7))
    put(node, b"a")
    cluster[4].kill()
    follower = location.follow([node], "--every", "100ms", "--timeout", "2")
    location.next_point(node)
    assert keys_of(restored(new_cluster, location, "--partial")) == keys_of(node)
    assert "unavailable: 7" in location.run(node, "verify", status=8).stderr
    follower.terminate()
    follower.wait()
    cluster[4].start()
    location.follow([node])

    def has_complete_point():
        location.next_point(node)  # Earlier points still lack the group.
        return location.run(node, "verify", status=None).returncode == 0

    eventually(has_complete_point, "the group is saved", 120)
    assert values_of(read_items(restored(new_cluster, location), group_space(7))) == {"k": "v"}


def test_WrongTimes_AreRefused(node, location, tmp_path):
    location.follow([node])
    location.next_point(node)
    for at, status, text in (
            ("2020-01-01T00:00:00Z", 3, "the oldest is"),
            (time.strftime("%F %T"), 2, "no time zone"),
            (time_text(time.time() + 3600), 2, "check the time zone"),
            ("yesterday", 2, "is not a time")):
        assert text in location.run(node, "restore", "--at", at, "--yes", status=status).stderr
    ctl(node, "backup", "save", tmp_path / "saved")
    now = time_text(time.time())
    assert "one state" in ctl(node, "backup", "restore", tmp_path / "saved", "--at", now, status=2)


def test_Follower_RefusesALocationThatIsNotItsOwn(new_cluster, node, location, tmp_path):
    follower = location.follow([node])
    location.next_point(node)
    assert "not empty" in location.run(node, "save", status=4).stderr
    follower.terminate()
    # The unit of a follower may well be started unchanged on a cluster that was restored.
    target = restored(new_cluster, location)
    assert "its own location" in location.run(target, "follow", status=4).stderr
    (tmp_path / "backup/CONTINUOUS").unlink()
    assert "its own location" in location.run(target, "follow", status=4).stderr
    ctl(node, "backup", "save", tmp_path / "saved")
    assert "not empty" in ctl(node, "backup", "follow", tmp_path / "saved", status=4)


def test_ChangesWhileNoFollowerRuns_AreKept_WithoutANewBase(new_cluster, node, location):
    assert "with a unit" in location.run(node, "follow", "--keep", "7", status=2).stderr
    first = location.follow([node], "--every", "100ms", "--keep", "30d")
    location.next_point(node)
    first.kill()
    for number in range(12):
        put(node, b"large/%d" % number, os.urandom(1 << 20))
    put(node, b"largest", os.urandom(8 << 20))
    node.kill()
    in_gap = time.time()
    second = location.follow([node])
    node.start().wait_ready()
    location.next_point(node)
    assert "continuing after" in location.log_of(second)
    assert "kept for 30 days" in location.log_of(second)
    refusal = location.run(node, "inspect", "--at", time_text(in_gap), status=4)
    assert "was interrupted" in refusal.stderr
    assert location.bases(node) == 1
    assert keys_of(restored(new_cluster, location)) == keys_of(node)


def test_SecondFollower_StandsBy_AndTakesOverFromAFrozenOne(new_cluster, node, location):
    first = location.follow([node])
    location.next_point(node)
    second = location.follow([node])
    location.wait_logged(second, "standing by")
    put(node, b"a")
    first.send_signal(signal.SIGSTOP)
    put(node, b"b")
    location.next_point(node)
    first.send_signal(signal.SIGCONT)
    put(node, b"c")
    location.wait_logged(first, "standing by")
    second.terminate()
    assert second.wait() == 0
    put(node, b"d")
    location.next_point(node)
    location.run(node, "verify")
    assert keys_of(restored(new_cluster, location)) == keys_of(node)


def test_LostFeed_LeadsToANewBase_AndKeepsTheEarlierPoints(new_cluster, node, location):
    follower = location.follow([node])
    put(node, b"a")
    moment, before = location.next_point(node), keys_of(node)
    follower.kill()
    ctl(node, "feed", "delete", get_json(node, "/v1/feeds")["feeds"][0]["name"])
    assert node.ask("DELETE", "/v1/kv/a").status == 204
    put(node, b"b")
    node.kill()
    node.start().wait_ready()
    follower = location.follow([node])
    location.next_point(node)
    assert "no longer has the changes" in location.log_of(follower)
    assert keys_of(restored(new_cluster, location)) == keys_of(node)
    assert keys_of(restored(new_cluster, location, "--at", moment)) == before


def test_KeysThatAPartialRestoreLoads_ReachTheBackup(new_cluster, node, location, tmp_path):
    put(node, b"orders/1")
    ctl(node, "backup", "save", tmp_path / "saved")
    assert node.ask("DELETE", "/v1/kv/orders/1").status == 204
    location.follow([node])
    location.next_point(node)
    ctl(node, "backup", "restore", tmp_path / "saved", "--start", "o", "--end", "p", "--yes")
    location.next_point(node)
    assert values_of(keys_of(restored(new_cluster, location))) == {"orders/1": "v"}


def test_Retention_RemovesOldBases_AndALostFileLeadsToANewOne(
        new_cluster, node, location, directory):
    follower = location.follow([node], "--every", "100ms", "--base-every=1s", "--keep=2s", SHORT)
    put(node, b"a")
    oldest = location.next_point(node)

    def has_expired():
        location.next_point(node)
        return (location.points(node) or [""])[0] > oldest

    eventually(has_expired, "the first points are removed", 90)
    follower.terminate()
    follower.wait()
    points = location.points(node)
    assert seconds_of(points[-1]) - seconds_of(points[0]) >= 2
    location.run(node, "verify")
    assert keys_of(restored(new_cluster, location, "--at", points[0])) == keys_of(node)

    follower = location.follow([node], "--every", "100ms", "--keep", "4s", SHORT)
    location.next_point(node)
    location.next_point(node)
    change_files(directory)[-1].unlink()
    location.wait_logged(follower, "a new base is needed")
    put(node, b"b")
    location.next_point(node)
    assert keys_of(restored(new_cluster, location)) == keys_of(node)


def test_WrongKey_OrADamagedOrMissingFile_IsReportedBeforeAnythingIsLoaded(
        new_cluster, node, directory, tmp_path):
    for name in "key", "other":
        (tmp_path / name).write_text(os.urandom(32).hex())
    with Location(directory, tmp_path, ["--key-file", tmp_path / "key"]) as location:
        put(node, b"a", b"secret of the base")
        follower = location.follow([node])
        location.next_point(node)
        put(node, b"b", b"secret of a change")
        location.next_point(node)
        location.next_point(node)
        follower.terminate()
        follower.wait()
    files = [path for path in directory.rglob("*") if path.is_file()]
    assert not any(b"secret" in path.read_bytes() for path in files)

    target = one_node(new_cluster)
    for options in [], ["--key-file", tmp_path / "other"]:
        for verb in "restore", "follow", "verify":
            done = Location(directory, tmp_path, options).run(node, verb, status=1)
            assert "key" in done.stderr
    (base_file,) = directory.glob("bases/*/range-1")
    start = min(directory.glob("changes/*/START"))
    for path in base_file, start, change_files(directory)[0]:
        whole = path.read_bytes()
        for damaged in whole[:-1], whole[:-20] + bytes([whole[-20] ^ 1]) + whole[-19:], None:
            path.write_bytes(damaged) if damaged else path.unlink()
            for words in ["verify"], ["restore", "--yes"], ["restore", "--prefix", "b", "--yes"]:
                assert path.parent.name in location.run(target, *words, status=1).stderr
        path.write_bytes(whole)
    assert not keys_of(target) and not get_json(target, "/v1/restores")["restores"]
    location.run(target, "restore", "--dry-run")
    assert not keys_of(target)
    location.run(target, "restore", "--yes")
    assert keys_of(target) == keys_of(node)


@pytest.mark.long
def test_IdleCluster_KeepsARecentRestorePoint(node, location):
    location.follow([node])
    location.next_point(node)
    later = time.time() + 5
    eventually(lambda: seconds_of(location.points(node)[-1]) > later, "a restore point", 90,
               interval_s=1)


def test_Health_ReportsAFollowerThatHasStopped(node, location):
    follower = location.follow([node], "--every", "100ms", "--max-age", "2s")
    location.next_point(node)
    (record,) = get_json(node, "/v1/backups")["backups"]
    assert "stop it first" in ctl(node, "backup", "forget", record["name"], "--yes", status=4)
    follower.kill()
    eventually(lambda: "backup_stale" in node.request("GET", "/v1/health").body.decode(),
               "health reports the backup")


def test_Save_IsReportedToTheCluster(node, tmp_path):
    ctl(node, "backup", "save", tmp_path / "saved", "--max-age", "25h")
    record = get_json(node, "/v1/backups/save")
    assert record["location"].endswith("/saved") and int(record["max_age"]) == 25 * 3600
    assert seconds_of(record["restore_point"]) <= time.time()
