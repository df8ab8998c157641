"""What every client must do, with faults that the proxies inject at chosen requests."""

import pytest
from driver import at_once, step
from fault_proxy import Fault, Page, problem
from harness import BIN, PORTS
from security import Directory


# -- Keys.


@pytest.mark.smoke
def test_Keys_OfAnyBytes_RoundTripOnFewConnections(db, cluster, prefix):
    for key in b".", b"..", b"a/../b", b"a+b %2F?#", bytes(range(256)), b"\xfe" * 4096:
        for value in b"", "\ufeffgrün".encode(), b"\xff\0":
            etag = db.put(key, value)
            item = {"key": key, "value": value, "etag": etag}
            assert db.get(key) == item
            assert db.scan(prefix=key) == [item]
        assert (db.delete(key), db.delete(key), db.get(key)) == (True, False, None)
    assert cluster.plan.connections < len(cluster.plan.requests) / 4


def test_Value_OfTheLargestSize_RoundTrips(db, prefix):
    value = bytes(range(256)) * (8 << 12)
    db.group(7).put(prefix, value)
    is_equal = db.group(7).get(prefix)["value"] == value
    assert is_equal


@pytest.mark.smoke
def test_Conditions_ThatDoNotHold_ChangeNothing(db, prefix):
    old = db.put(prefix, b"1", if_absent=True)
    new = db.put(prefix, b"2", if_match=old)
    for error in (
        db.failure("put", prefix, b"3", if_absent=True),
        db.failure("put", prefix, b"3", if_match=old),
        db.failure("delete", prefix, if_match=old),
    ):
        assert (error.kind, error.code) == ("ConditionFailed", "precondition_failed")
        assert error.request_id
    assert db.delete(prefix, if_match=new)


@pytest.mark.parametrize("reported, ttl", [("0", 1), ("31536002", 31_536_000)])
def test_Ttl_OfAnItem_IsOneThatAPutAccepts(db, cluster, new_proxy, prefix, reported, ttl):
    """A node reports 0 until it has deleted an expired key, and the clocks of nodes differ."""
    db.put(prefix, b"")

    def expiring(response):
        return response.with_header("Multiraft-Expires-In", reported)

    proxy = new_proxy(cluster.nodes[1], edit_response=expiring)
    assert db.driver.open([proxy.address]).get(prefix)["ttl"] == ttl


@pytest.mark.smoke
def test_Add_KeepsAll64Bits_AndReportsFailures(db, prefix):
    assert db.add(prefix, by=str(2**63 - 1)) == str(2**63 - 1)
    error = db.failure("add", prefix, by="1")
    assert (error.kind, error.code) == ("InvalidRequest", "overflow")
    assert db.add(prefix, by=str(-(2**63))) == "-1"


def test_Arguments_BeyondTheLimits_FailBeforeAnythingIsSent(db, cluster):
    for error, limits in (
        (db.failure("get", b""), ["4096"]),
        (db.failure("put", b"k" * 4097, b""), ["4096"]),
        (db.failure("put", b"k", bytes((8 << 20) + 1)), ["8388608", "8 MiB"]),
        (db.failure("put", b"k", b"", ttl=31_536_001), ["31536000"]),
        (db.failure("scan", prefix=b"a", start=b"b"), ["prefix"]),
        (db.failure("delete_prefix", prefix=b""), ["all keys"]),
        (db.failure("delete_span", start=b"", end=b"b"), ["both bounds"]),
        (db.failure("delete_span", start=b"a", end=b""), ["both bounds"]),
        (db.failure("delete_span", start=b"a", end=b"a"), ["greater"]),
        (db.failure("delete_span", start=b"b", end=b"a"), ["greater"]),
        (db.failure("delete_span", start=b"a", end=b"k" * 4097), ["4096"]),
        (db.failure("get_many", keys=[b"%d" % n for n in range(1025)]), ["1024"]),
        (db.failure("batch", steps=[step("delete", b"k")] * 1025), ["1024"]),
        (db.failure("txn", compare=[{"prefix": b"k", "count": 1025}]), ["1024"]),
        (db.failure("transact", steps=[step("delete", b"%d" % n) for n in range(1025)]), ["1024"]),
    ):
        assert error.kind == "InvalidRequest"
        assert any(limit in error.message.lower() + error.message for limit in limits)
    assert cluster.plan.key_requests() == []


@pytest.mark.smoke
def test_Scan_OverPagesAndRanges_ReturnsEachKeyOnce(drivers, cluster, prefix):
    keys = [prefix + b"%04d" % n for n in range(1300)]
    cluster.put_all(keys, "v")
    cluster.split(keys[100], keys[100] + b"a", keys[100] + b"b")
    for driver in drivers:
        db = driver.open(cluster.endpoints)
        for arguments, expected in (
            ({"prefix": prefix}, keys),
            ({"prefix": prefix, "reverse": True, "limit": 1250}, keys[::-1][:1250]),
            ({"start": keys[90], "end": keys[110]}, keys[90:110]),
            ({"start": keys[90], "end": keys[110], "reverse": True}, keys[90:110][::-1]),
            ({"prefix": prefix + b"none"}, []),
        ):
            cluster.plan.script(Fault.REPEAT, Fault.CUT_RESPONSE)
            assert [item["key"] for item in db.scan(**arguments)] == expected, driver.language


@pytest.mark.smoke
def test_DeleteSpan_OverRanges_RemovesOnlyItsKeys(drivers, cluster, prefix):
    keys = [prefix + b"&\0%d" % n for n in range(6)]
    cluster.split(keys[2], keys[3])
    longest = [key.ljust(4096, b"\xff") for key in keys]
    for driver in drivers:
        client = driver.open(cluster.endpoints)
        for db in client, client.group(7):
            db.batch(steps=[step("put", key, b"") for key in keys])
            cluster.plan.script(Fault.DROP_RESPONSE)
            assert db.delete_span(start=keys[1], end=keys[4]) is None
            assert [item["key"] for item in db.scan(prefix=prefix)] == [keys[0], *keys[4:]]
            db.delete_span(start=longest[0], end=longest[4])
            assert [item["key"] for item in db.scan(prefix=prefix)] == [keys[0], keys[5]]


@pytest.mark.smoke
def test_Group_ThroughANodeWithoutAReplica_HasItsOwnKeys(db, prefix):
    group = db.group(7)
    watch = group.watch(prefix=prefix)
    assert group.add(prefix, by="2") == "2"
    assert group.transact(steps=[step("get", prefix), step("put", prefix, b"3")])["reads"] == [b"2"]
    assert watch.changes(2) == [("put", prefix, b"2"), ("put", prefix, b"3")]
    watch.unwatch()
    assert [item["value"] for item in group.scan(prefix=prefix)] == [b"3"]
    assert db.get(prefix) is None
    error = db.group(99).failure("get", prefix)
    assert (error.kind, error.code) == ("InvalidRequest", "no_such_group")


# -- Retries.


@pytest.mark.smoke
def test_Write_WhateverHappensToAnAttempt_IsAppliedOnce(db, cluster, prefix):
    faults = [Fault.DROP_REQUEST, Fault.DROP_RESPONSE, Fault.CUT_RESPONSE, Fault.REPEAT, Fault.HOLD]
    faults += [Page(502), Page(404), Page(200, forwards=False), problem(429, "overloaded")]
    for count, fault in enumerate(faults, 1):
        cluster.plan.script(fault)
        assert db.add(prefix, by="1") == str(count), fault
        cluster.plan.script(fault)
        etag = db.put(prefix + b"new", b"", if_absent=True)
        cluster.plan.script(fault)
        assert db.delete(prefix + b"new", if_match=etag), fault
    for proxy in cluster.proxies:
        proxy.release_held()
    assert [item["value"] for item in db.scan(prefix=prefix)] == [b"%d" % len(faults)]


@pytest.mark.smoke
def test_Retries_OfAWriteInDoubt_KeepItsKeyAndTime_AndGetItsVerdict(db, cluster, prefix):
    db.put(prefix, b"text")
    cluster.plan.script(Fault.DROP_RESPONSE, problem(503, "unavailable"))
    error = db.failure("add", prefix, by="1")
    assert (error.kind, error.code) == ("InvalidRequest", "not_a_number")
    requests = cluster.plan.key_requests()
    (stamp,) = {(r.header("Idempotency-Key"), r.header("Idempotency-Time")) for r in requests}
    assert len(requests) >= 3 and all(stamp)


@pytest.mark.smoke
def test_Attempts_HaveIdsOfTheirOwn_AndTellTheNodeHowLongToWait(db, cluster, prefix):
    cluster.plan.script(Fault.DROP_RESPONSE, problem(503, "unavailable"))
    db.put(prefix, b"")
    db.get(prefix)
    ids = [request.header("X-Request-Id") for request in cluster.plan.requests]
    assert all(ids) and len(set(ids)) == len(ids)
    for request in cluster.plan.key_requests():
        assert request.header("Multiraft-Leader-Wait") == "250"
        assert 0 < int(request.header("Multiraft-Timeout")) <= 89_500


@pytest.mark.smoke
def test_Write_InDoubt_IsNeverReportedAsNotApplied(db, cluster, prefix):
    full = problem(507, "no_space")
    cluster.plan.script(then=full)
    assert db.failure("put", prefix, b"").kind == "Unavailable"
    expired = problem(504, "idempotency_key_expired", "unknown")
    for last in full, expired, problem(403, "forbidden"), problem(413, "too_large"):
        cluster.plan.script(Fault.DROP_RESPONSE, then=last)
        assert db.failure("put", prefix, b"").kind == "OutcomeUnknown"


@pytest.mark.smoke
def test_Write_InDoubtWithoutTheClustersTime_IsNotRetried(db, cluster, prefix):
    early_probe = Page(200, "Multiraft-Served-By: 1\r\nMultiraft-Bundles: true\r\n")
    faults = {b"GET /livez": early_probe, b"PUT /v1/kv": Fault.DROP_RESPONSE}
    cluster.plan.choose = lambda request: faults.get(request.head[:10])
    assert db.failure("put", prefix, b"v").kind == "OutcomeUnknown"
    assert len([request for request in cluster.plan.requests if request.body == b"v"]) <= 1


def test_Write_WithoutTheClustersTime_IsNotHedged(drivers, new_proxy, cluster, prefix):
    def check(driver):
        proxy = new_proxy(cluster.nodes[1])
        proxy.plan.edit_response = lambda response: response.with_header("Multiraft-Time", None)
        proxy.plan.script(Fault.SILENCE)
        error = driver.open([proxy.address], timeout=4).failure("put", prefix, b"")
        assert (error.kind, len(proxy.plan.key_requests())) == ("OutcomeUnknown", 1), error

    at_once(check, drivers)


def test_Write_WhoseHedgeIsRejected_StaysInDoubt(drivers, new_proxy, cluster, prefix):
    def check(driver):
        proxy = new_proxy(cluster.nodes[1])
        proxy.plan.script(Fault.SILENCE, then=problem(503, "unavailable"))
        error = driver.open([proxy.address], timeout=4).failure("put", prefix, b"")
        assert error.kind == "OutcomeUnknown", error

    at_once(check, drivers)


@pytest.mark.smoke
def test_Calls_WithoutAResponse_EndAtTheirDeadline(drivers, cluster, prefix):
    cluster.plan.script(then=Fault.SILENCE)

    def check(driver):
        db, value = driver.open(cluster.endpoints, timeout=1), driver.language.encode()
        assert db.failure("get", prefix).kind == "Unavailable"
        kind = db.failure("put", prefix, value).kind
        was_sent = any(request.body == value for request in cluster.plan.requests)
        assert kind == "OutcomeUnknown" or (kind == "Unavailable" and not was_sent)

    at_once(check, drivers)


@pytest.mark.smoke
def test_Read_NeverTakesThePageOfAProxy_NorFollowsItsRedirect(db, cluster, new_proxy, prefix):
    db.put(prefix, b"the value")
    elsewhere = new_proxy(cluster.nodes[1])
    redirect = Page(307, f"Location: http://{elsewhere.address}/livez\r\n")
    for fault in Page(200), Page(404), Page(502), redirect, Fault.CUT_RESPONSE:
        cluster.plan.script(fault)
        assert db.get(prefix)["value"] == b"the value"
    assert elsewhere.plan.connections == 0


@pytest.mark.smoke
def test_Address_CaOrToken_ThatIsWrong_IsNamed(driver, secure_node, tmp_path):
    address, ca = f"localhost:{secure_node.api_port}", str(secure_node.security.ca_file)
    grants = [{"role": "writer", "group": "sharded", "prefix": "shop/"}]
    assert secure_node.ask("PUT", "/v1/auth/users/shop", {"grants": grants}).status == 200
    token = secure_node.ask("POST", "/v1/auth/users/shop/tokens", {}).json()["token"]
    driver.open([address], ca=ca, token=token).add(b"shop/visits", by="1")

    unused = f"127.0.0.1:{PORTS.take()}"
    other_ca = str(Directory(tmp_path / "other", BIN).ca_file)
    for db, kind, text in (
        (driver.open([unused], ca=ca, token=token), "Unavailable", unused),
        (driver.open([address], ca=other_ca, token=token), "Unavailable", "certificate"),
        (driver.open([address], ca=ca, token=token + "x"), "Unauthenticated", "token"),
        (driver.open([address], ca=ca, token=token), "Forbidden", "writer"),
    ):
        error = db.failure("add", b"bank/visits", by="1")
        assert error.kind == kind and text in error.message
        assert token not in error.message


# -- Transactions.


@pytest.mark.smoke
def test_Transaction_SeesItsOwnWrites_AndCommitsOnce(db, cluster, prefix):
    get = step("get", prefix)
    steps = [get, step("put", prefix, b"1"), get, step("delete", prefix), get]
    cluster.plan.script(Fault.REPEAT, Fault.DROP_RESPONSE)
    result = db.transact(steps=[*steps, step("put", prefix, b"2")])
    assert result == {"runs": 1, "reads": [None, b"1", None]}
    assert db.get(prefix)["value"] == b"2"


@pytest.mark.smoke
def test_Transaction_WhoseReadsHaveChanged_RunsAgain(db, prefix):
    for number, ending in enumerate([[step("put", prefix, b"")], [], [step("abort")]]):
        key = prefix + b"%d" % number
        for value in b"was absent", b"was present":
            steps = [step("get", key), step("interfere", key, value), step("get", b"none"), *ending]
            assert db.transact(steps=steps) == {"runs": 2, "reads": [value, None]}


@pytest.mark.smoke
def test_Transaction_ThatFails_WritesNothing(db, prefix):
    steps = [step("get", prefix), step("put", prefix, b""), step("abort")]
    assert db.failure("transact", steps=steps).kind == "Aborted"
    assert db.get(prefix) is None


# -- Watches.


@pytest.mark.smoke
@pytest.mark.parametrize("ranges", [1, 2])
def test_Watch_CutWithinATransaction_DeliversEachChangeOnce(drivers, cluster, prefix, ranges):
    keys = [prefix + b"%02d" % n for n in range(40)]
    if ranges == 2:
        cluster.split(keys[20])
    cluster.plan.stream_bytes = lambda: 900
    watches = [driver.open(cluster.endpoints).watch(prefix=prefix) for driver in drivers]
    cluster.heal()
    writer = drivers[0].open(cluster.endpoints)
    writer.transact(steps=[step("put", key, b"\xff") for key in keys])
    for watch in watches:
        assert sorted(watch.changes(40)) == [("put", key, b"\xff") for key in keys]
    writer.delete(keys[0])
    for watch in watches:
        assert watch.changes(1) == [("delete", keys[0], None)]
        watch.unwatch()
