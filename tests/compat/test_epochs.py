"""A release's cluster stays in its epoch unless it is copied, and its backups keep theirs."""

import pytest
from backup_locations import BUCKET, bases_of, follow, items_of, location_of, restored_node
from bucket import upload
from change_log import ChangeLog
from dates import HOURS_LATER, Clock
from epochs import ARCHIVES, CONTINUOUS, SINGLE, WATCH, epoch_of
from events import Events
from packing import load_expected, releases_since_0_6, unpack
from s3_mock import MockS3
from users_and_stores import start_node

pytestmark = pytest.mark.parametrize(
    "release", releases_since_0_6(ARCHIVES[0]), ids=lambda path: path.name
)


@pytest.fixture
def clock(cluster):
    return Clock(cluster.folder, HOURS_LATER)


@pytest.fixture
def s3():
    with MockS3() as started:
        yield started


def assert_refused(node, watch_id):
    with Events(node, WATCH, last_event_id=watch_id) as events:
        assert events.status == 410


@pytest.mark.smoke("epochs-saved*")
@pytest.mark.parametrize("archive", ARCHIVES)
def test_Upgrade_KeepsTheEpoch_AndItsPositions(cluster, clock, release, archive):
    unpack(release / archive, cluster.folder)
    expected = load_expected(cluster.folder)
    store = start_node(cluster, clock, expected["flags"]).wait()  # A used flag has no effect.
    node, first, second = store.node, expected["first"], expected["second"]
    assert expected["epoch"].items() <= epoch_of(node).items()
    assert items_of(node) == ChangeLog(node, expected).items()
    assert store.is_compacted(first["revision"])
    assert store.put("k", "upgraded") == second["revision"] + 1
    assert_refused(node, first["watch_id"])
    node.write(1, "watched", "after")
    with Events(node, WATCH, last_event_id=second["watch_id"]) as events:
        assert events.take()[0].data["value"] == "after"


def test_Copy_BeginsAnotherEpoch(cluster, clock, s3, release):
    unpack(release / ARCHIVES[0], cluster.folder, as_copy=True)
    expected, store = load_expected(cluster.folder), start_node(cluster, clock, []).wait()
    node, second = store.node, expected["second"]
    assert (epoch_of(node)["parent"], epoch_of(node)["cause"]) == (expected["epoch"]["id"], "copy")
    assert items_of(node) == ChangeLog(node, expected).items()
    assert store.get("k") == b"v" and store.is_compacted(second["revision"])
    assert_refused(node, second["watch_id"])
    upload(cluster.folder / BUCKET, s3)
    refusal = location_of(CONTINUOUS, cluster.folder, s3, clock).run(node, "follow", status=4)
    assert "--adopt-epoch" in refusal.stderr


def test_Backups_KeepBothHistories_AndTheAdoptedOneIsContinued(cluster, clock, s3, release):
    unpack(release / ARCHIVES[0], cluster.folder)
    upload(cluster.folder / BUCKET, s3)
    expected, node = load_expected(cluster.folder), start_node(cluster, clock, []).node
    log, adopted = ChangeLog(node, expected), expected["epoch"]["id"]

    # Only the backup of another epoch would need --other-cluster.
    single = location_of(SINGLE, cluster.folder, s3, clock)
    assert node.ask("DELETE", "/v1/kv?prefix=b/").status == 204
    single.run(node, "rollback", "--prefix=b/", "--yes", "--no-undo")
    assert items_of(node).keys() == log.items().keys()

    with location_of(CONTINUOUS, cluster.folder, s3, clock) as location:
        bases = bases_of(location, node)
        newest = follow(location, node, log, clock)
        assert bases_of(location, node) == bases
    histories = [(each["epoch"], each["adopted"]) for each in location.inspect(node)["epochs"]]
    assert histories == [("1", False), (adopted, True)]
    first, second = expected["first"]["point"], expected["second"]["point"]
    for point, epoch, items in (
        (first, "1", log.items(first["count"])),
        (second, adopted, log.items(second["count"])),
        (newest, adopted, items_of(node)),
    ):
        with restored_node(location, clock, "--at", point["time"], "--epoch", epoch) as target:
            assert items_of(target) == items
