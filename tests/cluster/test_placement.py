"""Placement: replicas follow the nodes that join, leave and die, and the rules of operators."""

import json
import os
import re
import shutil
import subprocess

import pytest
from harness import BIN, eventually
from load import Load

FAST = ["-election_ms=500", "-workers=1"]
# Longer than the probation of a node that a busy machine has made seem silent.
DEADLINE_S = 180


def send(node, method, path, body=None, status=200):
    """Repeats a request during elections."""
    answer = eventually(
        lambda: (a := node.request(method, path, body, timeout=70)).status < 500 and a, path
    )
    assert answer.status == status, answer
    return answer.json() if answer.body else None


def read(node, path):
    return eventually(lambda: (a := node.request("GET", path)).status < 500 and a, path).body


def ctl(node, *arguments, status=0):
    command = [BIN / "multiraftctl", "--endpoints", node.url, "--timeout", "60", *arguments]
    done = subprocess.run(command, capture_output=True, text=True, stdin=subprocess.DEVNULL)
    assert done.returncode == status, done
    return done.stdout


def wait_layout(node, condition, what):
    """Until condition({first key of a range: its nodes}) holds, and all members vote."""

    def reached():
        ranges = send(node, "GET", "/v1/ranges")["ranges"]
        if any(m["type"] != "voter" for r in ranges for m in r["members"]):
            return False
        return condition({r["start"]: {m["id"] for m in r["members"]} for r in ranges})

    eventually(reached, what, DEADLINE_S)


def labelled(new_cluster, *labels):
    """A running cluster with one node for each text of labels."""
    cluster = new_cluster(flags=FAST)
    for number, text in enumerate(labels, 1):
        cluster.add(number, join=cluster.nodes.get(1), flags=[f"-labels={text}"]).start()
    cluster.wait_ready()
    return cluster


def refusal_of_removal(node, removed):
    """A removal is only judged when the labels of all nodes are known."""

    def all_have_answered():
        nodes = send(node, "GET", "/v1/placement")["nodes"]
        return all(n["labels"] and "is unreachable" not in str(n["reasons"]) for n in nodes)

    eventually(all_have_answered, "all nodes have reported their labels")
    return send(node, "DELETE", f"/v1/nodes/{removed}", status=409)


def all_on(*nodes):
    return lambda layout: all(found == set(nodes) for found in layout.values())


def test_NodesJoinLeaveAndDie_UnderLoad_ReplicasFollow(new_cluster):
    cluster = new_cluster(flags=[*FAST, "-range_max_mb=1", "-dead_after_s=5"]).start(3)
    one = cluster[1]
    borders = [f"k{number:02}" for number in range(20)]
    send(one, "POST", "/v1/ranges/split", {"keys": [*borders, "own-2", "shared-2"]})
    values = {key: os.urandom(700_000) for key in borders}
    for key, value in values.items():
        send(one, "PUT", f"/v1/kv/{key}", value, 204)

    with Load([one, cluster[2]], clients=2, group=None) as load:
        load.wait_progress()
        cluster.add(4, join=one).start().wait_ready()

        def has_its_share():
            # 10 MiB would be even; differences of four full ranges are tolerated.
            nodes = send(one, "GET", "/v1/placement")["nodes"]
            return any(node["id"] == 4 and node["data_bytes"] > 6 << 20 for node in nodes)

        # On a disk that is mostly full only free space counts, and these nodes all have the same.
        disk = shutil.disk_usage(cluster.folder)
        if disk.free > disk.total // 4:
            eventually(has_its_share, "node 4 gets its share", DEADLINE_S)
        load.wait_progress()

        ctl(one, "node", "remove", "3", "--yes", "--no-wait")
        assert cluster[3].wait_exit(DEADLINE_S) == 0
        wait_layout(one, all_on(1, 2, 4), "node 4 has replaced node 3")
        load.wait_progress()

        cluster.add(5, join=one).start().wait_ready()
        cluster[4].kill()
        wait_layout(one, all_on(1, 2, 5), "node 5 has replaced node 4")
        load.wait_progress()

    ctl(one, "placement", "pause")
    load.check(cluster[5], cluster.folder)
    for key, value in values.items():
        assert read(cluster[5], f"/v1/kv/{key}") == value
    logs = "".join(node.log_path.read_text() for node in cluster)
    assert ": leaving_node" in logs


@pytest.mark.smoke
def test_Rules_AreFollowedExplainedAndKept(new_cluster):
    cluster = labelled(new_cluster, "zone=a", "zone=a,disk=ssd", "zone=b", "zone=c")
    one = cluster[1]
    send(one, "PUT", "/v1/kv/x", b"v", 204)
    ctl(one, "rule", "set", "fast", "--start", "m", "--voters", "1", "--constraints", "disk=ssd")
    wait_layout(
        one,
        lambda layout: layout.get("m") == {2} and layout[""] in ({1, 3, 4}, {2, 3, 4}),
        "one range is in all zones, the other one on the fast disk",
    )
    assert read(cluster[4], "/v1/kv/x") == b"v"

    lower, upper = (f"/v1/ranges/{r['id']}" for r in send(one, "GET", "/v1/ranges")["ranges"])
    for path, rule in [(lower, "default"), (upper, "fast")]:
        eventually(
            lambda path=path, rule=rule: "operation" not in (shown := send(one, "GET", path))
            and shown.get("placement", {}).get("rule") == rule,
            "the range is explained",
        )
    for body, status, code in [
        ({"from": 2, "to": 3}, 409, "rule_unsatisfiable"),
        ({"from": 2, "to": 9}, 404, "no_such_node"),
        ({"from": 1, "to": 3}, 404, "no_such_member"),
    ]:
        assert send(one, "POST", f"{upper}/move", body, status)["code"] == code
    kept = refusal_of_removal(one, 2)
    assert kept["code"] == "rule_unsatisfiable" and "rule fast" in kept["detail"]
    ctl(one, "placement", "pause")
    ctl(one, "range", "move", upper.rpartition("/")[2], "2", "3", "--force")
    wait_layout(one, lambda layout: layout["m"] == {3}, "the replica has moved")

    send(one, "PUT", "/v1/placement/rules/odd", {"voters": 0}, 400)
    send(one, "PUT", "/v1/placement/rules/odd", {"start": "z", "constraints": ["disk=tape"]})
    cluster.kill_all()
    for node in cluster:
        node.start()
    cluster.wait_ready()
    eventually(
        lambda: "disk=tape" in str(send(cluster[3], "GET", "/v1/health")["reasons"]),
        "the rule that cannot be met is reported",
    )
    assert json.loads(ctl(one, "placement", "status", "-o", "json"))["paused"]
    ctl(one, "rule", "remove", "odd")
    assert send(one, "GET", "/v1/placement/rules/odd", status=404)["code"] == "no_such_rule"
    assert [row.split()[0] for row in ctl(one, "rule", "list").splitlines()[1:]] == [
        "fast",
        "default",
    ]
    ctl(one, "placement", "resume")
    wait_layout(one, lambda layout: layout["m"] == {2}, "the replica is back")
    assert read(cluster[4], "/v1/kv/x") == b"v"


def test_Removal_ThatWouldBreakTheIsolation_IsRefused(new_cluster):
    one = labelled(new_cluster, "zone=a", "zone=b", "zone=c", "zone=b")[1]
    ctl(one, "rule", "set", "default", "--isolation", "zone")
    wait_layout(one, lambda layout: layout.get("") in ({1, 2, 3}, {1, 3, 4}), "all zones are used")
    assert refusal_of_removal(one, 3)["code"] == "rule_unsatisfiable"

    (only,) = send(one, "GET", "/v1/ranges")["ranges"]
    (in_b,) = {member["id"] for member in only["members"]} - {1, 3}
    assert "is drained" in ctl(one, "node", "drain", str(in_b), "--watch")
    ctl(one, "node", "remove", str(in_b), "--yes")
    wait_layout(one, all_on(*{1, 2, 3, 4} - {in_b}), "the other node of the zone has the range")


def test_ManySilentNodes_HoldTheRepair_UntilItIsForced(new_cluster):
    cluster = new_cluster(flags=[*FAST, "-dead_after_s=2"]).start(5)
    assert not send(cluster[1], "PUT", "/v1/placement", {"force": True})["forced"]
    (only,) = send(cluster[1], "GET", "/v1/ranges")["ranges"]
    members = {member["id"] for member in only["members"]}
    others = set(cluster.nodes) - members
    lost = {max(members), max(others)}
    staying = set(cluster.nodes) - lost
    node = cluster[min(staying)]
    # During the pause both nodes become silent, however far apart the kills are.
    ctl(node, "placement", "pause")
    for number in lost:
        cluster[number].kill()

    def dead_nodes():
        nodes = send(node, "GET", "/v1/placement")["nodes"]
        return {n["id"] for n in nodes if "due for replacement" in str(n["reasons"])}

    eventually(lambda: dead_nodes() == lost, "both nodes count as dead", DEADLINE_S)
    ctl(node, "placement", "resume")
    eventually(
        lambda: "placement force" in send(node, "GET", "/v1/placement")["waiting"],
        "the status says what to do",
    )
    wait_layout(node, all_on(*members), "nothing has moved")
    assert json.loads(ctl(node, "placement", "force", "-o", "json"))["forced"]
    wait_layout(node, all_on(*staying), "the range is repaired")


def test_Status_ShowsTheUseOfProcessors(new_cluster):
    one = new_cluster(flags=FAST).start(1)[1]

    def is_measured():
        for _ in range(20):
            send(one, "PUT", "/v1/kv/x", os.urandom(500_000), 204)
        return 0 < send(one, "GET", "/v1/placement")["nodes"][0]["cpu_percent"] <= 100

    eventually(is_measured, "the node reports that it works")
    assert "CPU%" in ctl(one, "placement", "status")


@pytest.mark.long("False")
@pytest.mark.parametrize("asked", [True, False])
def test_ExplicitGroup_OnADeadNode_IsRepairedOnlyWhenAsked(new_cluster, asked):
    flags = [*FAST, "-dead_after_s=2", *(["-repair_groups"] if asked else [])]
    cluster = new_cluster(flags=flags).start(3)
    one = cluster[1]
    assert one.ask("PUT", "/mgmt/groups", {"GroupID": 7, "IDs": [1, 2, 3]}).status == 200
    send(one, "PUT", "/v1/groups/7/kv/x", b"v", 204)
    wait_layout(one, all_on(1, 2, 3), "the range survives the loss of a node")
    cluster.add(4, join=one).start().wait_ready()
    cluster[3].kill()
    wait_layout(one, all_on(1, 2, 4), "the range is repaired")
    if asked:
        cluster.wait_voters(7, [1, 2, 4])
        assert read(cluster[4], "/v1/groups/7/kv/x") == b"v"
    else:
        assert {m["id"] for m in send(one, "GET", "/v1/groups/7")["members"]} == {1, 2, 3}


def test_Metrics_ShowScoresAndRunningOperations(new_cluster):
    cluster = new_cluster(flags=FAST).start(4)
    one = cluster[1]
    wait_layout(one, lambda layout: len(layout[""]) == 3, "the range has three voters")
    send(one, "PUT", "/v1/placement", {"paused": True})
    holders = {m["id"] for m in send(one, "GET", "/v1/ranges")["ranges"][0]["members"]}

    def nodes_with_a_score():
        text = "".join(node.request("GET", "/metrics").text() for node in cluster)
        scores = re.findall(r'^multiraft_placement_score{node="(\d+)"} (\S+)$', text, re.MULTILINE)
        lowest = min((float(score) for _, score in scores), default=0)
        return len(scores) == 4 and {int(node) for node, score in scores if float(score) > lowest}

    eventually(lambda: nodes_with_a_score() == holders, "the holders have the higher scores")
    removals = 'multiraft_operations_running{kind="remove_node"}'
    assert one.metric(removals) == 0
    # The removal waits, because placement is paused.
    begun = send(one, "DELETE", f"/v1/nodes/{max(holders)}?wait=0s&force=true", status=202)
    eventually(lambda: one.metric(removals) == 1, "the removal is counted")
    path = f"/v1/operations/{begun['operation']}"
    eventually(lambda: "placement has to move" in send(one, "GET", path)["detail"], "it says why")


def test_Merge_IsExplained(new_cluster):
    one = new_cluster(flags=[*FAST, "-range_max_mb=1", "-merge", "-merge_after_s=1"]).start(1)[1]
    send(one, "POST", "/v1/ranges/split", {"keys": ["m"]})
    send(one, "PUT", "/v1/kv/a", os.urandom(500_000), 204)
    lower = send(one, "GET", "/v1/ranges")["ranges"][0]["id"]
    eventually(
        lambda: "together they exceed a quarter" in ctl(one, "range", "show", str(lower)),
        "the range is too large for a merge",
    )


@pytest.mark.long
def test_SmallRanges_AreMerged_ButNotAtAStickyBorder(new_cluster):
    one = new_cluster(flags=[*FAST, "-merge", "-merge_after_s=1"]).start(3)[1]
    send(one, "POST", "/v1/ranges/split", {"keys": ["m"], "sticky_seconds": 3600})
    send(one, "POST", "/v1/ranges/split", {"keys": ["d"], "sticky_seconds": 0})
    send(one, "POST", "/v1/ranges/split", {"keys": ["t"], "sticky_seconds": 15})
    for key in "aenz":
        send(one, "PUT", f"/v1/kv/{key}", key.encode(), 204)
    wait_layout(one, lambda layout: set(layout) == {"", "m"}, "only the sticky border is left")
    lower = send(one, "GET", "/v1/ranges")["ranges"][0]["id"]
    eventually(
        lambda: "was requested" in ctl(one, "range", "show", str(lower)), "the border is explained"
    )
    for key in "aenz":
        assert read(one, f"/v1/kv/{key}") == key.encode()
