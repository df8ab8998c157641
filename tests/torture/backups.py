"""Saves a backup under load, restores it into a new cluster, and compares that with the model."""

import contextlib
import copy
import shutil
import subprocess

import disasters
from bank import TOTAL, total_at
from client import Client
from contents import get_json, read_items, read_ranges
from following import if_known
from harness import Cluster, Node, eventually
from model import Model, Violation, require
from servers import PATIENCE_S, Servers

ATTEMPTS_MAX = 5


def copy_of(model: Model) -> Model:
    listener, model.listener = model.listener, None
    try:
        return copy.deepcopy(model)
    finally:
        model.listener = listener


def run_backup_verb(
    servers: Servers, node: Node, verb: str, *options: str
) -> subprocess.CompletedProcess[str]:
    program = [servers.programs / "multiraftctl", "--endpoints", node.url]
    if node.security:
        program += ["--security-dir", node.security.path]
    arguments = ["--timeout", str(PATIENCE_S), "backup", verb, servers.cluster.folder / "backup"]
    command = [*program, *arguments, *options]
    return subprocess.run(command, capture_output=True, text=True, check=False)


def save(servers: Servers, node: Node, paused: list[Client]) -> list[Model]:
    """Returns what the backup must hold of the `paused` clients. The others go on writing."""
    for _ in range(ATTEMPTS_MAX):  # A range may be moved or split meanwhile.
        shutil.rmtree(servers.cluster.folder / "backup", ignore_errors=True)
        with contextlib.ExitStack() as pauses:
            for client in paused:
                pauses.enter_context(client.between_requests)
            saved = run_backup_verb(servers, node, "save")
            models = [copy_of(space.model) for client in paused for space in client.spaces]
        if saved.returncode == 0:
            verified = run_backup_verb(servers, node, "verify")
            require(verified.returncode == 0, f"the backup is damaged: {verified.stderr}")
            return models
    raise Violation(f"no backup can be saved: {saved.stderr}")


def restore_and_compare(servers: Servers, models: list[Model]) -> None:
    cluster = Cluster(servers.flags, light=True, security=servers.security_mode)
    failed = True
    try:
        node = cluster.add(1)
        node.bin = servers.programs
        node.start().wait_ready(PATIENCE_S)
        eventually(lambda: read_ranges(node), "the first range", PATIENCE_S)
        users = if_known(servers.programs, "restore", "--add-users")
        restored = run_backup_verb(servers, node, "restore", "--yes", *users)
        require(restored.returncode == 0, restored.stderr)
        rules = "/v1/placement/rules"
        require(get_json(node, rules) == get_json(servers.nodes[0], rules), "it has other rules")
        for model in models:
            model.observe_region(read_items(node, model.space, prefix=model.region))
        if servers.have_transactions_across_ranges():
            require(total_at(node) == TOTAL, "it holds half a transfer")
        disasters.lose_second_node(servers, cluster, models)
        failed = False
    except Violation as violation:
        raise Violation(f"the restored backup: {violation}") from None
    finally:
        cluster.close(failed)
