"""Clients use the nearest healthy node. A proxy that delays every request stands for a far zone."""

import collections
import itertools
import time

import pytest
from driver import at_once
from fault_proxy import Fault, Plan, problem
from harness import eventually
from zones import (
    SURVEY_REQUESTS, far, gone, near, open_at, survey_requests, used_by, uses_until,
    wait_until_used,
)

UNAVAILABLE = problem(503, "unavailable")


# redis/go-redis#3974
def test_Clients_SpreadOverTheNearNodes_FromTheirFirstCall(drivers, zones):
    def check(driver):
        proxies = zones(far, near, near)
        uses = collections.Counter()
        while min(uses[1], uses[2]) < 4:
            assert uses.total() < 100, (driver.language, uses)
            uses.update(used_by(open_at(driver, proxies), proxies))
        assert uses[0] <= 1, (driver.language, uses)  # The machine may stall once.

    at_once(check, drivers)


# redis/go-redis#1438
@pytest.mark.smoke
def test_Client_ReturnsToTheNearNode_AndKeepsItsWatch(drivers, zones, prefix):
    def check(driver):
        proxies = zones(near, far, far)
        db = open_at(driver, proxies)
        wait_until_used(db, proxies, 0)
        proxies[0].plan.choose = gone
        watch = db.watch(key=db.own(prefix))
        proxies[0].plan.choose = near
        wait_until_used(db, proxies, 0)
        db.put(db.own(prefix), b"")
        assert watch.changes(1) == [("put", db.own(prefix), b"")]
        watch.unwatch()
        assert sum(r.is_for("watch") for p in proxies[1:] for r in p.plan.requests) == 1

    at_once(check, drivers)


def test_NearNode_WhoseConnectionsStartSlowly_IsFound(drivers, zones):
    def check(driver):
        connections = set()

        def slow_handshake(request):
            if request.connection not in connections:
                connections.add(request.connection)
                time.sleep(0.6)

        proxies = zones(slow_handshake, far, far)
        db = open_at(driver, proxies)
        wait_until_used(db, proxies, 0)

    at_once(check, drivers)


def wait_until_left(db, entrance):
    eventually(lambda: not used_by(db, [entrance]), f"{db.language} moves to a learned node")


def test_NearNode_ThatIsLearned_IsUsed(drivers, cluster, new_proxy):
    def check(driver):
        entrance = new_proxy(cluster.nodes[1], choose=far, is_advertised=True)
        wait_until_left(driver.open([entrance.address]), entrance)

    at_once(check, drivers)


@pytest.mark.parametrize("host, via", [("127.0.0.2", None), ("localhost", "1.1 sidecar")])
def test_Node_UnderAnotherNameThanItAdvertises_IsNoProxy(drivers, cluster, new_proxy, host, via):
    def check(driver):
        entrance = new_proxy(cluster.nodes[1], choose=far, hides_nodes=False)
        new_proxy(cluster.nodes[1], "127.0.0.2", entrance.port, choose=far)
        entrance.plan.edit_response = lambda response: (
            response.with_header("Via", via).with_own_address(f"{host}:{entrance.port}"))
        wait_until_left(driver.open([entrance.address]), entrance)

    at_once(check, drivers)


def assert_stays_at(entrance, driver, cluster, new_proxy, **options):
    """The client stays while another one moves, and even when its endpoint fails."""
    node = new_proxy(cluster.nodes[1], choose=far, is_advertised=True)
    control = driver.open([node.address])
    db = driver.open([entrance.address], timeout=5, **options)
    uses_until(db, [entrance], lambda: not used_by(control, [node]))
    assert used_by(db, [entrance]) and not survey_requests(entrance), driver.language
    entrance.plan.choose = gone
    assert db.failure("get", b"absent").kind == "Unavailable"


@pytest.mark.parametrize("via", [None, "1.1 balancer"], ids=["tcp", "http"])
def test_Proxy_IsNeverBypassed(drivers, cluster, new_proxy, via):
    def check(driver):
        proxy = new_proxy(cluster.nodes[1], choose=far, hides_nodes=False)
        proxy.plan.edit_response = lambda response: response.with_header("Via", via)
        assert_stays_at(proxy, driver, cluster, new_proxy)

    at_once(check, drivers)


def test_Client_WithoutDiscovery_UsesOnlyItsEndpoints(drivers, cluster, new_proxy):
    def check(driver):
        node = new_proxy(cluster.nodes[1], choose=far, is_advertised=True)
        assert_stays_at(node, driver, cluster, new_proxy, discovery=False)
        assert not any(request.is_for("nodes") for request in node.plan.requests), driver.language

    at_once(check, drivers)


def test_NearNode_ThatIsPartitioned_IsNotReturnedTo(drivers, zones):
    def partitioned(request):
        return None if request.head.startswith(b"GET /livez ") else UNAVAILABLE

    def check(driver):
        proxies = zones(near, far, far)
        db = open_at(driver, proxies)
        wait_until_used(db, proxies, 0)
        proxies[0].plan = Plan(partitioned, hides_nodes=True)
        db.get(b"absent")
        assert 0 not in uses_until(db, proxies, lambda: len(survey_requests(proxies[0])) >= 2)
        proxies[0].plan.choose = near
        wait_until_used(db, proxies, 0)

    at_once(check, drivers)


def test_Write_IsNotRetried_AtANodeThatHasFrozenUnnoticed(drivers, zones, prefix):
    """That attempt would leave the write in doubt, if the other node kept rejecting it."""

    def check(driver):
        proxies = zones(near, near)
        db = open_at(driver, proxies)
        first = used_by(db, proxies)[-1]
        frozen = proxies[1 - first]
        frozen.plan = Plan(lambda request: Fault.SILENCE, hides_nodes=True)
        uses_until(db, proxies, lambda: len(survey_requests(frozen)) >= 2)
        proxies[first].plan.script(UNAVAILABLE)
        db.put(db.own(prefix), b"")
        assert not frozen.plan.key_requests(), driver.language

    at_once(check, drivers)


def test_Node_ThatIsDrained_IsLeft_EvenForAFarOne(drivers, zones):
    def drained(request):
        return UNAVAILABLE if request.head.startswith(b"GET /readyz ") else None

    def check(driver):
        proxies = zones(drained, far)
        wait_until_used(open_at(driver, proxies), proxies, 1)

    at_once(check, drivers)


def test_Jitter_OfTheNodeInUse_DoesNotMoveTheClient(drivers, zones):
    """By its mean, its median or its last time, that node is much farther than the other one."""

    def delaying(*seconds):
        delays = itertools.cycle(seconds)

        def choose(request):
            if request.head.startswith(b"GET /readyz "):
                time.sleep(next(delays))

        return choose

    def check(driver):
        proxies = zones(near, near)
        db = open_at(driver, proxies)
        first = used_by(db, proxies)[-1]
        other = proxies[1 - first]
        proxies[first].plan.choose = delaying(0.3, 0, 0.3, 0, 0.3)
        other.plan.choose = delaying(0.1)
        uses = uses_until(db, proxies, lambda: len(survey_requests(other)) > SURVEY_REQUESTS)
        assert set(uses) == {first}, (driver.language, uses)

    at_once(check, drivers)


def test_Surveys_BecomeRarer(drivers, zones):
    def check(driver):
        def refuse_and_note_surveys(request):
            if request.head.startswith(b"GET /readyz "):
                times.append(time.monotonic())
            return Fault.DROP_REQUEST

        times = []
        proxies = zones(near, refuse_and_note_surveys)
        uses_until(open_at(driver, proxies), proxies, lambda: len(times) >= 3)
        assert times[2] - times[1] > 3, driver.language

    at_once(check, drivers)


# redis/go-redis#2782
def test_IdleClient_SendsNoSurvey(drivers, zones):
    def check(driver):
        quiet, busy = zones(near, near), zones(near, gone)
        open_at(driver, quiet).get(b"absent")
        uses_until(open_at(driver, busy), busy, lambda: len(survey_requests(busy[1])) >= 2)
        assert not any(map(survey_requests, quiet)), driver.language

    at_once(check, drivers)
