"""The ledger reports lost writes, and excuses only those that a command has given up."""

from ledger import Ledger


def test_MissingOldAndInventedValues_AreReported():
    ledger = Ledger()
    for key, value in [("a", 1), ("a", 2), ("b", 3), ("c", 4), ("c", None)]:
        ledger.acknowledge(key, value)
    assert ledger.audit({"a": 1, "c": 4, "d": 5}) == [
        "a is 1 instead of 2",
        "b is missing instead of 3",
        "c is 4 instead of missing",
        "d is 5 instead of missing",
    ]


def test_WriteInDoubt_MayAppearLate_AndThenStays():
    ledger = Ledger()
    ledger.doubt("a", 1)
    assert not ledger.audit({})
    assert not ledger.audit({"a": 1})
    assert ledger.audit({})


def test_Rollback_ExcusesNeitherEarlierNorLaterWrites():
    ledger = Ledger()
    ledger.acknowledge("a", 1)
    ledger.checkpoint()
    ledger.acknowledge("a", 2)
    ledger.acknowledge("b", 3)
    ledger.permit_rollback()
    assert ledger.audit({}) == ["a is missing instead of 1 or 2"]
    assert not ledger.audit({"a": 1})
    ledger.acknowledge("a", 4)
    assert ledger.audit({"a": 1})
