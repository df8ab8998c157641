"""A watch that continues across failures. All progress is kept in the object, so that a call of
next() can be cancelled without losing a change."""

import asyncio
import math
from collections import deque

from ._caller import log
from ._event_stream import EventStream
from ._keys import Keys, Pages
from ._messages import Request, Response
from ._runtime import backoff, now
from ._values import Event
from .errors import Compacted, Error, Unavailable

# A node sends an event at least every 10 seconds.
SILENCE_SECONDS = 12


class Mirror:
    """For initial=True: the keys that the application has been told about."""

    def __init__(self) -> None:
        self.pages: Pages | None = None
        self._etags: dict[bytes, int] = {}
        self._scanned: dict[bytes, int] = {}

    def begin_scan(self, pages: Pages) -> None:
        self.pages = pages
        self._scanned = {}

    async def next_differences(self) -> list[Event]:
        assert self.pages is not None
        events = []
        for item in await self.pages.next():
            if self._etags.get(item.key) != item.etag:
                events.append(Event("put", item.key, item.value, item.etag))
            self._etags[item.key] = self._scanned[item.key] = item.etag
        if not self.pages.has_more():
            self.pages = None
            for key in sorted(self._etags.keys() - self._scanned.keys()):
                del self._etags[key]
                events.append(Event("delete", key, None, 0))
        return events

    def apply(self, event: Event) -> bool:
        """Returns False if the scan has already shown the effect of this change."""
        if event.etag <= self._scanned.get(event.key, 0):
            return False
        self._scanned.pop(event.key, None)
        if event.type == "delete":
            return self._etags.pop(event.key, None) is not None
        self._etags[event.key] = event.etag
        return True


class Watcher:
    def __init__(self, keys: Keys, span: dict[str, str], initial: bool = False) -> None:
        self._keys = keys
        self._caller = keys.caller
        self._span = span
        self._mirror = Mirror() if initial else None
        self._differences: deque[Event] = deque()
        self._changes: deque[Event] = deque()
        self._position: str | None = None
        self._response: Response | None = None
        self._stream = EventStream(None)
        self._silence = 0.0
        self._failures = 0
        self._has_opened = False
        self._is_closed = False

    def __del__(self) -> None:
        self.close()

    def close(self) -> None:
        self._is_closed = True
        self._disconnect()

    def is_closed(self) -> bool:
        return self._is_closed or self._caller.pool.is_closed

    async def open(self, deadline: float = math.inf) -> None:
        """Returns once the watch has a position, so that it cannot miss a later write."""
        deadline = min(deadline, now() + self._caller.timeout)
        while not self._has_opened:
            if now() >= deadline:
                self._disconnect()
                raise Unavailable("no node has started the watch in time", "timeout")
            await self._receive(deadline)

    async def next(self, deadline: float = math.inf) -> Event | None:
        """Returns None if the watch is closed, or at the deadline."""
        mirror = self._mirror
        if not self._is_closed:
            await self.open()
        while not self.is_closed() and now() < deadline:
            try:
                if self._differences:
                    return self._differences.popleft()
                if mirror and mirror.pages:
                    self._differences.extend(await mirror.next_differences())
                elif self._changes:
                    event = self._changes.popleft()
                    if mirror is None or mirror.apply(event):
                        return event
                else:
                    await self._receive(deadline)
            except Compacted:
                if mirror is None:
                    raise
                self._position = None
            except Unavailable as error:
                if deadline != math.inf:
                    raise
                log.warning("a watch is waiting for the cluster: %s", error)
                await self._caller.runtime.sleep(backoff(0, first=1))
            except Error:
                if not self.is_closed():
                    raise
        self._disconnect()
        return None

    async def _connect(self, deadline: float) -> None:
        if self._failures:
            await self._caller.runtime.sleep(backoff(self._failures))
        target = self._keys.target("watch", self._span)
        request = Request("GET", target, is_stream=True, is_abandoned=self.is_closed)
        if self._position is not None:
            request.headers["Last-Event-ID"] = self._position
        deadline = min(deadline, now() + self._caller.timeout)
        self._response = await self._caller.call(request, deadline)
        self._stream = EventStream(self._position)
        self._silence = 0

    def _disconnect(self) -> None:
        response, self._response = self._response, None
        if response and response.stream:
            self._caller.pool.discard(response.stream)

    async def _receive(self, deadline: float) -> None:
        """Connects, or reads the next piece of the stream."""
        response = self._response
        if not (response and response.stream and self._caller.pool.owns(response.stream)):
            return await self._connect(deadline)
        started = now()
        timeout = max(min(SILENCE_SECONDS - self._silence, deadline - started), 0.001)
        try:
            data = await response.stream.read(timeout)
            if not data:
                raise ConnectionError("the node has ended the watch")
            self._changes.extend(self._stream.feed(data))
        except OSError as failure:
            self._caller.pool.discard(response.stream)
            if not self.is_closed() and now() < deadline:
                log.debug("a watch is leaving %s: %r", response.endpoint.address, failure)
                self._failures += 1
                self._caller.fail(response.endpoint)
            return
        except asyncio.CancelledError:
            self._silence += now() - started
            raise
        except BaseException:
            self._disconnect()  # A KeyboardInterrupt may have lost some bytes.
            raise
        self._silence = 0
        if self._stream.position != self._position:
            # The scan starts after the stream, so that no change falls between them.
            if self._position is None and self._mirror:
                span = self._span | {"consistency": "linearizable"}
                self._mirror.begin_scan(Pages(self._keys, span))
            self._position = self._stream.position
            self._has_opened = True
            self._failures = 0
