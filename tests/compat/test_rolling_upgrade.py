"""A cluster of old and new binaries, under the checked load of scripts/torture.

The cluster uses TLS, an etcd store and transactions across ranges.
"""

import concurrent.futures

import pytest
import verdict
from aging import AGED, FILES_MIN, table_files, write_ballast
from bank import Bank
from client import Clients
from contents import get_json, group_space, read_groups, read_items, read_ranges
from faults import Faults
from harness import BIN
from old_release import OLD, needs_old_release
from security import Directory
from servers import PATIENCE_S, Servers
from store_load import StoreLoad
from stores import Store, Tenant, etcd_host
from tally import Tally

SEED = 1
REQUESTS = 100
COMPLETED_ACROSS_RANGES = 'multiraft_transactions_total{outcome="completed"}'

pytestmark = needs_old_release


@pytest.fixture
def servers(request):
    failed_before = request.session.testsfailed
    made = Servers(OLD, [])
    made.cluster.security = Directory(made.cluster.folder / "security", OLD)
    for node in made.nodes:
        node.secure(made.cluster.security)
        node.flags.append(f"-etcd={etcd_host(node.id)}")
    yield made
    made.close(failed=request.session.testsfailed > failed_before)


@pytest.fixture
def clients(servers):
    made = Clients(servers.nodes, SEED, 100, Tally())
    yield made
    made.stop()
    print(made.tally.report([node.id for node in servers.nodes]))


class Load:
    """Clients of keys, of transactions across ranges, and of an etcd store."""

    def __init__(self, servers, clients):
        self.servers = servers
        self.clients = clients
        self.bank = None
        self.store = None

    def start(self):
        cluster = self.servers.cluster
        self.bank = Bank(self.servers.nodes, clients=1, pause_s=0.05)
        self.bank.open()
        # Nodes 4 and 5 have no replica, so they relay the connections.
        store = Store.create(cluster, [1, 2, 3], Tenant(cluster.folder / "tenant"))
        self.store = StoreLoad(store, SEED)
        self.store.start()
        self.clients.start()
        self.clients.wait_filled()

    def replace(self, nodes, binaries):
        for node in nodes:
            self.servers.stop(node)
            node.bin = binaries
            self.servers.start([node])
            self.clients.wait_requests(REQUESTS)

    def wait_every_request_through_every_node(self):
        self.clients.tally.forget_requests()
        self.clients.wait(lambda: not self.clients.missing(), "each node has served each request")
        self.wait_progress()

    def completed_across_ranges(self):
        return sum(node.metric(COMPLETED_ACROSS_RANGES) for node in self.servers.nodes)

    def wait_progress(self):
        self.clients.wait_requests(REQUESTS)
        before = self.completed_across_ranges()
        self.bank.wait_transfers(5)
        self.clients.wait(
            lambda: self.completed_across_ranges() > before, "a transaction across ranges"
        )
        self.store.wait_served_by_every_node(PATIENCE_S)

    def stop(self):
        for client in filter(None, (self.clients, self.bank, self.store)):
            client.stop()

    def check_final_state(self):
        self.stop()
        self.clients.raise_failure()
        for client in (self.bank, self.store):
            client.close()
        print(verdict.check_data(self.servers, self.clients.models()))


@pytest.fixture
def load(servers, clients):
    made = Load(servers, clients)
    yield made
    made.stop()


def write_table_files(node):
    before = set((node.state_dir / "kv").glob("*.sst"))
    shards = [shard for shard in read_groups(node) + read_ranges(node) if node.id in shard.voters]
    with concurrent.futures.ThreadPoolExecutor(len(shards)) as pool:  # They can share one flush.
        list(pool.map(lambda shard: node.ask("POST", f"/v1/groups/{shard.id}/snapshot"), shards))
    assert set((node.state_dir / "kv").glob("*.sst")) - before


def version_of(node):
    return get_json(node, "/v1/cluster")["cluster_version"]


def test_Upgrade_NodeByNode_GoesBackAndThenForward(servers, clients, load):
    nodes = servers.nodes
    faults = Faults(servers, clients, SEED)
    servers.start_cluster()
    faults.prepare()
    load.start()
    old_version = version_of(nodes[0])
    assert {get_json(node, "/v1/cluster")["security"] for node in nodes} == {"strict"}

    load.replace(nodes[::2], BIN)
    load.wait_every_request_through_every_node()
    for change in (faults.split, faults.move_range, faults.merge, faults.move_group):
        clients.wait(change, change.__name__)
    load.replace([nodes[1]], BIN)
    for node in (nodes[1], *nodes[::2]):
        write_table_files(node)
        assert version_of(node) == old_version

    load.replace(nodes[:2], OLD)
    load.wait_every_request_through_every_node()

    load.replace([*nodes[:2], nodes[3]], BIN)
    newest = get_json(nodes[0], "/v1/cluster")["supported_versions"]["max"]
    clients.wait(lambda: all(version_of(node) == newest for node in nodes), "the newest version")
    if newest > old_version:
        load.wait_every_request_through_every_node()
    else:
        load.wait_progress()
    load.check_final_state()

    # A downgrade is possible exactly as long as the cluster version has not risen.
    servers.stop(nodes[0])
    nodes[0].bin = OLD
    if newest > old_version:
        assert nodes[0].start().wait_exit() == 3, "the old binary must refuse the directory"
    else:
        verdict.compare_through(nodes[0].start().wait_ready(PATIENCE_S), clients.models())


def test_Downgrade_AfterCompactionsOfDeletedRanges_OpensEveryFile(cluster):
    space = group_space(1)
    for number in (1, 2):
        node = cluster.add(number, cluster.nodes.get(1), ["-election_ms=2000"])
        node.bin = OLD
        node.start().wait_ready()
    cluster.wait_voters(1, [1, 2])
    assert node.stop() == 0
    node.bin = BIN
    node.start(AGED).wait_ready()
    for prefix in "abcd":
        write_ballast(node, space, [f"{c}{n:03}" for c in "abcd" for n in range(300)])
        assert node.ask("DELETE", f"{space}/kv?prefix={prefix}").status == 204
    write_ballast(node, space, [f"{c}{n:03}" for c in "cde" for n in range(0, 300, 2)])
    expected = read_items(node, space)
    assert len(expected) == 3 * 300 + 2 * 150
    assert node.stop() == 0
    assert table_files(node) >= FILES_MIN
    node.bin = OLD
    node.start().wait_ready()
    is_whole = read_items(node, space, consistency="local", limit=10_000) == expected
    assert is_whole
