"""Successful requests per second when requests arrive four times as fast as they can be served."""

import argparse
import asyncio
import contextlib
import dataclasses
import time

import harness
from overload import testbed
from overload.connection import Address, Connection, cancel
from overload.http_requests import Http, Response
from overload.key_cases import put
from report import Report, at_least

OVERLOAD = 4
RATIO_MIN = 0.8
PEAK_CLIENTS = (4, 32)
KEYS = 20_000
TICK_S = 0.005

# Both are expensive, so that one Python process can send four times the capacity.
WORKLOADS = {
    "counts": Http("GET", "/v1/groups/1/kv?prefix=a/&count_only=true"),
    "transactions": Http(
        "POST", "/v1/groups/1/txn", {"then": [put(f"b/{n}", "v") for n in range(1000)]}),
}


@dataclasses.dataclass
class Counts:
    sent: int = 0
    succeeded: int = 0
    failed: int = 0


class Clients:
    """Sends one request again and again, each time on a connection that has no other request."""

    def __init__(self, address: Address, request: Http) -> None:
        self.address = address
        self.request = request
        self.idle: list[Connection] = []
        self.counts = Counts()

    async def exchange(self) -> None:
        is_new = not self.idle
        connection = Connection() if is_new else self.idle.pop()
        is_reusable = False
        try:
            if is_new:
                await connection.open(self.address)
            await connection.send(self.request.encoded)
            self.counts.sent += 1
            response = await Response.read(connection)
            await response.skip_body()
            self.counts.succeeded += response.status == 200
            self.counts.failed += response.status != 200
            is_reusable = not response.is_last
        except OSError:
            self.counts.failed += 1
        finally:
            if is_reusable:
                self.idle.append(connection)
            else:
                connection.close()

    async def closed_loop(self) -> None:
        while True:
            await self.exchange()

    async def open_loop(self, rate: float) -> None:
        """Starts requests at this rate, whether or not earlier ones have ended."""
        start, started = time.monotonic(), 0
        async with asyncio.TaskGroup() as requests:
            while True:
                while started < (time.monotonic() - start) * rate:
                    requests.create_task(self.exchange())
                    started += 1
                await asyncio.sleep(TICK_S)

    async def rates(self, seconds: float, clients: int = 0, rate: float = 0) -> dict[str, float]:
        """Counts only the second half of the time, when the node's queues have filled."""
        loops = [self.open_loop(rate)] if rate else [self.closed_loop() for _ in range(clients)]
        tasks = [asyncio.create_task(loop) for loop in loops]
        await asyncio.sleep(seconds / 2)
        self.counts, start = Counts(), time.monotonic()
        cpu_before_s = time.process_time()
        await asyncio.sleep(seconds / 2)
        counts, elapsed_s = dataclasses.asdict(self.counts), time.monotonic() - start
        counts["client_cpu_s"] = time.process_time() - cpu_before_s
        await cancel(tasks)
        while self.idle:
            self.idle.pop().close()
        return {name: count / elapsed_s for name, count in counts.items()}


def measure(name: str, options: argparse.Namespace, report: Report) -> None:
    testbed.raise_descriptor_limit()
    with contextlib.closing(harness.Cluster([*testbed.FLAGS, *options.flag])) as cluster:
        node = cluster.start(3).leader()
        for first in range(0, KEYS, 1000):
            puts = [put(f"a/{n}") for n in range(first, first + 1000)]
            assert node.ask("POST", "/v1/groups/1/txn", {"then": puts}).status == 200
        for title, request in WORKLOADS.items():
            case = f"{title} at {OVERLOAD} times the capacity"
            report.expect(case, ratio_to_peak=at_least(RATIO_MIN))
            clients = Clients((node.address, node.api_port), request)
            for _ in range(options.rounds):
                # This write ends after those that the last measurement has left behind.
                node.ask("PUT", "/v1/groups/1/kv/c", b"", again=(429, 503, 504))
                peak = max(asyncio.run(clients.rates(options.seconds / 2, count))["succeeded"]
                           for count in PEAK_CLIENTS)
                rates = asyncio.run(clients.rates(options.seconds, rate=OVERLOAD * peak))
                report.add(case, name, peak_per_s=peak,
                           **{f"{figure}_per_s": value for figure, value in rates.items()},
                           ratio_to_peak=rates["succeeded"] / peak)
