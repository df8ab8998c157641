"""A voter of an explicit group stays until its successor votes."""

import signal

import pytest
from contents import get_json
from harness import eventually
from test_changes import change, operation, voters


def waiting_changes(node):
    problems = node.request("GET", "/v1/health").json()["problems"]
    return [problem["summary"] for problem in problems if problem["code"] == "change_waiting"]


def start_with_paused_successor(new_cluster, dead_after_s):
    """Returns the cluster, and the operation that moves a vote of group 7 from node 3 to 4."""
    flags = ["-election_ms=500", "-suspect_s=1", "-gone_s=2", f"-dead_after_s={dead_after_s}"]
    cluster = new_cluster(flags=flags).start(4)
    cluster.wait_voters(1, [1, 2, 3, 4])
    change(cluster[1], "POST", "/v1/groups", {"id": 7, "members": [1, 2, 3]}, 201)
    cluster[4].signal(signal.SIGSTOP)
    begun = change(cluster[1], "PUT", "/v1/groups/7/members?wait=0s&force", [1, 2, 4], 202)
    return cluster, begun.json()["operation"]


@pytest.mark.smoke
def test_SuccessorPauses_TheGroupKeepsThreeVoters_AndHealthSaysWhy(new_cluster):
    cluster, number = start_with_paused_successor(new_cluster, 300)
    waiting = eventually(lambda: waiting_changes(cluster[1]), "health reports the change")
    assert "group 7 (node 4 " in waiting[0]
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
