"""The cluster that receives the shapes, and what can be observed of its nodes."""

import asyncio
import concurrent.futures
import contextlib
import dataclasses
import pathlib
import re
import resource
import signal
import time
from collections.abc import Callable, Iterable
from typing import Any

from clock import SANITIZED
from harness import eventually
from stores import Json, Store, etcd_host

from .connection import Address, Tally
from .grpc_calls import OK, Grpc
from .http_requests import Http

MEMORY_MIB = 512
MEMORY_RATIO_MAX = 1.25
# The cap protects the machine. It is far above the bound, so that an excess can be measured.
DATA_BYTES_MAX = 6 * MEMORY_MIB << 20
FLAGS = (f"-memory_mb={MEMORY_MIB}", "-split_ops=0", "-range_max_mb=0", "-hibernate=false",
         "-history_max_mb=64")

GROUP = 7
FIRST_BYSTANDER = 11
# Keys below HOME_END have one replica, on a node of their own. Keys from SPLIT_PREFIX on are in
# many ranges, and all others in one.
HOME_END, SPLIT_PREFIX = "b", "s/"
LOCKED_KEY = "d".ljust(4096, "x")

Request = Http | Grpc


@dataclasses.dataclass(frozen=True)
class Form:
    """How much a run sends."""

    replicas: int
    scale: int  # Multiplies the numbers of keys and of clients.
    seconds: float  # After this time the clients of a burst disconnect.
    filler: str  # The character of large values. JSON spells a control character with six bytes.
    # Every shape is sent alone in every mode, and clients behind a lock stay until they time out.
    is_thorough: bool


SHORT = Form(replicas=2, scale=1, seconds=0.25, filler="v", is_thorough=False)
LONG = Form(replicas=3, scale=4, seconds=6, filler="\0", is_thorough=True)


def peak_mib(node: Any) -> int:
    """0 if the process has ended."""
    with contextlib.suppress(OSError):
        status = pathlib.Path(f"/proc/{node.process.pid}/status").read_text()
        if found := re.search(r"VmHWM:\s*(\d+)", status):
            return int(found[1]) >> 10
    return 0


def reset_peak(node: Any) -> None:
    pathlib.Path(f"/proc/{node.process.pid}/clear_refs").write_text("5")


def wants_cpu(node: Any) -> bool:
    """On a busy machine, a node with work to do may get as little CPU time as an idle one."""
    with contextlib.suppress(OSError):  # A thread, or the process, has ended.
        threads = pathlib.Path(f"/proc/{node.process.pid}/task").glob("*/stat")
        return any(") R " in thread.read_text() for thread in threads)
    return False


def raise_descriptor_limit() -> None:
    _, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))


class Testbed:
    """The first nodes hold the keyspace, GROUP and two stores, and node 1 leads all of these.

    The `outsider` has no replica of them. The `home` holds only the first range, so that locks
    stay while it is down. Every other node leads a bystander: a group that gets no requests, and
    therefore has no reason for an election.
    """

    def __init__(self, new_cluster: Callable[[], Any], form: Form) -> None:
        """new_cluster() returns a cluster that has FLAGS and no nodes yet. Its owner closes it."""
        raise_descriptor_limit()
        self.new_cluster = new_cluster
        self.form = form
        self.members = list(range(1, form.replicas + 1))
        self._start()

    def replace_cluster(self) -> None:
        """Keeps a crash, a backlog or retained memory from failing the following shapes too."""
        self.cluster.close(failed=True)
        self._start()

    def _start(self) -> None:
        self.cluster = self.new_cluster()
        self.leader = self._add(1, "data=yes,first=yes")
        for node_id in self.members[1:]:
            self._add(node_id, "data=yes")
        self.outsider = self._add(self.form.replicas + 1, "data=no")
        self.nodes = list(self.cluster)  # All but the home.
        self.cluster.start_added()
        self.home = self._add(self.form.replicas + 2, "home=yes").start().wait_ready()
        for node in () if SANITIZED else self.nodes:
            resource.prlimit(node.process.pid, resource.RLIMIT_DATA, (DATA_BYTES_MAX,) * 2)
        self.bystanders = {FIRST_BYSTANDER + n: node for n, node in enumerate(self.nodes)}
        self.prepared: set[Callable[[Testbed], None]] = set()
        self._place_ranges()
        self._create_groups()

    def _add(self, node_id: int, labels: str) -> Any:
        join = self.cluster[1] if node_id > 1 else None
        return self.cluster.add(node_id, join, ["-etcd", etcd_host(node_id), f"-labels={labels}"])

    def _place_ranges(self) -> None:
        data = {"voters": len(self.members), "constraints": ["data=yes"], "leaders": ["first=yes"]}
        home = {"end": HOME_END, "priority": 1, "voters": 1, "constraints": ["home=yes"]}
        self.ask("PUT", "/v1/placement/rules/default", data)
        self.ask("PUT", "/v1/placement/rules/home", home)
        self.ask("POST", "/v1/ranges/split", {"keys": [HOME_END]})

        def is_placed() -> bool:
            ranges = self.ask("GET", "/v1/ranges")["ranges"]
            placed = [sorted(member["id"] for member in each["members"]) for each in ranges]
            return placed == [[self.home.id], self.members] and ranges[1].get("leader") == 1

        eventually(is_placed, "the ranges follow their rules", 90)
        self.ask("PUT", "/v1/placement", {"paused": True})
        self.range = int(self.ask("GET", "/v1/ranges")["ranges"][1]["id"])

    def _create_groups(self) -> None:
        everyone = [node.id for node in self.nodes]
        groups = [{"id": group, "members": everyone} for group in self.bystanders]
        self.ask("POST", "/v1/groups", [*groups, {"id": GROUP, "members": self.members}])
        self.stores = [
            Store.create(self.cluster, self.members, quota_bytes=1 << 40).wait(everyone)
            for _ in range(2)
        ]
        self.assign_leaders()

    def assign_leaders(self) -> None:
        groups = [GROUP, self.range, *(store.group for store in self.stores)]
        for group, node in {**dict.fromkeys(groups, self.leader), **self.bystanders}.items():
            def leads() -> bool:
                path = f"/v1/groups/{group}/leader?forward=1"
                answers = (each.request("POST", path, {"id": node.id}) for each in self.nodes)
                return any(answer.status == 200 for answer in answers)

            eventually(leads, f"node {node.id} leads group {group}")

    def ask(self, method: str, path: str, body: object = None) -> Any:
        """A request to the leader that must succeed, though not at the first attempt."""
        # After a burst, it waits behind writes that take many seconds of CPU time.
        answer = self.leader.ask(method, path, body, timeout=60, deadline_s=180)
        assert answer.status < 300, answer
        return answer.json() if answer.body.startswith((b"{", b"[")) else None

    def ask_store(self, store: Store, path: str, body: Json, tolerated: str = "") -> Json:
        """A call of the JSON gateway that must succeed, or fail with the `tolerated` message.

        A store closes new connections until it has worked off those of a burst, which may still
        wait in the queue of its port after their clients have gone.
        """
        response: Json = {}

        def succeeds() -> bool:
            nonlocal response
            try:
                status, response = store.post(path, body)
            except ConnectionError as error:
                response = {"message": repr(error)}
                return False
            return status == 200 or bool(tolerated and tolerated in response["message"])

        try:
            eventually(succeeds, f"{path} succeeds in store {store.group}")
        except AssertionError as error:
            raise AssertionError(f"{error}: {response}") from None
        return response

    def address(self, node: Any, request: Request, client: int) -> Address:
        """Clients alternate between the stores, because each store gets only half of the memory."""
        if request.is_for_store:
            return etcd_host(node.id), self.stores[client % len(self.stores)].port
        return node.address, node.api_port

    def call_stores(self, calls: Iterable[Grpc]) -> None:
        """Makes the calls in each store, one after the other. Each is retried until it succeeds."""
        for call in calls:
            for store in self.stores:
                self._call_until_one_succeeds(call, [store], self.leader)

    def call_any_store(self, call: Grpc) -> None:
        """Makes the call in each store, but a store whose memory is full may refuse it.

        It goes to a follower, because a burst may hold all connections that the leader admits.
        Forwarded watchers can fill both stores there too, which affects no other tenant.
        """
        node, refusals = self.nodes[1], "multiraft_etcd_calls_refused_total"
        enough = node.metric(refusals) + 200
        self._call_until_one_succeeds(
            call, self.stores, node, is_full=lambda: bool(node.metric(refusals) >= enough))

    def _call_until_one_succeeds(self, call: Grpc, stores: list[Store], node: Any,
                                 is_full: Callable[[], bool] = lambda: False) -> None:
        tally = Tally()

        def succeeds() -> bool:
            for store in stores:
                asyncio.run(call.run((etcd_host(node.id), store.port), 1, True, tally))
            return OK in tally.outcomes or is_full()

        try:
            eventually(succeeds, f"{call.method} succeeds")
        except AssertionError as error:
            raise AssertionError(f"{error}: {dict(tally.outcomes)}") from None

    def prepare_once(self, step: Callable[["Testbed"], None]) -> None:
        if step not in self.prepared:
            step(self)
            self.prepared.add(step)

    def terms(self) -> dict[int, int]:
        """The highest term that any node knows, for the registry and each bystander."""
        terms = dict.fromkeys([0, *self.bystanders], 0)
        for node in filter(lambda node: node.is_alive(), self.nodes):
            text = node.ask("GET", "/metrics/groups").text()
            for group, term in re.findall(r'multiraft_group_term\{group="(\d+)"\} (\d+)', text):
                if int(group) in terms:
                    terms[int(group)] = max(terms[int(group)], int(term))
        return terms

    def cpu_seconds(self) -> float:
        """Of the nodes and of this process, which runs the clients."""
        seconds = time.process_time()
        for node in self.nodes:
            with contextlib.suppress(OSError):  # The node has crashed.
                seconds += time.clock_gettime(~node.process.pid << 3 | 2)  # clock_getcpuclockid(3)
        return seconds

    def charged_bytes(self) -> float:
        """The memory that requests to the API hold on all nodes."""
        series = re.compile(r'multiraft_tenant_memory_bytes\{tenant="(?:anonymous|peers)"\} (\S+)')
        texts = (node.ask("GET", "/metrics").text() for node in self.nodes)
        return sum(float(value) for text in texts for value in series.findall(text))

    def set_locked(self, is_locked: bool) -> None:
        """Leaves a lock on LOCKED_KEY that no node can resolve, or lets the nodes resolve it."""
        if is_locked and self.home.is_alive():
            with concurrent.futures.ThreadPoolExecutor(8) as pool:
                eventually(lambda: self._kill_home_during_transaction(pool), "a lock stays", 60)
        elif not is_locked and not self.home.is_alive():
            self.home.start().wait_ready()
            eventually(lambda: not self._is_locked(), "the lock is resolved")

    def _kill_home_during_transaction(self, pool: concurrent.futures.Executor) -> bool:
        body = {"then": [{"put": {"key": key, "value": ""}} for key in ("a", LOCKED_KEY)]}
        sent = [pool.submit(self.home.request, "POST", "/v1/txn", body) for _ in range(8)]
        concurrent.futures.wait(sent, return_when=concurrent.futures.FIRST_COMPLETED)
        self.home.signal(signal.SIGSTOP)
        if self._is_locked():
            self.home.kill()
            return True
        self.home.signal(signal.SIGCONT)
        return False

    def _is_locked(self) -> bool:
        with contextlib.suppress(TimeoutError):
            status = self.leader.request("GET", f"/v1/kv/{LOCKED_KEY}", timeout=0.5).status
            if status in (200, 404):
                return False
        return bool(self.leader.metric("multiraft_transaction_locks") > 0)
