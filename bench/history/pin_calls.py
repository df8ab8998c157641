"""The requests that the parts share. Snapshots and the feed cover all keys."""

import contextlib
import time
from collections.abc import Iterator, Sequence
from typing import Any

import harness
import load
import sharded
from idle import wait_until_idle
from traffic import key_of, random_value

FEED = "/v1/feeds/bench"
KEYS_PER_REQUEST = 1000
# Leaders look for rows to trim once per second, so nodes may seem idle before they have begun.
TRIM_DELAY_S = 1.1
IDLE_CORES = 0.1


def fill(system: Any, numbers: Sequence[int]) -> None:
    """Writes the keys that wrk and Traffic use for these numbers."""
    for first in range(0, len(numbers), KEYS_PER_REQUEST):
        items = ((key_of(number), random_value(load.VALUE_BYTES).decode())
                 for number in numbers[first:first + KEYS_PER_REQUEST])
        sharded.put_batch(system.cluster[1], items)


def flush(system: Any) -> None:
    """Moves all rows to table files, which a Raft snapshot of any range does."""
    range_id = sharded.ranges(system.cluster[1])[0]["id"]
    for node in system.cluster:
        sharded.must(node, "POST", f"/v1/groups/{range_id}/snapshot")
    wait_until_idle(system.pids())


def wait_trimmed(system: Any) -> None:
    """Call it when no pin is left, because under a pin trimming may pause for longer."""
    def stays_idle() -> bool:
        wait_until_idle(system.pids())
        before = load.cpu_seconds(system.pids())
        time.sleep(TRIM_DELAY_S)
        return bool(load.cpu_seconds(system.pids()) - before < IDLE_CORES * TRIM_DELAY_S)

    harness.eventually(stays_idle, "trimming ends", load.SLOW_REQUEST_S)


def total(system: Any, *metrics: str) -> list[float]:
    """The sum of each metric over all nodes."""
    nodes = [load.metrics(node) for node in system.cluster]
    return [sum(values[metric] for values in nodes) for metric in metrics]


@contextlib.contextmanager
def feed(node: Any) -> Iterator[None]:
    sharded.must(node, "PUT", FEED, {})
    yield
    state = sharded.must(node, "GET", FEED).json()["state"]
    assert state == "active", f"the feed is {state}, so not all writes have saved their rows"
    sharded.must(node, "DELETE", FEED)


def acknowledge(node: Any, position: str) -> None:
    sharded.must(node, "POST", f"{FEED}/ack", {"position": position})


def release(node: Any, snapshot: dict[str, Any]) -> None:
    sharded.must(node, "DELETE", f"/v1/snapshots/{snapshot['id']}")


def acknowledge_all(node: Any) -> None:
    """Only a snapshot tells the current position without delivering the changes before it."""
    snapshot = sharded.must(node, "POST", "/v1/snapshots", {}).json()
    release(node, snapshot)
    acknowledge(node, snapshot["position"])
