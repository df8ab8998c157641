"""Prepares the sharded keyspace of a cluster for a measurement."""

import itertools
from collections.abc import Iterable, Sequence
from typing import Any

import harness
import load

# A cluster with these splits only on request, and moves nothing.
FIXED = ("-range_max_mb=0", "-split_ops=0", "-placement=off")
BORDERS_PER_REQUEST = 50


def must(node: Any, method: str, path: str, body: object = None) -> Any:
    """Repeats the request while the cluster is too busy for it."""
    def answered() -> Any:
        answer = node.request(method, path, body, timeout=load.SLOW_REQUEST_S)
        return answer.status < 500 and answer.status != 429 and answer

    answer = harness.eventually(answered, f"{method} {path}", load.SLOW_REQUEST_S)
    assert answer.status < 300, answer
    return answer


def ranges(node: Any) -> list[dict[str, Any]]:
    """The first thousand, once all have a leader."""
    def led() -> Any:
        found = must(node, "GET", "/v1/ranges?limit=1000").json()["ranges"]
        return all(each["leader"] for each in found) and found

    return list(harness.eventually(led, "ranges with leaders", load.SLOW_REQUEST_S))


def wait_replicated(cluster: Any) -> None:
    """Waits until the first range of a new cluster has all its voters."""
    def has_voters() -> bool:
        group = must(cluster[1], "GET", f"/v1/groups/{ranges(cluster[1])[0]['id']}").json()
        return [each["type"] for each in group["members"]] == ["voter"] * load.NODES

    harness.eventually(has_voters, "a replicated range", load.SLOW_REQUEST_S)


def split(node: Any, borders: Sequence[str]) -> None:
    for first in range(0, len(borders), BORDERS_PER_REQUEST):
        must(node, "POST", "/v1/ranges/split", {"keys": borders[first:first + BORDERS_PER_REQUEST]})


def spread_leaders(cluster: Any) -> None:
    def are_spread() -> bool:
        wanted = zip(ranges(cluster[1]), itertools.cycle(cluster))
        moves = [(each, node) for each, node in wanted if each["leader"] != node.id]
        for each, node in moves:
            path = f"/v1/groups/{each['id']}/leader"
            cluster[each["leader"]].request("POST", path, {"id": node.id})
        return not moves

    harness.eventually(are_spread, "leaders on all nodes", load.SLOW_REQUEST_S)


def put_batch(node: Any, items: Iterable[tuple[str, str]]) -> None:
    """Up to a thousand keys with their values."""
    left = [{"put": {"key": key, "value": value}} for key, value in items]

    def written() -> bool:
        results = must(node, "POST", "/v1/batch", {"ops": left}).json()["results"]
        left[:] = [put for put, result in zip(left, results) if result["status"] != 204]
        return not left

    harness.eventually(written, "a batch", load.SLOW_REQUEST_S)
