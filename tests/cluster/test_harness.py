"""The helpers for calls that must succeed outlast an overload, and return all other refusals."""

import json

import pytest
from harness import eventually
from http_client import Answer
from stores import Store, b64, start_with_stores


@pytest.mark.parametrize("code, status", [("overloaded", 204), ("range_too_large", 429)])
def test_Ask_RetriesOnlyAnOverload(new_cluster, code, status):
    node = new_cluster().add(1)
    responses = [Answer(429, {}, json.dumps({"code": code}).encode()), Answer(204, {}, b"")]
    node.request = lambda *_: responses.pop(0)
    assert node.ask("PUT", "/v1/kv/k", b"v", again=()).status == status


def test_CallOfAStore_RetriesAnOverload_ButNotAFullQuota(new_cluster):
    cluster = start_with_stores(new_cluster(), 1)
    limited, full = Store.create(cluster, requests_per_s=2), Store.create(cluster, quota_bytes=1000)
    eventually(lambda: limited.post("kv/range", {"key": b64("k")})[0] == 429, "a call is refused")
    assert limited.put("k", "v") > 0
    with pytest.raises(AssertionError, match="space exceeded"):
        for _ in range(10):
            full.put("k", "v" * 1000)
