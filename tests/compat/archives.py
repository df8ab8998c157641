"""Records state directories with keys, groups, ranges and rules, and a backup of them."""

import dataclasses
import datetime
import json
import pathlib

from appends import write_appends
from bucket import save_through_s3
from contents import SHARDED, etag_of, get_json, group_space, read_groups, read_ranges
from counters import write_counter_rules, write_counters, write_stamped
from dates import FUTURE, PAST, Clock
from expected import Expected, record_etags
from harness import Cluster, Node, eventually
from packing import EXPECTED, pack, recording_cluster
from writer import Writer

GROUPS = (1, 7)
MANAGED_GROUPS = (10, 11)  # The first is in the saved registry, and the second in its log.
SPACES = (SHARDED, *map(group_space, GROUPS))
RULES = {
    "tail": {"start": "t", "constraints": ["disk!=tape"]},
    "binary": {"start_base64": "//4=", "constraints": ["disk!=floppy"]},
}


@dataclasses.dataclass(frozen=True)
class Recipe:
    name: str
    engine: str
    killed: bool
    nodes: int = 1
    flags: tuple[str, ...] = ()


RECIPES = (
    Recipe("rocksdb-stopped", "rocksdb", killed=False),
    Recipe("rocksdb-killed", "rocksdb", killed=True),
    Recipe("memory-stopped", "memory", killed=False),
    Recipe("memory-killed", "memory", killed=True),
    Recipe("three-nodes", "rocksdb", killed=True, nodes=3),
)
HELD = Recipe("version-held", "rocksdb", killed=True, flags=("-hold_cluster_version=6",))


def start(nodes: list[Node], date: datetime.datetime) -> None:
    clock = Clock(nodes[0].state_dir.parent, date)
    for node in nodes:
        node.env = clock.env
        node.start()
    for node in nodes:
        node.wait_ready()


def end(nodes: list[Node], killed: bool) -> None:
    for node in nodes:
        if killed:
            node.kill()
        else:
            assert node.stop() == 0


def wait_newest_version(node: Node) -> None:
    def has_risen() -> bool:
        status = get_json(node, "/v1/cluster")
        return bool(status["cluster_version"] == status["supported_versions"]["max"])

    eventually(has_risen, "the cluster version rises")


def save_states(node: Node) -> None:
    """Moves everything from the log to table files, or to saved states."""
    for shard in read_groups(node) + read_ranges(node):
        assert node.ask("POST", f"/v1/groups/{shard.id}/snapshot").status == 200
    assert node.ask("POST", "/v1/groups/0/snapshot").status == 200


def write_rejected(writer: Writer, round_: str) -> None:
    """A transaction across ranges fails early, because it would have to wait for a reservation."""
    if writer.expected.cluster_version < 6:
        return
    keys = [f"{area}/{round_}/rejected" for area in "bt"]
    selectors = [{"key": key, "mode": "write"} for key in keys]
    reservation = {"keys": selectors, "reserve": {"id": round_, "ms": 2000}}
    assert writer.send(200, "POST", "/v1/txn/refresh", reservation).json()["reserved"]
    body = {
        "compare": [{"key": keys[0], "exists": True}],
        "then": [{"delete": {"key": key}} for key in keys],
    }
    assert not writer.send_stamped(200, "POST", "/v1/txn", json.dumps(body)).json()["succeeded"]
    writer.send(204, "POST", "/v1/txn/release", {"id": round_, "keys": selectors})
    writer.put(SHARDED, keys[0].encode(), b"a second execution would delete it")


def write_round(writer: Writer, round_: str) -> None:
    for space in SPACES:
        writer.write_keys(space, round_)
        writer.write_with_idempotency_keys(space, round_)
        write_counters(writer, space, round_)
        write_stamped(writer, space, round_)
    write_rejected(writer, round_)
    for group in GROUPS:
        writer.write_by_original_route(group, group_space(group), f"original/{round_}")


def write_version_7(writer: Writer, round_: str, managed: int, deleted: int) -> None:
    """The deleted group is created twice, because only a reused number gets a floor."""
    if writer.expected.cluster_version < 7:
        return
    write_counter_rules(writer, round_)
    for space in SPACES[:2]:
        write_appends(writer, space, round_)
    writer.send(201, "POST", "/v1/groups", {"id": managed, "target_voters": 3})
    path = f"/v1/groups/{deleted}"
    for _ in range(2):
        writer.send(201, "POST", "/v1/groups", {"id": deleted, "members": [1]})
        etag = etag_of(writer.send(204, "PUT", f"{path}/kv/k", b"v"))
        writer.send(204, "DELETE", path, If_Match=writer.send(200, "GET", path).headers["ETag"])
    writer.expected.deleted_groups[str(deleted)] = etag


def write_history(cluster: Cluster, writer: Writer) -> None:
    """Leaves each kind of change both in the states and, after them, in the logs."""
    ids = list(cluster.nodes)
    writer.send(201, "POST", "/v1/groups", {"id": 7, "members": [1]})
    writer.send(201, "POST", "/v1/groups", {"id": 8, "members": ids})
    writer.send(204, "PUT", "/8", {"Key": "k", "Value": "of a deleted group"})
    writer.send(204, "DELETE", "/v1/groups/8")
    writer.send(201, "POST", "/v1/groups", {"id": 9, "members": ids})
    writer.items(group_space(9))  # It stays empty.
    write_round(writer, "1")
    for border in (b"c", b"k", b"m\xff", b"t"):
        writer.split(border)
    writer.send(200, "PUT", "/v1/placement/rules/tail", RULES["tail"])
    write_round(writer, "2")
    writer.merge(b"c")
    write_version_7(writer, "2", MANAGED_GROUPS[0], deleted=20)
    save_states(cluster[1])
    writer.send(200, "PUT", "/v1/groups/7/members", ids)  # The others get it as a snapshot.
    for node in list(cluster)[1:]:
        cluster.wait_serving(7, [node.id])
        save_states(node)
    writer.split(b"e")
    writer.split(b"\xff\xfe")
    writer.send(200, "PUT", "/v1/placement/rules/binary", RULES["binary"], If_None_Match="*")
    write_version_7(writer, "3", MANAGED_GROUPS[1], deleted=21)
    write_round(writer, "3")
    writer.merge(b"k")
    writer.note_layout()
    writer.expected.record_etags = record_etags(writer.node)


def make(recipe: Recipe, cluster: Cluster, out: pathlib.Path) -> None:
    flags = [f"-engine={recipe.engine}", *recipe.flags]
    for number in range(1, recipe.nodes + 1):
        node = cluster.add(number, cluster.nodes.get(1), flags)
        node.raft_port, node.api_port = 8079 + number, 9089 + number
        node.join = node.join and cluster[1].raft_address
    nodes = list(cluster)
    start(nodes, FUTURE)
    cluster.wait_voters(1, list(cluster.nodes))
    eventually(
        lambda: [len(r.voters) for r in read_ranges(nodes[0])] == [recipe.nodes], "the first range"
    )
    cluster.wait_registry(recipe.nodes)
    expected = Expected(cluster_version=get_json(nodes[0], "/v1/cluster")["cluster_version"])
    writer = Writer(nodes[0], expected, "compat")
    write_history(cluster, writer)
    for node in nodes:
        expected.check(node)  # The release itself passes the check that its successors must pass.
    end(nodes, recipe.killed)

    start(nodes, PAST)
    if recipe.nodes == 3:
        end([nodes.pop()], killed=False)  # It misses the last writes.
    for space in SPACES:
        writer.put(space, b"last", b"of the second start")
        for area in "bt":
            writer.write_overdue(space, f"{area}/overdue")
    expected.save(cluster.folder / EXPECTED)
    if recipe == RECIPES[0]:
        clock = Clock(cluster.folder, PAST)
        save_through_s3(clock, cluster.folder / "backup", "--endpoints", nodes[0].url)
        pack(cluster.folder, [EXPECTED, "backup"], out / "backup.tar.xz")
    end(nodes, recipe.killed)
    pack(cluster.folder, [EXPECTED, *map(str, cluster.nodes)], out / f"{recipe.name}.tar.xz")


def record(out: pathlib.Path) -> None:
    for recipe in (*RECIPES, HELD):
        with recording_cluster() as cluster:
            make(recipe, cluster, out)
