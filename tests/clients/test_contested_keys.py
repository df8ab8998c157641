"""The marks on keys that a node has reported as contested. The proxy makes most of the reports."""

import base64
import json

import pytest
from driver import step
from fault_proxy import Fault, Message, problem
from harness import eventually
from test_retry_texts import in_doubt


def reporting(index):
    def edit(response):
        if b'"succeeded"' not in response.body:
            return response
        return response.with_header("Multiraft-Contested", str(index))

    return edit


def tell(cluster, db, key, index=1, **compare):
    cluster.plan.edit_response = reporting(index)
    db.txn(then=[step("get", key + b"/other"), step("delete", key)], **compare)
    cluster.plan.edit_response = lambda response: response


def marks_in(request):
    body = json.loads(request.body)
    return [(kind, base64.urlsafe_b64decode(fields["key_base64"] + "=="))
            for operation in body.get("then", []) + body.get("else", [])
            for kind, fields in operation.items() if fields.get("contested")]


def marks(cluster, db, op, *key, **arguments):
    db.call(op, *key, **arguments)
    return marks_in(cluster.plan.key_requests()[-1])


def adds(*keys):
    return [step("add", key, by="1") for key in keys]


@pytest.mark.smoke
def test_Writes_OfAReportedKey_AreMarked(db, cluster, prefix):
    cold, hot = prefix + b"a", prefix + b"\xfb\xef\xff"
    cluster.split(prefix + b"b")
    assert marks(cluster, db, "batch", steps=adds(cold, hot)) == []
    tell(cluster, db, hot, compare=[dict(key=prefix, exists=True)])
    steps = [step("get", hot), step("delete", hot), step("put", hot, b"1"), *adds(cold, hot),
             step("max", hot, number="1"), step("append", prefix=hot, value=b"")]
    kinds = [(kind, hot) for kind in ("delete", "put", "add", "max")]
    assert marks(cluster, db, "batch", steps=steps) == kinds
    branches = dict(then=adds(cold, hot), otherwise=adds(hot))
    assert marks(cluster, db, "txn", **branches) == [("add", hot)] * 2
    assert marks(cluster, db, "transact", steps=adds(cold, hot)) == [("add", hot)]
    assert marks(cluster, db.group(7), "batch", steps=adds(cold, hot)) == []
    assert db.get(hot)["value"] == b"4"


def test_Client_RemembersTheLast64Keys_AndIgnoresOtherReports(db, cluster, prefix):
    keys = [prefix + b"%02d" % number for number in range(66)]
    for index in -1, 2, None:
        tell(cluster, db, prefix, index)
    tell(cluster, db.group(7), prefix)
    assert marks(cluster, db, "batch", steps=adds(prefix)) == []
    for key in *keys[:64], keys[0], *keys[64:]:
        tell(cluster, db, key)
    found = marks(cluster, db, "batch", steps=adds(*keys))
    assert [key for _, key in found] == [keys[0], *keys[3:]]


def test_Report_ReplacesTheMarksThatHaveNotHelped(db, cluster, prefix):
    former, hot = prefix + b"a", prefix + b"b"
    tell(cluster, db, former)
    cluster.plan.edit_response = reporting(1)
    assert marks(cluster, db, "batch", steps=adds(former, hot)) == [("add", former)]
    cluster.plan.edit_response = lambda response: response
    assert marks(cluster, db, "batch", steps=adds(former, hot)) == [("add", hot)]


def test_Attempts_OfOneCall_HaveTheSameMarks_AlthoughAReportArrivesMeanwhile(db, cluster, prefix):
    def attempts():
        return [each for each in cluster.plan.key_requests() if b'"add"' in each.body]

    def choose(request):
        if b'"add"' in request.body and not is_told:
            return Fault.DROP_RESPONSE if len(attempts()) == 1 else problem(429, "overloaded")

    cold, hot, is_told = prefix + b"a", prefix + b"c", False
    cluster.split(prefix + b"b")
    cluster.plan.choose = choose
    reply = db.begin("batch", steps=adds(cold, hot))
    eventually(lambda: len(attempts()) > 1, "a retry")
    tell(cluster, db, hot, compare=[dict(key=prefix, exists=True)])
    is_told = True
    assert reply.result(300) == ["1", "1"]
    assert len({each.body for each in attempts()}) == 1 and marks_in(attempts()[-1]) == []
    assert marks(cluster, db, "batch", steps=adds(cold, hot)) == [("add", hot)]


@pytest.mark.parametrize("is_marked", [False, True])
def test_RetryText_KeepsItsMarks_WhateverTheRetryingClientKnows(db, drivers, cluster, prefix,
                                                                is_marked):
    """A retry text is the only way in which an application supplies an idempotency key."""
    cold, hot = prefix + b"a", prefix + b"c"
    cluster.split(prefix + b"b")
    clients = [driver.open(cluster.endpoints) for driver in drivers]
    for client in clients:
        tell(cluster, client, cold if is_marked else hot)
    if is_marked:
        tell(cluster, db, hot)
    text = in_doubt(cluster.plan, db, "batch", steps=adds(cold, hot))
    for client in clients:
        assert marks(cluster, client, "retry", text=text) == [("add", hot)] * is_marked
    assert [item["value"] for item in db.scan(prefix=prefix)] == [b"1", b"1"]


def test_Transact_AllowsARerun_AndNoOtherCallDoes(db, cluster, prefix):
    for call, expected in ("transact", "true"), ("batch", None):
        db.call(call, steps=adds(prefix))
        assert cluster.plan.key_requests()[-1].header("Multiraft-Rerun") == expected
        db.call("retry", text=in_doubt(cluster.plan, db, call, steps=adds(prefix)))
        assert cluster.plan.key_requests()[-1].header("Multiraft-Rerun") is None


def test_Transact_AllowsNoSecondRerun(db, cluster, prefix):
    def fail_once(response):
        if b'"succeeded":true' not in response.body:
            return response
        cluster.plan.edit_response = lambda later: later
        failure = Message(response.head, b'{"succeeded":false,"results":[]}')
        return failure.with_header("Content-Length", str(len(failure.body)))

    cluster.plan.edit_response = fail_once
    db.call("transact", steps=[step("put", prefix, b"")])
    commits = [each for each in cluster.plan.key_requests() if b'"put"' in each.body]
    assert [each.header("Multiraft-Rerun") for each in commits] == ["true", None]


def test_Key_ThatManyTransactionsWrite_IsReportedByANode(db, cluster, prefix):
    def is_marked():
        replies = [db.begin("transact", steps=[step("put", prefix + b"a%d" % number, b""),
                                               step("put", hot, b"")]) for number in range(16)]
        for reply in replies:
            reply.result(300)
        return any(("put", hot) in marks_in(each) for each in cluster.plan.key_requests())

    hot = prefix + b"c"
    cluster.split(prefix + b"b")
    eventually(is_marked, "the client marks the common key")
