"""Parses the server-sent events of one connection of a watch."""

import json
import math
import re
from collections import deque
from collections.abc import Callable
from datetime import datetime

from ._system import reraise_if_foreign
from ._values import Event, Json, decode
from .errors import Compacted

HELD_BYTES_MAX = 256 << 20
MALFORMED = (ValueError, LookupError, TypeError, AttributeError, OverflowError, RecursionError)


class EventStream:
    """Holds each change back until an event id covers it.

    After a break, the next node sends everything after `position`. That includes exactly the
    changes that were held back, so none is lost or repeated.
    """

    def __init__(
        self, position: str | None, ttl_of: Callable[[Json], int | None] = lambda change: None
    ) -> None:
        self.position = position
        self._ttl_of = ttl_of
        self._partial_line = bytearray()
        self._fields: dict[bytes, bytes] = {}
        self._held: deque[tuple[int, int, Event]] = deque()  # With its index and its size.
        self._held_bytes = 0

    def feed(self, data: bytes) -> list[Event]:
        """Returns the events up to the new `position`, or raises an OSError or Compacted."""
        events: list[Event] = []
        complete, newline, rest = data.rpartition(b"\n")
        if newline:
            lines = (bytes(self._partial_line) + complete).split(b"\n")
            self._partial_line.clear()
            try:
                for line in lines:
                    self._take_line(line.removesuffix(b"\r"), events)
            except MALFORMED as error:
                reraise_if_foreign(error)
                raise ConnectionError("the watch has received a malformed event") from None
        self._partial_line += rest
        if self._held_bytes + len(self._partial_line) > HELD_BYTES_MAX:
            # Another node would send the same changes again.
            detail = "more than 256 MiB of changes arrived without a position: read the keys again"
            raise Compacted(detail, "too_large")
        return events

    def _take_line(self, line: bytes, events: list[Event]) -> None:
        if line:
            name, _, text = line.partition(b":")
            if name in (b"id", b"event", b"data"):
                self._fields[name] = text.removeprefix(b" ")
            return
        fields, self._fields = self._fields, {}
        kind = fields.get(b"event")
        if kind in (b"put", b"delete", b"delete_span"):
            change = json.loads(fields[b"data"])
            etag = int(change["etag"])
            if kind == b"put":
                key, value = decode(change, "key"), decode(change, "value")
                event = Event("put", key, value, etag, self._ttl_of(change))
            elif kind == b"delete":
                event = Event("delete", decode(change, "key"), None, etag)
            else:
                start, end = decode(change, "start"), decode(change, "end") or None
                event = Event("delete_span", etag=etag, start=start, end=end)
            self._held.append((int(change.get("index", etag)), len(fields[b"data"]), event))
            self._held_bytes += len(fields[b"data"])
        if fields.get(b"id"):
            if not re.fullmatch(rb"[!-~]+", fields[b"id"]):
                raise ValueError("the id cannot be sent back in a header")
            self.position = fields[b"id"].decode("ascii")
            # The id of one range is an index. That of several ranges covers all earlier events.
            through = int(self.position) if self.position.isdecimal() else math.inf
            while self._held and self._held[0][0] <= through:
                _, size, event = self._held.popleft()
                self._held_bytes -= size
                events.append(event)
            if kind in (b"checkpoint", b"idle"):
                time = datetime.fromisoformat(json.loads(fields[b"data"])["time"])
                if kind == b"idle":
                    events.append(Event("idle", time=time))
                else:
                    events.append(Event("checkpoint", position=self.position, time=time))
