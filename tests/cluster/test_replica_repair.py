"""Replicas that differ make health degraded, and are replaced if a majority agrees."""

import base64
import json
import os
import re
import signal

import pytest
from harness import STEADY, eventually
from stores import Store, b64, start_with_stores
from test_backup import ctl
from test_state_comparison import DIFFERENT, EQUAL, damage_memory

FLAGS = [*STEADY, "-compare_every_s=1"]
DIFFERING = "multiraft_groups_differing"


def health(node):
    return node.ask("GET", "/v1/health").json()


def wait_degraded(node, reason):
    def is_degraded():
        shown = health(node)
        return shown["status"] == "degraded" and any(reason in text for text in shown["reasons"])

    eventually(is_degraded, f"health reports {reason!r}")


def own_copy(node, path):
    """None while the node has no replica that can answer."""
    not_forwarded = "&redirect=1" if path.startswith("/v1/kv") else ""
    answer = node.request("GET", f"{path}?consistency=local&unverified=true{not_forwarded}")
    return answer.text() if answer.status == 200 else None


def assert_serves_no_result(node, path):
    """`path` is that of the key k."""
    impatient = {"Multiraft-Timeout": "300"}
    keys = path.removesuffix("/kv/k")
    reading_write = {"then": [{"get": {"key": "k"}}, {"put": {"key": "other", "value": "v"}}]}
    for method, target, body, headers in (
        ("GET", path, None, {}),
        ("GET", path + "?consistency=local", None, {}),
        ("GET", path + "?consistency=local&max_staleness=10s", None, {}),
        ("GET", keys + "/watch?key=k", None, {}),
        ("POST", keys + "/txn", reading_write, {}),
        ("PUT", path, b"v", {"If-None-Match": "*"}),
        ("DELETE", path, None, {}),
    ):
        refusal = node.request(method, target, body, impatient | headers)
        assert refusal.status == 503, (method, target, refusal)
    assert node.ask("PUT", path + "-plain", b"v").status == 204


def wait_repaired(cluster, path, value):
    for node in cluster:
        eventually(lambda node=node: own_copy(node, path) == value, "the right value")
    for node in cluster:
        eventually(lambda node=node: health(node)["status"] == "ok", "health")


def store(cluster, kind):
    """Returns the group, the path of a new key in it, and its value."""
    group, path = 1, "/v1/groups/1/kv/k"
    if kind == "range":
        cluster.wait_placed(3)
        group, path = int(cluster[1].ask("GET", "/v1/ranges").json()["ranges"][0]["id"]), "/v1/kv/k"
    value = os.urandom(32).hex()
    assert cluster[1].ask("PUT", path, value.encode()).status == 204
    for node in cluster:
        eventually(lambda node=node: own_copy(node, path) == value, "the value")
    # Members that have joined are copies, and have no vote until all were found equal.
    rounds = cluster[1].metric(EQUAL)
    eventually(lambda: cluster[1].metric(EQUAL) >= rounds + 4, "two comparisons of both groups")
    return group, path, value


@pytest.mark.long("group")
@pytest.mark.parametrize("kind", ["group", "range"])
def test_Minority_IsNamedAndReplaced_AsFollowerAndThenAsLeader(new_cluster, kind):
    cluster = new_cluster(flags=[*FLAGS, "-engine=memory"]).start(3)
    for pick in (lambda group: cluster.followers(group)[0], cluster.leader):
        group, path, value = store(cluster, kind)
        victim = pick(group)
        before = {node: node.metric(DIFFERENT) for node in cluster}
        damage_memory(victim, value.encode())
        line = rf"group {group} at index \d+: the state of node {victim.id} differs from that of"
        for node in cluster:
            if node is not victim:
                eventually(lambda node=node: node.metric(DIFFERENT) > before[node], "the count")
                eventually(lambda node=node: re.search(line, node.log_path.read_text()), line)
        wait_repaired(cluster, path, value)
        cluster.wait_voters(group, [1, 2, 3])


@pytest.mark.long("range")
@pytest.mark.parametrize("kind", ["group", "range"])
def test_NoMajority_StaysDegraded_UntilTheOperatorKeepsOneCopy(new_cluster, kind):
    cluster = new_cluster(flags=[*STEADY, "-compare_every_s=3", "-engine=memory"]).start(3)
    group, path, value = store(cluster, kind)
    # Two faults that do not agree with each other, between two comparisons.
    other = os.urandom(32).hex()
    assert cluster[1].ask("PUT", path + "2", other.encode()).status == 204
    eventually(lambda: own_copy(cluster[3], path + "2") == other, "the second value")
    cluster[3].signal(signal.SIGSTOP)
    damage_memory(cluster[1], value.encode())
    damage_memory(cluster[3], other.encode())
    for node in cluster:
        eventually(lambda node=node: node.metric(DIFFERING) == 1, "the gauge")
    wait_degraded(cluster[2], "member set NODE")
    assert own_copy(cluster[1], path) == "?" + value[1:]
    refusal = cluster[1].request("GET", path, headers={"Multiraft-Timeout": "1000"})
    assert refusal.status == 503, refusal
    assert kind == "range" or "none has a majority" in refusal.text()
    assert_serves_no_result(cluster[1], path)

    members = f"/v1/groups/{group}/members"
    assert cluster[2].ask("PUT", members + "?wait=30s", [2]).status == 200
    if kind == "group":
        assert cluster[2].ask("PUT", members + "?wait=30s", [1, 2, 3]).status == 200
    cluster.wait_voters(group, [1, 2, 3])
    wait_repaired(cluster, path, value)
    wait_repaired(cluster, path + "2", other)
    assert cluster[1].ask("GET", path).text() == value
    # The operator may have chosen the wrong copy.
    for node in (1, 3):
        listed = json.loads(ctl(cluster[node], "set-aside", "list", "-o", "json"))["copies"]
        (copy,) = (each["id"] for each in listed if each["node"] == node)
        rows = ctl(cluster[node], "set-aside", "read", node, copy)
        assert "?" + (value if node == 1 else other)[1:] in rows


@pytest.mark.long("range")
@pytest.mark.parametrize("kind", ["group", "range"])
def test_TwoThatDifferWhileTheThirdIsDown_ServeNothing_AndItsReturnRepairsThem(new_cluster, kind):
    cluster = new_cluster(flags=[*FLAGS, "-engine=memory"]).start(3)
    group, path, value = store(cluster, kind)
    away, victim = cluster.followers(group)
    away.kill()
    damage_memory(victim, value.encode())
    for node in cluster.others(away):
        eventually(lambda node=node: node.metric(DIFFERING) == 1, "the gauge")
        assert_serves_no_result(node, path)
    wait_degraded(victim, "differed at their last comparison")
    away.start().wait_ready()
    wait_repaired(cluster, path, value)
    assert victim.ask("GET", path).text() == value


def test_StoreWhoseReplicasDiffer_ServesOnlyInspections_AndKeepsItsLeases(new_cluster):
    cluster = start_with_stores(new_cluster(flags=[*FLAGS, "-engine=memory"]))
    etcd, value = Store.create(cluster), os.urandom(32).hex()
    etcd.put("k", value)
    away, victim = cluster.followers(etcd.group)
    assert etcd.get("k", victim.id) == etcd.get("k", away.id) == value.encode()
    away.kill()
    lease = etcd.call("lease/grant", {"TTL": 10}, victim.id)["ID"]
    damage_memory(victim, value.encode())
    key = {"key": b64("k")}
    for node in cluster.others(away):
        eventually(lambda node=node: not etcd.serves(node.id), "the store refuses calls")
        for call, body in ("range", {**key, "serializable": True}), ("put", key), ("txn", {}):
            status, refusal = etcd.post(f"kv/{call}", body, node.id)
            assert status == 503 and "replicas of this store differ" in refusal["message"]
        assert etcd.post("maintenance/status", {}, node.id)[0] == 200
    connection = etcd.connect(victim.id)
    connection.request("POST", "/v3/kv/range", json.dumps({**key, "serializable": True}),
                       {"Grpc-Metadata-Unverified": "true"})
    (own,) = json.loads(connection.getresponse().read())["kvs"]
    connection.close()
    assert base64.b64decode(own["value"]).decode() == "?" + value[1:]
    # Comparisons are a second apart, and serve as a clock.
    rounds = victim.metric(DIFFERENT)
    eventually(lambda: victim.metric(DIFFERENT) >= rounds + 12, "the lease is overdue", 120)

    away.start().wait_ready()
    (right,) = (node.id for node in cluster if node not in (away, victim))
    assert int(etcd.wait([right]).call("lease/timetolive", {"ID": lease}, right)["TTL"]) > 0
    # Through the faulty node, every response has the right value from the first one on.
    assert etcd.wait([victim.id]).get("k", victim.id) == value.encode()


def test_WrongLeaderThatCannotBeReplacedYet_HandsOver_AndServesNothing(new_cluster):
    cluster = new_cluster(flags=[*FLAGS, "-engine=memory"]).start(3)
    group, path, value = store(cluster, "group")
    absent = cluster.add(4, join=cluster[1], flags=["-initial_group_id=7"])
    assert cluster[1].ask("POST", "/v1/groups", {"id": 7, "members": [1]}).status == 201
    absent.start().wait_ready().kill()
    del cluster.nodes[absent.id]
    # As in a split or a merge, the registry replaces nobody while this change is in progress.
    change = cluster[1].ask("PUT", f"/v1/groups/{group}/members?wait=0s&force", [1, 2, 3, 4])
    assert change.status == 202, change
    victim = cluster.leader(group)
    damage_memory(victim, value.encode())
    eventually(lambda: victim.request("GET", path).status == 307, "a redirect")
    eventually(lambda: cluster.leader(group) is not victim, "another leader")
    assert own_copy(victim, path) == "?" + value[1:]
    assert victim.ask("GET", path + "?forward=1").text() == value
    reading_write = {"then": [{"get": {"key": "k"}}, {"put": {"key": "other", "value": "v"}}]}
    assert value in victim.ask("POST", f"/v1/groups/{group}/txn", reading_write).text()


@pytest.mark.long("range-spare node", "group-*")
@pytest.mark.parametrize(
    "kind, way_out", [("range", "spare node"), ("range", "node remove"), ("group", "node remove")]
)
def test_VoterThatDiesAfterTheVerdict_HoldsNothingUp(new_cluster, kind, way_out):
    flags = ["-election_ms=1500", "-compare_every_s=2", "-engine=memory", "-dead_after_s=1"]
    cluster = new_cluster(flags=flags).start(3)
    group, path, value = store(cluster, kind)
    right = cluster.leader(group)
    lost, victim = cluster.others(right)

    def index():
        return int(right.ask("GET", path + "?consistency=local").headers["multiraft-index"])

    # The victim's hash comes last, when the other follower has given its own and is dead.
    damage_memory(victim, value.encode(), then=signal.SIGSTOP)
    before = index()
    eventually(lambda: index() >= before + 3, "a checkpoint and two hashes")
    lost.kill()
    victim.signal(signal.SIGCONT)
    right.wait_logged("differs from that of the majority")
    if kind == "range":
        eventually(lambda: victim.ask("GET", path).text() == value, "no wrong value is served")
        assert victim.request("GET", path + "?consistency=local&redirect=1").status == 307
    else:
        eventually(lambda: victim.ask("GET", path).status == 307, "no wrong value is served")
    if way_out == "spare node":
        cluster.add(4, join=right).start().wait_ready()
    else:
        assert right.ask("DELETE", f"/v1/nodes/{lost.id}?wait=30s").status == 200
    del cluster.nodes[lost.id]
    for node in cluster:
        eventually(lambda node=node: own_copy(node, path) == value, "the right value", 60)


@pytest.mark.smoke
def test_DamagedTableFile_IsFoundWithoutAReader_AndNoKeyIsLost(new_cluster):
    cluster = new_cluster(flags=FLAGS).start(3)
    values = {f"/v1/groups/1/kv/k{i:03}": os.urandom(500).hex() for i in range(100)}
    for path, value in values.items():
        assert cluster[1].ask("PUT", path, value.encode()).status == 204
    victim = cluster[3]
    eventually(lambda: own_copy(victim, max(values)) is not None, "the last key")
    victim.stop()
    table = max((victim.state_dir / "kv").glob("*.sst"), key=lambda file: file.stat().st_size)
    data = bytearray(table.read_bytes())
    data[len(data) // 2] ^= 1
    table.write_bytes(data)
    victim.start()
    cluster[1].wait_logged("the state of node 3 differs from that of the majority")
    victim.wait_logged(table.name)
    # The node itself ends as soon as a compaction meets the file.
    for path, value in values.items():
        assert cluster[1].ask("GET", path).text() == value


def test_CopyOfAWrongLeader_DoesNotOutvoteTheRightReplica(new_cluster):
    cluster = new_cluster(flags=[*FLAGS, "-engine=memory"]).start(3)
    group, path, value = store(cluster, "group")
    leader = cluster.leader()
    right, away = cluster.others(leader)
    away.stop()
    # More than the leader sends ahead, so that nothing later can reach the node from the log.
    for _ in range(600):
        assert leader.ask("PUT", path + "2", b"filler").status == 204
    damage_memory(leader, value.encode())
    assert leader.ask("PUT", path + "2", b"later").status == 204
    assert leader.ask("POST", f"/v1/groups/{group}/snapshot").status == 200
    away.start().wait_ready()
    eventually(lambda: own_copy(away, path) == "?" + value[1:], "a copy of the leader")
    eventually(lambda: any("member set" in text for text in health(right)["reasons"]), "advice")
    assert own_copy(right, path) == value
