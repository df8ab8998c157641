"""The runtime of the blocking client: the calling threads drive non-blocking sockets.

It needs no thread of its own for that, because uWSGI by default runs none between requests.
"""

import math
import os
import select
import socket
import ssl
import threading
import time
from collections.abc import Callable, Coroutine, Sequence
from typing import Any, TypeVar, cast

from ._addresses import Address
from ._connection import READ_BYTES, Connection, Interrupted, Message
from ._runtime import Signal, Step, Stop
from ._system import now, reraise_if_foreign

T = TypeVar("T")


def run(coroutine: Coroutine[Any, Any, T]) -> T:
    """Runs a coroutine that waits only through the blocking runtime."""
    try:
        coroutine.send(None)
    except StopIteration as finished:
        return cast(T, finished.value)
    raise AssertionError("a coroutine of the blocking client has suspended")


def ready_among(wants_to_write: dict[int, bool], timeout: float) -> list[int]:
    """Waits until some of the descriptors are readable, or writable if they want to write."""
    if not hasattr(select, "poll"):
        writers = [number for number, writes in wants_to_write.items() if writes]
        ready = select.select(list(wants_to_write), writers, writers, timeout)
        return list(set().union(*ready))
    poll = select.poll()
    for number, writes in wants_to_write.items():
        poll.register(number, select.POLLIN | select.POLLOUT if writes else select.POLLIN)
    return [number for number, _ in poll.poll(math.ceil(timeout * 1000))]


class BlockingConnection(Connection):
    """One thread at a time drives it, but others may poll it or close it."""

    _socket: socket.socket

    def __init__(self, address: Address, tls: ssl.SSLContext | None) -> None:
        super().__init__(address, tls)
        self.descriptor = -1
        self._lock = threading.RLock()  # It is never held during a wait.
        self._pollers: list[None] = []
        self._output: bytes | memoryview = b""
        self._is_connecting = True
        self._is_closed = False
        try:
            self.descriptor = self._open_socket().fileno()
            self._socket.connect(address.socket_address)
        except OSError as error:
            reraise_if_foreign(error)
            if not isinstance(error, BlockingIOError):
                self._fail(error)

    def send(self, request: Message, is_stream: bool = False) -> None:
        with self._lock:
            super().send(request, is_stream)

    def is_reusable(self) -> bool:
        # An idle connection is readable only if the other side has closed it.
        return super().is_reusable() and not ready_among({self.descriptor: False}, 0)

    def begin_poll(self) -> bool:
        """Returns whether the connection wants to write."""
        self._pollers.append(None)
        return self._is_connecting or bool(self._output)

    def end_poll(self) -> None:
        self._pollers.pop()
        if self._is_closed:
            self.close()

    def advance(self) -> None:
        """Does the work that the socket has become ready for."""
        with self._lock:
            if self.failure:
                return
            try:
                self._advance()
            except BaseException:
                self._fail(Interrupted("a signal handler may have made the connection lose bytes"))
                raise

    def _advance(self) -> None:
        try:
            if self._is_connecting:
                if code := self._socket.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR):
                    raise OSError(code, os.strerror(code))
                self._is_connecting = False
                self._on_connected()
                return
            if self._output:
                self._flush()
            data = self._socket.recv(READ_BYTES)
        except OSError as error:
            reraise_if_foreign(error)
            if not isinstance(error, BlockingIOError):
                self._fail(error)
            return
        if data:
            self._on_data(data)
        else:
            self._on_end()

    def _write(self, data: bytes) -> None:
        self._output = bytes(self._output) + data if self._output else data
        self._flush()

    def _flush(self) -> None:
        try:
            count = self._socket.send(self._output)
        except OSError as error:
            reraise_if_foreign(error)
            if not isinstance(error, BlockingIOError):
                # A node may send its refusal and close before it has read a large body, so the
                # next read decides what has happened.
                self._output, self.response.closes = b"", True
            return
        self._output = memoryview(self._output)[count:] if count < len(self._output) else b""

    def _buffered_bytes(self) -> int:
        return len(self._output)

    def close(self) -> None:
        with self._lock:
            self._fail(Interrupted("the connection was closed"))
            was_closed, self._is_closed = self._is_closed, True
            if self.descriptor < 0:
                return
            try:
                if not was_closed:
                    self._socket.shutdown(socket.SHUT_RDWR)
            except OSError as error:
                reraise_if_foreign(error)
            # While a thread polls the descriptor, its number must not pass to another socket.
            if not self._pollers:
                self._socket.close()


class BlockingSignal:
    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._lock.acquire()

    def set(self) -> None:
        self._lock.release()

    async def wait(self, until: float) -> None:
        self._lock.acquire(timeout=max(until - now(), 0))


class BlockingRuntime:
    is_blocking = True

    @staticmethod
    def current_loop() -> object:
        return None

    def is_defunct(self) -> bool:
        return False

    def connect(self, address: Address, tls: ssl.SSLContext | None) -> Connection:
        return BlockingConnection(address, tls)

    def poll(self, connections: Sequence[BlockingConnection]) -> None:
        self._drive(connections, (), 0)

    async def wait(
        self, own: Sequence[BlockingConnection], until: float,
        shared: Sequence[BlockingConnection] = (),
    ) -> None:
        self._drive(own, shared, max(until - now(), 0))

    def _drive(
        self, own: Sequence[BlockingConnection], shared: Sequence[BlockingConnection],
        timeout: float,
    ) -> None:
        polled = []
        wants_to_write = {}
        try:
            for connection in *own, *shared:
                writes = connection.begin_poll()
                polled.append(connection)
                if connection.failure:
                    timeout = 0
                else:
                    wants_to_write[connection.descriptor] = writes
            if wants_to_write:
                ready = ready_among(wants_to_write, timeout)
                for connection in own:
                    if connection.descriptor in ready:
                        connection.advance()
            elif timeout:
                time.sleep(timeout)
        finally:
            for connection in polled:
                connection.end_poll()

    def signal(self) -> Signal:
        return BlockingSignal()

    def call_later(self, delay: float, callback: Callable[[], None]) -> None:
        pass

    def repeat(self, step: Step, delay: float) -> Stop:
        stopping = threading.Event()

        def loop(pause: float | None) -> None:
            while pause is not None and not stopping.wait(pause):
                pause = run(step())

        async def stop() -> None:
            stopping.set()
            thread.join()

        thread = threading.Thread(target=loop, args=[delay], name="multiraft-renew", daemon=True)
        thread.start()
        return stop

    async def finish(self) -> None:
        pass
