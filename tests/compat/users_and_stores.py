"""Records state directories with users and an etcd store, their backup, and its snapshot files."""

import dataclasses
import pathlib

from archives import end, save_states
from bucket import save_through_s3
from contents import Json, read_ranges
from dates import FUTURE, Clock
from expected import record_etags
from harness import Cluster, eventually
from packing import EXPECTED, pack, recording_cluster, save_expected
from recorded_tls import RecordedDirectory
from snapshot_formats import format_of_file, set_format, write_formats
from store_history import (
    GROUP,
    RecordedStore,
    add_short_lease,
    add_store_node,
    describe_store,
    limit_store,
    write_store,
)
from users import list_snapshots, new_record, take_snapshots, write_feeds, write_users

BACKUP = "secure-backup.tar.xz"
SNAPSHOT = "store-snapshot.tar.xz"


@dataclasses.dataclass(frozen=True)
class Recipe:
    """Only a secure node gets users."""

    name: str
    engine: str
    killed: bool
    secure: bool


RECIPES = (
    Recipe("secure-rocksdb-killed", "rocksdb", killed=True, secure=True),
    Recipe("secure-memory-killed", "memory", killed=True, secure=True),
    Recipe("store-rocksdb-stopped", "rocksdb", killed=False, secure=False),
)


def start_node(cluster: Cluster, clock: Clock, flags: list[str]) -> RecordedStore:
    """Starts node 1, as a secure node if the cluster's directory has a security directory."""
    node = add_store_node(cluster, flags)
    node.env = clock.env
    is_secure = (cluster.folder / "security").exists()
    if is_secure:
        node.secure(RecordedDirectory(cluster.folder / "security"))
    node.start().wait_ready()
    eventually(lambda: read_ranges(node), "the first range")
    return RecordedStore(cluster, cluster.folder / "tenant/client" if is_secure else None)


def save_snapshot(store: RecordedStore, name: str) -> str:
    """Gives the store this snapshot format, and returns the name of the saved file."""
    file: pathlib.Path = store.cluster.folder / f"store-{name}.db"

    def is_saved() -> bool:
        store.etcdctl("snapshot", "save", file)
        return format_of_file(file.read_bytes()) == name

    set_format(store.node, GROUP, name)
    eventually(is_saved, f"a snapshot in the format {name}")
    return file.name


def make(recipe: Recipe, cluster: Cluster, out: pathlib.Path) -> None:
    directory, clock = cluster.folder, Clock(cluster.folder, FUTURE)
    secrets = ["security", "tenant"] if recipe.secure else []
    if recipe.secure:
        clock.ctl("security", "init", directory / "security")
        clock.ctl("security", "tenant", directory / "tenant")
    store = start_node(cluster, clock, [f"-engine={recipe.engine}"])
    node = store.node
    store.add_group(directory / "tenant/client-ca.crt" if recipe.secure else None)

    # The first round ends up in the saved states, and the second one only in the logs.
    users = new_record()
    formats = {str(GROUP): "etcd"}  # The default for a new store.
    for round_ in (1, 2):
        if round_ == 2:
            save_states(node)
            assert node.ask("POST", f"/v1/groups/{GROUP}/snapshot").status == 200
        if recipe.secure:
            write_users(node, users, str(round_))
            take_snapshots(node, users, str(round_))
            write_feeds(node, users, str(round_))
        limit_store(store, round_)
        compacted = write_store(store, round_)
        formats |= write_formats(node, round_)
    expected: Json = {"users": users, "store": describe_store(store, compacted)}
    expected |= {"formats": formats, "snapshots": list_snapshots(node), "etags": record_etags(node)}
    save_expected(directory, expected)

    if recipe == RECIPES[0]:
        admin = ["--endpoints", node.url, "--security-dir", directory / "security"]
        save_through_s3(clock, directory / "backup", *admin)
        pack(directory, [EXPECTED, "backup", *secrets], out / BACKUP)
    if not recipe.secure:
        files = [save_snapshot(store, name) for name in ("multiraft", "etcd")]
        pack(directory, [EXPECTED, *files], out / SNAPSHOT)
    add_short_lease(store)
    end([node], recipe.killed)
    pack(directory, [EXPECTED, "1", *secrets], out / f"{recipe.name}.tar.xz")


def record(out: pathlib.Path) -> None:
    for recipe in RECIPES:
        with recording_cluster() as cluster:
            make(recipe, cluster, out)
