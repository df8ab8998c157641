"""The connections of one process and event loop.

Threads share the pool through single operations on lists, sets and dictionaries, which are atomic.
There is no mutex that a signal handler or a finalizer could find locked.
"""

import itertools
import math
import os
from dataclasses import dataclass

from ._addresses import Address
from ._connection import Connection
from ._credentials import Credentials
from ._http import ResponseParser, format_request
from ._runtime import Runtime
from ._system import now

# This is for all addresses together, because Python keeps the usual limit of 1,024 descriptors.
IDLE_CONNECTIONS_MAX = 256
# A firewall may have forgotten an older connection without telling either side.
IDLE_SECONDS_MAX = 50


@dataclass(eq=False, slots=True)
class Exchange:
    """One request on one connection."""

    id: str
    address: Address
    connection: Connection
    response: ResponseParser  # It stays valid after the connection has been given back.
    is_reused: bool
    started_at: float


class Pool:
    def __init__(self, runtime: Runtime, credentials: Credentials) -> None:
        self.is_closed = False
        self._runtime = runtime
        self._credentials = credentials
        self._pid = os.getpid()
        self._id_prefix = os.urandom(9).hex()
        self._numbers = itertools.count(1)
        self._open: set[Connection] = set()
        self._idle: dict[Address, list[Connection]] = {}

    def send(
        self,
        address: Address,
        method: str,
        target: str,
        header_lines: str = "",
        body: bytes | None = None,
        may_reuse: bool = True,
        is_stream: bool = False,
    ) -> Exchange:
        """Starts a request. Its connection must be given back or discarded."""
        time, request_id = now(), self.new_id()
        connection = self.take(address, may_reuse)
        is_reused = connection.was_sent
        lines = f"{address.first_lines}X-Request-Id: {request_id}\r\n{header_lines}"
        try:
            connection.send(format_request(method, target, lines, body), is_stream)
        except BaseException:
            self.discard(connection)
            raise
        return Exchange(request_id, address, connection, connection.response, is_reused, time)

    def new_id(self) -> str:
        return f"{self._id_prefix}-{next(self._numbers)}"

    def take(self, address: Address, may_reuse: bool = True) -> Connection:
        """Returns an idle connection or a new one. It must be given back or discarded."""
        connection = self._take_idle(address, now()) if may_reuse else None
        if connection is None:
            connection = self._runtime.connect(address, self._credentials.tls)
            self._open.add(connection)
            if self.is_closed:
                self.discard(connection)
        return connection

    def _take_idle(self, address: Address, time: float) -> Connection | None:
        while connection := self._pop(address):
            is_recent = time - connection.active_at < IDLE_SECONDS_MAX
            if is_recent and connection.tls is self._credentials.tls and connection.is_reusable():
                return connection
            self.discard(connection)
        return None

    def _pop(self, address: Address) -> Connection | None:
        try:
            return self._idle[address].pop()
        except LookupError:
            return None

    def give_back(self, used: Connection, idle_max: float = math.inf) -> None:
        connection = used.release()
        if connection is None:
            return
        idle = self._idle.setdefault(connection.address, [])
        if self.is_closed or connection.response.closes or len(idle) >= idle_max:
            self.discard(connection)
        else:
            idle.append(connection)
            lists = list(self._idle.values())
            if sum(map(len, lists)) > IDLE_CONNECTIONS_MAX:
                oldest = [first for each in lists for first in each[:1]]
                if first := min(oldest, key=lambda each: each.active_at, default=None):
                    self._discard_if_idle(first)

    def _discard_if_idle(self, connection: Connection) -> None:
        try:
            self._idle.get(connection.address, []).remove(connection)
        except ValueError:  # Another thread has taken it.
            return
        self.discard(connection)

    def discard(self, connection: Connection) -> None:
        # A child process must not shut down a socket that it shares with its parent.
        if self._pid == os.getpid():
            self._open.discard(connection)
            connection.close()

    def discard_last_used(self, address: Address) -> None:
        if connection := self._pop(address):
            self.discard(connection)

    def discard_idle(self, address: Address, unused_since: float) -> None:
        for connection in self._idle.get(address, []).copy():
            if connection.active_at < unused_since:
                self._discard_if_idle(connection)

    def discard_expired(self, addresses: list[Address]) -> None:
        """Also drops the connections to any address that is not among `addresses`."""
        for address in list(self._idle):
            self.discard_idle(address, now() - (IDLE_SECONDS_MAX if address in addresses else 0))
            if address not in addresses:
                self._idle.pop(address, None)

    def close(self) -> None:
        self.is_closed = True
        self._idle = {}
        for connection in self._open.copy():
            self.discard(connection)
