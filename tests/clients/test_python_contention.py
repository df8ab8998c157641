"""The reservations and marks that the Python client chooses. These tests need no node."""

import asyncio
from unittest import mock

import pytest
from multiraft import _contention
from multiraft._contested import ContestedKeys
from multiraft._footprint import Footprint, Use, span_of
from multiraft._refresh import Refreshed
from multiraft._span import Span


@pytest.fixture
def conflict(monkeypatch):
    """Reports a conflict of a run with writes, and returns the selectors and their reservation."""

    async def refresh(keys, selectors, deadline, is_consistent, reserve):
        sent[:] = selectors, reserve
        return Refreshed(is_reserved=reserve is not None)

    def report(keys, spans=(), seconds=0.0, waits=()):
        used = Footprint(dict.fromkeys(keys, Use.READ | Use.WRITE), [(s, Use.READ) for s in spans])
        asyncio.run(contention.after_conflict(used, True, seconds, waits, 0))
        return sent

    sent, contention = [], _contention.Contention(mock.Mock(group=None), 0)
    monkeypatch.setattr(_contention, "refresh", refresh)
    monkeypatch.setattr(_contention.Reservation, "release", mock.AsyncMock())
    return report


def test_Reservations_Double_UpToTheirLimit(conflict):
    assert conflict([b"a"])[1] is None
    assert [conflict([b"a"])[1]["ms"] for _ in range(7)] == [50, 100, 200, 400, 800, 1600, 2000]


def test_Reservation_OmitsTheWaits_ThatTheRefreshSaves(conflict):
    waits = [(0.125, [span_of(b"a"), span_of(b"p1")]), (0.125, [span_of(b"a"), span_of(b"b")]),
             (0.25, [Span(b"p1", b"q")]), (0.25, [Span(b"p", b"r")])]
    for _ in range(2):
        _, reserve = conflict([b"a"], [Span(b"p", b"q")], 0.875, waits)
    assert reserve["ms"] == 1050


def test_KeysOfEarlierRuns_AreForgotten_BeyondTheLimitOfARefresh(conflict):
    for run in range(17):
        selectors, _ = conflict([b"%02d/%d" % (run, number) for number in range(300)])
    assert {selector.span.start[:2] for selector in selectors} == {b"15", b"16"}


def test_ContestedKey_IsMarkedUntilItRestsForAMinute_InItsOwnCluster():
    def is_marked(era, time):
        marked = body()
        contested.mark(marked, era, time)
        return "contested" in marked["then"][0]["put"]

    def body():
        return {"then": [{"put": {"key_base64": "YQ"}}], "else": []}

    contested = ContestedKeys()
    contested.learn(body(), {"multiraft-contested": "0"}, 0, 100)
    assert [is_marked(1, 100), is_marked(0, 159), is_marked(0, 218)] == [False, True, True]
    assert not is_marked(0, 278)
