"""The connections of a client.

Threads share the pool through single operations on lists, sets and dictionaries, which are atomic.
There is no mutex that a fork, a signal handler or a finalizer could find locked.
"""

import os
import ssl

from ._runtime import Connection, Runtime, now
from ._settings import Address

IDLE_CONNECTIONS_MAX = 256
# A firewall may have forgotten an older connection without telling either side.
IDLE_SECONDS_MAX = 50

# A child process must neither use nor finalize these, because its parent still uses them.
_inherited: set[Connection] = set()


class Pool:
    def __init__(self, runtime: Runtime, tls: ssl.SSLContext | None) -> None:
        self.is_closed = False
        self._runtime = runtime
        self._tls = tls
        self._open: set[Connection] = set()
        self._idle: dict[Address, list[tuple[Connection, float]]] = {}
        self._pid = os.getpid()

    def take_idle(self, address: Address) -> Connection | None:
        self._notice_fork()
        while True:
            try:
                connection, since = self._idle[address].pop()
            except LookupError:
                return None
            if now() - since < IDLE_SECONDS_MAX and connection.is_reusable():
                return connection
            self.discard(connection)

    async def connect(self, address: Address, timeout: float) -> Connection:
        self._notice_fork()
        try:
            connection = await self._runtime.connect(address, self._tls, timeout)
        except UnicodeError:
            raise ConnectionError("the host name is not valid") from None
        self._open.add(connection)
        if self.is_closed:
            self.discard(connection)
            raise ConnectionError("the client is closed")
        return connection

    def give_back(self, address: Address, connection: Connection) -> None:
        idle = self._idle.setdefault(address, [])
        if self.is_closed or len(idle) >= IDLE_CONNECTIONS_MAX:
            self.discard(connection)
        else:
            idle.append((connection, now()))

    def owns(self, connection: Connection) -> bool:
        self._notice_fork()
        return connection in self._open

    def discard(self, connection: Connection) -> None:
        self._notice_fork()
        self._open.discard(connection)
        if connection not in _inherited:
            connection.close()

    def discard_idle(self, address: Address) -> None:
        while connection := self.take_idle(address):
            self.discard(connection)

    def close(self) -> None:
        self._notice_fork()
        self.is_closed = True
        self._idle = {}
        for connection in self._open.copy():
            self.discard(connection)

    def _notice_fork(self) -> None:
        """Fork hooks would not do, because uWSGI forks in C without running them."""
        if self._pid != (pid := os.getpid()):
            _inherited.update(self._open)
            self._open, self._idle, self._pid = set(), {}, pid
