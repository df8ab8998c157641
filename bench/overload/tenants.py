"""A quiet tenant beside one that floods: two users of a secure cluster, and two stores."""

import argparse
import concurrent.futures
import contextlib
import dataclasses
import functools
import http.client
import pathlib
import time
from collections.abc import Callable
from typing import Any

import etcd_grpc
import harness
import http_client
import load
import stores
from overload import grpc_cases, testbed
from protobuf import field
from report import Report, at_most, percentile

P99_RATIO_MAX, P99_MS_ALWAYS_ALLOWED = 5, 50
QUIET_PAUSE_S = 0.005
CONNECTIONS = 256
BUNDLE_CONNECTIONS = 400  # Their requests are more than a node of 512 MiB has places for.
CALLS_PER_CONNECTION = 16
KEYS = 10_000
QUIET_GROUP, FLOODED_GROUP = 7, 8

Flood = Callable[[int], object]  # Gets its duration in seconds.


def cpu_wait_ms(schedstats: list[pathlib.Path]) -> float:
    """The total time for which these threads were ready to run but had no CPU."""
    return sum(int(path.read_text().split()[1]) for path in schedstats) / 1e6


def worker_schedstats(node: Any) -> list[pathlib.Path]:
    threads = pathlib.Path(f"/proc/{node.process.pid}/task").iterdir()
    return [each / "schedstat" for each in threads if "worker" in (each / "comm").read_text()]


@dataclasses.dataclass
class QuietClient:
    """Writes and reads one key in turns, on a single connection."""

    connection: http.client.HTTPConnection
    requests: list[tuple[str, str, object]]
    headers: dict[str, str]
    schedstats: list[pathlib.Path]  # Of the workers of its node.

    def run_while(self, condition: Callable[[], bool]) -> dict[str, float]:
        latencies_ms, waits_ms, errors = [], [], 0
        while condition():
            for method, path, body in self.requests:
                wait_before_ms = cpu_wait_ms(self.schedstats)
                start = time.monotonic()
                try:
                    answer = http_client.exchange(self.connection, method, path, body, self.headers)
                    errors += answer.status >= 300
                except (OSError, http.client.HTTPException):
                    self.connection.close()  # The next request connects again.
                    errors += 1
                latencies_ms.append((time.monotonic() - start) * 1000)
                waits_ms.append(cpu_wait_ms(self.schedstats) - wait_before_ms)
                time.sleep(QUIET_PAUSE_S)
        slowest = sorted(zip(latencies_ms, waits_ms))[len(latencies_ms) * 98 // 100:]
        slow_ms, waited_ms = map(sum, zip(*slowest))
        return {"requests": len(latencies_ms), "errors": errors,
                "p50_ms": percentile(latencies_ms, 50), "p99_ms": percentile(latencies_ms, 99),
                "tail_cpu_wait": waited_ms / len(self.schedstats) / slow_ms}

    def run_beside(self, flood: Flood, seconds: int) -> dict[str, float]:
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            flooding = pool.submit(flood, seconds)
            figures = self.run_while(lambda: not flooding.done())
            flooding.result()
        return figures


def compare(title: str, quiet: QuietClient, floods: dict[str, Flood], name: str,
            options: argparse.Namespace, report: Report) -> None:
    for _ in range(options.rounds):
        alone = quiet.run_beside(time.sleep, options.seconds)
        report.add(f"{title}, alone", name, **alone)
        allowed_ms = max(P99_RATIO_MAX * alone["p99_ms"], P99_MS_ALWAYS_ALLOWED)
        for kind, flood in floods.items():
            case = f"{title}, beside {kind}"
            figures = quiet.run_beside(flood, options.seconds)
            report.add(case, name, **figures, p99_of_allowed=figures["p99_ms"] / allowed_ms)
            report.expect(case, errors=at_most(0), p99_of_allowed=at_most(1))


def lead_at_first_node(cluster: Any, group: int) -> None:
    """Both tenants have their leader and their clients on one node, where they compete most."""
    answer = cluster.leader(group).ask("POST", f"/v1/groups/{group}/leader", {"id": 1})
    assert answer.status == 200, answer


def new_user(cluster: Any, group: int) -> str:
    """Creates the group and a user who may write to it, and returns the user's token."""
    node, path = cluster[1], f"/v1/auth/users/user{group}"
    assert node.ask("POST", "/v1/groups", {"id": group, "members": [1, 2, 3]}).status < 300
    lead_at_first_node(cluster, group)
    assert node.ask("PUT", path, {"grants": [{"role": "writer", "group": group}]}).status == 200
    return str(node.ask("POST", f"{path}/tokens").json()["token"])


def measure_users(cluster: Any, name: str, options: argparse.Namespace, report: Report) -> None:
    node = cluster.start(3)[1]
    quiet_token, flood_token = (new_user(cluster, each) for each in (QUIET_GROUP, FLOODED_GROUP))
    for first in range(0, KEYS, 1000):
        puts = [{"put": {"key": f"a/{n}", "value": "v"}} for n in range(first, first + 1000)]
        assert node.ask("POST", f"/v1/groups/{FLOODED_GROUP}/txn", {"then": puts}).status == 200

    def flood(*arguments: object, connections: int = CONNECTIONS) -> Flood:
        return lambda seconds: load.wrk(
            [node.api_port], seconds, connections, *arguments, token=flood_token)

    def bundles(method: str, value_bytes: int) -> Flood:
        path = f"/v1/groups/{FLOODED_GROUP}/kv/a/0"
        return flood("bundle", method, path, value_bytes, connections=BUNDLE_CONNECTIONS)

    floods = {
        "lists": flood("plain", f"/v1/groups/{FLOODED_GROUP}/kv?prefix=a/&limit={KEYS}"),
        "small writes": flood("v1", "txn", 200, load.VALUE_BYTES, FLOODED_GROUP),
        "large writes": flood("v1", "put", 16, 256 << 10, FLOODED_GROUP),
        "bundles of reads": bundles("GET", 0),
        "bundles of writes": bundles("PUT", load.VALUE_BYTES),
    }
    path = f"/v1/groups/{QUIET_GROUP}/kv/k"
    quiet = QuietClient(
        http_client.connect(node.address, node.api_port, 30),
        [("PUT", path, b"v" * load.VALUE_BYTES), ("GET", path, None)],
        {"Authorization": f"Bearer {quiet_token}"},
        worker_schedstats(node),
    )
    compare("quiet user", quiet, floods, name, options, report)


def measure_stores(cluster: Any, name: str, options: argparse.Namespace, report: Report) -> None:
    first = cluster.add(1, flags=["-etcd=127.0.0.1"])  # The address to which h2load connects.
    for node_id in (2, 3):
        stores.add_node(cluster, node_id, first)
    cluster.start_added()
    quiet_port, flooded_port = harness.PORTS.take(), harness.PORTS.take()
    for port in (quiet_port, flooded_port):
        etcd = {"port": port, "quota_bytes": 1 << 40}
        group = {"id": port, "members": [1, 2, 3], "etcd": etcd}
        assert first.ask("POST", "/v1/groups", group).status < 300
        lead_at_first_node(cluster, port)
    flooded = stores.Store(cluster, flooded_port, flooded_port, [2]).wait()
    for start in range(0, KEYS, 125):
        puts = [{"request_put": {"key": stores.b64(f"a/{n}")}} for n in range(start, start + 125)]
        flooded.call("kv/txn", {"success": puts})

    def flood(method: str, message: bytes, seconds: int) -> None:
        flags = f"-D{seconds}", f"-c{CONNECTIONS // 4}", f"-m{CALLS_PER_CONNECTION}"
        with etcd_grpc.body_file(message) as body:
            etcd_grpc.h2load(flooded_port, method, body, *flags)

    value = b"v" * load.VALUE_BYTES
    small = b"".join(field(2, field(2, grpc_cases.put(b"k%d" % n, value))) for n in range(32))
    floods: dict[str, Flood] = {
        "lists": functools.partial(flood, "Range", grpc_cases.span(b"a")),
        "small writes": functools.partial(flood, "Txn", small),
        "large writes": functools.partial(flood, "Put", grpc_cases.put(b"k", bytes(256 << 10))),
    }
    key = {"key": stores.b64("k")}
    quiet = QuietClient(
        http.client.HTTPConnection("127.0.0.1", quiet_port, timeout=30),
        [("POST", "/v3/kv/put", key | {"value": stores.b64(value)}), ("POST", "/v3/kv/range", key)],
        {},
        worker_schedstats(first),
    )
    compare("quiet store", quiet, floods, name, options, report)


def measure(name: str, options: argparse.Namespace, report: Report) -> None:
    flags = [*testbed.FLAGS, *options.flag]
    with contextlib.closing(harness.Cluster(flags, security="strict")) as cluster:
        measure_users(cluster, name, options, report)
    with contextlib.closing(harness.Cluster(flags)) as cluster:
        measure_stores(cluster, name, options, report)
