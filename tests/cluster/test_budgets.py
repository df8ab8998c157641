"""Whatever its clients do, a node stays within 1.25 times -memory_mb."""

import base64
import concurrent.futures
import contextlib
import json
import os
import socket

import pytest
from clock import SANITIZED
from events import Events
from harness import STEADY, eventually
from test_ranges import nodes_of, wait_range

MEMORY_MIB = 512
ZEROS = bytes(8 << 20)  # JSON spells each with six characters.

pytestmark = pytest.mark.skipif(SANITIZED, reason="sanitizers need memory of their own")


def peak_mib(node):
    with open(f"/proc/{node.process.pid}/status") as status:
        return next(int(line.split()[1]) >> 10 for line in status if line.startswith("VmHWM"))


@pytest.fixture
def node(new_cluster):
    made = new_cluster(flags=[*STEADY, f"-memory_mb={MEMORY_MIB}"]).start(1)[1]
    yield made
    assert peak_mib(made) < 1.25 * MEMORY_MIB


def request_bytes(method, path, body=None):
    text = b"" if body is None else json.dumps(body).encode()
    head = f"{method} {path} HTTP/1.1\r\nHost: h\r\nContent-Length: {len(text)}\r\n\r\n"
    return head.encode() + text


def slow_client(stack, node, data):
    """Sends the bytes; the kernel takes next to nothing of the answers for it."""
    client = stack.enter_context(socket.socket())
    client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
    client.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 536)
    client.settimeout(60)
    client.connect((node.address, node.api_port))
    client.sendall(data)
    return client


@pytest.mark.smoke
def test_JsonFarBeyondTheLimits_IsRefusedBeforeItIsBuilt(node):
    before = peak_mib(node)
    many, long = b"0," * 10_000_000 + b"0", b'"' + b"x" * 40_000_000 + b'"'
    for path, body, status in (
        ("/v1/batch", b'{"ops":[%s]}' % many, 413),
        ("/v1/txn", b'{"then":[{"put":{"key":"k","value":%s}}]}' % long, 413),
        ("/v1/groups/1/txn", b"{%s:0}" % long, 413),
        ("/1", b'{"Key":"k","Value":%s}' % long, 413),
        ("/v1/groups", b"[%s0]" % many[:4_000_000], 400),
    ):
        assert node.request("POST", path, body, timeout=60).status == status, path
    assert peak_mib(node) - before < 120


def test_LargestAnswers_ArriveWhole(node):
    values = {"a": ZEROS, "b": b"\xff" * ((2 << 20) + 1), "c": '"\u00e9'.encode() * 600_000}
    for key, value in values.items():
        assert node.request("PUT", f"/v1/kv/{key}", value).status == 204
    gets = [{"get": {"key": key}} for key in values]
    answer = node.request("POST", "/v1/txn", {"then": gets}, timeout=60).json()
    a, b, c = (result["get"] for result in answer["results"])
    found = [a["value"].encode(), base64.b64decode(b["value_base64"]), c["value"].encode()]
    assert found == list(values.values())


@pytest.mark.smoke
def test_SlowReaders_OfEveryKindOfLargeAnswer_AreRefusedInTime(node):
    get = [{"get": {"key": "k"}}]
    requests = [
        request_bytes("GET", "/v1/kv"),
        request_bytes("POST", "/v1/txn", {"then": get}),
        request_bytes("POST", "/v1/batch", {"ops": get}),
        request_bytes("GET", "/v1/groups/1/kv"),
    ]
    assert node.request("PUT", "/v1/groups/1/kv/k", ZEROS).status == 204
    with contextlib.ExitStack() as stack:
        for _ in range(12):
            watcher = slow_client(stack, node, request_bytes("GET", "/v1/watch?prefix="))
            assert watcher.recv(12).endswith(b"200")
        assert node.request("PUT", "/v1/kv/k", ZEROS).status == 204
        clients = [slow_client(stack, node, each) for each in requests * 10]
        assert b"429" in {client.recv(12)[-3:] for client in clients}
        assert node.request("GET", "/livez").status == 200
    eventually(lambda: node.request("GET", "/v1/kv/k").status == 200, "the memory is free again")


def test_ManyClients_ThatDoNotReadTheirSmallAnswers_AreClosed(node):
    name = "multiraft_http_timeouts_total"
    assert node.request("PUT", "/v1/kv/k", b"v" * 2000).status == 204
    with contextlib.ExitStack() as stack:
        for _ in range(400):
            slow_client(stack, node, request_bytes("GET", "/v1/kv/k") * 200)
        # Sooner than for their slowness, which takes more than ten seconds. Until enough of them
        # are closed, they hold the memory and the read gets a 429.
        eventually(
            lambda: node.metric(name) > 0 and node.request("GET", "/v1/kv/k").status == 200,
            "stalled clients are closed, and another client is served",
            deadline_s=10,
        )


def test_ManyLargeUploadsAtOnce_AreWrittenOrRefused(node):
    value = os.urandom(8 << 20)

    def upload(number):
        with contextlib.suppress(ConnectionError):
            return node.request("PUT", f"/v1/kv/k{number % 8}", value, timeout=60).status
        return 429

    with concurrent.futures.ThreadPoolExecutor(40) as pool:
        assert set(pool.map(upload, range(48))) <= {204, 429, 504}
    assert node.ask("PUT", "/v1/kv/last", value, again=(429, 504)).status == 204


@pytest.mark.long
def test_LargestValue_ReachesManyWatchesThroughAnotherNode(new_cluster):
    cluster = new_cluster(flags=[*STEADY, f"-memory_mb={MEMORY_MIB}"]).start(4)
    members = nodes_of(wait_range(cluster))
    assert cluster[1].ask("PUT", "/v1/placement", {"paused": True}).status == 200
    outside = next(each for each in cluster if each.id not in members)
    count, size = 100, len(ZEROS)

    def read(events):
        for line in events.response:
            assert not line.startswith(b"event: lagging")
            if line.startswith(b'data: {"key"'):
                return len(line)

    with contextlib.ExitStack() as stack, concurrent.futures.ThreadPoolExecutor(count) as pool:
        watches = [
            stack.enter_context(Events(outside, "?key=k", group=None, timeout=120))
            for _ in range(count)
        ]
        lengths = pool.map(read, watches)
        assert cluster[members[0]].ask("PUT", "/v1/kv/k", b"x" * size).status == 204
        assert all(length > size for length in lengths)
    for each in cluster:
        assert peak_mib(each) < 1.25 * MEMORY_MIB, each.id
