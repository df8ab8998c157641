"""Waits for the background work of nodes, so that it does not count towards a measurement."""

import time

import harness
import load

# Compactions continue for minutes after a large restore.
COMPACTION_SECONDS_MAX = 1800


def wait_until_idle(pids: list[int]) -> None:
    def is_idle() -> bool:
        before = load.cpu_seconds(pids)
        time.sleep(0.3)
        return bool(load.cpu_seconds(pids) - before < 0.03)

    harness.eventually(is_idle, "compactions end", COMPACTION_SECONDS_MAX)
