"""Records a node with snapshots and feeds, and the ids and positions that their clients keep.

The first round ends up in the saved states, and the second one only in the log.
"""

import pathlib

from archives import end, save_states, start
from change_log import ChangeLog
from contents import Json, get_json
from dates import FUTURE, HOUR_S
from events import Events
from harness import Cluster, Node, eventually
from history import Snapshot, acknowledge, create_feed, take_through_checkpoint, watch_from
from packing import ENGINES, EXPECTED, pack, recording_cluster, save_expected

# The lost feeds have the range from this key on, and all other pins have the keys before it.
END = "z"
ROUNDS = ("saved", "logged")


def archive_of(engine: str) -> str:
    return f"pins-{engine}.tar.xz"


def lose_feed(node: Node, name: str) -> str:
    """Returns the last position of its consumer."""
    create_feed(node, name, start=END)
    with Snapshot(node, start=END) as snapshot:
        position = snapshot.position
    for _ in range(4):
        assert node.ask("PUT", f"/v1/kv/{END}", bytes(400_000)).status == 204
    eventually(lambda: get_json(node, f"/v1/feeds/{name}")["state"] == "lost", f"{name} is lost")
    return position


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
        "snapshot": {"id": snapshot.id, "count": first},
        "gone": [released.id, expired.id],
        "feed": {"position": position, "count": acknowledged},
        "lost": lose_feed(node, f"lost-{name}"),
    }


def make(engine: str, cluster: Cluster, out: pathlib.Path) -> None:
    node = cluster.add(1, flags=[f"-engine={engine}", "-history_max_mb=1"])
    start([node], FUTURE)
    cluster.wait_placed(1)
    log = ChangeLog(node)
    for boundary in ("k", END):
        log.writer.split(boundary.encode())
    log.write_round("unpinned")
    rounds = {"saved": write_round(node, log, "saved")}
    log.writer.split(b"p")
    log.writer.merge(b"k")
    log.write_round("merged")
    save_states(node)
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
