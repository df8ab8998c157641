"""Records three nodes in three zones, with released boundaries and records of backups.

The registry has all of this in its saved state, or only in its log.
"""

import pathlib
import random

from archives import end, save_states, start
from bucket import save_through_s3
from contents import Json, get_json, read_ranges
from dates import FUTURE, Clock
from harness import Cluster, Node, eventually
from history import split
from packing import EXPECTED, pack, recording_cluster, save_expected

ARCHIVES = ("zones-saved.tar.xz", "zones-logs-only.tar.xz")
BACKUP = "zones-backup.tar.xz"
QUICK_MERGES = ["-election_ms=500", "-merge_after_s=1"]
ZONES = {"a": [1], "b": [2], "c": [3]}
KEPT, RELEASED = ["d", "t"], ["m"]


def add_nodes(cluster: Cluster) -> list[Node]:
    """The ports are fixed, because two nodes must find each other while the third is down."""
    for zone, (number,) in ZONES.items():
        node = cluster.add(number, cluster.nodes.get(1), [f"-labels=zone={zone},rack=7"])
        node.raft_port, node.api_port = 8079 + number, 9089 + number
    return list(cluster)


def wait_zones(node: Node) -> None:
    def zones() -> Json:
        listed = node.request("GET", "/v1/health").json().get("zones", [])
        return {zone["name"]: zone["nodes"] for zone in listed}

    eventually(lambda: zones() == ZONES, f"node {node.id} knows the zones")


def backup_records(node: Node) -> list[Json]:
    """Without the fields that depend on the current time."""
    return [
        {name: value for name, value in each.items() if name not in ("age_seconds", "stale")}
        for each in get_json(node, "/v1/backups")["backups"]
    ]


def split_and_merge_automatically(node: Node) -> None:
    """The commands of the registry differ from those for a user's splits and merges."""
    value = random.Random(0).randbytes(20_000)
    for number in range(75):
        assert node.ask("PUT", f"/v1/kv/queue/{number:02}", value).status == 204
    eventually(lambda: len(read_ranges(node)) > 1, "a split by size", 120)
    assert node.ask("DELETE", "/v1/kv?prefix=queue/").status == 204
    eventually(lambda: len(read_ranges(node)) == 1, "the empty ranges are merged", 120)


def make(cluster: Cluster, archive: pathlib.Path) -> None:
    nodes = add_nodes(cluster)
    start(nodes, FUTURE)
    first = cluster.wait_formed()[1]
    wait_zones(first)
    split_and_merge_automatically(first)
    end(nodes, killed=True)
    for node in nodes:
        node.start(["-merge=false"])
    cluster.wait_ready()
    split(first, *sorted(KEPT + RELEASED))
    assert first.ask("POST", "/v1/ranges/release", {"keys": RELEASED + KEPT[:1]}).status == 204
    split(first, KEPT[0])
    full = {"location": "s3://b/p", "follower": "ab12", "max_age": 300,
            "restore_point": "2099-12-31T12:00:00.000Z"}
    for name, body in (("full", full), ("empty", {}), ("deleted", full)):
        assert first.ask("PUT", f"/v1/backups/{name}", body).status == 200
    assert first.ask("DELETE", "/v1/backups/deleted").status == 204
    if archive.name == ARCHIVES[0]:
        clock = Clock(cluster.folder, FUTURE)
        save_through_s3(clock, cluster.folder / "backup", "--endpoints", first.url)
        pack(cluster.folder, ["backup"], archive.with_name(BACKUP))
    for node in nodes:
        backups = backup_records(node)  # This read also waits until the node has applied them.
        if archive.name == ARCHIVES[0]:
            save_states(node)
    end(nodes, killed=True)
    save_expected(cluster.folder, {"backups": backups})
    pack(cluster.folder, [EXPECTED, "1", "2", "3"], archive)


def record(out: pathlib.Path) -> None:
    for name in ARCHIVES:
        with recording_cluster([*QUICK_MERGES, "-range_max_mb=1"]) as cluster:
            make(cluster, out / name)
