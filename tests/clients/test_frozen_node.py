"""One node of three is frozen: its kernel accepts connections, and nothing else happens."""

import contextlib
import signal

import nginx
import pytest
from clock import RunningClock
from contents import key_path
from driver import at_once, outcome
from harness import eventually
from proxied_cluster import ProxiedCluster

CALLS = 150
needs_nginx = pytest.mark.skipif(not nginx.NGINX, reason=nginx.MISSING)


@pytest.fixture(scope="module")
def cluster(new_shared_cluster):
    made = ProxiedCluster(new_shared_cluster())
    yield made
    made.close()
    made.nodes.kill_all()


@contextlib.contextmanager
def first_node_frozen(cluster):
    cluster.nodes[1].signal(signal.SIGSTOP)
    try:
        # The scenarios count what clients do about the frozen node, and not about an election.
        assert cluster.nodes[2].ask("PUT", "/v1/kv/elected", b"").status == 204
        cluster.heal()
        yield
    finally:
        cluster.nodes[1].signal(signal.SIGCONT)
    cluster.nodes.wait_ready()


# Both are shorter than the time after which a call hedges, and one than the time before a probe.
@pytest.mark.parametrize("cancel_after", [pytest.param(0.2, marks=pytest.mark.smoke), 1])
def test_Client_WhoseCallsAreAllCancelled_LeavesTheNode(drivers, cluster, prefix, cancel_after):
    def works(db):
        replies = (db.begin("get", prefix, cancel_after=cancel_after) for _ in range(5))
        return all(outcome(reply) == "ok" for reply in replies)

    clients = [cluster.open_at(cluster.proxies[0], driver) for driver in drivers]
    with first_node_frozen(cluster):
        at_once(lambda db: eventually(lambda: works(db), f"{db.language} is served"), clients)


def test_Watch_LeavesTheNode_AfterAFewMissingHeartbeats(drivers, cluster, prefix):
    watches = [cluster.open_at(cluster.proxies[0], d).watch(key=prefix) for d in drivers]
    with RunningClock() as clock, first_node_frozen(cluster):
        frozen_at = clock.now()
        assert cluster.nodes[2].ask("PUT", key_path("/v1", prefix), b"new").status == 204
        at_once(lambda watch: watch.changes(1), watches)
        # The limit without heartbeats is 12 seconds, of which the election has taken a part.
        clock.expect_within("the watches deliver the change", frozen_at, 8)


def count_behind_nginx(block, drivers, cluster, prefix):
    """Returns the share of the attempts that went to the frozen node."""

    def count(db):
        sums = iter(range(1, CALLS + 1))

        def is_done():
            expected = next(sums)
            assert db.add(db.own(prefix), by="1") == str(expected), db.language
            return expected == CALLS

        # A client that spends seconds on every third call does not get there.
        eventually(is_done, f"{db.language} makes {CALLS} calls", 60)

    with nginx.only_way_to(cluster.endpoints, block, cluster.nodes.folder) as address:
        clients = [driver.open([address]) for driver in drivers]
        at_once(lambda db: at_once(db.get, [prefix] * 8), clients)
        with first_node_frozen(cluster):
            clients += [driver.open([address]) for driver in drivers]
            at_once(count, clients)
            addresses = [request.via for request in cluster.plan.key_requests()]
        # The node has now received the attempts that were given up.
        for db in clients:
            assert db.get(db.own(prefix))["value"] == b"%d" % CALLS
    return addresses.count(cluster.endpoints[0]) / len(addresses)


@needs_nginx
def test_Clients_BehindTheNginxOfTheManual_AvoidTheNode(drivers, cluster, prefix):
    assert count_behind_nginx(nginx.BLOCK, drivers, cluster, prefix) < 0.1


@pytest.mark.long
@needs_nginx
def test_Clients_BehindTheNginxOf030_KeepWorking(drivers, cluster, prefix):
    assert count_behind_nginx(nginx.BLOCK_OF_0_3_0, drivers, cluster, prefix) > 0
