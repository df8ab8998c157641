"""Answers of etcd stores that are too large for their node."""

import json

from stores import Store, b64, start_with_stores

EVERYTHING = {"key": b64("k"), "range_end": b64("l")}


def test_DeletionWithAResponseBeyondTheMemory_IsApplied_AndOtherWatchersContinue(new_cluster):
    cluster = start_with_stores(new_cluster(flags=["-memory_mb=512"]), 1)
    store = Store.create(cluster)
    for i in range(12):
        revision = store.put(f"k{i:02}", b"v" * 1_500_000)

    def watch(**terms):
        connection = store.connect(1)
        connection.request("POST", "/v3/watch", json.dumps({"create_request": terms}))
        stream = connection.getresponse()
        assert json.loads(stream.readline())["result"]["created"]
        return lambda: json.loads(stream.readline())["result"]

    greedy, modest = watch(**EVERYTHING, prev_kv=True), watch(**EVERYTHING)
    lost = store.post("kv/deleterange", {**EVERYTHING, "prev_kv": True})[1]
    assert "was applied" in lost["message"]
    assert store.get("k00") is None
    assert len(modest()["events"]) == 12
    assert int(greedy()["compact_revision"]) == revision + 2
