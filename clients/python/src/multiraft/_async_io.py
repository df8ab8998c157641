"""The runtime of the asyncio client. A call on an open connection needs no task and no timer."""

import asyncio
import ssl
from collections.abc import Callable, Iterable, Sequence
from typing import cast

from ._addresses import Address
from ._connection import READ_BYTES, Connection, Interrupted
from ._runtime import Signal, Step, Stop
from ._system import now

# A stream stops reading when this much waits for the application.
STREAM_BYTES_MAX = 256 << 10
# Waits that end within the same period of this length share a timer.
TIMER_PERIOD_SECONDS = 0.05

Waiter = asyncio.Future[None]


def wake(waiters: Iterable[Waiter]) -> None:
    for waiter in waiters:
        if not waiter.done():
            waiter.set_result(None)


class AsyncConnection(Connection, asyncio.BufferedProtocol):
    def __init__(self, address: Address, tls: ssl.SSLContext | None, buffer: memoryview) -> None:
        """All connections of an event loop read into one `buffer`, which saves an allocation."""
        super().__init__(address, tls)
        self._buffer = buffer
        self.waiters: list[Waiter] = []
        self.listener: Callable[[], None] | None = None  # It is called instead of waking those.
        self._loop = asyncio.get_running_loop()
        self._transport: asyncio.Transport | None = None
        self.connecting = self._loop.create_task(self._connect(), name="multiraft-connect")
        self.connecting.add_done_callback(self._after_connecting)

    def _notify(self) -> None:
        if self.listener:
            self.listener()
        else:
            wake(self.waiters)

    async def _connect(self) -> None:
        try:
            opened = self._open_socket()
            await self._loop.sock_connect(opened, self.address.socket_address)
            await self._loop.create_connection(lambda: self, sock=opened)
        except OSError as error:
            self._fail(error)

    def _after_connecting(self, task: asyncio.Task[None]) -> None:
        if task.cancelled() or self._transport is None:
            self._fail(Interrupted("the task that connects was cancelled"))
            if self._socket and self._transport is None:
                self._socket.close()
            self._notify()

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.Transport, transport)
        if self.failure:
            self._transport.abort()
        else:
            self._on_connected()
            if self.listener:
                self.listener()

    def get_buffer(self, size_hint: int) -> memoryview:
        return self._buffer

    def buffer_updated(self, count: int) -> None:
        if not self.failure:
            self._on_data(self._buffer[:count].tobytes())
        assert self._transport
        if self.failure or self.is_stream and self._is_stream_full():
            self._transport.pause_reading()
        self._notify()

    def _is_stream_full(self) -> bool:
        return self.response.status == 200 and self.response.body_bytes > STREAM_BYTES_MAX

    def eof_received(self) -> None:
        self._on_end()
        self._notify()

    def connection_lost(self, error: Exception | None) -> None:
        self._fail(error if isinstance(error, OSError) else Interrupted("the connection has ended"))
        self._notify()

    def take_body(self) -> bytes:
        if self.is_stream and self._is_stream_full() and self._transport and not self.failure:
            self._transport.resume_reading()
            self.active_at = now()
        return self.response.take_body()

    def _write(self, data: bytes) -> None:
        assert self._transport
        self._transport.write(data)

    def _buffered_bytes(self) -> int:
        return self._transport.get_write_buffer_size() if self._transport else 0

    def close(self) -> None:
        self._fail(Interrupted("the connection was closed"))
        try:
            is_in_loop = asyncio.get_running_loop() is self._loop
        except RuntimeError:
            is_in_loop = False
        if is_in_loop:
            self._abort()
            return
        try:
            self._loop.call_soon_threadsafe(self._abort)
        except RuntimeError:  # The event loop has been closed.
            if self._socket:
                self._socket.close()

    def _abort(self) -> None:
        if self._transport is None:
            self.connecting.cancel()
        elif not self._transport.is_closing():
            self._transport.abort()
        self._notify()


class AsyncSignal:
    def __init__(self, runtime: "AsyncRuntime") -> None:
        self.waiters: list[Waiter] = []
        self._runtime = runtime
        self._is_set = False

    def set(self) -> None:
        self._is_set = True
        wake(self.waiters)

    async def wait(self, until: float) -> None:
        while not self._is_set and now() < until:
            await self._runtime.wait([self], until)


Source = AsyncConnection | AsyncSignal


class AsyncRuntime:
    is_blocking = False

    def __init__(self) -> None:
        self._loop = asyncio.get_running_loop()
        self._buffer = memoryview(bytearray(READ_BYTES))
        self._periods: dict[int, set[Waiter]] = {}
        self._connecting: set[asyncio.Task[None]] = set()

    @staticmethod
    def current_loop() -> object:
        return asyncio.get_running_loop()

    def is_defunct(self) -> bool:
        return self._loop.is_closed()

    def connect(self, address: Address, tls: ssl.SSLContext | None) -> Connection:
        connection = AsyncConnection(address, tls, self._buffer)
        self._connecting.add(connection.connecting)
        connection.connecting.add_done_callback(self._connecting.discard)
        return connection

    def poll(self, connections: Sequence[AsyncConnection]) -> None:
        pass  # The event loop does it.

    async def wait(
        self, own: Sequence[Source], until: float, shared: Sequence[Source] = ()
    ) -> None:
        sources = [*own, *shared] if shared else own
        waiter = self._loop.create_future()
        left = until - now()
        timer = group = None
        if left < 2 * TIMER_PERIOD_SECONDS:
            timer = self._loop.call_later(left, wake, [waiter])
        else:
            period = int(until / TIMER_PERIOD_SECONDS)
            if (group := self._periods.get(period)) is None:
                group = self._periods[period] = set()
                delay = left - until % TIMER_PERIOD_SECONDS
                self._loop.call_later(delay, self._begin_period, period)
            group.add(waiter)
        for source in sources:
            source.waiters.append(waiter)
        try:
            await waiter
        finally:
            for source in sources:
                source.waiters.remove(waiter)
            if timer:
                timer.cancel()
            elif group:
                group.discard(waiter)

    def _begin_period(self, period: int) -> None:
        wake(self._periods.pop(period))

    def signal(self) -> Signal:
        return AsyncSignal(self)

    def call_later(self, delay: float, callback: Callable[[], None]) -> None:
        if not self._loop.is_closed():
            self._loop.call_later(delay, callback)

    def repeat(self, step: Step, delay: float) -> Stop:
        async def loop(pause: float | None) -> None:
            while pause is not None:
                await asyncio.sleep(pause)
                pause = await step()

        async def stop() -> None:
            if task.cancel():
                await asyncio.wait([task])

        task = asyncio.create_task(loop(delay), name="multiraft-renew")
        return stop

    async def finish(self) -> None:
        if self._connecting:
            await asyncio.wait(self._connecting)
        await asyncio.sleep(0)  # The event loop closes the sockets in its next iteration.
