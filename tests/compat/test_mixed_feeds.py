"""Feeds work during a rolling upgrade, and get parts once it is complete."""

from feed_copy import FeedCopy
from harness import BIN, STEADY, Cluster, eventually
from history import split
from old_release import OLD, needs_old_release
from test_feed_limits import put

pytestmark = needs_old_release


def test_Feed_KeepsItsConsumerAndCheckpoints_AndPartsWaitForTheLastNode(cluster: Cluster) -> None:
    cluster.flags += STEADY
    for number in 1, 2, 3:
        node = cluster.add(number, join=cluster[1] if number > 1 else None)
        node.bin = OLD
        node.start().wait_ready()
    split(cluster[1], "k/m")
    assert cluster[1].ask("PUT", "/v1/feeds/old", {"prefix": "k/"}).status == 200
    consumer = FeedCopy("old")
    shared = {"prefix": "k/", "parts": ["k/c"]}
    for node in cluster:
        assert node.request("PUT", "/v1/feeds/shared", shared).status != 200
        assert node.stop() == 0
        node.bin = BIN
        node.start().wait_ready()
        if node.id < 3:
            eventually(lambda node=node: "cluster version 7" in node.request(
                "PUT", "/v1/feeds/shared", shared).text(), "the refusal names the version")
        for reader in cluster:
            key = f"k/{node.id}{reader.id}"
            put(reader, key, b"v")
            assert consumer.open(reader).status == 200
            consumer.catch_up(reader)
            assert key in consumer.keys and consumer.acknowledge(reader).status == 204
    eventually(lambda: node.request("PUT", "/v1/feeds/shared", shared).status == 200, "parts work")
    worker = FeedCopy("shared", part=0)
    assert worker.open(cluster[1]).status == 200
    worker.catch_up(cluster[2])
    assert worker.keys == consumer.keys and worker.acknowledge(cluster[3]).status == 204
