"""Clients use the nearest healthy node. A proxy that delays every request stands for a far zone."""

import collections
import itertools
import time

import pytest
from driver import at_once
from fault_proxy import Fault, Plan, problem
from harness import eventually

UNAVAILABLE = problem(503, "unavailable")
SURVEY_REQUESTS = 5


def near(request):
    return None


def far(request):
    return Fault.DELAY


def gone(request):
    return Fault.DROP_REQUEST


@pytest.fixture
def zones(cluster, new_proxy):
    """Makes a proxy for each behaviour."""
    return lambda *behaviours: [
        new_proxy(cluster.nodes[1 + i % 3], choose=choose) for i, choose in enumerate(behaviours)]


def open_at(driver, proxies):
    return driver.open([proxy.address for proxy in proxies])


def used_by(db, proxies):
    """Makes a call, and returns the indexes of the proxies that it has gone to."""
    before = [len(proxy.plan.key_requests()) for proxy in proxies]
    db.get(b"absent")
    return [i for i, proxy in enumerate(proxies) if len(proxy.plan.key_requests()) > before[i]]


def wait_until_used(db, proxies, index):
    eventually(lambda: used_by(db, proxies) == [index], f"{db.language} uses the proxy {index}")


def survey_requests(proxy):
    return [request for request in proxy.plan.requests if request.head.startswith(b"GET /readyz ")]


def uses_until(db, proxies, is_done):
    """Repeats a call, and returns the indexes of all proxies that it has gone to, in order."""
    uses = []

    def call():
        uses.extend(used_by(db, proxies))
        return is_done()

    eventually(call, f"{db.language} measures the distances")
    return uses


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


def test_NearNode_ThatIsLearned_IsUsed_UnlessAProxyWasGiven(drivers, cluster, new_proxy):
    def enter(driver, via):
        entrance = new_proxy(cluster.nodes[1], choose=far, hides_nodes=False)
        entrance.plan.edit_response = lambda response: response.with_header("Via", via)
        return entrance, driver.open([entrance.address])

    def check(driver):
        proxy, behind_proxy = enter(driver, "1.1 balancer")
        node, direct = enter(driver, None)

        def has_moved():
            assert used_by(behind_proxy, [proxy])
            return not used_by(direct, [node])

        eventually(has_moved, f"{driver.language} moves to a learned node")
        assert used_by(behind_proxy, [proxy]) and not survey_requests(proxy)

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
