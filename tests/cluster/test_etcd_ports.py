"""The ports of etcd stores: malformed input, limits, the relay, and refusals by TLS."""

import gzip
import http.client
import json
import signal
import socket
import ssl
import struct

import hpack
import pytest

import http_client
import stores
from harness import PORTS, STEADY, eventually
from stores import Store, Tenant, b64, etcd_host

DATA, HEADERS, SETTINGS, PING, GOAWAY, WINDOW_UPDATE = 0, 1, 4, 6, 7, 8
END_STREAM, END_HEADERS = 1, 4
PUT = "/etcdserverpb.KV/Put"
PUT_KEY = b"\x0a\x03key"
VERSION = b"GET /version HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"


def connect(store, node_id=1):
    return socket.create_connection((etcd_host(node_id), store.port), timeout=20)


def exchange(connection, request):
    """All that comes back until the end of the connection."""
    answer = b""
    with connection:
        try:
            connection.sendall(request)
            while more := connection.recv(65536):
                answer += more
        except (ConnectionError, ssl.SSLError):
            pass
    return answer


def mark(group):
    return b"\0mrrelay" + struct.pack("<Q", group)


def message(body, flag=0):
    return struct.pack(">BI", flag, len(body)) + body


def problems(node):
    return node.request("GET", "/v1/health").text()


class RawGrpc:
    """A client that sends whatever it is given."""

    def __init__(self, connection):
        self.connection, self.reader = connection, connection.makefile("rb")
        self.encoder, self.decoder, self.stream = hpack.Encoder(), hpack.Decoder(), -1
        self.window = 65_535
        connection.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")
        self.send(SETTINGS, 0, 0, b"")

    def send(self, kind, flags, stream, payload):
        head = struct.pack(">IBBI", len(payload), kind, flags, stream)[1:]
        self.connection.sendall(head + payload)
        if kind == DATA:
            self.window -= len(payload)

    def receive(self):
        size, kind, flags, stream = struct.unpack(">IBBI", b"\0" + self.reader.read(9))
        payload = self.reader.read(size)
        if (kind, stream) == (WINDOW_UPDATE, 0):
            self.window += int.from_bytes(payload, "big")
        fields = dict(self.decoder.decode(payload)) if kind == HEADERS else {}
        return kind, stream, fields

    def begin(self, path, data, flags=END_STREAM):
        self.stream += 2
        fields = [(":method", "POST"), (":scheme", "http"), (":authority", "x"), (":path", path)]
        head = self.encoder.encode([*fields, ("content-type", "application/grpc")])
        self.send(HEADERS, END_HEADERS, self.stream, head)
        self.send(DATA, flags, self.stream, data)

    def call(self, path, data):
        """Its status and text."""
        self.begin(path, data)
        while True:
            _, stream, fields = self.receive()
            if stream == self.stream and "grpc-status" in fields:
                return int(fields["grpc-status"]), fields.get("grpc-message", "")

    def wait_for(self, kind, stream):
        while self.receive()[:2] != (kind, stream):
            pass


def open_watch(store, node_id, key):
    connection = store.connect(node_id)
    connection.request("POST", "/v3/watch", json.dumps({"create_request": {"key": b64(key)}}))
    lines = connection.getresponse()
    created = json.loads(lines.readline())["result"]
    assert created["created"]
    return lines, int(created["header"]["member_id"])


def has_ended(lines):
    try:
        return b'"result"' not in lines.readline()
    except (ConnectionError, http.client.IncompleteRead):
        return True


def test_MalformedMessages_GetErrorsOfGrpc_AndHarmNoOtherStream(store):
    client = RawGrpc(connect(store))
    client.begin("/etcdserverpb.Watch/Watch", message(b"\x0a\x05" + PUT_KEY), flags=0)
    client.wait_for(DATA, 1)
    for data, status in [
        (message(PUT_KEY, flag=1), 13),
        (b"\0\xff\xff\xff\xff", 8),
        (message(PUT_KEY)[:-1], 13),
        (message(b"\x0a\x7fcut"), 13),
        (b"", 13),
    ]:
        assert client.call(PUT, data)[0] == status, data
    assert client.call("/no.Such/Call", message(b""))[0] == 12
    assert store.put("key", "first") == 2
    client.wait_for(DATA, 1)
    client.send(PING, 0, 0, b"short")
    client.wait_for(GOAWAY, 0)
    assert store.get("key") == b"first"


def outcome(client, fields, *frames):
    """Sends a head and (kind, flags, payload) on a new stream. Returns the answer's fields."""
    client.stream += 2
    client.send(HEADERS, END_HEADERS, client.stream, client.encoder.encode(fields))
    for kind, flags, payload in frames:
        client.send(kind, flags, client.stream, payload)
    found = {}
    while "grpc-status" not in found:
        _, stream, more = client.receive()
        found.update(more if stream == client.stream else {})
    return found


def call_head(path):
    pseudo = [(":method", "POST"), (":scheme", "http"), (":authority", "http://x:1")]
    return [*pseudo, (":path", path), ("content-type", "application/grpc")]


def test_MalformedHeads_AreRefused_AndHarmNoOtherStream(store):
    client = RawGrpc(connect(store))
    client.begin("/etcdserverpb.Watch/Watch", message(b"\x0a\x05" + PUT_KEY), flags=0)
    client.wait_for(DATA, 1)
    good, body = call_head(PUT), (DATA, END_STREAM, message(PUT_KEY))
    for fields, status in [
        *[(good[:i] + good[i + 1:], "400") for i in (0, 1, 3)],
        *[([good[i], *good], "400") for i in range(4)],
        ([], "400"),
        (good[::-1], "400"),
        ([(":status", "200"), *good], "400"),
        (call_head(""), "400"),
        ([*good, ("Upper", "x")], "400"),
        ([*good, ("", "x")], "400"),
        ([*good, ("x", "y\nhasleader:true")], "400"),
        ([*good, ("connection", "close")], "400"),
        ([*good, ("content-length", "-1")], "400"),
        ([*good, ("content-length", "9")], "200"),
        ([*good, ("content-length", "11")], "200"),
        ([(":method", "GET"), *good[1:]], "405"),
        (good[:-1], "415"),
        ([*good[:-1], ("content-type", "application/grpc-web")], "415"),
    ]:
        answer = outcome(client, fields, body)
        assert (answer[":status"], answer["grpc-status"]) == (status, "13"), fields
    assert outcome(client, good, (HEADERS, END_HEADERS, b""))["grpc-status"] == "13"
    assert store.get("key") is None

    assert store.put("key", "first") == 2
    client.wait_for(DATA, 1)
    assert outcome(client, [*good, ("content-length", "10")], body)["grpc-status"] == "0"
    # Data before a head break the framing, so that connection ends.
    client.send(DATA, 0, client.stream + 2, message(PUT_KEY))
    client.wait_for(GOAWAY, 0)
    assert store.get("key") == b""


def test_Gzip_IsAccepted_WithinTheLimitOfAMessage(store):
    client = RawGrpc(connect(store))
    packed = gzip.compress(PUT_KEY + b"\x12\x80\x80\x40" + b"v" * (1 << 20))

    def put(data, encoding="gzip"):
        fields = [*call_head(PUT), ("grpc-encoding", encoding)]
        return outcome(client, fields, (DATA, END_STREAM, message(data, flag=1)))

    for data in (b"", packed[:-1], packed + b"x", packed[:-5] + b"wrong", PUT_KEY):
        assert put(data)["grpc-status"] == "13"
    assert put(gzip.compress(bytes((2 << 20) + 1)))["grpc-status"] == "8"
    refused = put(packed, "snappy")
    assert (refused["grpc-status"], refused["grpc-accept-encoding"]) == ("12", "gzip")
    assert store.get("key") is None
    assert put(packed)["grpc-status"] == "0"
    assert store.get("key") == b"v" * (1 << 20)

    # Each takes a turn of its own, because of an unknown field of 1 MiB. None may be forgotten.
    renewal = message(gzip.compress(b"\x08\x01\x7a\x80\x80\x40" + bytes(1 << 20)), flag=1)
    fields = [*call_head("/etcdserverpb.Lease/LeaseKeepAlive"), ("grpc-encoding", "gzip")]
    assert outcome(client, fields, (DATA, END_STREAM, renewal * 10))["grpc-status"] == "0"


def test_ProbesAndOldPaths_AnswerAsClientsExpect(store):
    client, check = RawGrpc(connect(store)), "/grpc.health.v1.Health/Check"
    for data, status in [(message(b""), 0), (message(PUT_KEY), 5), (message(b"x"), 13), (b"", 13)]:
        assert client.call(check, data)[0] == status
    for service, state in [(b"", b"\x08\x01"), (PUT_KEY, b"\x08\x03")]:
        client.begin("/grpc.health.v1.Health/Watch", message(service))
        client.wait_for(HEADERS, client.stream)
        assert client.reader.read(16)[9:] == message(state)
    for probe in (b"/livez", b"/readyz"):
        answer = exchange(connect(store), VERSION.replace(b"/version", probe))
        assert b" 200 " in answer and answer.endswith(b"\r\n\r\nok\n")
    for prefix in (b"/v3", b"/v3beta", b"/v3alpha"):
        request = VERSION.replace(b"GET /version", b"POST %s/maintenance/status" % prefix)
        assert b'"version":"3.5' in exchange(connect(store), request)


def test_GrpcOverHttp11_IsToldToOfferOnlyH2(store):
    head = f"POST {PUT} HTTP/1.1\r\nContent-Type: application/grpc".encode()
    request = VERSION.replace(b"GET /version HTTP/1.1", head)
    assert b"only h2 in ALPN" in exchange(connect(store), request)


def test_LargeJson_KeepsItsOrder_AndMayBeAbandoned(store):
    values = [b"%d" % i * (300_000 if i % 2 else 1) for i in range(8)]
    lines, _ = open_watch(store, 1, "key")
    for value in values:
        store.put("key", value)
    seen = []
    while len(seen) < len(values):
        seen += [event["kv"]["value"] for event in json.loads(lines.readline())["result"]["events"]]
    assert seen == [b64(value) for value in values]
    lines.close()

    body = b'{"key":"%s"}' % b64("key").encode() + b" " * 100_000
    read = b"POST /v3/kv/range HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n" % len(body) + body
    for _ in range(20):
        with connect(store) as leaving:
            leaving.sendall(read)
    answers = exchange(connect(store), read + read.replace(b"}", b"]") + read + VERSION)
    statuses = [answer[:3] for answer in answers.split(b"HTTP/1.1 ")[1:]]
    assert statuses == [b"200", b"400", b"200", b"200"]
    assert answers.count(b64(values[-1]).encode()) == 2


def test_Gateway_IgnoresUnknownFields(store):
    store.put("k", "v")
    compare = {"new": [{}], "key": b64("k"), "target": "VALUE", "result": 0, "value": b64("v")}
    assert store.call("kv/txn", {"new": {"target": "other"}, "compare": [compare]})["succeeded"]


def test_Gateway_RefusesBadRequestsClearly(store):
    def post(path, body, fields=b""):
        head = b"POST %s HTTP/1.1\r\nHost: x\r\nConnection: close\r\n" % path
        return head + (fields or b"Content-Length: %d\r\n" % len(body)) + b"\r\n" + body

    chunked = b"Transfer-Encoding: chunked\r\n"
    for request, status in [
        (post(b"/v3/kv/put", b'{"key":"YQ=="'), 400),
        (post(b"/v3/kv/put", b'{"key":"YQ=="}{"key":"Yg=="}'), 400),
        (post(b"/v3/kv/put", b"[1]"), 400),
        (post(b"/v3/kv/put", b'{"key":"\xff"}'), 400),
        (post(b"/v3/kv/txn", b'{"compare":[{"key":"YQ==","target":"VALEU"}]}'), 400),
        (post(b"/v3/kv/txn", b'{"new":1,"compare":[{"key":"YQ==","target":"VALEU"}]}'), 400),
        (post(b"/v3/watch", b'{"new":1,"createRequest":{"key":"YQ==","filters":["NO"]}}'), 400),
        (post(b"/v3/kv/txn", b'{"success":[{"request_txn":' * 5000), 400),
        (post(b"/v3/kv/put", bytes(4 << 20)), 413),
        (post(b"/v3/kv/put", b"zz\r\n", chunked), 400),
        (post(b"/v3/kv/put", b"", b"X: " + b"x" * 20_000 + b"\r\n"), 431),
        (post(b"/v3/kv/nothing", b"{}"), 404),
        (post(b"/v3/auth/enable", b"{}"), 501),
        (VERSION.replace(b"/version", b"/v3/kv/range"), 405),
        (b"\x16\x03\x01\x02\x00\x01", 400),
    ]:
        head, body = exchange(connect(store), request).split(b"\r\n\r\n", 1)
        assert int(head.split()[1]) == status and json.loads(body)["error"], request[:80]
    pieces = b'7\r\n{"key":\r\n7\r\n"YQ=="}\r\n0\r\n\r\n'
    two = post(b"/v3/kv/put", pieces, chunked).replace(b"Connection: close\r\n", b"") + VERSION
    answers = exchange(connect(store), two)
    assert answers.count(b"HTTP/1.1 200") == 2 and b'"revision":"2"' in answers


def test_Rate_IsLimitedPerStore_ButNotForWatchesAndHealth(store_cluster, store):
    limited = Store.create(store_cluster, requests_per_s=2)
    client = RawGrpc(connect(limited))
    refusal = (8, "etcdserver: too many requests")
    eventually(lambda: client.call(PUT, message(PUT_KEY)) == refusal, "a refusal")
    open_watch(limited, 1, "key")
    assert b" 200 " in exchange(connect(limited), VERSION.replace(b"/version", b"/health"))
    assert {store.post("kv/range", {"key": b64("a")})[0] for _ in range(10)} == {200}
    eventually(lambda: client.call(PUT, message(PUT_KEY))[0] == 0, "the next call")


def test_PortInUse_IsReported_AndBoundLater(store_cluster):
    port = PORTS.take()
    store = Store(store_cluster, port, port, [1, 2, 3])
    group = {"id": port, "members": store.nodes, "etcd": {"port": port}}
    with socket.create_server((etcd_host(2), port)):
        assert store_cluster[1].ask("POST", "/v1/groups", group).status in (200, 201)
        eventually(lambda: "cannot open the port" in problems(store_cluster[2]), "the problem")
        store.wait([1, 3])
    store.wait()
    eventually(lambda: "cannot open the port" not in problems(store_cluster[2]), "its end")


def test_PortOfANode_IsNeverTakenByAStore(new_cluster):
    cluster = stores.start_with_stores(new_cluster(), 1)
    node, store = cluster[1], Store.create(cluster)
    for port in (node.api_port, node.raft_port):
        group = {"id": 7, "members": [1], "etcd": {"port": port}}
        created = node.ask("POST", "/v1/groups", group)
        changed = node.ask("PATCH", f"/v1/groups/{store.group}", {"etcd": {"port": port}})
        for answer in (created, changed):
            assert answer.status == 409 and "port of node 1" in answer.json()["detail"]
    node.stop()
    api_port, node.api_port = node.api_port, store.port
    node.start().wait_ready()
    eventually(lambda: "the node's -raft or -api port" in problems(node), "the problem")
    assert node.ask("PATCH", f"/v1/groups/{store.group}", {"etcd": {"progress_s": 5}}).status == 200
    node.stop()
    node.api_port = api_port
    node.start().wait_ready()
    store.wait()


def test_GreedyTenant_MeetsItsLimits_AndItsNeighbourGoesOn(new_cluster):
    cluster = new_cluster(flags=["-memory_mb=512"])
    stores.start_with_stores(cluster, 1)
    node, greedy, neighbour = cluster[1], Store.create(cluster), Store.create(cluster)
    limit = node.metric("multiraft_etcd_port_memory_limit_bytes")

    client = RawGrpc(connect(greedy))
    for _ in range(4000):
        client.begin(PUT, message(bytes(10_000))[:-1], flags=0)
        while client.window < 20_000:
            client.receive()
    status, text = client.call(PUT, message(bytes(16_000)))
    assert status == 14 and "memory" in text
    assert limit / 3 < node.metric("multiraft_etcd_port_memory_bytes") <= limit / 2
    neighbour.put("key", "value")
    client.connection.shutdown(socket.SHUT_RDWR)
    eventually(lambda: node.metric("multiraft_etcd_port_memory_bytes") == 0, "the memory is free")

    # Silent connections give way to others; those that are served do not.
    silent = [connect(greedy) for _ in range(500)]
    assert greedy.put("key", "value") == 2
    assert node.metric("multiraft_etcd_connections_refused_total") > 0
    for connection in silent:
        connection.close()
    served = []

    def is_refused():
        served.append(connect(greedy))
        try:
            served[-1].sendall(b"GET /version HTTP/1.1\r\nHost: x\r\n\r\n")
            return not served[-1].recv(1000)
        except ConnectionError:
            return True

    assert any(is_refused() for _ in range(500)) and len(served) > 400
    eventually(lambda: "store_connections_refused" in problems(node), "health reports it")
    assert f"refused connections in the last minute: {greedy.group}" in problems(node)
    neighbour.put("key", "value")
    for connection in served:
        connection.close()
    greedy.wait()


@pytest.mark.long
def test_Relay_LeavesAFrozenMember_AndEndsWhenTheReplicaComes(new_cluster):
    cluster = stores.start_with_stores(new_cluster(), 4)
    store = Store.create(cluster, [1, 2, 3]).wait([4])
    assert store.etcdctl("put", "key", "x" * 100_000, nodes=[4]) == "OK\n"
    assert exchange(connect(store, 4), mark(store.group) + VERSION) == b""
    assert b" 200 " in exchange(connect(store, 1), mark(store.group) + VERSION)
    assert b" 400 " in exchange(connect(store, 1), mark(store.group + 1) + VERSION)

    lines, member = open_watch(store, 4, "key")
    cluster[member].signal(signal.SIGSTOP)
    assert has_ended(lines)
    store.put("key", "while frozen", 4)
    cluster[member].signal(signal.SIGCONT)

    store.wait()
    lines, member = open_watch(store, 4, "key")
    assert cluster[1].ask("PUT", f"/v1/groups/{store.group}/members", [1, 2, 3, 4]).status == 200
    assert has_ended(lines)
    lines, member = open_watch(store.wait([4]), 4, "key")
    assert member == 4
    assert cluster[1].ask("PUT", f"/v1/groups/{store.group}/members", [1, 2, 3]).status == 200
    assert has_ended(lines)
    assert store.wait([4]).get("key", 4) == b"while frozen"


@pytest.fixture(scope="module")
def secure_cluster(new_shared_cluster):
    return stores.start_with_stores(new_shared_cluster(flags=STEADY, security="strict"), 2)


def connect_tls(store, node_id, tenant, protocols=()):
    context = ssl.create_default_context(cafile=store.cluster.security.ca_file)
    if tenant:
        context.load_cert_chain(tenant.certificate, tenant.key)
    if protocols:
        context.set_alpn_protocols(protocols)
    return context.wrap_socket(connect(store, node_id), server_hostname=etcd_host(node_id))


def test_Tls_AdmitsOnlyTheTenant_OnAMemberAndThroughTheRelay(secure_cluster, tmp_path):
    tenant, other = Tenant(tmp_path / "tenant"), Tenant(tmp_path / "other")
    store = Store.create(secure_cluster, [1], tenant).wait([2])
    Store.create(secure_cluster, [1], other)
    for node_id in (1, 2):
        assert store.etcdctl("put", "key", "value", nodes=[node_id]) == "OK\n"
        for offered, chosen in [(["h2"], "h2"), (["h2", "http/1.1"], "http/1.1")]:
            with connect_tls(store, node_id, tenant, offered) as connection:
                assert connection.selected_alpn_protocol() == chosen
        for start in (b"", mark(store.group)):
            for stranger in (None, other):
                assert exchange(connect_tls(store, node_id, stranger), start + VERSION) == b""
            plain = exchange(connect(store, node_id), start + VERSION)
            assert b" 401 " in plain and b"client_ca" in plain
        assert RawGrpc(connect(store, node_id)).call(PUT, message(PUT_KEY))[0] == 16
    secure_cluster[1].wait_logged("the store's client_ca does not cover it")

    watches = [open_watch(store, node_id, "key")[0] for node_id in (1, 2)]
    change = {"etcd": {"client_ca": other.authority.read_text()}}
    assert secure_cluster[1].ask("PATCH", f"/v1/groups/{store.group}", change).status == 200
    assert all(has_ended(lines) for lines in watches)
    store.tenant = other
    store.wait([1, 2])
    for node_id in (1, 2):
        assert exchange(connect_tls(store, node_id, tenant), VERSION) == b""
        assert store.get("key", node_id) == b"value"


@pytest.mark.long
def test_PermissiveNode_CountsPlaintextCalls_UntilTheStoreHasACa(new_cluster, tmp_path):
    cluster = stores.start_with_stores(new_cluster(flags=STEADY, security="permissive"), 2)
    plain, tenant = Store.create(cluster, [1]).wait([2]), Tenant(tmp_path / "tenant")

    def counted(call, *arguments, **options):
        before = cluster[1].metric("multiraft_insecure_requests_total")
        call(*arguments, **options)
        return cluster[1].metric("multiraft_insecure_requests_total") - before

    for node_id in (1, 2):  # Node 2 relays its calls to the member.
        assert counted(plain.etcdctl, "put", "key", "value", nodes=[node_id]) > 0
        assert counted(plain.get, "key", node_id) > 0
    change = {"etcd": {"client_ca": tenant.authority.read_text()}}
    assert cluster[1].ask("PATCH", f"/v1/groups/{plain.group}", change).status == 200
    secure = Store(cluster, plain.group, plain.port, [1, 2], tenant).wait()
    for node_id in (1, 2):
        assert plain.post("kv/range", {"key": b64("key")}, node_id)[0] == 401
        assert counted(secure.etcdctl, "get", "key", nodes=[node_id]) == 0


def test_StoreThatDoesNotFitTheSecurityOfItsNode_AdmitsNobody(new_cluster, tmp_path):
    cluster = stores.start_with_stores(new_cluster(security="permissive"), 1)
    node = cluster[1]
    plain, secure = Store.create(cluster), Store.create(cluster, tenant=Tenant(tmp_path / "a"))

    def expect_refusal(store, why, advice):
        node.start().wait_ready()
        eventually(lambda: why in problems(node), "the problem")
        eventually(lambda: advice in node.request("GET", "/v1/health").body, "the advice")
        answer = exchange(connect(store), mark(store.group) + VERSION)
        assert b" 401 " in answer and why.encode() in answer

    node.stop()
    node.secure(cluster.security, "strict")
    expect_refusal(plain, "needs the setting client_ca", b"--client-ca")
    secure.wait()
    node.stop()
    node.security = None
    del http_client.SECURE_PORTS[node.api_port]
    expect_refusal(secure, "has no -security_dir", b"docs/security.md")
    plain.wait()
