"""What happens to the cluster while the clients work, one thing at a time."""

import random
import signal
from collections.abc import Callable
from typing import Any

import backups
from client import GROUPS, SHARDED_SLOTS, Clients
from contents import Shard, read_groups, read_ranges
from harness import Node
from model import require
from servers import NODES, PATIENCE_S, Servers

RANGES_MIN = 6
RANGES_MAX = 16
# Requests that are answered while a node is away.
REQUESTS_MEANWHILE = 150


class Faults:
    """Each fault returns False if the cluster has declined it this time."""

    def __init__(self, servers: Servers, clients: Clients, seed: int) -> None:
        self.servers = servers
        self.clients = clients
        self.chance = random.Random(f"{seed}/faults")

    def node(self) -> Node:
        return self.chance.choice(self.servers.nodes)

    def change(self, method: str, path: str, body: Any = None, node: Node | None = None) -> bool:
        """Placement changes ranges too, so a request may be late or in conflict with it."""
        answer = (node or self.node()).request(method, path, body, timeout=PATIENCE_S)
        declined = (202, 307, 404, 409, 429, 503, 504)
        require(answer.status in (200, *declined), f"{method} {path} {body}: {answer}")
        return bool(answer.status == 200)

    def shard(self) -> Shard:
        node = self.node()
        return self.chance.choice(read_groups(node) + read_ranges(node))

    def stranger_to(self, shard: Shard) -> int:
        others = [node.id for node in self.servers.nodes if node.id not in shard.voters]
        return int(self.chance.choice(others))

    def border(self) -> str:
        """Half of them are in the middle of a shelf."""
        model = self.chance.choice(self.clients.all).spaces[0].model
        shelf = model.open[self.chance.randrange(SHARDED_SLOTS)]
        return shelf.decode() + self.chance.choice(("", "2"))

    def prepare(self) -> None:
        """Two groups and some ranges, each on three of the five nodes."""
        first = self.servers.nodes[0]
        for method, path, body in (
            ("PUT", f"/v1/groups/{GROUPS[0]}/members", [1, 2, 3]),
            ("POST", "/v1/groups", {"id": GROUPS[1], "members": [3, 4, 5]}),
            ("POST", "/v1/ranges/split", {"keys": [self.border() for _ in range(RANGES_MIN)]}),
            ("PUT", "/v1/placement/rules/default", {"constraints": ["disk!=tape"]}),
        ):
            answer = first.ask(method, path, body, timeout=PATIENCE_S, again=(202, 409, 503, 504))
            require(answer.status in (200, 201), f"{method} {path}: {answer}")
        for node in self.servers.nodes:
            self.clients.wait(lambda: len(read_groups(node)) == len(GROUPS), "all know the groups")

    def restart(self) -> bool:
        node = self.node()
        self.servers.stop(node)
        self.clients.wait_requests(REQUESTS_MEANWHILE // 3)
        self.servers.start([node])
        return True

    def kill(self) -> bool:
        node = self.node()
        self.servers.kill([node])
        self.clients.wait_requests(REQUESTS_MEANWHILE)
        self.servers.start([node])
        return True

    def kill_all(self) -> bool:
        self.servers.kill(self.servers.nodes)
        self.servers.start(self.servers.nodes)
        return True

    def power_failure(self) -> bool:
        """The end of a process syncs nothing, so the disks lose what was unsynced at the kill."""
        assert self.servers.powered_disks
        self.servers.kill(self.servers.nodes)
        self.servers.powered_disks.lose_power()
        self.servers.start(self.servers.nodes)
        return True

    def freeze(self) -> bool:
        node = self.node()
        node.signal(signal.SIGSTOP)
        try:
            self.clients.wait_requests(REQUESTS_MEANWHILE)
        finally:
            node.signal(signal.SIGCONT)
        return True

    def partition(self) -> bool:
        """Clients still reach every node."""
        network = self.servers.network
        assert network
        first, second, *others = self.chance.sample([n.id for n in self.servers.nodes], NODES)
        kind = self.chance.choice(("one node", "two nodes", "one way"))
        if kind == "one way":
            for other in (second, *others):
                network.cut(first, other)
        else:
            network.split({first} if kind == "one node" else {first, second})
        try:
            self.clients.wait_requests(REQUESTS_MEANWHILE // 3)
        finally:
            network.heal()
        return True

    def split(self) -> bool:
        ranges, border = read_ranges(self.node()), self.border()
        if len(ranges) >= RANGES_MAX:
            self.merge()
            return False
        is_new = border.encode() not in [r.start for r in ranges]
        return is_new and self.change("POST", "/v1/ranges/split", {"keys": [border]})

    def merge(self) -> bool:
        ranges = read_ranges(self.node())
        if len(ranges) <= RANGES_MIN:
            self.split()
            return False
        return self.change("POST", f"/v1/ranges/{self.chance.choice(ranges[:-1]).id}/merge")

    def move_range(self) -> bool:
        shard = self.chance.choice(read_ranges(self.node()))
        if len(shard.voters) != 3:
            return False
        body = {"from": self.chance.choice(shard.voters), "to": self.stranger_to(shard)}
        return self.change("POST", f"/v1/ranges/{shard.id}/move", body)

    def move_group(self) -> bool:
        shard = self.chance.choice(read_groups(self.node()))
        members = [*self.chance.sample(shard.voters, 2), self.stranger_to(shard)]
        return self.change("PUT", f"{shard.space}/members", members)

    def at_a_voter(self, verb: str) -> bool:
        shard = self.shard()
        voter = self.servers.cluster[self.chance.choice(shard.voters)]
        return self.change("POST", f"/v1/groups/{shard.id}/{verb}", node=voter)

    def transfer(self) -> bool:
        return self.at_a_voter("leader")

    def snapshot(self) -> bool:
        return self.at_a_voter("snapshot")

    def backup(self) -> bool:
        paused = self.chance.sample(self.clients.all, 2)
        models = backups.save(self.servers, self.node(), paused)
        backups.restore_and_compare(self.servers, models)
        return True


FAULTS: dict[str, Callable[[Faults], bool]] = {
    "restart": Faults.restart,
    "kill": Faults.kill,
    "kill-all": Faults.kill_all,
    "power-failure": Faults.power_failure,
    "freeze": Faults.freeze,
    "partition": Faults.partition,
    "split": Faults.split,
    "merge": Faults.merge,
    "move-range": Faults.move_range,
    "move-group": Faults.move_group,
    "transfer": Faults.transfer,
    "snapshot": Faults.snapshot,
    "backup": Faults.backup,
}
