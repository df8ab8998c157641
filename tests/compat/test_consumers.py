"""The consumers of a release's feeds continue with their sessions, positions and files."""

import pytest
from consumers import ARCHIVE, PARTS, POSITION_FILE, READER_KEYS, has_alarm, read_through, reader
from dates import HOURS_LATER, Clock
from exports import start_node
from feed_copy import FeedCopy
from harness import eventually
from history import changes_by_key, problem_of
from packing import load_expected, releases_since_0_6, unpack
from pins import ROUNDS

pytestmark = pytest.mark.parametrize("release", releases_since_0_6(ARCHIVE), ids=lambda p: p.name)


@pytest.fixture
def clock(cluster):
    return Clock(cluster.folder, HOURS_LATER)


@pytest.fixture
def node(cluster, clock, release):
    unpack(release / ARCHIVE, cluster.folder)
    return start_node(cluster, clock)


@pytest.mark.smoke
def test_Parts_KeepTheirConsumers_AndTheirChanges(cluster, node):
    for name, workers in load_expected(cluster.folder)["workers"].items():
        for part, (key, recorded) in enumerate(zip(PARTS, workers, strict=True)):
            worker = FeedCopy(name, part=part)
            assert problem_of(worker.open(node)) == (409, "feed_in_use")
            vars(worker).update(recorded)
            assert changes_by_key(worker.catch_up(node)) == {f"{name}/{key}": ["2", "3"]}
            assert worker.acknowledge(node).status == 204


def test_RestartedFeed_KeepsItsAlarm_UntilANewCopyIsAcknowledged(node):
    for feed in (f"restarted-{name}" for name in ROUNDS):
        eventually(lambda: has_alarm(node, feed), f"{feed} has its alarm")
        consumer = FeedCopy(feed)
        assert consumer.status(node)["state"] == "active"
        assert consumer.open(node).status == 200
        consumer.catch_up(node)
        assert consumer.acknowledge(node).status == 204
        eventually(lambda: not has_alarm(node, feed), f"the alarm of {feed} ends")


def test_Reader_FinishesItsFirstCopy_AndDeletesWhatItHasPrintedInVain(cluster, clock, node):
    recorded = load_expected(cluster.folder)["reader"]
    with reader(clock, node) as output:
        lines = read_through(output, "checkpoint")
    assert lines[0] == ["resume", recorded["position"]]
    changes = [(line[1], line[0]) for line in lines if line[0] in ("put", "delete")]
    assert sorted(changes) == [
        (key, "delete" if key == recorded["deleted"] else "put")
        for key in READER_KEYS[recorded["covered"]:]
    ]


def test_ReaderWithoutItsPosition_IsStillTheConsumer(cluster, clock, node):
    (cluster.folder / POSITION_FILE).unlink()
    with reader(clock, node) as output:
        assert read_through(output, "put")[0] == ["reset"]
