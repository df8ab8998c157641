"""A node that needs no credentials serves only its own machine, unless it has -insecure. Each
machine is a network namespace, and the test itself is one more machine on their bridge."""

import contextlib
import http.client
import socket
import subprocess

import pytest

import http_client
from harness import BIN, PORTS, eventually, launch, run_to_exit
from networks import Network
from stores import Store, b64, start_with_stores

LOCAL_ONLY = {"MULTIRAFT_INSECURE": "false"}  # The harness sets it for nodes in namespaces.
REASON = "serves only its own machine"
BROWSER = {"Accept-Language": "en"}


@pytest.fixture(scope="module")
def net():
    with Network(2) as network:
        yield network


def start_local_only(node):
    node.env = LOCAL_ONLY
    return node.start().wait_ready()  # The probes are served to everybody.


def ctl(endpoint, *words, namespace=None):
    enter = ["ip", "netns", "exec", namespace] if namespace else []
    command = [*enter, BIN / "multiraftctl", "--endpoints", endpoint, *words]
    return subprocess.run(command, capture_output=True, text=True, timeout=60)


def test_OtherMachine_IsToldWhy_OnEveryPort(net, new_cluster):
    cluster = new_cluster(network=net)
    node = start_local_only(cluster.add(1, flags=[f"-etcd={net.address(1)}"]))
    api, port = f"{node.address}:{node.api_port}", PORTS.take()
    for words in ("put k secret", f"group create 7 1 --etcd-port {port}"):
        done = ctl(api, *words.split(), namespace=node.namespace)
        assert done.returncode == 0, done

    for path in ("/v1/kv/k", "/1/k", "/metrics", "/console/", "/v1/health", "/readyz?verbose"):
        answer = node.request("GET", path)
        assert (answer.status, answer.json()["code"]) == (403, "local_only"), path
    forged = {"Host": "localhost", "X-Forwarded-For": "127.0.0.1"}
    assert node.request("PUT", "/v1/kv/k", b"other", forged).status == 403
    done = ctl(api, "get", "k")
    assert done.returncode != 0 and REASON in done.stderr and "-insecure" in done.stderr, done
    assert ctl(api, "get", "k", namespace=node.namespace).stdout.strip() == "secret"

    def read_store():
        connection = http.client.HTTPConnection(node.address, port, timeout=10)
        with contextlib.closing(connection) as store:
            with contextlib.suppress(ConnectionRefusedError):
                return http_client.exchange(store, "POST", "/v3/kv/range", {"key": b64("k")})
        return None

    answer = eventually(read_store, "the store's port opens")
    assert answer.status == 401 and REASON in answer.json()["message"]
    with socket.create_connection((node.address, port), timeout=10) as grpc:
        first_call = bytes([0, 0, 0, 1, 4, 0, 0, 0, 1])  # An empty HEADERS frame.
        grpc.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + first_call)
        assert REASON.encode() in grpc.makefile("rb").read()

    done = ctl(api, "health", "--exit-when-healthy")
    assert done.returncode == 7 and done.stderr.count("local_only") == 1, done

    joiner = cluster.add(2, join=node).start()
    assert joiner.wait_exit() == 4
    assert REASON in joiner.tail()
    node.wait_logged("connection refused")
    lines = [line for line in node.tail(1000).splitlines() if "another machine refused" in line]
    assert all(f"{net.subnet}.254:" in line and "-insecure" in line for line in lines), lines
    assert {"group=7" in line for line in lines} == {True, False}, lines


def test_RefusedClients_DoNotFillTheLog(net, new_cluster):
    node = start_local_only(new_cluster(network=net).add(1, flags=["-workers=1"]))
    for _ in range(50):
        assert node.request("GET", "/v1/cluster").status == 403
    assert node.stop() == 0
    assert 1 <= node.log_path.read_text().count("another machine refused") <= 5


@pytest.mark.parametrize("host", ["", "127.0.0.1"])
@pytest.mark.parametrize("local", [1, 2], ids=["first", "joining"])
def test_Join_AcrossMachines_NeedsAdvertisedHosts(net, new_cluster, local, host):
    cluster = new_cluster(network=net)
    first = cluster.add(1)
    joiner = cluster.add(2, join=first)
    wrong = cluster[local]
    wrong.host = ""
    wrong.flags.append(f"-advertise_raft={host}:{wrong.raft_port}")
    first.start().wait_ready()
    assert joiner.start().wait_exit() == 4
    for text in (f"node {local} advertises", "-advertise_raft", "-advertise_api"):
        assert text in joiner.tail()
    assert first.ask("GET", "/v1/nodes/2").status == 404

    wrong.kill()
    wrong.flags[-1] = f"-advertise_raft={wrong.address}:{wrong.raft_port}"
    for node in cluster:
        if not node.is_alive():
            node.start()
        node.wait_ready()
    cluster.wait_pair(1)


def test_PermissiveNode_IsNoMoreOpenThanBefore(net, new_cluster):
    node = start_local_only(new_cluster(network=net, security="permissive").add(1))
    assert node.request("GET", "/v1/cluster").json()["code"] == "local_only"


def test_ClusterOnTwoMachines_LearnsOfTheFlag_BeforeAnythingChanges(net, new_cluster):
    cluster = new_cluster(network=net).start(2)
    first = cluster[1]  # It has no -join, so only its state directory names the other machine.
    assert first.ask("PUT", "/v1/kv/k", b"v").status == 204
    check = subprocess.run([*first.command(), "-check_config"], capture_output=True, text=True)
    assert check.returncode == 2 and "node 2 of its cluster" in check.stderr, check

    def files():
        return {path: path.stat().st_mtime_ns for path in first.state_dir.rglob("*")}

    assert first.stop() == 0
    before = files()
    first.env = LOCAL_ONLY
    assert first.start().wait_exit() == 2
    assert "MULTIRAFT_INSECURE=true" in first.tail()
    assert files() == before
    first.start(["-insecure"]).wait_ready()
    assert first.ask("GET", "/v1/kv/k").body == b"v"


@pytest.mark.smoke
@pytest.mark.parametrize(
    "flags",
    [
        ["-join=localhost:1,192.0.2.1:8080"],
        ["-advertise_raft=192.0.2.1:8080"],
        ["-advertise_api=[2001:db8::1]:9090"],
        ["-etcd=0.0.0.0", "-advertise_etcd=192.0.2.1"],
    ],
)
def test_Flags_ThatNameAnotherMachine_NeedInsecure(tmp_path, flags):
    command = [f"-state_dir={tmp_path / 'state'}", "-id=1", "-check_config", *flags]
    status, said = run_to_exit(command)
    assert status == 2 and flags[-1].split("=")[0] in said and "-insecure" in said, said
    status, said = run_to_exit(command, env={"MULTIRAFT_INSECURE": "true"})
    assert status == 0 and "anybody on the network" in said, said


@pytest.mark.smoke
@pytest.mark.parametrize("flags", [[], ["-insecure"]], ids=["default", "insecure"])
def test_WebPage_UnderAnotherName_IsRefused(new_cluster, flags):
    cluster = start_with_stores(new_cluster(flags=flags), 1)
    store = Store.create(cluster)
    own = ["localhost:8443", "app.localhost", "[::1]:1", "10.0.0.1", socket.gethostname()]
    as_program = 200 if flags else 421
    cases = [
        *[({"Host": host, **BROWSER}, 200) for host in own],
        ({"Host": "page.example", **BROWSER}, 421),
        ({"Host": "page.example", "Accept-Language": ""}, 421),
        ({"Host": "localhost.page.example", **BROWSER}, 421),
        ({"Host": "page", **BROWSER}, 421),
        ({"Host": "service"}, 200),
        ({"Host": "service.example"}, as_program),
        # This is what the fetch() of Node.js sends.
        ({"Host": "service.example", "Accept-Language": "*", "Sec-Fetch-Mode": "cors"}, as_program),
    ]
    for headers, status in cases:
        assert cluster[1].request("GET", "/v1/cluster", headers=headers).status == status, headers
        with contextlib.closing(store.connect(1)) as connection:
            read = {"key": b64("k")}
            answer = http_client.exchange(connection, "POST", "/v3/kv/range", read, headers)
        assert answer.status == status, headers
    form = {"Origin": "http://page.example", "Content-Type": "text/plain"}
    assert cluster[1].request("POST", "/1", {"Key": "k", "Value": "v"}, form).status == 403


@pytest.mark.smoke
@pytest.mark.parametrize("flags", [[], ["-insecure"]], ids=["default", "insecure"])
def test_LocalProxy_MakesNoRemoteClientLocal(new_cluster, flags):
    cluster = start_with_stores(new_cluster(flags=flags), 1)
    node, store = cluster[1], Store.create(cluster)
    for headers, is_remote in [
        ({"X-Forwarded-For": "127.0.0.1, ::1", "Forwarded": 'for="[::1]:80"'}, False),
        ({"X-Forwarded-For": "127.0.0.1, 192.0.2.1"}, True),
        ({"X-Real-IP": "2001:db8::1"}, True),
        ({"Forwarded": "proto=https;for=unknown"}, True),
    ]:
        answer = node.request("GET", "/v1/cluster", headers=headers)
        with contextlib.closing(store.connect(1)) as connection:
            read = http_client.exchange(
                connection, "POST", "/v3/kv/range", {"key": "aw=="}, headers)
        expected = (403, 401) if is_remote and not flags else (200, 200)
        assert (answer.status, read.status) == expected, headers
        assert node.request("GET", "/livez", headers=headers).status == 200


def test_FullNameOfTheMachine_IsKnown(net, new_cluster, tmp_path):
    node = new_cluster().add(1)
    (tmp_path / "hosts").write_text(f"127.0.0.1 own.corp.example {socket.gethostname()}\n")
    with_hosts = ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc/hosts && exec "$@"']
    node.process = launch([*with_hosts, tmp_path / "hosts", *node.command()], node.log_path)
    node.wait_ready()
    for name, status in (("own.corp.example:9090", 200), ("other.corp.example:9090", 421)):
        assert node.request("GET", "/v1/cluster", headers={"Host": name}).status == status, name
