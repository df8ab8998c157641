"""Transactions across ranges, and the cuts of backups, in a cluster of old and new nodes."""

import subprocess

from contents import read_ranges
from harness import BIN, STEADY, eventually
from old_release import OLD, needs_old_release
from writer import cluster_time

pytestmark = needs_old_release


def across(value):
    return {"then": [{"put": {"key": key, "value": value}} for key in "az"]}


def save(binaries, node, directory):
    """Clients of both versions must be able to read the backup."""
    for each, command in ((binaries, "save"), (OLD, "verify"), (BIN, "verify")):
        client = [each / "multiraftctl", "--endpoints", node.url, "--timeout=60"]
        subprocess.run([*client, "backup", command, directory], check=True)


def check_add_is_applied_once(nodes):
    """Each node coordinates an add in both ranges, and the other one gets the retry."""
    body = {"then": [{"add": {"key": key, "by": "1"}} for key in "by"]}
    for total, (node, other) in enumerate((nodes, nodes[::-1]), 1):
        once = {"Idempotency-Key": f"add-{total}", "Idempotency-Time": cluster_time(node)}
        for each in (node, other):
            results = each.ask("POST", "/v1/txn", body, once).json()["results"]
            assert [result["add"]["value"] for result in results] == [str(total)] * 2
    assert [nodes[0].ask("GET", f"/v1/kv/{key}").text() for key in "by"] == ["2"] * 2


def check_applied(nodes, name):
    """Each node coordinates a transaction, and the other one replays its response."""
    for node, other in (nodes, nodes[::-1]):
        value = f"{name}-through-{node.id}"
        request = ("POST", "/v1/txn", across(value), {"Idempotency-Key": value})
        response = node.ask(*request)
        assert response.status == 200, response
        assert [other.ask("GET", f"/v1/kv/{key}").text() for key in "az"] == [value] * 2
        assert other.ask(*request).json() == response.json()


def test_TransactionAcrossRanges_WorksDuringAndAfterAnUpgrade(cluster):
    cluster.flags += STEADY
    old = cluster.add(1)
    old.bin = OLD
    old.start().wait_ready()
    eventually(lambda: old.request("PUT", "/v1/kv/a", b"old").status == 204, "the first range")
    assert old.ask("PUT", "/v1/placement", {"paused": True}).status == 200
    assert old.ask("POST", "/v1/ranges/split", {"keys": ["m"]}).status == 200
    new = cluster.add(2, join=old).start().wait_ready()
    eventually(lambda: len(read_ranges(new)) == 2, "two ranges")

    # With one range on each node, both versions execute steps that the other one sends.
    move = f"/v1/ranges/{read_ranges(new)[1].id}/move?force=true"
    assert old.ask("POST", move, {"from": 1, "to": 2}).status in (200, 202)
    eventually(lambda: [r.voters for r in read_ranges(old)] == [(1,), (2,)], "the move")
    check_applied([old, new], "mixed")
    check_add_is_applied_once([old, new])
    for node in (old, new):
        save(BIN, node, cluster.folder / f"mixed-{node.id}")

    assert old.stop() == 0
    old.bin = BIN
    old.start().wait_ready()
    check_applied([new, old], "upgraded")
    save(OLD, new, cluster.folder / "by-the-old-client")
