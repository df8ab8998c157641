"""What a range stores besides its keys: it is shown, merges heed it, and it does not stay."""

import os
import struct
import time

import pytest
from contents import get_json
from harness import STEADY, eventually
from history import Snapshot, create_feed, split
from preload import preload
from test_health import SKEW_LIBRARY
from test_merges import merge
from test_placement import ctl
from test_ranges import ranges_of

KIB = 1 << 10


def measured(node, field):
    return [each.get(field, -1) for each in ranges_of(node)]


@pytest.mark.smoke("rocksdb")
@pytest.mark.parametrize("engine", ["rocksdb", "memory"])
def test_Merge_ThatCouldLoseASnapshot_IsRefusedUntilItEnds(new_cluster, engine):
    """Each range saves 700 KiB of values that compress to almost nothing."""
    node = new_cluster(flags=[*STEADY, f"-engine={engine}", "-history_max_mb=1"]).start(3)[1]
    split(node, "m")
    value = b"v" * (700 * KIB)
    for key in "az":
        assert node.ask("PUT", f"/v1/kv/{key}", value).status == 204
    create_feed(node, "all")
    with Snapshot(node) as snapshot:
        assert node.ask("DELETE", "/v1/kv?start=a").status == 204
        refusal = node.request("POST", f"/v1/ranges/{ranges_of(node)[0]['id']}/merge", timeout=70)
        assert refusal.status == 409 and "-history_max_mb" in refusal.json()["detail"], refusal
        eventually(lambda: min(measured(node, "history_bytes")) > 0, "the saved values are shown")
        assert [snapshot.get(node, key).body for key in (b"a", b"z")] == [value, value]
        assert get_json(node, "/v1/feeds/all")["state"] == "active"
    assert node.ask("DELETE", "/v1/feeds/all").status == 204
    assert merge(node)["end"] == ""


def test_IdleRange_ForgetsItsRequestsAfterAnHour(new_cluster):
    cluster = new_cluster(flags=STEADY)
    skew = cluster.folder / "skew"
    skew.write_bytes(struct.pack("q", 0))
    node = cluster.add(1)
    node.env = {**preload(skew.with_suffix(".so"), SKEW_LIBRARY), "SKEW_FILE": str(skew)}
    node.start().wait_ready()
    assert node.ask("PUT", "/v1/kv/k", os.urandom(500 * KIB)).status == 204
    body = {"then": [{"get": {"key": "k"}}]}
    headers = {"Idempotency-Key": "once", "Idempotency-Time": str(int(time.time() * 1000))}
    assert node.ask("POST", "/v1/txn", body, headers).status == 200
    eventually(lambda: measured(node, "idempotency_bytes")[0] > 500 * KIB, "the response is shown")
    assert measured(node, "footprint_bytes")[0] > 1000 * KIB
    assert "FOOTPRINT" in ctl(node, "range", "list")

    with skew.open("r+b") as file:
        file.write(struct.pack("q", 3660))
    eventually(lambda: measured(node, "idempotency_bytes") == [0], "the response is forgotten")
    retry = node.request("POST", "/v1/txn", body, headers)
    assert retry.json()["code"] == "idempotency_key_expired", retry
