"""Appends, as calls and in the function of a transaction."""

import base64
import re

import pytest
from driver import at_once, step
from fault_proxy import Fault
from test_retry_texts import in_doubt
from test_transactions import commits

TTL = 1000


def append(prefix, value, **options):
    return step("append", prefix=prefix, value=value, **options)


def entries(db, log):
    return [(item["key"], item["value"]) for item in db.scan(prefix=log)]


def values(db, log):
    return [value for _, value in entries(db, log)]


@pytest.mark.smoke
@pytest.mark.parametrize("group", [None, 7], ids=["sharded", "group"])
@pytest.mark.parametrize("name", [b"log/", b"\xff\xfe/"], ids=["text", "binary"])
def test_Appends_ReturnRisingKeys(db, prefix, group, name):
    db, log = db.group(group) if group else db, prefix + name
    keys = [db.append(log, b"", ttl=TTL), db.append(log, b"\xff")]
    steps = [append(log, b"2"), step("put", prefix, b""), append(log, b"3")]
    second, _, third = db.batch(steps=steps)
    outcome = db.txn(compare=[dict(key=prefix, exists=False)], then=[append(log, b"never")],
                     otherwise=[append(log, b"4")])
    keys += map(base64.b64decode, (second, third, *outcome["results"]))
    assert entries(db, log) == list(zip(keys, (b"", b"\xff", b"2", b"3", b"4")))
    assert all(re.fullmatch(rb"[0-9a-f]{20}", key.removeprefix(log)) for key in keys)
    assert ["ttl" in db.get(key) for key in keys[:2]] == [True, False]


@pytest.mark.smoke
def test_Transaction_DoesNotSeeItsAppends_AndCommitsThoseOfItsLastRun(db, prefix):
    log, read = prefix + b"log/", step("get", prefix)
    steps = [read, append(log, b"first run", runs=[1]), append(log, b"a"), append(log, b"a"),
             step("scan", prefix=log), append(log, b"b", ttl=TTL), step("interfere", prefix, b"1")]
    assert db.transact(steps=steps) == {"runs": 2, "reads": [b"1", []]}
    assert db.failure("transact", steps=[append(log, b"c"), step("abort")]).kind == "Aborted"
    db.transact(steps=[read, append(log, b"d")])
    db.transact(steps=[append(log, b"e")])
    assert values(db, log) == [b"a", b"a", b"b", b"d", b"e"]
    assert ["ttl" in item for item in db.scan(prefix=log, limit=3)] == [False, False, True]


def test_Appends_ThatAreInvalid_AreNotSent(db, cluster, prefix):
    for log, options in (b"", {}), (prefix.ljust(4077, b"x"), {}), (prefix, dict(ttl=0)):
        assert db.failure("append", prefix=log, value=b"", **options).kind == "InvalidRequest"
        for op in "batch", "transact":
            assert db.failure(op, steps=[append(log, b"", **options)]).kind == "InvalidRequest"
    two_logs = [append(prefix + b"a", b""), append(prefix + b"b", b"")]
    assert "one prefix" in db.failure("transact", steps=two_logs).message
    assert db.failure("transact", steps=[append(prefix, b"")] * 1025).code == "too_large"
    assert commits(cluster) == []
    assert db.failure("batch", steps=two_logs).kind == "InvalidRequest"
    assert len(db.append(prefix.ljust(4076, b"x"), b"")) == 4096


def test_Log_WithAKeyAboveItsNextId_IsBlocked(db, cluster, prefix):
    db.put(prefix + b"00ffffffffffffff0000", b"")
    error = db.failure("append", prefix=prefix, value=b"")
    assert (error.kind, error.code) == ("InvalidRequest", "log_blocked")
    assert db.failure("transact", steps=[append(prefix, b"")]).code == "log_blocked"
    assert db.count(prefix=prefix) == 1


def test_Append_InDoubt_HasOneKeyInEveryLanguage(db, drivers, cluster, prefix):
    log, clients = prefix + b"\xfb\xef\xff/", [each.open(cluster.endpoints) for each in drivers]
    cluster.plan.script(Fault.DROP_RESPONSE)
    assert [db.append(log, b"0")] == [key for key, _ in entries(db, log)]
    for op, arguments, result_for in [
        ("append", dict(prefix=log, value=b"1"), lambda key: key),
        ("batch", dict(steps=[append(log, b"2")]), lambda key: [key]),
        ("transact", dict(steps=[append(log, b"3")]), lambda key: None),
    ]:
        text = in_doubt(cluster.plan, db, op, **arguments)
        key = base64.b64encode(entries(db, log)[-1][0]).decode()
        assert [each.retry(text=text) for each in clients] == [result_for(key)] * len(clients)
    assert values(db, log) == [b"0", b"1", b"2", b"3"]


def test_Reader_AtItsCursor_MissesNoEntry_WhileTheLogIsSplit(drivers, cluster, prefix):
    def write(db):
        for number in range(25):
            own = db.own(prefix + b"z/") + b"/%02d" % number
            steps = [step("put", own, b""), append(log, own), step("add", prefix, by="1")]
            assert db.transact(steps=steps)["runs"] == 1

    def read(db):
        is_last = False
        while not is_last:
            is_last = len(finished) == len(clients)
            start = (seen[-1][0] if seen else log) + b"\0"
            if found := [(each["key"], each["value"]) for each in db.scan(prefix=log, start=start)]:
                assert db.get(found[-1][1])
                if len(seen) < 20 <= len(seen) + len(found):
                    cluster.split(found[-1][0])
            seen.extend(found)

    def work(db):
        try:
            read(db) if db is reader else write(db)
        finally:
            finished.append(db)

    log, seen, finished = prefix + b"log/", [], []
    cluster.split(log, prefix + b"z/")
    reader, *clients = [driver.open(cluster.endpoints) for driver in (drivers[0], *drivers)]
    at_once(work, [reader, *clients])
    assert seen == entries(reader, log) and len(seen) == 25 * len(clients)
    for db in clients:
        own = [value for _, value in seen if value.startswith(db.own(prefix + b"z/") + b"/")]
        assert own == sorted(own)


def test_Transactions_ThatScanTheirLog_AllCommit(drivers, cluster, prefix):
    def count(db):
        return [len(db.transact(steps=steps)["reads"][0]) for _ in range(5)]

    steps = [step("scan", prefix=prefix, keys_only=True), append(prefix, b"")]
    clients = [driver.open(cluster.endpoints) for driver in drivers]
    assert sorted(sum(at_once(count, clients), [])) == list(range(5 * len(clients)))
