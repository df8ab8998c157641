"""A cluster of old and new programs, under the checked load of scripts/torture."""

import os
import pathlib

import pytest
import verdict
from client import Clients
from contents import get_json, read_groups, read_ranges
from faults import Faults
from harness import BIN
from servers import Servers
from tally import Tally

OLD = os.environ.get("MULTIRAFT_OLD_BIN_DIR")
SEED = 1
REQUESTS = 200

pytestmark = pytest.mark.skipif(not OLD, reason="MULTIRAFT_OLD_BIN_DIR is not set")


@pytest.fixture
def servers(request):
    failed_before = request.session.testsfailed
    made = Servers(pathlib.Path(OLD).resolve(), [])
    yield made
    made.close(failed=request.session.testsfailed > failed_before)


@pytest.fixture
def clients(servers):
    made = Clients(servers.nodes, SEED, 100, Tally())
    yield made
    made.stop()
    print(made.tally.report([node.id for node in servers.nodes]))


def replace(servers, clients, nodes, programs):
    for node in nodes:
        servers.stop(node)
        node.bin = programs
        servers.start([node])
        clients.wait_requests(REQUESTS)


def wait_every_request_through_every_node(clients):
    clients.tally.forget_requests()
    clients.wait(lambda: not clients.missing(), "each node has answered each kind of request")


def write_table_files(node):
    before = set((node.state_dir / "kv").glob("*.sst"))
    for shard in read_groups(node) + read_ranges(node):
        if node.id in shard.voters:
            node.ask("POST", f"/v1/groups/{shard.id}/snapshot")
    assert set((node.state_dir / "kv").glob("*.sst")) - before


def version_of(node):
    return get_json(node, "/v1/cluster")["cluster_version"]


def test_Upgrade_NodeByNode_GoesBackAndThenForward(servers, clients):
    nodes, old = servers.nodes, servers.programs
    faults = Faults(servers, clients, SEED)
    servers.start_cluster()
    faults.prepare()
    clients.start()
    clients.wait_filled()
    old_version = version_of(nodes[0])

    replace(servers, clients, nodes[::2], BIN)
    wait_every_request_through_every_node(clients)
    for change in (faults.split, faults.move_range, faults.merge, faults.move_group):
        clients.wait(change, change.__name__)
    replace(servers, clients, [nodes[1]], BIN)
    upgraded = [node for node in nodes if node.bin == BIN]
    for node in upgraded:
        write_table_files(node)
        assert version_of(node) == old_version

    replace(servers, clients, upgraded, old)
    wait_every_request_through_every_node(clients)

    replace(servers, clients, nodes, BIN)
    newest = get_json(nodes[0], "/v1/cluster")["supported_versions"]["max"]
    assert newest > old_version
    clients.wait(lambda: all(version_of(node) == newest for node in nodes), "the version rises")
    wait_every_request_through_every_node(clients)
    clients.stop()
    clients.raise_failure()
    print(verdict.check_data(servers, clients.models()))

    servers.stop(nodes[0])
    nodes[0].bin = old
    assert nodes[0].start().wait_exit() == 3, "now the old program must refuse the directory"
