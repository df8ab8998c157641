"""Health and leaders follow from facts: without gossip, without a majority, with a wrong clock."""

import struct
import time

import pytest
from harness import STEADY, eventually
from preload import preload

QUICK = ["-engine=memory", "-workers=1", "-suspect_s=1", "-gone_s=2"]

# Adds the seconds in a file to the time of day. The file is mapped, so a test can make it jump.
SKEW_LIBRARY = """
#include <fcntl.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
static volatile long long* skew;
__attribute__((constructor)) static void map_skew(void) {
  skew = mmap(0, sizeof *skew, PROT_READ, MAP_SHARED, open(getenv("SKEW_FILE"), O_RDONLY), 0);
}
int clock_gettime(clockid_t clock, struct timespec* now) {
  const int result = syscall(SYS_clock_gettime, clock, now);
  if (clock == CLOCK_REALTIME && skew) now->tv_sec += *skew;
  return result;
}
"""


def health(node):
    return node.ask("GET", "/v1/health").json()


def wait_reason(node, text):
    eventually(lambda: any(text in reason for reason in health(node)["reasons"]), text)


def wait_healthy(node):
    eventually(lambda: health(node)["status"] == "ok", f"node {node.id} says ok")


def listed(node, group):
    groups = node.ask("GET", "/v1/groups").json()["groups"]
    return next((row for row in groups if int(row["id"]) == group), {})


def create(node, groups, members):
    body = [{"id": group, "members": members} for group in groups]
    assert node.ask("POST", "/v1/groups", body).status in (200, 201, 202)


def lead(cluster, group, node):
    def leads():
        cluster.leader(group).request("POST", f"/v1/groups/{group}/leader", {"id": node.id})
        return node.leader_of(group) == node.id

    eventually(leads, f"node {node.id} leads group {group}")


def test_NodeWithoutGossip_LeadsAndJudgesLikeAnyOther(new_cluster):
    cluster = new_cluster(flags=QUICK)
    first = cluster.add(1)
    cluster.add(2, join=first, flags=["-gossip=off"])
    cluster.add(3, join=first)
    cluster.start_added()
    create(first, [2], [2])
    create(first, [3], [1, 3])
    create(first, range(4, 10), [1, 2, 3])
    for node in cluster:
        for group in range(1, 10):
            eventually(lambda n=node, g=group: listed(n, g).get("state") == "ok", f"group {group}")
        wait_healthy(node)
    cluster[3].kill()
    eventually(lambda: listed(cluster[2], 3)["state"] == "leaderless", "group 3 has no leader")


def test_GroupThatLosesItsMajority_IsLeaderlessOnNodesWithoutIt(new_cluster):
    cluster = new_cluster(flags=QUICK).start(5)
    create(cluster[1], [7], [2, 4, 5])
    cluster.wait_voters(7, [2, 4, 5])
    lead(cluster, 7, cluster[5])
    eventually(lambda: listed(cluster[1], 7).get("leader") == 5, "node 1 knows the leader")
    cluster[2].kill()
    cluster[4].kill()
    eventually(lambda: listed(cluster[1], 7)["state"] == "leaderless", "node 1 knows of the loss")
    assert not listed(cluster[1], 7).get("leader")
    assert cluster[1].ask("GET", "/v1/groups/7").json()["state"] == "leaderless"
    assert health(cluster[1])["status"] == "unavailable"
    cluster[2].start()
    eventually(lambda: listed(cluster[1], 7)["state"] == "under_replicated", "a leader again")


@pytest.mark.long("-7200")
@pytest.mark.parametrize("skew_s", [7200, -7200])
def test_WrongClock_IsReported_AndNothingExpiresEarlyOrLate(new_cluster, tmp_path, skew_s):
    skew_file = tmp_path / "skew"
    skew_file.write_bytes(struct.pack("q", skew_s))

    def set_skew(seconds):
        with open(skew_file, "r+b") as file:
            file.write(struct.pack("q", seconds))

    cluster = new_cluster(flags=QUICK)
    right = cluster.add(1)
    cluster.add(2, join=right)
    wrong = cluster.add(3, join=right)
    wrong.env = {**preload(tmp_path / "skew.so", SKEW_LIBRARY), "SKEW_FILE": str(skew_file)}
    cluster.start_added()
    keys = "/v1/groups/1/kv"
    lead(cluster, 1, right)
    assert right.ask("PUT", f"{keys}/lock?ttl=3600", b"mine").status == 204
    order = ("PUT", f"{keys}/order", b"v", {"Idempotency-Key": "order-1"})
    first = right.ask(*order).headers["etag"]

    def check_as_leader():
        assert wrong.ask("PUT", f"{keys}/hour?ttl=3600", b"v").status == 204
        written = time.monotonic()
        assert wrong.ask("PUT", f"{keys}/second?ttl=1", b"v").status == 204
        eventually(lambda: right.ask("GET", f"{keys}/second").status == 404, "the key expires")
        assert time.monotonic() - written > 0.7
        for node in (right, wrong):
            for key in ("lock", "hour"):
                left_s = int(node.ask("GET", f"{keys}/{key}").headers["multiraft-expires-in"])
                assert 3400 < left_s <= 3601
        assert wrong.ask(*order).headers["etag"] == first

    lead(cluster, 1, wrong)
    check_as_leader()
    for node in cluster:
        wait_reason(node, "s ahead)" if skew_s > 0 else "s behind)")
        node.wait_logged("the clock of node 3 is")
    assert wrong.metric("multiraft_clock_offset_seconds") == pytest.approx(skew_s, abs=5)
    set_skew(0)
    wait_healthy(right)
    # It jumps while the node leads and only one other clock runs.
    cluster[2].kill()
    lead(cluster, 1, wrong)
    set_skew(skew_s)
    check_as_leader()


def test_DrainedNode_IsHandedNoLeadership(new_cluster):
    cluster = new_cluster(flags=[*QUICK, *STEADY]).start(3)
    groups = range(2, 12)
    create(cluster[1], groups, [1, 2, 3])
    assert cluster[1].ask("POST", "/v1/nodes/3/drain").status == 200
    for group in groups:
        lead(cluster, group, cluster[1])
    refusal = cluster.leader(2).ask("POST", "/v1/groups/2/leader", {"id": 3})
    assert refusal.status == 409 and "drained" in refusal.json()["detail"]
    campaigns = cluster[3].metric("multiraft_elections_total")
    changes = cluster[3].metric("multiraft_leader_changes_total")
    cluster[1].stop()
    for group in groups:
        eventually(lambda g=group: cluster[3].leader_of(g) == 2, f"node 2 leads group {group}")
    assert cluster[3].metric("multiraft_elections_total") == campaigns
    assert cluster[3].metric("multiraft_leader_changes_total") > changes
    assert cluster[2].metric("multiraft_elections_total") > 0


@pytest.mark.long
def test_NodeThatJoinsWithoutGroupOne_GetsItsShareOfSmallRanges(new_cluster):
    cluster = new_cluster(flags=[*QUICK, *STEADY]).start(3)
    borders = {"keys": [f"k{n:02}" for n in range(20)]}
    assert cluster[1].ask("POST", "/v1/ranges/split", borders, timeout=60).status == 200
    assert cluster[1].ask("DELETE", "/v1/groups/1").status in (200, 202, 204)
    new = cluster.add(4, join=cluster[1]).start().wait_ready()
    assert new.ask("PUT", "/v1/kv/k", b"v").status == 204

    def replicas():
        nodes = cluster[1].ask("GET", "/v1/placement").json()["nodes"]
        return sum(node["replicas"] - node["incoming"] for node in nodes if node["id"] == 4)

    eventually(lambda: replicas() >= 14, "14 of 63 replicas", deadline_s=60)
    wait_healthy(new)
    complete = {"total": 21, "leaderless": 0, "under_replicated": 0}
    eventually(lambda: health(new)["ranges"] == complete, "all ranges are complete")
    cluster[3].kill()
    eventually(lambda: health(new)["ranges"]["under_replicated"] >= 14, "the ranges of node 3")
