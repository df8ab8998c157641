"""The procedures of docs/operate/backup.md."""

import pathlib
import shutil
import time

from deployment import COPIES, fetch
from routine import GROUP, Operator

LOAD_REQUEST = b"/load"


def save_backup(operator: Operator) -> pathlib.Path:
    backup: pathlib.Path = operator.nodes.cluster.folder / "backup"
    shutil.rmtree(backup, ignore_errors=True)
    operator.workload.checkpoint()
    if operator.maybe():
        operator.nodes.interrupt("backup", "save", backup, requests_max=8)
    if not (backup / "MANIFEST").exists():
        operator.nodes.run("backup", "save", backup)
    operator.nodes.run("backup", "verify", backup)
    return backup


def lose_cluster(operator: Operator) -> None:
    lost = operator.nodes.running
    operator.nodes.kill(lost)
    operator.nodes.discard(lost)
    operator.workload.permit_rollback()


def restore(operator: Operator) -> None:
    """The restore into a new cluster is interrupted, and clients arrive before it continues."""
    nodes, workload, oracles = operator.nodes, operator.workload, operator.oracles
    command = ("backup", "restore", save_backup(operator), "--yes")
    with workload.pause:  # A new cluster cannot know that a restore is about to begin.
        lose_cluster(operator)
        operator.add_nodes(operator.chance.randint(1, COPIES))
        nodes.interrupt(*command, requests_max=8, counted=LOAD_REQUEST)
        assert fetch(nodes.running[0], f"/v1/groups/{GROUP}"), "the restore has not begun"
    if operator.maybe():
        node = nodes.pick(1)[0]
        nodes.kill([node])
        nodes.start(node)
    for keyspace in workload.keyspaces:
        for node in nodes.running:
            oracles.audit(keyspace, node, "during an interrupted restore")
    nodes.run(*command, "--continue")
    operator.find_ranges()
    nodes.wait_ready()
    oracles.check_writes("after the restore")
    workload.delete_markers()
    nodes.run(*command, "--continue")
    oracles.check_writes("after a second run of the restore")
    workload.write_markers("after the restore")
    operator.grow()


def restore_at_start(operator: Operator) -> None:
    nodes = operator.nodes
    flag = f"-restore={save_backup(operator)}"
    lose_cluster(operator)
    node = nodes.add(flag)
    for _ in range(operator.chance.randint(0, 2)):
        time.sleep(operator.chance.random())  # This only chooses the moment of the crash.
        nodes.kill([node])
        nodes.start(node, flag)
    nodes.wait_ready()
    operator.find_ranges()
    operator.oracles.check_writes("after a start with -restore")
    operator.grow()


def restore_group(operator: Operator) -> None:
    """A group is deleted by mistake, and is in use again before its keys are restored."""
    nodes = operator.nodes
    command = ("backup", "restore", save_backup(operator), "--only", GROUP, "--yes", "--merge",
               "--continue")
    operator.delete_group(GROUP)
    with operator.workload.pause:
        operator.group.ledger.permit_rollback()
    operator.run_unreliably("group", "create", GROUP, nodes.ids())
    operator.workload.write_markers("after the group was created again")
    if operator.maybe():
        nodes.interrupt(*command, requests_max=2, counted=LOAD_REQUEST)
    operator.run_unreliably(*command)
    operator.oracles.check_writes("after the restore of a group")
