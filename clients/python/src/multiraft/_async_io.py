"""The runtime of the asyncio client, on streams, because asyncio has no HTTP client."""

import asyncio
import contextlib
import ssl
from collections.abc import Callable
from contextvars import ContextVar

from ._response_head import ResponseHead, parse_size
from ._runtime import READ_BYTES, Connection, Step, Stop
from ._settings import Address

# Without a limit, gathering thousands of calls would open as many connections.
ATTEMPTS_MAX = 128
MALFORMED = (ValueError, asyncio.IncompleteReadError, asyncio.LimitOverrunError)

_is_background = ContextVar("multiraft_is_background", default=False)


class AsyncConnection:
    """A read that is cancelled consumes nothing, so a watch can continue after it."""

    def __init__(
        self, address: Address, reader: asyncio.StreamReader, writer: asyncio.StreamWriter
    ) -> None:
        self._host = str(address)
        self._reader = reader
        self._writer = writer
        self._loop = asyncio.get_running_loop()
        self._keeps_alive = True
        self._has_more_chunks = False
        self._is_in_trailer = False
        self._left: int | None = 0  # Of the body or the chunk; None: until the connection closes.

    async def request(
        self, method: str, target: str, headers: dict[str, str], body: bytes | None, timeout: float
    ) -> tuple[int, dict[str, str]]:
        head = f"{method} {target} HTTP/1.1\r\nHost: {self._host}\r\nAccept-Encoding: identity\r\n"
        for name, text in headers.items():
            head += f"{name}: {text}\r\n"
        if body is not None:
            head += f"Content-Length: {len(body)}\r\n"
        self._writer.write(head.encode("latin-1") + b"\r\n" + (body or b""))
        try:
            async with asyncio.timeout(timeout):
                while True:
                    response = ResponseHead(await self._reader.readuntil(b"\r\n\r\n"))
                    if response.status >= 200:
                        break
        except MALFORMED as error:
            raise ConnectionError(f"no HTTP response ({type(error).__name__})") from None
        self._keeps_alive = not response.closes
        self._has_more_chunks, self._is_in_trailer = response.is_chunked, False
        self._left = 0 if response.is_chunked else response.length
        return response.status, response.fields

    async def read(self, timeout: float) -> bytes:
        if self._left == 0 and not self._has_more_chunks:
            return b""
        async with asyncio.timeout(timeout):
            if self._left is None:
                return await self._reader.read(READ_BYTES)
            try:
                while self._left == 0 and self._has_more_chunks:
                    line = (await self._reader.readuntil(b"\n")).strip()
                    if self._is_in_trailer:
                        self._has_more_chunks = bool(line)
                    elif line:
                        self._left = parse_size(line.partition(b";")[0].strip(), 16)
                        self._is_in_trailer = self._left == 0
            except MALFORMED:
                raise ConnectionError("the response was cut off") from None
            data = await self._reader.read(min(self._left, READ_BYTES))
        if self._left and not data:
            raise ConnectionError("the response was cut off")
        self._left -= len(data)
        return data

    def is_reusable(self) -> bool:
        is_open = not (self._writer.is_closing() or self._reader.at_eof())
        return self._keeps_alive and is_open and self._loop is asyncio.get_running_loop()

    def close(self) -> None:
        with contextlib.suppress(RuntimeError):  # The event loop may have been closed already.
            if not self._writer.is_closing():
                self._writer.transport.abort()


class AsyncRuntime:
    def __init__(self) -> None:
        self._loop: asyncio.AbstractEventLoop | None = None
        self._turns = asyncio.Semaphore(ATTEMPTS_MAX)

    async def take_turn(self, timeout: float) -> Callable[[], None]:
        if _is_background.get():
            return lambda: None  # The renewal of a lock must not wait behind other calls.
        if self._loop is not (loop := asyncio.get_running_loop()):
            self._loop, self._turns = loop, asyncio.Semaphore(ATTEMPTS_MAX)
        if self._turns.locked():
            async with asyncio.timeout(timeout):
                await self._turns.acquire()
        else:
            await self._turns.acquire()
        return self._turns.release

    async def connect(
        self, address: Address, tls: ssl.SSLContext | None, timeout: float
    ) -> Connection:
        async with asyncio.timeout(timeout):
            return AsyncConnection(address, *await asyncio.open_connection(*address, ssl=tls))

    async def sleep(self, seconds: float) -> None:
        await asyncio.sleep(seconds)

    def repeat(self, step: Step, delay: float) -> Stop:
        async def loop(pause: float | None) -> None:
            _is_background.set(True)
            while pause is not None:
                await asyncio.sleep(pause)
                pause = await step()

        async def stop() -> None:
            task.cancel()
            await asyncio.wait([task])

        task = asyncio.create_task(loop(delay), name="multiraft-lock")
        return stop
