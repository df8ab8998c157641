"""A cluster that grows from one node depends on no other node until it has three."""

from typing import Any

import pytest
from contents import get_json
from harness import PORTS, Node, eventually
from stores import Store, add_node
from test_placement import ctl

FIRST_RANGE = 1 << 62


def roles(node: Node, group: int) -> dict[int, str]:
    members = node.ask("GET", f"/v1/groups/{group}").json().get("members", [])
    return {member["id"]: member["type"] for member in members}


def wait_roles(node: Node, groups: list[int], voters: list[int], learners: list[int]) -> None:
    wanted = {**dict.fromkeys(voters, "voter"), **dict.fromkeys(learners, "learner")}
    for group in groups:
        eventually(lambda group=group: roles(node, group) == wanted, f"group {group} has {wanted}")


def wait_notices(node: Node, *texts: str) -> list[Any]:
    """Until the cluster is healthy, and has exactly one problem for each text."""

    def matches() -> Any:
        health = get_json(node, "/v1/health")
        summaries = [problem["summary"] for problem in health["problems"]]
        is_same = len(summaries) == len(texts) and all(t in s for t, s in zip(texts, summaries))
        return health["status"] == "ok" and is_same and health

    return list(eventually(matches, f"health is ok, with the notices {texts}")["problems"])


def start_pair(cluster: Any) -> list[int]:
    """Node 2 joins node 1, which has a key in each kind of group. Returns these groups."""
    one = add_node(cluster, 1).start().wait_ready()
    ctl(one, "put", "k", "v")
    one.write(1, "k", "v")
    ctl(one, "group", "create", "7", "--voters", "3")
    one.write(7, "k", "v")
    wait_notices(one)
    add_node(cluster, 2, one).start().wait_ready()
    groups = [0, 1, 7, FIRST_RANGE]
    wait_roles(one, groups, [1], [2])
    wait_notices(one, "only node 1 votes")
    return groups


def assert_serves(node: Node) -> None:
    for space in ("/v1", "/v1/groups/1", "/v1/groups/7"):
        assert node.ask("GET", f"{space}/kv/k").text() == "v"
        assert node.ask("PUT", f"{space}/kv/other", b"w").status == 204


@pytest.mark.smoke
def test_SecondNode_ThatIsDiscarded_StopsNothing(new_cluster: Any) -> None:
    cluster = new_cluster()
    groups = start_pair(cluster)
    one = cluster[1]
    assert_serves(cluster[2])
    ctl(cluster[2], "group", "create", "8", "--voters", "1")
    assert roles(one, 8) == {1: "voter"}
    ctl(one, "range", "split", "m")
    eventually(lambda: len(get_json(one, "/v1/ranges")["ranges"]) == 2, "the index has both ranges")
    ctl(one, "range", "merge", str(FIRST_RANGE))
    cluster[2].kill()
    assert_serves(one)
    ctl(one, "node", "remove", "2", "--yes")
    wait_roles(one, groups, [1], [])
    wait_notices(one)


def test_SecondNode_ThatIsDown_LacksLearners(new_cluster: Any) -> None:
    cluster = new_cluster()
    start_pair(cluster)
    one = cluster[1]
    cluster[2].kill()
    ctl(one, "group", "create", "8", "--voters", "3")

    def missing() -> list[str]:
        problems = one.ask("GET", "/v1/health").json()["problems"]
        return [problem["summary"] for problem in problems if problem["code"] == "copies_missing"]

    (summary,) = eventually(missing, "health reports the missing copy")
    assert "a copy on only one of the two nodes: group 8" in summary


def test_ShortRoute_RemovesTheOnlyVoterOfGroupOne(new_cluster: Any) -> None:
    one, two = new_cluster().start(2)
    one.write(1, "k", "v")
    assert two.ask("DELETE", "/1/mgmt/nodes/1").status == 200
    assert one.wait_exit() == 0
    assert two.read(1, "k").text() == "v\n"


@pytest.mark.long("recover")
@pytest.mark.parametrize("procedure", ["remove", "recover"])
def test_SecondNode_TakesOverFromTheOnlyVoter(new_cluster: Any, procedure: str) -> None:
    cluster = new_cluster()
    groups = start_pair(cluster)
    one, two = cluster
    if procedure == "remove":
        ctl(two, "node", "remove", "1", "--yes")
        assert one.wait_exit() == 0
    else:
        assert_serves(two)
        one.kill()
        ctl(two, "unsafe", "recover", "--lost", "1", "--yes")
    wait_roles(two, groups, [2], [])
    assert_serves(two)


def test_StoreFromOneNode_GetsThreeVoters_AndIsRepaired(new_cluster: Any) -> None:
    cluster = new_cluster(flags=["-dead_after_s=2"])
    one = add_node(cluster, 1).start().wait_ready()
    port = PORTS.take()
    ctl(one, "group", "create", "7", "--etcd-port", str(port))
    ctl(one, "group", "create", "8", "1")
    Store(cluster, 7, port, [1], None).wait().put("k", "v")
    for node_id in (2, 3):
        add_node(cluster, node_id, one).start().wait_ready()
    wait_roles(one, [0, 1, 7, FIRST_RANGE], [1, 2, 3], [])

    (notice,) = wait_notices(one, "could give them: group 8")
    ctl(one, *notice["command"].split()[1:])
    wait_notices(one)

    add_node(cluster, 4, one).start().wait_ready()
    cluster[3].kill()
    wait_roles(one, [7], [1, 2, 4], [])
    assert Store(cluster, 7, port, [4], None).wait().get("k", 4) == b"v"
    assert sorted(roles(one, 8)) == [1, 2, 3]
