"""The CPU time of requests without pins, and of PUTs under a feed.

All keys are in one range. Requests are cheapest there, so what is added to them shows most clearly.
"""

import argparse
import collections
import concurrent.futures
import time
from typing import Any

import load
import pin_calls
import sharded
from counting_watch import Consumer
from idle import wait_until_idle
from report import Report, at_most

UNPINNED_GOAL, FEED_GOAL = at_most(1.02), at_most(1.5)
CONNECTIONS = 96
KEY_BYTES = 16
CACHES_OF_DATA = 10
ACKNOWLEDGE_S = 1
# The memtables of such a small node fill within seconds, so flushes are part of each measurement.
SMALL_NODE = "-memory_mb=512"


def ports_of(system: Any) -> list[int]:
    return [node.api_port for node in system.cluster]


def prepare(system: Any) -> None:
    sharded.wait_replicated(system.cluster)
    pin_calls.fill(system, range(1, load.KEYS + 1))
    put(system, load.KEYS, seconds=1)  # Warms up.
    wait_until_idle(system.pids())


def put(system: Any, keys: int, seconds: int) -> Any:
    return load.wrk(ports_of(system), seconds, CONNECTIONS, "keyspace", "put", keys,
                    load.VALUE_BYTES)


def unpinned(builds: list[list[str]], options: argparse.Namespace, report: Report) -> None:
    if all(name != "before" for name, _ in builds):
        print("unpinned is skipped, because it needs --before")
        return
    systems = [load.Multiraft(name, directory, [*sharded.FIXED, *options.flag])
               for name, directory in builds]
    with load.running(*systems):
        for system in systems:
            prepare(system)
        for operation in "put", "get":
            case = f"{operation} without pins"
            report.expect_against_before(case, cpu_us=UNPINNED_GOAL)
            # Many short turns expose both builds to the same changes in the machine's speed.
            for order in load.in_turns(systems, options.rounds * options.seconds):
                for system in order:
                    result = load.run_load(system, ports_of(system), 1, CONNECTIONS, "keyspace",
                                           operation, load.KEYS, load.VALUE_BYTES)
                    report.add(case, system.name,
                               **{name: result[name] for name in ("rate", "cpu_us", "failed")})


def put_without_feed(system: Any, keys: int, seconds: int) -> Any:
    result = put(system, keys, seconds)
    wait_until_idle(system.pids())
    return result


def put_under_feed(system: Any, keys: int, seconds: int) -> Any:
    node = system.cluster[1]
    with pin_calls.feed(node), concurrent.futures.ThreadPoolExecutor(1) as pool:
        writing = pool.submit(put, system, keys, seconds)
        due = time.monotonic() + ACKNOWLEDGE_S
        while not concurrent.futures.wait([writing], max(0, due - time.monotonic())).done:
            pin_calls.acknowledge_all(node)
            due += ACKNOWLEDGE_S
    pin_calls.wait_trimmed(system)
    return writing.result()


def put_with_consumer(system: Any, keys: int, seconds: int) -> Any:
    node = system.cluster[1]
    with pin_calls.feed(node), Consumer(node, ACKNOWLEDGE_S) as consumer:
        result = put(system, keys, seconds)
        ended = time.time()
        time.sleep(0.002)  # The time of a checkpoint is rounded down to milliseconds.
        pin_calls.fill(system, [1])  # Without another change, no checkpoint might follow.
        consumer.wait_past(ended)
    pin_calls.wait_trimmed(system)
    return result


# Each of these returns only when the nodes have finished the work that its PUTs have caused.
CASES = {"no feed": put_without_feed, "feed": put_under_feed, "consumer": put_with_consumer}


def compare(title: str, systems: dict[str, Any], keys: int, options: argparse.Namespace,
            report: Report) -> None:
    """Takes the ratios from sums, because a median would leave out rare compactions."""
    cpu_s: dict[str, float] = collections.defaultdict(float)
    puts: dict[str, int] = collections.defaultdict(int)
    name = systems["feed"].name
    for order in load.in_turns(list(systems), options.rounds):
        for case in order:
            system = systems[case]
            before = load.cpu_seconds(system.pids())
            result = CASES[case](system, keys, options.seconds)
            used_s = load.cpu_seconds(system.pids()) - before
            succeeded = result["requests"] - result["refused"]
            assert succeeded, f"no PUT has succeeded: {result}"
            report.add(f"put, {title}, {case}", name, rate=succeeded / result["seconds"],
                       cpu_us=used_s * 1e6 / succeeded,
                       failed=result["refused"] + result["broken"])
            cpu_s[case] += used_s
            puts[case] += succeeded
    cpu_us = {case: cpu_s[case] * 1e6 / puts[case] for case in systems}
    report.expect(f"put, {title}, feed / no feed", cpu_ratio=FEED_GOAL)
    for case, base in ("feed", "no feed"), ("consumer", "feed"):
        if case in systems:
            report.add(f"put, {title}, {case} / {base}", name,
                       cpu_ratio=cpu_us[case] / cpu_us[base], added_us=cpu_us[case] - cpu_us[base])


def under_feed(name: str, directory: str, options: argparse.Namespace, report: Report) -> None:
    """Uses two clusters, so that the compactions of saved rows never count for the wrong case."""
    flags = [*sharded.FIXED, SMALL_NODE, f"-cache_mb={options.cache_mb}", *options.flag]
    plain, pinned = (load.Multiraft(name, directory, flags) for _ in range(2))
    systems = {"no feed": plain, "feed": pinned}
    with load.running(plain, pinned):
        for system in plain, pinned:
            prepare(system)
        compare("small data", systems | {"consumer": pinned}, load.KEYS, options, report)
        keys = CACHES_OF_DATA * (options.cache_mb << 20) // (KEY_BYTES + load.VALUE_BYTES)
        load.at_once([plain, pinned], lambda system: pin_calls.fill(system, range(1, keys + 1)))
        load.at_once([plain, pinned], pin_calls.flush)
        compare("large data", systems, keys, options, report)
