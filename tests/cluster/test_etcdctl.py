"""Debian's etcdctl against a store on three nodes."""

import json
import subprocess

import pytest
from harness import eventually
from stores import without_proxy


def as_json(store, *words, nodes=None):
    return json.loads(store.etcdctl(*words, "-w", "json", nodes=nodes))


@pytest.mark.smoke
def test_Keys_Transactions_AndCompaction(store):
    for node, key in enumerate(("a/1", "a/2", "b"), start=1):
        assert store.etcdctl("put", key, f"by {node}", nodes=[node]) == "OK\n"
    assert store.etcdctl("get", "a/", "--prefix") == "a/1\nby 1\na/2\nby 2\n"
    page = as_json(store, "get", "a/", "--prefix", "--limit=1")
    assert (page["count"], page["more"], page["header"]["revision"]) == (2, True, 4)

    swap = 'mod("b") = "4"\n\nput b swapped\n\nget b\n\n'
    assert store.etcdctl("txn", stdin=swap).startswith("SUCCESS")
    assert store.etcdctl("txn", stdin=swap).split() == ["FAILURE", "b", "swapped"]
    assert store.etcdctl("get", "b", "--rev=4") == "b\nby 3\n"
    assert store.etcdctl("del", "a/", "--prefix") == "2\n"
    store.etcdctl("compact", "--physical", "6")
    assert "has been compacted" in store.etcdctl("get", "b", "--rev=4", status=1)


@pytest.mark.smoke
def test_AWatch_SeesThePastAndTheEndOfALease(store):
    lease = store.etcdctl("lease", "grant", "600").split()[1]
    store.etcdctl("put", "k", "leased", f"--lease={lease}")
    assert "TTL(600)" in store.etcdctl("lease", "keep-alive", "--once", lease)
    command = store.etcdctl_command("watch", "k", "--rev=1", nodes=[3])
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True, env=without_proxy()) as watch:
        try:
            assert [watch.stdout.readline() for _ in range(3)] == ["PUT\n", "k\n", "leased\n"]
            store.etcdctl("lease", "revoke", lease, nodes=[1])
            assert [watch.stdout.readline() for _ in range(2)] == ["DELETE\n", "k\n"]
        finally:
            watch.kill()


@pytest.mark.smoke
def test_ALock_RunsItsCommandAndIsReleased(store):
    assert store.etcdctl("lock", "job", "echo", "held") == "held\n"
    assert store.etcdctl("get", "job/", "--prefix") == ""


@pytest.mark.smoke
def test_Members_Status_AndMoveLeader(store):
    def statuses():
        return [row["Status"] for row in as_json(store, "endpoint", "status")]

    members = as_json(store, "member", "list")["members"]
    assert [(m["ID"], m["clientURLs"]) for m in members] == [
        (node, store.urls([node])) for node in store.nodes
    ]
    store.etcdctl("endpoint", "health")
    successor = statuses()[0]["leader"] % 3 + 1
    store.etcdctl("move-leader", successor)
    eventually(lambda: {s["leader"] for s in statuses()} == {successor}, "the new leader")
    assert store.etcdctl("alarm", "list") == ""
    assert "Unimplemented" in store.etcdctl("member", "remove", "3", status=1)
