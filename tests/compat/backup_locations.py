"""Records a bucket with continuous, encrypted and multipart backups, and the node they are from.

The node has changes that its followers have not saved yet.
"""

import contextlib
import json
import pathlib
import re
import time
from collections.abc import Iterator

from archives import end, save_states
from bucket import download
from change_log import ChangeLog
from contents import SHARDED, Item, Json, read_items
from dates import FUTURE, HOUR_S, Clock
from exports import start_node
from following import QUICKLY, Location, seconds_of
from harness import Cluster, Node, eventually
from interruption import interrupt
from packing import EXPECTED, pack, recording_cluster, save_expected
from s3_mock import MockS3
from store_history import add_store_node

ARCHIVE = "backup-locations.tar.xz"
HALF_RESTORED = "backup-locations-half-restored.tar.xz"
CONTINUOUS = ("continuous", "continuous-encrypted")
SINGLE = {"single-encrypted": (), "single-in-parts": ("--uncompressed",)}
KEY_FILE, BUCKET = "backup.key", "bucket"
# Together they fill several frames of a packed file, and two parts of an uncompressed one.
LARGE_VALUES = {f"large/{digit}": digit * (3 << 20) for digit in "123"}
GROUP_KEY = "/v1/groups/1/kv/follower"
UNCHANGED_KEY = "/v1/groups/7/kv/k"  # The first set of groups has no copy of it.
SINCE_0_6 = ("GAP-*", "INTERIM", "verification/*")
GAP_S = 8  # The agent notes a gap after two intervals and 5 s without a checkpoint.
KEEP_S = 30 * 24 * HOUR_S


def location_of(name: str, directory: pathlib.Path, s3: MockS3, clock: Clock) -> Location:
    options = ["--key-file", directory / KEY_FILE] if name.endswith("-encrypted") else []
    return Location(f"s3://backups/{name}", directory, options, s3.environment() | clock.env)


def bases_of(location: Location, node: Node) -> set[str]:
    bases = set(re.findall(r"bases/[\w.-]+", location.run(node, "inspect").stdout))
    assert bases
    return bases


def gaps_of(location: Location, node: Node) -> list[Json]:
    return list(json.loads(location.run(node, "inspect", "-o", "json").stdout)["gaps"])


def items_of(node: Node) -> dict[bytes, Item]:
    items: dict[bytes, Item] = read_items(node, SHARDED)
    items.pop(b"tick", None)  # Location.next_point() writes and deletes it.
    return items


@contextlib.contextmanager
def restored_node(location: Location, clock: Clock, *options: str) -> Iterator[Node]:
    """The node of a new cluster, into which the location has been restored."""
    with recording_cluster() as target:
        node = add_store_node(target, [])
        node.env = clock.env
        node.start().wait_ready()
        target.wait_placed(1)
        location.run(node, "restore", "--yes", *options)
        yield node


def follow(location: Location, node: Node, log: ChangeLog, clock: Clock, *options: str) -> Json:
    """Runs a follower for one round of changes, and returns the restore point after them."""
    follower = location.follow([node], *QUICKLY, *options)
    location.next_point(node, clock.shift_s)
    log.write_round(str(len(log.changes)))
    point = {"time": location.next_point(node, clock.shift_s), "count": len(log.changes)}
    follower.terminate()
    follower.wait(60)
    return point


def delete_span(node: Node, log: ChangeLog, prefix: str) -> None:
    """After a restart, the node no longer knows the deleted keys, and so reports their span."""
    log.delete_prefix(prefix)
    save_states(node)
    end([node], killed=False)
    node.start().wait_ready()


def pause_feed(location: Location, node: Node, log: ChangeLog, clock: Clock) -> None:
    """A fence stops the checkpoints so briefly that only the agent's file GAP-N shows the gap."""
    location.next_point(node, clock.shift_s)
    holder = f"holder-{len(log.changes)}"
    fence = log.writer.send(200, "POST", "/v1/fences", {"prefix": "w/", "holder": holder})
    path = f"/v1/fences/{fence.json()['id']}"
    log.writer.send(200, "POST", path, {"holder": holder, "phase": "all"})
    log.put({"in-the-gap": holder})

    def age_of_newest_point_s() -> float:
        return float(time.time() + clock.shift_s - seconds_of(location.points(node)[-1]))

    eventually(lambda: age_of_newest_point_s() > GAP_S, "the pause counts as a gap", interval_s=0.5)
    log.writer.send(204, "DELETE", f"{path}?holder={holder}")
    location.next_point(node, clock.shift_s)
    assert gaps_of(location, node)[-1]["length"] != "0 s"


def record_points(location: Location, node: Node, log: ChangeLog, clock: Clock) -> list[Json]:
    """Later followers start segments without a base, and save a regular and an interim set."""
    log.writer.send(204, "PUT", GROUP_KEY, b"first")
    log.put_span("span/")
    first = follow(location, node, log, clock, f"--keep={KEEP_S}s")
    log.write_round("between-the-followers")

    def count_sets() -> int:
        return str(location.run(node, "inspect").stdout).count("groups/")

    for value, interval in ((b"regular", "1s"), (b"second", "1h")):
        log.writer.send(204, "PUT", GROUP_KEY, value)
        sets = count_sets()
        follower = location.follow([node], *QUICKLY, "--groups-every", interval)
        eventually(lambda: count_sets() > sets, "the groups are saved", 60)
        if value == b"second":
            pause_feed(location, node, log, clock)
        follower.terminate()
        follower.wait(60)
    delete_span(node, log, "span/")
    return [{**first, "group": "first"}, {**follow(location, node, log, clock), "group": "second"}]


def restore_command(directory: pathlib.Path, point: Json) -> list[object]:
    return ["backup", "restore", directory / BUCKET / CONTINUOUS[0], "--yes", "--at", point["time"]]


def record_half_restored(clock: Clock, restore: list[object], out: pathlib.Path) -> None:
    with recording_cluster() as target:
        node = start_node(target, clock)
        interrupt(clock, node, b"t/replaced", *restore, "--parallel=1")
        end([node], killed=True)
        pack(target.folder, ["1"], out / HALF_RESTORED)


def mark_as_suspect(clock: Clock, location: pathlib.Path) -> None:
    """The file is damaged only while `verify` reads it, so no restore point is lost."""
    file = min(location.glob("changes/*/0000000001-*"))
    content = file.read_bytes()
    file.write_bytes(content[:-1])
    clock.ctl("backup", "verify", location, status=1)
    file.write_bytes(content)


def make(cluster: Cluster, s3: MockS3, out: pathlib.Path) -> None:
    directory, clock = cluster.folder, Clock(cluster.folder, FUTURE)
    (directory / KEY_FILE).write_text(bytes(range(32)).hex() + "\n")
    node = start_node(cluster, clock)
    log = ChangeLog(node)
    log.writer.split(b"k")
    log.writer.send(201, "POST", "/v1/groups", {"id": 7, "members": [1]})
    log.writer.send(204, "PUT", UNCHANGED_KEY, b"unchanged")
    log.write_round("base")
    points, gaps = {}, {}
    for name in CONTINUOUS:
        with location_of(name, directory, s3, clock) as location:
            points[name] = record_points(location, node, log, clock)
            gaps[name] = gaps_of(location, node)
    log.write_round("unsaved")
    for key, value in LARGE_VALUES.items():
        log.put({key: value})
    for name, options in SINGLE.items():
        location_of(name, directory, s3, clock).run(node, "save", *options)
    end([node], killed=True)

    assert any(".part-2." in key for key in s3.objects)
    download(s3, directory / BUCKET)
    record_half_restored(clock, restore_command(directory, points[CONTINUOUS[0]][0]), out)
    mark_as_suspect(clock, directory / BUCKET / CONTINUOUS[0])
    for pattern in ("*.suspect", "LAST", "keep_*", "ages_*", "hold_*", *SINCE_0_6):
        assert any((directory / BUCKET).rglob(pattern)), f"no location has {pattern}"
    save_expected(directory, {"changes": log.changes, "points": points, "gaps": gaps})
    pack(directory, [EXPECTED, KEY_FILE, BUCKET, "1"], out / ARCHIVE)


def record(out: pathlib.Path) -> None:
    with recording_cluster() as cluster, MockS3() as s3:
        make(cluster, s3, out)
