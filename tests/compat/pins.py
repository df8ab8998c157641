"""Records a node with snapshots and feeds, and the ids and positions that their clients keep.

The first round ends up in the saved states, and the second one only in the log.
"""

import pathlib

from archives import end, save_states, start
from change_log import ChangeLog
from contents import SHARDED, Json, get_json, read_items
from dates import FUTURE, HOUR_S
from events import Events
from feed_copy import FeedCopy
from harness import Cluster, Node, eventually
from history import Snapshot, acknowledge, create_feed, take_through_checkpoint
from history import merge, split, values_of, watch_from
from packing import ENGINES, EXPECTED, pack, recording_cluster, save_expected

# The snapshots and the ordinary feeds have the keys before END, the lost feeds have those from END
# to COMPACT, and the compact feeds have the rest. Only there can a deletion leave a marked span.
END, COMPACT = "z", "~"
ROUNDS = ("saved", "logged")


def archive_of(engine: str) -> str:
    return f"pins-{engine}.tar.xz"


def lose_feed(node: Node, name: str) -> str:
    """Returns the last position of its consumer."""
    create_feed(node, name, start=END, end=COMPACT)
    with Snapshot(node, start=END, end=COMPACT) as snapshot:
        position = snapshot.position
    for _ in range(4):
        assert node.ask("PUT", f"/v1/kv/{END}", bytes(400_000)).status == 204
    eventually(lambda: get_json(node, f"/v1/feeds/{name}")["state"] == "lost", f"{name} is lost")
    return position


def compact_keys(node: Node, name: str) -> dict[str, str]:
    return values_of(read_items(node, SHARDED, prefix=f"{COMPACT}{name}/"))


def leave_consumer_behind(node: Node, name: str) -> Json:
    """The consumer of a compact feed misses a transaction across ranges and two deletions."""
    log, prefix, copy = ChangeLog(node), f"{COMPACT}{name}/", FeedCopy(f"compact-{name}")
    split(node, f"{prefix}e", f"{prefix}m")
    log.put({prefix + key: "first" for key in ("a", "deleted", "kept", "z")})
    log.put_span(f"{prefix}span/")
    for is_compact in (False, True):
        log.writer.send(200, "PUT", copy.path, {"prefix": prefix, "compact": is_compact})
    assert copy.open(node).status == 200
    copy.catch_up(node, changes_max=0)
    first_copy = copy.position
    copy.catch_up(node)
    merge(node, f"{prefix}e")  # So the acknowledgement has two revisions for one range.
    assert copy.acknowledge(node).status == 204
    log.put({prefix + key: "second" for key in "az"})
    log.delete_prefix(f"{prefix}deleted")
    log.delete_prefix(f"{prefix}span/")
    consumer = {"keys": copy.keys, "position": copy.position, "session": copy.session}
    return {"consumer": consumer, "first_copy": first_copy, "keys": compact_keys(node, name)}


def write_round(node: Node, log: ChangeLog, name: str) -> Json:
    """Each `count` is the number of changes before a snapshot or a position."""
    create_feed(node, name, end=END)
    create_feed(node, "deleted", end=END)
    snapshot, first = Snapshot(node, end=END, ttl=HOUR_S), len(log.changes)
    log.writer.send(204, "PATCH", snapshot.path, {"ttl": 24 * HOUR_S})
    released, expired = (Snapshot(node, end=END, ttl=ttl) for ttl in (24 * HOUR_S, HOUR_S))
    log.write_round(f"{name}-acknowledged")
    released.release()
    log.writer.send(204, "DELETE", "/v1/feeds/deleted")

    acknowledged = len(log.changes)
    with watch_from(node, snapshot.position, end=END) as events:
        position = take_through_checkpoint(events, acknowledged - first)[1].id
    assert acknowledge(node, name, position).status == 204
    log.write_round(f"{name}-unacknowledged")
    return {
        "snapshot": {"id": snapshot.id, "count": first, "time": snapshot.fields["time"]},
        "gone": [released.id, expired.id],
        "feed": {"position": position, "count": acknowledged},
        "lost": lose_feed(node, f"lost-{name}"),
        "compact": leave_consumer_behind(node, name),
    }


def read_backlog(node: Node, log: ChangeLog, feed: Json) -> None:
    """A consumer that reads more than 64 KiB from the disk extends the limit of its feed."""
    end([node], killed=False)
    with watch_from(node.start().wait_ready(), feed["position"], end=END) as events:
        take_through_checkpoint(events, len(log.changes) - feed["count"])


def make(engine: str, cluster: Cluster, out: pathlib.Path) -> None:
    node = cluster.add(1, flags=[f"-engine={engine}", "-history_max_mb=1"])
    start([node], FUTURE)
    cluster.wait_placed(1)
    log = ChangeLog(node)
    for boundary in ("k", END, COMPACT):
        log.writer.split(boundary.encode())
    log.write_round("unpinned")
    rounds = {"saved": write_round(node, log, "saved")}
    log.writer.split(b"p")
    log.writer.merge(b"k")
    log.write_round("merged")
    for letter in "ab":
        log.put({"b/large": letter * 70_000})
    save_states(node)
    read_backlog(node, log, rounds["saved"]["feed"])
    rounds["logged"] = write_round(node, log, "logged")
    with Events(node, "?with_history=true") as events:
        node.write(1, "watched", "before")
        watch_id = events.take()[0].id
    end([node], killed=True)
    save_expected(cluster.folder, {"changes": log.changes, "rounds": rounds, "watch_id": watch_id})
    pack(cluster.folder, [EXPECTED, "1"], out / archive_of(engine))


def record(out: pathlib.Path) -> None:
    for engine in ENGINES:
        with recording_cluster() as cluster:
            make(engine, cluster, out)
