"""What `transact` does after a conflict: refreshes and reservations."""

import base64
import json
import random
import time

import pytest
from driver import REPLY_DEADLINE_S, at_once, outcome, step
from fault_proxy import Fault, problem
from harness import eventually


def bodies(cluster, route):
    """A hedge repeats a request at once, so such a copy does not count."""
    found = [request.body for request in cluster.plan.requests if request.is_for(route)]
    return [json.loads(body) for n, body in enumerate(found) if n == 0 or found[n - 1] != body]


def selectors(body, prefix):
    """Maps each key, or the start of each span and "..", to its mode and whether it has values."""

    def name(fields):
        text = fields.get("key_base64") or fields["start_base64"]
        key = base64.urlsafe_b64decode(text + "==").removeprefix(prefix).decode()
        return key if "key_base64" in fields else key + ".."

    return {name(each): (each.get("mode", "read"), not each.get("keys_only"))
            for each in body["keys"]}


def reads_after_last_refresh(cluster):
    requests = cluster.plan.requests
    last = max(n for n, request in enumerate(requests) if request.is_for("txn/refresh"))
    return [each for each in requests[last:] if each.head.startswith(b"GET") and each.is_for("kv")]


def interfere(key, *runs):
    return step("interfere", key, b"7", runs=list(runs))


@pytest.mark.smoke
def test_SecondRun_ReadsFromOneRefresh(db, cluster, prefix):
    a, missing, span = prefix + b"a", prefix + b"missing", prefix + b"s/"
    cluster.put_all([a, span + b"1", span + b"2"], "1")
    again = [step("get", span + b"2", runs=[2]), step("get", span + b"9", runs=[2])]
    result = db.transact(steps=[
        step("get", a), step("get", missing), step("scan", prefix=span), *again,
        step("put", prefix + b"out", b""), interfere(a, 1), interfere(span + b"3", 1)])
    value, nothing, items, *others = result["reads"]
    assert (result["runs"], value, nothing, others) == (2, b"7", None, [b"1", None])
    assert [item["value"] for item in items] == [b"1", b"1", b"7"]
    [refresh] = bodies(cluster, "txn/refresh")
    assert not refresh["consistent"] and "reserve" not in refresh
    assert selectors(refresh, prefix) == dict.fromkeys(["a", "missing", "s/.."], ("read", True))
    assert not reads_after_last_refresh(cluster)
    assert not any(commit.get("else") for commit in bodies(cluster, "txn"))


def test_RandomReads_AfterARefresh_SeeWhatAFirstRunSees(db, cluster, prefix):
    """The second run reads other parts, with and without values, and beyond the refreshed spans."""

    def read(run):
        if rng.random() < 0.3:
            return step("get_many", keys=rng.choices(keys, k=2), runs=[run])
        start, end = sorted(rng.sample(keys, 2))
        options = dict(start=start, end=end, limit=rng.randint(1, 4), reverse=True, keys_only=True)
        chosen = {name: value for name, value in options.items() if rng.random() < 0.4}
        return step("scan", prefix=prefix + b"k", runs=[run], **chosen)

    keys, hot = [prefix + b"k%d" % n for n in range(9)], prefix + b"hot"
    cluster.split(keys[4])
    for seed in range(40):
        rng = random.Random(seed)
        db.batch(steps=[step("delete", key) if rng.random() < 0.3 else step("put", key, key)
                        for key in keys])
        first, second = [read(1) for _ in range(3)], [read(2) for _ in range(4)]
        second += [{**each, "runs": [2]} for each in first]
        own = [step("delete", rng.choice(keys)), step("put", rng.choice(keys), b"own")]
        result = db.transact(steps=[
            step("get", hot, runs=[1]), *own, *first, *second, step("interfere", rng.choice(keys)),
            interfere(hot, 1)])
        assert result["runs"] == 2, seed
        plain = db.transact(steps=[*own, *({**each, "runs": [1]} for each in second)])
        assert result["reads"] == plain["reads"], seed


def test_Scan_ContinuesBehindARefreshedSpan_ThatEndsWithTheLongestKey(db, cluster, prefix):
    longest, last = prefix.ljust(4096, b"a"), prefix + b"b"
    cluster.put_all([longest, last], "1")
    steps = [step("scan", prefix=prefix, limit=1), step("interfere", longest)]
    [items] = db.transact(steps=[*steps, step("put", last, b"")])["reads"]
    assert [item["key"] for item in items] == [last]


@pytest.mark.smoke
def test_ReadOnlyFunction_EndsWithItsSecondRun_WhileItsKeysKeepChanging(db, cluster, prefix):
    a, b = prefix + b"a", prefix + b"z"
    cluster.split(b)
    steps = [step("get", a), step("scan", prefix=b), interfere(a, 1, 2, 3), interfere(b, 1, 2, 3)]
    assert db.transact(steps=steps)["runs"] == 2
    assert [each["consistent"] for each in bodies(cluster, "txn/refresh")] == [True]
    assert len(bodies(cluster, "txn")) == 1
    assert not any(each.header("Idempotency-Key") for each in cluster.plan.requests
                   if each.is_for("txn|txn/refresh"))


def test_ReadOnlyFunction_UsesItsWholeTimeout_AfterASlowValidation(drivers, cluster, new_proxy,
                                                                   prefix):
    """A transaction with writes would give up, so that no commit is cut off."""

    def finishes(driver):
        def delay(request):
            if request.is_for("txn"):
                time.sleep(max(began + 4.2 - time.monotonic(), 0))

        key, began = prefix + driver.language.encode(), time.monotonic()
        db = driver.open([new_proxy(cluster.nodes[1], choose=delay).address], timeout=6)
        steps = [step("get", key), step("get", prefix), interfere(key, 1)]
        return outcome(db.begin("transact", steps=steps)) == "ok"

    # A busy machine may need another round.
    at_once(lambda each: eventually(lambda: finishes(each), each.language, 60), drivers)


def test_SingleGet_NeedsNoValidation_ButAPageOfAScanDoes(db, cluster, prefix):
    assert db.transact(steps=[step("get", prefix), interfere(prefix, 1)])["runs"] == 1
    assert not bodies(cluster, "txn")
    assert db.transact(steps=[step("scan", prefix=prefix), interfere(prefix, 1)])["runs"] == 2


def test_ReadOnlyFunction_ThatReadsNewKeys_ReservesThoseOfAllRuns(db, cluster, prefix):
    keys = [prefix + name for name in (b"a", b"b", b"c")]
    steps = [step("get", prefix), *(step("get", key, runs=[n + 1]) for n, key in enumerate(keys))]
    assert db.transact(steps=[*steps, interfere(prefix, 1, 2)])["runs"] == 3
    _, refresh = bodies(cluster, "txn/refresh")
    assert selectors(refresh, prefix) == dict.fromkeys(["", "a", "b"], ("read", True))
    assert [each["id"] for each in bodies(cluster, "txn/release")] == [refresh["reserve"]["id"]]


@pytest.mark.smoke
def test_SecondConflict_ReservesTheStableKeys_AndTheCommitEndsThat(db, cluster, prefix):
    lock = db.handle()
    lock.lock(prefix + b"lock", ttl=3600)
    cluster.plan.requests.clear()
    steps = [
        step("require", name=lock.fields["name"]), step("get", prefix + b"read"),
        step("get", prefix + b"both"), step("add", prefix + b"both", by="1"),
        step("add", prefix + b"added", by="1"), step("put", prefix + b"put", b""),
        step("scan", prefix=prefix + b"seats/", keys_only=True),
        step("put", prefix + b"seats/mine", b""),
        *(step("put", prefix + b"order/%d" % run, b"", runs=[run]) for run in (1, 2, 3)),
    ]
    assert db.transact(steps=[*steps, interfere(prefix + b"read", 1, 2)])["runs"] == 3
    _, refresh = bodies(cluster, "txn/refresh")
    assert selectors(refresh, prefix) == {
        "read": ("read", True), "both": ("write", True), "added": ("add", False),
        "put": ("write", False), "seats/..": ("write", False)}
    reserve = refresh["reserve"]
    assert 50 <= reserve["ms"] <= 2000 and 0 < int(reserve["id"]) < 2**63
    commit = [request for request in cluster.plan.requests if request.is_for("txn")][-1]
    assert commit.header("Multiraft-Reservation") == reserve["id"]
    adds = [each["add"] for each in json.loads(commit.body)["then"] if "add" in each]
    assert [add.get("sum") for add in adds] == [None, False]
    assert not bodies(cluster, "txn/release") and not reads_after_last_refresh(cluster)


def test_Reservation_IsReleased_IfItsRunFailsOrUsesOtherKeys_OrTheRefreshFails(db, cluster, prefix):
    def refuse_reserving(request):
        return problem(403, "forbidden") if b'"reserve"' in request.body else None

    a, b = prefix + b"a", prefix + b"b"
    steps = [step("get", a), step("put", b, b"", runs=[1, 2]), interfere(a, 1, 2)]
    for last, choose in ((step("abort", runs=[3]), None), (step("put", a, b""), None),
                         (step("put", b, b""), refuse_reserving)):
        cluster.heal()
        cluster.plan.choose = choose or cluster.plan.choose
        if last["op"] == "abort":
            assert db.failure("transact", steps=[*steps, last]).kind == "Aborted"
        else:
            assert db.transact(steps=[*steps, last])["runs"] == 3
        reserve = bodies(cluster, "txn/refresh")[-1]["reserve"]
        assert [each["id"] for each in bodies(cluster, "txn/release")] == [reserve["id"]], last


def test_Cancellation_DuringARefresh_ReleasesItsReservation(drivers, cluster, prefix):
    def is_released():
        steps = [step("get", prefix), step("put", prefix, b""), interfere(prefix, 1, 2)]
        assert db.failure("transact", steps=steps, cancel_after=1).kind == "Cancelled"
        reserved = [each["reserve"]["id"] for each in bodies(cluster, "txn/refresh")
                    if "reserve" in each]
        return any(each["id"] in reserved for each in bodies(cluster, "txn/release"))

    cluster.plan.choose = lambda each: Fault.SILENCE if b'"reserve"' in each.body else None
    for driver in drivers:
        if driver.language != "python":  # A thread cannot be cancelled.
            db = driver.open(cluster.endpoints)
            cluster.plan.requests.clear()
            eventually(is_released, f"a release by {driver.language}")


def test_SixteenthConflict_ReservesTheKeysOfAllRuns(db, cluster, prefix):
    steps = []
    for run in range(1, 17):
        key = prefix + b"%x" % (run - 1)
        steps += [step("get", key, runs=[run]), step("put", key, b"", runs=[run])]
        steps += [interfere(key, run)]
    assert db.transact(steps=steps)["runs"] == 17
    _, refresh = bodies(cluster, "txn/refresh")
    assert selectors(refresh, prefix) == dict.fromkeys("0123456789abcdef", ("write", True))


def test_StableKey_BesideChangingReads_IsReservedAtTheFourthConflict(db, cluster, prefix):
    hot = prefix + b"hot"
    steps = [step("get", prefix + b"%d" % run, runs=[run]) for run in range(1, 6)]
    steps += [step("get", hot), step("put", hot, b""), interfere(hot, 1, 2, 3, 4)]
    assert db.transact(steps=steps)["runs"] == 5
    _, refresh = bodies(cluster, "txn/refresh")
    assert selectors(refresh, prefix) == {"hot": ("write", True)}


def test_Refresh_ThatIsLost_DoesNotFailTheTransaction(db, cluster, prefix):
    faults = iter([Fault.DROP_RESPONSE, Fault.REPEAT, Fault.DROP_RESPONSE, Fault.REPEAT])
    cluster.plan.choose = lambda each: next(faults, None) if each.is_for("txn/refresh") else None
    steps = [step("get", prefix), step("add", prefix, by="1"), interfere(prefix, 1, 2)]
    assert db.transact(steps=steps) == {"runs": 3, "reads": [b"7"]}
    assert db.get(prefix)["value"] == b"8"


def test_ManyRivals_AllFinish_AlsoIfTheyOutnumberTheSlotsOfTheirClient(drivers, cluster, prefix):
    a, b = prefix + b"a", prefix + b"z"
    cluster.split(b)
    cluster.put_all([a, b], "1000")
    for done, driver in enumerate(drivers, 1):
        db = driver.open(cluster.endpoints, timeout=REPLY_DEADLINE_S - 10)
        replies = [db.begin("transfer", **{"from": a, "to": b, "amount": 1}) for _ in range(140)]
        for reply in replies:
            reply.result(REPLY_DEADLINE_S)
        balances = [int(item["value"]) for item in db.get_many(keys=[a, b])]
        assert balances == [1000 - 140 * done, 1000 + 140 * done], driver.language


def test_Refresh_BelowClusterVersion6_FailsTheTransaction(drivers, cluster, prefix):
    def check(driver):
        db = driver.open(cluster.endpoints, timeout=4)
        key = db.own(prefix)
        steps = [step("get", key), step("put", key, b"never"), interfere(key, 1)]
        error = db.failure("transact", steps=steps)
        assert (error.kind, error.code) == ("Unavailable", "upgrade_needed"), driver.language
        assert db.get(key)["value"] == b"7"

    refusal = problem(503, "upgrade_needed")
    cluster.plan.choose = lambda request: refusal if request.is_for("txn/refresh") else None
    at_once(check, drivers)


def test_ExplicitGroup_GetsNoRefresh(db, cluster, prefix):
    steps = [step("get", prefix), step("add", prefix + b"n", by="1"), interfere(prefix, 1, 2)]
    assert db.group(7).transact(steps=steps)["runs"] == 3
    assert not bodies(cluster, "txn/refresh")
