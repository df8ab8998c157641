"""Records three nodes in three zones, with released boundaries and records of backups.

The registry has all of this in its saved state, or only in its log. From 0.5.0 on, the cluster has
no group 1.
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
DETAILS: Json = {
    "location_id": "id1", "keep": 86_400, "base_max_age": 7200, "groups_max_age": 3600,
    "period": {"oldest": "2099-12-31T01:00:00.000Z", "newest": "2099-12-31T12:00:00.000Z"},
    "base_at": "2099-12-31T02:00:00.000Z", "users_at": "2099-12-31T03:00:00.000Z",
    "groups": [{"id": "7", "saved_at": "2099-12-31T04:00:00.000Z"}, {"id": "8"}], "group_count": 3,
}
CHECKS: Json = {
    "agent_version": 7, "epoch": "1", "head": "0:1.a.2", "previous_head": "",
    "gaps": [{"from": "2099-12-31T11:10:00.000Z", "until": "2099-12-31T11:20:00.000Z"}],
    "gap_count": 4, "verify_max_age": 172_800, "scrubbed_at": "2099-12-31T05:00:00.000Z",
    "point_requests_served": 1, "served_point": "2099-12-31T12:00:00.000Z",
    "last_point_error": "the storage is down",
}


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
    changing = ("age_seconds", "stale", "now", "problems")
    return [
        {name: value for name, value in each.items() if name not in changing}
        | {"is_placeholder": "backup_missing" in each["problems"]}
        for each in get_json(node, "/v1/backups")["backups"]
    ]


def report_details(node: Node) -> None:
    """Gives each field of a record a value, and sends each type of event."""
    later_period = {**DETAILS["period"], "oldest": "2099-12-31T11:00:00.000Z"}
    event = {"location_id": DETAILS["location_id"]}
    for path, body in (
        ("restored", {"restored_from": "continuous", "location": "s3://b/former"}),
        ("detailed", DETAILS),
        ("detailed/events", {"type": "loss_accepted"}),
        ("detailed/events", {"type": "base_requested"}),
        ("detailed/events", {**event, "type": "verified"}),
        *[("detailed/events", {"type": "point_requested"})] * 2,
        ("detailed", {"checks": CHECKS}),
        ("detailed", {"period": later_period, "base_requests_served": 1, "error": "no space left"}),
        ("detailed/events", {**event, "type": "verify_failed", "message": "a file is damaged"}),
    ):
        response = node.ask("POST" if "type" in body else "PUT", f"/v1/backups/{path}", body)
        assert response.status == 200, response
    assert response.json()["history_lost_at"]
    assert response.json()["gaps"] == CHECKS["gaps"]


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
    cluster.wait_placed(3)
    cluster.wait_registry(3)
    first = nodes[0]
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
    report_details(first)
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
    flags = [*QUICK_MERGES, "-range_max_mb=1", "-initial_group_id=0"]
    for name in ARCHIVES:
        with recording_cluster(flags) as cluster:
            make(cluster, out / name)
