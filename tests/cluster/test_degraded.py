"""What an operator sees and can do while nodes are down."""

import concurrent.futures
import json
import subprocess

import pytest
from harness import BIN, eventually
from test_lost_majority import FLAGS, ctl, has_registry_leader, reachable
from test_lost_registry import voters_of
from test_ranges import borders_of, nodes_of, split, wait_range


def start(new_cluster, groups):
    """Three nodes that all vote in the registry, and `groups`: their members by id."""
    cluster = new_cluster(flags=["-log_segment_mb=13", "-suspect_s=1", "-gone_s=2"]).start(3)
    eventually(lambda: len(voters_of(cluster[1])) == 3, "group 0 has three voters")
    wanted = [{"id": group, "members": members} for group, members in groups.items()]
    made = cluster[1].ask("POST", "/v1/groups", wanted).json()
    assert {group["status"] for group in made} <= {200, 201}, made
    return cluster


def recovery_says(node, lost, status, code):
    def says():
        body = {"lost": lost, "dry_run": True}
        answer = node.request("POST", "/v1/unsafe/recover", body, timeout=40)
        return (answer.status, answer.json().get("code")) == (status, code)

    eventually(says, f"recovery without {lost} is refused with {code}")


def test_NewGroup_WithoutWaiting_Is202WithItsPlace(new_cluster):
    node = new_cluster().add(1).start().wait_ready()
    made = node.ask("POST", "/v1/groups?wait=0s", {"id": 7, "members": [1]})
    assert (made.status, made.headers["Location"]) == (202, "/v1/groups/7")
    eventually(lambda: node.request("GET", "/v1/groups/7").json().get("leader"), "a leader")
    assert node.ask("POST", "/v1/groups/7/leader", {}).status == 409  # No other voter.


def test_Transfer_ChoosesAVoter_OrIsRefused(cluster):
    def transfer(body, status):
        former = cluster.leader()
        answer = former.request("POST", "/v1/groups/1/leader", body, timeout=40)
        return answer.status == status and (former.id, answer.json())

    _, problem = eventually(lambda: transfer({"id": 99}, 409), "a stranger is refused")
    assert problem["code"] == "conflict"
    former, shown = eventually(lambda: transfer({}, 200), "another voter takes over")
    assert former not in [member["id"] for member in shown["members"] if member["leader"]]


@pytest.mark.smoke
def test_DeadNode_ShowsInListsAndHealth_AndChangesAreForcedAndCancelled(new_cluster, tmp_path):
    cluster = start(new_cluster, {7: [1, 3], 8: [1]})
    one = cluster[1]

    def groups(state):
        return {g["id"] for g in one.ask("GET", f"/v1/groups?state={state}").json()["groups"]}

    def state_of(node):
        return one.ask("GET", f"/v1/nodes/{node}").json()["state"]

    out = tmp_path / "health"
    with open(out, "wb") as file:
        command = [BIN / "multiraftctl", "--endpoints", one.url, "health", "--watch", "-o", "json"]
        watch = subprocess.Popen(command, stdout=file)
    try:
        eventually(lambda: '"ok"' in out.read_text(), "health is ok")
        seen = len(out.read_text())
        cluster[3].kill()
        eventually(lambda: '"unavailable"' in out.read_text()[seen:], "health has changed")
    finally:
        watch.kill()
        watch.wait()
    eventually(lambda: groups("leaderless") == {7}, "group 7 has no leader")
    eventually(lambda: groups("under_replicated") == {0, 1}, "groups 0 and 1 lack a member")

    add = ("--timeout", "60", "-g", "8", "member", "add", "3", "--no-wait")
    assert "would_lose_quorum" in ctl(one, *add, status=1)
    number = ctl(one, *add, "--force").strip()
    assert "running" in ctl(one, "operation", "show", number)
    ctl(one, "operation", "cancel", number)
    assert json.loads(ctl(one, "operation", "show", number, "-o", "json"))["state"] == "cancelled"

    # The removal cannot end, because group 7 has no majority.
    assert one.ask("DELETE", "/v1/nodes/3?force=true&wait=0s").status == 202
    eventually(lambda: state_of(3) == "leaving", "node 3 is leaving")
    assert one.ask("POST", "/v1/nodes/2/drain?wait=0s").status in (200, 202)
    eventually(lambda: state_of(2) == "draining", "node 2 is draining")


def test_Recovery_ThatIsNotCalledFor_IsRefused(new_cluster):
    cluster = new_cluster(flags=FLAGS).start(5)
    one = cluster[1]
    eventually(lambda: len(voters_of(one)) == 5, "group 0 has five voters")
    recovery_says(one, [5], 409, "node_is_live")
    members = [1, 5, {"id": 4, "type": "learner"}]
    assert one.ask("POST", "/v1/groups", {"id": 7, "members": members}).status in (200, 201)
    cluster[4].kill()
    recovery_says(one, [4], 409, "quorum_holds")
    cluster[5].kill()
    recovery_says(one, [5], 409, "node_is_silent")
    cluster[3].kill()
    recovery_says(one, [4, 5], 503, "registry_lost")


@pytest.mark.long
def test_FailedRequests_AreLoggedWithIdGroupAndTerm_ButNotAllOfThem(new_cluster):
    cluster = new_cluster(flags=[*FLAGS, "-workers=1"]).start(2).give_both_a_vote()
    one = cluster[1]
    cluster[2].kill()
    eventually(lambda: one.leader_of(1) is None, "group 1 has no leader")
    with concurrent.futures.ThreadPoolExecutor(50) as pool:
        answers = list(pool.map(lambda _: one.request("GET", "/1/secret", timeout=40), range(50)))
    assert {answer.status for answer in answers} == {503}
    events = one.request("GET", "/v1/events").json()["events"]
    logged = [event["fields"] for event in events if event["text"] == "request failed"]
    ids = {answer.headers["X-Request-Id"] for answer in answers}
    logged = [fields for fields in logged if fields["request_id"] in ids]
    assert 0 < len(logged) < len(answers)
    for fields in logged:
        assert (fields["status"], fields["group"]) == ("503", "1") and int(fields["term"]) > 0
    eventually(lambda: logged[0]["request_id"] in one.log_path.read_text(), "the line is written")
    assert "secret" not in one.log_path.read_text()


def test_RegistryThatMissedAGroup_IsRebuiltFromItsReplicas(new_cluster):
    cluster = start(new_cluster, {6: [1]})
    one, two = cluster[1], cluster[2]
    one.stop()
    assert two.ask("POST", "/v1/groups", {"id": 7, "members": [2]}).status in (200, 201)
    assert two.ask("PUT", "/v1/groups/7/kv/k", b"v").status == 204
    cluster.kill_all()
    one.start(["-force_new_registry"])
    eventually(lambda: reachable(one) and has_registry_leader(one), "a new registry")
    two.start()
    eventually(lambda: reachable(two) and has_registry_leader(two), "node 2 follows it")

    def missing():
        plan = one.ask("POST", "/v1/unsafe/rebuild-registry", {"dry_run": True}).json()
        return [group["id"] for group in plan["groups"]]

    def registered():
        return [group["id"] for group in one.ask("GET", "/v1/groups").json()["groups"]]

    def rebuilt():
        ctl(one, "--timeout", "60", "unsafe", "rebuild-registry", "--yes")
        return 7 in registered()

    eventually(lambda: "7" in missing(), "node 2 reports group 7")
    assert 7 not in registered()
    eventually(rebuilt, "group 7 is registered")
    assert "7" not in missing()
    assert one.ask("POST", "/v1/groups/7/members", {"id": 1}).status == 200
    eventually(lambda: one.get(7, "k").body == b"v\n", "its new member has the data")


def test_RegistryThatMissedASplit_LearnsItFromOneReplica(new_cluster):
    cluster = new_cluster(flags=FLAGS).start(4)
    members = [cluster[node_id] for node_id in nodes_of(wait_range(cluster))]
    (behind,) = [node for node in cluster if node not in members]
    witness = members[0]
    behind.stop()
    split(witness, "m")
    for key in "az":
        assert witness.ask("PUT", f"/v1/kv/{key}", b"v").status == 204
        assert witness.ask("GET", f"/v1/kv/{key}").body == b"v"
    for node in members:
        node.stop()
    behind.start(["-force_new_registry"])
    eventually(lambda: reachable(behind) and has_registry_leader(behind), "a new registry")
    # With one replica each, the ranges have no leaders that could correct the index themselves.
    witness.start()
    eventually(lambda: reachable(witness) and has_registry_leader(witness), "a node follows it")
    assert borders_of(behind) == [""]

    def rebuilt():
        ctl(behind, "--timeout", "60", "unsafe", "rebuild-registry", "--yes")
        return borders_of(behind) == ["", "m"]

    eventually(rebuilt, "the registry has both ranges")
    members[1].start()
    for key in "az":
        assert behind.ask("GET", f"/v1/kv/{key}").body == b"v"
