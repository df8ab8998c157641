"""Refuses a measurement for which other work competes."""

import contextlib
import os
import pathlib
import time
from collections.abc import Iterator

from recording import Refusal

STAT = pathlib.Path("/proc/stat")
BUSY_CORES_MAX = 0.25
SAMPLE_S, SAMPLES = 2, 5
STOLEN_SHARE_MAX = 0.1


def busy_and_stolen_s() -> tuple[float, float]:
    user, nice, system, _, _, irq, softirq, steal = map(int, STAT.read_text().split()[1:9])
    ticks_per_s = os.sysconf("SC_CLK_TCK")
    return (user + nice + system + irq + softirq) / ticks_per_s, steal / ticks_per_s


def busy_cores() -> float:
    before, _ = busy_and_stolen_s()
    time.sleep(SAMPLE_S)
    after, _ = busy_and_stolen_s()
    return (after - before) / SAMPLE_S


def require_idle_machine() -> None:
    """Takes several samples, because the kernel may still clean up after the previous benchmark."""
    for _ in range(SAMPLES):
        if (cores := busy_cores()) <= BUSY_CORES_MAX:
            return
    raise Refusal(f"other processes use {cores:.1f} cores; stop them, or try it with --smoke")


@contextlib.contextmanager
def idle_host() -> Iterator[None]:
    """A busy host takes CPU time from a virtual machine, which shows only while that has work."""
    before = busy_and_stolen_s()
    yield
    busy_s, stolen_s = (new - old for old, new in zip(before, busy_and_stolen_s()))
    if stolen_s > STOLEN_SHARE_MAX * (busy_s + stolen_s):
        raise Refusal(f"{stolen_s / (busy_s + stolen_s):.0%} of the CPU time was steal time, so "
                      "the host of this virtual machine is busy; retry later or elsewhere")
