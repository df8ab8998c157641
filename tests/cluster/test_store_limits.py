"""The settings of a store for the operations of a transaction and the size of a request."""

import contextlib
import gzip
import json
import os
import pathlib
import re
import struct
import urllib.parse
from collections.abc import Callable

import http_client
import pytest
from harness import PORTS, STEADY, Cluster, eventually
from stores import Json, Store, Tenant, add_node, b64, start_with_stores
from test_etcd_ports import DATA, END_STREAM, PUT, RawGrpc, call_head, connect, message, outcome
from test_etcd_recovery import ctl, settings_of

NewCluster = Callable[..., Cluster]
MIB = 1 << 20
OPERATIONS_MAX, BYTES_MAX = 100_000, 8 * MIB - 1024
TOO_MANY = "etcdserver: too many operations in txn request"
TOO_LARGE = "etcdserver: request is too large"


def puts(count: int) -> Json:
    return {"success": [{"request_put": {"key": b64(f"k{n}")}} for n in range(count)]}


def refusal(store: Store, path: str, body: Json, node_id: int = 1) -> str:
    """Empty if the call succeeds."""
    return str(store.post(path, body, node_id, timeout=60)[1].get("message", ""))


def put_of_size(size: int) -> Json:
    """The body of a put whose message has this size, from 2 MiB on."""
    return {"key": b64("big"), "value": b64(os.urandom(size - 10))}


def call_with_gzip(store: Store, node_id: int, path: str, request: bytes) -> tuple[int, str]:
    with connect(store, node_id) as connection:
        head = [*call_head(path), ("grpc-encoding", "gzip")]
        packed = message(gzip.compress(request), flag=1)
        fields = outcome(RawGrpc(connection), head, (DATA, END_STREAM, packed))
    return int(fields["grpc-status"]), urllib.parse.unquote(fields.get("grpc-message", ""))


@pytest.mark.smoke
def test_Operations_AreLimitedPerStore_AlsoWithTlsAndThroughARelay(
        new_cluster: NewCluster, tmp_path: pathlib.Path) -> None:
    cluster = start_with_stores(new_cluster(flags=STEADY, security="strict"), 2)
    tenant = Tenant(tmp_path / "tenant")
    raised = Store.create(cluster, [1], tenant, max_txn_ops=300).wait([2])
    plain = Store.create(cluster, [1], tenant).wait([2])
    for store, limit in ((raised, 300), (plain, 128)):
        for node_id in (1, 2):
            lines = "\n" + "".join(f"put k{n} v\n" for n in range(limit))
            assert "SUCCESS" in store.etcdctl("txn", stdin=lines + "\n\n", nodes=[node_id])
            more = lines + "put one more\n\n\n"
            assert TOO_MANY in store.etcdctl("txn", stdin=more, nodes=[node_id], status=1)
            assert refusal(store, "kv/txn", puts(limit), node_id) == ""
            reads = {"success": [{"request_range": {"key": b64("k0")}}] * (limit + 1)}
            for body in (puts(limit + 1), reads):
                assert refusal(store, "kv/txn", body, node_id) == TOO_MANY


def test_Size_IsLimitedAsInEtcd_AlsoThroughARelay(store_cluster: Cluster) -> None:
    store = Store.create(store_cluster, [1, 2], max_request_bytes=4 * MIB).wait([3])
    bound = 4 * MIB + MIB // 2
    for node_id in (1, 3):
        assert refusal(store, "kv/put", put_of_size(4 * MIB), node_id) == ""
        assert refusal(store, "kv/put", put_of_size(4 * MIB + 1), node_id) == TOO_LARGE
        assert f"vs. {bound})" in refusal(store, "kv/put", put_of_size(bound + 1), node_id)
        for mebibytes, expected in ((2, (0, "")), (4, (3, TOO_LARGE))):
            length = bytes([0x80, 0x80, 0x80, mebibytes // 2])
            request = b"\x0a\x03key\x12" + length + bytes(mebibytes * MIB)
            assert call_with_gzip(store, node_id, PUT, request) == expected
        assert call_with_gzip(store, node_id, PUT, bytes(bound + 1))[0] == 8
        with connect(store, node_id) as connection:
            assert RawGrpc(connection).call(PUT, struct.pack(">BI", 0, bound + 1))[0] == 8
        with contextlib.closing(store.connect(node_id)) as connection:
            connection.request("POST", "/v3/kv/put", headers={"Content-Length": str(8 * MIB)})
            response = connection.getresponse()
            assert response.status == 413 and b"max_request_bytes" in response.read()


def test_Change_NeedsTheCurrentETag_AndReachesOpenConnections(store_cluster: Cluster) -> None:
    node, store = store_cluster[1], Store.create(store_cluster)
    etag = node.ask("GET", f"/v1/groups/{store.group}").json()["etag"]
    change, large = ("group", "set", store.group), put_of_size(3 * MIB)
    with contextlib.closing(store.connect(1)) as connection:
        assert http_client.exchange(connection, "POST", "/v3/kv/txn", puts(129)).status == 400
        ctl(node, *change, "--max-request-bytes", "3MiB", "--if-match", etag)
        ctl(node, *change, "--max-txn-ops", 1, "--if-match", etag, status=4)
        ctl(node, *change, "--max-txn-ops", 129)
        ctl(node, *change, "--quota-bytes", "3GiB")

        def accepts_both() -> bool:
            return http_client.exchange(connection, "POST", "/v3/kv/txn", puts(129)).status == 200

        eventually(accepts_both, "the last limit takes effect")
        assert http_client.exchange(connection, "POST", "/v3/kv/put", large).status == 200
    shown = ctl(node, "group", "show", store.group)
    assert re.search(r"max txn ops +129\nmax request bytes +3(.0)? ?MiB", shown), shown

    ctl(node, *change, "--max-txn-ops", 1, "--max-request-bytes", 1024)
    eventually(lambda: refusal(store, "kv/txn", puts(2)) == TOO_MANY, "the limits are lower")
    assert b64(store.get("big") or b"") == large["value"]
    campaign = {"name": b64("election"), "lease": store.call("lease/grant", {"TTL": 600})["ID"]}
    assert refusal(store, "election/campaign", campaign | {"value": b64(bytes(1024))}) == TOO_LARGE
    leader = store.call("election/campaign", campaign)["leader"]
    proclaim = {"leader": leader, "value": b64(bytes(1024))}
    assert refusal(store, "election/proclaim", proclaim) == TOO_LARGE


def test_ImpossibleLimit_IsRefusedWithTheLargestOne(store: Store) -> None:
    node = store.cluster[1]
    for flag, largest in (("--max-txn-ops", OPERATIONS_MAX), ("--max-request-bytes", BYTES_MAX)):
        for value in (0, largest + 1, 2**32 + 2048):
            for command in (("set", store.group), ("create", 99, 1, "--etcd-port", 99)):
                assert f"to {largest}" in ctl(node, "group", *command, flag, value, status=2)


def test_HeldUpgrade_RefusesLimits(new_cluster: NewCluster) -> None:
    cluster = start_with_stores(new_cluster(flags=[*STEADY, "-hold_cluster_version=6"]), 1)
    node, store = cluster[1], Store.create(cluster)
    path, limit = f"/v1/groups/{store.group}", {"max_txn_ops": 129}
    etag = node.ask("GET", path).json()["etag"]
    creation = {"id": 99, "etcd": limit | {"port": 99}}
    for response in (node.request("PATCH", path, {"etcd": limit}),
                     node.request("PATCH", path, {"etcd": limit}, {"If-Match": f'"{etag}"'}),
                     node.request("POST", "/v1/groups", creation)):
        assert "cluster version 7" in response.json()["detail"]
    assert refusal(store, "kv/txn", puts(129)) == TOO_MANY


def test_SmallNode_RefusesRequestsWhoseObjectsExceedItsMemory(new_cluster: NewCluster) -> None:
    cluster = start_with_stores(new_cluster(flags=[*STEADY, "-memory_mb=512"]), 1)
    store = Store.create(cluster, max_txn_ops=OPERATIONS_MAX, max_request_bytes=BYTES_MAX)
    txn, empty_operation = "/etcdserverpb.KV/Txn", b"\x12\0"
    assert call_with_gzip(store, 1, txn, empty_operation * 4_000_000) == (3, TOO_LARGE)
    status, text = call_with_gzip(store, 1, txn, empty_operation * 500_000)
    assert status == 8 and "-memory_mb" in text
    assert refusal(store, "kv/put", put_of_size(BYTES_MAX)) == ""
    eventually(lambda: cluster[1].metric("multiraft_etcd_port_memory_bytes") == 0,
               "the port has got its memory back")


# As in etcd-io/etcd#14025, where a request within the limits could not be read from the log again.
def test_LargestRequests_SurviveRestartsNewMembersAndRestores(
        new_cluster: NewCluster, tmp_path: pathlib.Path) -> None:
    cluster = start_with_stores(new_cluster(flags=[*STEADY, "-memory_mb=1024"]), 2)
    node, largest = cluster[1], put_of_size(BYTES_MAX)
    store = Store.create(cluster, [1], max_txn_ops=OPERATIONS_MAX, max_request_bytes=BYTES_MAX)

    def check(copy: Store, node_id: int) -> None:
        assert b64(copy.wait([node_id]).get("big", node_id) or b"") == largest["value"]
        keys = {"key": b64("k"), "range_end": b64("l"), "count_only": True}
        assert copy.call("kv/range", keys, node_id)["count"] == str(OPERATIONS_MAX)
        settings = settings_of(copy.cluster[node_id], copy.group)
        assert (settings["max_txn_ops"], settings["max_request_bytes"]) == (OPERATIONS_MAX, 2048)

    with contextlib.closing(store.connect(1)) as connection:
        connection.request("POST", "/v3/watch", json.dumps({"create_request": {"key": b64("big")}}))
        events = connection.getresponse()
        assert json.loads(events.readline())["result"]["created"]
        assert refusal(store, "kv/put", largest) == ""
        [event] = json.loads(events.readline())["result"]["events"]
        assert event["kv"]["value"] == largest["value"]
    assert refusal(store, "kv/txn", puts(OPERATIONS_MAX)) == ""
    ctl(node, "group", "set", store.group, "--max-request-bytes", 2048)
    node.kill()
    node.start().wait_ready()
    check(store, 1)
    assert node.ask("POST", f"/v1/groups/{store.group}/snapshot").status == 200
    ctl(node, "member", "add", 2, "--group", store.group)
    check(store, 2)

    for kind in ("multiraft", "etcd"):
        ctl(node, "group", "set", store.group, "--snapshot-format", kind)
        store.etcdctl("snapshot", "save", tmp_path / kind)
    ctl(node, "backup", "save", tmp_path / "backup")
    for each in cluster:
        each.kill()
    second = new_cluster(flags=[*STEADY, "-memory_mb=1024"])
    node = add_node(second, 1).start(["-restore", str(tmp_path / "backup")]).wait_ready()
    check(Store(second, store.group, store.port, [1]), 1)
    for kind in ("multiraft", "etcd"):
        port = PORTS.take()
        ctl(node, "group", "restore", port, 1, tmp_path / kind, "--etcd-port", port)
        check(Store(second, port, port, [1]), 1)


def test_FileOfEtcd_WithALargeValue_NeedsTheSetting(
        store_cluster: Cluster, tmp_path: pathlib.Path) -> None:
    node, store = store_cluster[1], Store.create(store_cluster, [1], max_request_bytes=3 * MIB)
    store.put("big", bytes(2 * MIB))
    store.etcdctl("snapshot", "save", tmp_path / "saved.db")
    store.etcdctl("snapshot", "restore", tmp_path / "saved.db", "--data-dir", tmp_path / "etcd")
    port = PORTS.take()
    words = ("group", "restore", port, 1, tmp_path / "etcd/member/snap/db", "--etcd-port", port,
             "--skip-hash-check")
    assert "--max-request-bytes" in ctl(node, *words, status=1)
    ctl(node, *words, "--max-request-bytes", "3MiB")
    assert Store(store_cluster, port, port, [1]).wait().get("big") == bytes(2 * MIB)
