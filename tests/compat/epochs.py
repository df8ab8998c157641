"""Records a node that has started from a copy, and a bucket with backups of both its histories.

In the first archive, the node has noticed the copy, and the epoch is in the saved states. In the
second one, the node was started with -restored_at, and the epoch is only in the logs.
"""

import pathlib
import shutil
import time

from archives import end, save_states
from backup_locations import BUCKET, follow, location_of
from bucket import download
from change_log import ChangeLog
from contents import Json, get_json
from dates import FUTURE, Clock
from events import Events
from harness import Cluster, Node
from packing import EXPECTED, pack, recording_cluster, save_expected
from s3_mock import MockS3
from users_and_stores import start_node

ARCHIVES = ("epochs-saved.tar.xz", "epochs-logs-only.tar.xz")
CONTINUOUS, SINGLE = "continuous", "single"
WATCH = "?key=watched&with_history=true"


def epoch_of(node: Node) -> Json:
    return dict(get_json(node, "/v1/cluster")["epoch"])


def watch_id(node: Node) -> str:
    with Events(node, WATCH) as events:
        node.write(1, "watched", "before")
        return str(events.take()[0].id)


def restart_from_a_copy(node: Node, clock: Clock, is_noticed: bool) -> list[str]:
    """Returns the flags of that start."""
    end([node], killed=False)
    if is_noticed:
        original = node.state_dir.rename(node.state_dir.with_name("original"))
        shutil.copytree(original, node.state_dir)
    flags = [] if is_noticed else [f"-restored_at={int(time.time()) + clock.shift_s}"]
    node.start(flags).wait_ready()
    return flags


def make(cluster: Cluster, s3: MockS3, archive: pathlib.Path) -> None:
    directory, clock = cluster.folder, Clock(cluster.folder, FUTURE)
    store = start_node(cluster, clock, [])
    node, log = store.node, ChangeLog(store.node)
    store.add_group(None)
    log.writer.split(b"k")
    with location_of(CONTINUOUS, directory, s3, clock) as location:
        first: Json = {"point": follow(location, node, log, clock), "watch_id": watch_id(node)}
        first["revision"] = store.put("k", "first")
        flags = restart_from_a_copy(node, clock, is_noticed=archive.name == ARCHIVES[0])
        epoch = epoch_of(node)
        assert (epoch["parent"], epoch["cause"]) == ("1", "copy")
        point = follow(location, node, log, clock, f"--adopt-epoch={epoch['id']}")
    second = {"point": point, "watch_id": watch_id(node), "revision": store.wait().put("k", "v")}
    location_of(SINGLE, directory, s3, clock).run(node, "save")
    if archive.name == ARCHIVES[0]:
        save_states(node)
        assert node.ask("POST", f"/v1/groups/{store.group}/snapshot").status == 200
    end([node], killed=True)
    assert f"\nepoch {epoch['id']}\n".encode() in s3.objects[f"{SINGLE}/MANIFEST"]
    download(s3, directory / BUCKET)
    expected = {"changes": log.changes, "epoch": epoch, "first": first, "second": second}
    save_expected(directory, {**expected, "flags": flags})
    pack(directory, [EXPECTED, BUCKET, "1"], archive)


def record(out: pathlib.Path) -> None:
    for name in ARCHIVES:
        with recording_cluster() as cluster, MockS3() as s3:
            make(cluster, s3, out / name)
