"""Records a bucket with continuous, encrypted and multipart backups, and the node they are from.

The node has changes that its followers have not saved yet.
"""

import pathlib

from archives import end, save_states
from bucket import download
from change_log import ChangeLog
from contents import Json
from dates import FUTURE, HOUR_S, Clock
from exports import start_node
from following import QUICKLY, Location
from harness import Cluster, Node, eventually
from interruption import interrupt
from packing import EXPECTED, pack, recording_cluster, save_expected
from s3_mock import MockS3

ARCHIVE = "backup-locations.tar.xz"
HALF_RESTORED = "backup-locations-half-restored.tar.xz"
CONTINUOUS = ("continuous", "continuous-encrypted")
SINGLE = {"single-encrypted": (), "single-in-parts": ("--uncompressed",)}
KEY_FILE, BUCKET = "backup.key", "bucket"
# Together they fill several frames of a packed file, and two parts of an uncompressed one.
LARGE_VALUES = {f"large/{digit}": digit * (3 << 20) for digit in "123"}
GROUP_KEY = "/v1/groups/1/kv/follower"
UNCHANGED_KEY = "/v1/groups/7/kv/k"  # The first set of groups has no copy of it.
KEEP_S = 30 * 24 * HOUR_S


def location_of(name: str, directory: pathlib.Path, s3: MockS3, clock: Clock) -> Location:
    options = ["--key-file", directory / KEY_FILE] if name.endswith("-encrypted") else []
    return Location(f"s3://backups/{name}", directory, options, s3.environment() | clock.env)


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


def record_points(location: Location, node: Node, log: ChangeLog, clock: Clock) -> list[Json]:
    """The second follower starts a segment without a base, and saves group 1 on its own."""
    log.writer.send(204, "PUT", GROUP_KEY, b"first")
    log.put_span("span/")
    first = follow(location, node, log, clock, f"--keep={KEEP_S}s")
    log.write_round("between-the-followers")
    log.writer.send(204, "PUT", GROUP_KEY, b"second")
    follower = location.follow([node], *QUICKLY, "--groups-every", "1s")
    eventually(lambda: "groups/" in location.run(node, "inspect").stdout, "the groups are saved")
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
    points = {}
    for name in CONTINUOUS:
        with location_of(name, directory, s3, clock) as location:
            points[name] = record_points(location, node, log, clock)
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
    for pattern in ("*.suspect", "LAST", "keep_*", "ages_*", "hold_*"):
        assert any((directory / BUCKET).rglob(pattern)), f"no location has {pattern}"
    save_expected(directory, {"changes": log.changes, "points": points})
    pack(directory, [EXPECTED, KEY_FILE, BUCKET, "1"], out / ARCHIVE)


def record(out: pathlib.Path) -> None:
    with recording_cluster() as cluster, MockS3() as s3:
        make(cluster, s3, out)
