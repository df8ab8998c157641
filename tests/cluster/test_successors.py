"""A voter of an explicit group stays until its successor votes."""

import signal

import pytest
from contents import get_json
from harness import eventually
from test_changes import change, operation, voters


def waiting_changes(node):
    problems = node.request("GET", "/v1/health").json()["problems"]
    return [problem for problem in problems if problem["code"] == "change_waiting"]


def flags(dead_after_s):
    return ["-election_ms=500", "-suspect_s=1", "-gone_s=2", f"-dead_after_s={dead_after_s}"]


def remove_three_while_four_is_paused(new_cluster, dead_after_s, has_group=True):
    """Returns the cluster and the removal. Only node 4 can take over the replicas of node 3."""
    cluster = new_cluster(flags=flags(dead_after_s)).start(3)
    cluster.wait_placed(3)
    if has_group:
        change(cluster[1], "POST", "/v1/groups", {"id": 7, "members": [1, 2, 3]}, 201)
    cluster.add(4, join=cluster[1]).start().wait_ready()
    cluster.wait_voters(1, [1, 2, 3, 4])
    cluster[4].signal(signal.SIGSTOP)
    eventually(lambda: get_json(cluster[1], "/v1/nodes/4")["state"] == "dead", "node 4 is dead")
    begun = change(cluster[1], "DELETE", "/v1/nodes/3?wait=0s", status=202)
    return cluster, begun.json()["operation"]


def start_with_paused_successor(new_cluster, dead_after_s):
    """Returns the cluster, and the operation that moves a vote of group 7 from node 3 to 4."""
    cluster = new_cluster(flags=flags(dead_after_s)).start(4)
    cluster.wait_voters(1, [1, 2, 3, 4])
    change(cluster[1], "POST", "/v1/groups", {"id": 7, "members": [1, 2, 3]}, 201)
    cluster[4].signal(signal.SIGSTOP)
    begun = change(cluster[1], "PUT", "/v1/groups/7/members?wait=0s&force", [1, 2, 4], 202)
    return cluster, begun.json()["operation"]


@pytest.mark.smoke
def test_SuccessorPauses_TheGroupKeepsThreeVoters_AndHealthSaysWhy(new_cluster):
    cluster, number = start_with_paused_successor(new_cluster, 300)
    waiting = eventually(lambda: waiting_changes(cluster[1]), "health reports the change")
    assert "group 7 (node 4 " in waiting[0]["summary"]
    assert waiting[0]["command"] == f"multiraftctl operation cancel {number}"
    assert voters(cluster[1], 7) == [1, 2, 3]
    cluster[4].signal(signal.SIGCONT)
    assert operation(cluster[1], number, "60s")["state"] == "done"
    cluster.wait_voters(7, [1, 2, 4])


def test_SuccessorStaysAway_TheChangeFailsAndIsRolledBack(new_cluster):
    cluster, number = start_with_paused_successor(new_cluster, 2)
    ended = operation(cluster[1], number, "60s")
    assert ended["state"] == "failed" and "Start node 4" in ended["detail"], ended
    eventually(
        lambda: [m["id"] for m in get_json(cluster[1], "/v1/groups/7")["members"]] == [1, 2, 3],
        "the learner is gone",
    )
    assert voters(cluster[1], 7) == [1, 2, 3]
    cluster[4].signal(signal.SIGCONT)


def test_LiveNodeIsRemoved_WhileTheOnlySpareNodePauses_ItKeepsItsVote(new_cluster):
    cluster, number = remove_three_while_four_is_paused(new_cluster, 300)
    [waiting] = eventually(lambda: waiting_changes(cluster[1]), "health reports the removal")
    assert voters(cluster[1], 7) == [1, 2, 3]
    assert "group 7 (node 4 " in waiting["summary"]
    assert waiting["command"] == f"multiraftctl operation cancel {number}"
    eventually(
        lambda: "node 4, which is down" in operation(cluster[1], number)["detail"],
        "the operation names the node",
    )
    cluster[4].signal(signal.SIGCONT)
    assert operation(cluster[1], number, "60s")["state"] == "done"
    cluster.wait_voters(7, [1, 2, 4])


def test_LiveNodeIsRemoved_AndTheOnlySpareNodeStaysAway_TheRemovalIsRolledBack(new_cluster):
    cluster, number = remove_three_while_four_is_paused(new_cluster, 2)
    ended = operation(cluster[1], number, "60s")
    assert ended["state"] == "failed" and "Start node 4" in ended["detail"], ended
    assert voters(cluster[1], 7) == [1, 2, 3]
    cluster[4].signal(signal.SIGCONT)


def test_OnlyRangesWaitForTheSpareNode_HealthNamesTheRemoval_UntilANodeIsAdded(new_cluster):
    cluster, number = remove_three_while_four_is_paused(new_cluster, 2, has_group=False)

    def is_reported_without_a_move():
        listed = get_json(cluster[1], "/v1/operations")["operations"]
        running = [each["id"] for each in listed if each["state"] == "running"]
        commands = [problem["command"] for problem in waiting_changes(cluster[1])]
        return running == [number] and commands == [f"multiraftctl operation cancel {number}"]

    eventually(is_reported_without_a_move, "health reports the removal")
    cluster.add(5, join=cluster[1]).start().wait_ready()
    assert operation(cluster[1], number, "60s")["state"] == "done"
    cluster[4].signal(signal.SIGCONT)
