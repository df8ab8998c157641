"""A watch that stays open while its client writes, and must bring exactly those changes."""

import collections
import dataclasses
import http.client
import json
import ssl
import time

import http_client
from contents import Json, bytes_of, query_of
from gateway import NOT_APPLIED, REDIRECTS_MAX, Failed, NotApplied
from harness import Node
from keyspace import Keyspace
from model import Version, Violation, end_of, require

# After this much silence the client tries another node.
SILENCE_S = 2
# A change is lost if so many streams were opened after it, and none brought it.
SILENT_STREAMS_MAX = 20
# Members forget their history when they restart or install a snapshot.
COMPACTED_MAX = 4


class Compacted(Failed):
    pass


class Stream:
    """One connection."""

    def __init__(self, space: Keyspace, node: Node, path: str, position: str) -> None:
        headers = {"Last-Event-ID": position} if position else {}
        for _ in range(1 + REDIRECTS_MAX):
            self.name = f"node {node.id}, GET {path} {headers}"
            space.gateway.last_request = self.name
            self.connection = http_client.connect(node.address, node.api_port, SILENCE_S)
            try:
                self.connection.request("GET", path, headers=headers)
                self.response = self.connection.getresponse()
                if self.response.status == 200:
                    return
                status, body = self.response.status, self.response.read()
            except (OSError, http.client.HTTPException) as error:
                self.connection.close()
                space.gateway.shun(node)
                raise NotApplied from error
            self.connection.close()
            if status == 410:
                raise Compacted
            if status != 307:
                require(status in (*NOT_APPLIED, 504), f"the answer is {status} {body[:400]!r}")
                break
            node, path = space.gateway.redirected(self.response.headers["Location"])
        raise NotApplied

    def next_event(self) -> dict[str, str] | None:
        """None if the stream has ended or broken. Raises TimeoutError."""
        fields: dict[str, str] = {}
        try:
            while (line := self.response.readline()).endswith(b"\n"):
                name, _, value = line.decode().rstrip("\n").partition(": ")
                if name:
                    fields[name] = value
                elif "event" in fields:
                    return fields
        except (ConnectionError, ssl.SSLEOFError, http.client.HTTPException):
            pass
        return None

    def close(self) -> None:
        self.response.close()
        self.connection.close()


@dataclasses.dataclass
class Change:
    version: Version | None
    optional: bool


class Watch:
    """Checks a key from its first put on: a member that lags may begin with older changes."""

    def __init__(self, space: Keyspace, node: Node) -> None:
        self.space = space
        self.start, self.end, query = self.choose_keys()
        self.path = f"{space.path}/watch?{query}"
        self.due: dict[bytes, collections.deque[Change]] = {}
        self.etags: dict[bytes, int] = {}  # Of the last change that was checked.
        self.etags_of_stream: dict[bytes, int] = {}
        self.position = ""  # Everything up to this id has arrived.
        self.last_id = ""
        self.silent_streams = 0
        self.compacted = 0
        self.stream: Stream | None = Stream(space, node, self.path, "")
        space.model.listener = self.expect

    def choose_keys(self) -> tuple[bytes, bytes, str]:
        space, region = self.space, self.space.model.region
        if space.one_in(10):
            key = space.key()
            return key, key + b"\0", query_of(key=key)
        if space.group is None and space.one_in(3):
            start, end = sorted((space.key(), space.key() + b"\0"))
            return start, end, query_of(start=start, end=end)
        return region, end_of(region), query_of(prefix=region)

    def close(self) -> None:
        self.disconnect()
        self.space.model.listener = None

    def disconnect(self) -> None:
        if self.stream:
            self.stream.close()
        self.stream, self.last_id = None, ""

    def resume(self, node: Node) -> None:
        """Raises Compacted if the watch cannot go on."""
        self.disconnect()
        if not self.position:
            raise Compacted
        try:
            self.stream = Stream(self.space, node, self.path, self.position)
        except Compacted:
            self.compacted += 1
            if self.compacted < COMPACTED_MAX:
                raise NotApplied from None
            raise
        self.compacted = 0
        self.etags_of_stream.clear()

    def expect(self, key: bytes, version: Version | None, optional: bool) -> None:
        if self.start <= key < self.end and (key in self.due or (version and version.value)):
            self.due.setdefault(key, collections.deque()).append(Change(version, optional))

    def awaited(self) -> list[bytes]:
        is_open = self.space.model.is_open
        return [key for key, changes in self.due.items() if changes and is_open(key)]

    def catch_up(self) -> None:
        """Reads until all acknowledged changes have arrived. Raises Failed if the stream ends."""
        if not self.stream:
            self.resume(self.space.gateway.pick())
        assert self.stream
        self.space.gateway.last_request = self.stream.name
        awaited = self.awaited()
        heard_at = time.monotonic()
        try:
            while awaited or not self.position:
                event = self.stream.next_event()
                if event is None or event["event"] == "lagging":
                    self.disconnect()
                    raise NotApplied
                if self.receive(event):
                    heard_at = time.monotonic()
                elif time.monotonic() > heard_at + SILENCE_S:
                    raise TimeoutError
                while awaited and not self.due[awaited[-1]]:
                    awaited.pop()
        except TimeoutError:
            self.disconnect()
            self.silent_streams += 1
            lost = self.silent_streams >= SILENT_STREAMS_MAX
            require(not lost, f"the changes of {self.awaited()[:3]} never arrive")
            raise NotApplied from None
        self.silent_streams = 0

    def receive(self, event: dict[str, str]) -> bool:
        """True for a change."""
        # All changes of one index may have the same id, so it counts once another one follows.
        event_id = event.get("id", "")
        if event["event"] == "progress":
            self.position, self.last_id = event_id or self.position, ""
            return False
        if event_id and event_id != self.last_id:
            self.position, self.last_id = self.last_id or self.position, event_id
        self.check(event["event"], json.loads(event["data"]))
        return True

    def check(self, kind: str, data: Json) -> None:
        key, etag = bytes_of(data, "key"), int(data["etag"])
        value = bytes_of(data, "value") if kind == "put" else None
        shown = f"{kind} of {key!r} with {value and value[:24]!r} at {etag}"
        require(self.start <= key < self.end, f"{shown} was not asked for")
        require(etag > self.etags_of_stream.get(key, 0), f"{shown} is repeated or out of order")
        self.etags_of_stream[key] = etag
        changes = self.due.get(key)
        if changes is None or not self.space.model.is_open(key) or etag <= self.etags.get(key, 0):
            return
        values = [change.version.value for change in changes if change.version]
        if key not in self.etags and not (value and value in values):
            return  # From before the watch began.
        if value is None and not changes:
            self.space.model.observe(key, None)  # If it may have expired, it is now due.
        while value is not None and changes and changes[0].optional:
            changes.popleft()
        if not changes:
            raise Violation(f"{shown} never happened")
        version = changes.popleft().version
        fits = version.value == value and version.etag in (0, etag) if version else value is None
        require(fits, f"{shown} arrives instead of {version or 'its deletion'}")
        self.etags[key] = etag
        self.space.tally.event("change checked by a watch")
