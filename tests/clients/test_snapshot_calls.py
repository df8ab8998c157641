"""Snapshots: their reads, their renewal and their release."""

import re
import time
from urllib.parse import unquote

import pytest
from driver import at_once
from fault_proxy import Fault, problem
from harness import eventually


def requests_of(plan, method):
    start = f"{method} /v1/snapshots".encode()
    return [request for request in plan.requests if request.head.startswith(start)]


def id_in_last_read(plan):
    return re.search(r"[?&]snapshot=([^& ]+)", plan.key_requests()[-1].head.decode())[1]


def exists(cluster, snapshot_id):
    status = cluster.nodes[1].ask("GET", f"/v1/kv?count_only=true&snapshot={snapshot_id}").status
    assert status in (200, 410), unquote(snapshot_id)
    return status == 200


@pytest.mark.smoke
def test_Snapshot_KeepsItsKeys_AndAWatchContinuesFromIt(drivers, cluster, prefix):
    keys = [prefix + name for name in (b"a", b"b", b"m", b"z\xff")]
    cluster.split(prefix + b"m")
    writer = drivers[0].open(cluster.endpoints)
    for key in keys:
        writer.put(key, b"old", **({"ttl": 3000} if key == keys[1] else {}))
    before = writer.scan(prefix=prefix)
    clients = [driver.open(cluster.endpoints) for driver in drivers]
    taken = [(db, *db.snapshot(prefix=prefix)) for db in clients]
    writer.put(keys[0], b"new")
    writer.delete(keys[2])
    writer.put(prefix + b"n", b"new")

    def check(each):
        def listed(**arguments):
            return [item["key"] for item in snapshot.scan(**arguments)]

        db, snapshot, instant = each
        assert abs(instant["time"] / 1000 - time.time()) < 3600
        assert [{**item, "ttl": 0} for item in snapshot.scan()] == [
            {**item, "ttl": 0} for item in before]
        assert (snapshot.get(keys[2]), snapshot.get(prefix + b"n")) == (before[2], None)
        assert 0 < snapshot.get(keys[1])["ttl"] <= 3000
        assert listed(start=keys[1]) == keys[1:] and listed(end=keys[1]) == keys[:1]
        assert listed(prefix=prefix + b"z") == keys[3:]
        assert listed(reverse=True, limit=3, keys_only=True) == keys[:0:-1]
        assert (snapshot.count(), snapshot.count(start=keys[2])) == (4, 2)
        watch = db.watch(prefix=prefix, position=instant["position"])
        assert sorted(watch.changes(3)) == [
            ("delete", keys[2], None), ("put", keys[0], b"new"), ("put", prefix + b"n", b"new")]

    at_once(check, taken)


def test_Scan_OfSeveralPages_SurvivesLostResponses(db, cluster, prefix):
    keys = [prefix + b"%04d" % number for number in range(1100)]
    cluster.put_all(keys, "old")
    faults = iter([Fault.DROP_RESPONSE])
    cluster.plan.choose = lambda each: next(faults, None) if each.is_for("snapshots") else None
    snapshot, _ = db.snapshot(start=keys[1], end=keys[-1])
    db.delete(keys[-2])
    for reverse in False, True:
        cluster.plan.script(None, Fault.CUT_RESPONSE)
        found = [item["key"] for item in snapshot.scan(reverse=reverse)]
        assert found == sorted(keys[1:-1], reverse=reverse)


def test_Snapshot_OfTheLongestPrefix_CanBeScanned(db, prefix):
    longest = prefix.ljust(4096, b"x")
    db.put(longest, b"")
    snapshot, _ = db.snapshot(prefix=longest)
    assert (snapshot.count(), snapshot.scan()) == (1, [snapshot.get(longest)])


def test_Mistakes_AreRefusedWithoutARequest(db, cluster, prefix):
    snapshot, _ = db.snapshot(prefix=prefix + b"m")
    cluster.plan.requests.clear()
    for error in (
        snapshot.failure("get", prefix),
        snapshot.failure("scan", prefix=prefix),
        snapshot.failure("scan", start=prefix + b"z"),
        snapshot.failure("count", end=prefix + b"z"),
        db.handle().failure("snapshot", prefix=prefix, ttl=2),
        db.handle().failure("snapshot", prefix=prefix, ttl=86_401),
        db.handle().failure("snapshot", start=b"b", end=b"a"),
        db.handle().failure("feed", feed="a/b"),
        db.handle().failure("feed", feed="billing", checkpoint=0.01),
        db.handle().failure("feed", feed="billing", position="a b"),
    ):
        assert error.kind == "InvalidRequest", error
    assert not any(each.is_for("kv|feeds") for each in cluster.plan.requests)
    assert not requests_of(cluster.plan, "POST")


@pytest.mark.smoke
@pytest.mark.parametrize("closing", ["release", "close"])
def test_Snapshot_IsReleased_WithItselfOrItsClient(db, cluster, prefix, closing):
    snapshot, _ = db.snapshot(prefix=prefix, ttl=3600)
    assert snapshot.count() == 0
    snapshot_id = id_in_last_read(cluster.plan)
    assert exists(cluster, snapshot_id)
    snapshot.call(closing)
    eventually(lambda: not exists(cluster, snapshot_id), "the snapshot is released")
    error = snapshot.failure("get", prefix)
    assert (error.kind, error.code) == ("InvalidRequest", "closed")


def test_Snapshot_ThatTheClusterHasDropped_IsExpired(db, cluster, prefix):
    snapshot, _ = db.snapshot(prefix=prefix)
    assert snapshot.get(prefix) is None
    snapshot_id = id_in_last_read(cluster.plan)
    cluster.ask("DELETE", f"/v1/snapshots/{snapshot_id}")
    eventually(
        lambda: all(node.ask("GET", f"/v1/kv?snapshot={snapshot_id}").status == 410
                    for node in cluster.nodes), "no replica has the snapshot")
    for error in snapshot.failure("get", prefix), *map(snapshot.failure, ("scan", "count")):
        assert (error.kind, error.code) == ("SnapshotExpired", "snapshot_expired")
    snapshot.release()


@pytest.mark.long
def test_Renewals_ContinueAfterAFailure_AndEndAfterA410(drivers, cluster, new_proxy, prefix):
    def check(driver):
        def renewals():
            return len(requests_of(proxy.plan, "PATCH"))

        def refuse_renewals(page):
            proxy.plan.choose = lambda each: page if each.head.startswith(b"PATCH") else None

        proxy = new_proxy(cluster.nodes[1])
        # The client asks for a short time to live, but a slow machine must not let that pass.
        proxy.plan.edit_request = lambda request: (
            request if not request.is_for("snapshots") or not request.body
            else with_body(request, re.sub(rb'"ttl": ?3\b', b'"ttl":300', request.body)))
        refuse_renewals(problem(507, "no_space"))
        db = driver.open([proxy.address])
        snapshot, _ = db.snapshot(prefix=prefix, ttl=3)
        eventually(lambda: renewals() >= 2, f"{driver.language} retries the renewal")
        refuse_renewals(None)
        failed = renewals()
        eventually(lambda: renewals() >= failed + 2, f"{driver.language} keeps renewing")
        assert re.fullmatch(rb'\{"ttl": ?3\}\s*', requests_of(proxy.plan, "PATCH")[-1].body)
        assert snapshot.count() == 0

        refuse_renewals(problem(410, "snapshot_expired"))
        served = renewals()
        eventually(lambda: renewals() > served, f"{driver.language} gets the 410")
        # Two more renewals would be due while this watch waits in vain.
        assert db.watch(prefix=prefix).next(wait=2) is None
        assert renewals() <= served + 2

    def with_body(request, body):
        changed = request.with_header("Content-Length", str(len(body)))
        changed.body = body
        return changed

    at_once(check, drivers)


@pytest.mark.long
def test_Release_InAnOutage_ReportsNoError(drivers, cluster, new_proxy, prefix):
    def check(driver):
        proxy = new_proxy(cluster.nodes[1])
        snapshot, _ = driver.open([proxy.address]).snapshot(prefix=prefix)
        proxy.plan.choose = lambda request: Fault.SILENCE
        snapshot.release()

    at_once(check, drivers)


def open_by_id(db, snapshot_id, **options):
    handle = db.handle()
    handle.call("open_snapshot", text=snapshot_id, **options)
    return type(db)(db.driver, **handle.fields, snapshot=handle.fields["name"])


@pytest.mark.smoke
def test_DetachedSnapshot_ServesOtherClients_UntilOneClosesIt(drivers, cluster, prefix):
    keys = [prefix + b"%d" % n for n in range(3)]
    for number, driver in enumerate(drivers):
        cluster.put_all(keys, "old")
        db = driver.open(cluster.endpoints)
        taken, fields = db.snapshot(prefix=prefix, ttl=600)
        taken.detach()
        assert taken.failure("count").code == "closed"
        taken.release()
        driver.close_clients()
        cluster.put_all(keys, "new")

        other = drivers[number - 1]
        opened = open_by_id(other.open(cluster.endpoints), fields["id"], ttl=600)
        page = opened.scan(start=keys[1], limit=5)
        assert [(item["key"], item["value"]) for item in page] == [(k, b"old") for k in keys[1:]]
        assert (opened.count(), opened.get(keys[0])["value"]) == (3, b"old")
        assert [item["key"] for item in opened.scan(reverse=True)] == keys[::-1]
        for op, arguments in ("get", {"key": b"zzz"}), ("scan", {"prefix": b"zzz"}):
            assert opened.failure(op, **arguments).kind == "InvalidRequest"
        other.close_clients()

        db = driver.open(cluster.endpoints)
        open_by_id(db, fields["id"]).release()
        assert db.handle().failure("open_snapshot", text=fields["id"]).kind == "SnapshotExpired"


def test_OpeningASnapshot_ChangesItsExpiry_OnlyWithATtl(db, cluster, prefix):
    def expiry():
        listed = node.ask("GET", "/v1/snapshots").json()["snapshots"]
        return next(each["expires_at"] for each in listed if each["id"] == made["id"])

    node = cluster.nodes[1]
    made = node.ask("POST", "/v1/snapshots", {"prefix": prefix.decode(), "ttl": 3600}).json()
    before = expiry()
    open_by_id(db, made["id"])
    assert expiry() == before
    opened = open_by_id(db, made["id"], ttl=600)
    assert expiry() < before
    opened.release()


def test_BadSnapshotId_IsRefused(db):
    for text in "", "../feeds/x", "a b", "a&b=c", "abc\n", "x" * 20_000, "AAAA":
        assert db.handle().failure("open_snapshot", text=text).kind == "InvalidRequest", text[:9]
