"""Procedures that must lose nothing: docs/operate/upgrade.md and change-the-cluster.md."""

from deployment import COPIES, fetch, wait_until
from routine import GROUP, Operator

BALLAST_MIB = 15


def rolling_restart(operator: Operator) -> None:
    nodes = operator.nodes
    for node in nodes.pick(COPIES):
        drains = operator.maybe()
        if drains:
            operator.run_unreliably("node", "drain", node.id)
        operator.stop_safely(node)
        operator.try_another_stop()
        nodes.start(node)
        if drains:
            operator.run_unreliably("node", "undrain", node.id)


def slow_restart(operator: Operator) -> None:
    """A node of a rolling restart stays away until it needs a snapshot that takes many seconds."""
    nodes, path = operator.nodes, f"/v1/groups/{GROUP}"
    first, second = nodes.pick(2)
    operator.stop_safely(first)
    missed_index = int(second.ask("GET", path).json()["last_index"])
    for number in range(BALLAST_MIB * 8):
        value = operator.chance.randbytes(128 << 10)
        response = second.ask("PUT", f"{path}/kv/ballast{number}", value, again=(429, 503, 504))
        assert response.status == 204, response
    operator.workload.write_markers("while one node is stopped")
    for node in nodes.running:

        def is_compacted() -> bool:
            fetch(node, f"{path}/snapshot", "POST")
            return int(fetch(node, path).get("first_index", 0)) > missed_index

        wait_until(is_compacted, f"node {node.id} does not compact its log")
    nodes.start(first)
    operator.stop_safely(second)
    nodes.run("-g", GROUP, "del", "--prefix", "ballast", "--yes")
    nodes.start(second)


def replace_node(operator: Operator) -> None:
    """The old node is running or dead, and the new one joins before or after its removal."""
    nodes = operator.nodes
    old = nodes.pick(1)[0]
    is_dead = operator.maybe()
    if is_dead:
        operator.stop_safely(old)
    if operator.maybe():
        operator.add_nodes(len(nodes.running) + 1)
    operator.run_unreliably("node", "remove", old.id, "--yes", done_if="no_such_node")
    if not is_dead:
        nodes.wait_exit(old)
    nodes.discard([old])
    operator.grow()


def replace_disk(operator: Operator) -> None:
    nodes = operator.nodes
    old = nodes.pick(1)[0]
    operator.stop_safely(old)
    nodes.discard([old])
    new = nodes.add("-replace_lost_disk", node_id=old.id)
    new.flags.append("-replace_lost_disk")  # Every start needs it until the node has joined.
    if operator.maybe():
        nodes.kill([new])
        nodes.start(new)
    operator.try_another_stop()
    operator.grow()
    new.flags.remove("-replace_lost_disk")
