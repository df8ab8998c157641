"""The consumer of a feed: a watch with checkpoints, which may begin with a copy of the keys."""

import functools
import math
import os
import re
import time
from collections.abc import Callable, Iterable
from datetime import datetime
from typing import NamedTuple

from ._addresses import Address
from ._keys import Keys, Pages
from ._messages import Request, too_old
from ._operations import checked_list
from ._repeater import Repeater
from ._snapshot import DEFAULT_TTL, View
from ._system import log, now
from ._values import (
    Data,
    Event,
    Json,
    checked_int,
    checked_key,
    checked_position,
    decode,
    encode,
    span_parameters,
)
from ._watch import Watcher
from .errors import Compacted, InvalidRequest, SnapshotExpired, Unavailable

ACK_SECONDS_MAX = 5
CHECKPOINT_SECONDS = 5
PARTS_MAX = 64
# Applications store and acknowledge each "progress", and an acknowledgement writes to the ranges.
PROGRESS_SECONDS = 1


class FeedMode(NamedTuple):
    """The options of a consumer. With any of them, the node sends the first copy."""

    compact: bool
    status: bool
    exclusive: bool
    take_over: bool
    peek: bool

    def needs_session(self) -> bool:
        return (self.compact or self.exclusive or self.take_over) and not self.peek


async def create_feed(
    keys: Keys, name: str, prefix: Data | None, start: Data | None, end: Data | None,
    compact: bool, parts: Iterable[Data],
) -> None:
    route = _route_of(keys, name)
    body: Json = span_parameters(prefix, start, end)
    if compact:
        body["compact"] = True
    if boundaries := [encode(checked_key(key)) for key in checked_list("parts", parts)]:
        body["parts_base64"] = boundaries
    await keys.call_json("PUT", route, body, None)


async def delete_feed(keys: Keys, name: str) -> None:
    try:
        await keys.caller.call(keys.json_request("DELETE", _route_of(keys, name)))
    except InvalidRequest as error:
        if error.code != "no_such_feed":  # An earlier attempt may have deleted it.
            raise


def _route_of(keys: Keys, name: str) -> str:
    keys.require_sharded("feeds")
    if not (isinstance(name, str) and re.fullmatch(r"[A-Za-z0-9][A-Za-z0-9._-]{0,63}", name)):
        raise InvalidRequest(
            "the name of a feed must have 1 to 64 letters, digits, '.', '_' or '-', and begin "
            "with a letter or a digit"
        )
    return f"feeds/{name}"


class Consumer(Watcher):
    NAME = "feed"

    _snapshot: View | None = None
    _late_ack: Repeater | None = None

    def __init__(
        self, keys: Keys, name: str, position: str | None, checkpoint: float | None,
        mode: FeedMode, part: int | None,
    ) -> None:
        super().__init__(keys, {}, status=mode.status)
        self._route = _route_of(keys, name)
        seconds = CHECKPOINT_SECONDS if checkpoint is None else checkpoint
        if not (type(seconds) in (int, float) and 0.1 <= seconds <= 3600):
            raise InvalidRequest("checkpoint must be a number of seconds from 0.1 to 3600")
        if not all(isinstance(option, bool) for option in mode):
            raise InvalidRequest(f"these options must be True or False: {', '.join(mode._fields)}")
        if mode.peek and (mode.exclusive or mode.take_over):
            raise InvalidRequest("peek cannot be combined with exclusive or take_over")
        self._part: Json = {}  # The field that names it, if there is one.
        if part is not None:
            self._part = {"part": checked_int("part", part, 0, PARTS_MAX - 1)}
            mode = mode._replace(exclusive=not mode.peek)
        self._mode = mode
        self._reading: Json = self._part | {"idle": mode.status}
        if part is None or checkpoint is not None:
            self._reading["checkpoint"] = f"{round(seconds * 1000)}ms"
        self._position = None if position is None else checked_position(position)
        self._pages: Pages | None = None
        self._loss: Compacted | None = None
        # It lets the cluster recognize a late attempt to open the feed, which must not fence us.
        self._instance = os.urandom(8).hex()
        self._session: Json = {}  # The field that names it, if there is one.
        self._current_at: datetime | None = None
        self._progress_seconds = min(seconds, PROGRESS_SECONDS)
        self._reported_position = self._position
        self._reported_at = now()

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
        mode = self._mode
        if "compact" not in feed:
            raise too_old()
        if feed["compact"] and not mode.compact:
            raise _unexpectedly_compact()
        if feed.get("parts") and not (self._part or mode.peek):
            # A restart would otherwise disturb the consumers of all parts.
            raise InvalidRequest("the feed has parts: choose one with the option part, or use peek")
        if mode.needs_session():
            await self._open_session(deadline)
        elif self._position is None and not mode.peek:
            # The feed must be pinned before the keys are read, to keep every change after that.
            restart = self._keys.json_request("POST", f"{self._route}/restart")
            await self._caller.call(restart, deadline)
        elif feed["state"] == "lost":
            raise _lost(feed.get("lost_detail", "the feed has lost changes").rstrip("."))
        # The node's own first copy is unsorted and has deletions, so a program has to ask for it.
        if self._position is not None or any(mode):
            await super().open(deadline)
        else:
            await self._open_snapshot(_bound(feed, "start"), _bound(feed, "end"), deadline)
        self._reported_at = now()

    async def _open_session(self, deadline: float) -> None:
        body: Json = self._part | {"instance": self._instance, "take_over": self._mode.take_over}
        if self._position is not None:
            body["position"] = self._position
        opened = await self._keys.call_json("POST", f"{self._route}/open", body, deadline)
        self._session = {"session": opened["session"]}

    async def _open_snapshot(self, start: bytes | None, end: bytes | None, deadline: float) -> None:
        snapshot = self._snapshot = View(self._keys, None, start, end, DEFAULT_TTL)
        await snapshot.open(deadline)
        if self.is_closed():
            return await snapshot.close()
        self._pages = snapshot.pages()
        self._has_opened = True

    def _stream_request(self) -> Request:
        body = self._session | self._reading
        if self._position is not None:
            body["position"] = self._position
        return self._keys.json_request("POST", f"{self._route}/read", body)

    def _pop(self) -> Event | None:
        while event := super()._pop():
            if event.type == "delete_span" and not self._mode.compact:
                # The feed was converted while we read it. Every later read must fail too.
                self._queue.appendleft(event)
                self._disconnect()
                raise _unexpectedly_compact()
            if event.type == "progress" and not self._is_due(event):
                continue
            if event.position:
                self._reported_position, self._reported_at = event.position, now()
            if event.time:
                self._current_at = event.time
            return event
        return None

    def _needs_progress(self, has_moved: bool) -> bool:
        """A position that came too early for _is_due() is offered again after each later piece."""
        return self._position is not None and (self._mode.status or bool(self._part))

    def _is_due(self, progress: Event) -> bool:
        is_new = progress.position != self._reported_position
        return is_new and now() >= self._reported_at + self._progress_seconds

    @property
    def staleness(self) -> float:
        if (current_at := self._current_at) is None:
            return math.inf
        offsets = (address.time_offset for address in self._caller.cluster.addresses())
        offset = next((offset for offset in offsets if offset is not None), None)
        cluster_time = time.time() if offset is None else now() + offset
        return max(cluster_time - current_at.timestamp(), 0.0)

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
            self._position, taken_at = snapshot.instant
            self._queue.append(Event("checkpoint", position=self._position, time=taken_at))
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
        body = self._part | {"position": checked_position(position)}
        if self.is_closed():
            raise InvalidRequest("the feed is closed", "closed")
        if self._mode.peek:
            raise InvalidRequest("a feed that was opened with peek cannot be acknowledged")
        if self._mode.needs_session() and not self._has_opened:
            raise InvalidRequest("the feed is not open yet: use `async with`, or read it first")
        await self._stop_late_ack()
        request = self._keys.json_request("POST", f"{self._route}/ack", body | self._session)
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


def _unexpectedly_compact() -> InvalidRequest:
    detail = "the feed is compact: handle the event delete_span, and pass compact=True"
    return InvalidRequest(detail, "compact_feed")


def _lost(reason: str, request_id: str = "") -> Compacted:
    detail = f"{reason}: discard your copy, and open the feed without a position"
    return Compacted(detail, "compacted", request_id)
