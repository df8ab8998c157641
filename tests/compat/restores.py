"""Records a node with finished, abandoned and unfinished restores, and with snapshots of etcd.

The archive also has the backup and the snapshot files, so that the test can resume the restores.
"""

import dataclasses
import gzip
import json
import pathlib

from archives import end, save_states
from contents import SHARDED, Json, etag_of, get_json, group_space
from dates import FUTURE, Clock
from expected import Expected
from exports import start_node
from harness import ROOT, Cluster, Node
from interruption import interrupt
from packing import EXPECTED, pack, recording_cluster, save_expected
from store_history import RecordedStore, add_store_node
from writer import Writer

ETCD_FILES = ROOT / "tests/etcd/testdata"
SNAPSHOTS = {"etcd.db": "3.5.30.db.gz", "other.db": "3.4.16.db.gz"}
IMPORTED, HALF_IMPORTED = 30, 31
UNFINISHED_PART = ("--start", "m")
KEYS = "abnz"  # One in each range.


@dataclasses.dataclass(frozen=True)
class Recipe:
    name: str
    engine: str
    saved: bool  # Everything is in table files or saved states, and not only in the logs.


RECIPES = (
    Recipe("restores-rocksdb", "rocksdb", saved=True),
    Recipe("restores-memory", "memory", saved=True),
    Recipe("restores-logs-only", "rocksdb", saved=False),
)


def value_of(key: str) -> bytes:
    return f"the saved value of {key}".encode()


def restored_etag(node: Node) -> int:
    """Of the key that the unfinished restore has loaded."""
    return etag_of(node.ask("GET", "/v1/kv/n"))


def port_of(store: int) -> int:
    return 23800 + store


def store_of(cluster: Cluster, store: int) -> RecordedStore:
    return RecordedStore(cluster, group=store, port=port_of(store))


def import_command(store: int, file: pathlib.Path) -> list[object]:
    return ["group", "restore", store, 1, file, "--etcd-port", port_of(store)]


def start_with_stores(cluster: Cluster, clock: Clock, recipe: Recipe) -> Node:
    node = add_store_node(cluster, [f"-engine={recipe.engine}"])
    node.env = clock.env
    node.start().wait_ready()
    return node


def save_backup(clock: Clock, backup: pathlib.Path) -> None:
    with recording_cluster() as source:
        writer = Writer(start_node(source, clock), Expected(), "restores")
        for boundary in (b"b", b"m", b"t"):
            writer.split(boundary)
        for key in KEYS:
            writer.put(SHARDED, key.encode(), value_of(key))
        writer.put(group_space(1), b"k", value_of("k"))
        clock.ctl("--endpoints", writer.node.url, "backup", "save", backup)


def restore_parts(clock: Clock, node: Node, backup: pathlib.Path) -> None:
    """Each partial restore loads its first range, and is interrupted at its second one."""
    restore = ["backup", "restore", backup, "--yes", "--parallel=1"]
    saved_etag = restored_etag(node)
    assert node.ask("DELETE", "/v1/kv?start=a").status == 204
    interrupt(clock, node, value_of("b"), *restore, "--start", "a", "--end", "m")
    clock.ctl("--endpoints", node.url, "backup", "abandon", "--yes")
    interrupt(clock, node, value_of("z"), *restore, *UNFINISHED_PART)
    assert restored_etag(node) > saved_etag


def import_snapshots(clock: Clock, cluster: Cluster) -> Json:
    """Returns what the complete store has. Its keys are those that the real etcd has listed."""
    for name, source in SNAPSHOTS.items():
        (cluster.folder / name).write_bytes(gzip.decompress((ETCD_FILES / source).read_bytes()))
    node, file = cluster[1], cluster.folder / "etcd.db"
    clock.ctl("--endpoints", node.url, *import_command(IMPORTED, file))
    interrupt(clock, node, b"value-of-round", *import_command(HALF_IMPORTED, file))
    listed = json.loads(gzip.decompress((ETCD_FILES / "3.5.30.json.gz").read_bytes()))
    keys = [{name: str(value) for name, value in each.items()} for each in listed["kvs"]]
    store = store_of(cluster, IMPORTED)
    store.wait()
    assert store.keys_at() == keys
    contents = {"keys": keys, "leases": store.leases(), "accounts": store.accounts()}
    return {"contents": contents, "revision": store.revision()}


def make(recipe: Recipe, cluster: Cluster, out: pathlib.Path) -> None:
    directory, clock = cluster.folder, Clock(cluster.folder, FUTURE)
    save_backup(clock, directory / "backup")
    node = start_with_stores(cluster, clock, recipe)
    cluster.wait_placed(1)
    clock.ctl("--endpoints", node.url, "backup", "restore", directory / "backup", "--yes")
    store = import_snapshots(clock, cluster)
    restore_parts(clock, node, directory / "backup")
    restores = get_json(node, "/v1/restores")["restores"]
    assert [each["state"] for each in restores] == ["finished", "abandoned", "unfinished"]
    expected = {"restores": restores, "store": store, "etag": restored_etag(node)}
    expected["epoch"] = get_json(node, "/v1/cluster")["epoch"]
    assert expected["epoch"]["cause"] == "restore"
    if recipe.saved:
        save_states(node)
        for group in (IMPORTED, HALF_IMPORTED):
            assert node.ask("POST", f"/v1/groups/{group}/snapshot").status == 200
    end([node], killed=True)
    save_expected(directory, expected)
    pack(directory, [EXPECTED, "1", "backup", *SNAPSHOTS], out / f"{recipe.name}.tar.xz")


def record(out: pathlib.Path) -> None:
    for recipe in RECIPES:
        with recording_cluster() as cluster:
            make(recipe, cluster, out)
