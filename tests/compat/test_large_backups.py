"""Today's binaries finish and restore the backups that a release has made of many ranges."""

import pytest
from backup_locations import BUCKET, bases_of, follow, items_of, location_of, restored_node
from bucket import upload
from change_log import ChangeLog
from dates import FUTURE, HOURS_LATER, Clock
from exports import start_node
from large_backups import ARCHIVE, CONTINUOUS, DRAFTED, REPLACED, UNFINISHED
from packing import load_expected, releases_since_0_6, unpack
from s3_mock import MockS3

pytestmark = pytest.mark.parametrize("release", releases_since_0_6(ARCHIVE), ids=lambda p: p.name)


@pytest.fixture
def clock(cluster, name):
    """An interrupted backup expires within minutes, but new points must follow the old ones."""
    return Clock(cluster.folder, HOURS_LATER if name == CONTINUOUS else FUTURE)


@pytest.fixture
def location(cluster, clock, release, name):
    unpack(release / ARCHIVE, cluster.folder)
    with MockS3() as s3, location_of(name, cluster.folder, s3, clock) as opened:
        upload(cluster.folder / BUCKET, s3)
        yield opened


@pytest.mark.smoke(f"{UNFINISHED}-*")
@pytest.mark.parametrize("name", [UNFINISHED, DRAFTED, REPLACED])
def test_SingleBackup_HasTheKeysOfItsFirstRun(cluster, clock, location, name):
    node = start_node(cluster, clock)
    log = ChangeLog(node, load_expected(cluster.folder))
    saved = log.items()
    log.write_round("too-late")
    if name != REPLACED:
        location.run(node, "save", "--continue")
    location.run(node, "verify")
    with restored_node(location, clock) as target:
        assert items_of(target) == saved


@pytest.mark.parametrize("name", [CONTINUOUS])
def test_ContinuousBackup_IsContinuedFromAPatch(cluster, clock, location):
    expected, node = load_expected(cluster.folder), start_node(cluster, clock)
    log, bases = ChangeLog(node, expected), bases_of(location, node)
    newest = follow(location, node, log, clock)
    assert bases_of(location, node) == bases
    for point in (expected["point"], newest):
        with restored_node(location, clock, "--at", point["time"]) as target:
            assert items_of(target) == log.items(point["count"])
