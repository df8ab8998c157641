"""The faults and procedures of the drill. Each step leaves all nodes of the cluster running."""

import functools
import shutil
import time
from collections.abc import Callable

import checks
import weak_nodes
from deployment import Finding, fetch
from harness import Node
from rig import Rig
from zoned_cluster import DEAD_AFTER_S, ZONES, ZonedCluster

Step = Callable[[Rig], None]
Fault = Callable[[ZonedCluster, list[Node]], None]
Choice = Callable[[Rig], list[Node]]

FAULTS: dict[str, Fault] = {
    "freeze": ZonedCluster.freeze,
    "kill": ZonedCluster.kill,
    "partition": ZonedCluster.partition,
    "silence": ZonedCluster.silence,
}
# After this time, gossip has declared unreachable nodes dead.
DECLARED_DEAD_S = 12
# The registry replaces a voter after 30 seconds, which no flag shortens.
LONG_OUTAGE_S = max(30, DEAD_AFTER_S) + 10
# This is longer than the timeout of the applications' calls, so that they do see errors.
TOTAL_OUTAGE_S = 35
ROTATION_PAUSE_S = 10
NODES_MIN, NODES_MAX = 4, 9


def a_node(rig: Rig) -> list[Node]:
    return rig.cluster.pick(1)


def a_zone(rig: Rig) -> list[Node]:
    return rig.cluster.nodes_in(rig.chance.choice(ZONES))


def inject(fault: Fault, choose: Choice, rig: Rig) -> None:
    nodes = choose(rig)
    with rig.fault(nodes):
        fault(rig.cluster, nodes)


def lose(choose: Choice, rig: Rig) -> None:
    """The nodes return after the cluster has begun to replace their replicas."""
    nodes = choose(rig)
    with rig.fault(nodes, LONG_OUTAGE_S):
        rig.chance.choice(list(FAULTS.values()))(rig.cluster, nodes)


def cut_link(rig: Rig) -> None:
    """Two zones lose their link, but both still reach the third."""
    one, other = map(rig.cluster.nodes_in, rig.chance.sample(ZONES, 2))
    with rig.fault(one, DECLARED_DEAD_S):
        rig.cluster.partition(one, other)


def partition_all(rig: Rig) -> None:
    with rig.fault(rig.cluster.running, TOTAL_OUTAGE_S):
        for zone in ZONES:
            rig.cluster.partition(rig.cluster.nodes_in(zone))


def kill_all(rig: Rig) -> None:
    with rig.fault(rig.cluster.running):
        rig.cluster.kill(rig.cluster.running)


def add_node(rig: Rig, zone: str) -> None:
    node = rig.cluster.provision(zone)
    rig.cluster.start(node)
    rig.wait_until(
        lambda: fetch(rig.cluster.running[0], f"/v1/nodes/{node.id}").get("state") == "live",
        f"node {node.id} does not join")


def remove_node(rig: Rig, node: Node) -> None:
    cluster = rig.cluster
    # The other nodes of a lost zone cannot confirm the revocation of its key.
    cluster.run("node", "remove", node.id, "--yes", done_if="no_such_node|change is committed")
    if node in cluster.running:
        cluster.wait_exit(node)
    cluster.discard([node])
    cluster.run("health", "--exit-when-healthy")
    rig.clients.publish()


def replace_node(rig: Rig) -> None:
    """docs/operate/change-the-cluster.md, for a node that is dead or still running."""
    [node] = a_node(rig)
    checks.wait_steady(rig.cluster, rig.timer)
    if rig.chance.random() < 0.7:
        rig.cluster.kill([node])
    add_node(rig, rig.cluster.zone_of(node))
    remove_node(rig, node)


def scale_out(rig: Rig) -> None:
    """Later steps meet zones of different sizes."""
    cluster = rig.cluster
    if len(cluster.running) == NODES_MAX:
        shrink(rig)
    size = rig.chance.randint(max(len(cluster.running), 6) + 1, NODES_MAX)
    while len(cluster.running) < size:
        add_node(rig, cluster.zones_by_size()[0])
    rig.clients.publish()


def shrink(rig: Rig) -> None:
    checks.wait_steady(rig.cluster, rig.timer)
    remove_node(rig, rig.chance.choice(rig.cluster.nodes_in(rig.cluster.zones_by_size()[-1])))


def scale_in(rig: Rig) -> None:
    cluster = rig.cluster
    if len(cluster.running) == NODES_MIN:
        add_node(rig, cluster.zones_by_size()[0])
    size = rig.chance.randint(NODES_MIN, min(len(cluster.running) - 1, 6))
    while len(cluster.running) > size:
        shrink(rig)
        rig.check_zone_loss(only_if_doubtful=True)


def keeps_locks_when_stopped(node: Node) -> bool:
    """True for releases before 0.5.0, which the manual takes out of the proxy for their upgrade."""
    status = fetch(node, "/v1/cluster")
    return bool(status) and status["supported_versions"]["max"] < 6


def upgrade(rig: Rig) -> None:
    """docs/operate/upgrade.md. After the first time, this is a rolling restart."""
    cluster = rig.cluster
    cluster.binaries = cluster.admin.programs = rig.settings.binaries
    for node in cluster.pick(len(cluster.running)):
        cluster.run("node", "drain", node.id)
        if leaves_proxy := keeps_locks_when_stopped(node):
            rig.proxy.reload(without=node)
            rig.pass_time(2)
        cluster.run("node", "ok-to-stop", node.id, "--wait")
        cluster.stop(node)
        node.bin = cluster.binaries
        cluster.start(node)
        cluster.run("health", "--exit-when-healthy")
        cluster.run("node", "undrain", node.id)
        if leaves_proxy:
            rig.proxy.reload()
        rig.check()

    def has_risen(node: Node) -> bool:
        status = fetch(node, "/v1/cluster")
        return bool(status) and status["cluster_version"] == status["supported_versions"]["max"]

    rig.wait_until(lambda: all(map(has_risen, cluster.running)),
                   "the cluster version does not rise")
    rig.outages.reservations_since = min(rig.outages.reservations_since, time.monotonic())
    rig.create_feeds()


def rotate(rig: Rig) -> None:
    """docs/security.md, with the client CA. The applications also get new tokens."""
    cluster, clients = rig.cluster, rig.clients
    for step in (1, 2, 3):
        rig.say(f"step {step} of the rotation")
        cluster.admin.run("rotate", "--step", str(step))
        for node in cluster.running:
            cluster.write_security_directory(node)
        rig.pass_time(ROTATION_PAUSE_S)
        if step == 2:
            for user in clients.certificate_users:
                clients.issue_certificate(user)
        else:
            clients.publish()
    for user, old_id in list(clients.token_ids.items()):
        clients.issue_token(user)
        # A lost node that an earlier step has just removed cannot confirm this.
        cluster.run("token", "revoke", user, old_id, done_if="no_such_token|change is committed")


def back_up(rig: Rig) -> None:
    """docs/operate/backup.md."""
    directory = rig.cluster.directory / "backup"
    checks.wait_steady(rig.cluster, rig.timer)
    rig.cluster.run("backup", "save", directory)
    rig.cluster.run("backup", "verify", directory)
    shutil.rmtree(directory)


def roll_back(rig: Rig) -> None:
    """docs/operate/undo.md, for the accounts of the bank and of the ledger, whose totals must hold.

    Their counters are outside these spans, because the invariants allow none to go back.
    """
    assert rig.follower
    cluster, follower = rig.cluster, rig.follower
    began = time.monotonic()
    rig.wait_until(lambda: follower.newest_restore_point() > began, "there is no restore point")
    point = follower.restorable()["keys"]
    rig.wait_for_applications()
    for prefix in "bank/", "ledger/":
        mistake = f"{prefix}3"
        cluster.run("put", mistake, "0")
        cluster.run("backup", "rollback", *follower.location, "--at", point,
                    "--start", f"{prefix}0", "--end", f"{prefix}4", "--yes")
        if cluster.running[0].ask("GET", f"/v1/kv/{mistake}").status != 404:
            raise Finding(f"the rollback has left {mistake}")


STEPS: dict[str, Step] = {
    "upgrade": upgrade,
    **{f"{name}-node": functools.partial(inject, fault, a_node) for name, fault in FAULTS.items()},
    **{f"{name}-zone": functools.partial(inject, fault, a_zone) for name, fault in FAULTS.items()},
    "lose-node": functools.partial(lose, a_node),
    "lose-zone": functools.partial(lose, a_zone),
    "weak-nodes": weak_nodes.weaken_each,
    "low-disk": functools.partial(weak_nodes.weaken_one, "low-disk"),
    "cut-link": cut_link,
    "partition-all": partition_all,
    "kill-all": kill_all,
    "replace-node": replace_node,
    "scale-out": scale_out,
    "scale-in": scale_in,
    "rotate": rotate,
    "back-up": back_up,
    "roll-back": roll_back,
}
SHORT_STEPS = ["silence-zone", "low-disk", "back-up", "roll-back"]
