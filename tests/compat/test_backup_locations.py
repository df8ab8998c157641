"""The backups in a release's bucket are restored, and today's follower continues them."""

import shutil

import pytest
from backup_locations import (
    ARCHIVE,
    BUCKET,
    CONTINUOUS,
    GROUP_KEY,
    HALF_RESTORED,
    KEEP_S,
    SINGLE,
    UNCHANGED_KEY,
    bases_of,
    follow,
    gaps_of,
    items_of,
    location_of,
    restore_command,
    restored_node,
)
from bucket import upload
from change_log import ChangeLog
from contents import get_json
from dates import HOURS_LATER, Clock
from exports import start_node
from following import seconds_of, time_text
from harness import eventually
from packing import BEFORE_0_5, BEFORE_0_6, load_expected, releases_since_0_4, unpack
from s3_mock import MockS3

pytestmark = pytest.mark.parametrize("release", releases_since_0_4(ARCHIVE), ids=lambda p: p.name)


@pytest.fixture
def clock(cluster):
    return Clock(cluster.folder, HOURS_LATER)


@pytest.fixture
def location(cluster, clock, release, name):
    unpack(release / ARCHIVE, cluster.folder)
    with MockS3() as s3, location_of(name, cluster.folder, s3, clock) as opened:
        upload(cluster.folder / BUCKET, s3)
        yield opened


def check_gaps(location, node, recorded):
    assert gaps_of(location, node)[: len(recorded)] == recorded
    longest = max(recorded, key=lambda gap: seconds_of(gap["until"]) - seconds_of(gap["from"]))
    within = time_text(seconds_of(longest["until"]) - 1)
    assert "is in a gap" in location.run(node, "inspect", "--at", within, status=4).stderr


def restored(release, location, clock, *options):
    """The sharded keys of a new cluster, and the key of its group 1."""
    with restored_node(location, clock, *options) as node:
        if release.name not in BEFORE_0_5:
            assert node.ask("GET", UNCHANGED_KEY).text() == "unchanged"
        return items_of(node), node.ask("GET", GROUP_KEY).text()


@pytest.mark.parametrize("name", SINGLE)
def test_SingleBackup_IsRestoredWhole(cluster, clock, release, location):
    log = ChangeLog(cluster.add(1), load_expected(cluster.folder))
    location.run(cluster[1], "verify")
    assert restored(release, location, clock) == (log.items(), "second")


@pytest.mark.smoke("continuous-encrypted-*")
@pytest.mark.parametrize("name", CONTINUOUS)
def test_ContinuousBackup_IsContinued_AndRestoresOldAndNewPoints(
        cluster, clock, release, location, name):
    expected, node = load_expected(cluster.folder), start_node(cluster, clock)
    log, bases = ChangeLog(node, expected), bases_of(location, node)
    newest = {**follow(location, node, log, clock), "group": "second"}
    # A new base would hide that the follower could not use the recorded position.
    assert bases_of(location, node) == bases
    records = get_json(node, "/v1/backups")["backups"]
    (record,) = (each for each in records if each["location"].split()[0] == location.words[0])
    # A location of 0.4.0 had no id, so this shows that the agent has converted it.
    assert record["location_id"]
    if release.name not in BEFORE_0_5:
        assert record["keep"] == KEEP_S
    if "gaps" in expected:
        check_gaps(location, node, expected["gaps"][name])
    location.run(node, "verify")
    for point in (*expected["points"][name], newest):
        found = restored(release, location, clock, "--at", point["time"])
        assert found == (log.items(point["count"]), point["group"])


def test_InterruptedRestoreToATime_IsResumed(cluster, clock, release):
    unpack(release / ARCHIVE, cluster.folder)
    shutil.rmtree(cluster.folder / "1")
    unpack(release / HALF_RESTORED, cluster.folder)
    expected, node = load_expected(cluster.folder), cluster.add(1)
    node.env = clock.env
    eventually(node.start().is_listening, "the node listens")
    point = expected["points"][CONTINUOUS[0]][0]
    eventually(lambda: b'"restoring"' in node.request("GET", "/v1/kv/t").body, "it is unfinished")
    clock.ctl("--endpoints", node.url, *restore_command(cluster.folder, point), "--continue")
    items, saved = items_of(node), ChangeLog(node, expected).items(point["count"])
    if release.name not in BEFORE_0_6:
        assert items == saved
    # An older release has not recorded that the cluster was unused, so some keys get new ETags.
    assert items.keys() == saved.keys()
    for key, item in items.items():
        assert (item.value, item.expires_at) == (saved[key].value, saved[key].expires_at), key
        assert item.etag >= saved[key].etag, key
