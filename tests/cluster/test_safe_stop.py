"""Health, readiness and `node ok-to-stop` follow replication, and not only whether nodes run."""

import os
import signal
import subprocess

import pytest
from harness import BIN, eventually
from test_lost_majority import ctl, has_registry_leader


def verdict(node, stopped, query=""):
    return node.ask("GET", f"/v1/nodes/{stopped}/ok-to-stop{query}").json()


def wait_safe(node, stopped, query=""):
    eventually(lambda: verdict(node, stopped, query)["ok"], f"node {stopped} may stop")


def wait_refusal(node, stopped, text):
    """The reason may take a moment to appear, but no response on the way may allow the stop."""

    def is_explained():
        result = verdict(node, stopped)
        assert not result["ok"], result
        return text in " ".join(result["reasons"])

    eventually(is_explained, text)


def wait_health(node, status, text=""):
    def matches():
        health = node.ask("GET", "/v1/health").json()
        return health["status"] == status and text in str(health["reasons"]) and health

    return eventually(matches, f"health is {status} {text}")


def wait_gauge(node, line):
    eventually(lambda: f"\nmultiraft_health_{line}\n" in node.ask("GET", "/metrics").text(), line)


@pytest.fixture
def healthy(cluster):
    for node in cluster:
        wait_health(node, "ok")
        wait_safe(cluster[1], node.id)
    return cluster


def test_FrozenNode_ForbidsOtherStopsAtOnce_UntilItContinues(healthy):
    leader = eventually(lambda: has_registry_leader(healthy[1]), "a leader of the registry")
    asked = healthy[leader]
    frozen, other = healthy.others(asked)
    command = [BIN / "multiraftctl", "--endpoints", asked.url, "node", "ok-to-stop", str(other.id)]
    frozen.signal(signal.SIGSTOP)
    with subprocess.Popen([*command, "--wait"], stdout=subprocess.PIPE, text=True) as waiting:
        try:
            assert "must keep running" in waiting.stdout.readline()
            frozen.signal(signal.SIGCONT)
            assert waiting.wait(60) == 0
            assert "can be stopped" in waiting.stdout.read()
        finally:
            frozen.signal(signal.SIGCONT)
            waiting.kill()


@pytest.mark.smoke
def test_DrainedNode_ReservesTheStop(healthy):
    ctl(healthy[1], "node", "drain", "3")
    wait_refusal(healthy[2], 2, "node undrain 3")
    wait_safe(healthy[2], 3)
    wait_health(healthy[2], "ok")
    assert "node undrain 3" in ctl(healthy[2], "health", "--exit-when-healthy")
    ctl(healthy[1], "node", "undrain", "3")
    wait_safe(healthy[2], 2)


def test_SmallGroup_NeedsConsent_AlsoThroughANodeWithoutIt(healthy):
    ctl(healthy[1], "group", "create", "8", "2,3")
    wait_refusal(healthy[1], 2, "group 8")
    ctl(healthy[1], "node", "ok-to-stop", "2", status=8)
    assert "group 8" in ctl(healthy[1], "node", "ok-to-stop", "2", "--allow-small-groups", "--wait")
    wait_safe(healthy[1], 1)
    wait_gauge(healthy[1], "failure_tolerance 0")
    ctl(healthy[1], "group", "delete", "8", "--yes")
    wait_gauge(healthy[1], "failure_tolerance 1")


def test_WrongNode_IsAnError_AlsoWithWait(healthy):
    assert "no node 9" in ctl(healthy[1], "node", "ok-to-stop", "9", "--wait", status=3)
    ctl(healthy[1], "node", "ok-to-stop", "one", status=2)


def test_Polling_WakesNoIdleGroup(healthy):
    groups = [{"id": group, "members": [1, 2, 3]} for group in range(100, 130)]
    assert healthy[1].ask("POST", "/v1/groups", groups).status in (200, 201)

    def polls_without_waking():
        before = healthy[1].metric("multiraft_groups_hibernating")
        healthy[1].ask("GET", "/v1/health")
        is_safe = verdict(healthy[1], 2)["ok"]
        return is_safe and min(before, healthy[1].metric("multiraft_groups_hibernating")) >= 30

    eventually(polls_without_waking, "the groups hibernate before and after a check")


@pytest.mark.long
def test_VoterThatWaitsForASnapshot_CountsNowhere(new_cluster):
    """Sending the snapshot takes 48 seconds, unless the nodes restart without the limit."""
    slow = "-snapshot_mb_per_s=1"
    flags = [slow, "-log_keep_mb=1", "-log_keep_entries=10", "-suspect_s=1", "-gone_s=2"]
    cluster = new_cluster(flags=flags).start(3)
    one, two, three = cluster
    wait_health(one, "ok")
    three.stop()
    wait_refusal(one, 2, "node 3")
    for number in range(96):
        assert one.ask("PUT", f"/v1/groups/1/kv/key{number}", os.urandom(1 << 19)).status == 204
    for node in (one, two):
        assert node.ask("POST", "/v1/groups/1/snapshot").status == 200
    three.start().wait_ready()

    wait_refusal(three, 2, "node 3 is waiting for a Raft snapshot")
    assert not three.passes("/readyz?caught_up")
    health = wait_health(one, "degraded", "node 3 is waiting for a Raft snapshot: group 1")
    assert health["failure_tolerance"] == 0
    wait_gauge(two, 'problem{code="replicas_behind"} 1')
    assert one.ask("GET", "/v1/groups/1").json()["state"] != "ok"
    refusal = one.ask("DELETE", "/v1/groups/1/members/2")
    assert (refusal.status, refusal.json()["code"]) == (409, "would_lose_quorum")
    wait_safe(one, 3)

    one.kill()
    two.kill()
    first = wait_health(three, "unavailable", "--lost 1,2")["problems"][0]
    assert first["code"] == "nodes_dead" and one.raft_address in first["summary"]
    assert "node 1 is down" in ctl(three, "node", "ok-to-stop", "1", status=8)
    wait_health(three, "unavailable", "all keys (range ")
    wait_gauge(three, 'status{status="unavailable"} 1')

    for node in (one, two):
        node.flags.remove(slow)
        node.start()
    eventually(lambda: three.passes("/readyz?caught_up"), "node 3 has caught up", 90)
    wait_safe(three, 2)
    two.kill()
    three.write(1, "after", "the stop")
