"""A write whose outcome is unknown is settled later, by any client in any language."""

import base64
import hashlib
import random
import re

import pytest
from driver import outcome, step
from fault_proxy import Fault, problem
from harness import STEADY, eventually

FIELDS = "version call cluster credentials group name time key ttl condition body".split()
FINAL_REFUSAL = problem(507, "no_space")


def in_doubt(plan, db, op, *key_and_value, fault=Fault.DROP_RESPONSE, **arguments):
    """Returns the retry text of a call that ends in doubt without waiting for its timeout."""
    faults = iter([fault])
    plan.choose = lambda request: request.header("Idempotency-Key") and next(faults, FINAL_REFUSAL)
    error = db.failure(op, *key_and_value, **arguments)
    plan.script()
    assert error.kind == "OutcomeUnknown" and error.retry_text, error
    assert error.retry_text not in error.message
    return error.retry_text


def short_hash(data):
    return hashlib.sha256(data).hexdigest()[:16]


def encoded(data):
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


def fields_of(text):
    return dict(zip(FIELDS, text.split(".")))


def edited(text, **changes):
    """The result has a valid checksum."""
    content = ".".join((fields_of(text) | changes).values())
    return f"{content}.{short_hash(content.encode())}"


@pytest.fixture
def clients(drivers, cluster):
    return [driver.open(cluster.endpoints) for driver in drivers]


@pytest.mark.parametrize("group, fault", [
    pytest.param(None, Fault.DROP_RESPONSE, marks=pytest.mark.smoke),
    (7, Fault.HOLD),
])
def test_EveryWrite_RetriedInEveryLanguage_HasOneResult(db, clients, cluster, prefix, group, fault):
    """aws/aws-sdk#413: a request that is encoded again may not count as the same one."""
    db, key = db.group(group) if group else db, prefix + b"\xff\xff\xfe\xfb\xef\xbe"
    add, get = step("add", key, by="2"), step("get", key)
    for op, arguments, value, result_for in [
        ("put", dict(key=key, value=b"\xff", ttl=9999), b"\xff", lambda item: item["etag"]),
        ("put", dict(key=key, value=b"", keep_ttl=True), b"", lambda item: item["etag"]),
        ("delete", dict(key=key), None, lambda _: True),
        ("delete_prefix", dict(prefix=prefix), None, lambda _: None),
        ("delete_span", dict(start=key, end=key + b"\0"), None, lambda _: None),
        ("add", dict(key=key, by="2"), b"3", lambda _: "3"),
        ("add", dict(key=key, by="-1", at_least="0", at_most="5", delete_at_zero=True), None,
         lambda _: "0"),
        ("max", dict(key=key, number="500"), b"500", lambda _: None),
        ("batch", dict(steps=[step("max", key, number="500"), {**add, "at_most": "502"}]), b"502",
         lambda _: [None, "502"]),
        ("transact", dict(steps=[step("max", key, number="500")]), b"500", lambda _: None),
        ("batch", dict(steps=[add, get]), b"3", lambda item: ["3", item]),
        ("txn", dict(compare=[dict(key=key, exists=False)], otherwise=[add, get]), b"3",
         lambda item: {"succeeded": False, "results": ["3", item]}),
        ("transact", dict(steps=[get, add]), b"3", lambda _: None),
    ]:
        etag = db.put(key, b"1")
        condition = {"if_match": etag} if op in ("put", "delete") else {}
        text = in_doubt(cluster.plan, db, op, fault=fault, **arguments, **condition)
        result, item = clients[0].retry(text=text), db.get(key)
        assert (item and item["value"], result) == (value, result_for(item)), op
        db.put(key, b"100")
        for proxy in cluster.proxies:
            proxy.release_held()
        for other in clients:
            assert other.retry(text=text + "\n") == result, (op, other.language)
        assert db.get(key)["value"] == b"100", op


def test_Write_OfTheLargestValue_CanBeRetried(db, cluster, prefix):
    text = in_doubt(cluster.plan, db, "put", prefix, bytes(8 << 20), fault=Fault.DROP_REQUEST)
    cluster.plan.script(then=problem(412, "precondition_failed"))
    assert db.failure("retry", text=text).kind == "ConditionFailed"
    assert len(cluster.plan.key_requests()[0].body) == 8 << 20


def test_Write_ThatWasRefused_IsRefusedAgain(db, cluster, prefix):
    old = db.put(prefix, b"")
    conflict = [step("get", prefix), step("delete", prefix)]
    for op, arguments, code in [
        ("transact", dict(steps=conflict), "conflict"),
        ("put", dict(key=prefix, value=b"", if_absent=True), "precondition_failed"),
        ("add", dict(key=prefix, by="1"), "not_a_number"),
        ("max", dict(key=prefix, number="1"), "not_a_number"),
        ("add", dict(key=prefix + b"/n", by="1", at_most="0"), "out_of_bounds"),
        ("put", dict(key=prefix, value=b"", if_match=old, keep_ttl=True), "precondition_failed"),
    ]:
        text = in_doubt(cluster.plan, db, op, fault=Fault.DROP_REQUEST, **arguments)
        db.put(prefix, b"text")
        assert db.failure("retry", text=text).code == code
        db.delete(prefix)
        assert (db.failure("retry", text=text).code, db.get(prefix)) == (code, None)


@pytest.mark.smoke
def test_Retry_ThatFails_KeepsTheKeyAndTime_AndStaysInDoubt(db, cluster, prefix):
    text = in_doubt(cluster.plan, db, "add", prefix, by="1")
    expired = problem(504, "idempotency_key_expired", "unknown")
    for last, kept in (FINAL_REFUSAL, text), (problem(403, "forbidden"), text), (expired, None):
        cluster.plan.script(problem(503, "unavailable"), then=last)
        error = db.driver.open(cluster.endpoints).failure("retry", text=text)
        assert (error.kind, error.retry_text) == ("OutcomeUnknown", kept)
        for request in cluster.plan.key_requests():
            assert request.header("Idempotency-Key") == fields_of(text)["name"]
            assert request.header("Idempotency-Time") == fields_of(text)["time"]
    db.close()
    assert db.failure("retry", text=text).kind == "OutcomeUnknown"


@pytest.mark.long
def test_Write_ThatTheClusterHasForgotten_IsNotAppliedAgain(drivers, new_cluster, new_proxy):
    node = new_cluster(flags=STEADY).start(1)[1]
    eventually(lambda: "Multiraft-Time" in node.request("GET", "/livez").headers, "it has a time")
    proxy = new_proxy(node)
    text = in_doubt(proxy.plan, drivers[0].open([proxy.address]), "add", b"sum", by="1")
    clients = [driver.open([f"127.0.0.1:{node.api_port}"]) for driver in drivers]
    for _ in range(600):
        if outcome(clients[0].begin("retry", text=text)) != "ok":
            break
        clients[0].load(b"other", seconds=1, workers=32, pause=0.02, write=True)
    for db in clients:
        error = db.failure("retry", text=text)
        assert (error.kind, error.code) == ("OutcomeUnknown", "idempotency_key_expired")
        assert db.get(b"sum")["value"] == b"1"


def test_Write_WithoutTheClustersTime_HasNoText(driver, cluster, new_proxy, prefix):
    proxy = new_proxy(cluster.nodes[1])
    proxy.plan.edit_response = lambda response: response.with_header("Multiraft-Time", None)
    proxy.plan.script(Fault.DROP_RESPONSE)
    error = driver.open([proxy.address]).failure("put", prefix, b"")
    assert (error.kind, error.retry_text) == ("OutcomeUnknown", None)


def test_Retry_InAnotherCluster_SendsNothing(db, cluster, stranger, new_proxy, prefix):
    text, proxy = in_doubt(cluster.plan, db, "put", prefix, b""), new_proxy(stranger)
    error = db.driver.open([proxy.address]).failure("retry", text=text)
    assert (error.kind, error.code, error.retry_text) == ("OutcomeUnknown", "other_cluster", None)
    assert proxy.plan.key_requests() == []


def test_Retry_WithOtherCredentials_NeedsAPromise(db, cluster, secure_node, prefix):
    """A cluster keeps the idempotency keys of each user apart."""
    node, user = secure_node, f"payer-{db.language}"
    grants = [{"role": "writer", "group": "sharded"}]
    assert node.ask("PUT", f"/v1/auth/users/{user}", {"grants": grants}).status == 200
    token = node.ask("POST", f"/v1/auth/users/{user}/tokens", {}).json()["token"]
    cert, key_file = node.security.client_certificate(user)
    der = base64.b64decode(re.search("CERTIFICATE-----([^-]+)", cert.read_text())[1])
    endpoints, ca = [f"localhost:{node.api_port}"], str(node.security.ca_file)
    by_token = db.driver.open(endpoints, ca=ca, token=token)
    by_cert = db.driver.open(endpoints, ca=ca, cert=str(cert), key_file=str(key_file))
    # The proxies cannot lose a response within TLS, so the text is adapted from another cluster.
    time = eventually(lambda: node.ask("GET", "/livez").headers.get("Multiraft-Time"), "a time")
    text = edited(in_doubt(cluster.plan, db, "add", prefix, by="1"), time=time,
                  cluster=node.ask("GET", "/v1/cluster").json()["id"])
    for own, other, shown in (by_token, by_cert, token.encode()), (by_cert, by_token, der):
        text = edited(text, credentials=short_hash(shown))
        error = other.failure("retry", text=text)
        assert (error.kind, error.code) == ("OutcomeUnknown", "other_credentials")
        assert own.retry(text=text) == other.retry(text=text, same_user=True) == "1"
    by_token.close()
    error = by_token.failure("retry", text=text, same_user=True)
    assert error.retry_text == edited(text, credentials=short_hash(token.encode()))


@pytest.mark.smoke
def test_Text_ThatIsDamagedOrNamesNoWrite_IsRefused(db, cluster, prefix):
    text = in_doubt(cluster.plan, db, "add", prefix, by="1")
    wrong = ["", ".", "é", text + ".", text * 2, edited(text, version="retry2")]
    wrong += [edited(text, call=call) for call in ("get", "delete_prefix", "put")]
    wrong += [edited(text, call="delete_span", key=encoded(start), body=encoded(end))
              for start, end in ((b"", b"b"), (b"a", b""), (b"a", b"a"), (b"b", b"a"))]
    wrong += [edited(text, time=time) for time in ("", "0")]
    wrong += [edited(text, **{name: bad}) for name in FIELDS for bad in ("1/x", "1\r\nX: 1", "1&x")]
    wrong += [edited(text, body=encoded(body)) for body in (
        b"", b"null", b"[]", b"{}", b"[" * 20000, b'{"then":7}', b'{"then":[null]}',
        b'{"then":[{"put":{}}]}', b'{"then":[{"get":{"key_base64":"YQ"}}]}',
        b'{"then":[{"drop":{"key_base64":"YQ"}}]}', b'{"else":[{"add":{"key_base64":"YQ"}}]}',
    )]
    for seed in range(150):
        rng = random.Random(seed)
        at, piece = rng.randrange(1, len(text) - 1), rng.choice(["", *".A0 \n\0é"])
        wrong += [text[:at], text[:at] + piece + text[at + rng.randrange(2):]]
    for each in wrong:
        if each != text:
            error = db.failure("retry", text=each)
            assert (error.kind, error.code) == ("InvalidRequest", "bad_retry_text"), each
    assert cluster.plan.key_requests() == []


def test_Body_ThatIsDamagedUnderAValidChecksum_BreaksNoClient(db, cluster, prefix):
    text = in_doubt(cluster.plan, db, "batch", steps=[step("get", prefix), step("delete", prefix)])
    body = base64.urlsafe_b64decode(fields_of(text)["body"] + "==")
    cluster.plan.script(then=problem(400, "bad_request"))
    for seed in range(200):
        rng, tokens = random.Random(seed), re.findall(rb'"[^"]*"|\S', body)
        at = rng.randrange(len(tokens))
        piece = rng.choice([b"null", b"7", b"[]", b"{}", b'"A"', b'"\xff"', *tokens])
        tokens[at:at + rng.choice([1, 5, 9])] = [piece]
        error = db.failure("retry", text=edited(text, body=encoded(b"".join(tokens))))
        assert error.code in ("bad_retry_text", "bad_request"), seed
    assert all(r.head.startswith(b"POST /v1/txn ") for r in cluster.plan.key_requests())
