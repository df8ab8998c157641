"""What many groups cost while all nodes work."""

import contextlib
import random
import socket
import time

import faults
import idempotency_keys
import load
from report import at_least, at_most, percentile

# The sizes with which larger ones are compared.
FEW_GROUPS = 10
ACTIVE_GROUPS = 48
# Random pauses let lone PUTs meet every phase of the nodes' timers.
PAUSE_S_MAX = 0.01
TRAFFIC = {
    "peer_bytes_per_s": "multiraft_peer_bytes_sent_total",
    "gossip_bytes_per_s": "multiraft_gossip_bytes_sent_total",
    "log_bytes_per_s": "multiraft_log_bytes_total",
}


def put_to_leaders(system, groups, options):
    led = system.groups_by_leader(groups)
    ports = [node.api_port for node in led]
    arguments = [system.kind, "put", load.KEYS, load.VALUE_BYTES]
    arguments += [",".join(map(str, ids)) for ids in led.values()]
    load.wrk(ports, 1, options.connections, *arguments)  # Warms up.
    return load.run_load(system, ports, options.seconds, options.connections, *arguments)


def under_load(system, options, report):
    report.expect(f"4096 active / {ACTIVE_GROUPS} active", rate_ratio=at_least(0.5))
    cases = {(ACTIVE_GROUPS, 0)}
    if "active" in options.parts:
        cases |= {(active, 0) for active in options.active}
    if "mixed" in options.parts:
        cases.add((ACTIVE_GROUPS, options.idle))
    base = None
    for active, idle in sorted(cases, key=sum):
        system.grow(active + idle)
        time.sleep(options.rest if idle else 0)
        figures = put_to_leaders(system, active, options)
        case = f"{active} active" + (f" + {idle} idle" if idle else "")
        report.add(case, system.name, **figures)
        if base:
            rate, cpu = (figures[name] / base[name] for name in ("rate", "cpu_us"))
            relative = f"{case} / {ACTIVE_GROUPS} active"
            report.add(relative, system.name, rate_ratio=rate, cpu_ratio=cpu)
        elif active == ACTIVE_GROUPS:
            base = figures


def measure_idle(system, options, report):
    """What all nodes together use. Reading their metrics is left out of the CPU time."""

    def total(nodes, metric):
        return sum(values[metric] for values in nodes)

    time.sleep(options.rest)
    before = [load.metrics(node) for node in system.cluster]
    start, cpu = time.monotonic(), load.cpu_seconds(system.pids())
    time.sleep(options.idle_seconds)
    cpu, seconds = load.cpu_seconds(system.pids()) - cpu, time.monotonic() - start
    after = [load.metrics(node) for node in system.cluster]
    figures = {
        "cpu_microcores": cpu * 1e6 / seconds,
        "resident_kib": total(after, "process_resident_memory_bytes") / 1024,
    }
    for name, metric in TRAFFIC.items():
        figures[name] = (total(after, metric) - total(before, metric)) / seconds
    report.add(f"{system.groups} idle groups", system.name, **figures)
    return figures


def grow_and_measure_idle(system, options, report):
    few = measure_idle(system, options, report)
    added = options.idle - system.groups
    start, cpu = time.monotonic(), load.cpu_seconds(system.pids())
    system.grow(options.idle)
    cpu, seconds = load.cpu_seconds(system.pids()) - cpu, time.monotonic() - start
    creation = {"seconds": seconds, "rate": added / seconds, "cpu_us": cpu * 1e6 / added}
    report.add(f"creation of {added} groups", system.name, **creation)
    many = measure_idle(system, options, report)
    each = {name: (many[name] - few[name]) / added for name in many}
    each["kib_per_replica"] = each.pop("resident_kib") / load.NODES
    report.expect("per idle group", cpu_microcores=at_most(1), kib_per_replica=at_most(8))
    report.add("per idle group", system.name, **each)


def timed_put_us(connection, group):
    """Uses a bare socket, because http.client would take about as long as the server."""
    path = f"/v1/groups/{group}/kv/lone"
    head = f"PUT {path} HTTP/1.1\r\nHost: bench\r\n{idempotency_keys.header_lines('PUT', path)}"
    request = f"{head}Content-Length: {load.VALUE_BYTES}\r\n\r\n{'v' * load.VALUE_BYTES}".encode()
    start = time.perf_counter()
    while time.perf_counter() < start + load.SLOW_REQUEST_S:
        connection.sendall(request)
        answer = connection.recv(65536)  # On loopback a short answer arrives in one piece.
        assert answer.startswith(b"HTTP/1.1 "), answer
        if answer.startswith(b"HTTP/1.1 204"):
            return (time.perf_counter() - start) * 1e6
    raise AssertionError(f"group {group} accepts no write: {answer}")


def measure_lone(system, groups, options, report, base_p99_us=None):
    """One PUT at a time, to the leader of one of the first `groups` groups. Returns the p99."""
    led = system.groups_by_leader(groups)
    time.sleep(options.rest)
    targets, times = [], []
    with contextlib.ExitStack() as stack:
        for node, ids in led.items():
            address = (node.address, node.api_port)
            connection = stack.enter_context(socket.create_connection(address))
            targets += [(connection, group) for group in ids]
        for target in random.choices(targets, k=options.puts):
            times.append(timed_put_us(*target))
            time.sleep(random.uniform(0, PAUSE_S_MAX))
    case = f"lone PUT to {groups} of {system.groups} groups"
    if system.groups == 10_000:
        report.expect(case, p99_ratio=at_most(1.5))
    p99 = percentile(times, 99)
    figures = {"p50_us": percentile(times, 50), "p99_us": p99, "max_us": max(times)}
    report.add(case, system.name, **figures, p99_ratio=p99 / (base_p99_us or p99))
    return p99


def at_rest(system, options, report):
    system.grow(FEW_GROUPS)
    if "lone" in options.parts:
        base_p99_us = measure_lone(system, FEW_GROUPS, options, report)
    if "idle" in options.parts:
        grow_and_measure_idle(system, options, report)
    else:
        system.grow(options.idle)
    if "lone" in options.parts:
        for groups in (FEW_GROUPS, options.idle):
            measure_lone(system, groups, options, report, base_p99_us)
    if "restart" in options.parts:
        faults.restart(system, options, report)
