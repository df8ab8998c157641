"""The procedures of docs/operate/disaster-recovery.md."""

import json

from contents import Json
from deployment import COPIES, Finding, fetch, wait_until
from harness import Node
from keyspaces import Keyspace, StoreKeyspace
from routine import Operator

UNREGISTERED_GROUP = 9


def lose_majority(operator: Operator, *options: str) -> tuple[list[Node], dict[Keyspace, int]]:
    """Recovers from one node. Returns the other two, and the markers that both of them hold."""
    nodes, workload = operator.nodes, operator.workload
    survivor, *lost = nodes.pick(COPIES)
    workload.checkpoint()
    operator.replicate()
    if operator.maybe():  # The survivor misses some acknowledged writes.
        nodes.stop(survivor)
        workload.write_markers("while one node is stopped")
    markers = {keyspace: keyspace.marker for keyspace in workload.keyspaces}
    nodes.kill(lost)
    workload.permit_rollback()
    if not nodes.running:
        nodes.start(survivor)
    command = ("unsafe", "recover", "--lost", nodes.ids(lost), "--yes", *options)
    output = operator.run_unreliably(*command, done_if="quorum_holds|no_such_node")
    # An interrupted recovery may have removed the lost nodes, which must then be left out.
    if "no_such_node" in output:
        nodes.run("unsafe", "recover", "--yes", done_if="quorum_holds")
    operator.oracles.check_writes("after the recovery")
    operator.oracles.check_writable("after the recovery")
    return lost, markers


def check_returning_node(operator: Operator, node: Node, markers: dict[Keyspace, int]) -> None:
    """A node that was given up must exit, and keep the writes that the survivor may lack."""
    operator.nodes.say(f"node {node.id} returns, and is then started with -force_new_cluster")
    node.start()
    operator.nodes.wait_exit(node)
    node.join = None
    node.start(["-force_new_cluster"])
    for keyspace, marker in markers.items():
        failure = f"node {node.id} cannot serve its copy of {keyspace.name} after it has returned"

        def serves_marker() -> bool:
            if not node.is_alive():
                raise Finding(f"{failure}\n{node.tail(3)}")
            return (keyspace.scan(node) or {}).get(keyspace.marker_key, 0) >= marker

        wait_until(serves_marker, failure)
    node.kill()


def recover(operator: Operator) -> None:
    lost, markers = lose_majority(operator)
    if operator.maybe():
        check_returning_node(operator, lost[0], markers)
    operator.nodes.discard(lost)
    operator.grow()


def recover_and_return(operator: Operator) -> None:
    """The nodes that were taken for lost stay members, and return with their old copies."""
    lost, markers = lose_majority(operator, "--keep-nodes")
    for node in lost:
        operator.oracles.check_health()
        operator.nodes.start(node)
    operator.replicate()
    if operator.nodes.sets_copies_aside:
        check_copies_set_aside(operator, markers)
        for node in lost:
            operator.nodes.run("set-aside", "delete", node.id, "all", "--yes")


def check_copies_set_aside(operator: Operator, markers: dict[Keyspace, int]) -> None:
    """The operator must be able to read the writes that the recovery may have dropped."""
    run = operator.nodes.run
    copies = json.loads(run("set-aside", "list", "-o", "json"))["copies"]

    def marker_in(copy: Json, keyspace: Keyspace) -> int:
        rows = map(json.loads, run("set-aside", "read", copy["node"], copy["id"]).splitlines())
        return next((int(row["value"]) for row in rows if row["key"] == keyspace.marker_key), 0)

    for keyspace, marker in markers.items():
        own = [copy for copy in copies if int(copy["group"]) == keyspace.group]
        if not own:
            raise Finding(f"no copy of {keyspace.name} was set aside")
        if isinstance(keyspace, StoreKeyspace):
            continue  # Its copy has revisions instead of plain keys.
        if all(marker_in(copy, keyspace) < marker for copy in own):
            raise Finding(f"the copies of {keyspace.name} that were set aside lack a write")


def rebuild_registry(operator: Operator) -> None:
    """The registry continues from a copy that has missed the creation of a group."""
    nodes, workload = operator.nodes, operator.workload
    survivor, *others = nodes.pick(COPIES)
    operator.stop_safely(survivor)
    nodes.run("group", "create", UNREGISTERED_GROUP, nodes.ids(others))
    with workload.pause:
        workload.keyspaces.append(Keyspace(UNREGISTERED_GROUP))
    workload.write_markers("while one node is stopped")
    nodes.kill(others)
    nodes.start(survivor, "-force_new_registry")
    wait_until(
        lambda: fetch(survivor, "/v1/groups/0").get("role") == "leader",
        "the registry is not created again",
    )
    for node in others:
        nodes.start(node)
    nodes.wait_ready()
    operator.run_unreliably("unsafe", "rebuild-registry", "--yes")
    # The group must also be able to lose a replica from before the rebuild, and to get a new one.
    for members in ([survivor, others[0]], nodes.running):
        nodes.run("-g", UNREGISTERED_GROUP, "member", "set", nodes.ids(members))
    operator.finish("the rebuild of the registry")
    with workload.pause:
        workload.keyspaces.pop()
    operator.delete_group(UNREGISTERED_GROUP)
    # The flag can act again only after a start without it.
    operator.stop_safely(survivor)
    nodes.start(survivor)
