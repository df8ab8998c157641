"""What transactions across ranges cost, each beside its goal. Called by bench/kv/run."""

import concurrent.futures
import http.client
import importlib
import json
import pathlib
import signal
import statistics
import time
from collections.abc import Callable
from typing import Any

import idempotency_keys

# By name, because mypy would take it for tests/cluster/load.py.
load: Any = importlib.import_module("load")

Request = tuple[str, str, bytes]
CLIENTS = 64
SLICES = 10


def put(key: str) -> Request:
    return "PUT", f"/v1/kv/{key}", b"v" * 128


def transaction(*keys: str) -> Request:
    body = {"then": [{"put": {"key": key, "value": "v" * 128}} for key in keys]}
    return "POST", "/v1/txn", json.dumps(body).encode()


def repeat(node: Any, request: Callable[[int], Request], seconds: float) -> tuple[list[float], int]:
    """The times of the requests that succeeded, and the number of the others."""
    connection = http.client.HTTPConnection("127.0.0.1", node.api_port, timeout=60)
    times: list[float] = []
    errors = 0
    end = time.monotonic() + seconds
    while (began := time.monotonic()) < end:
        method, path, body = request(len(times))
        connection.request(method, path, body, idempotency_keys.headers(method, path))
        answer = connection.getresponse()
        answer.read()
        if answer.status < 300:
            times.append(time.monotonic() - began)
        else:
            errors += 1
    connection.close()
    return times, errors


def together(
    nodes: list[Any], request: Callable[[int, int], Request], clients: int, seconds: float
) -> list[tuple[list[float], int]]:
    def client(number: int) -> tuple[list[float], int]:
        return repeat(nodes[number % len(nodes)], lambda turn: request(number, turn), seconds)

    with concurrent.futures.ThreadPoolExecutor(clients) as pool:
        return list(pool.map(client, range(clients)))


def cpu_us(nodes: list[Any], request: Callable[[int, int], Request], seconds: float) -> float:
    pids = [node.process.pid for node in nodes]
    before = load.cpu_seconds(pids)
    count = sum(len(times) for times, _ in together(nodes, request, 16, seconds))
    return float((load.cpu_seconds(pids) - before) * 1e6 / count)


def start(programs: pathlib.Path) -> Any:
    """Three nodes with a border at "m"."""
    cluster = load.harness.Cluster(["-placement=off"])
    try:
        for number in (1, 2, 3):
            node = cluster.add(number, join=cluster[1] if number > 1 else None)
            node.bin = programs
            node.start().wait_ready()
        ranges = cluster[1].request

        def voters() -> bool:
            found = ranges("GET", "/v1/ranges").json().get("ranges", [])
            return len([m for each in found for m in each["members"] if m["type"] == "voter"]) == 3

        load.harness.eventually(voters, "the first range has three voters")
        assert cluster[1].ask("POST", "/v1/ranges/split", {"keys": ["m"]}).status == 200
    except BaseException:
        cluster.close()
        raise
    return cluster


def compare_one_range(nodes: list[Any], before: pathlib.Path, seconds: float, rounds: int) -> None:
    kinds: dict[str, Callable[[int, int], Request]] = {
        "PUT": lambda client, _: put(f"a{client}"),
        "GET": lambda client, _: ("GET", f"/v1/kv/a{client}", b""),
        "transaction of one range": lambda client, _: transaction(f"a{client}", f"b{client}"),
    }
    old = start(before)
    try:
        for name, request in kinds.items():
            ratio = statistics.median(
                cpu_us(nodes, request, seconds) / cpu_us(list(old), request, seconds)
                for _ in range(rounds)
            )
            print(f"{name:34}{ratio:.3f} x the CPU of {before}; the goal is 1.02")
    finally:
        old.close()


def measure_two_ranges(nodes: list[Any], seconds: float) -> None:
    def across(client: int, turn: int) -> Request:
        return transaction(f"a{client}/{turn % 100}", f"z{client}/{turn % 100}")

    def plain(client: int, turn: int) -> Request:
        return put(f"a{client}/{turn % 100}")

    def latency(node: Any, request: Callable[[int, int], Request]) -> float:
        return statistics.median(together([node], request, 1, seconds / SLICES)[0][0])

    # In turns, so that other work on the machine slows both alike.
    ratio = max(
        statistics.median(latency(node, across) / latency(node, plain) for _ in range(SLICES))
        for node in nodes
    )
    print(f"two ranges, one client            {ratio:.2f} x the time of a PUT; the goal is 4")
    ratio = cpu_us(nodes, across, seconds) / cpu_us(nodes, plain, seconds)
    print(f"two ranges, 16 clients            {ratio:.2f} x the CPU of a PUT; the goal is 6")


def measure_contention(nodes: list[Any], seconds: float) -> None:
    def request(client: int, _: int) -> Request:
        if client >= CLIENTS:
            return put("a") if client == CLIENTS else ("GET", "/v1/kv/z", b"")
        return transaction("a", "z") if client % 2 else transaction("z", "a")

    assert nodes[0].ask(*put("z")).status == 204
    results = together(nodes, request, CLIENTS + 2, seconds)
    commits = [len(times) for times, _ in results[:CLIENTS]]
    errors = sum(failed for _, failed in results)
    print(f"64 clients on two keys            {sum(commits) / seconds:.0f}/s", end=", ")
    print(f"{errors} errors; the slowest has {min(commits) / max(commits):.2f}", end=" ")
    print("of the fastest; the goal is 0.5")


def is_written(node: Any, key: str) -> bool:
    """Does not wait long: a write that went to a frozen leader hangs, with or without a lock."""
    try:
        return bool(node.request(*put(key), timeout=0.25).status == 204)
    except TimeoutError:
        return False


def seconds_until_usable(coordinator: Any, other: Any, how: signal.Signals) -> float:
    """The coordinator stops while its transactions hold two keys, or wait for them."""
    with concurrent.futures.ThreadPoolExecutor(16) as pool:
        sent = [pool.submit(coordinator.request, *transaction("a", "z")) for _ in range(16)]
        concurrent.futures.wait(sent, return_when=concurrent.futures.FIRST_COMPLETED)
        coordinator.signal(how)
        began = time.monotonic()
        try:
            for key in "az":
                load.harness.eventually(lambda: is_written(other, key), "the key is usable")
            return time.monotonic() - began
        finally:
            if how == signal.SIGKILL:
                coordinator.wait_exit()
                coordinator.start().wait_ready()
            coordinator.signal(signal.SIGCONT)


def measure_dead_coordinator(nodes: list[Any], name: str, how: signal.Signals) -> None:
    """Each node has its turn, so the leaders of the ranges stop too."""
    waited = [seconds_until_usable(node, nodes[at - 1], how) for at, node in enumerate(nodes)]
    print(f"keys of a {name} coordinator      usable after {max(waited):.1f} s; the goal is 3")


def measure_cut(node: Any, ranges: int) -> None:
    for first in range(0, ranges - 2, 20):
        keys = [f"r{number:05}" for number in range(first, min(first + 20, ranges - 2))]
        assert node.ask("POST", "/v1/ranges/split", {"keys": keys}).status == 200
    began = time.monotonic()
    found = len(node.ask("POST", "/v1/ranges/cut").json()["ranges"])
    name = f"cut of {found} ranges"
    print(f"{name:34}{time.monotonic() - began:.2f} s; the goal is 1 s for 1,000")


def measure(before: pathlib.Path | None, seconds: float, rounds: int, ranges: int) -> None:
    cluster = start(load.harness.BIN)
    nodes = list(cluster)
    try:
        if before:
            compare_one_range(nodes, before, seconds, rounds)
        measure_two_ranges(nodes, seconds)
        measure_contention(nodes, 15 * seconds)
        measure_dead_coordinator(nodes, "frozen", signal.SIGSTOP)
        measure_dead_coordinator(nodes, "killed", signal.SIGKILL)
        measure_cut(nodes[0], ranges)
    finally:
        cluster.close()
