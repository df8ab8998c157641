"""The snapshots and feeds of a release still work with the ids and positions that it has issued."""

import pytest
from archives import end, start
from change_log import ChangeLog
from contents import SHARDED, get_json, item_of, read_items
from dates import HOUR_S, HOURS_LATER
from events import Events
from feed_copy import FeedCopy
from harness import eventually
from history import acknowledge, problem_of, take_through_checkpoint, watch_from
from packing import ENGINES, load_expected, releases_since_0_4, unpack
from pins import END, ROUNDS, archive_of, compact_keys

RELEASES = releases_since_0_4(archive_of(ENGINES[0]))


def by_key(pairs):
    """Only the changes of one key have an order."""
    return sorted(pairs, key=lambda pair: pair[0])


def follow(node, log, point):
    """Checks the changes after `point`, and returns the position of the next checkpoint."""
    expected = [(change.key, change.item) for change in log.changes[point["count"]:]]
    with watch_from(node, point["position"], end=END) as events:
        changes, checkpoint = take_through_checkpoint(events, len(expected))
    found = [(c.data["key"], item_of(c.data) if c.kind == "put" else None) for c in changes]
    assert by_key(found) == by_key(expected)
    return checkpoint.id


def check_snapshots(node, log, recorded):
    snapshot = recorded["snapshot"]
    assert read_items(node, SHARDED, snapshot=snapshot["id"]) == log.items(snapshot["count"])
    if "time" in snapshot:
        shown = get_json(node, f"/v1/snapshots/{snapshot['id']}")
        assert (shown["time"], shown["ttl"]) == (snapshot["time"], HOUR_S)
    assert snapshot["id"] in [each["id"] for each in get_json(node, "/v1/snapshots")["snapshots"]]
    for gone in recorded["gone"]:
        eventually(
            lambda: problem_of(node.ask("GET", f"/v1/kv?snapshot={gone}"))[1] == "snapshot_expired",
            "a released or expired snapshot is refused",
        )


def check_compact_feed(node, name, recorded):
    consumer, other = FeedCopy(f"compact-{name}"), FeedCopy(f"compact-{name}")
    assert compact_keys(node, name) == recorded["keys"]
    assert consumer.status(node)["compact"]
    assert problem_of(other.open(node)) == (409, "feed_in_use")
    other.position = recorded["first_copy"]
    other.catch_up(node)
    assert other.keys == recorded["keys"]

    vars(consumer).update(recorded["consumer"])
    consumer.catch_up(node)
    assert consumer.keys == recorded["keys"]
    assert consumer.open(node).status == 200  # The feed recognizes it by its position.
    assert consumer.acknowledge(node).status == 204


def states_of_feeds(node):
    return {feed["name"]: feed["state"] for feed in get_json(node, "/v1/feeds")["feeds"]}


@pytest.mark.smoke("*-rocksdb")
@pytest.mark.parametrize("engine", ENGINES)
@pytest.mark.parametrize("release", RELEASES, ids=lambda path: path.name)
def test_SnapshotsAndFeeds_KeepTheirHistory_UntilItIsReleased(cluster, release, engine):
    unpack(release / archive_of(engine), cluster.folder)
    expected = load_expected(cluster.folder)
    node = cluster.add(1, flags=[f"-engine={engine}"])
    log, rounds = ChangeLog(node, expected), expected["rounds"]
    start([node], HOURS_LATER)
    assert read_items(node, SHARDED, end=END) == log.items()
    node.write(1, "watched", "after")
    with Events(node, "?with_history=true", last_event_id=expected["watch_id"]) as events:
        assert events.take()[0].data["value"] == "after"

    log.writer.split(b"h/new")
    log.writer.merge(b"p")
    log.write_round("upgraded")
    for recorded in rounds.values():
        check_snapshots(node, log, recorded)
        assert node.ask("DELETE", f"/v1/snapshots/{recorded['snapshot']['id']}").status == 204

    log.write_round("only-for-the-feeds")
    end([node], killed=True)
    node.start().wait_ready()
    states = {name: "active" for name in ROUNDS} | {f"lost-{name}": "lost" for name in ROUNDS}
    compact = {name: each["compact"] for name, each in rounds.items() if "compact" in each}
    states |= {f"compact-{name}": "active" for name in compact}
    eventually(lambda: states_of_feeds(node) == states, f"the feeds are {states}")
    for name, recorded in rounds.items():
        assert acknowledge(node, name, follow(node, log, recorded["feed"])).status == 204
        assert problem_of(acknowledge(node, f"lost-{name}", recorded["lost"])) == (410, "compacted")
    for name, recorded in compact.items():
        check_compact_feed(node, name, recorded)
    eventually(lambda: node.metric("multiraft_history_bytes") == 0, "no pin needs a saved row")
