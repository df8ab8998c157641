"""Retry texts that an application stores before its write is sent."""

import pytest
from driver import step
from fault_proxy import Fault, problem


@pytest.fixture
def journal(tmp_path):
    return tmp_path / "journal"


def hooked(db, journal, **fields):
    return type(db)(db.driver, **db.fields, journal=str(journal), **fields)


def texts_in(journal):
    return journal.read_text().split() if journal.exists() else []


def writes(key):
    add = step("add", key, by="1")
    return [("put", dict(key=key, value=b"1")),
            ("put", dict(key=key, value=b"1", keep_ttl=True, ttl=9999)),
            ("add", dict(key=key, by="1")), ("batch", dict(steps=[add])), ("txn", dict(then=[add])),
            ("transact", dict(steps=[step("get", key + b"/other"), add]))]


@pytest.mark.smoke
@pytest.mark.parametrize("group", [None, 7], ids=["sharded", "group"])
def test_Write_WhoseHookFails_IsNotSent_AndItsTextAppliesItOnce(drivers, cluster, prefix, journal,
                                                                group):
    clients = [driver.open(cluster.endpoints) for driver in drivers]
    for number, client in enumerate(clients):
        db, other = client.group(group) if group else client, clients[number - 1]
        for op, arguments in writes(prefix):
            db.delete(prefix)
            cluster.plan.requests.clear()
            assert hooked(db, journal, crash=True).failure(op, **arguments).kind == "Aborted"
            assert not any(each.header("Idempotency-Key") for each in cluster.plan.requests)
            assert db.get(prefix) is None
            results = [other.retry(text=texts_in(journal)[-1]) for _ in range(2)]
            assert (results[0], db.get(prefix)["value"]) == (results[1], b"1"), (db.language, op)


def test_Text_OfAWriteThatWasApplied_ChangesNothing(driver, cluster, prefix, journal):
    db = driver.open(cluster.endpoints)
    deletions = [("delete", dict(key=prefix)), ("delete_prefix", dict(prefix=prefix)),
                 ("delete_span", dict(start=prefix, end=prefix + b"z"))]
    for count, (op, arguments) in enumerate(writes(prefix) + deletions, 1):
        # The first write of a client also has to get the time of the cluster.
        cluster.plan.script(problem(503, "unavailable"))
        result = hooked(db, journal).call(op, **arguments)
        etag = db.put(prefix, b"5")
        assert len(texts_in(journal)) == count
        assert db.retry(text=texts_in(journal)[-1]) == (None if op == "transact" else result), op
        assert db.get(prefix)["etag"] == etag, op


def test_Reads_AndRetries_CallNoHook(db, prefix, journal):
    hooked(db, journal).put(prefix, b"")
    [text], failing = texts_in(journal), hooked(db, journal, crash=True)
    failing.get_many(keys=[prefix])
    failing.transact(steps=[step("get", prefix), step("scan", prefix=prefix)])
    failing.retry(text=text)
    assert texts_in(journal) == [text]


def test_Transaction_GivesATextForEachCommit_AndThatOfAConflictFails(db, prefix, journal):
    db.put(prefix, b"0")
    steps = [step("get", prefix), step("add", prefix, by="1"), step("interfere", prefix, b"5")]
    hooked(db, journal).transact(steps=steps)
    conflict, commit = (text for text in texts_in(journal) if ".transact." in text)
    assert db.failure("retry", text=conflict).kind == "ConditionFailed"
    assert db.retry(text=commit) is None
    assert db.get(prefix)["value"] == b"6"


def test_Failures_AreInDoubtOnlyIfAnAttemptWasLost(driver, cluster, prefix, journal):
    db = hooked(driver.open(cluster.endpoints), journal)
    cluster.plan.script(then=problem(403, "forbidden"))
    assert db.failure("put", prefix, b"").kind == "Forbidden"
    cluster.plan.script(Fault.DROP_RESPONSE, then=problem(403, "forbidden"))
    error = db.failure("put", prefix, b"")
    assert (error.kind, error.retry_text) == ("OutcomeUnknown", texts_in(journal)[-1])


def test_Node_WithoutTheClustersTime_GetsNoHookedWrite(driver, cluster, new_proxy, prefix, journal):
    proxy = new_proxy(cluster.nodes[1])
    proxy.plan.edit_response = lambda response: response.with_header("Multiraft-Time", None)
    error = hooked(driver.open([proxy.address]), journal).failure("put", prefix, b"")
    assert (error.kind, error.code) == ("Unavailable", "unavailable")
    assert not proxy.plan.key_requests() and not texts_in(journal)
