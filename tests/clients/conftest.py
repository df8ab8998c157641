"""Fixtures: a driver for each language, and clusters behind fault proxies."""

import itertools

import pytest

pytest.register_assert_rewrite("harness", "driver", "proxied_cluster", "zones")

from driver import Driver, at_once, languages  # noqa: E402
from fault_proxy import FaultProxy, Plan  # noqa: E402
from harness import PORTS, STEADY, Cluster  # noqa: E402
from proxied_cluster import ProxiedCluster  # noqa: E402

PREFIX_NUMBERS = itertools.count()

# These unit tests need no server. `scripts/check_clients units` runs them by naming the files.
collect_ignore = [
    f"test_python_{name}.py"
    for name in ("surroundings", "feeds", "contention", "policy", "responses", "tuples")
]


def cluster_factory(request):
    failed_before = request.session.testsfailed
    clusters = []

    def make(**options):
        clusters.append(Cluster(**{"light": True, **options}))
        return clusters[-1]

    yield make
    for cluster in clusters:
        cluster.close(failed=request.session.testsfailed > failed_before)


@pytest.fixture
def new_cluster(request):
    yield from cluster_factory(request)


@pytest.fixture(scope="session")
def new_shared_cluster(request):
    yield from cluster_factory(request)


@pytest.fixture(scope="session")
def shared_cluster(new_shared_cluster):
    made = ProxiedCluster(new_shared_cluster(flags=STEADY))
    made.ask("PUT", "/v1/placement", {"paused": True})
    made.ask("POST", "/v1/groups", {"id": 7, "members": [3]})
    made.nodes.wait_serving(7, [3])
    yield made
    made.close()


@pytest.fixture
def cluster(shared_cluster):
    """Its nodes do not fail. Only the last one has group 7."""
    shared_cluster.heal()
    yield shared_cluster
    shared_cluster.heal()


@pytest.fixture(scope="session")
def secure_node(new_shared_cluster):
    return new_shared_cluster(security="strict").start(1)[1]


@pytest.fixture(scope="session")
def stranger(new_shared_cluster):
    """The only node of another cluster."""
    return new_shared_cluster(flags=STEADY).start(1)[1]


@pytest.fixture
def new_proxy(drivers):
    """Makes further proxies. By default, their clients cannot learn a way around them."""
    proxies = []

    def make(node, host="127.0.0.1", port=None, **plan):
        plan = Plan(**{"hides_nodes": not plan.get("is_advertised"), **plan})
        proxies.append(FaultProxy(port or PORTS.take(), node.api_port, plan, host))
        return proxies[-1]

    yield make
    at_once(Driver.close_clients, drivers)
    for proxy in proxies:
        proxy.close()


@pytest.fixture
def zones(cluster, new_proxy):
    """Makes a proxy for each behaviour, in front of the nodes in turn."""
    return lambda *behaviours: [
        new_proxy(cluster.nodes[1 + i % 3], choose=choose) for i, choose in enumerate(behaviours)]


@pytest.fixture
def prefix():
    """No other test has keys with this prefix."""
    return b"test-%d/" % next(PREFIX_NUMBERS)


@pytest.fixture(scope="session")
def running_drivers():
    running = {language: Driver(language) for language in languages()}
    yield running
    for each in running.values():
        each.stop()


@pytest.fixture
def drivers(running_drivers):
    """For scenarios that run all clients at once."""
    yield list(running_drivers.values())
    at_once(Driver.close_clients, running_drivers.values())


@pytest.fixture(params=languages())
def driver(request, running_drivers, drivers):
    return running_drivers[request.param]


@pytest.fixture
def db(driver, cluster):
    return driver.open(cluster.endpoints)
