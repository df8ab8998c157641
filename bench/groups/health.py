"""What it costs to ask a cluster of idle groups for its health."""

import argparse
import time

import load
from report import Report, at_most

PATHS = {"health": "/v1/health", "ok-to-stop": "/v1/nodes/2/ok-to-stop"}


def percent_of_a_core(system: load.Multiraft, seconds: int, path: str | None) -> float:
    """The CPU time of all nodes while a client requests `path` once per second."""
    start, cpu = time.monotonic(), load.cpu_seconds(system.pids())
    for second in range(1, seconds + 1):
        if path:
            response = system.cluster[1].request("GET", path)
            assert response.status == 200, response
        time.sleep(max(0.0, start + second - time.monotonic()))
    return float(100 * (load.cpu_seconds(system.pids()) - cpu) / (time.monotonic() - start))


def awake_replicas(system: load.Multiraft) -> float:
    nodes = [load.metrics(node) for node in system.cluster]
    return float(sum(n["multiraft_groups"] - n["multiraft_groups_hibernating"] for n in nodes))


def poll(system: load.Multiraft, options: argparse.Namespace, report: Report) -> None:
    system.grow(options.idle)
    time.sleep(options.rest)
    report.expect("health each second, 10000 groups", added_percent=at_most(2))
    for name, path in PATHS.items():
        if system.cluster[1].request("GET", path).status == 404:
            continue  # An older server is being compared.
        idle = percent_of_a_core(system, options.idle_seconds, None)
        polled = percent_of_a_core(system, options.idle_seconds, path)
        report.add(
            f"{name} each second, {system.groups} groups",
            system.name,
            idle_percent=idle,
            polled_percent=polled,
            added_percent=max(0.0, polled - idle),
            awake_replicas=awake_replicas(system),
        )
