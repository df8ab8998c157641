"""A cancelled call must not harm later ones. A driver that cannot cancel passes by waiting."""

import pytest
from driver import REPLY_DEADLINE_S, at_once, outcome
from fault_proxy import DELAY_S, Fault


# redis/redis-py#2624
def test_Response_OfACancelledCall_ReachesNoOtherCall(drivers, cluster, new_proxy, prefix):
    def check(driver):
        proxy = new_proxy(cluster.nodes[1])
        # Request ids would hide a connection that is reused too early.
        proxy.plan.edit_response = lambda response: response.with_header("X-Request-Id", None)
        db = driver.open([proxy.address])
        for tenths in range(1, 12, 2):
            assert db.get(prefix + b"bob")["value"] == b"bob", driver.language
            proxy.plan.script(Fault.DELAY)
            reply = db.begin("get", prefix + b"ada", cancel_after=DELAY_S * tenths / 10)
            assert outcome(reply) in ("Cancelled", "ok")

    for name in "ada", "bob":
        cluster.put_all([prefix + name.encode()], name)
    at_once(check, drivers)


# ClickHouse/clickhouse-go#1759
def test_CancelledCalls_GiveTheirSlotsBack(driver, cluster, new_proxy, prefix):
    proxy = new_proxy(cluster.nodes[1])
    db = driver.open([proxy.address])
    db.get(prefix)
    proxy.plan.script(then=Fault.DELAY)
    # Some are cancelled while they wait for a slot, some while they connect, and some later.
    replies = [db.begin("get", prefix, cancel_after=(1 + n % 30) / 100) for n in range(400)]
    assert {outcome(reply) for reply in replies} <= {"Cancelled", "ok"}
    proxy.plan.script()
    db.count_to(prefix, 3)


# jackc/pgx#1272
@pytest.mark.smoke
def test_FirstCall_ThatIsCancelled_DoesNotFailOthers(drivers, cluster, new_proxy, prefix):
    def check(driver):
        proxy = new_proxy(cluster.nodes[1], choose=lambda request: Fault.DELAY)
        db = driver.open([proxy.address])
        first = db.begin("get", prefix, cancel_after=DELAY_S / 2)
        others = [db.begin("add", db.own(prefix), by="1") for _ in range(3)]
        assert outcome(first) in ("Cancelled", "ok")
        assert sorted(reply.result(REPLY_DEADLINE_S) for reply in others) == ["1", "2", "3"]

    at_once(check, drivers)
