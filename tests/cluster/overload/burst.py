"""Sends shapes to the testbed, and reports what that did to the nodes."""

import asyncio
import dataclasses
import re
import time
from typing import Any

import openapi
from clock import SANITIZED, SLOWDOWN
from harness import PROGRESS_DEADLINE_S, eventually
from stores import b64

from .connection import CLOSED, Tally, cancel
from .grpc_calls import OK, Grpc
from .shape import Client, Mode, Shape
from .testbed import GROUP, MEMORY_MIB, MEMORY_RATIO_MAX, Request, Testbed
from .testbed import peak_mib, reset_peak, wants_cpu

SUCCESSES = ("2", OK)
REFUSALS = ("429", "503", "grpc 8: etcdserver: too many requests")
UNAVAILABLE = "grpc 14:"
MIXTURE_FACTOR = 4  # Bursts that run together get so much more time.
# Memory grows until the node has read all requests that wait for a lock, or gives up the first.
LOCK_TIMEOUT_S = 5
POLL_S = 0.05
IDLE_CORES = 0.15


@dataclasses.dataclass(frozen=True)
class Burst:
    route: str  # "PUT /v1/kv/{key}", or the name of a gRPC method.
    shape: Shape
    mode: Mode

    def __str__(self) -> str:
        return f"{self.route}: {self.shape.name}, {self.mode}"

    def prepare(self, bed: Testbed) -> list[Request]:
        """Writes the data that the shape needs, and returns the request of each client."""
        for step in self.shape.needs:
            bed.prepare_once(step)
        if self.shape.before:
            self.shape.before(bed)
        count = self.shape.clients * bed.form.scale
        numbers = range(self.shape.variants or count)
        variants = [self.shape.request(Client(bed, number, self.mode)) for number in numbers]
        assert self._is_for_route(variants[0]), f"{self} sends a request of another route"
        return [variants[number % len(variants)] for number in range(count)]

    def _is_for_route(self, request: Request) -> bool:
        if isinstance(request, Grpc):
            return request.method == self.route
        if request.is_for_store:
            return self.route.startswith("/")  # The JSON gateway has its own names for the methods.
        method, path = self.route.split()
        matches = openapi.pattern_of(path).fullmatch(request.path.partition("?")[0])
        return method == request.method and bool(matches)

    def is_served(self, outcome: str) -> bool:
        return outcome.startswith((*SUCCESSES, *self.shape.expected))

    def count_served(self, tally: Tally) -> int:
        return sum(count for outcome, count in tally.outcomes.items() if self.is_served(outcome))

    def is_polite(self, outcome: str) -> bool:
        if self.is_served(outcome) or outcome in REFUSALS or outcome.startswith(UNAVAILABLE):
            return True
        if outcome == CLOSED:
            # A store closes connections beyond its memory, which gRPC's clients retry. The API
            # closes those of clients that do not read, and one process cannot read hundreds of
            # pipelines in time.
            return self.route.startswith("/") or Mode.UNREAD in self.mode or self.shape.depth > 1
        return outcome == "504" and not self.route.startswith("GET ")

    @property
    def completes(self) -> bool:
        return not self.shape.waits and not self.mode & (Mode.LOCKED | Mode.UNREAD)


@dataclasses.dataclass
class Result:
    tallies: dict[str, Tally]  # By burst.
    peaks_mib: dict[int, int] = dataclasses.field(default_factory=dict)  # By node.
    crashes: list[str] = dataclasses.field(default_factory=list)
    served: int = 0
    refused: int = 0
    elections: int = 0
    election_log: str = ""
    wrong_responses: list[str] = dataclasses.field(default_factory=list)

    @property
    def memory_ratio(self) -> float:
        return max(self.peaks_mib.values()) / MEMORY_MIB

    @property
    def exceeds_memory(self) -> bool:
        return self.memory_ratio > MEMORY_RATIO_MAX and not SANITIZED  # Sanitizers need their own.

    def faults(self) -> list[str]:
        faults = [*self.crashes, *self.wrong_responses]
        if self.exceeds_memory:
            faults.append(f"with -memory_mb={MEMORY_MIB}, the peaks are {self.peaks_mib} MiB")
        if self.elections:
            faults.append(f"{self.elections} elections in other groups\n{self.election_log}")
        return faults


class Flood:
    """The clients of some bursts, which all run at the same time."""

    def __init__(self, bed: Testbed, bursts: list[Burst]) -> None:
        self.bed = bed
        self.bursts = bursts
        self.seconds = bed.form.seconds * (MIXTURE_FACTOR if len(bursts) > 1 else 1)
        if len(bursts) == 1 and Mode.LOCKED in bursts[0].mode:
            self.seconds = max(self.seconds, LOCK_TIMEOUT_S)
        self.requests = [burst.prepare(bed) for burst in bursts]
        self.tallies = [Tally() for _ in bursts]
        self.clients: list[asyncio.Task[None]] = []

    async def run(self) -> None:
        starts = []
        for burst, requests, tally in zip(self.bursts, self.requests, self.tallies):
            node = self.bed.outsider if Mode.FORWARDED in burst.mode else self.bed.leader
            reads = Mode.UNREAD not in burst.mode
            for number, request in enumerate(requests):
                address = self.bed.address(node, request, number)
                client = request.run(address, burst.shape.depth, reads, tally)
                starts.append((number / len(requests), client))
        # The bursts are interleaved, so that the first one does not take all the memory.
        starts.sort(key=lambda start: start[0])
        self.clients = [asyncio.create_task(client) for _, client in starts]
        try:
            await self._wait_for_responses()
            await self._wait_for_effects()
            for step in dict.fromkeys(burst.shape.meanwhile for burst in self.bursts):
                if step:
                    await asyncio.to_thread(step, self.bed)
                    await self._wait_for_effects()
        finally:
            await cancel(self.clients)

    def _is_over(self) -> bool:
        return all(client.done() for client in self.clients)

    async def _wait_for_responses(self) -> None:
        """Until a request is served, so that the load does not end early on a slow machine."""
        end = time.monotonic() + PROGRESS_DEADLINE_S * SLOWDOWN
        while self._unserved() and not self._is_over() and time.monotonic() < end:
            await asyncio.sleep(0.005)

    def _unserved(self) -> list[tuple[Burst, Tally]]:
        """A burst that is never served tests nothing. Expensive ones may crowd each other out."""
        is_crowded = len(self.bursts) > 1 and not all(burst.shape.is_fixed for burst in self.bursts)
        return [
            (burst, tally) for burst, tally in zip(self.bursts, self.tallies)
            if not (is_crowded or Mode.LOCKED in burst.mode or burst.count_served(tally))
        ]

    async def _wait_for_effects(self) -> None:
        """Until all requests have ended, the nodes have done all they can, or the time is up."""
        end = time.monotonic() + self.seconds
        is_patient = self.bed.form.is_thorough
        may_idle = not any(
            burst.completes or (is_patient and Mode.LOCKED in burst.mode) for burst in self.bursts
        )
        idle_polls = 0
        while not self._is_over() and time.monotonic() < end and idle_polls < 2:
            cpu_s = self.bed.cpu_seconds()
            await asyncio.wait(self.clients, timeout=POLL_S)
            is_idle = self.bed.cpu_seconds() - cpu_s < IDLE_CORES * POLL_S
            is_idle = is_idle and not any(map(wants_cpu, self.bed.nodes))
            idle_polls = idle_polls + 1 if may_idle and is_idle else 0

    def wrong_responses(self) -> list[str]:
        wrong = [f"{burst}: no request was served: {tally}" for burst, tally in self._unserved()]
        for burst, tally in zip(self.bursts, self.tallies):
            for outcome, count in tally.outcomes.items():
                # A secure port closes connections if too many of them wait for their handshake.
                is_turned_away = outcome == CLOSED and self.bed.cluster.security
                if not (burst.is_polite(outcome) or is_turned_away):
                    wrong.append(f"{burst}: {count} times {outcome} {tally.details[outcome]}")
            # These return 200 even if their operations have timed out.
            has_parts = burst.route in ("POST /v1/batch", "POST /v1/bundle")
            if Mode.LOCKED in burst.mode and not has_parts:
                if served := burst.count_served(tally):
                    wrong.append(f"{burst}: {served} requests did not wait for the lock")
        return wrong


def wait_until_recovered(bed: Testbed, bursts: list[Burst]) -> None:
    """The writes queue behind those of the burst, so the peak includes applying those."""
    bed.ask("PUT", "/v1/kv/c", b"")
    bed.ask("PUT", f"/v1/groups/{GROUP}/kv/c", b"")
    for store in bed.stores:
        bed.ask_store(store, "kv/put", {"key": b64("c")})
    # Requests behind the lock stay until they time out. The short form waits for that only once.
    if bed.form.is_thorough or len(bursts) > 1 or Mode.LOCKED not in bursts[0].mode:
        # A transaction keeps its memory until its ranges have worked off the burst's writes.
        eventually(lambda: bed.charged_bytes() == 0, "requests that have ended hold no memory", 180)


def crash_of(node: Any) -> str:
    return f"node {node.id} has exited with status {node.process.poll()}\n{node.tail(5)}"


def election_log(bed: Testbed, offsets: dict[int, int]) -> str:
    """The log lines from these offsets on that show why a leader was replaced."""
    groups = "|".join(map(str, [0, *bed.bystanders]))
    cause = re.compile(rf"group ({groups}): .*(gives up|hands over|steps down)"
                       r"|the (disk|engine) of node|node not reached")
    lines = [
        f"{line} [node {node.id}]" for node in bed.nodes
        for line in node.log_path.read_bytes()[offsets[node.id]:].decode("latin1").splitlines()
        if cause.search(line)
    ]
    return "\n".join(sorted(lines)[:30])


def run(bed: Testbed, bursts: list[Burst]) -> Result:
    """Sends the bursts at the same time. Afterwards the testbed is ready for the next ones."""
    bed.set_locked(any(Mode.LOCKED in burst.mode for burst in bursts))
    terms = bed.terms()
    offsets = {node.id: node.log_path.stat().st_size for node in bed.nodes}
    for node in bed.nodes:
        reset_peak(node)
    result = Result({})
    has_recovered = False
    try:
        flood = Flood(bed, bursts)
        result.tallies = dict(zip(map(str, bursts), flood.tallies))
        asyncio.run(flood.run())
        result.wrong_responses += flood.wrong_responses()
        result.served = sum(map(Burst.count_served, bursts, flood.tallies))
        result.refused = sum(tally.outcomes.total() for tally in flood.tallies) - result.served
        wait_until_recovered(bed, bursts)
        result.elections = sum(term - terms[group] for group, term in bed.terms().items())
        result.election_log = election_log(bed, offsets)
        has_recovered = True
    except (AssertionError, OSError) as error:
        result.wrong_responses.append(f"a request beside the bursts has failed: {error!r}")
    result.peaks_mib = {node.id: peak_mib(node) for node in bed.nodes}
    result.crashes = [crash_of(node) for node in bed.nodes if not node.is_alive()]
    if result.crashes or result.exceeds_memory or not has_recovered:
        bed.replace_cluster()
    elif result.elections:
        bed.assign_leaders()
    return result
