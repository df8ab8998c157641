"""Snapshots: their reads, their renewal and their release."""

import os
import re
from collections.abc import Awaitable
from datetime import datetime
from typing import TypeVar
from urllib.parse import quote, unquote

from ._keys import Keys, Pages
from ._repeater import Repeater
from ._span import Span, checked_span
from ._system import log, now
from ._values import Data, Item, Json, checked_int, checked_key, span_parameters
from .errors import Error, InvalidRequest, SnapshotExpired, Unavailable

T = TypeVar("T")

# The snapshots of a killed process and of lost attempts stay for this long.
DEFAULT_TTL = 60
RELEASE_SECONDS_MAX = 5
ID = re.compile(r"[\w-]{1,12000}", re.ASCII)


class View:
    """The keys of a span as they were at one instant, which open() chooses."""

    def __init__(
        self, keys: Keys, prefix: Data | None, start: Data | None, end: Data | None, ttl: int
    ) -> None:
        keys.require_sharded("snapshots")
        self._keys = keys
        self._caller = keys.caller
        self._fields = span_parameters(prefix, start, end)
        self._span = checked_span(prefix, start, end)
        self._ttl = checked_int("the ttl of a snapshot (in seconds)", ttl, 3, 86_400)
        self._id = ""
        self._instant: tuple[str, datetime] | None = None
        self._renewals: Repeater | None = None
        self._pid = 0
        self._is_closed = False
        self._is_borrowed = False  # It was opened by its id, and only close() releases it.

    @staticmethod
    async def by_id(keys: Keys, snapshot_id: str, ttl: int | None) -> "View":
        """The view has no bounds of its own, so the nodes fill them in and check them."""
        if not (isinstance(snapshot_id, str) and ID.fullmatch(snapshot_id)):
            raise InvalidRequest("the id of a snapshot must be the unchanged str of its `id`")
        view = View(keys, None, None, None, DEFAULT_TTL if ttl is None else ttl)
        route = f"snapshots/{snapshot_id}"
        if ttl is None:
            await keys.call_json("GET", route, None, None)
        else:
            await keys.caller.call(keys.json_request("PATCH", route, {"ttl": ttl}))
        view._keys, view._id, view._is_borrowed = keys.pinned(), snapshot_id, True
        return view

    async def open(self, deadline: float | None = None) -> None:
        if self._id:
            return
        if self._pid:
            raise InvalidRequest("the snapshot has failed or is not ready: call snapshot() again")
        self._pid = os.getpid()
        body: Json = {**self._fields, "ttl": self._ttl}
        made = await self._keys.call_json("POST", "snapshots", body, deadline)
        self._keys = self._keys.pinned()
        self._id = quote(made["id"], safe="")
        self._instant = made["position"], datetime.fromisoformat(made["time"])
        if self._is_closed:
            return await self._release()
        renewal = self._keys.json_request("PATCH", f"snapshots/{self._id}", {"ttl": self._ttl})
        renewal.is_urgent = renewal.is_renewal = True
        interval = self._ttl / 4
        timeout = min(interval, self._caller.timeout)
        self._renewals = Repeater(self._keys, renewal, timeout, interval)
        self._caller.before_close.add(self.close)

    @property
    def instant(self) -> tuple[str, datetime]:
        """The position and the time."""
        if self._instant:
            return self._instant
        if self._id:
            raise InvalidRequest("a snapshot that was opened by its id has no position or time")
        raise _not_taken()

    @property
    def id(self) -> str:
        if not self._id:
            raise _not_taken()
        return unquote(self._id)

    def abandon(self) -> None:
        """Ends the renewals without waiting for anything, so that the snapshot expires."""
        self._is_closed = True
        self._caller.before_close.discard(self.close)
        if self._renewals:
            self._renewals.cancel()

    async def detach(self) -> bool:
        """Closes the view, and returns whether this process was responsible for the snapshot."""
        self.abandon()
        was_borrowed, self._is_borrowed = self._is_borrowed, False
        renewals, self._renewals = self._renewals, None
        # After a fork, the snapshot stays with the parent.
        if renewals and self._pid == os.getpid():
            await renewals.stop()
            return True
        return was_borrowed

    async def close(self) -> None:
        if await self.detach():
            await self._release()

    async def _release(self) -> None:
        if self._keys.is_outdated():
            return
        request = self._keys.json_request("DELETE", f"snapshots/{self._id}")
        try:
            await self._caller.call(request, now() + min(self._caller.timeout, RELEASE_SECONDS_MAX))
        except Error as error:
            log.warning("a snapshot may stay for up to %d s: %s", self._ttl, error)

    async def get(self, key: Data) -> Item | None:
        if not self._span.has(checked := checked_key(key)):
            raise _outside()
        return await self._read(self._reader().get(checked))

    async def count(self, prefix: Data | None, start: Data | None, end: Data | None) -> int:
        return await self._read(self._reader().count(self._part(prefix, start, end)))

    def pages(
        self,
        prefix: Data | None = None,
        start: Data | None = None,
        end: Data | None = None,
        limit: int | None = None,
        reverse: bool = False,
        keys_only: bool = False,
    ) -> Pages:
        return self._reader().pages(self._part(prefix, start, end), limit, reverse, keys_only)

    async def next_page(self, pages: Pages) -> list[Item]:
        self._check_open()
        return await self._read(pages.next())

    def _check_open(self) -> None:
        if self._is_closed:
            raise InvalidRequest("the snapshot is closed", "closed")
        if not self._id:
            raise _not_taken()

    def _reader(self) -> Keys:
        self._check_open()
        return self._keys.at(self._id, self._span)

    def _part(self, prefix: Data | None, start: Data | None, end: Data | None) -> Span:
        low, high = checked_span(prefix, start, end)
        if not prefix:
            low, high = low if start else self._span.start, high if end else self._span.end
        if not self._span.start <= low <= high <= self._span.end:
            raise _outside()
        return Span(low, high)

    async def _read(self, call: Awaitable[T]) -> T:
        try:
            return await call
        except Unavailable:
            if not self._keys.is_outdated():
                raise
        raise SnapshotExpired("the cluster was replaced: take a new snapshot", "snapshot_expired")


def _not_taken() -> InvalidRequest:
    return InvalidRequest("the snapshot has not been taken yet: use `async with`, or await it")


def _outside() -> InvalidRequest:
    return InvalidRequest("these keys are outside of the snapshot: take one that includes them")
