"""The consumer of a feed: a watch with checkpoints, which may begin with the keys of a snapshot."""

import functools
import math
import re
from collections.abc import Callable

from ._addresses import Address
from ._keys import Keys, Pages
from ._repeater import Repeater
from ._snapshot import DEFAULT_TTL, View
from ._system import log, now
from ._values import Event, Json, checked_position, decode, span_parameters
from ._watch import Watcher
from .errors import Compacted, InvalidRequest, SnapshotExpired, Unavailable

ACK_SECONDS_MAX = 5


class Consumer(Watcher):
    NAME = "feed"
    # Proxies limit the size of headers, and every node that has feeds accepts a POST.
    HEADER_POSITION_BYTES_MAX = 4 << 10

    _snapshot: View | None = None
    _late_ack: Repeater | None = None

    def __init__(self, keys: Keys, name: str, position: str | None, checkpoint: float) -> None:
        super().__init__(keys, {})
        keys.require_sharded("feeds")
        if not (isinstance(name, str) and re.fullmatch(r"[A-Za-z0-9][A-Za-z0-9._-]{0,63}", name)):
            raise InvalidRequest(
                "the name of a feed must have 1 to 64 letters, digits, '.', '_' or '-', and begin "
                "with a letter or a digit"
            )
        if not (type(checkpoint) in (int, float) and 0.1 <= checkpoint <= 3600):
            raise InvalidRequest("checkpoint must be a number of seconds from 0.1 to 3600")
        self._route = f"feeds/{name}"
        self._interval = f"{round(checkpoint * 1000)}ms"
        self._position = None if position is None else checked_position(position)
        self._pages: Pages | None = None
        self._loss: Compacted | None = None

    def close(self) -> None:
        super().close()
        if self._snapshot:
            self._snapshot.abandon()
        if self._late_ack:
            self._late_ack.cancel()

    async def finish(self) -> None:
        """Closes the feed, and waits for what close() leaves to time."""
        self.close()
        await self._stop_late_ack()
        if self._snapshot:
            await self._snapshot.close()

    async def open(self, deadline: float = math.inf) -> None:
        if self._has_opened:
            return
        if self.is_closed():
            raise InvalidRequest("the feed is closed", "closed")
        deadline = min(deadline, now() + self._caller.timeout)
        feed = await self._any_keys.call_json("GET", self._route, None, deadline)
        self._keys = self._any_keys.pinned()
        start, end = _bound(feed, "start"), _bound(feed, "end")
        self._query = span_parameters(None, start, end) | {"checkpoint": self._interval}
        if self._position is not None:
            if feed["state"] == "lost":
                raise _lost("the feed has lost changes")
            return await super().open(deadline)
        # The feed must be pinned before the snapshot is taken, to keep every change after it.
        await self._caller.call(self._keys.json_request("POST", f"{self._route}/restart"), deadline)
        snapshot = self._snapshot = View(self._keys, None, start, end, DEFAULT_TTL)
        await snapshot.open(deadline)
        if self.is_closed():
            return await snapshot.close()
        self._pages = snapshot.pages()
        self._has_opened = True

    async def _advance(self, until: float) -> None:
        if self._loss:
            raise self._loss.with_traceback(None)
        snapshot, pages = self._snapshot, self._pages
        if not (snapshot and pages):
            return await self._receive(until, math.inf)
        try:
            response = await self._proceed(pages.begin, until)
        except SnapshotExpired as error:
            # Another snapshot would not fit the keys that have been delivered.
            raise _lost("the feed's first snapshot has expired", error.request_id) from None
        if response is None:
            return
        items = pages.take(response)
        self._queue += (Event("put", each.key, each.value, each.etag, each.ttl) for each in items)
        if not pages.has_more():
            self._position, time = snapshot.instant
            self._queue.append(Event("checkpoint", position=self._position, time=time))
            self._pages = None
            await snapshot.close()

    def _start_over(self, error: Compacted) -> bool:
        self._loss = error
        if self._snapshot:
            self._snapshot.abandon()
        return False

    def _ttl_reader(self, sender: Address) -> Callable[[Json], int | None]:
        return functools.partial(self._keys.ttl, sender=sender)

    async def ack(self, position: str) -> None:
        body = {"position": checked_position(position)}
        if self.is_closed():
            raise InvalidRequest("the feed is closed", "closed")
        await self._stop_late_ack()
        request = self._keys.json_request("POST", f"{self._route}/ack", body)
        timeout = min(self._caller.timeout, ACK_SECONDS_MAX)
        try:
            await self._caller.call(request, now() + timeout)
        except Unavailable as error:
            if self._keys.is_outdated():
                raise _lost("the cluster was replaced") from None
            log.warning("the acknowledgement of a feed is waiting for the cluster: %s", error)
            # An idle feed has no further checkpoint whose acknowledgement would cover this one.
            earlier, self._late_ack = self._late_ack, Repeater(self._keys, request, timeout)
            if earlier:
                earlier.cancel()
            if self.is_closed():
                await self._stop_late_ack()

    async def _stop_late_ack(self) -> None:
        late_ack, self._late_ack = self._late_ack, None
        if late_ack:
            await late_ack.stop()


def _bound(feed: Json, name: str) -> bytes | None:
    return decode(feed, name) if feed.get(name) or feed.get(f"{name}_base64") else None


def _lost(reason: str, request_id: str = "") -> Compacted:
    detail = f"{reason}: discard your copy, and open the feed without a position"
    return Compacted(detail, "compacted", request_id)
