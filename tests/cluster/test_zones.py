"""No outage, replacement or rule leaves the majority of a group in one zone."""

import pathlib
from collections import Counter
from collections.abc import Callable
from typing import Any

import pytest
from contents import get_json
from harness import PORTS, Cluster, Node, eventually
from test_placement import DEADLINE_S, FAST, ctl, send
from test_restore_state import LAST_PIECE, interrupt

NewCluster = Callable[..., Cluster]
STORE = 7


def zone_of(node_id: int) -> str:
    return "cab"[node_id % 3]


def add(cluster: Cluster, node_id: int) -> Node:
    flags = [f"-labels=zone={zone_of(node_id)}"]
    node: Node = cluster.add(node_id, join=cluster.nodes.get(1), flags=flags).start().wait_ready()
    return node


def start(new_cluster: NewCluster, count: int, *flags: str) -> Cluster:
    cluster = new_cluster(flags=[*FAST, *flags])
    for node_id in range(1, count + 1):
        add(cluster, node_id)
    cluster.wait_placed(3)
    cluster.wait_registry(5 if count >= 5 else 3)
    return cluster


def voters_of(group: dict[str, Any]) -> set[int]:
    return {member["id"] for member in group["members"] if member["type"] == "voter"}


def voters(node: Node, group: int) -> set[int]:
    return voters_of(get_json(node, f"/v1/groups/{group}"))


def range_voters(node: Node) -> list[set[int]]:
    return [voters_of(each) for each in get_json(node, "/v1/ranges")["ranges"]]


def survives_any_zone(ids: set[int]) -> bool:
    return 2 * max(Counter(map(zone_of, ids)).values(), default=0) < len(ids)


def wait_spread(node: Node, *groups: int) -> None:
    def are_spread() -> bool:
        layouts = range_voters(node) + [voters(node, group) for group in groups]
        return all(map(survives_any_zone, layouts))

    eventually(are_spread, "no zone has half of a group's voters", DEADLINE_S)


@pytest.mark.smoke
def test_FourNodesInThreeZones_EveryGroupSurvivesAnyZone(new_cluster: NewCluster) -> None:
    cluster = start(new_cluster, 4)
    one = cluster[1]
    wait_spread(one, 0, 1)
    zones = ["ZONE", *(zone_of(node_id) for node_id in range(1, 5))]
    eventually(
        lambda: [row.split()[-1] for row in ctl(one, "node", "list").splitlines()] == zones,
        "the list of nodes shows their zones",
    )
    for _ in ("first attempt", "retry"):
        ctl(one, "group", "create", "8", "--voters", "3")
    send(one, "POST", "/v1/groups", {"id": STORE, "etcd": {"port": PORTS.take()}}, status=201)
    wait_spread(one, 8, STORE)

    ctl(one, "rule", "set", "default", "--voters", "3", "--learners", "1")
    cluster.wait_placed(4)
    wait_spread(one)


@pytest.mark.long
def test_NodeChangesItsZone_TheLearnersTakeOverItsVotes(new_cluster: NewCluster) -> None:
    cluster = start(new_cluster, 4)
    one, two = cluster[1], cluster[2]
    ctl(one, "rule", "set", "default", "--voters", "3", "--learners", "1")
    cluster.wait_placed(4)
    wait_spread(one, 0, 1)
    two.stop()
    two.start(["-labels=zone=c"]).wait_ready()
    cluster[4].stop()
    cluster[4].start(["-labels=zone=b"]).wait_ready()

    def have_followed() -> bool:
        layouts = [*range_voters(one), voters(one, 0), voters(one, 1)]
        return all(ids in ({1, 2, 4}, {1, 3, 4}) for ids in layouts)

    eventually(have_followed, "the voters are in the new zones", DEADLINE_S)


@pytest.mark.long
def test_ZoneReturnsAfterItsRepair_GetsItsVotersBack(new_cluster: NewCluster) -> None:
    cluster = start(new_cluster, 7, "-repair_groups", "-dead_after_s=5")
    one = cluster[1]
    ctl(one, "group", "create", str(STORE), "1,2,3", "--etcd-port", str(PORTS.take()))
    wait_spread(one, 0, 1, STORE)
    lost = {3, 6}
    for node_id in lost:
        cluster[node_id].kill()

    def is_repaired() -> bool:
        layouts = [*range_voters(one), voters(one, 0), voters(one, STORE)]
        return all(len(ids) >= 3 and not ids & lost for ids in layouts)

    eventually(is_repaired, "zones a and b have all voters", DEADLINE_S)
    for node_id in lost:
        cluster[node_id].start()
    wait_spread(one, 0, 1, STORE)


@pytest.mark.long
def test_DeadNodeIsReplaced_ItsGroupsStayInItsZone(new_cluster: NewCluster) -> None:
    cluster = start(new_cluster, 5)
    one = cluster[1]
    groups = range(STORE, STORE + 4)
    for group in groups:
        ctl(one, "group", "create", str(group), "1,2,3")
    cluster[3].kill()
    add(cluster, 6)
    ctl(one, "node", "remove", "3", "--yes")
    wait_spread(one, 0, 1, *groups)


@pytest.mark.long
@pytest.mark.parametrize("is_used", [False, True])
def test_HalfOfGroupOneIsDead_OnlyItsDataBlocksAProcedure(
    new_cluster: NewCluster, is_used: bool, tmp_path: pathlib.Path
) -> None:
    cluster = new_cluster(flags=FAST).start(3)
    one = cluster[1]
    cluster.add(4, join=one).start().wait_ready()
    cluster.wait_voters(1, [1, 2, 3, 4])
    eventually(lambda: range_voters(one) == [{1, 2, 3}], "the range is on the first nodes")
    if is_used:
        one.write(1, "key", "value")
    source = new_cluster(flags=FAST).start(1)[1]
    assert source.ask("PUT", "/v1/kv/restored", LAST_PIECE).status == 204
    ctl(source, "backup", "save", str(tmp_path / "source"))
    for node_id in (3, 4):
        cluster[node_id].kill()

    def unused_without_quorum() -> list[int]:
        return list(one.request("GET", "/v1/health").json()["unused_without_quorum"])

    if is_used:
        assert "group 1" in send(one, "DELETE", "/v1/nodes/4", status=409)["detail"]
        assert not unused_without_quorum()
        return
    eventually(unused_without_quorum, "health knows that group 1 is unused")
    interrupt([one], tmp_path / "source")
    ctl(one, "backup", "restore", str(tmp_path / "source"), "--continue", "--yes")
    assert one.ask("GET", "/v1/kv/restored").body == LAST_PIECE
    ctl(one, "backup", "save", str(tmp_path / "backup"))
    ctl(one, "backup", "verify", str(tmp_path / "backup"))
    for node_id in (4, 3):
        ctl(one, "node", "remove", str(node_id), "--yes")
    # The group has started again with one voter, and a second node gets no vote.
    cluster.wait_voters(1, [1])
    one.write(1, "key", "value")
    assert get_json(cluster[2], "/v1/nodes/2/set-aside")["copies"] == []
