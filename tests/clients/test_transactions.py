"""Scans, counters, reads of many keys and required locks in the function of a transaction."""

import json
import random

import pytest
from driver import REPLY_DEADLINE_S, ClientError, step
from fault_proxy import Fault, problem
from harness import eventually

HOUR = 3600


def keys_of(items):
    return [item["key"] for item in items]


def commits(cluster):
    """A hedge repeats a request, so equal ones count once."""
    bodies = (request.body for request in cluster.plan.requests if request.is_for("txn"))
    return [json.loads(body) for body in dict.fromkeys(bodies)]


@pytest.mark.smoke
@pytest.mark.parametrize("group", [None, 7], ids=["sharded", "group"])
def test_Add_InABatchOrATxn_CanOmitItsSum(db, cluster, prefix, group):
    db, key = db.group(group) if group else db, prefix + b"counter"
    blind, nothing = step("add", key, by="5", sum=False), "0" if db.language == "go" else None
    assert db.batch(steps=[blind, step("add", key, by="1", sum=True)]) == [nothing, "6"]
    assert db.txn(then=[blind]) == {"succeeded": True, "results": [nothing]}
    failed = db.txn(compare=[{"key": key, "exists": False}], otherwise=[blind])
    assert failed == {"succeeded": False, "results": [nothing]}
    assert db.get(key)["value"] == b"16"
    sent = [op["add"].get("sum") for body in commits(cluster)
            for op in body.get("then", []) + body.get("else", [])]
    assert sent == [False, None, False, False]


# -- Scans.


class Model:
    """Takes steps one by one. It maps each key to its value and its time to live in hours."""

    def __init__(self):
        self.items = {}

    def write(self, op, key, value=None, by=None, ttl=0, keep_ttl=False):
        old, old_hours = self.items.pop(key, (b"0", ttl // HOUR))
        if op == "add":
            self.items[key] = b"%d" % (int(old) + int(by)), old_hours
        elif op == "put":
            self.items[key] = value, old_hours if keep_ttl else ttl // HOUR

    def get_many(self, keys):
        return [(key, *self.items[key]) if key in self.items else None for key in keys]

    def scan(self, start=b"", end=b"\xff", limit=None, take=None, reverse=False, keys_only=False):
        keys = sorted((key for key in self.items if start <= key < end), reverse=reverse)
        found = self.get_many(keys[:limit][:take])
        return [(key, b"" if keys_only else value, hours) for key, value, hours in found]

    @staticmethod
    def form_of(items):
        return [i and (i["key"], i["value"], round(i.get("ttl", 0) / HOUR)) for i in items]


@pytest.mark.parametrize("group", [None, 7], ids=["sharded", "group"])
def test_RandomSteps_SeeAndLeaveWhatAModelDoes(drivers, cluster, prefix, group):
    def some(**options):
        return {name: value for name, value in options.items() if rng.random() < 0.4}

    def add_step():
        op = rng.choice(["put", "put", "add", "delete", "get_many", "scan", "scan"])
        if op == "scan":
            start, end = sorted(rng.sample(keys, 2))
            options = some(start=start, end=end, limit=rng.randint(1, 4), take=rng.randint(1, 4),
                           reverse=True, keys_only=True)
            steps.append(step(op, prefix=prefix, **options))
            expected.append(model.scan(**options))
        elif op == "get_many":
            steps.append(step(op, keys=rng.choices(keys, k=3)))
            expected.append(model.get_many(steps[-1]["keys"]))
        else:
            number, ttl = str(rng.randint(-9, 9)), some(ttl=rng.randint(1, 9) * HOUR)
            key, keep = rng.choice(keys), some(keep_ttl=True)
            if not (ttl or key in model.items or any(each.get("key") == key for each in steps)):
                keep = {}  # The commit would fail, unless it happens to read the key.
            options = {"put": dict(value=number.encode(), **ttl, **keep),
                       "add": dict(by=number, **ttl), "delete": {}}
            steps.append(step(op, key, **options[op]))
            model.write(**steps[-1])

    keys = [prefix + end for end in (b"", b"\0", b"a", b"a\0", b"m", "é".encode(), b"\xff")]
    if not group:
        cluster.split(prefix + b"b", prefix + b"c")  # Pages end early, and one range is empty.
    for driver in drivers:
        db = driver.open(cluster.endpoints)
        db, model = db.group(group) if group else db, Model()
        db.delete_prefix(prefix=prefix)
        for seed in range(25):
            rng, steps, expected = random.Random(seed), [], []
            for _ in range(16):
                add_step()
            result, where = db.transact(steps=steps), (db.language, seed)
            assert result["runs"] == 1, where
            assert [Model.form_of(items) for items in result["reads"]] == expected, where
            assert Model.form_of(db.scan(prefix=prefix)) == model.scan(), where


def test_KeepTtl_CreatesOnlyAKeyThatTheRunHasReadOrWritten(db, prefix):
    key, other = prefix + b"k", prefix + b"other"
    keep, add = step("put", key, b"7", keep_ttl=True), step("add", key, by="1")
    for steps in (
        [add, keep],
        [add, step("put", key, b"6", keep_ttl=True, ttl=HOUR), add],
        [step("put", key, b"1"), keep],
        [step("delete", key), keep],
        [step("get", key), keep],
        [step("scan", prefix=prefix), keep],
    ):
        assert db.transact(steps=steps)["runs"] == 1, steps
        assert Model.form_of(db.scan(prefix=prefix)) == [(key, b"7", 0)], steps
        db.delete(key=key)
    for steps in ([keep], [keep, add], [step("get", other), step("scan", prefix=other), keep]):
        with pytest.raises(ClientError) as caught:
            db.transact(steps=[*steps, step("put", other, b"")])
        assert (caught.value.kind, caught.value.code) == ("ConditionFailed", "precondition_failed")
        assert db.scan(prefix=prefix) == []
    db.put(key=key, value=b"1", ttl=HOUR)
    for steps in ([add, keep], [step("scan", prefix=prefix), keep], [keep]):
        db.transact(steps=steps)
        assert Model.form_of(db.scan(prefix=prefix)) == [(key, b"7", 1)], steps


@pytest.mark.smoke
def test_Scan_ProtectsExactlyThePartThatWasRead(db, cluster, prefix):
    """The keys b, d and f exist. A change without a value is a deletion."""
    for number, (options, changes, runs) in enumerate([
        ({}, [(b"z", b"")], 2),
        ({}, [(b"d", b"")], 2),
        ({}, [(b"d",)], 2),  # etcd-io/etcd#7185
        ({"keys_only": True}, [(b"d",), (b"e", b"")], 2),
        ({"limit": 4}, [(b"z", b"")], 2),
        ({"limit": 3}, [(b"z", b"")], 1),
        ({"limit": 1}, [(b"a", b"")], 2),
        ({"limit": 1}, [(b"b\0", b""), (b"d",)], 1),
        ({"take": 2}, [(b"c", b"")], 2),
        ({"take": 2}, [(b"d\0", b""), (b"f",)], 1),
        ({"limit": 1, "reverse": True}, [(b"f\0", b"")], 2),
        ({"limit": 1, "reverse": True}, [(b"e\xff", b"")], 1),  # apple/foundationdb#7317
        ({"take": 1, "reverse": True}, [(b"d",)], 1),
    ]):
        own = prefix + b"%d/" % number
        cluster.put_all([own + b"b", own + b"d", own + b"f"], "v")
        steps = [step("scan", prefix=own, **options), step("put", prefix, b"")]
        steps += [step("interfere", own + key, *value) for key, *value in changes]
        assert db.transact(steps=steps)["runs"] == runs, (options, changes)


def test_Scan_OfNothingOrUpToAnOwnWrite_IsProtected(db, prefix):
    a, b = prefix + b"a/", prefix + b"b/"
    for steps in (
        [step("scan", prefix=a), step("interfere", a + b"1", b"")],
        [step("put", b + b"2", b""), step("scan", prefix=b, limit=1), step("interfere", b, b"")],
        [step("scan", prefix=a), step("interfere", a + b"2", b""), step("abort")],
    ):
        assert db.transact(steps=steps)["runs"] == 2, steps


def test_Reads_ThatContradictEachOther_NeverCommit(db, prefix):
    key, counter = prefix + b"span/key", prefix + b"commits"
    get, scan = step("get", key), step("scan", prefix=prefix + b"span/")
    put, delete = step("interfere", key, b"v"), step("interfere", key)
    cases = []
    for first, second in (get, scan), (scan, get), (scan, scan), ({**scan, "keys_only": True}, get):
        # In the first case, the first read is true again by the time of the commit.
        cases += [[first, put, second, delete]]
        cases += [[first, change, second] for change in (put, put, delete)]
    for steps in cases:
        assert db.transact(steps=[*steps, step("add", counter, by="1")])["runs"] == 2, steps
    assert int(db.get(counter)["value"]) == len(cases)


def test_Scans_AtTheEdgesOfTheKeyspace_AreProtected(db):
    for key in b"\0", b"\xff", b"\xfd\xff\xff", b"\xfd" * 4096, b"\xff" * 4096:
        scans = [{"prefix": key}, {"prefix": key, "limit": 1, "reverse": True}]
        for options in *scans, {"start": key, "limit": 1}:
            steps = [step("scan", **options, take=1), step("interfere", key, b"")]
            result = db.transact(steps=[*steps, step("scan", end=b"\0"), step("delete", key)])
            assert (result["runs"], [*map(keys_of, result["reads"])]) == (2, [[key], []]), key[:3]


def test_Scan_BeyondTheLimit_NamesIt_AndChangesNothing(drivers, cluster, prefix):
    keys = [prefix + b"k/%04d" % n for n in range(1030)]
    cluster.put_all(keys, "v")
    scan = step("scan", prefix=prefix + b"k/", keys_only=True)
    for driver in drivers:
        db = driver.open(cluster.endpoints)
        put = step("put", db.own(prefix), b"")
        for options in {}, {"catch": True}, {"limit": 1023}:
            error = db.failure("transact", steps=[put, {**scan, **options}])
            assert (error.kind, error.code) == ("InvalidRequest", "too_large"), error
            assert "1024" in error.message
        assert db.get(put["key"]) is None
        # Overlapping scans count as one, and so do their keys.
        reads = db.transact(steps=[put, {**scan, "limit": 1022}, {**scan, "take": 9}])["reads"]
        assert [*map(keys_of, reads)] == [keys[:1022], keys[:9]]


@pytest.mark.smoke
def test_Guests_WhoBookAtOnce_NeverExceedTheRoom(drivers, cluster, prefix):
    cluster.split(prefix + b"1")
    clients = [driver.open(cluster.endpoints) for driver in drivers]
    replies = [db.begin("book", db.own(prefix + b"%d" % n), prefix=prefix, limit=3)
               for n in range(3) for db in clients]
    assert sum(reply.result(REPLY_DEADLINE_S) for reply in replies) == 3
    assert clients[0].count(prefix=prefix) == 3


# -- Counters and many keys.


@pytest.mark.smoke
def test_Add_ConflictsOnlyIfTheKeyIsRead(db, prefix):
    add, get = step("add", prefix, by="1"), step("get", prefix)
    assert db.transact(steps=[*[add] * 1100, step("interfere", prefix, b"5")])["runs"] == 1
    assert db.get(prefix)["value"] == b"1105"
    steps = [add, get, step("interfere", prefix, b"10"), add, get]
    assert db.transact(steps=steps) == {"runs": 2, "reads": [b"11", b"12"]}


def test_Add_ThatFails_DoesSoAsInTheCluster_AndWritesNothing(db, prefix):
    add, other = step("add", prefix, by="1"), step("put", prefix + b"other", b"")
    for value in b"", b"+1", b"1\n", b"1_0", b"0" * 21, b"%d" % 2**63, b"%d" % (2**63 - 1):
        db.put(prefix, value)
        code = db.failure("transact", steps=[other, add]).code
        assert code in ("not_a_number", "overflow")
        for steps in [add, step("get", prefix), step("abort")], [step("put", prefix, value), add]:
            assert db.failure("transact", steps=[other, *steps]).code == code, value
    assert db.count(prefix=prefix) == 1


@pytest.mark.smoke
def test_GetMany_AsTheOnlyRead_NeedsNoValidation(db, cluster, prefix):
    keys = [prefix + b"%03d" % n for n in range(200)]
    cluster.put_all(keys, "v")
    steps = [step("get_many", keys=keys), step("interfere", keys[7], b""), step("get", keys[7])]
    result = db.transact(steps=steps)
    assert (result["runs"], keys_of(result["reads"][0]), result["reads"][1]) == (1, keys, b"v")
    assert len(commits(cluster)) == 1
    for more in (step("get", prefix), step("get_many", keys=[prefix]), step("delete", prefix),
                 step("scan", prefix=prefix + b"none")):
        assert db.transact(steps=[*steps, more])["runs"] == 2, more


def test_Reader_OfAPrefix_CanUseEveryRead(driver, secure_node):
    grants = [{"role": "reader", "group": "sharded", "prefix": "menu/"}]
    assert secure_node.ask("PUT", "/v1/auth/users/guest", {"grants": grants}).status == 200
    token = secure_node.ask("POST", "/v1/auth/users/guest/tokens", {}).json()["token"]
    address, ca = f"localhost:{secure_node.api_port}", str(secure_node.security.ca_file)
    db = driver.open([address], ca=ca, token=token)
    assert db.get_many(keys=[b"menu/a"] * 1100) == [None] * 1100
    assert (db.count(prefix=b"menu/"), db.scan(prefix=b"menu/", start=b"menu/b")) == (0, [])
    assert db.failure("get_many", keys=[b"menu/a", b"till"]).kind == "Forbidden"
    assert db.failure("delete_prefix", prefix=b"menu/").kind == "Forbidden"
    assert db.transact(steps=[step("scan", prefix=b"menu/")])["reads"] == [[]]


@pytest.mark.smoke
def test_BatchAndElse_WhoseAttemptsAreLostOrRepeated_AddOnce(drivers, cluster, prefix):
    cluster.split(prefix + b"b")
    for driver in drivers:
        db = driver.open(cluster.endpoints)
        adds = [step("add", db.own(prefix + half), by="1") for half in (b"a", b"b")]
        cluster.plan.script(Fault.DROP_RESPONSE, Fault.REPEAT)
        assert db.batch(steps=adds) == ["1", "1"]
        cluster.plan.script(Fault.DROP_RESPONSE, Fault.REPEAT)
        result = db.txn(compare=[{"key": prefix, "exists": True}], otherwise=adds)
        assert result == {"succeeded": False, "results": ["2", "2"]}


# -- Required locks.


def held_lock(db, key):
    lock = db.handle()
    lock.lock(key, ttl=HOUR)
    return lock, step("require", name=lock.fields["name"])


@pytest.mark.smoke
def test_RequiredLock_SurvivesRenewalsAndOtherConflicts(db, prefix):
    _, require = held_lock(db, prefix + b"lock")
    renewal = step("interfere", prefix + b"lock", db.get(prefix + b"lock")["value"])
    steps = [require, require, step("get", prefix), step("put", prefix, b"mine")]
    assert db.transact(steps=[*steps, renewal])["runs"] == 1
    assert db.transact(steps=[*steps, step("interfere", prefix, b"")])["runs"] == 2


@pytest.mark.smoke
def test_RequiredLock_ThatIsNotHeld_EndsTheTransaction(db, cluster, prefix):
    def expect_loss(*steps):
        error = db.failure("transact", steps=[step("put", prefix, b""), *steps])
        assert (error.kind, error.code) == ("LockLost", "lock_lost")

    def hide_reads(request):
        is_read = request.head.startswith(b"GET") and request.is_for("kv|watch")
        return problem(503, "unavailable") if is_read else None

    for key, *value in (prefix + b"deleted",), (prefix + b"taken", b"another holder"):
        lock, require = held_lock(db, key)
        cluster.plan.choose = hide_reads  # Only the commit can notice the loss.
        expect_loss(require, step("interfere", key, *value))
        cluster.heal()
    eventually(lock.lost, "the holder notices the loss")
    expect_loss({**require, "catch": True})
    lock, require = held_lock(db, prefix + b"released")
    lock.unlock()
    held_lock(db, prefix + b"released")  # etcd-io/etcd#22082
    expect_loss(require)
    assert db.get(prefix) is None


def test_RequiredLock_OfAnotherKeyspaceOrClient_IsRefused(db, cluster, prefix):
    _, require = held_lock(db.group(7), prefix + b"lock")
    steps = [{**require, "catch": True}, step("put", prefix, b"")]
    for other in db, db.group(1), db.driver.open(cluster.endpoints).group(7):
        error = other.failure("transact", steps=steps)
        assert error.kind == "InvalidRequest" and "same client and keyspace" in error.message
    assert db.group(7).transact(steps=steps)["runs"] == 1
