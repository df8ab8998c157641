"""Lets concurrent attempts of the asyncio client share one request. See clients/README.md."""

import asyncio
import itertools
import ssl

from ._addresses import Address
from ._async_io import AsyncConnection, Waiter, wake
from ._bundle_parser import BundleParser, Part
from ._connection import Connection, Interrupted
from ._credentials import Credentials
from ._http import ResponseParser, format_request
from ._messages import Request, foreign_response
from ._pool import Exchange, Pool
from ._system import now, reraise_if_foreign

BUNDLE_TYPE = "application/vnd.multiraft.bundle"
REQUESTS_MAX = 64
BUNDLE_BYTES_MAX = 64 << 10
MEMBER_BYTES_MAX = 12 << 10
# A node returns 413 in a bundle for a read with a larger value. After each such value some reads
# are sent alone, so that few are executed twice.
BUNDLED_READ_BYTES_MAX = 16 << 10
READS_ALONE = 8
READS_ALONE_MAX = 256
PAUSE_SECONDS_MAX = 60
# How long the end of the response may follow its last part.
END_SECONDS_MAX = 1
# These headers of a bundle's response describe all of its parts.
COMMON_FIELDS = ("multiraft-served-by", "multiraft-cluster", "server", "via")


class Bundler:
    """Decides which attempts travel together. It belongs to one event loop."""

    def __init__(self, pool: Pool, credentials: Credentials) -> None:
        self.pool = pool
        self.loop = asyncio.get_running_loop()
        self.open_members: set[Member] = set()
        self.reads_alone = 0
        self._credentials = credentials
        self._lone: Exchange | None = None  # The last attempt that has found no other one open.
        self._waiting: list[Member] = []

    def send(self, address: Address, request: Request, sender_lines: str, lines: str) -> Exchange:
        """Like Pool.send(). A bundle has the `sender_lines` only once."""
        lone, time = self._lone, now()
        is_busy = self.open_members or lone and not (
            lone.response.is_complete or lone.connection.failure)
        is_small = len(request.target) + len(request.body or b"") <= MEMBER_BYTES_MAX
        # A proxy's refusal would leave a write in doubt, so only reads find out whether it refuses.
        passes = not address.is_proxy if address.passes_bundles is None else address.passes_bundles
        may_join = is_small and (passes or not request.writes)
        if not (is_busy and may_join and time >= address.bundles_paused_until):
            self._lone = self.pool.send(
                address, request.method, request.target, sender_lines + lines, request.body)
            return self._lone
        member = Member(self, address, self._credentials.tls, request, sender_lines, lines)
        self.open_members.add(member)
        if self.reads_alone and not request.writes:
            self.reads_alone -= 1
            member.send_alone()
        else:
            if not self._waiting:
                self.loop.call_soon(self._flush)
            self._waiting.append(member)
        return Exchange(member.id, address, member, member.response, True, time)

    def _flush(self) -> None:
        waiting, self._waiting = [each for each in self._waiting if not each.failure], []
        for _, group in itertools.groupby(waiting, lambda m: (m.address, m.tls, m.sender_lines)):
            members: list[Member] = []
            size = 0
            for member in group:
                size += len(member.message)
                if size > BUNDLE_BYTES_MAX or len(members) == REQUESTS_MAX:
                    self._send_together(members)
                    members, size = [], len(member.message)
                members.append(member)
            self._send_together(members)

    def _send_together(self, members: list["Member"]) -> None:
        if len(members) == 1:
            members[0].send_alone()
        else:
            Bundle(self, members)


class Member(Connection):
    """Stands for the connection of an attempt that may share the real one."""

    def __init__(
        self,
        bundler: Bundler,
        address: Address,
        tls: ssl.SSLContext | None,
        request: Request,
        sender_lines: str,
        lines: str,
    ) -> None:
        super().__init__(address, tls)
        self.id = bundler.pool.new_id()
        self.sender_lines = sender_lines
        self.message = format_request(request.method, request.target, lines, request.body)
        self.waiters: list[Waiter] = []
        self.bundle: Bundle | None = None
        self.is_read = not request.writes
        self._bundler = bundler
        self._own: AsyncConnection | None = None

    def send_alone(self) -> None:
        """It has found no bundle, or a node has refused to execute it in one."""
        self.bundle = None
        self._own = own = connection_for(self._bundler.pool, self.address)
        line, rest = self.message.split(b"\r\n", 1)
        lines = f"\r\n{self.address.first_lines}X-Request-Id: {self.id}\r\n{self.sender_lines}"
        own.send(line + lines.encode("latin-1") + rest)
        own.response, own.listener = self.response, self._on_own_event
        self._on_own_event()

    def _on_own_event(self) -> None:
        own, bundler = self._own, self._bundler
        assert own
        self.was_sent, self.active_at = own.was_sent, own.active_at
        if own.has_ended():
            own.listener = None
            if self.response.body_bytes > BUNDLED_READ_BYTES_MAX:
                bundler.reads_alone = min(bundler.reads_alone + READS_ALONE, READS_ALONE_MAX)
            self.end(None if self.response.is_complete else own.failure)

    def take_part(self, status: int, fields: dict[str, str], body: bytes) -> None:
        if status == 413 and self.is_read:
            self.send_alone()
            return
        fields.pop("x-request-id", None)  # The bundle has checked its own.
        self.response.complete_with(status, fields, body)
        self.end(None)

    def end(self, failure: OSError | None) -> None:
        if failure:
            self._fail(failure)
        self.bundle = None
        self._bundler.open_members.discard(self)
        wake(self.waiters)

    def release(self) -> Connection | None:
        return self._own

    def close(self) -> None:
        self._fail(Interrupted("the connection was closed"))
        self._bundler.open_members.discard(self)
        if self._own:
            self._bundler.pool.discard(self._own)
        elif bundle := self.bundle:
            self.bundle = None
            bundle.close_if_unwanted()

    def _write(self, data: bytes) -> None:
        raise NotImplementedError("its bundle or its own connection writes the request")

    def _buffered_bytes(self) -> int:
        return 0


class Bundle:
    """One request that carries those of several attempts. If it is lost, each of them is."""

    def __init__(self, bundler: Bundler, members: list[Member]) -> None:
        self._bundler = bundler
        self._id = bundler.pool.new_id()
        self._address, self._sender_lines = members[0].address, members[0].sender_lines
        self._awaited = dict(enumerate(members))  # By their numbers, until their responses arrive.
        self._parser: BundleParser | None = None
        for member in members:
            member.bundle = self
        self._connection = connection_for(bundler.pool, self._address)
        self._connection.send(self._compose)
        self._connection.listener = self._on_event
        self._on_event()

    def close_if_unwanted(self) -> None:
        """Closing the connection also stops the node's work."""
        if not any(member.bundle is self for member in self._awaited.values()):
            self._close()

    def _compose(self) -> bytes:
        """An attempt that was abandoned while the socket was connecting must not be sent."""
        self._awaited = dict(enumerate(self._open_members()))
        for member in self._awaited.values():
            member.was_sent = True
        lines = f"{self._address.first_lines}X-Request-Id: {self._id}\r\n{self._sender_lines}"
        body = b"".join([member.message for member in self._awaited.values()])
        return format_request("POST", "/v1/bundle", f"{lines}Content-Type: {BUNDLE_TYPE}\r\n", body)

    def _open_members(self) -> list[Member]:
        return [member for member in self._awaited.values() if member.bundle is self]

    def _on_event(self) -> None:
        connection, response = self._connection, self._connection.response
        if response.status and not (self._parser or self._take_head(response)):
            return
        if self._parser and response.body_bytes:
            try:
                for part in self._parser.feed(response.take_body()):
                    self._deliver(part)
            except ValueError as error:
                reraise_if_foreign(error)
                self._fail(ConnectionError(f"no valid response to a bundle ({error})"))
                return
        for member in self._awaited.values():
            if member.bundle is self:
                member.active_at = connection.active_at
        if response.is_complete and not self._awaited:
            connection.listener = None
            self._bundler.pool.give_back(connection)
        elif connection.has_ended():
            self._fail(connection.failure or ConnectionError("a bundle lacks a response"))
        elif self._awaited:
            self.close_if_unwanted()
        else:
            self._bundler.loop.call_later(END_SECONDS_MAX, self._close)

    def _take_head(self, response: ResponseParser) -> bool:
        """Returns False if the response has no parts."""
        status, fields, address = response.status, response.fields, self._address
        is_from_node = "multiraft-served-by" in fields
        if fields.get("x-request-id", self._id) != self._id and not address.replaces_ids:
            self._fail(ConnectionError("the response belongs to another request"))
        elif is_from_node and status == 200 and fields.get("content-type") == BUNDLE_TYPE:
            common_fields = {name: fields[name] for name in COMMON_FIELDS if name in fields}
            self._parser, address.bundle_pause_seconds = BundleParser(common_fields), 1
            address.passes_bundles = True
        elif is_from_node and (400 <= status < 500 or status == 503):
            # The node has executed nothing. Alone, each attempt gets the response that is its own.
            for member in self._give_up():
                member.send_alone()
        else:
            address.passes_bundles = False
            for member in self._give_up():
                if member.is_read:
                    member.send_alone()
                else:
                    member.end(foreign_response(status))
        return self._parser is not None

    def _deliver(self, part: Part) -> None:
        number, status, fields, body = part
        member = self._awaited.pop(number, None)
        if member is None:
            raise ValueError("a response has no request")
        if member.bundle is self:
            member.take_part(status, fields, body)

    def _fail(self, failure: OSError) -> None:
        for member in self._give_up():
            member.end(failure)

    def _give_up(self) -> list[Member]:
        """Closes the connection, and returns the attempts that have no response."""
        self._close()
        members, address, time = self._open_members(), self._address, now()
        # A proxy may be unable to pass bundles, so the retries are sent alone.
        if members and time >= address.bundles_paused_until:
            address.bundles_paused_until = time + address.bundle_pause_seconds
            address.bundle_pause_seconds = min(2 * address.bundle_pause_seconds, PAUSE_SECONDS_MAX)
        return members

    def _close(self) -> None:
        """Does nothing once the connection has been given back."""
        if self._connection.listener == self._on_event:
            self._connection.listener = None
            self._bundler.pool.discard(self._connection)


def connection_for(pool: Pool, address: Address) -> AsyncConnection:
    connection = pool.take(address)
    assert isinstance(connection, AsyncConnection)
    return connection
