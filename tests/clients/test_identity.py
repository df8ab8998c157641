"""A response must belong to its request and to the client's cluster."""

import itertools
import uuid

import pytest
from driver import at_once, outcome, step
from fault_proxy import Fault
from harness import eventually


def id_of(node):
    return node.ask("GET", "/v1/cluster").json()["id"]


def keys_of(node, prefix):
    return node.ask("GET", f"/v1/kv?count_only=true&prefix={prefix.decode()}").json()["count"]


# -- Whose response it is.


@pytest.mark.smoke
def test_Response_OfAnotherRequest_IsDiscardedWithItsConnection(db, cluster, prefix):
    db.put(prefix + b"ada", b"Ada's secret")
    db.put(prefix + b"bob", b"Bob's secret")
    db.get(prefix + b"ada")
    cluster.plan.script(Fault.REPLAY)
    assert db.get(prefix + b"bob")["value"] == b"Bob's secret"
    replayed, *retries = cluster.plan.key_requests()
    assert replayed.connection not in [request.connection for request in retries]


@pytest.mark.smoke
def test_Write_ThatGetsTheResponseOfAnother_ReportsItsOwnOutcome(db, cluster, prefix):
    db.put(prefix, b"first", if_absent=True)
    cluster.plan.script(Fault.REPLAY)
    assert db.failure("put", prefix, b"second", if_absent=True).kind == "ConditionFailed"
    cluster.plan.script(Fault.REPLAY)
    db.put(prefix + b"free", b"", if_absent=True)
    for count in "123":
        cluster.plan.script(Fault.REPLAY)
        assert db.add(prefix + b"count", by="1") == count


@pytest.mark.parametrize("since", ["always", "a reload"])
def test_Proxy_ThatReplacesEveryRequestId_IsUsable(driver, cluster, new_proxy, prefix, since):
    envoy = new_proxy(cluster.nodes[1])
    db = driver.open([envoy.address])
    if since == "a reload":
        db.get(prefix)
    envoy.plan.edit_request = lambda request: request.with_header("X-Request-Id", str(uuid.uuid4()))
    envoy.plan.edit_response = lambda response: response.with_header("Server", "envoy")
    watch = db.watch(prefix=prefix)
    db.count_to(prefix, 20)
    assert [value for _, _, value in watch.changes(20)] == [b"%d" % n for n in range(1, 21)]
    watch.unwatch()
    assert len(envoy.plan.key_requests()) < 30


def test_Proxy_ThatDropsTheRequestId_IsUsable(db, cluster, prefix):
    cluster.plan.edit_response = lambda response: response.with_header("X-Request-Id", None)
    db.count_to(prefix, 3)


# -- Which cluster it is.


@pytest.mark.parametrize("position", range(3))
def test_ListedNode_OfAnotherCluster_IsNeverUsed(drivers, cluster, stranger, new_proxy, prefix,
                                                 position):
    def check(driver):
        ours = [new_proxy(cluster.nodes[1]), new_proxy(cluster.nodes[2])]
        endpoints = [proxy.address for proxy in ours]
        endpoints.insert(position, new_proxy(stranger).address)
        clients = [driver.open(endpoints) for _ in range(5)]
        for db in clients:
            assert db.get(prefix + b"ours"), driver.language
        # The stranger is the only one that responds for a while.
        drops = iter([Fault.DROP_REQUEST] * 8)
        for proxy in ours:
            proxy.plan.choose = lambda request: next(drops, None)
        db.count_to(db.own(prefix), 3)

    cluster.put_all([prefix + b"ours"], "")
    at_once(check, drivers)
    assert keys_of(stranger, prefix) == 0


def test_Tie_BetweenTwoClusters_GoesToTheFirstListed(driver, cluster, stranger, new_proxy, prefix):
    ours, other = new_proxy(cluster.nodes[1]).address, new_proxy(stranger).address
    cluster.put_all([prefix], "")
    for _ in range(3):
        assert driver.open([ours, other]).get(prefix)
        assert not driver.open([other, ours]).get(prefix)


def test_Backend_OfAnotherCluster_BehindAProxy_IsNeverUsed(drivers, cluster, stranger, new_proxy,
                                                           prefix):
    def check(driver):
        ours = cluster.nodes[1].api_port
        balancer = new_proxy(cluster.nodes[1])
        db = driver.open([balancer.address])
        assert db.get(prefix)
        balancer.lead_to(stranger.api_port, ours, ours)
        for count in range(1, 11):
            balancer.break_connections()
            assert db.add(db.own(prefix), by="1") == str(count), driver.language
            balancer.break_connections()
            assert db.get(prefix), driver.language

    cluster.put_all([prefix], "")
    at_once(check, drivers)
    assert keys_of(stranger, prefix) == 0


@pytest.mark.smoke
def test_NamedCluster_IsTheOnlyOneThatIsUsed(drivers, cluster, stranger, new_proxy, prefix):
    def check(driver):
        others = [new_proxy(stranger).address for _ in range(2)]
        db = driver.open([*others, cluster.endpoints[0]], cluster=name)
        db.count_to(db.own(prefix), 3)
        error = driver.open(others, cluster=name, timeout=4).failure("put", prefix, b"")
        assert (error.kind, error.code) == ("Unavailable", "wrong_cluster"), error

    name = id_of(cluster.nodes[1])
    at_once(check, drivers)
    assert keys_of(stranger, prefix) == 0


def test_LearnedAddresses_OfAnotherCluster_AreNotUsed(drivers, cluster, stranger, new_proxy,
                                                      prefix):
    def check(driver):
        entrance = new_proxy(cluster.nodes[1], is_advertised=True)
        db = driver.open([entrance.address])
        entrance.wait_for_discovery(lambda: db.get(prefix))
        entrance.plan.script(Fault.DROP_RESPONSE, Fault.DROP_REQUEST, Fault.DROP_REQUEST)
        db.count_to(db.own(prefix), 2)

    try:
        for proxy in cluster.proxies:
            proxy.lead_to(stranger.api_port)
        at_once(check, drivers)
        assert keys_of(stranger, prefix) == 0
    finally:
        for proxy, node in zip(cluster.proxies, cluster.nodes):
            proxy.lead_to(node.api_port)
            proxy.break_connections()


def test_ReplacedCluster_IsFollowed_UnlessTheOldOneWasNamed(drivers, cluster, stranger, new_proxy,
                                                            prefix):
    def check(driver):
        def replace_after_the_write(response):
            if response.header("ETag") and has_arrived():
                proxy.plan.edit_response = lambda response: response
                proxy.lead_to(stranger.api_port)
                proxy.break_connections()
            return response

        def has_arrived():
            return any(request.body == b"in doubt" for request in proxy.plan.requests)

        proxy = new_proxy(cluster.nodes[1])
        db = driver.open([proxy.address])
        named = driver.open([proxy.address], cluster=id_of(cluster.nodes[1]), timeout=4)
        lock = db.handle()
        lock.lock(db.own(prefix + b"lock/"), ttl=3600)
        proxy.plan.edit_response = replace_after_the_write
        # The new cluster does not know the idempotency key, so it would apply the write again.
        assert db.failure("put", prefix, b"in doubt").kind == "OutcomeUnknown", driver.language

        key = db.own(prefix + b"new/")
        eventually(lambda: outcome(db.begin("put", key, b"")) == "ok", "the client follows")
        eventually(lock.lost, "the lock is lost")
        error = named.failure("put", prefix, b"")
        assert (error.kind, error.code) == ("Unavailable", "wrong_cluster"), error

    at_once(check, drivers)
    assert keys_of(stranger, prefix) == keys_of(stranger, prefix + b"new/") == len(drivers)


def test_ScanAndTransaction_NeverMixTwoClusters(drivers, cluster, stranger, new_proxy, prefix):
    def open_replaced_after_one_read(driver):
        def choose(request):
            if len(proxy.plan.key_requests()) < 2:
                return None
            proxy.plan.choose = lambda request: None
            proxy.lead_to(stranger.api_port)
            proxy.break_connections()
            return Fault.DROP_REQUEST

        proxy = new_proxy(cluster.nodes[1], choose=choose)
        return driver.open([proxy.address])

    def scan(driver):
        open_replaced_after_one_read(driver).failure("scan", prefix=prefix)

    def transact(driver):
        steps = [step("get", key) for key in keys]
        reply = open_replaced_after_one_read(driver).begin("transact", steps=steps)
        assert outcome(reply) == "Unavailable" or reply.result()["reads"] == [None, None]

    keys = [prefix + b"a", prefix + b"b"]
    cluster.put_all(keys, "of the old cluster")
    cluster.split(keys[1])  # A page ends where a range ends.
    at_once(lambda case: case[0](case[1]), itertools.product([scan, transact], drivers))
