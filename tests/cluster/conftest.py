"""Fixtures: clusters that end with their test, and logs where a test failed."""

import contextlib
import signal

import pytest

# Their assertions are shown in full, like those of the tests themselves. Before the first import.
pytest.register_assert_rewrite("harness", "load", "contents", "aging", "settings", "stores")

import http_client  # noqa: E402
import isolation  # noqa: E402
import openapi  # noqa: E402
import scratch  # noqa: E402
import settings  # noqa: E402
import stores  # noqa: E402
from following import Location  # noqa: E402
from harness import BIN, STEADY, Cluster  # noqa: E402
from networks import Network  # noqa: E402
from scratch import small_disk  # noqa: E402


def pytest_configure(config):
    if not (BIN / "multiraft").exists():
        raise pytest.UsageError(f"no server in {BIN}: build it first, or set MULTIRAFT_BIN_DIR")
    if hasattr(config, "workerinput"):  # The workers of pytest-xdist inherit the namespace.
        return
    # Certificates name both the host and localhost, and the TLS tests must tell the two apart.
    if not isolation.isolate(keep_host_name=True):
        warning = pytest.PytestWarning(
            "the test nodes listen on all interfaces, without authentication, because a network "
            "namespace could not be created; run the tests as root with CAP_SYS_ADMIN to avoid that"
        )
        config.issue_config_time_warning(warning, stacklevel=2)


@pytest.hookimpl(hookwrapper=True, tryfirst=True)
def pytest_runtest_makereport(item, call):
    outcome = yield
    if outcome.get_result().failed:
        item.multiraft_failed = True
        item.getparent(pytest.Module).multiraft_failed = True


def has_failed(request):
    """The fixture's test, or any test of the fixture's file."""
    return getattr(request.node, "multiraft_failed", False)


@pytest.fixture(autouse=True)
def answers_match_openapi():
    checker = openapi.Checker(BIN / "multiraft")
    http_client.OBSERVERS.append(checker.check)
    yield
    http_client.OBSERVERS.remove(checker.check)
    assert not checker.faults, "\n".join(["see src/api/openapi", *sorted(set(checker.faults))])


@pytest.fixture
def tmp_path(request):
    """Replaces the fixture of pytest, whose directories are on a disk and outlive the run."""
    folder = scratch.create()
    yield folder
    scratch.remove(folder, has_failed(request))


def cluster_factory(request):
    clusters = []

    def make(host="", **options):
        light = not request.node.get_closest_marker("real_disk")
        clusters.append(Cluster(host=host, light=light, **options))
        return clusters[-1]

    yield make
    for cluster in clusters:
        cluster.close(has_failed(request))


@pytest.fixture
def new_cluster(request):
    """Makes clusters of the test's own: new_cluster(flags=..., host=...)."""
    yield from cluster_factory(request)


@pytest.fixture(scope="module")
def new_shared_cluster(request):
    """Like new_cluster, for clusters that end with the last test of the file."""
    yield from cluster_factory(request)


@pytest.fixture(scope="module")
def shared_cluster(new_shared_cluster):
    """Three nodes for tests that leave them as they found them, but for keys."""
    return new_shared_cluster(flags=STEADY).start(3)


@pytest.fixture
def cluster(shared_cluster):
    """The shared cluster; afterwards all of its nodes still run and take writes."""
    yield shared_cluster
    for node in shared_cluster:
        assert node.is_alive(), node.tail()
        assert node.put(1, "still-serving", "yes").status == 204


@pytest.fixture(scope="module")
def store_cluster(new_shared_cluster):
    """Three nodes with ports for etcd stores, shared by the tests of a file."""
    return stores.start_with_stores(new_shared_cluster(flags=STEADY))


@pytest.fixture
def store(store_cluster):
    """A new etcd store on these nodes."""
    return stores.Store.create(store_cluster)


@pytest.fixture
def separate_cluster(new_cluster):
    """Makes clusters whose nodes have a network namespace each: (cluster, network).

    With `disk_mib` each node also has a tmpfs of that size for itself.
    """
    disks = contextlib.ExitStack()
    networks = []
    clusters = []

    def make(size, flags=(), disk_mib=None, security=None):
        flags = ["-election_ms", "500", "-heartbeat_ms", "50", *flags]
        networks.append(Network(size).__enter__())
        clusters.append(new_cluster(flags=flags, network=networks[-1], security=security))
        if disk_mib:
            for node_id in range(1, size + 1):
                state_dir = clusters[-1].folder / str(node_id)
                disks.enter_context(small_disk(state_dir, disk_mib))
        return clusters[-1].start(size), networks[-1]

    yield make
    for cluster in clusters:
        for node in cluster:
            if node.is_alive():
                node.signal(signal.SIGCONT)
            node.kill()
    disks.close()
    for network in networks:
        network.__exit__()


@pytest.fixture(scope="module")
def setting_clusters(new_shared_cluster):
    clusters = settings.Clusters(new_shared_cluster)
    yield clusters
    clusters.wait_compared()


@pytest.fixture(params=[
    pytest.param(name, marks=() if name in settings.IN_CI else pytest.mark.long)
    for name in settings.SETTINGS
])
def setting(request, setting_clusters):
    """An empty keyspace in each of the hard settings. Its replicas are compared afterwards."""
    made = settings.Setting(setting_clusters, *settings.SETTINGS[request.param])
    yield made
    made.finish()


@pytest.fixture(params=["rocksdb", "aged"])
def storage(request):
    """Tests that also run with -engine=memory override it with settings.STORAGES."""
    return request.param


@pytest.fixture
def stored_cluster(request, new_cluster, storage):
    """Starts clusters of the test's own on `storage`, and compares their replicas afterwards.

    stored_cluster(size, flags) returns a cluster. With `make`, it returns make(size, flags), which
    must be a tuple that begins with a started cluster.
    """
    clusters = []

    def start(size, flags=(), make=None):
        flags = [*settings.storage_flags(storage), *flags]
        made = make(size, flags) if make else new_cluster(flags=flags).start(size)
        clusters.append(made[0] if make else made)
        if storage == "aged":
            settings.age(clusters[-1], [settings.GROUP])
        return made

    yield start
    for cluster in clusters if not has_failed(request) else ():
        settings.revive_and_compare(cluster)


@pytest.fixture
def location(tmp_path):
    """A directory for a continuous backup. Its followers end with the test."""
    with Location(tmp_path / "backup", tmp_path) as made:
        yield made
