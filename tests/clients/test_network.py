"""Host names, name servers and slow links. Everything here runs in namespaces of its own."""

import json
import os
import pathlib
import socket
import subprocess

import own_network
import pytest
from driver import REPLY_DEADLINE_S, Driver, at_once, environment_with, outcome
from fault_proxy import Fault
from harness import BIN, PORTS, STEADY, Cluster, eventually
from networks import Network


@pytest.fixture(scope="module")
def node(running_drivers):
    # Building a driver may need the machine's network.
    for driver in running_drivers.values():
        driver.open([f"127.0.0.1:{PORTS.take()}"])
        driver.close_clients()
    with own_network.entered() as is_inside:
        if not is_inside:
            pytest.skip("network namespaces need root")
        # With -insecure, programs may reach the node under any name.
        nodes = Cluster(flags=[*STEADY, "-insecure"], light=True)
        try:
            yield nodes.start(1)[1]
        finally:
            nodes.close()


@pytest.fixture(scope="module")
def name_servers(node):
    records = {}
    servers = [own_network.NameServer(address, records) for address in own_network.NAME_SERVERS]
    yield servers
    for server in servers:
        server.close()


@pytest.fixture
def records(name_servers):
    return name_servers[0].records


@pytest.fixture(scope="module")
def drivers(node, running_drivers):
    wrapper = own_network.resolver_wrapper(node.state_dir.parent)
    inside = [Driver(language, wrapper=wrapper) for language in running_drivers]
    yield inside
    at_once(Driver.stop, inside)


@pytest.fixture(autouse=True)
def close_clients(drivers):
    yield
    at_once(Driver.close_clients, drivers)


def name_for(driver, prefix):
    return f"{prefix.decode().strip('/')}.{driver.language.replace('_', '-')}.test"


def test_Name_WithAnAddressThatIsOff_IsUsable(drivers, node, records, new_proxy, prefix):
    def check(case):
        driver, off = case
        name = f"{off}.{name_for(driver, prefix)}"
        records[name] = ["127.0.1.2", "127.0.1.3"]
        records[name].insert(off, "127.0.1.1")
        db = driver.open([f"{name}:{port}"], timeout=2)
        # Each call is too short for a connection attempt to the dead address to fail.
        eventually(lambda: outcome(db.begin("get", prefix)) == "ok", f"{name} is reached")

    port = PORTS.take()
    proxies = [new_proxy(node, host, port) for host in ("127.0.1.2", "127.0.1.3")]
    with own_network.switched_off("127.0.1.1", port):
        at_once(check, [(driver, off) for driver in drivers for off in range(3)])
    hosts = {request.header("Host") for proxy in proxies for request in proxy.plan.requests}
    assert all(host.endswith(f".test:{port}") for host in hosts), hosts


def test_Addresses_OfOneName_FailSeparately(drivers, node, records, new_proxy, prefix):
    def check(driver):
        name, port = name_for(driver, prefix), ports[driver]
        records[name] = ["127.0.1.1", "127.0.1.2"]
        proxies = [new_proxy(node, host, port) for host in records[name]]
        db = driver.open([f"{name}:{port}"])
        db.get(prefix)
        used = max(proxies, key=lambda proxy: len(proxy.plan.key_requests()))
        used.plan.requests.clear()
        used.plan.choose = lambda request: Fault.SILENCE
        db.count_to(db.own(prefix), 10)
        assert len(used.plan.key_requests()) <= 3, driver.language

    ports = {driver: PORTS.take() for driver in drivers}
    at_once(check, drivers)


def test_Name_ThatTheNodeRefuses_IsExplained(drivers, records, new_cluster, prefix):
    def check(driver):
        db = driver.open([f"refused.test:{confined.api_port}"], timeout=1)
        message = db.failure("get", prefix).message
        assert "-allowed_hosts" in message and "running" not in message, (driver.language, message)

    confined = new_cluster(flags=STEADY).start(1)[1]
    records["refused.test"] = ["127.0.0.1"]
    at_once(check, drivers)


def test_Node_ThatServesOnlyItsMachine_IsExplained(drivers, new_cluster, prefix):
    def check(driver):
        error = driver.open([f"{far.address}:{far.api_port}"], timeout=5).failure("get", prefix)
        assert (error.kind, error.code) == ("Forbidden", "local_only"), error
        assert "-insecure" in error.message, error

    with Network(1) as network:
        far = new_cluster(network=network).add(1)
        far.env = {"MULTIRAFT_INSECURE": "false"}
        far.start().wait_ready()
        at_once(check, drivers)


def test_Multiraftctl_PassesOverAFrozenAddress_AndVerifiesTheName(node, records, new_cluster):
    """The C library puts 127.0.0.1 first. The certificate lacks the other address."""
    nodes = new_cluster(flags=[*STEADY, "-tls_names=db.test"], security="strict")
    secure = nodes.start(1)[1]
    records["db.test"] = records["other.test"] = ["127.0.0.1", "127.0.1.2"]
    wrapper = own_network.resolver_wrapper(nodes.folder)
    port = PORTS.take()

    def ctl(name, *words):
        settings = {"ENDPOINTS": f"{name}:{port}", "SECURITY_DIR": str(nodes.security.path)}
        return subprocess.run(
            [*wrapper, BIN / "multiraftctl", *words], env=environment_with(settings),
            capture_output=True, text=True, timeout=REPLY_DEADLINE_S)

    # Like a frozen node, the first listener lets its kernel accept the connections.
    with (socket.create_server(("127.0.0.1", port)) as frozen,
          own_network.relayed("127.0.1.2", port, secure.api_port)):
        commands = ["put k v", "user set ada reader:*", "lock l -- true"]
        for done in at_once(lambda command: ctl("db.test", *command.split()), commands):
            assert done.returncode == 0, done
        frozen.setblocking(False)
        frozen.accept()[0].close()
        frozen.close()
        assert ctl("db.test", "get", "k").stdout.strip() == "v"
        refused = ctl("other.test", "get", "k")
        assert refused.returncode != 0 and "certificate" in refused.stderr, refused


# redis/go-redis#1127
def test_Name_WhoseAddressHasChanged_IsResolvedAgain(drivers, node, records, new_proxy, prefix):
    port = PORTS.take()
    old, _ = (new_proxy(node, host, port) for host in ("127.0.1.1", "127.0.1.2"))
    name = name_for(drivers[0], prefix)
    records[name] = ["127.0.1.1"]
    clients = [driver.open([f"{name}:{port}"], timeout=30) for driver in drivers]
    at_once(lambda db: db.get(prefix), clients)
    records[name] = ["127.0.1.2"]
    old.plan.choose = lambda request: Fault.SILENCE
    at_once(lambda db: db.count_to(db.own(prefix), 3), clients)


def test_SlowLookup_OutlivesTheCall_AndIsKept(drivers, node, name_servers, records, new_proxy,
                                              prefix):
    def check(driver):
        name, proxy = name_for(driver, prefix), new_proxy(node)
        records[name] = ["127.0.0.1"]
        first.ignored.add(name)
        db = driver.open([f"{name}:{proxy.port}"], timeout=1)

        def is_served():
            replies = [db.begin("get", prefix) for _ in range(5)]
            return {outcome(reply) for reply in replies} == {"ok"}

        eventually(is_served, f"{driver.language} connects although each call ends earlier")
        assert second.queries.count(name) <= 2, driver.language
        # New connections use the last result, even if no name server responds any more.
        second.ignored.add(name)
        proxy.break_connections()
        eventually(is_served, f"{driver.language} reconnects")

    first, second = name_servers
    at_once(check, drivers)


def test_Lock_OfAHolderWithoutNameServers_IsLostBeforeItExpires(drivers, node, name_servers,
                                                                records, new_proxy, prefix):
    def check(driver):
        name, proxy = name_for(driver, prefix), new_proxy(node)
        records[name] = ["127.0.0.1"]
        lock = driver.open([f"{name}:{proxy.port}"]).handle()
        lock.lock(lock.own(prefix), ttl=3)
        for server in name_servers:
            server.ignored.add(name)
        proxy.close()
        path = "/v1/kv/" + lock.own(prefix).decode()
        eventually(lambda: node.ask("GET", path).status == 404, "the lock expires")
        assert lock.lost(), driver.language

    at_once(check, drivers)


# redis/node-redis#2269
def test_Ipv6Addresses_Work_Given_Resolved_AndLearned(drivers, node, records, new_proxy, prefix):
    def add_node(document):
        other = {"id": 2, "self": False, "api_address": proxy.address}
        document["nodes"].append(document["nodes"][0] | other)

    def advertise(response):
        return response.with_nodes(add_node)

    def check(driver):
        assert driver.open([proxy.address]).get(prefix) is None
        assert driver.open([f"both.test:{proxy.port}"]).get(prefix) is None
        entrance = new_proxy(node, is_advertised=True, edit_response=advertise)
        db = driver.open([entrance.address])
        entrance.wait_for_discovery(lambda: db.get(prefix))
        entrance.plan.choose = lambda request: Fault.DROP_REQUEST
        assert db.get(prefix) is None

    if not pathlib.Path("/proc/net/if_inet6").exists():
        pytest.skip("the kernel has no IPv6")
    proxy = new_proxy(node, "::1", is_advertised=True, edit_response=advertise)
    records["both.test"] = ["127.0.0.1", "::1"]
    at_once(check, drivers)


@pytest.fixture
def slow_link(node):
    """Limits the loopback interface, and returns a function that counts its bytes."""

    def run(command):
        return subprocess.run(command.split(), check=True, stdout=subprocess.PIPE).stdout

    run("ip link set lo mtu 1500")
    run("tc qdisc add dev lo root tbf rate 20mbit burst 32kb latency 100ms")
    yield lambda: json.loads(run("tc -json -statistics qdisc show dev lo"))[0]["bytes"]
    run("tc qdisc del dev lo root")
    run("ip link set lo mtu 65536")


@pytest.mark.long
def test_Uploads_OnASlowSharedLink_AreSentOnce(drivers, node, slow_link, prefix):
    """They need about ten seconds together, so none is done before an attempt would be hedged."""
    value, count = os.urandom(300_000), 80 // len(drivers)
    clients = [driver.open([f"127.0.0.1:{node.api_port}"]) for driver in drivers]
    replies = [
        db.begin("put", db.own(prefix) + b"/%d" % n, value) for n in range(count) for db in clients
    ]
    assert {outcome(reply) for reply in replies} == {"ok"}
    assert slow_link() < 1.5 * len(replies) * len(value)
