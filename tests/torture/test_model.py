"""The model and the watch reject wrong answers, and accept all that are allowed."""

import random
import time

import pytest
import watching
from contents import Item
from gateway import Gateway
from keyspace import Keyspace
from model import Model, Version, Violation
from tally import Tally

SHELF = b"c0/00.0/"
A, B, C = (SHELF + name for name in (b"a", b"b", b"c"))
END = b"c1"


@pytest.fixture
def model():
    made = Model("/v1", b"c0/", 1)
    made.apply({A: Version(b"a1"), B: Version(b"b1")}, 5)
    return made


@pytest.mark.parametrize(
    "key, seen",
    [
        (A, None),
        (A, Item(b"other", 5)),
        (A, Item(b"a1", 4)),
        (A, Item(None, 6)),
        (A, Item(b"a1", 5, time.time())),
        (C, Item(b"a1", 5)),
    ],
)
def test_WrongRead_IsAViolation(model, key, seen):
    model.observe(A, Item(b"a1", 5))
    with pytest.raises(Violation):
        model.observe(key, seen)


def test_ETag_MustGrow_AlsoAfterADeletion(model):
    model.apply({A: None})
    with pytest.raises(Violation):
        model.apply({A: Version(b"a2")}, 5)


def test_ListOrCount_WithoutAKey_IsAViolation(model):
    model.observe_count(SHELF, END, 2)
    with pytest.raises(Violation):
        model.observe_count(SHELF, END, 1)
    with pytest.raises(Violation, match="lacks 1 of 2"):
        model.observe_all(SHELF, END, {A: Item(None, 5)})


def test_Key_MayExpire_OnlyAfterItsTime_AndStaysGone(model):
    model.apply({A: Version(b"a2", 3600), B: Version(b"b2", 1, sent_at=time.time() - 1)}, 6)
    with pytest.raises(Violation):
        model.observe(A, None)
    model.observe(B, None)
    with pytest.raises(Violation):
        model.observe(B, Item(b"b2", 6, time.time()))


def test_Ghost_MayHappenLate_ButWholeAndForGood(model):
    model.doubt(SHELF, [{A: Version(b"a2"), B: None}])
    assert not model.is_open(A)
    model.observe(A, Item(b"a1", 5))
    model.observe(A, Item(b"a2", 9))
    for key, former in ((A, b"a1"), (B, b"b1")):
        with pytest.raises(Violation):
            model.observe(key, Item(former, 5))


def test_EmptiedShelf_MayGetOnlyTheKeysOfGhosts(model):
    model.doubt(SHELF, [{C: Version(b"c1")}])
    model.doom(SHELF)
    model.forget(SHELF)
    model.observe_all(SHELF, END, {})
    model.observe_all(SHELF, END, {C: Item(b"c1", 9)})
    with pytest.raises(Violation):
        model.observe(A, Item(b"a1", 5))


@pytest.fixture
def watch(monkeypatch):
    """Of a key that was written twice and deleted. The first change has arrived."""
    monkeypatch.setattr(watching, "Stream", lambda *_: None)
    space = Keyspace(1, b"c0/", 1, 10, Gateway([], random.Random(0), Tally()))
    monkeypatch.setattr(space, "one_in", lambda _: False)
    made = watching.Watch(space, None)
    space.model.apply({A: Version(b"1")}, 5)
    space.model.apply({A: Version(b"2")}, 6)
    space.model.apply({A: None})
    deliver(made, ("1", 5))
    return made


def deliver(watch, *changes):
    for value, etag in changes:
        data = {"key": A.decode(), "etag": str(etag), **({"value": value} if value else {})}
        watch.check("put" if value else "delete", data)


def test_Watch_WaitsForEveryChange(watch):
    deliver(watch, ("2", 6))
    assert watch.awaited() == [A]
    deliver(watch, (None, 7))
    assert watch.awaited() == []


@pytest.mark.parametrize(
    "changes",
    [[(None, 7)], [("1", 5)], [("2", 8)], [("2", 6), (None, 7), (None, 8)]],
    ids=["skipped", "repeated", "other etag", "invented"],
)
def test_WrongChange_IsAViolation(watch, changes):
    deliver(watch, *changes[:-1])
    with pytest.raises(Violation):
        deliver(watch, changes[-1])
