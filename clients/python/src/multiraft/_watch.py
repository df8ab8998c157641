"""A watch that continues across failures. All progress is kept in the object, so that a call of
next() can be cancelled without losing a change."""

import hashlib
import json
import math
from collections import deque
from collections.abc import Callable

from ._addresses import Address
from ._call import CLOSE_CHECK_SECONDS, Call
from ._connection import Connection
from ._event_stream import EventStream
from ._keys import LINEARIZABLE, Keys, Pages
from ._messages import Request, Response
from ._scope import Scope
from ._system import backoff, log, now, reraise_if_foreign
from ._values import Event, Item, Json, checked_position, checked_wait, encode
from .errors import Compacted, Error, InvalidRequest, Unavailable

# A node sends an event at least every 10 seconds, and a heartbeat every second if it offers them.
SILENCE_SECONDS = 12
HEARTBEAT_SILENCE_SECONDS = 2.5
# While a member is down, a node needs over five seconds to find that a position is gone.
RESUME_SECONDS_MIN = 15
# A longer position is sent in the body of a POST.
HEADER_POSITION_BYTES_MAX = 14 << 10


def fingerprint(etag: int, value: bytes) -> bytes:
    """Another timeline can use the same etag for another value."""
    return hashlib.blake2b(value, digest_size=16, salt=b"%016x" % (etag % 2**64)).digest()


class Mirror:
    """For initial=True: the keys that the application has been told about."""

    def __init__(self, span: dict[str, str]) -> None:
        self.pages: Pages | None = None
        self._span = span
        self._known: dict[bytes, bytes] = {}
        self._scanned: dict[bytes, int] = {}

    def begin_scan(self, keys: Keys) -> None:
        span, limit = self._span, None
        if "key_base64" in span:  # If the key exists, it is the first one with itself as a prefix.
            span, limit = {"prefix_base64": span["key_base64"]}, 1
        self.pages = Pages(keys, span | LINEARIZABLE, limit)
        self._scanned = {}

    def differences(self, page: list[Item]) -> list[Event]:
        assert self.pages is not None
        if only_key := self._span.get("key_base64"):
            page = [item for item in page if encode(item.key) == only_key]
        events = []
        for item in page:
            seen = fingerprint(item.etag, item.value)
            if self._known.get(item.key) != seen:
                events.append(Event("put", item.key, item.value, item.etag))
            self._known[item.key], self._scanned[item.key] = seen, item.etag
        if not self.pages.has_more():
            self.pages = None
            for key in sorted(self._known.keys() - self._scanned.keys()):
                del self._known[key]
                events.append(Event("delete", key, None, 0))
        return events

    def apply(self, event: Event) -> bool:
        """Returns False if the scan has already shown the effect of this change."""
        if event.etag <= self._scanned.get(event.key, 0):
            return False
        self._scanned.pop(event.key, None)
        if event.value is None:
            return self._known.pop(event.key, None) is not None
        self._known[event.key] = fingerprint(event.etag, event.value)
        return True


class Watcher:
    NAME = "watch"

    def __init__(
        self,
        keys: Keys,
        span: dict[str, str],
        initial: bool = False,
        position: str | None = None,
        status: bool = False,
    ) -> None:
        self._keys = keys  # They are pinned to the cluster of the position.
        self._any_keys = keys
        self._caller = keys.caller
        self._query = span
        self._mirror = Mirror(span) if initial else None
        self._differences: deque[Event] = deque()
        self._queue: deque[Event] = deque()  # These events wait while the mirror scans.
        self._reports_status = status
        self._seems_connected = False  # To the application.
        self._position: str | None = None
        # A call outlives a next() that has run out of time, so that short waits make progress.
        self._call: Call | None = None
        self._stream: tuple[Scope, Connection] | None = None
        self._events = EventStream(None)
        self._failed_address: Address | None = None
        self._failures = 0
        self._retry_at = -math.inf
        self._has_opened = False
        self._is_closed = False
        if position is None:
            return
        if initial:
            raise InvalidRequest(
                "initial and position exclude each other: after Compacted, discard your copy and "
                "watch with initial alone"
            )
        self._position = checked_position(position)

    def __del__(self) -> None:
        self.close()

    def close(self) -> None:
        self._is_closed = True
        self._disconnect()

    def is_closed(self) -> bool:
        return self._is_closed or self._caller.is_closed

    async def open(self, deadline: float = math.inf) -> None:
        """Returns once the watch has a position, so that it cannot miss a later write."""
        deadline = min(deadline, now() + self._caller.timeout)
        try:
            while not self._has_opened:
                if self.is_closed():
                    raise InvalidRequest("the client is closed", "closed")
                if now() >= deadline:
                    raise Unavailable(f"no node has started the {self.NAME} in time", "timeout")
                await self._receive(math.inf, deadline)
        except BaseException:
            self._disconnect()
            raise

    async def next_within(self, wait: float | None) -> Event | None:
        event = await self.next(now() + checked_wait(wait))
        if event is None and self.is_closed():
            raise InvalidRequest(f"the {self.NAME} is closed", "closed")
        return event

    async def next(self, until: float = math.inf) -> Event | None:
        """Returns None if the watch is closed, or at `until`."""
        if not (self._has_opened or self._is_closed):
            await self.open()
        has_tried = False
        while not self.is_closed():
            if event := self._pop():
                return event
            if has_tried and now() >= until:
                return None
            has_tried = True
            try:
                if self._keys.is_outdated():
                    raise Compacted("the cluster was replaced: read the keys again", "compacted")
                await self._advance(until)
            except Compacted as error:
                self._disconnect()
                if not self._start_over(error):
                    raise
            except Unavailable as error:
                if not self._keys.is_outdated():
                    log.warning("a %s is waiting for the cluster: %s", self.NAME, error)
                    self._retry_at = now() + backoff(0, first=1)
            except Error:
                if not self.is_closed():
                    raise
        self._disconnect()
        return None

    def _pop(self) -> Event | None:
        if self._differences:
            return self._differences.popleft()
        mirror = self._mirror
        while self._queue and not (mirror and mirror.pages):
            event = self._queue.popleft()
            if event.key:
                if mirror is None or mirror.apply(event):
                    return event
            elif event.type not in ("connected", "disconnected"):
                return event
            elif self._seems_connected != (event.type == "connected"):
                self._seems_connected = not self._seems_connected
                return event
        return None

    async def _advance(self, until: float) -> None:
        """Does one step towards further events."""
        mirror = self._mirror
        if not (mirror and (pages := mirror.pages)):
            await self._receive(until, math.inf)
        elif response := await self._proceed(pages.begin, until):
            self._differences += mirror.differences(pages.take(response))
            if self._reports_status and not mirror.pages:
                self._differences.append(Event("synced"))

    def _start_over(self, error: Compacted) -> bool:
        """Returns whether the watch can continue, although it has missed changes."""
        if self._mirror is None:
            return False
        self._queue.clear()
        self._report(Event("disconnected"))
        self._keys = self._any_keys
        self._position = self._mirror.pages = None
        return True

    def _report(self, event: Event) -> None:
        if self._reports_status:
            self._queue.append(event)

    async def _proceed(self, begin: Callable[[], Call], until: float) -> Response | None:
        """Continues the pause or the call that is in progress, or else begins a call."""
        scope, call = self._caller.scope(), self._call
        if now() < self._retry_at:
            await scope.runtime.wait([], min(until, self._retry_at, now() + CLOSE_CHECK_SECONDS))
            return None
        if call is None or call.scope is not scope:
            if call:
                call.abandon()
            call = self._call = begin()
        if self._is_closed:
            call.abandon()
        try:
            response = await call.proceed(until)
        except BaseException:
            self._call = None
            raise
        if response:
            self._call = None
        return response

    def _begin_stream(self, deadline: float) -> Call:
        request = self._stream_request()
        request.replacements, request.failed_address = self._keys.replacements, self._failed_address
        request.is_stream, request.headers["Multiraft-Heartbeat"] = True, "true"
        timeout = self._caller.timeout
        if self._position is not None:
            timeout = max(timeout, RESUME_SECONDS_MIN)
        return self._caller.begin(request, min(deadline, now() + timeout))

    def _stream_request(self) -> Request:
        request = Request("GET", self._keys.target("watch", self._query))
        if self._position is None:
            return request
        if len(self._position) > HEADER_POSITION_BYTES_MAX:
            request.method, request.headers["Content-Type"] = "POST", "application/json"
            request.body = json.dumps({"position": self._position}).encode()
        else:
            request.headers["Last-Event-ID"] = self._position
        return request

    def _disconnect(self) -> None:
        stream, call, self._stream, self._call = self._stream, self._call, None, None
        if stream:
            stream[0].pool.discard(stream[1])
        if call:
            call.abandon()

    async def _receive(self, until: float, deadline: float) -> None:
        """Connects, or reads the next piece of the stream. Only `deadline` makes a call fail."""
        scope, stream = self._caller.scope(), self._stream
        if stream and stream[0] is scope:
            return await self._read(scope, stream[1], min(until, deadline))
        if stream:
            self._disconnect()
        response = await self._proceed(lambda: self._begin_stream(deadline), until)
        if response and response.stream:
            self._stream = scope, response.stream
            self._events = EventStream(self._position, self._ttl_reader(response.address))
            if self._position is not None:
                self._on_connected()

    async def _read(self, scope: Scope, connection: Connection, until: float) -> None:
        has_heartbeats = connection.response.fields.get("multiraft-heartbeat") == "true"
        silence = HEARTBEAT_SILENCE_SECONDS if has_heartbeats else SILENCE_SECONDS
        if not (connection.response.body_bytes or connection.has_ended()):
            silent_at = connection.active_at + silence
            await scope.runtime.wait([connection], min(until, silent_at))
        failure = None
        try:
            if data := connection.take_body():
                self._take(data, connection)
            elif connection.has_ended():
                failure = connection.failure or ConnectionError("the node has ended the watch")
            elif now() >= connection.active_at + silence:
                failure = TimeoutError("the watch has received nothing")
        except BaseException as error:
            self._disconnect()  # A signal handler may have made it lose some bytes.
            if not isinstance(error, OSError):
                raise
            reraise_if_foreign(error)
            failure = error
        if failure:
            log.debug("a watch is leaving %s: %r", connection.address, failure)
            self._disconnect()
            self._report(Event("disconnected"))
            self._failed_address = connection.address
            self._failures += 1
            self._retry_at = now() + backoff(self._failures)

    def _take(self, data: bytes, connection: Connection) -> None:
        events = self._events.feed(data)
        position = self._events.position
        history = connection.response.fields.get("multiraft-history")
        if history and position and ":" not in position:
            position = f"{history}:{position}"
        has_moved = position != self._position
        if has_moved:
            if self._position is None:
                self._on_connected()
                # The scan starts after the stream, so that no change falls between them.
                if self._mirror:
                    self._mirror.begin_scan(self._keys)
            self._failures, self._failed_address = 0, None
        self._position = position
        self._queue += events
        if self._needs_progress(has_moved):
            self._queue.append(Event("progress", position=self._position))

    def _needs_progress(self, has_moved: bool) -> bool:
        return has_moved and self._reports_status

    def _on_connected(self) -> None:
        if self._keys.replacements is None:
            self._keys = self._keys.pinned()
        self._report(Event("connected"))
        if not self._has_opened and self._position is not None:
            self._report(Event("progress", position=self._position))
        self._has_opened = True

    def _ttl_reader(self, sender: Address) -> Callable[[Json], int | None]:
        """The result must not refer to the watcher, because a cycle would delay its __del__."""
        return lambda change: None
