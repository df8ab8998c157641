"""The cluster that docs/operate/checklist.md describes, and what the checks ask it."""

import collections
import http.client
import itertools
import json
import math
import pathlib
import random
import signal
import ssl
import subprocess
from collections.abc import Callable

import scratch
from checks import Group
from contents import Json, bytes_of, group_space, key_path, voters_of
from deployment import Deployment, Finding, fetch, wait_until
from harness import Node
from security import Directory
from stores import b64
from zoned_network import ZonedNetwork

ZONES = "abc"
PROXY_NAME = "kv.example.com"
REGISTRY, UNUSED_GROUP, STORE, EXPLICIT_GROUP = 0, 1, 7, 8
STORE_PORT = 2379
DEAD_AFTER_S = 15
PROBE_TIMEOUT_S = 5
DISK_MIB = 16384  # A tmpfs takes only the memory that its files need.


def server_flags(data_mb: int) -> list[str]:
    """Whatever the amount of data, it fills about 20 ranges, and 100 table files per node."""
    return [
        "-cache_mb=1",
        "-engine_files=32",
        f"-engine_buffer_kb={min(max(16 * data_mb, 64), 16384)}",
        f"-engine_table_kb={4 * data_mb}",
        f"-range_max_mb={math.ceil(data_mb / 12)}",
        "-log_keep_mb=1",
        "-snapshot_mb_per_s=64",
        f"-dead_after_s={DEAD_AFTER_S}",
        "-repair_groups",
        "-balance_leaders_s=30",
        f"-allowed_hosts={PROXY_NAME}",
    ]


class ZonedCluster(Deployment):
    def __init__(
        self,
        binaries: pathlib.Path,
        flags: list[str],
        chance: random.Random,
        say: Callable[[str], None],
    ) -> None:
        self.network = ZonedNetwork()
        super().__init__(binaries, flags, chance, say)
        self.directory: pathlib.Path = self.cluster.folder
        self.admin = Directory(self.directory / "admin", binaries)
        self.tenant = self.directory / "tenant"
        self.cluster.network = self.network
        self.cluster.security, self.cluster.security_mode = self.admin, "strict"
        self.node_ids = itertools.count(1)
        self.probe_numbers = itertools.count()

    def command_line(self, endpoints: str, words: tuple[object, ...]) -> list[str]:
        return super().command_line(endpoints, ("--security-dir", self.admin.path, *words))

    def found(self) -> None:
        """Starts two nodes in each zone, and creates the store and the explicit group."""
        self.start(self.provision(ZONES[0]))
        self.start_all([self.provision(zone) for zone in ZONES[1:] + ZONES])
        self.wait_ready()
        self.run("security", "tenant", self.tenant)
        # The cluster chooses the members of the store if its release can do that.
        members = [] if "--voters" in self.run("help", "group", "create") else ["1,2,3"]
        self.run("group", "create", STORE, *members, "--etcd-port", STORE_PORT,
                 "--client-ca", self.tenant / "client-ca.crt")
        self.run("group", "create", EXPLICIT_GROUP, "4,5,6")

    def provision(self, zone: str) -> Node:
        """Returns a new node that has not been started."""
        number = next(self.node_ids)
        self.network.attach(number, zone)
        node: Node = self.cluster.add(number)
        node.bin = self.binaries
        disk = self.directory / f"disk-{number}"
        disk.mkdir()
        subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={DISK_MIB}m", "drill", disk],
                       check=True)
        node.state_dir = disk / "state"
        node.flags += [f"-labels=zone={zone}", f"-etcd={node.address}",
                       f"-security_dir={self.security_directory(node)}"]
        self.write_security_directory(node)
        return node

    def resize_disk(self, node: Node, mib: int) -> None:
        subprocess.run(["mount", "-o", f"remount,size={mib}m", node.state_dir.parent], check=True)

    def security_directory(self, node: Node) -> pathlib.Path:
        return self.directory / f"security-{node.id}"

    def write_security_directory(self, node: Node) -> None:
        hosts = f"{node.address},{PROXY_NAME}"
        self.admin.run("node", "--out", str(self.security_directory(node)), "--hosts", hosts)

    def start(self, node: Node, *flags: str) -> None:
        self.start_all([node], *flags)

    def start_all(self, nodes: list[Node], *flags: str) -> None:
        self.say(f"start node {self.names(nodes)}")
        for node in nodes:
            # As in the manual, all nodes get the same list only after their first start.
            known = list(self.cluster) if node.process else self.running
            node.join = ",".join(other.raft_address for other in known)
            node.start(flags)
        self.await_start(nodes)

    def await_start(self, nodes: list[Node]) -> None:
        for node in nodes:
            wait_until(node.is_listening, f"node {node.id} does not open its port")
        self.running = [node for node in self.cluster if node in self.running or node in nodes]

    def freeze(self, nodes: list[Node]) -> None:
        self.say(f"freeze node {self.names(nodes)}")
        for node in nodes:
            node.signal(signal.SIGSTOP)

    def silence(self, nodes: list[Node]) -> None:
        self.say(f"drop all packets of node {self.names(nodes)}")
        for node in nodes:
            self.network.unplug(node.id)

    def partition(self, nodes: list[Node], others: list[Node] | None = None) -> None:
        """Clients still reach both sides."""
        others = others or [node for node in self.running if node not in nodes]
        self.say(f"partition node {self.names(nodes)} from {self.names(others)}")
        self.network.part([node.id for node in nodes], [node.id for node in others])

    def undo_faults(self) -> None:
        self.network.heal()
        for node in self.running:
            node.signal(signal.SIGCONT)
        if killed := [node for node in self.cluster if node not in self.running]:
            self.start_all(killed)

    def discard(self, nodes: list[Node]) -> None:
        super().discard(nodes)
        for node in nodes:
            self.network.detach(node.id)

    def close(self, failed: bool) -> None:
        """After a failure, the logs are kept."""
        for node in self.cluster:
            node.kill()
        for disk in self.directory.glob("disk-*"):
            subprocess.run(["umount", "-l", disk])
        scratch.remove(self.directory, failed)

    def require_running(self) -> None:
        for node in self.running:
            if not node.is_alive():
                raise Finding(f"node {node.id} has exited:\n{node.tail(5)}")

    def zone_of(self, node: Node) -> str:
        return self.network.zones[node.id]

    def nodes_in(self, zone: str) -> list[Node]:
        return [node for node in self.running if self.zone_of(node) == zone]

    def zones_by_size(self) -> list[str]:
        """The smallest zone is the first, and chance decides among equal ones."""
        sizes = collections.Counter(map(self.zone_of, self.running))
        return sorted(self.chance.sample(ZONES, len(ZONES)), key=sizes.__getitem__)

    def names(self, nodes: list[Node]) -> str:
        return " ".join(f"{node.id}{self.zone_of(node)}" for node in nodes)

    # The remaining methods implement checks.Cluster.

    def health_reports(self) -> list[Json]:
        return [fetch(node, "/v1/health") for node in self.running]

    def groups(self) -> list[Group]:
        node = self.chance.choice(self.running)
        registry = fetch(node, f"/v1/groups/{REGISTRY}")
        explicit = fetch(node, "/v1/groups").get("groups")
        ranges = fetch(node, "/v1/ranges?limit=1000").get("ranges")
        if not (registry and explicit and ranges):
            return []

        def group(kind: str, fields: Json, key: bytes = b"") -> Group:
            voters = {voter: self.network.zones.get(voter, "?") for voter in voters_of(fields)}
            return Group(kind, int(fields["id"]), voters, key)

        # A write would turn group 1 into a group that is in use.
        used = [fields for fields in explicit if int(fields["id"]) not in (REGISTRY, UNUSED_GROUP)]
        return [
            group("registry", registry),
            *(group(fields["kind"], fields) for fields in used if fields["kind"] != "range"),
            *(group("range", fields, bytes_of(fields, "start")) for fields in ranges),
        ]

    def kill_zone(self, zone: str) -> None:
        self.kill(self.nodes_in(zone))

    def try_write(self, group: Group) -> str:
        number = next(self.probe_numbers)
        node = random.choice(self.running)  # Threads must not use up the seeded choices.
        # A deletion goes through the log, but leaves no key for the applications to find.
        space = "/v1" if group.kind == "range" else group_space(group.id)
        request: tuple[str, str, Json | None]
        request = ("DELETE", key_path(space, group.first_key + b"\0probe"), None)
        if group.kind == "registry":
            grant = {"role": "reader", "group": "sharded", "prefix": str(number)}
            request = ("PUT", "/v1/auth/users/probe", {"grants": [grant]})
        try:
            if group.kind == "etcd":
                status = self.put_into_store(node)
            else:
                status = node.request(*request, timeout=PROBE_TIMEOUT_S).status
        except (OSError, http.client.HTTPException) as error:
            return type(error).__name__
        return "" if status in (200, 204) else f"status {status}"

    def put_into_store(self, node: Node) -> int:
        return self.call_store(node, "put", "probe")[0]

    def call_store(self, node: Node, method: str, key: str) -> tuple[int, bytes]:
        tls = ssl.create_default_context(cafile=self.admin.ca_file)
        tls.load_cert_chain(self.tenant / "client.crt", self.tenant / "client.key")
        connection = http.client.HTTPSConnection(
            node.address, STORE_PORT, timeout=PROBE_TIMEOUT_S, context=tls)
        try:
            connection.request("POST", f"/v3/kv/{method}", json.dumps({"key": b64(key)}))
            response = connection.getresponse()
            return response.status, response.read()
        finally:
            connection.close()

    def unready_nodes(self) -> list[int]:
        return [node.id for node in self.running if not node.is_ready()]
