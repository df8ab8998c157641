"""A retry finds its write in a busy range, and a deletion in pieces continues where it was."""

import json
from collections.abc import Callable

import pytest
from contents import compare_replicas, get_json, read_ranges, wait_compared
from harness import STEADY, Cluster, Node, eventually
from history import create_feed, merge, restart_all, split
from test_retries import KEYS_MAX, first_attempt, write_with_new_keys

NewCluster = Callable[..., Cluster]
PIECES = 30
KEYS_PER_PIECE = 1_000


@pytest.mark.parametrize("engine", ["rocksdb", "memory"])
def test_Write_IsRemembered_BeyondTenThousandOthersAndTwelveSeconds(
    new_cluster: NewCluster, engine: str
) -> None:
    cluster = new_cluster(flags=[*STEADY, f"-engine={engine}", "-compare_every_s=2"]).start(3)
    node = cluster[1]
    assert node.ask("PUT", "/v1/kv/other", b"v").status == 204
    headers = first_attempt(node, "pay")
    paid = ("PUT", "/v1/kv/order", b"paid", headers)
    assert node.ask(*paid).status == 204
    write_with_new_keys(node, "/v1/kv/other", KEYS_MAX)

    def age_ms() -> int:
        now = first_attempt(node, "-")["Idempotency-Time"]
        return int(now) - int(headers["Idempotency-Time"])

    eventually(lambda: age_ms() > 15_000, "the write is no longer recent", interval_s=0.5)
    split(node, "m")
    write_with_new_keys(node, "/v1/kv/other", 200)
    merge(node, "m")
    restart_all(cluster)
    write_with_new_keys(node, "/v1/kv/other", 2_000)
    retry = node.ask(*paid, again=(503,))
    if age_ms() > 120_000:
        pytest.skip("this machine took longer than a busy range remembers a write")
    assert (retry.status, retry.headers["Idempotency-Replayed"]) == (204, "true")
    compare_replicas(cluster, read_ranges(node))
    wait_compared(cluster)


def fill_under_feed(node: Node) -> None:
    for piece in range(PIECES):
        puts = [
            {"put": {"key": f"logs/{piece:03}/{number:04}", "value": "v"}}
            for number in range(KEYS_PER_PIECE)
        ]
        assert node.ask("POST", "/v1/txn", {"then": puts}).status == 200
    create_feed(node, "all")


def revision_of_new_write(node: Node) -> int:
    """Revisions count the entries of the range's log."""
    return int(json.loads(node.ask("PUT", "/v1/kv/marker", b"v").headers["ETag"]))


def test_InterruptedDeletion_IsContinued_WithoutReplayingItsPieces(new_cluster: NewCluster) -> None:
    node = new_cluster(flags=STEADY).start(1)[1]
    fill_under_feed(node)
    headers = first_attempt(node, "erase")
    # Each attempt gets a little more time, so that most of them end in the middle.
    before, attempts = revision_of_new_write(node), 0
    while True:
        attempts += 1
        limit = {"Multiraft-Timeout": str(10 * attempts)}
        response = node.request("DELETE", "/v1/kv?prefix=logs/", None, headers | limit)
        if response.status == 204:
            break
        assert response.status in (503, 504), response
    assert get_json(node, "/v1/kv?prefix=logs/&count_only=true") == {"count": 0}
    finished = revision_of_new_write(node)
    # An attempt replays one entry, and may repeat the piece that the one before it had proposed.
    assert finished - before <= PIECES + 2 * attempts + 3

    assert node.ask("PUT", "/v1/kv/logs/000/0000", b"new").status == 204
    node.kill()
    node.start().wait_ready()
    before = revision_of_new_write(node)
    retry = node.ask("DELETE", "/v1/kv?prefix=logs/", None, headers, again=(503,))
    assert (retry.status, retry.headers["Idempotency-Replayed"]) == (204, "true")
    assert revision_of_new_write(node) - before < PIECES // 4
    assert node.ask("GET", "/v1/kv/logs/000/0000").body == b"new"
