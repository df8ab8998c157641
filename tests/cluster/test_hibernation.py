"""Idle groups of real nodes hibernate, serve, and survive a node that freezes."""

import signal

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


def test_NodeFreezes_IdleGroupsElectByThemselves_AndHibernateAgain(new_cluster):
    cluster = new_cluster().start(3)
    one = cluster[1]
    for group in GROUPS:
        made = one.request("PUT", "/mgmt/groups", {"GroupID": group, "IDs": [1, 2, 3]}, timeout=30)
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
