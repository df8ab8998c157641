"""What every client must do, with faults that the proxies inject at chosen requests."""

import json
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest
from driver import REPLY_DEADLINE_S, Driver
from fault_proxy import Fault, FaultProxy, Page, Plan
from harness import BIN, PORTS, eventually
from security import Directory


@pytest.fixture
def db(driver, cluster):
    return driver.open(cluster.endpoints)


def problem(status, code, outcome="not_applied"):
    """A refusal that looks like a node's."""
    body = {"status": status, "code": code, "detail": code, "outcome": outcome, "request_id": "1"}
    body["retryable"] = status in (429, 503)
    headers = "Multiraft-Served-By: 1\r\nContent-Type: application/problem+json\r\n"
    return Page(status, headers, json.dumps(body), forwards=False)


def step(op, *key_and_value):
    return {"op": op, **dict(zip(("key", "value"), key_and_value))}


def changes(watch, count):
    return [(e["type"], e["key"], e["value"]) for e in (watch.next() for _ in range(count))]


def at_once(function, items):
    with ThreadPoolExecutor(len(items)) as pool:
        return list(pool.map(function, items))


# -- Keys.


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


def test_Put_WithATtl_GetsAnExpiryTime(db, cluster, prefix):
    db.put(prefix, b"", ttl=1000)
    response = cluster.ask("GET", "/v1/kv/" + prefix.decode())
    assert 800 < int(response.headers["Multiraft-Expires-In"]) <= 1002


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
        (db.failure("transact", steps=[step("delete", b"%d" % n) for n in range(1025)]), ["1024"]),
    ):
        assert error.kind == "InvalidRequest"
        assert any(limit in error.message.lower() + error.message for limit in limits)
    assert cluster.plan.key_requests() == []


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


def test_Group_ThroughANodeWithoutAReplica_HasItsOwnKeys(db, prefix):
    group = db.group(7)
    watch = group.watch(prefix=prefix)
    assert group.add(prefix, by="2") == "2"
    assert group.transact(steps=[step("get", prefix), step("put", prefix, b"3")])["reads"] == [b"2"]
    assert changes(watch, 2) == [("put", prefix, b"2"), ("put", prefix, b"3")]
    watch.unwatch()
    assert [item["value"] for item in group.scan(prefix=prefix)] == [b"3"]
    assert db.get(prefix) is None
    error = db.group(99).failure("get", prefix)
    assert (error.kind, error.code) == ("InvalidRequest", "no_such_group")


def test_Environment_OfMultiraftctl_SelectsTheSameGroup(db, cluster, prefix, monkeypatch):
    monkeypatch.setenv("MULTIRAFTCTL_ENDPOINTS", ",".join(cluster.endpoints))
    monkeypatch.setenv("MULTIRAFTCTL_GROUP", "7")
    driver = Driver(db.driver.language)
    driver.open(None).put(prefix, b"in the group")
    assert driver.open(cluster.endpoints).get(prefix) is None
    driver.close_clients()
    driver.stop()
    assert db.group(7).get(prefix)["value"] == b"in the group"


# -- Retries.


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


def test_Retries_OfAWriteInDoubt_KeepItsKeyAndTime_AndGetItsVerdict(db, cluster, prefix):
    db.put(prefix, b"text")
    cluster.plan.script(Fault.DROP_RESPONSE, problem(503, "unavailable"))
    error = db.failure("add", prefix, by="1")
    assert (error.kind, error.code) == ("InvalidRequest", "not_a_number")
    requests = cluster.plan.key_requests()
    (stamp,) = {(r.header("Idempotency-Key"), r.header("Idempotency-Time")) for r in requests}
    assert len(requests) >= 3 and all(stamp)


def test_Write_InDoubt_IsNeverReportedAsNotApplied(db, cluster, prefix):
    full = problem(507, "no_space")
    cluster.plan.script(then=full)
    assert db.failure("put", prefix, b"").kind == "Unavailable"
    expired = problem(504, "idempotency_key_expired", "unknown")
    for last in full, expired, problem(403, "forbidden"), problem(413, "too_large"):
        cluster.plan.script(Fault.DROP_RESPONSE, then=last)
        assert db.failure("put", prefix, b"").kind == "OutcomeUnknown"


def test_Write_InDoubtWithoutTheClustersTime_IsNotRetried(db, cluster, prefix):
    old_probe = Page(200, "Multiraft-Served-By: 1\r\n")
    faults = {b"GET /livez": old_probe, b"PUT /v1/kv": Fault.DROP_RESPONSE}
    cluster.plan.choose = lambda request: faults.get(request.head[:10])
    assert db.failure("put", prefix, b"v").kind == "OutcomeUnknown"
    assert len([request for request in cluster.plan.requests if request.body == b"v"]) <= 1


def test_Calls_WithoutAResponse_EndAtTheirDeadline(drivers, cluster, prefix):
    cluster.plan.script(then=Fault.SILENCE)

    def check(driver):
        db, value = driver.open(cluster.endpoints, timeout=1), driver.language.encode()
        assert db.failure("get", prefix).kind == "Unavailable"
        kind = db.failure("put", prefix, value).kind
        was_sent = any(request.body == value for request in cluster.plan.requests)
        assert kind == "OutcomeUnknown" or (kind == "Unavailable" and not was_sent)

    at_once(check, drivers)


def test_Read_NeverTakesThePageOfAProxy_NorFollowsItsRedirect(db, cluster, prefix):
    db.put(prefix, b"the value")
    elsewhere = FaultProxy(PORTS.take(), cluster.nodes[1].api_port, Plan())
    redirect = Page(307, f"Location: http://{elsewhere.address}/livez\r\n")
    for fault in Page(200), Page(404), Page(502), redirect, Fault.CUT_RESPONSE:
        cluster.plan.script(fault)
        assert db.get(prefix)["value"] == b"the value"
    elsewhere.close()
    assert elsewhere.plan.connections == 0


def test_Endpoint_ThatFallsSilent_IsReplacedByALearnedNode(drivers, cluster, prefix):
    clients = [driver.open(cluster.endpoints[:1]) for driver in drivers]
    for db in clients:
        # On a slow machine, the first discovery may time out.
        cluster.heal()
        eventually(
            lambda: not db.get(prefix) and any(r.is_for("nodes") for r in cluster.plan.requests),
            "the client asks for the nodes",
        )
    silent = cluster.proxies[0].plan = Plan(choose=lambda request: Fault.SILENCE)
    at_once(lambda db: [db.add(prefix, by="1") for _ in range(20)], clients)
    assert clients[0].get(prefix)["value"] == b"%d" % (20 * len(clients))
    assert len(silent.requests) <= 4 * len(clients)


@pytest.mark.parametrize("fault", [Fault.SILENCE, problem(503, "unavailable")])
def test_Connections_ToAFailedNodeBehindABalancer_AreAllReplaced(drivers, cluster, prefix, fault):
    def choose(request):
        return problem(403, "forbidden") if request.is_for("cluster") else Fault.DELAY

    def check(driver):
        balancer = balancers[driver]
        db = driver.open([balancer.address])
        while len(balancer.sockets) < 6:
            at_once(db.get, [prefix] * 8)
        balancer.spoil_connections(fault)
        assert db.get(prefix) is None
        balancer.close()
        return driver.language, balancer.spoiled_requests

    node_port = cluster.nodes[1].api_port
    balancers = {driver: FaultProxy(PORTS.take(), node_port, Plan(choose)) for driver in drivers}
    failures = dict(at_once(check, drivers))
    assert max(failures.values()) <= 4, failures


def test_LearnedAddresses_OfAnotherCluster_AreNotUsed(drivers, cluster, new_cluster, prefix):
    stranger = new_cluster().start(1)[1]
    entrance = FaultProxy(PORTS.take(), cluster.nodes[1].api_port, Plan())
    try:
        for proxy in cluster.proxies:
            proxy.node = ("127.0.0.1", stranger.api_port)
        for count, driver in enumerate(drivers, 1):
            entrance.plan.script(Fault.DROP_RESPONSE)
            assert driver.open([entrance.address]).add(prefix, by="1") == str(count)
        assert cluster.plan.key_requests() == []
    finally:
        entrance.close()
        for proxy, node in zip(cluster.proxies, cluster.nodes):
            proxy.node = ("127.0.0.1", node.api_port)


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


def test_Transaction_SeesItsOwnWrites_AndCommitsOnce(db, cluster, prefix):
    get = step("get", prefix)
    steps = [get, step("put", prefix, b"1"), get, step("delete", prefix), get]
    cluster.plan.script(Fault.REPEAT, Fault.DROP_RESPONSE)
    result = db.transact(steps=[*steps, step("put", prefix, b"2")])
    assert result == {"runs": 1, "reads": [None, b"1", None]}
    assert db.get(prefix)["value"] == b"2"


def test_Transaction_WhoseReadsHaveChanged_RunsAgain(db, prefix):
    for number, ending in enumerate([[step("put", prefix, b"")], [], [step("abort")]]):
        key = prefix + b"%d" % number
        for value in b"was absent", b"was present":
            steps = [step("get", key), step("interfere", key, value), step("get", b"none"), *ending]
            assert db.transact(steps=steps) == {"runs": 2, "reads": [value, None]}


def test_Transaction_ThatFails_WritesNothing(db, prefix):
    steps = [step("get", prefix), step("put", prefix, b""), step("abort")]
    assert db.failure("transact", steps=steps).kind == "Aborted"
    assert db.get(prefix) is None


# -- Watches.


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
        assert sorted(changes(watch, 40)) == [("put", key, b"\xff") for key in keys]
    writer.delete(keys[0])
    for watch in watches:
        assert changes(watch, 1) == [("delete", keys[0], None)]
        watch.unwatch()


# -- Locks.


def test_Lock_AndMultiraftctl_ExcludeEachOther(db, cluster, prefix):
    command = [BIN / "multiraftctl", "--endpoints", cluster.nodes[1].url, "lock", prefix]
    lock = db.handle()
    cluster.plan.script(Fault.DROP_RESPONSE, Fault.DROP_RESPONSE)
    first = int(lock.lock(prefix, ttl=60))
    assert subprocess.run([*command, "--wait=0", "--", "true"]).returncode == 4
    lock.unlock()

    command += ["--ttl=60", "--wait=0", "--", "sh", "-c", "echo $MULTIRAFT_LOCK_TOKEN; cat"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as holder:
        second = int(holder.stdout.readline())
        cluster.heal()
        waiting = lock.begin("lock", prefix, ttl=60)
        eventually(lambda: any(r.is_for("watch") for r in cluster.plan.requests), "it waits")
        assert not waiting.done()
    assert first < second < int(waiting.result(REPLY_DEADLINE_S))
    assert holder.returncode == 0 and not lock.lost()
    lock.unlock()


def test_Lock_IsRenewed_AndLostWhenOverwrittenOrPartitioned(drivers, cluster, prefix):
    def overwrite(driver):
        db, key = driver.open(cluster.endpoints), prefix + driver.language.encode()
        lock = db.handle()
        token = int(lock.lock(key, ttl=15))
        eventually(lambda: int(db.get(key)["etag"]) > token, "a renewal")
        assert not lock.lost()
        db.put(key, b"another holder")
        eventually(lock.lost, "the lock is lost")
        lock.begin("unlock").exception(REPLY_DEADLINE_S)
        assert db.get(key)["value"] == b"another holder"
        lock.lock(key + b"/short", ttl=3)
        return lock

    locks = at_once(overwrite, drivers)
    cluster.plan.choose = lambda request: Fault.SILENCE
    for lock in locks:
        eventually(lock.lost, "the lock is lost")
    cluster.heal()
