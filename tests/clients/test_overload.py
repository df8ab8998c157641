"""Slow or refusing nodes: a client adds little load, and keeps track of its rejections."""

import itertools
import threading
import time

import pytest
from driver import REPLY_DEADLINE_S, at_once, outcome
from fault_proxy import Fault, problem
from harness import eventually

BURST_CALLS = 300
SERVICE_S = 0.015
TOKENS = 32
TOKENS_PER_S = 4
FORBIDDEN = problem(403, "forbidden")
BUSY_FOR_A_SECOND = problem(429, "overloaded")
BUSY_FOR_A_SECOND.headers += "Retry-After: 1\r\n"


def as_a_proxy(response):
    return response.with_header("Via", "1.1 balancer")


def test_Burst_AtASlowNode_SucceedsWithFewHedges(drivers, cluster, new_proxy, prefix):
    def check(driver):
        def serve_in_order(request):
            nonlocal free_at
            if request.is_for("kv|txn"):
                with lock:
                    free_at = served_at = max(free_at, time.monotonic()) + SERVICE_S
                time.sleep(max(served_at - time.monotonic(), 0))

        lock, free_at = threading.Lock(), 0
        proxy = new_proxy(cluster.nodes[1], choose=serve_in_order, edit_response=as_a_proxy)
        db, began = driver.open([proxy.address]), time.monotonic()
        replies = [db.begin("put", db.own(prefix), b"") for _ in range(BURST_CALLS)]
        assert {outcome(reply) for reply in replies} == {"ok"}, driver.language
        budget = TOKENS + TOKENS_PER_S * (time.monotonic() - began)
        # On a busy machine, some hedges overtake their first attempts and earn further tokens.
        assert len(proxy.plan.key_requests()) <= BURST_CALLS + 2 * budget, driver.language

    at_once(check, drivers)


def test_Request_ThatIsLostAfterAStall_IsStillHedged(drivers, cluster, new_proxy, prefix):
    def check(driver):
        def stall(request):
            time.sleep(max(stall_ends_at - time.monotonic(), 0))

        proxy = new_proxy(cluster.nodes[1], edit_response=as_a_proxy)
        db = driver.open([proxy.address], timeout=12)
        db.get(prefix)
        # Three times the usual response time is then more than the timeout.
        stall_ends_at = time.monotonic() + 6
        proxy.plan.choose = lambda request: stall(request) if request.is_for("kv") else None
        for reply in [db.begin("get", prefix) for _ in range(24)]:
            outcome(reply)
        proxy.plan.script(Fault.SILENCE)
        assert outcome(db.begin("get", prefix)) == "ok", driver.language

    at_once(check, drivers)


def test_Proxy_ThatHasLostARequest_GetsEarlyHedges(drivers, cluster, new_proxy, prefix):
    """Otherwise every call that it passes to a frozen node would take half a second."""

    def is_hedged_early(driver):
        def note_the_time(request):
            if request.is_for("kv"):
                times.append(time.monotonic())
                return Fault.SILENCE if len(times) % 2 else None

        times = []
        proxy = new_proxy(cluster.nodes[1], choose=note_the_time, edit_response=as_a_proxy)
        db = driver.open([proxy.address])
        db.get(prefix)
        db.get(prefix)
        return times[3] - times[2] < 0.25

    # A busy machine may need another round.
    at_once(lambda each: eventually(lambda: is_hedged_early(each), each.language), drivers)


def test_Write_WhoseFourAttemptsAreRejectedLate_IsNotInDoubt(drivers, cluster, new_proxy, prefix):
    def check(driver):
        def reject_after_the_fourth(request):
            if not request.is_for("kv|txn"):
                return None
            if len(proxy.plan.key_requests()) >= 4:
                has_four.set()
            has_four.wait(REPLY_DEADLINE_S)
            return FORBIDDEN

        has_four = threading.Event()
        proxy = new_proxy(cluster.nodes[1], edit_response=as_a_proxy)
        db = driver.open([proxy.address], timeout=60)
        db.get(prefix)
        proxy.plan.requests.clear()
        proxy.plan.choose = reject_after_the_fourth
        assert outcome(db.begin("put", prefix, b"")) == "Forbidden", driver.language

    at_once(check, drivers)


@pytest.mark.long
def test_Write_WhoseSixAttemptsAndAProbeAreLost_GetsASeventh(drivers, cluster, new_proxy, prefix):
    """A balancer that takes turns can pass every attempt to a frozen node."""

    def check(driver):
        def lose_six(request):
            attempts = len(proxy.plan.key_requests())
            if request.is_for("kv|txn"):
                return Fault.SILENCE if attempts <= 6 else None
            is_lost = b" /livez " in request.head and attempts >= 4 and next(probes) == 0
            return Fault.SILENCE if is_lost else None

        probes = itertools.count()
        proxy = new_proxy(cluster.nodes[1], edit_response=as_a_proxy)
        db = driver.open([proxy.address], timeout=55)
        db.get(prefix)
        proxy.plan.requests.clear()
        proxy.plan.choose = lose_six
        return driver.language, outcome(db.begin("put", prefix, b""))

    results = at_once(check, drivers)
    assert dict(results) == {driver.language: "ok" for driver in drivers}


def test_Address_WhoseFirstThreeProbesAreLost_GetsAFourth(drivers, cluster, new_proxy, prefix):
    def is_served(driver):
        def lose_three(request):
            return Fault.SILENCE if b" /livez " in request.head and next(probes) < 3 else None

        probes = itertools.count()
        proxy = new_proxy(cluster.nodes[1], choose=lose_three)
        # The call ends before the first probe expires.
        return outcome(driver.open([proxy.address], timeout=9.5).begin("get", prefix)) == "ok"

    # A busy machine may need another round.
    at_once(lambda each: eventually(lambda: is_served(each), f"{each.language} is served"), drivers)


@pytest.mark.parametrize("status, code, kind", [
    (400, "malformed_http", "InvalidRequest"),
    (414, "target_too_long", "InvalidRequest"),
    (417, "bad_expectation", "InvalidRequest"),
    (431, "header_too_large", "InvalidRequest"),
    # These are retried, and the retry gets a permanent error.
    (408, "timeout", "Forbidden"),
    (503, "too_many_connections", "Forbidden"),
    # The node has read this request, so the response is that of another one.
    (400, "bad_request", "OutcomeUnknown"),
])
def test_Refusal_WithTheNodesOwnRequestId_CountsIfTheHeadWasUnread(drivers, cluster, new_proxy,
                                                                   prefix, status, code, kind):
    def check(driver):
        proxy = new_proxy(cluster.nodes[1])
        db = driver.open([proxy.address])
        db.get(prefix)
        proxy.plan.script(refusal, then=FORBIDDEN)
        assert outcome(db.begin("put", prefix, b"")) == kind, driver.language

    refusal = problem(status, code)
    refusal.headers += "X-Request-Id: made-up-by-the-node\r\nConnection: close\r\n"
    at_once(check, drivers)


def test_Retry_WaitsForRetryAfter(drivers, cluster, new_proxy, prefix):
    def check(driver):
        def refuse_the_first(request):
            if request.is_for("kv|txn"):
                times.append(time.monotonic())
                return BUSY_FOR_A_SECOND if len(times) == 1 else None

        times = []
        proxy = new_proxy(cluster.nodes[1], choose=refuse_the_first)
        driver.open([proxy.address]).put(prefix, b"")
        assert times[1] - times[0] >= 0.99, driver.language

    at_once(check, drivers)


def test_Retry_WithLittleTimeLeft_IsNotSent(drivers, cluster, new_proxy, prefix):
    """The deadline would cut off its rejection, and leave the write in doubt."""

    def check(driver):
        proxy = new_proxy(cluster.nodes[1])
        db = driver.open([proxy.address], timeout=1.095)
        eventually(lambda: outcome(db.begin("get", prefix)) == "ok", "the client has an address")
        proxy.plan.requests.clear()
        proxy.plan.script(then=BUSY_FOR_A_SECOND)
        outcome(db.begin("put", prefix, b""))
        writes = [each for each in proxy.plan.requests if each.header("Idempotency-Key")]
        assert len(writes) <= 1, driver.language

    at_once(check, drivers)


def test_LargeValue_ThatAProxyPassesOnSlowly_IsSentOnce(drivers, cluster, new_proxy, prefix):
    def is_sent_once(driver):
        def pass_on_slowly(request):
            if request.is_for("kv"):
                time.sleep(0.9)

        proxy = new_proxy(cluster.nodes[1], choose=pass_on_slowly, edit_response=as_a_proxy)
        driver.open([proxy.address]).put(prefix, bytes(1 << 20))
        return len(proxy.plan.key_requests()) == 1

    # A busy machine may need another round.
    at_once(lambda each: eventually(lambda: is_sent_once(each), each.language), drivers)


def test_Link_ThatIsSlowerThanAProbeMayBe_IsUsable(drivers, cluster, new_proxy, prefix):
    def delay_probes(request):
        if b" /livez " in request.head:
            time.sleep(2)

    def check(driver):
        proxy = new_proxy(cluster.nodes[1], choose=delay_probes)
        assert driver.open([proxy.address], timeout=30).get(prefix) is None, driver.language

    at_once(check, drivers)


@pytest.mark.smoke
def test_Retries_After429_ReuseTheirConnection(drivers, cluster, new_proxy, prefix):
    def check(driver):
        proxy = new_proxy(cluster.nodes[1])
        db = driver.open([proxy.address])
        db.get(prefix)
        proxy.plan.script(*[problem(429, "overloaded")] * 6)
        db.count_to(db.own(prefix), 1)
        # Discovery or a hedge may have added a connection.
        connections = {request.connection for request in proxy.plan.key_requests()}
        assert len(connections) <= 3, driver.language

    at_once(check, drivers)


# The third of the timeout after which other requests are hedged is 3 s for the long work.
@pytest.mark.parametrize("op, timeout", [("put", 90), ("delete_prefix", 9), ("count", 9)])
def test_SlowRequest_IsSentOnce_WhileItsNodeAnswersProbes(drivers, cluster, new_proxy, prefix, op,
                                                          timeout):
    def is_sent_once(driver):
        def work(request):
            if request.is_for("kv"):
                time.sleep(4.5)

        proxy = new_proxy(cluster.nodes[1], choose=work)
        arguments = {"key": prefix, "value": b""} if op == "put" else {"prefix": prefix}
        result = outcome(driver.open([proxy.address], timeout=timeout).begin(op, **arguments))
        return result == "ok" and len(proxy.plan.key_requests()) == 1

    # On a busy machine, a probe can be late.
    at_once(lambda each: eventually(lambda: is_sent_once(each), each.language, 60), drivers)


def test_LongWork_LeavesANode_ThatFreezesAfterItsFirstProbes(drivers, cluster, new_proxy, prefix):
    def check(driver):
        def freeze_later(request):
            if not proxy.plan.key_requests():
                return None
            is_alive = b" /livez " in request.head and next(probes) < 3
            return None if is_alive else Fault.SILENCE

        probes = itertools.count()
        proxy = new_proxy(cluster.nodes[1], is_advertised=True)
        db = driver.open([proxy.address])
        proxy.wait_for_discovery(lambda: db.get(prefix))
        proxy.plan.requests.clear()
        proxy.plan.choose = freeze_later
        db.delete_prefix(prefix=db.own(prefix))
        assert next(probes) > 3, driver.language

    at_once(check, drivers)
