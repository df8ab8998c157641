"""Idle groups of real nodes hibernate, serve, and survive a node that freezes."""

import signal
import uuid

import pytest
from events import Events
from harness import eventually

GROUPS = range(10, 40)


def gauge(node, name):
    lines = node.request("GET", "/metrics").text().splitlines()
    return next(float(line.split()[1]) for line in lines if line.startswith(name + " "))


def wait_hibernating(nodes):
    for node in nodes:
        eventually(
            lambda node=node: gauge(node, "multiraft_groups_hibernating") >= len(GROUPS),
            f"the groups of node {node.id} hibernate",
        )


@pytest.mark.smoke
def test_NodeFreezes_IdleGroupsElectByThemselves_AndHibernateAgain(new_cluster):
    cluster = new_cluster().start(3)
    one = cluster[1]
    for group in GROUPS:
        made = one.ask("PUT", "/mgmt/groups", {"GroupID": group, "IDs": [1, 2, 3]})
        assert made.status == 200, made
    wait_hibernating(cluster)
    frozen = cluster.leader(GROUPS[0])
    others = [node for node in cluster if node is not frozen]
    frozen.signal(signal.SIGSTOP)
    # Only metrics are asked for, which wake no group.
    eventually(
        lambda: sum(gauge(node, "multiraft_groups_led") for node in others)
        == gauge(others[0], "multiraft_groups"),
        "the others lead all groups",
    )
    for group in GROUPS:
        eventually(lambda group=group: others[0].put(group, "k", "new").status == 204, "a write")
    wait_hibernating(others)
    frozen.signal(signal.SIGCONT)
    for group in GROUPS:
        path = f"/v1/groups/{group}/kv/k?consistency=local"
        eventually(lambda path=path: frozen.request("GET", path).body == b"new", "it catches up")
    wait_hibernating(cluster)


def wait_all_hibernating(cluster):
    def all_but_group_zero(node):
        return gauge(node, "multiraft_groups_hibernating") == gauge(node, "multiraft_groups") - 1

    eventually(lambda: all(map(all_but_group_zero, cluster)), "all groups hibernate")


def test_KeyOfAnIdleGroup_Expires_AndItsWatcherIsTold(new_cluster):
    cluster = new_cluster().start(3)
    node = cluster.followers()[0]
    path = "/v1/groups/1/kv/k"

    def is_gone(index):
        """Neither local reads nor watches wake the group."""
        return node.request("GET", f"{path}?consistency=local&min_index={index}").status == 404

    def hibernates_with_the_key():
        """The index of the write, unless a slow machine let the key expire first."""
        written = node.ask("PUT", f"{path}?ttl=3", b"v", {"Idempotency-Key": uuid.uuid4().hex})
        assert written.status == 204, written
        index = written.headers["ETag"].strip('"')
        wait_all_hibernating(cluster)
        return not is_gone(index) and index

    index = eventually(hibernates_with_the_key, "the group hibernates before the key expires")
    with Events(node, f"?key=k&from_index={index}") as events:
        eventually(lambda: is_gone(index), "the key is gone")
        assert events.take()[0].kind == "delete"
    wait_all_hibernating(cluster)


def test_LeaderThatWasReplacedWhileItHibernated_ServesNothingStale(new_cluster):
    cluster = new_cluster(flags=["-leases"]).start(3)
    for consistency in ("lease", "local&max_staleness=0s"):
        wait_all_hibernating(cluster)
        frozen = cluster.leader()
        other = next(node for node in cluster if node is not frozen)
        frozen.signal(signal.SIGSTOP)
        eventually(lambda: other.leader_of(1) not in (None, frozen.id), "another node leads")
        other.write(1, "k", consistency)
        frozen.signal(signal.SIGCONT)
        answer = frozen.ask("GET", f"/v1/groups/1/kv/k?consistency={consistency}")
        assert answer.text() == consistency, answer


def test_RestartWithOtherNumbersOfWorkers_GroupsStillHibernate(new_cluster):
    """As after a move to a machine with more or fewer cores."""
    cluster = new_cluster(flags=["-workers=3"]).start(3)
    for node, workers in zip(cluster, (1, 8, 8)):
        node.stop()
        node.start([f"-workers={workers}"])
    cluster.wait_ready()
    wait_all_hibernating(cluster)
