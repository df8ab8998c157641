"""Transactions that share keys across ranges: reads without locks, adds, and reservations."""

import concurrent.futures
import signal
import threading
import uuid

import pytest
from bank import has_transactions
from harness import STEADY, eventually
from test_router import outside_of, split, wait_range
from test_transactions import puts, transact

APPLIED = "multiraft_entries_applied_total"


@pytest.fixture(scope="module")
def nodes(new_shared_cluster):
    """The first has no replica. The ranges have borders at h and p."""
    cluster = new_shared_cluster(flags=[*STEADY, "-placement=off"]).start(4)
    outside = outside_of(cluster)
    split(outside, "h", "p")
    eventually(lambda: refresh(outside, [{"key": "a"}], expect=None), "cluster version 6")
    return [outside, *(node for node in cluster if node is not outside)]


def once(**more):
    return {"Idempotency-Key": uuid.uuid4().hex, **more}


def gets(*keys):
    return {"then": [{"get": {"key": key}} for key in keys]}


def add(key, by=1):
    return {"add": {"key": key, "by": by, "sum": False}}


def refresh(node, keys, expect=200, **more):
    answer = node.request("POST", "/v1/txn/refresh", {"keys": keys, **more}, timeout=60)
    assert expect in (None, answer.status), answer
    return answer.json() if answer.status == 200 else None


def reserve(node, number, *keys, ms=2000):
    selectors = [{"key": key, "mode": "write"} for key in keys]
    state = refresh(node, selectors, consistent=False, reserve={"id": str(number), "ms": ms})
    assert state["reserved"]
    return [result["items"][0] for result in state["results"]]


@pytest.mark.smoke
def test_ReadsOfSeveralRanges_WriteNoLogEntries(nodes):
    transact(nodes[0], puts("a/read", "k/read", "x/read"))
    eventually(lambda: not any(map(has_transactions, nodes)), "the end of the transaction")
    body = gets("a/read", "k/missing", "x/read")
    body["compare"] = [{"start": "k/rea", "end": "k/reb", "count": 1}]
    before = nodes[1].metric(APPLIED)
    for node in nodes * 25:
        answer = transact(node, body)
        assert answer["succeeded"]
        assert [result["get"]["found"] for result in answer["results"]] == [True, False, True]
    # The cluster's own background work writes a few.
    assert nodes[1].metric(APPLIED) - before < 25


def test_ReadOfManyRanges_SendsFewFrames(new_cluster):
    cluster = new_cluster(flags=[*STEADY, "-placement=off", "-workers=4"]).start(3)
    keys = [f"{number:02}" for number in range(48)]
    wait_range(cluster)
    split(cluster[1], *keys[1:])
    for number, found in enumerate(cluster[1].ask("GET", "/v1/ranges").json()["ranges"]):
        cluster[1].ask("POST", f"/v1/groups/{found['id']}/leader", {"id": 1 + number % 3})

    def frames_per_read():
        before = cluster[1].metric("multiraft_peer_frames_sent_total")
        for _ in range(20):
            transact(cluster[1], gets(*keys))
        return (cluster[1].metric("multiraft_peer_frames_sent_total") - before) / 20

    # Two would do, but the ranges may be asked in several turns, and heartbeats need frames too.
    eventually(lambda: frames_per_read() < len(keys) / 6, "the ranges share their frames")


def test_Orders_ThatShareSettingsAndACounter_AreCountedAtEveryInstant(nodes):
    transact(nodes[0], puts("k/settings", "x/orders", value="0"))
    ordering = threading.Event()

    def order(number):
        # Homes in all three ranges, so that some adds take a lock and others take none.
        key = f"{'akx'[number % 3]}/order/{number}"
        body = {"then": [*puts(key)["then"], *gets("k/settings")["then"], add("x/orders")]}
        assert transact(nodes[number % 4], body, once())["results"][2] == {"add": {}}
        return int(nodes[(number + 1) % 4].request("GET", "/v1/kv/x/orders", timeout=60).body)

    def audit():
        spans = [{"prefix": f"{first}/order/", "keys_only": True} for first in "akx"]
        audits = 0
        while not ordering.is_set() or not audits:
            state = refresh(nodes[audits % 4], [{"key": "x/orders"}, *spans],
                            reserve={"id": str(audits + 1), "ms": 1})
            counter, *orders = (result["items"] for result in state["results"])
            if state["consistent"]:
                assert int(counter[0]["value"]) == sum(map(len, orders))
                audits += 1

    with concurrent.futures.ThreadPoolExecutor(17) as pool:
        auditor = pool.submit(audit)
        try:
            seen = list(pool.map(order, range(300)))
        finally:
            ordering.set()
        auditor.result()
    assert min(seen) >= 1 and max(seen) == 300


def test_LargePage_BesideABusyCounter_IsReturned(nodes):
    for batch in range(4):
        keys = (f"x/page/{batch}/{number}" for number in range(250))
        transact(nodes[0], puts(*keys, value="v" * 3000))
    is_done = threading.Event()

    def count():
        while not is_done.is_set():
            transact(nodes[0], {"then": [*gets("a/page")["then"], add("x/visits")]}, once())

    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        counters = [pool.submit(count) for _ in range(8)]
        try:
            for node in nodes * 5:
                page = node.request("GET", "/v1/kv?prefix=x/page/&limit=1000", timeout=60)
                assert page.status == 200, page
                assert len(page.json()["items"]) == 1000
        finally:
            is_done.set()
        for counter in counters:
            counter.result()


def test_AddWithoutItsSum_StillFailsForAValueThatIsNoCounter(nodes):
    transact(nodes[0], puts("x/text", value="text"))
    answer = nodes[0].request(
        "POST", "/v1/txn", {"then": [*puts("a/lost")["then"], add("x/text")]}, once())
    assert answer.json()["code"] == "not_a_number"
    assert nodes[1].request("GET", "/v1/kv/a/lost").status == 404


@pytest.mark.smoke
@pytest.mark.parametrize("other", ["a/near", "x/far"])
def test_Reservation_MakesRivalsWait_UntilItsCommit(nodes, other):
    with concurrent.futures.ThreadPoolExecutor() as pool:
        for node in nodes:
            transact(node, puts("a/stock", other))
            items = reserve(node, 100 + node.id, "a/stock", other)
            rivals = [pool.submit(each.request, "PUT", f"/v1/kv/{other}", "rival")
                      for each in nodes]
            assert not concurrent.futures.wait(rivals, timeout=0.1).done
            body = puts("a/stock", other, f"b/new/{node.id}")
            body["compare"] = [{"key": item["key"], "etag": item["etag"]} for item in items]
            headers = once(**{"Multiraft-Reservation": str(100 + node.id)})
            assert transact(node, body, headers)["succeeded"]
            assert [rival.result().status for rival in rivals] == [204] * 4
            assert not transact(node, body, once())["succeeded"]


def test_Reservation_EndsWithoutItsClient_AndWithoutItsNode(nodes):
    transact(nodes[0], puts("a/left", "x/left"))
    reserve(nodes[0], 7, "a/left", "x/left", ms=100)
    nodes[0].signal(signal.SIGSTOP)
    try:
        transact(nodes[1], puts("a/left", "x/left"))
    finally:
        nodes[0].signal(signal.SIGCONT)
    reserve(nodes[1], 8, "a/left")
    release = {"id": "8", "keys": [{"key": "a/left"}]}
    assert nodes[2].request("POST", "/v1/txn/release", release).status == 204
    assert nodes[3].request("PUT", "/v1/kv/a/left", "v").status == 204


def test_Reservation_InALineOfMoreThanFiveSeconds_KeepsItsPlace(nodes):
    def queue(number, selector, ms, age_ms):
        body = {"keys": [selector], "reserve": {"id": str(number), "ms": ms, "age_ms": age_ms}}
        headers = {"Multiraft-Timeout": "30000"}
        answer = nodes[0].request("POST", "/v1/txn/refresh", body, headers=headers, timeout=60)
        assert answer.status == 200, answer
        return answer.json()["reserved"]

    # Each of these stays within its share of wasted time.
    key, span = {"key": "x/line", "mode": "write"}, {"prefix": "x/line", "mode": "write"}
    assert queue(71, key, 1700, 30000)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        older = [pool.submit(queue, 72, key, 2000, 20000)]
        older.append(pool.submit(queue, 73, span, 2000, 10000))
        assert queue(74, {"key": "x/line"}, 1, 0)
        assert [each.result(timeout=1) for each in older] == [True, True]


def test_TransactionThatWaitsForAReservation_KeepsNoOtherKeyLocked(nodes):
    transact(nodes[0], puts("a/lease", "x/slow"))
    reserve(nodes[0], 9, "x/slow")
    body = {"compare": [{"key": "a/lease", "value": "v"}], **puts("x/slow", value="late")}
    with concurrent.futures.ThreadPoolExecutor() as pool:
        waiting = pool.submit(transact, nodes[1], body, once())
        assert not concurrent.futures.wait([waiting], timeout=0.1).done
        assert nodes[2].request("PUT", "/v1/kv/a/lease", b"v").status == 204
        assert nodes[2].request("GET", "/v1/kv/x/slow").body == b"v"
        assert waiting.result()["succeeded"]


def test_Refresh_WithOverlappingSpans_HasTheLimitsOfCounts(nodes):
    refresh(nodes[0], [{"prefix": "none/"}] * 8)
    refresh(nodes[0], [{"prefix": "none/"}] * 9, expect=413)


def test_Refresh_OfTooManyKeys_HasNoResults(nodes):
    for first in "bj":
        transact(nodes[1], puts(*(f"{first}/many/{i}" for i in range(600))))
    assert len(refresh(nodes[0], [{"prefix": "b/many/"}])["results"][0]["items"]) == 600
    assert refresh(nodes[0], [{"start": "b/many/", "end": "j/manz"}]) == {
        "consistent": False, "reserved": False}


@pytest.mark.parametrize("body, cause", [
    ({"keys": []}, "from 1 to 1024"),
    ({"keys": [{"key": "a", "prefix": "a"}]}, "either"),
    ({"keys": [{"key": "a" * 4097}]}, "4096 bytes"),
    ({"keys": [{"start": "b", "end": "a"}]}, "not below"),
    ({"keys": [{"prefix": "a", "mode": "add"}]}, "is a span"),
    ({"keys": [{"key": "a", "mode": "exclusive"}]}, "mode"),
    ({"keys": [{"key": "a"}], "reserve": {"id": 1, "ms": 5}}, "as a string"),
    ({"keys": [{"key": "a"}], "reserve": {"id": "1", "ms": 2001}}, "from 1 to 2000"),
])
def test_BadRefresh_NamesItsFault(nodes, body, cause):
    answer = nodes[0].request("POST", "/v1/txn/refresh", body)
    assert answer.status == 400 and cause in answer.json()["detail"]
