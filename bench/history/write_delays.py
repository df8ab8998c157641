"""How much snapshots of busy ranges delay writes."""

import argparse
import concurrent.futures
import statistics
import time
from typing import Any

import load
import pin_calls
import sharded
from report import Report, at_most
from traffic import Traffic, key_of

P99_GOAL, SNAPSHOT_MS_GOAL = at_most(2), at_most(20)
RANGES = 64
KEYS = 16_000
CUTS = [f'multiraft_history_cuts_total{{outcome="{each}"}}' for each in ("succeeded", "failed")]


def take_snapshots(node: Any, count: int) -> list[float]:
    """One per second. Returns the milliseconds that each has taken, unless it was refused."""
    times_ms = []
    start = time.monotonic()
    for number in range(count):
        time.sleep(max(0, start + number + 0.5 - time.monotonic()))
        began = time.monotonic()
        answer = node.request("POST", "/v1/snapshots", {}, timeout=load.SLOW_REQUEST_S)
        if answer.status in (429, 503):
            print(f"  note: a snapshot was refused: {answer.text().strip()}", flush=True)
            continue
        assert answer.status == 201, answer
        times_ms.append((time.monotonic() - began) * 1e3)
        time.sleep(max(0, began + 0.9 - time.monotonic()))
        pin_calls.release(node, answer.json())
    return times_ms


def run_turn(system: Any, rate: int, seconds: int,
             with_snapshots: bool) -> tuple[dict[str, float], list[float]]:
    traffic = Traffic(KEYS, load.VALUE_BYTES, rate, write_share=1)
    # In a thread, the requests for snapshots would delay the traffic within this program.
    with concurrent.futures.ProcessPoolExecutor(1) as pool:
        writing = pool.submit(traffic.run, [node.api_port for node in system.cluster], seconds)
        times_ms = take_snapshots(system.cluster[1], seconds if with_snapshots else 0)
        return writing.result(), times_ms


def measure(name: str, directory: str, options: argparse.Namespace, report: Report) -> None:
    system = load.Multiraft(name, directory, [*sharded.FIXED, *options.flag])
    seconds = 2 * options.seconds  # A percentile needs more requests than a mean.
    ratio, cuts = "fixed rate, snapshots / none", f"snapshot of {RANGES} busy ranges"
    report.expect(ratio, p99_ratio=P99_GOAL)
    report.expect(cuts, median_ms=SNAPSHOT_MS_GOAL, refused=at_most(0))
    with load.running(system):
        sharded.wait_replicated(system.cluster)
        sharded.split(system.cluster[1], [key_of(KEYS * i // RANGES) for i in range(1, RANGES)])
        sharded.spread_leaders(system.cluster)
        pin_calls.fill(system, range(KEYS))
        run_turn(system, options.rate, 1, with_snapshots=False)  # Warms up.
        times_ms = []
        for order in load.in_turns(["none", "snapshots"], options.rounds):
            p99_ms = {}
            for case in order:
                figures, taken_ms = run_turn(system, options.rate, seconds, case == "snapshots")
                report.add(f"fixed rate, {case}", name, **figures)
                p99_ms[case] = figures["p99_ms"]
                times_ms += taken_ms
                if taken_ms:
                    pin_calls.wait_trimmed(system)
            report.add(ratio, name, p99_ratio=p99_ms["snapshots"] / p99_ms["none"])
        assert times_ms, "all snapshots were refused; choose a lower --rate"
        succeeded, failed = pin_calls.total(system, *CUTS)
        report.add(cuts, name, median_ms=statistics.median(times_ms), max_ms=max(times_ms),
                   failed_attempts_per_cut=failed / succeeded,
                   refused=options.rounds * seconds - len(times_ms))
