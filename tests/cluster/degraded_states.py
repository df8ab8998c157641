"""A secure cluster of three nodes, and a way to cause each problem that health can report."""

import concurrent.futures
import contextlib
import functools
import itertools
import os
import pathlib
import re
import signal
import socket
import struct
import subprocess
from collections.abc import Callable, Iterator
from typing import Any

import pytest

import raft_wire
from backup_reports import provoke
from certificates import Pair
from credentials import Company, connect, send, showing
from harness import PORTS, ROOT, eventually
from history import take_through_checkpoint, watch_from
from preload import preload
from scratch import small_disk
from stalled_threads import CannotTrace, stalled_thread, times_run
from stores import b64, etcd_host
from test_health import SKEW_LIBRARY
from test_stalled_disk import Disk
from test_state_comparison import damage_memory
from test_stores_on_a_full_disk import leave_free

MIB = 1 << 20


def problem_codes() -> list[str]:
    header = (ROOT / "src/service/health/problem.h").read_text()
    return re.findall(r'"(\w+)"', header.partition("kProblemCodes[] = {")[2].partition("};")[0])


class Site:
    """Node 3 is the one under test, and node 2 has no ports for stores. None is started yet."""

    def __init__(self, cluster: Any, stack: contextlib.ExitStack) -> None:
        self.cluster = cluster
        self.stack = stack
        self.company = Company(cluster)
        self.first = self.company.add_node(1)
        self.second = self.company.add_node(2, serves_stores=False)
        self.tested_pair = self.company.node_pair()
        self.tested = self.company.add_node(3, self.tested_pair)
        self.tenant = self.company.ca("tenant")
        self.store = 0
        self.on_started: Callable[[], None] = lambda: None

    def start(self, *flags: str) -> None:
        """Node 1 is the only member of a store, for which node 3 is a relay."""
        for node in self.cluster:
            node.flags += flags
        self.cluster.start_added()
        self.store = self.company.create_store(self.tenant, [self.first, self.tested])
        self.on_started()

    def change(self, method: str, path: str, body: Any = None) -> None:
        response = self.first.ask(method, path, body)
        assert response.status < 300, response

    def create_group(self, members: list[int], group: int = 7) -> None:
        self.change("POST", "/v1/groups", {"id": group, "members": members})
        self.cluster.wait_voters(group, members)

    def create_store(self, members: list[int], port: int = 0, **settings: Any) -> int:
        port = port or PORTS.take()
        etcd = {"port": port, "client_ca": self.tenant.pem.decode(), **settings}
        self.change("POST", "/v1/groups", {"id": port, "members": members, "etcd": etcd})
        return port

    def lead(self, group: int, node: Any) -> None:
        def leads() -> bool:
            self.first.request("POST", f"/v1/groups/{group}/leader", {"id": node.id})
            return bool(node.leader_of(group) == node.id)

        eventually(leads, f"node {node.id} leads group {group}")

    def place_range(self, index: int, members: list[int]) -> None:
        """Of the two ranges that begin with "" and "m"."""
        self.change("PUT", "/v1/placement", {"paused": True})
        self.change("POST", "/v1/ranges/split", {"keys": ["m"]})

        def ranges() -> list[Any]:
            return list(self.first.ask("GET", "/v1/ranges").json()["ranges"])

        eventually(lambda: len(ranges()) == 2, "the index has both ranges")
        path = f"/v1/groups/{ranges()[index]['id']}/members"
        assert self.first.ask("PUT", path, members, again=(202, 409, 503)).status == 200

    def mount_disk(self, path: pathlib.Path) -> Any:
        """A disk of node 3 that can be frozen."""
        require_root()
        disk = Disk(path, self.cluster.folder / "disk.img")
        disk.mount()
        (path / "lost+found").rmdir()
        (self.tested.state_dir / "reserve").touch()
        self.stack.callback(subprocess.run, ["umount", "-l", str(path)], check=True)
        self.stack.callback(self.tested.kill)
        self.stack.callback(disk.thaw)
        return disk

    def is_log_stalled(self) -> bool:
        return "disk failed" in self.tested.request("GET", "/readyz?verbose").text()

    def write_until(self, condition: Callable[[], bool], what: str) -> None:
        keys = itertools.count()

        def is_reached() -> bool:
            self.first.request("PUT", f"/v1/groups/1/kv/{next(keys)}", os.urandom(MIB))
            return condition()

        eventually(is_reached, what, 120)

    def greet_as_second(self, version: int = 6) -> tuple[Any, Any]:
        """Replaces node 2 with a connection to node 3. Returns it and the reply to its hello."""
        self.second.kill()
        identity = (self.second.state_dir / "node").read_bytes()
        cluster, _, *uuid = struct.unpack_from("<4Q", identity, 13)
        hello = raft_wire.hello(
            raft_wire.MESSAGES, cluster, 2, 3, state=uuid, boot_count=2, version=0)
        # Its log must not seem to have lost anything, so it ends far ahead. No address follows.
        payload = hello[20:-8] + struct.pack("<IQII", 1, 1 << 40, 0, version)
        peer = self.stack.enter_context(raft_wire.RaftConnection(self.tested.raft_port))
        peer.socket = showing(self.company.node_pair()).wrap_socket(peer.socket)
        peer.socket.sendall(raft_wire.frame(raft_wire.HELLO, payload))
        return peer, peer.read_frame()[1]


def require_root() -> None:
    if os.geteuid() != 0:
        pytest.skip("mounting a disk needs root")


@contextlib.contextmanager
def stalled_worker(node: Any, worker: int = 0) -> Iterator[None]:
    """Stops a worker while it waits for events, so that it holds no lock. The first has group 0."""
    eventually(lambda: node.metric("multiraft_worker_threads") == 1, "the node is calm", 90)
    try:
        with contextlib.ExitStack() as stack, contextlib.ExitStack() as meanwhile:
            if worker > 0:
                # It gets a thread of its own only when the common one is stuck.
                runs = times_run(node, f"worker-{worker}")
                meanwhile.enter_context(stalled_thread(node, "worker-0"))
                eventually(lambda: times_run(node, f"worker-{worker}") > runs + 1, "it has moved")
            stack.enter_context(stalled_thread(node, f"worker-{worker}"))
            meanwhile.close()
            yield
    except CannotTrace as reason:
        pytest.skip(str(reason))


# Each function starts the site and causes the problem that it is named after.
STATES: dict[str, Callable[[Site], None]] = {}


def state(*other_codes: str) -> Callable[[Callable[[Site], None]], Callable[[Site], None]]:
    def register(cause: Callable[[Site], None]) -> Callable[[Site], None]:
        STATES.update(dict.fromkeys((cause.__name__, *other_codes), cause))
        return cause

    return register


# -- Nodes.


@state()
def nodes_too_old(site: Site) -> None:
    site.start()
    _, reply = site.greet_as_second(version=5)
    assert b"too old" in reply


@state("replicas_behind")
def nodes_dead(site: Site) -> None:
    site.start("-suspect_s=1", "-gone_s=2")
    site.second.kill()


@state()
def nodes_unreachable(site: Site) -> None:
    site.start("-gone_s=600")
    site.second.signal(signal.SIGSTOP)


@state()
def worker_stalled(site: Site) -> None:
    # Reports pass through the first worker, so health can name only a stall of another one.
    site.start("-workers=2", "-log_writer=pwrite")
    site.stack.enter_context(stalled_worker(site.tested, 1))


@state()
def nodes_drained(site: Site) -> None:
    site.start()
    site.change("POST", "/v1/nodes/3/drain")


@state()
def version_held(site: Site) -> None:
    site.start("-hold_cluster_version=6")


@state()
def no_ready_node(site: Site) -> None:
    site.start()
    for node in site.cluster:
        site.change("POST", f"/v1/nodes/{node.id}/drain?wait=0s")


@state()
def clock_offset(site: Site) -> None:
    skew = site.cluster.folder / "skew"
    skew.write_bytes(struct.pack("q", 7200))
    site.tested.env = {**preload(skew.with_suffix(".so"), SKEW_LIBRARY), "SKEW_FILE": str(skew)}
    site.start()


@state()
def security(site: Site) -> None:
    site.start()
    site.company.reload(site.tested, {"client-ca.crt": b"damaged"}, "security files not loaded")


# -- Disks.


@state()
def disk_stalled(site: Site) -> None:
    disk = site.mount_disk(site.tested.state_dir)
    site.start()
    disk.freeze()
    site.write_until(site.is_log_stalled, "the stall is noticed")


@state()
def engine_stalled(site: Site) -> None:
    disk = site.mount_disk(site.tested.state_dir / "kv")
    site.start("-memory_mb=512")
    disk.freeze()
    stalled = "multiraft_engine_stalled_seconds"
    site.write_until(lambda: site.tested.metric(stalled) > 0, "the memtables are full")


@state()
def disk_low(site: Site) -> None:
    require_root()
    site.stack.enter_context(small_disk(site.tested.state_dir, 400))
    site.stack.callback(site.tested.kill)
    (site.tested.state_dir / "reserve").touch()
    site.start()
    leave_free(site.tested, 1)
    site.write_until(site.is_log_stalled, "the log is out of space")


@state()
def disk_short(site: Site) -> None:
    require_root()
    site.stack.enter_context(small_disk(site.tested.state_dir, 400))
    site.stack.callback(site.tested.kill)
    (site.tested.state_dir / "reserve").touch()
    site.start()
    site.change("PUT", "/v1/feeds/orders", {"prefix": "orders/"})
    leave_free(site.tested, 160)


# -- Groups.


@state("no_leader")
def no_quorum(site: Site) -> None:
    site.start("-suspect_s=1", "-gone_s=20")
    site.create_group([2, 3])
    site.second.kill()


@state()
def registry_unavailable(site: Site) -> None:
    site.start()
    site.first.kill()
    site.second.kill()


@state()
def replicas_stopped(site: Site) -> None:
    site.start()
    site.create_group([1, 2, 3])
    members = site.tested.ask("GET", "/v1/groups/7").json()["members"]
    replicas = [int(member["replica"]) for member in members]
    peer, reply = site.greet_as_second()
    assert reply[0] == 0, reply
    # A heartbeat of a later term says that the replica has acknowledged entries that it lacks.
    heartbeat = struct.pack("<BBHI9Q", 1, 24, 0, 0, 7, *replicas[1:], 99, 0, 0, 9999, 9999, 0)
    peer.socket.sendall(raft_wire.frame(raft_wire.BATCH, heartbeat))


@state()
def replicas_differ(site: Site) -> None:
    site.start("-compare_every_s=1", "-engine=memory")
    site.create_group([1, 3])
    value = os.urandom(32).hex().encode()
    site.change("PUT", "/v1/groups/7/kv/k", value)
    assert site.tested.ask("GET", "/v1/groups/7/kv/k").body == value
    damage_memory(site.tested, value)


@state()
def change_waiting(site: Site) -> None:
    site.start("-suspect_s=1", "-gone_s=2")
    site.create_group([1, 3])
    site.second.kill()
    site.change("PUT", "/v1/groups/7/members?wait=0s&force", [1, 2])


@state()
def copies_missing(site: Site) -> None:
    site.start()
    site.change("POST", "/v1/groups", {"id": 7, "members": [3], "target_voters": 5})


@state()
def few_voters(site: Site) -> None:
    site.start()
    site.create_group([3])


@state()
def replication_unknown(site: Site) -> None:
    # Node 2 cannot hand these groups over, and sends no reports while its first worker is stalled.
    site.start("-workers=2", "-log_writer=pwrite", "-gone_s=600")
    for group in range(7, 11):
        site.create_group([2], group)
    site.stack.enter_context(stalled_worker(site.second))


@state()
def copies_set_aside(site: Site) -> None:
    site.start()
    site.create_group([1, 3])
    site.tested.kill()
    site.company.ctl("--timeout", 60, "unsafe", "recover", "--lost", 3, "--keep-nodes", "--yes")
    site.tested.start().wait_ready()


@state()
def restore_incomplete(site: Site) -> None:
    site.start()
    begin = {"action": "begin", "run": "2", "part": "1", "groups": ["1"], "files": 1}
    site.change("POST", "/v1/restores", begin)


# -- Ranges and zones.


@state()
def rules_unmet(site: Site) -> None:
    site.start()
    site.change("PUT", "/v1/placement/rules/default", {"voters": 3, "constraints": ["disk=ssd"]})


@state()
def keyspace_gaps(site: Site) -> None:
    site.start()
    site.place_range(1, [1, 2])
    eventually(lambda: site.tested.metric("multiraft_groups") == 3, "node 3 has lost its copy")
    site.cluster.kill_all()
    site.tested.join = None
    site.first = site.tested.start(["-force_new_cluster"]).wait_ready()


@state()
def keys_lost(site: Site) -> None:
    keyspace_gaps(site)
    site.change("POST", "/v1/unsafe/recover", {"lost": []})


@state()
def old_locks(site: Site) -> None:
    site.start()
    site.place_range(0, [2])
    body = {"then": [{"put": {"key": key, "value": "v"}} for key in "az"]}

    def is_stuck() -> bool:
        sent = [pool.submit(site.second.request, "POST", "/v1/txn", body) for _ in range(8)]
        concurrent.futures.wait(sent, return_when=concurrent.futures.FIRST_COMPLETED)
        site.second.signal(signal.SIGSTOP)
        response = site.tested.request("GET", "/v1/kv/z", timeout=60)
        stuck = response.status == 503 and "lock" in response.text()
        site.second.signal(signal.SIGKILL if stuck else signal.SIGCONT)
        return stuck

    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        eventually(is_stuck, "a lock stays", 120)


@state()
def checkpoints_stalled(site: Site) -> None:
    """The watch wants a checkpoint for its change, and the other range has lost its only member."""
    site.start()
    site.place_range(1, [2])
    events = site.stack.enter_context(watch_from(site.first, None, prefix=""))
    take_through_checkpoint(events, 0)
    site.second.kill()
    site.change("PUT", "/v1/kv/a", b"v")


@state()
def snapshots_full(site: Site) -> None:
    site.start()
    for _ in range(64):
        site.change("POST", "/v1/snapshots", {"ttl": 3600})


def fill_feed(site: Site, writes: int) -> None:
    """Each write but the first saves a fifth of the limit, which no consumer acknowledges."""
    site.start("-history_max_mb=1")
    site.change("PUT", "/v1/feeds/dead", {"prefix": "dead"})
    for _ in range(writes):
        site.change("PUT", "/v1/kv/dead", bytes(MIB // 5))


@state()
def feed_lagging(site: Site) -> None:
    fill_feed(site, 4)


@state()
def feed_lost(site: Site) -> None:
    fill_feed(site, 8)


def backup_problem(code: str, site: Site) -> None:
    site.start()
    provoke(site.first, code)


STATES.update({code: functools.partial(backup_problem, code)
               for code in problem_codes() if code.startswith("backup_")})


def start_in_zones(site: Site, *flags_of_fourth: str) -> None:
    for node, zone in zip(site.cluster, "abc"):
        node.flags.append(f"-labels=zone={zone}")
    site.start()
    fourth = site.company.add_node(4)
    fourth.flags += flags_of_fourth
    fourth.start().wait_ready()


@state("zone_confined")
def zone_majority(site: Site) -> None:
    start_in_zones(site, "-labels=zone=c")
    site.create_group([1, 3, 4])


@state()
def zones_drained(site: Site) -> None:
    start_in_zones(site, "-labels=zone=c")
    for node in (1, 2):
        site.change("POST", f"/v1/nodes/{node}/drain?wait=0s")


@state()
def zone_unknown(site: Site) -> None:
    start_in_zones(site)


# -- Stores.


@state()
def store_port_failed(site: Site) -> None:
    site.start()
    port = PORTS.take()
    site.stack.enter_context(socket.create_server((etcd_host(3), port)))
    site.create_store([1, 3], port)


@state()
def write_fence(site: Site) -> None:
    site.start()
    site.change("POST", "/v1/fences", {"prefix": "fenced/", "holder": "test"})


@state()
def store_unreachable(site: Site) -> None:
    site.start()
    site.create_store([2])


@state()
def store_restoring(site: Site) -> None:
    site.start()
    site.create_store([3], restoring=True)


@state()
def store_full(site: Site) -> None:
    site.start()
    port, client = site.create_store([3], quota_bytes=MIB), Pair("filler", site.tenant)
    put = {"key": b64("k"), "value": b64(bytes(MIB // 4))}

    def is_full() -> bool:
        with contextlib.closing(connect(etcd_host(3), port, client)) as connection:
            return send(connection, "/v3/kv/put", put)[0] == 429

    eventually(is_full, "the quota is used up")


@state()
def store_connections_refused(site: Site) -> None:
    site.start("-memory_mb=512")
    with contextlib.ExitStack() as connections:

        def is_refused() -> bool:
            for _ in range(50):
                connections.enter_context(socket.create_connection((etcd_host(3), site.store)))
            return bool(site.tested.metric("multiraft_etcd_connections_refused_total") > 0)

        eventually(is_refused, "the port is at its limit")
