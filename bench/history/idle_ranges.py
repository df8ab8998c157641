"""What the checkpoints of a feed cost if nearly all of its ranges are idle."""

import argparse
import contextlib
import re
import time
from typing import Any

import harness
import http_client
import load
import pin_calls
import sharded
from counting_watch import Consumer
from idle import wait_until_idle
from report import Report, at_most

GOAL_RANGES = 10_000
CORE_PERCENT_GOAL = at_most(5)
CHECKPOINT_S = 5
# The interval of the consumer's checkpoints. The second case shows the cost of its watch alone.
CASES = {"no consumer": None, "watch": 86_400, "checkpoints": CHECKPOINT_S}
# The cost of many more PUTs would vary by more than that of the checkpoints.
PUTS_PER_S = 20
BUSY_KEY = "busy"  # It sorts before all boundaries.
CONCURRENT_SPLITS = 48
# The registry and the busy range.
AWAKE_GROUPS = 2
SAMPLE_S = 0.02
# Comparisons of replicas would write to the logs of idle ranges.
NO_COMPARISONS = "-compare_every_s=3650d"
COMMIT_INDEX = re.compile(r'^multiraft_group_commit_index\{group="(\d+)"\} (\d+)$', re.MULTILINE)
COUNTERS = {"groups_visited_per_s": "multiraft_groups_visited_total",
            "peer_bytes_per_s": "multiraft_peer_bytes_sent_total"}


def create_ranges(system: Any, count: int) -> None:
    """Splits many ranges at once. A new range gets the leader of its parent."""
    node = system.cluster[1]
    boundaries = [f"idle-{number:06}" for number in range(count)]
    step = max(1, count // CONCURRENT_SPLITS)
    sharded.wait_replicated(system.cluster)
    sharded.split(node, boundaries[::step])
    sharded.spread_leaders(system.cluster)
    load.at_once(list(range(0, count, step)),
                 lambda first: sharded.split(node, boundaries[first + 1:first + step]))


def awake_replicas(system: Any) -> int:
    groups, hibernating = pin_calls.total(system, "multiraft_groups",
                                          "multiraft_groups_hibernating")
    return max(0, int(groups - hibernating) - AWAKE_GROUPS * load.NODES)


def wait_hibernating(system: Any) -> None:
    harness.eventually(lambda: not awake_replicas(system), "all idle ranges hibernate",
                       load.SLOW_REQUEST_S, 0.2)


def idle_log_entries(system: Any, busy_range: str, count: int) -> int:
    """The sum of the commit indexes of all idle ranges, as node 1 knows them."""
    text = sharded.must(system.cluster[1], "GET", "/metrics/groups").text()
    indexes = [int(index) for group, index in COMMIT_INDEX.findall(text)
               if group not in ("0", "1", busy_range)]
    assert len(indexes) == count, f"node 1 has {len(indexes)} idle ranges instead of {count}"
    return sum(indexes)


def write_for(node: Any, seconds: float) -> None:
    connection = http_client.connect(node.address, node.api_port, load.SLOW_REQUEST_S)
    with contextlib.closing(connection):
        start = time.monotonic()
        for number in range(1, round(seconds * PUTS_PER_S) + 1):
            answer = http_client.exchange(connection, "PUT", f"/v1/kv/{BUSY_KEY}", b"v")
            assert answer.status == 204, answer
            time.sleep(max(0, start + number / PUTS_PER_S - time.monotonic()))


def measure_use(system: Any, seconds: int) -> dict[str, float]:
    """Reading the metrics is left out of the CPU time."""
    before = pin_calls.total(system, *COUNTERS.values())
    began, cpu_before = time.monotonic(), load.cpu_seconds(system.pids())
    write_for(system.cluster[1], seconds)
    cpu_s, elapsed_s = load.cpu_seconds(system.pids()) - cpu_before, time.monotonic() - began
    after = pin_calls.total(system, *COUNTERS.values())
    rates = {name: (new - old) / elapsed_s for name, old, new in zip(COUNTERS, before, after)}
    return {"core_percent": 100 * cpu_s / elapsed_s, **rates}


def most_awake_replicas(system: Any, consumer: Consumer) -> int:
    """Samples until the next checkpoint is acknowledged, because groups soon hibernate again."""
    began, samples = time.time(), []

    def has_checkpoint() -> bool:
        sharded.must(system.cluster[1], "PUT", f"/v1/kv/{BUSY_KEY}", b"v")
        has_passed = consumer.has_passed(began)
        samples.append(awake_replicas(system))
        return has_passed

    harness.eventually(has_checkpoint, "a checkpoint", load.SLOW_REQUEST_S, SAMPLE_S)
    return max(samples)


def run_turn(system: Any, case: str, options: argparse.Namespace, report: Report) -> float:
    """Returns the percentage of a core that all nodes have used."""
    node, interval_s = system.cluster[1], CASES[case]
    title = f"{options.ranges} idle ranges"
    busy_range = sharded.must(node, "GET", f"/v1/ranges?key={BUSY_KEY}").json()["ranges"][0]["id"]
    entries = idle_log_entries(system, busy_range, options.ranges)
    with contextlib.ExitStack() as stack:
        consumer = stack.enter_context(Consumer(node, interval_s)) if interval_s else None
        # This delay keeps the checkpoints away from both ends of the measurement.
        write_for(node, 1)
        wait_hibernating(system)
        before = len(consumer.acknowledged) if consumer else 0
        figures = measure_use(system, options.checkpoints * CHECKPOINT_S)
        figures["checkpoints"] = len(consumer.acknowledged) - before if consumer else 0
        report.add(f"{title}, {case}", system.name, **figures)
        if consumer and interval_s == CHECKPOINT_S:
            awake = most_awake_replicas(system, consumer)
            writes = idle_log_entries(system, busy_range, options.ranges) - entries
            report.add(title, system.name, log_writes=writes, awake_replicas=awake,
                       hibernating_replicas=options.ranges * load.NODES - awake,
                       missed_checkpoints=max(0, options.checkpoints - figures["checkpoints"]))
            report.expect(title, log_writes=at_most(0), awake_replicas=at_most(0),
                          missed_checkpoints=at_most(0))
    return figures["core_percent"]


def measure(name: str, directory: str, options: argparse.Namespace, report: Report) -> None:
    system = load.Multiraft(name, directory, [*sharded.FIXED, NO_COMPARISONS, *options.flag])
    scale = max(1, GOAL_RANGES / options.ranges)
    report.expect("checkpoints - no consumer", scaled_core_percent=CORE_PERCENT_GOAL)
    with load.running(system):
        began = time.monotonic()
        create_ranges(system, options.ranges)
        print(f"  {options.ranges} splits took {time.monotonic() - began:.0f} s", flush=True)
        with pin_calls.feed(system.cluster[1]):
            wait_hibernating(system)
            wait_until_idle(system.pids())
            for order in load.in_turns(list(CASES), options.idle_rounds):
                percent = {case: run_turn(system, case, options, report) for case in order}
                for base in "no consumer", "watch":
                    added = percent["checkpoints"] - percent[base]
                    report.add(f"checkpoints - {base}", name, core_percent=added,
                               scaled_core_percent=added * scale)
