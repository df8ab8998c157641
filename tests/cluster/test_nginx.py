"""multiraftctl behind the real nginx, with the configuration of the manual and with a naive one."""

import contextlib
import http.client
import json
import os
import shutil
import socket
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from harness import BIN, PORTS, STEADY, eventually
from nginx import BLOCK, MISSING, NGINX, SECURE_LINES, only_way_to, running, with_servers
from tcp_proxy import TcpProxy

pytestmark = pytest.mark.skipif(not NGINX, reason=MISSING)

# Without the hash, the order and the weights of the servers decide where a request goes.
IN_TURNS = BLOCK.replace("hash $connection consistent;", "")
KEYS = ["plain/key", "/services/mail", "cache/https://shop.example/", "a/../b", "..", ".", "a//b",
        "a%2Fb", "a b+c?d#e;f", "a\\b", "a\nb", "Århus", os.fsdecode(b"\xff" * 4096)]


class Proxy:
    def __init__(self, *options):
        self.words = [BIN / "multiraftctl", *options]

    def run(self, *words, status=0, data=b""):
        done = subprocess.run([*self.words, *words], input=data, capture_output=True, timeout=60)
        assert done.returncode == status, done.stderr
        return done.stdout if status == 0 else done.stderr.decode()

    @contextlib.contextmanager
    def start(self, *words):
        with subprocess.Popen([*self.words, *words], text=True, stdout=subprocess.PIPE,
                              stderr=subprocess.PIPE) as process:
            try:
                yield process
            finally:
                process.kill()


@pytest.fixture
def nginx(tmp_path):
    """Starts nginx with these contents of its http block, once per test."""
    with contextlib.ExitStack() as stack:
        yield lambda contents: stack.enter_context(running(tmp_path, contents))


@pytest.fixture
def of_manual(nginx, tmp_path):
    """Starts the nginx of the manual in front of these addresses."""

    def start(*addresses, block=BLOCK, options=()):
        port = PORTS.take()
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt",
                        "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=kv.example.com",
                        "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", tmp_path / "kv.key",
                        "-out", tmp_path / "kv.crt"], check=True, capture_output=True)
        block = with_servers(block, addresses).replace("listen 443", f"listen 127.0.0.1:{port}")
        nginx(block.replace("/etc/nginx", str(tmp_path)))
        return Proxy("--endpoints", f"https://127.0.0.1:{port}", "--cacert", tmp_path / "kv.crt",
                     *options)

    return start


@pytest.fixture
def naive(nginx):
    """Starts an nginx that normalizes paths and has the default limits."""

    def start(node, more=""):
        port = PORTS.take()
        nginx(f"server {{ listen 127.0.0.1:{port};"
              f"location / {{ proxy_pass {node.url}/; }} {more} }}")
        return Proxy("--endpoints", f"127.0.0.1:{port}")

    return start


def address_of(node):
    return f"127.0.0.1:{node.api_port}"


@pytest.mark.long("manual-group", "naive-*")
@pytest.mark.parametrize("group", [(), ("-g", "1")], ids=["sharded", "group"])
@pytest.mark.parametrize("setup", ["manual", "naive"])
def test_Key_IsNotChangedOnItsWay(cluster, of_manual, naive, setup, group):
    proxy = of_manual(*map(address_of, cluster)) if setup == "manual" else naive(cluster[1])
    direct = Proxy("--endpoints", cluster[1].url, *group)
    direct.run("del", "--prefix", "", "--yes")
    for key in KEYS:
        proxy.run(*group, "put", key, "v")
        assert direct.run("scan", "--count") == b"1\n"
        assert direct.run("scan", "--count", key) == b"1\n", key
        assert proxy.run(*group, "get", key) == direct.run("get", key) == b"v"
        assert proxy.run(*group, "scan", key) == direct.run("scan")
        proxy.run(*group, "del", key)
        assert direct.run("scan", "--count") == b"0\n"
        proxy.run(*group, "lock", key, "--", *direct.words, "get", key)


def test_Manual_PassesTheLargestValuesAndKeys(cluster, of_manual):
    proxy = of_manual(*map(address_of, cluster))
    value = b"\xff" * (8 << 20)
    proxy.run("put", "large", "-", data=value)
    export = proxy.run("export", "large")
    proxy.run("del", "large")
    proxy.run("import", "-", data=export)
    assert proxy.run("get", "large") == value
    assert proxy.run("scan", "--start", "y" * 4096, "--end", "z" * 4096) == b""


@pytest.mark.parametrize("key", ["resent", "/resent"], ids=["in the path", "in the query"])
def test_Manual_NeverResendsAWrite_ButResendsARead(cluster, of_manual, key):
    """The first server breaks each connection once it has the request."""
    with TcpProxy(cluster[1].api_port, lambda: lambda _: False) as broken:
        proxy = of_manual(f"{broken.address} max_fails=0 weight=100", address_of(cluster[1]),
                          block=IN_TURNS)
        # A write with a list of ETags has no idempotency key, so multiraftctl cannot retry it.
        said = proxy.run("put", key, "v", "--if-match", '"1","2"', status=6)
        assert "HTTP status 502" in said and "may have been applied" in said
        assert "no_such_key" in proxy.run("get", key, status=3)


def test_Manual_GivesUpOnKeysEarly_ButWaitsForLongRequests(cluster, tmp_path):
    def delay(_):
        held.append(True)
        return released.wait(60)

    def status_of(request):
        connection = http.client.HTTPConnection(address, timeout=60)
        with contextlib.closing(connection):
            connection.request(*request.split())
            return connection.getresponse().status

    expected = {
        "GET /livez": 504,
        "GET /v1/kv/slow": 504,
        "PUT /v1/groups/1/kv/slow": 504,
        "GET /v1/watch": 200,
        "GET /v1/groups/1/backup": 200,
        "GET /v1/kv?count_only=true": 200,
        "DELETE /v1/kv?prefix=slow": 204,
        "DELETE /v1/nodes/1/drain": 200,
    }
    held, released = [], threading.Event()
    block = BLOCK.replace("proxy_read_timeout 15s", "proxy_read_timeout 200ms")
    with TcpProxy(cluster[1].api_port, lambda: delay) as slow, \
            only_way_to([slow.address], block, tmp_path) as address, ThreadPoolExecutor(8) as pool:
        # The long requests start first, so they have waited longer than those that time out.
        long = {each: pool.submit(status_of, each) for each in expected if expected[each] != 504}
        eventually(lambda: len(held) >= len(long), "the long requests are waiting")
        statuses = {each: status_of(each) for each in expected if each not in long}
        released.set()
        assert statuses | {each: long[each].result() for each in long} == expected


def test_Manual_OutlastsAFrozenAndADeadNode(cluster, of_manual):
    with socket.create_server(("127.0.0.1", 0)) as frozen:
        proxy = of_manual(f"127.0.0.1:{frozen.getsockname()[1]}",
                          f"127.0.0.1:{PORTS.take()} max_fails=0", address_of(cluster[1]),
                          block=IN_TURNS)
        proxy.run("put", "outlasts", "v")
        assert proxy.run("get", "outlasts") == b"v"


def test_WrongSchemeOrCa_GetsAHint(cluster, of_manual):
    endpoint = of_manual(address_of(cluster[1])).words[2]
    assert "--cacert FILE" in Proxy("--endpoints", endpoint).run("get", "k", status=5)
    plain = Proxy("--endpoints", endpoint.removeprefix("https://"))
    assert endpoint in plain.run("get", "k", status=2)


def test_GroupOfOtherNodes_IsReachedThroughTheProxy(cluster, of_manual, tmp_path):
    """The redirects of node 1 name plain HTTP, which a client of the proxy must not follow."""
    assert cluster[1].ask("POST", "/v1/groups", {"id": 54, "members": [2]}).status == 201
    cluster.wait_serving(54, [2])
    proxy = of_manual(address_of(cluster[1]))
    proxy.run("-g", "54", "put", "/a", "1")
    assert proxy.run("-g", "54", "get", "/a") == b"1"
    proxy.run("-g", "54", "import", "-", data=b"key,value\nb,2\n")
    assert len(proxy.run("-g", "54", "export").splitlines()) == 2
    proxy.run("-g", "54", "member", "list")
    proxy.run("-g", "54", "lock", "l", "--", "true")
    with proxy.start("-g", "54", "watch", "b", "--from-index", "1") as watch:
        assert watch.stdout.readline() == "put\tb\t2\n"
    proxy.run("backup", "save", tmp_path / "backup")
    proxy.run("backup", "verify", tmp_path / "backup")


def test_Manual_PassesTokensToASecureCluster(new_cluster, of_manual, tmp_path):
    flags = [*STEADY, "-tls_names=kv.example.com", "-allowed_hosts=kv.example.com"]
    cluster = new_cluster(flags=flags, security="strict").start(1)
    shutil.copy(cluster.security.ca_file, tmp_path / "multiraft-ca.crt")
    block = BLOCK.replace("http://multiraft", "https://multiraft")
    proxy = of_manual(address_of(cluster[1]),
                      block=block.replace("location / {", SECURE_LINES + "location / {"))
    proxy.run("put", "/k", "v", status=7)
    token = ("--token-file", cluster.security.path / "admin.token")
    proxy.run(*token, "put", "/k", "v")
    assert proxy.run(*token, "get", "/k") == b"v"


def test_ErrorOfTheProxy_IsShownAsSuch(cluster, naive):
    proxy = naive(cluster[1], "location /v1/kv/a { return 401; } location /v1/kv/b { return 404; }")
    for words, data, http_status, status in [
        (["put", "k", "-"], b"x" * (2 << 20), 413, 2),
        (["put", "a", "v"], b"", 401, 7),
        (["get", "b"], b"", 404, 1),
    ]:
        said = proxy.run(*words, data=data, status=status)
        assert f"HTTP status {http_status}" in said and "proxy" in said
        assert "may have been applied" not in said


def test_Import_StaysBelowTheDefaultLimitOfNginx(cluster, naive):
    rows = "".join(json.dumps({"key": f"i/{n}", "value": "x" * 2000}) + "\n" for n in range(1500))
    proxy = naive(cluster[1])
    proxy.run("import", "-", data=rows.encode())
    assert proxy.run("scan", "--count", "i/") == b"1500\n"


@pytest.mark.long
def test_WatchAndListener_OutlastThe502OfAnOutage(new_cluster, naive):
    node = new_cluster().start(1)[1]
    proxy = naive(node)
    proxy.run("-g", "1", "put", "w", "before")
    with proxy.start("-g", "1", "watch", "w", "--from-index", "1") as watch, \
            proxy.start("elect", "e", "--listen") as listener:
        assert (watch.stdout.readline(), listener.stdout.readline()) == ("put\tw\tbefore\n", "\n")
        assert node.stop() == 0
        for process in (watch, listener):
            assert "HTTP status 502, which comes from a proxy" in process.stderr.readline()
        node.start().wait_ready()
        node.write(1, "w", "after")
        assert watch.stdout.readline() == "put\tw\tafter\n"
        with proxy.start("elect", "e", "me"):
            assert listener.stdout.readline() == "me\n"
