"""Makes one node weak: it runs and accepts requests, but its replicas cannot serve them."""

import contextlib
import os
from collections.abc import Callable, Iterator

import checks
from contents import bytes_field, group_space
from deployment import Finding, fetch
from harness import Node
from rig import Rig
from stalled_threads import FUTEX, stalled_thread
from zoned_cluster import DISK_MIB, ZonedCluster

Weakness = Callable[[Rig, Node], contextlib.AbstractContextManager[None]]

# A request that waits on a weak node is refused after five seconds, so no call may take that long.
CALL_BOUND_S = 4.5
# A stall also needs a failover, and a client needs up to five seconds to leave a stalled worker.
STALL_BOUND_S = 10
# A disk of this size is low below 768 MiB.
LOW_FREE_MIB = 500
# More than -log_keep_mb.
LARGE_ENTRY_BYTES = 1200 << 10


def has_problem(rig: Rig, node: Node, code: str) -> bool:
    witness = next(other for other in rig.cluster.running if other is not node)
    problems = fetch(witness, "/v1/health").get("problems", [])
    return any(problem["code"] == code for problem in problems)


def restart(rig: Rig, node: Node, *flags: str) -> None:
    rig.cluster.stop(node)
    rig.cluster.start(node, *flags)
    checks.wait_steady(rig.cluster, rig.timer)


@contextlib.contextmanager
def low_disk(rig: Rig, node: Node) -> Iterator[None]:
    disk = os.statvfs(node.state_dir)
    used_mib = (disk.f_blocks - disk.f_bfree) * disk.f_frsize >> 20
    with rig.bounded_calls(CALL_BOUND_S):
        rig.cluster.resize_disk(node, used_mib + LOW_FREE_MIB)
        rig.wait_until(lambda: has_problem(rig, node, "disk_low"), "the disk does not become low")
        yield
        rig.cluster.resize_disk(node, DISK_MIB)


@contextlib.contextmanager
def stalled_disk(rig: Rig, node: Node) -> Iterator[None]:
    """Without io_uring, a thread writes the log. No write completes while it is stopped."""
    restart(rig, node, "-log_writer=pwrite")
    with rig.bounded_calls(STALL_BOUND_S), stalled_thread(node, "log-0", FUTEX):
        rig.wait_until(lambda: has_problem(rig, node, "disk_stalled"), "the disk does not stall")
        yield


@contextlib.contextmanager
def stalled_worker(rig: Rig, node: Node) -> Iterator[None]:
    """The node's gossip continues, so the others do not take it for dead."""
    with rig.bounded_calls(STALL_BOUND_S), stalled_thread(node, "worker-0"):
        yield


def cut_logs(cluster: ZonedCluster, groups: list[checks.Group]) -> None:
    """Adds a large entry without any effect to each group, and deletes the backlogs."""
    for group in groups:
        key = bytes_field("key", group.first_key + b"\0probe")
        txn = {"compare": [key | {"exists": True}],
               "then": [{"put": key | {"value": "x" * LARGE_ENTRY_BYTES}}]}
        space = "/v1" if group.kind == "range" else group_space(group.id)
        for node in [node for node in cluster.running if node.id in group.voters][:1]:
            if (response := node.ask("POST", f"{space}/txn", txn)).status != 200:
                raise Finding(f"{group} refuses a large transaction: {response}")
    for group in groups:
        for node in cluster.running:
            if node.id in group.voters:
                node.ask("POST", f"{group_space(group.id)}/snapshot")


@contextlib.contextmanager
def slow_return(rig: Rig, node: Node) -> Iterator[None]:
    """The node returns from an outage, and its Raft snapshots take until the end of the fault."""
    cluster = rig.cluster
    # Most ranges belong to the archive, which rarely visits any one of them.
    groups = [group for group in cluster.groups() if group.kind in ("range", "explicit")
              and node.id in group.voters and not group.first_key.startswith(b"archive/")]
    with rig.bounded_calls(CALL_BOUND_S):
        cluster.stop(node)
        cut_logs(cluster, groups)
        node.start()
        with stalled_thread(node, "snapshots"):
            cluster.await_start([node])
            rig.wait_until(lambda: has_problem(rig, node, "replicas_behind"),
                           f"node {node.id} needs no Raft snapshot")
            yield


WEAKNESSES: dict[str, Weakness] = {
    "low-disk": low_disk,
    "slow-return": slow_return,
    "stalled-disk": stalled_disk,
    "stalled-worker": stalled_worker,
}


def weaken(rig: Rig, node: Node, name: str) -> None:
    """The weakness lasts longer than a call may take, so that its end excuses none."""
    checks.wait_steady(rig.cluster, rig.timer)
    rig.say(f"make node {rig.cluster.names([node])} weak: {name}")
    with WEAKNESSES[name](rig, node):
        rig.wait_for_applications(rig.outages.call_limit_s)
        rig.say("end of the fault")


def weaken_one(name: str, rig: Rig) -> None:
    weaken(rig, rig.cluster.pick(1)[0], name)


def weaken_each(rig: Rig) -> None:
    names = rig.chance.sample(list(WEAKNESSES), len(WEAKNESSES))
    for turn, node in enumerate(rig.cluster.pick(len(rig.cluster.running))):
        weaken(rig, node, names[turn % len(names)])
