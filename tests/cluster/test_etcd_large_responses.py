"""Responses of stores that exceed the memory for one response, and are sent in pieces."""

import http.client
import json
import random
import socket

import pytest
from harness import eventually
from overload import grpc_calls as h2
from protobuf import field
from stores import Store, b64, etcd_host, start_with_stores

EVERYTHING = {"key": b64("k"), "range_end": b64("l")}
# With -memory_mb=512, a response that is built in memory may have 16 MiB.
VALUES = {f"k{i:02}": random.Random(i).randbytes(1_400_000 if i % 2 else 9) for i in range(28)}
MEMBER, RELAY = 1, 2


@pytest.fixture(scope="module")
def nodes(new_shared_cluster):
    return start_with_stores(new_shared_cluster(flags=["-memory_mb=512"]), 2)


@pytest.fixture(scope="module")
def store(nodes):
    return filled_store(nodes).wait([RELAY])


def filled_store(nodes):
    store = Store.create(nodes, [MEMBER])
    for key, value in VALUES.items():
        store.put(key, value)
    return store


def assert_lists(response, keys):
    assert [item["key"] for item in response["kvs"]] == [b64(key) for key in keys]
    assert all(item["value"] == b64(VALUES[key]) for item, key in zip(response["kvs"], keys))
    assert int(response["count"]) == len(VALUES)


def begin_list(store):
    """The response has begun, and most of it cannot be in the buffers of the sockets."""
    connection = store.connect(MEMBER)
    connection.connect()
    connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 17)
    connection.request("POST", "/v3/kv/range", json.dumps(EVERYTHING))
    response = connection.getresponse()
    assert response.status == 200
    return connection, response


@pytest.mark.long("1-flags0-*")
@pytest.mark.parametrize("node, flags, keys", [
    (MEMBER, [], list(VALUES)),
    (RELAY, ["--sort-by=VALUE"], sorted(VALUES, key=VALUES.get)),
    (MEMBER, ["--order=DESCEND", "--limit=27"], list(VALUES)[:0:-1]),
])
def test_Range_ByGrpc_IsComplete(store, node, flags, keys):
    output = store.etcdctl("get", "--prefix", "k", "-w", "json", *flags, nodes=[node])
    assert_lists(json.loads(output), keys)


def test_NestedTxn_AsJson_IsComplete(store):
    one = {"request_range": {"key": b64("k00")}}
    page = {"request_range": {**EVERYTHING, "limit": 26}}
    txn = {"success": [one, {"request_txn": {"success": [page, one]}}, one]}
    first, nested, last = store.call("kv/txn", txn, RELAY)["responses"]
    listed, inner = nested["response_txn"]["responses"]
    assert first == inner == last and first["response_range"]["count"] == "1"
    assert_lists(listed["response_range"], list(VALUES)[:26])
    assert listed["response_range"]["more"] and nested["response_txn"]["succeeded"]


def test_KeysOfALease_AreAllListed(store):
    lease = store.call("lease/grant", {"TTL": 3600})["ID"]
    keys = [b64(f"n{i:03}".ljust(4000)) for i in range(600)]
    for first in range(0, len(keys), 100):
        puts = [{"request_put": {"key": key, "lease": lease}} for key in keys[first:first + 100]]
        store.call("kv/txn", {"success": puts})
    response = store.call("lease/timetolive", {"ID": lease, "keys": True})
    assert response["keys"] == keys and 0 < int(response["TTL"]) <= 3600


def test_ClientThatLeaves_FreesItsMemory(store, nodes):
    def used():
        return nodes[MEMBER].metric("multiraft_etcd_port_memory_bytes")

    eventually(lambda: used() < 1 << 20, "earlier calls have ended")
    connection, _ = begin_list(store)
    assert 1 << 20 < used() < 12 << 20
    connection.close()
    eventually(lambda: used() < 1 << 20, "the memory is free")


def test_DeletionAndCompaction_DoNotChangeAResponseThatHasBegun(nodes):
    store = filled_store(nodes)
    connection, response = begin_list(store)
    revision = int(store.call("kv/deleterange", EVERYTHING)["header"]["revision"])
    assert_lists(store.call("kv/range", {**EVERYTHING, "revision": revision - 1}), VALUES)
    store.call("kv/compaction", {"revision": revision, "physical": True})
    assert_lists(json.loads(response.read()), VALUES)
    connection.request("POST", "/v3/kv/range", json.dumps(EVERYTHING))
    assert "kvs" not in json.loads(connection.getresponse().read())


def test_NodeThatStops_FailsUnreadResponses_AndServesThemAfterItsRestart(store, nodes):
    _, response = begin_list(store)
    call = h2.Grpc("/etcdserverpb.KV/Range", field(1, b"k") + field(2, b"l"))
    with socket.create_connection((etcd_host(MEMBER), store.port), timeout=60) as client:
        client.sendall(h2.PREFACE + h2.frame(h2.SETTINGS, 0, 0)
                       + h2.frame(h2.HEADERS, h2.END_HEADERS, 1, call.head)
                       + h2.frame(h2.DATA, h2.END_STREAM, 1, call.body))
        frames = client.makefile("rb")

        def next_payload(kind):
            while True:
                head = frames.read(9)
                payload = frames.read(int.from_bytes(head[:3]))
                if head[3] == kind:
                    return payload

        next_payload(h2.DATA)
        nodes[MEMBER].stop()
        assert int.from_bytes(next_payload(h2.RST_STREAM)) == h2.REFUSED_STREAM
    with pytest.raises((http.client.IncompleteRead, ConnectionError)):
        response.read()
    nodes[MEMBER].start()
    assert_lists(store.wait([MEMBER, RELAY]).call("kv/range", EVERYTHING), VALUES)
