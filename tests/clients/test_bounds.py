"""Adds with bounds or delete_at_zero, and max, as calls and in the function of a transaction."""

import random

import pytest
from driver import ClientError, outcome, step
from fault_proxy import Fault
from test_transactions import HOUR, Model, commits

HIGHEST, LOWEST = str(2**63 - 1), str(-(2**63))
OUT_OF_BOUNDS = "ConditionFailed", "out_of_bounds"


def refusal(db, op, *key, **arguments):
    error = db.failure(op, *key, **arguments)
    return error.kind, error.code


def values(db, prefix):
    return {item["key"].removeprefix(prefix): item["value"] for item in db.scan(prefix=prefix)}


@pytest.mark.smoke
@pytest.mark.parametrize("group", [None, 7], ids=["sharded", "group"])
def test_Add_StopsAtItsBound_AndMaxOnlyRaises(db, prefix, group):
    db, a, b = db.group(group) if group else db, prefix + b"a", prefix + b"b"
    assert db.add(a, by="3", at_least="0", at_most="3") == "3"
    assert refusal(db, "add", a, by="1", at_most="3") == OUT_OF_BOUNDS
    assert refusal(db, "add", a, by="-4", at_least="0") == OUT_OF_BOUNDS
    assert db.add(a, by="-1", at_most="0") == "2"
    for number, stored in ("-7", b"-7"), (LOWEST, b"-7"), ("0", b"0"), (HIGHEST, HIGHEST.encode()):
        assert (db.max(b, number=number), db.get(b)["value"]) == (None, stored)
    steps = [step("delete", b), step("add", a, by="1", at_most="0", sum=False)]
    assert refusal(db, "batch", steps=steps) == refusal(db, "txn", then=steps) == OUT_OF_BOUNDS
    steps = [step("add", a, by="-2", delete_at_zero=True), step("max", b, number="1")]
    assert db.batch(steps=steps) == ["0", None]
    assert values(db, prefix) == {b"b": HIGHEST.encode()}


def test_Options_ThatContradictEachOther_AreNotSent(db, cluster, prefix):
    for options in dict(at_least="1", at_most="0"), dict(delete_at_zero=True, ttl=HOUR):
        add = step("add", prefix, by="1", **options)
        assert db.failure("add", prefix, by="1", **options).kind == "InvalidRequest"
        for op in "batch", "transact":
            assert db.failure(op, steps=[add]).kind == "InvalidRequest"
    assert commits(cluster) == []


def test_Refusal_WhoseResponseIsLost_IsNotInDoubt(db, cluster, prefix):
    cluster.plan.script(Fault.DROP_RESPONSE)
    assert refusal(db, "add", prefix, by="1", at_most="0") == OUT_OF_BOUNDS


class CounterModel(Model):
    has_failed = False

    def write(self, op, key, number=None, at_least=None, at_most=None, delete_at_zero=False,
              **more):
        if op == "max":
            old, hours = self.items.get(key, (number, 0))
            self.items[key] = b"%d" % max(int(old), int(number)), hours
            return
        super().write(op, key, **more)
        if op == "add":
            by, total = int(more["by"]), int(self.items[key][0])
            self.has_failed |= by > 0 and total > int(at_most or HIGHEST)
            self.has_failed |= by < 0 and total < int(at_least or LOWEST)
            if delete_at_zero and total == 0:
                del self.items[key]


def random_write(rng, key, model):
    """The numbers are small, so that sums often meet a bound or 0."""
    number, ttl = str(rng.randint(-2, 2)), rng.choice([{}, {"ttl": rng.randint(1, 9) * HOUR}])
    bounds = rng.choice([{}, {}, {"at_most": "2"}, {"at_least": "-2", "at_most": "2"}])
    keep = {"keep_ttl": True} if ttl or key in model.items else {}
    return rng.choice([
        step("put", key, number.encode(), **ttl), step("put", key, number.encode(), **ttl, **keep),
        step("delete", key), step("max", key, number=number),
        *[step("add", key, by=number, **bounds, **ttl)] * 3,
        *[step("add", key, by=number, **bounds, delete_at_zero=True)] * 3])


@pytest.mark.parametrize("group", [None, 7], ids=["sharded", "group"])
def test_RandomWrites_FailOrShowAndLeaveWhatAModelDoes(drivers, cluster, prefix, group):
    keys = [prefix + end for end in (b"a", b"b", b"z")]
    if not group:
        cluster.split(prefix + b"m")
    for driver in drivers:
        db = driver.open(cluster.endpoints)
        db, stored, failures = db.group(group) if group else db, {}, 0
        db.delete_prefix(prefix=prefix)
        for seed in range(150):
            rng, model, steps, expected = random.Random(seed), CounterModel(), [], []
            model.items, where = dict(stored), (db.language, seed)
            for _ in range(12):
                if seed % 3 and rng.random() < 0.25:
                    options = dict(limit=rng.randint(1, 3), reverse=rng.random() < 0.5,
                                   keys_only=rng.random() < 0.5)
                    steps.append(step("scan", prefix=prefix, **options))
                    expected.append(model.scan(**options))
                elif seed % 3 and rng.random() < 0.1:
                    steps.append(step("get_many", keys=rng.sample(keys, 2)))
                    expected.append(model.get_many(steps[-1]["keys"]))
                else:
                    steps.append(random_write(rng, rng.choice(keys), model))
                    model.write(**steps[-1])
            if model.has_failed:
                failures += 1
                assert refusal(db, "transact", steps=steps) == OUT_OF_BOUNDS, where
                model.items = stored
            else:
                reads = db.transact(steps=steps)["reads"]
                assert [Model.form_of(items) for items in reads] == expected, where
            stored = model.items
            assert Model.form_of(db.scan(prefix=prefix)) == model.scan(), where
        assert 15 < failures < 100


@pytest.mark.smoke
def test_Bound_HoldsWhateverFollowsItsAdd(db, prefix):
    too_much = step("add", prefix, by="2", at_most="2")
    db.put(prefix, b"1")
    for later in (
        [step("put", prefix, b"0")], [step("put", prefix, b"0", keep_ttl=True)],
        [step("delete", prefix), step("get", prefix)], [step("add", prefix, by="-2", at_most="2")],
        [step("add", prefix, by="1", at_most="9")], [step("max", prefix, number="5")],
        [step("get", prefix, catch=True)], [step("scan", prefix=prefix, keys_only=True)],
    ):
        assert refusal(db, "transact", steps=[too_much, *later]) == OUT_OF_BOUNDS, later
    assert values(db, prefix) == {b"": b"1"}
    db.transact(steps=[step("add", prefix, by="1", at_most="2"), step("add", prefix, by="5")])
    assert values(db, prefix) == {b"": b"7"}


def test_Writes_OfOneKey_CountOnlyIfTheyCannotBeMerged(db, cluster, prefix):
    add = step("add", prefix + b"a", by="1", at_most="1100")
    raises = [step("max", prefix + b"b", number=str(n % 700)) for n in range(1100)]
    assert refusal(db, "transact", steps=[add] * 1101) == OUT_OF_BOUNDS
    db.transact(steps=[add] * 1100 + raises)
    assert values(db, prefix) == {b"a": b"1100", b"b": b"699"}
    sent = commits(cluster)[-1]["then"][0]["add"]
    assert (sent["by"], sent["at_most"], sent["sum"]) == ("1100", "1100", False)
    steps = [{**add, "by": "-1", "delete_at_zero": True, "catch": True}] * 1025
    assert refusal(db, "transact", steps=steps) == ("InvalidRequest", "too_large")


def test_OwnRead_FailsWithTheCodeOfTheCluster(db, prefix):
    for value, write, code in [
        (HIGHEST, step("add", prefix, by="1", at_most="5"), "out_of_bounds"),
        (HIGHEST, step("add", prefix, by="1", at_most=HIGHEST), "overflow"),
        (HIGHEST, step("add", prefix, by="1", at_least="5"), "overflow"),
        (LOWEST, step("add", prefix, by="-1", at_least="5"), "out_of_bounds"),
        (LOWEST, step("add", prefix, by="-1", at_least=LOWEST), "overflow"),
        ("", step("max", prefix, number="1"), "not_a_number"),
        ("text", step("add", prefix, by="1", at_most="0"), "not_a_number"),
    ]:
        db.put(prefix, value.encode())
        for steps in [write], [write, step("get", prefix), step("abort")]:
            assert db.failure("transact", steps=steps).code == code, steps


@pytest.mark.smoke
def test_OutOfBounds_AfterAStaleRead_IsAConflict(db, cluster, prefix):
    """The quota is full until another client frees it, after the function has read a key."""
    cluster.split(prefix + b"m")
    quota, other = prefix + b"quota", prefix + b"a"
    add, free = step("add", quota, by="1", at_most="1"), step("interfere", quota, b"0")
    for steps in (
        [step("get", other), step("get", quota), free, add, step("get", quota)],
        [step("scan", prefix=prefix), free, add, step("scan", prefix=prefix)],
        [step("get", other), step("interfere", other, b""), {**free, "runs": [2]}, add],
    ):
        db.put(quota, b"1")
        assert db.transact(steps=steps)["runs"] == 2, steps
        assert db.get(quota)["value"] == b"1"


def test_Bounds_AndMax_ConflictOnlyIfTheKeyIsRead(db, prefix):
    change = step("interfere", prefix, b"5")
    add = step("add", prefix, by="-5", at_least="0", delete_at_zero=True)
    assert db.transact(steps=[step("max", prefix, number="3"), change])["runs"] == 1
    assert values(db, prefix) == {b"": b"5"}
    db.put(prefix, b"0")
    assert db.transact(steps=[add, change])["runs"] == 1
    assert values(db, prefix) == {}
    db.put(prefix, b"6")
    result = db.transact(steps=[add, step("scan", prefix=prefix, keys_only=True), change])
    assert (result, values(db, prefix)) == ({"runs": 2, "reads": [[]]}, {})


@pytest.mark.smoke
def test_Quota_OfConcurrentClientsAcrossRanges_IsExact(drivers, cluster, prefix):
    cluster.split(prefix + b"files/5", prefix + b"newest", prefix + b"used")
    clients = [driver.open(cluster.endpoints) for driver in drivers]
    limit, replies = 7 * len(clients), {}
    for number, db in enumerate(clients * 20):
        name = b"files/%d-%d" % (number % 10, number)
        replies[name, number] = db.begin("transact", steps=[
            step("put", prefix + name, b""), step("max", prefix + b"newest", number=str(number)),
            step("add", prefix + b"used", by="1", at_most=str(limit))])
    created = dict(file for file, reply in replies.items() if outcome(reply) == "ok")
    errors = [reply.exception() for reply in replies.values()]
    assert {(e.kind, e.code) for e in errors if isinstance(e, ClientError)} == {OUT_OF_BOUNDS}
    assert len(created) == limit
    counters = {b"used": b"%d" % limit, b"newest": b"%d" % max(created.values())}
    assert values(clients[0], prefix) == dict.fromkeys(created, b"") | counters
    removals = [db.begin("transact", steps=[
        step("delete", prefix + name),
        step("add", prefix + b"used", by="-1", at_least="0", delete_at_zero=True),
    ]) for name, db in zip(created, clients * 7)]
    assert {*map(outcome, removals)} == {"ok"}
    assert values(clients[0], prefix).keys() == {b"newest"}
