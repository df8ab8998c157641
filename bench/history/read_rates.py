"""How fast the past can be read: scans at a snapshot, and catching up from saved rows.

All keys are in one range, and all requests go to its leader, so that the cases differ only in how
they read the rows.
"""

import argparse
import contextlib
import functools
import re
import time
from collections.abc import Callable
from typing import Any

import harness
import http_client
import load
import pin_calls
import sharded
from counting_watch import CountingWatch
from idle import wait_until_idle
from report import Report, at_least

RATE_GOAL = at_least(0.6)
PAGE_KEYS = 10_000
SNAPSHOT_TTL_S = 86_400
NEXT_PAGE = re.compile(rb'\],"next_page_token":"([^"]*)"')
PAGE_TAIL_BYTES = 256


def scan(node: Any, query: str, expected: int) -> int:
    """Counts the keys without parsing them."""
    keys = 0
    path = first_page = f"/v1/kv?limit={PAGE_KEYS}{query}"
    connection = http_client.connect(node.address, node.api_port, load.SLOW_REQUEST_S)
    with contextlib.closing(connection):
        while True:
            page = http_client.exchange(connection, "GET", path)
            assert page.status == 200, page
            keys += page.body.count(b'{"key":"key-')
            token = NEXT_PAGE.search(page.body[-PAGE_TAIL_BYTES:])
            if not token:
                break
            path = f"{first_page}&page_token={token[1].decode()}"
    assert keys == expected, f"{first_page} has {keys} keys instead of {expected}"
    return expected


def catch_up(node: Any, position: str, expected: int) -> int:
    """The first checkpoint follows all earlier changes."""
    with contextlib.closing(CountingWatch(node, 1, position)) as watch:
        assert next(iter(watch), None), "the server has ended the watch"
    assert watch.puts == expected, f"the watch has {watch.puts} changes instead of {expected}"
    return expected


def forget_changes(system: Any, position: str) -> None:
    """Restarts all nodes. The flush keeps them from applying the changes again."""
    def plain_watch_status() -> int | None:
        node = system.cluster[1]
        connection = http_client.connect(node.address, node.api_port, load.SLOW_REQUEST_S)
        with contextlib.closing(connection):
            connection.request("GET", "/v1/watch", headers={"Last-Event-ID": position})
            status: int = connection.getresponse().status
        return None if status in harness.NOT_YET else status

    pin_calls.flush(system)
    system.cluster.kill_all()
    for node in system.cluster:
        node.start()
    system.cluster.wait_ready()
    status = harness.eventually(plain_watch_status, "a watch", load.SLOW_REQUEST_S)
    assert status == 410, f"a plain watch returns {status}, so the changes may still be in memory"
    wait_until_idle(system.pids())


def repeat(system: Any, read: Callable[[], int], seconds: float) -> dict[str, float]:
    began, cpu_before = time.monotonic(), load.cpu_seconds(system.pids())
    keys = read()
    while time.monotonic() - began < seconds:
        keys += read()
    return {"keys_per_s": keys / (time.monotonic() - began),
            "cpu_us": (load.cpu_seconds(system.pids()) - cpu_before) * 1e6 / keys}


def measure(name: str, directory: str, options: argparse.Namespace, report: Report) -> None:
    system = load.Multiraft(name, directory, [*sharded.FIXED, *options.flag])
    overwritten = range(0, options.keys, 2)
    with load.running(system):
        node = system.cluster[1]
        sharded.wait_replicated(system.cluster)
        pin_calls.fill(system, range(options.keys))
        with pin_calls.feed(node):
            snapshot = sharded.must(node, "POST", "/v1/snapshots", {"ttl": SNAPSHOT_TTL_S}).json()
            pin_calls.fill(system, overwritten)
            forget_changes(system, snapshot["position"])
            leader = system.cluster[sharded.ranges(node)[0]["leader"]]
            at_snapshot = f"&snapshot={snapshot['id']}"
            reads = {
                "scan": functools.partial(scan, leader, "", options.keys),
                "scan at a snapshot": functools.partial(scan, leader, at_snapshot, options.keys),
                "catching up": functools.partial(catch_up, leader, snapshot["position"],
                                                 len(overwritten)),
            }
            for read in reads.values():  # Fills the caches.
                read()
            for order in load.in_turns(list(reads), options.rounds):
                results = {case: repeat(system, reads[case], options.seconds / 3) for case in order}
                base = results["scan"]
                for case in reads:
                    report.add(case, name, **results[case])
                    if case != "scan":
                        report.expect(f"{case} / scan", rate_ratio=RATE_GOAL)
                        report.add(f"{case} / scan", name,
                                   rate_ratio=results[case]["keys_per_s"] / base["keys_per_s"],
                                   cpu_ratio=results[case]["cpu_us"] / base["cpu_us"])
