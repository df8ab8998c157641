"""Which address a client uses, and what it leaves behind when it gives one up."""

import collections
import time

import pytest
from driver import Driver, at_once, outcome
from fault_proxy import Fault, Plan, problem
from harness import eventually

UNAVAILABLE = problem(503, "unavailable")


def open_and_discover(driver, entrance, prefix):
    db = driver.open([entrance.address])
    entrance.wait_for_discovery(lambda: db.get(prefix))
    return db


def test_Clients_WithTheSameEndpoints_SpreadOverTheNodes(driver, cluster):
    uses = collections.Counter(dict.fromkeys(cluster.endpoints, 0))
    while min(uses.values()) < 4:
        assert uses.total() < 100, uses
        uses[cluster.address_used_by(driver.open(cluster.endpoints))] += 1


@pytest.mark.smoke
def test_Endpoint_ThatFallsSilent_IsReplacedByALearnedNode(drivers, cluster, new_proxy, prefix):
    def check(driver):
        entrance = new_proxy(cluster.nodes[1], is_advertised=True)
        db = open_and_discover(driver, entrance, prefix)
        entrance.plan = Plan(choose=lambda request: Fault.SILENCE)
        db.count_to(db.own(prefix), 20)
        assert len(entrance.plan.key_requests()) <= 3, driver.language

    at_once(check, drivers)


# redis/redis-py#2472
@pytest.mark.smoke
def test_GivenEndpoint_IsUsedAgain_WhenTheLearnedOnesAreGone(driver, cluster, new_proxy, prefix):
    entrance = new_proxy(cluster.nodes[1], is_advertised=True)
    db = open_and_discover(driver, entrance, prefix)
    entrance.plan.choose = lambda request: Fault.DROP_REQUEST
    assert db.add(prefix, by="1") == "1"
    entrance.plan = Plan()
    cluster.plan.choose = lambda request: Fault.DROP_REQUEST
    assert db.add(prefix, by="1") == "2"


# etcd-io/etcd#8673
@pytest.mark.smoke
def test_PartitionedNode_ThatReturns503_IsLeft(drivers, cluster, prefix):
    def choose(request):
        return UNAVAILABLE if request.is_for("kv|txn|watch") else None

    clients = [cluster.open_at(cluster.proxies[0], driver) for driver in drivers]
    partitioned = cluster.proxies[0].plan = Plan(choose)
    at_once(lambda db: db.count_to(db.own(prefix), 20), clients)
    assert len(partitioned.key_requests()) <= 3 * len(clients)


# etcd-io/etcd#7247
@pytest.mark.smoke
def test_Watch_Opens_WhileAnyOneEndpointIsSilent(drivers, cluster, prefix):
    def check(case):
        driver, first = case
        db = driver.open(cluster.endpoints[first:] + cluster.endpoints[:first])
        watch = db.watch(key=db.own(prefix))
        db.put(db.own(prefix), b"")
        assert watch.changes(1) == [("put", db.own(prefix), b"")]
        watch.unwatch()

    cluster.proxies[0].plan = Plan(choose=lambda request: Fault.SILENCE)
    at_once(check, [(driver, first) for driver in drivers for first in range(3)])


def test_SlowResponse_IsWaitedFor_AlthoughNoHedgeIsFaster(drivers, cluster, new_proxy, prefix):
    def check(driver):
        def choose(request):
            if not request.is_for("kv|txn"):
                return None
            if len(proxy.plan.key_requests()) > 1:
                return Fault.SILENCE
            eventually(lambda: len(proxy.plan.key_requests()) > 1, "a hedge")
            return Fault.DELAY

        proxy = new_proxy(cluster.nodes[1], choose=choose)
        db = driver.open([proxy.address], timeout=30)
        db.count_to(db.own(prefix), 1)

    at_once(check, drivers)


@pytest.mark.parametrize("fault", [Fault.SILENCE, UNAVAILABLE], ids=["silent", "503"])
def test_Connections_ToAFailedNodeBehindABalancer_AreAvoided(drivers, cluster, new_proxy, prefix,
                                                             fault):
    """Silence is also what a client gets from a balancer that has forgotten idle connections."""

    def check(driver):
        balancer = new_proxy(cluster.nodes[1], choose=lambda request: Fault.DELAY)
        db = driver.open([balancer.address])
        while len(balancer.sockets) < 10:
            at_once(db.get, [prefix] * 12)
        balancer.spoil_connections(fault)
        assert db.get(prefix) is None
        if fault is Fault.SILENCE:  # One loss must be enough to distrust all idle connections.
            assert at_once(db.get, [prefix] * 12) == [None] * 12
        return driver.language, balancer.spoiled_requests

    failures = dict(at_once(check, drivers))
    assert max(failures.values()) <= 4, failures


# mongodb-js/mongodb-core#112
def test_Call_ThatGetsNoResponse_OpensFewConnections(drivers, cluster, new_proxy, prefix):
    def check(driver):
        proxy = new_proxy(cluster.nodes[1])
        proxy.plan.edit_response = lambda response: response.with_header("Via", "1.1 balancer")
        proxy.plan.script(then=Fault.SILENCE)
        assert driver.open([proxy.address], timeout=5).failure("get", prefix).kind == "Unavailable"
        assert len(proxy.plan.key_requests()) <= 6 and proxy.plan.connections <= 20, driver.language

    at_once(check, drivers)


# etcd-io/etcd#9578, etcd-io/etcd#13337
@pytest.mark.parametrize("fault", [Fault.DROP_REQUEST, UNAVAILABLE], ids=["closed", "503"])
def test_Watch_ThatCannotReconnect_BacksOff(drivers, cluster, new_proxy, prefix, fault):
    def check(driver):
        proxy = new_proxy(cluster.nodes[1])
        db = driver.open([proxy.address])
        watch = db.watch(key=db.own(prefix))
        outage = proxy.plan = Plan(choose=lambda request: fault)
        began = time.monotonic()
        proxy.break_connections()
        assert watch.next(wait=2) is None
        proxy.plan = Plan(hides_nodes=True)
        assert len(outage.requests) <= 30 * (time.monotonic() - began), driver.language
        cluster.put_all([db.own(prefix)], "after the outage")
        assert watch.changes(1) == [("put", db.own(prefix), b"after the outage")]
        watch.unwatch()

    at_once(check, drivers)


# redis/ioredis#1500
def test_Process_Exits_AfterClosingAClientWhoseNodesAreSilent(drivers, cluster, prefix):
    def check(driver):
        db = driver.open(cluster.endpoints, timeout=1)
        assert outcome(db.begin("get", prefix)) == "Unavailable"
        driver.stop()

    cluster.plan.choose = lambda request: Fault.SILENCE
    at_once(check, [Driver(driver.language) for driver in drivers])
