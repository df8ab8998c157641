"""Compares what the cluster says about itself with what its replicas hold and accept."""

import collections
import time
from collections.abc import Callable

from clock import SLOWDOWN
from contents import voters_of
from deployment import COPIES, POLL_S, Deployment, Finding, fetch, wait_until
from harness import Node
from keyspaces import Keyspace
from workload import Workload

# Reports and replicas may be a few seconds behind. Counting polls instead of seconds gives a busy
# machine more time.
GRACE_POLLS = 50 * SLOWDOWN


def fail_if_lasting(find_problem: Callable[[], str], claim: str) -> None:
    for _ in range(GRACE_POLLS):
        if not (problem := find_problem()):
            return
        time.sleep(POLL_S)
    raise Finding(f"{claim}, but {problem}")


class Oracles:
    def __init__(self, deployment: Deployment, workload: Workload) -> None:
        self.deployment = deployment
        self.workload = workload
        self.checks: collections.Counter[str] = collections.Counter()

    def running_voters(self, group: int) -> list[Node]:
        """The nodes whose own replica says that it votes."""
        views = {node: fetch(node, f"/v1/groups/{group}") for node in self.deployment.running}
        return [n for n, view in views.items() if view.get("hosted") and n.id in voters_of(view)]

    def shortfall(self, needed: int) -> str:
        """Names a group with fewer voters that run and have the last marker; empty if none."""
        for keyspace in self.workload.keyspaces:
            current = [n.id for n in self.running_voters(keyspace.group) if keyspace.has_marker(n)]
            if len(current) < needed:
                return f"{keyspace.name} has current voters only on the nodes {current}"
        voters = [node.id for node in self.running_voters(0)]
        return f"the registry has voters only on the nodes {voters}" if len(voters) < needed else ""

    def check_writable(self, occasion: str) -> None:
        self.workload.write_markers(occasion)
        wait_until(
            lambda: fetch(self.deployment.running[0], "/v1/placement", "PUT", {"paused": False}),
            f"the registry accepts no write {occasion}",
        )

    def check_stop(self, node: Node) -> None:
        """After a stop that the cluster has agreed to, every group must stay writable."""
        self.checks["safe stops"] += 1
        claim = f"stopping node {node.id} was declared safe"
        # Writes alone would also succeed after an outage that lasts until a voter has caught up.
        fail_if_lasting(self.missing_quorum, claim)
        self.check_writable(f"although {claim}")

    def missing_quorum(self) -> str:
        for keyspace in self.workload.keyspaces:
            current = [n for n in self.running_voters(keyspace.group) if keyspace.has_marker(n)]
            view = fetch(current[0], f"/v1/groups/{keyspace.group}") if current else {}
            if not view or 2 * len(current) <= len(voters_of(view)):
                return f"{keyspace.name} has no majority of current voters"
        return ""

    def check_health(self) -> None:
        """If any node says that health is ok, each group must have its copies."""
        self.checks["health reports"] += 1

        def hidden_shortfall() -> str:
            reports = (fetch(node, "/v1/health") for node in self.deployment.running)
            return self.shortfall(COPIES) if any(r.get("status") == "ok" for r in reports) else ""

        fail_if_lasting(hidden_shortfall, "health is ok")

    def check_writes(self, occasion: str) -> None:
        """Every node must serve every acknowledged write."""
        for keyspace in self.workload.keyspaces:
            for node in self.deployment.running:
                wait_until(
                    lambda: self.audit(keyspace, node, occasion),
                    f"node {node.id} does not serve {keyspace.name} {occasion}",
                )

    def audit(self, keyspace: Keyspace, node: Node, occasion: str) -> bool:
        """Returns False if the node refuses the read, which is never a wrong response."""
        with self.workload.pause:
            found = keyspace.scan(node)
            if found is None:
                return False
            wrong = keyspace.ledger.audit(found)
        self.checks["audits"] += 1
        if wrong:
            raise Finding(
                f"{keyspace.name} has lost {len(wrong)} acknowledged writes {occasion}, as read "
                f"through node {node.id}: {'; '.join(wrong[:3])}"
            )
        return True
