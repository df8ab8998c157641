"""Each application's invariants reject planted violations, and accept what the product may do."""

import json

import pytest
from applications import APPLICATIONS, Reports
from deployment import Finding
from invariants import check_export, check_restored


def fact(name, **fields):
    return {"fact": name, **fields}


def transfer(sequence, outcome="applied"):
    return fact("transfer", teller="ada", sequence=sequence, outcome=outcome)


def read(version, is_intact=True):
    return fact("read", key="k", version=version, is_intact=is_intact)


def writing(value):
    return fact("writing", key="k", value=value)


def delivered(value):
    return fact("delivered", key="k", value=value)


def acquired(holder, token):
    return fact("acquired", holder=holder, token=token)


def incremented(found, attempts=1):
    return fact("incremented", found=found, attempts=attempts)


def listed(*users):
    """Each user is given as the three letters of its id, address and city."""
    records = [dict(zip(("id", "email", "city"), user)) for user in users]
    return fact("listed", cities={"X": records}, ids=["1", "2"])


def copied(*entries, balances=(1000, 2000)):
    return fact("copied", balances=balances, entries=entries)


def ordered(number, price, outcome="applied"):
    return fact("ordered", order=f"shop/orders/ada/{number}", price=price, outcome=outcome)


def shop_closed(revenue, *prices):
    items = {f"shop/orders/ada/{number}": str(price) for number, price in enumerate(prices, 1)}
    counters = {"shop/totals/revenue": str(revenue), "shop/clerks/ada": str(sum(prices))}
    return fact("closed", items=items | counters)


def creates(*ticks, outcome="applied"):
    return [each for tick in ticks
            for each in (fact("creating", tick=tick), fact("created", tick=tick, outcome=outcome))]


def logged(*ticks):
    return [fact("logged", key=f"files/log/{tick:02}", tick=tick) for tick in ticks]


def files_closed(ticks, modified, used=None, log=None):
    items = {f"files/data/drill/ada/{tick}": "x" for tick in ticks}
    items |= {f"files/log/{tick:02}": str(tick) for tick in log or {*ticks, modified}}
    counters = {"files/used/drill": str(used or len(ticks)), "files/modified": str(modified)}
    return fact("closed", items=items | counters)


SUBMITTED = fact("submitted", job="1", outcome="applied")
FINISHED = fact("finished", job="1", worker="ada")
REVISED = fact("revised", key="k", outcome="applied")

ALLOWED = {
    "bank": [transfer(0), transfer(None, "unknown"), transfer(2), transfer(None, "unknown"),
             transfer(3), fact("audit", balances=[0, 1000, 2000]),
             fact("closed", sequences={"ada": 4})],
    "ledger": [copied(7), copied(), copied(8, 9), fact("compared", copied={}, stored={})],
    "archive": [read(0), REVISED, read(1), fact("scanned", found=5, stored=5)],
    "queue": [FINISHED, SUBMITTED, fact("submitted", job="2", outcome="unknown"),
              fact("submitted", job="3", outcome="unknown"),
              fact("drained", results={"1": "ada", "2": "bob"})],
    "jobs": [SUBMITTED, FINISHED, fact("drained", results={"1": "ada"})],
    "index": [listed("1aX", "2bX"), fact("closed", owners={"a": "1", "b": "2"})],
    "cache": [writing(1), delivered(1), writing(0), delivered(0), writing(2),
              fact("abandoned", key="k"), fact("compared", cached={}, stored={"k": 2})],
    "lock": [acquired("ada", 3), fact("released"), acquired("bob", 9), fact("stopped")],
    "shop": [ordered(1, 2), ordered(2, None, "unknown"), ordered(3, None, "unknown"),
             ordered(4, None, "not_applied"), fact("audit", revenue=2, sales=[2, 0]),
             shop_closed(5, 2, 3)],
    "files": [*creates(*range(1, 12)), *creates(12, outcome="unknown"), fact("creating", tick=13),
              fact("removing", tick=1), fact("removed", tick=1),
              fact("created", tick=13, outcome="refused"), fact("audit", used=11, modified=12),
              fact("tailing"), *logged(*range(1, 12)), fact("tailed"),
              files_closed(range(2, 13), 12, log=range(1, 13))],
    "etcd": [incremented(0), fact("watched", value=1), fact("watched", value=2),
             incremented(2, attempts=2), fact("stopped")],
}

VIOLATIONS = [
    ("files", "13 files exceed", creates(*range(1, 14))),
    ("files", "at most 11 files", creates(*range(1, 12)) + creates(12, outcome="refused")),
    ("files", "missed the creates", [*creates(1, 2), fact("tailing"), *logged(1), fact("tailed")]),
    ("files", "create 2 before", creates(1, 2) + logged(2)),
    ("files", "log/01 after", creates(1, 2, outcome="unknown") + logged(2, 1)),
    ("files", "logged twice", [*creates(1), *logged(1), fact("logged", key="files/log/9", tick=1)]),
    ("files", "or has failed", creates(1, outcome="not_applied") + logged(1)),
    ("files", "which has failed", [fact("creating", tick=1), *logged(1),
                                   fact("created", tick=1, outcome="not_applied")]),
    ("files", "its reader differ", [*creates(1, 2, outcome="unknown"), *logged(2),
                                    files_closed([1, 2], 2)]),
    ("files", "lacks the files", [files_closed([1, 2], 2, log=[2])]),
    ("files", "the log ends at 2", [files_closed([1], 1, log=[1, 2])]),
    ("files", "counted 2 of 1", [files_closed([1], 1, used=2)]),
    ("files", "counted 13 of 13", [files_closed(range(13), 13)]),
    ("files", "but it has the files", [files_closed([1, 2], 1)]),
    ("files", "falls from 2 to 1", [fact("audit", used=1, modified=2), files_closed([1], 1)]),
    ("files", "counted 13 files", [fact("audit", used=13, modified=13)]),
    ("files", "the files are", [*creates(1, 2), files_closed([2], 2)]),
    ("files", "is 2 instead of 1", [*creates(1), *creates(2, outcome="not_applied"),
                                    files_closed([1], 2)]),
    ("shop", "but the clerks have", [fact("audit", revenue=3, sales=[2, 0])]),
    ("shop", "falls from 2 to 0", [fact("audit", revenue=2, sales=[2]),
                                   fact("audit", revenue=0, sales=[0])]),
    ("shop", "has counted", [ordered(1, 2), shop_closed(4, 2)]),
    ("shop", "None instead of 3", [ordered(1, 2), ordered(2, 3), shop_closed(2, 2)]),
    ("shop", "instead of no order", [ordered(1, None, "not_applied"), shop_closed(2, 2)]),
    ("bank", "should have 3000", [fact("audit", balances=[1000, 1000, 999])]),
    ("bank", "lost a write", [transfer(0), transfer(0)]),
    ("bank", "lost a write", [transfer(0), fact("closed", sequences={"ada": 0})]),
    ("bank", "only 1 were written", [transfer(0), transfer(2)]),
    ("bank", "only 0 were written", [transfer(None, "not_applied"), transfer(1)]),
    ("bank", "only 1 were written", [transfer(None, "unknown"), transfer(2)]),
    ("ledger", "should have 3000", [copied(1, balances=[1000, 1993])]),
    ("ledger", "entry 2 after 2", [copied(1, 2), copied(2)]),
    ("ledger", "entry 3 after 1", [copied(1, 3)]),
    ("ledger", "but the cluster has", [fact("compared", copied={"k": 1}, stored={})]),
    ("archive", "wrong contents", [read(0, is_intact=False)]),
    ("archive", "lost a write", [read(0), REVISED, read(0)]),
    ("archive", "4 of 5", [fact("scanned", found=4, stored=5)]),
    ("queue", "finished twice", [SUBMITTED, FINISHED, FINISHED]),
    ("queue", "is lost", [SUBMITTED, fact("drained", results={})]),
    ("queue", "not submitted", [fact("drained", results={"1": "ada"})]),
    ("queue", "lacks the result", [SUBMITTED, FINISHED, fact("drained", results={"1": "bob"})]),
    ("index", "X lists", [listed("1aX", "2bY")]),
    ("index", "a listing has", [listed("1aX")]),
    ("index", "a listing has", [listed("1aX", "2bX", "2bX")]),
    ("index", "share an address", [listed("1aX", "2aX")]),
    ("index", "the index has", [listed("1aX", "2bX"), fact("closed", owners={"a": "1"})]),
    ("cache", "instead of no change", [writing(1), delivered(1), delivered(1)]),
    ("cache", "instead of 1", [writing(1), writing(2), delivered(2)]),
    ("cache", "should be 1", [writing(1), fact("compared", cached={}, stored={"k": 1})]),
    ("cache", "should be 1", [writing(1), fact("compared", cached={"k": 1}, stored={})]),
    ("lock", "while ada holds it", [acquired("ada", 1), acquired("bob", 2)]),
    ("lock", "fencing token", [acquired("ada", 2), fact("released"), acquired("bob", 2)]),
    ("etcd", "is 0 after 1", [incremented(0), incremented(0, attempts=2)]),
    ("etcd", "is 1 after 0", [incremented(1)]),
    ("etcd", "delivers 2 after 0", [fact("watched", value=2)]),
    ("etcd", "stopped at 0 of 1", [incremented(0), fact("stopped")]),
    ("etcd", "reports", [fact("no such fact")]),
]


def reports_after(name, lines):
    [application] = [each for each in APPLICATIONS if each.name == name]
    reports = Reports(application, now=iter(range(1, 100)).__next__)
    for line in lines:
        reports.feed(json.dumps(line))
    return reports


@pytest.mark.parametrize("name", [each.name for each in APPLICATIONS])
def test_Invariants_AllowedHistory_PassesAndIsCompleteAtItsEnd(name):
    assert not reports_after(name, ALLOWED[name][:-1]).invariants.is_complete
    reports = reports_after(name, ALLOWED[name])
    assert reports.take_calls() == []
    assert reports.invariants.is_complete


@pytest.mark.parametrize("name, message, lines", VIOLATIONS)
def test_Invariants_Violation_IsRejectedAtItsLastFact(name, message, lines):
    reports_after(name, lines[:-1]).take_calls()
    with pytest.raises(Finding, match=message):
        reports_after(name, lines).take_calls()


def test_Export_WithHalfATransferOrWithoutABranch_IsRejected():
    items = {f"bank/{account}/{branch}": "1000" for account in range(3) for branch in range(8)}
    check_export(items | {"bank/teller/ada": "5", "bank/0/1": "900", "bank/2/1": "1100"})
    with pytest.raises(Finding, match="should have 3000"):
        check_export(items | {"bank/0/1": "900"})
    with pytest.raises(Finding, match="has the branches"):
        check_export({key: value for key, value in items.items() if not key.endswith("/7")})


@pytest.mark.parametrize("half", [
    {"bank/0/1": b"900"}, {"ledger/0": b"2900"}, {"users/city/Rome/1": b"1"},
    {"jobs/result/1": b"ada"}, {"queue/done/1": b"ada"}, {"shop/orders/ada/1": b"2"},
    {"files/used/drill": b"1"}, {"files/log/01": b"1"}])
def test_RestorePoint_WithHalfATransaction_IsRejected(half):
    items = {f"bank/{account}/{branch}": b"1000" for account in range(3) for branch in range(8)}
    items |= {
        "ledger/0": b"3000", "ledger/entry": b"7", "jobs/input/1": b"", "queue/pending/1": b"",
        "users/id/1": b'{"id": "1", "email": "a", "city": "Oslo"}', "users/email/a": b"1",
        "users/city/Oslo/1": b"1"}
    check_restored(items)
    with pytest.raises(Finding):
        check_restored(items | half)


def test_Reports_KeepAnOpenCallAndHandOverAnErrorOnce():
    reports = reports_after("bank", [
        {"begin": 1, "call": "audit"}, {"begin": 2, "call": "transfer"}, {"end": 2, "error": "503"},
        {"begin": 3, "call": "transfer"}, {"end": 3}])
    assert [call.error for call in reports.take_calls()] == ["503", "", ""]
    assert [call.name for call in reports.take_calls()] == ["audit"]
    assert not reports.has_worked_since(2)
    reports.feed('{"end": 1}')
    assert reports.has_worked_since(2)
    assert not reports.has_worked_since(5)
