"""Guests book seats with `txn.scan`, while nodes are killed and ranges split and merge."""

import collections
import contextlib
import itertools
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

import multiraft
import pytest
from bank import has_transactions
from contents import read_ranges
from harness import Cluster, eventually

SEATS = 10
GUESTS = "afkpuz"


class Room:
    """Bookings write different keys, so only the scan keeps two guests from taking the last seat.

    A guest who finds the room full cancels a booking. Nearly every booking is for the last seat.
    """

    def __init__(self, db: multiraft.Client) -> None:
        self.db = db
        self.closing = threading.Event()
        self.found: list[int] = []  # The number of bookings that each committed scan has seen.

    def visit(self, guest: str) -> None:
        def book_or_cancel(txn: multiraft.Transaction) -> int:
            taken = list(txn.scan(prefix="seats/", keys_only=True))
            if len(taken) < SEATS:
                txn.put(f"seats/{guest}{number}", "")
            elif len(taken) == SEATS:
                txn.delete(taken[number % SEATS].key)
            return len(taken)

        for number in itertools.takewhile(lambda _: not self.closing.is_set(), itertools.count()):
            with contextlib.suppress(multiraft.Unavailable, multiraft.OutcomeUnknown):
                self.found.append(self.db.transact(book_or_cancel))


@pytest.mark.parametrize("rounds", [2, pytest.param(12, marks=pytest.mark.long)])
def test_TenSeats_AreNeverBookedElevenTimes(
    new_cluster: Callable[..., Cluster], rounds: int
) -> None:
    cluster = new_cluster(flags=["-placement=off"]).start(3)

    def wait_commits() -> None:
        goal = len(room.found) + 2 * SEATS
        eventually(lambda: len(room.found) >= goal or any(guest.done() for guest in guests),
                   "the guests make progress", 90)

    def merges() -> bool:
        ranges = read_ranges(cluster[1])
        if len(ranges) > 2:
            cluster[1].request("POST", f"/v1/ranges/{ranges[0].id}/merge", timeout=60)
        return len(ranges) <= 2

    with multiraft.Client([node.url for node in cluster], timeout=30) as db:
        room = Room(db)
        with ThreadPoolExecutor(len(GUESTS)) as pool:
            guests = [pool.submit(room.visit, guest) for guest in GUESTS]
            try:
                for number in range(rounds):
                    wait_commits()
                    boundaries = {"keys": ["seats/g", "seats/q"]}
                    assert cluster[1].ask("POST", "/v1/ranges/split", boundaries).status == 200
                    wait_commits()
                    victim = cluster[number % 3 + 1]
                    victim.kill()
                    wait_commits()
                    victim.start().wait_ready()
                    eventually(merges, "a merge", 90)
                wait_commits()
            finally:
                room.closing.set()
        for guest in guests:
            guest.result()
        assert max(room.found) == SEATS, collections.Counter(room.found)
        eventually(lambda: not any(map(has_transactions, cluster)), "no lock is left")
        assert db.count(prefix="seats/") in (SEATS - 1, SEATS)
