"""Each request of a bundle is treated like a request of its own."""

from typing import Any

import pytest
from bundles import TYPE, Part, parts_of, request
from harness import STEADY, Node

REQUESTS = 'multiraft_http_requests_total{route="%s",code="%d"}'


@pytest.fixture(scope="module")
def node(new_shared_cluster: Any) -> Node:
    started: Node = new_shared_cluster(security="strict", flags=STEADY).start(1)[1]
    assert started.ask("PUT", "/v1/kv/ready", b"").status == 204
    return started


def run(node: Node, *requests: bytes, headers: dict[str, str] | None = None) -> list[Part]:
    response = node.request("POST", "/v1/bundle", b"".join(requests), headers)
    assert (response.status, response.headers["Content-Type"]) == (200, TYPE), response
    parts = parts_of(response.body)
    assert len(parts) == len(requests)
    return parts


def test_Requests_HaveTheirOwnOutcomes_AndCountInTheMetrics(node: Node) -> None:
    assert node.request("GET", "/livez").headers["Multiraft-Bundles"] == "true"
    etag = node.ask("PUT", "/v1/kv/own/a", b"\xff\r\n").headers["ETag"]
    node.ask("PUT", "/v1/kv/own/large", b"v" * (8 << 20))
    parts = run(
        node,
        request("GET", "/v1/kv/own/a"),
        request("PUT", "/v1/kv/own/a", b"2", "If-None-Match: *\r\n"),
        request("PUT", "/v1/groups/1/kv/b", b"3"),
        request("GET", "/v1/kv/own/missing"),
        request("GET", "/v1/kv/own/a?misspelled=1"),
        request("GET", "/v1/kv/own/large"),
        request("POST", "/v1/txn", b'{"then":[{"add":{"key":"own/n","by":"5"}}]}'),
    )
    assert [part.status for part in parts] == [200, 412, 204, 404, 400, 413, 200]
    assert (parts[0].body, parts[0].headers["ETag"]) == (b"\xff\r\n", etag)
    assert parts[1].json()["outcome"] == "not_applied"
    assert parts[1].json()["request_id"].endswith(".1")
    assert parts[6].json()["results"][0]["add"]["value"] == "5"
    assert node.metric(REQUESTS % ("kv_v1", 412)) == 1
    assert node.metric(REQUESTS % ("bundle", 200)) >= 1


def test_User_HasItsOwnGrantsAndIdempotencyKeys(node: Node) -> None:
    grants = [{"role": "writer", "group": "sharded", "prefix": "app/"}]
    assert node.ask("PUT", "/v1/auth/users/app", {"grants": grants}).status < 300
    token = node.ask("POST", "/v1/auth/users/app/tokens", {}).json()["token"]
    user, key = {"Authorization": f"Bearer {token}"}, {"Idempotency-Key": "once"}
    put = request("PUT", "/v1/kv/app/a", b"1", "Idempotency-Key: once\r\n")
    allowed, *refused = run(
        node, put, request("PUT", "/v1/kv/other"), request("GET", "/v1/kv/ready"), headers=user)
    assert [part.status for part in (allowed, *refused)] == [204, 403, 403]
    retry = node.request("PUT", "/v1/kv/app/a", b"1", user | key)
    assert retry.headers["ETag"] == allowed.headers["ETag"]
    assert run(node, put)[0].headers["ETag"] != allowed.headers["ETag"]


def test_OnlyRequestsForKeys_MayBeInABundle(node: Node) -> None:
    nested = request("POST", "/v1/bundle", request("GET", "/v1/kv/ready"))
    targets = "/v1/watch?prefix=", "/v1/groups/1/backup", "/metrics", "/1/a"
    for part in run(node, nested, *(request("GET", target) for target in targets)):
        assert part.status == 400 and "on its own" in part.json()["detail"]


@pytest.mark.parametrize("rest, headers, status", [
    (b"GET /", {}, 400),
    (request("GET", "/v1/kv/a") * 64, {}, 400),
    (request("PUT", "/v1/kv/a", b"v" * (64 << 10)), {}, 413),
    (b"", {"Multiraft-Cluster": "other"}, 421),
    (b"", {"Idempotency-Key": "whole"}, 400),
], ids=["malformed", "too many", "too large", "other cluster", "idempotency key"])
def test_RefusedBundle_ExecutesNothing(
    node: Node, rest: bytes, headers: dict[str, str], status: int
) -> None:
    response = node.request("POST", "/v1/bundle", request("PUT", "/v1/kv/never") + rest, headers)
    assert (response.status, response.json()["outcome"]) == (status, "not_applied")
    assert node.ask("GET", "/v1/kv/never").status == 404
