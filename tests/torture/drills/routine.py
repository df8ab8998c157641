"""The steps that the operator's procedures have in common."""

from contents import read_ranges
from deployment import COPIES, UNHEALTHY_STATUS, Deployment, Finding, fetch, wait_until
from harness import PORTS, Node
from keyspaces import Keyspace, StoreKeyspace
from oracles import Oracles
from workload import Workload

GROUP = 7
STORE = 8


class Operator:
    """Each procedure starts and ends with three nodes, and with three copies of everything."""

    def __init__(self, nodes: Deployment, workload: Workload) -> None:
        self.nodes = nodes
        self.workload = workload
        self.oracles = Oracles(nodes, workload)
        self.chance = nodes.chance
        self.group = Keyspace(GROUP)
        self.ranges = [Keyspace(0, prefix, is_range=True) for prefix in ("a", "m")]

    def maybe(self) -> bool:
        return self.chance.random() < 0.5

    def install(self) -> None:
        self.add_nodes(COPIES)
        store = StoreKeyspace(STORE, PORTS.take())
        self.nodes.run("group", "create", GROUP, self.nodes.ids())
        self.nodes.run("group", "create", STORE, self.nodes.ids(), "--etcd-port", store.port)
        self.nodes.run("health", "--exit-when-healthy")
        self.nodes.run("range", "split", self.ranges[1].prefix)
        self.find_ranges()
        self.workload.keyspaces = [self.group, store, *self.ranges, Keyspace(1)]
        self.replicate()

    def find_ranges(self) -> None:
        """Ranges have other ids in each new cluster."""
        node = self.nodes.running[0]
        wait_until(lambda: len(read_ranges(node)) == len(self.ranges), "a range is missing")
        for keyspace, shard in zip(self.ranges, read_ranges(node)):
            keyspace.group = shard.id

    def add_nodes(self, total: int) -> None:
        while len(self.nodes.running) < total:
            self.nodes.add()
            self.nodes.wait_ready()

    def grow(self) -> None:
        """Adds the missing nodes, and may restart one without waiting for the new copies."""
        while len(self.nodes.running) < COPIES:
            self.oracles.check_health()
            self.add_nodes(len(self.nodes.running) + 1)
        if self.maybe():
            node = self.nodes.pick(1)[0]
            self.stop_safely(node)
            self.nodes.start(node)

    def replicate(self) -> None:
        """Waits until every node has every write that was acknowledged before."""
        self.workload.write_markers("with all nodes running")
        wait_until(lambda: not self.oracles.shortfall(COPIES), "a group does not get its copies")

    def finish(self, procedure: str) -> None:
        self.nodes.wait_ready()
        self.nodes.run("health", "--exit-when-healthy")
        self.oracles.check_health()
        self.oracles.check_writes(f"after {procedure}")
        self.replicate()

    def stop_safely(self, node: Node) -> None:
        if self.nodes.has_ok_to_stop:
            self.nodes.run("node", "ok-to-stop", node.id, "--wait")
        else:  # This is what the manual of 0.2.0 says.
            self.nodes.run("health", "--exit-when-healthy")
            self.nodes.wait_ready(but=node)  # A drained node is not ready.
        if self.maybe():
            self.nodes.stop(node)
        else:
            self.nodes.kill([node])
        self.oracles.check_stop(node)

    def try_another_stop(self) -> None:
        """A second operator, who knows nothing of the first, restarts a node if that is allowed."""
        if not self.nodes.has_ok_to_stop:
            return
        node = self.nodes.pick(1)[0]
        status, output = self.nodes.attempt("node", "ok-to-stop", node.id)
        if status == 0:
            self.nodes.kill([node])
            self.oracles.check_stop(node)
            self.nodes.start(node)
        elif status != UNHEALTHY_STATUS:
            raise Finding(f"ok-to-stop exits with status {status}: {output}")

    def run_unreliably(self, *words: object, done_if: str = "") -> str:
        """May interrupt the command first, and may run it again after it has succeeded."""
        if self.maybe():
            self.nodes.interrupt(*words, requests_max=3)
        output = self.nodes.run(*words, done_if=done_if)
        if self.chance.randint(1, 2) == 2:
            self.nodes.run(*words, done_if=done_if)
        return output

    def delete_group(self, group: int) -> None:
        """Also waits until the number of the group can be used again."""
        self.nodes.run("group", "delete", group, "--yes", done_if="no_such_group")

        def is_finished() -> bool:
            listing = fetch(self.nodes.running[0], "/v1/operations")
            return bool(listing) and all(o["state"] != "running" for o in listing["operations"])

        wait_until(is_finished, f"the deletion of group {group} does not finish")
