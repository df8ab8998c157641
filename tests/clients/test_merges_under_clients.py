"""Clients, while the cluster merges the ranges of their keys."""

import itertools
from collections.abc import Callable

import pytest
from driver import Client, Driver, at_once, step
from fault_proxy import Fault, FaultProxy
from harness import Cluster, eventually

BOUNDARIES = ["job/d", "job/m", "job/t"]


@pytest.mark.long
def test_AutomaticMerges_LoseNoChangeOfAWatch_AndRepeatNoWrite(
    drivers: list[Driver], new_cluster: Callable[..., Cluster], new_proxy: Callable[..., FaultProxy]
) -> None:
    node = new_cluster(flags=["-election_ms=300", "-merge_after_s=1"]).start(1)[1]
    absent, lossy = new_proxy(node), new_proxy(node)
    watches = [driver.open([absent.address]).watch(prefix=b"job/") for driver in drivers]
    assert node.ask("PUT", "/v1/kv/job/a", b"").status == 204
    for watch in watches:
        assert watch.changes(1) == [("put", b"job/a", b"")]
    absent.plan.choose = lambda request: Fault.DROP_REQUEST
    absent.break_connections()

    assert node.ask("POST", "/v1/ranges/split", {"keys": BOUNDARIES}).status == 200
    assert node.ask("POST", "/v1/ranges/release", {"keys": BOUNDARIES}).status == 204
    writers = [driver.open([lossy.address]) for driver in drivers]
    requests = itertools.count()
    lossy.plan.choose = lambda request: Fault.DROP_RESPONSE if next(requests) % 5 == 0 else None
    prefixes = [b"job/b/", b"job/n/", b"job/z/"]
    rounds = 0

    def write(db: Client) -> None:
        first, middle, last = map(db.own, prefixes)
        count = str(rounds)
        assert db.add(middle, by="1") == count, db.language
        db.transact(steps=[step("put", key, count.encode()) for key in (first, last)])

    def is_merged_after_a_round() -> bool:
        nonlocal rounds
        rounds += 1
        at_once(write, writers)
        return len(node.ask("GET", "/v1/ranges").json()["ranges"]) == 1

    eventually(is_merged_after_a_round, "the merges", 180)
    absent.plan.choose = lambda request: None
    counts = [str(count + 1).encode() for count in range(rounds)]
    expected = {db.own(prefix): counts for db in writers for prefix in prefixes}
    for watch in watches:
        seen: dict[bytes, list[bytes | None]] = {}
        for _, key, value in watch.changes(len(expected) * rounds):
            seen.setdefault(key, []).append(value)
        assert seen == expected, watch.language
