"""The runtime of the blocking client, on http.client and threads."""

import contextlib
import http.client
import select
import socket
import ssl
import threading
import time
from collections.abc import Callable, Coroutine
from typing import Any, TypeVar, cast

from ._response_head import HEAD_BYTES_MAX, ResponseHead
from ._runtime import READ_BYTES, Connection, Step, Stop
from ._settings import Address

T = TypeVar("T")


def run(coroutine: Coroutine[Any, Any, T]) -> T:
    """Runs a coroutine that waits only through the blocking runtime."""
    try:
        coroutine.send(None)
    except StopIteration as finished:
        return cast(T, finished.value)
    raise AssertionError("a coroutine of the blocking client has suspended")


class FastResponse(http.client.HTTPResponse):
    """Replaces the header parser of http.client, which is its largest cost per request, and which
    takes a response that is cut off in its headers for a complete one with an empty body.

    begin() is not documented, so run tests/clients/fuzz_python.py with each new version of Python.
    """

    def begin(self) -> None:
        head = self._read_head()
        while head.status < 200:
            head = self._read_head()
        self.status, self.fields, self.will_close = head.status, head.fields, head.closes
        self.length, self.chunked, self.chunk_left = head.length, head.is_chunked, None

    def _read_head(self) -> ResponseHead:
        data = b""
        while line := self.fp.readline(HEAD_BYTES_MAX - len(data)):
            data += line
            if line == b"\r\n":
                return ResponseHead(data)
        raise ConnectionError("no HTTP response")


class BlockingConnection:
    def __init__(self, address: Address, tls: ssl.SSLContext | None, timeout: float) -> None:
        self._http = (
            http.client.HTTPConnection(*address, timeout=timeout)
            if tls is None
            else http.client.HTTPSConnection(*address, timeout=timeout, context=tls)
        )
        self._http.response_class = FastResponse
        self._http.connect()
        self._http.auto_open = 0
        self._socket: socket.socket = self._http.sock
        self._response: http.client.HTTPResponse | None = None
        self._in_use = threading.Lock()

    async def request(
        self, method: str, target: str, headers: dict[str, str], body: bytes | None, timeout: float
    ) -> tuple[int, dict[str, str]]:
        with self._in_use:
            try:
                self._set_timeout(timeout)
                started = time.monotonic()
                try:
                    self._http.request(method, target, body, headers)
                except (BrokenPipeError, ConnectionResetError, ssl.SSLEOFError):
                    pass  # A node may send its refusal and close before it has read a large body.
                if body is not None and len(body) > 4096:
                    self._set_timeout(max(timeout - (time.monotonic() - started), 0.001))
                response = self._response = cast(FastResponse, self._http.getresponse())
            except (http.client.HTTPException, ValueError) as error:
                raise ConnectionError(f"no HTTP response ({type(error).__name__})") from None
        return response.status, response.fields

    async def read(self, timeout: float) -> bytes:
        response = self._response
        assert response is not None
        with self._in_use:
            data = b""
            if response.length != 0 and not response.isclosed():
                self._set_timeout(timeout)
                try:
                    data = response.read1(READ_BYTES)
                except http.client.HTTPException:
                    raise ConnectionError("the response was cut off") from None
            if not data:
                if response.length or response.closed:
                    raise ConnectionError("the response was cut off")
                response.close()
        return data

    def _set_timeout(self, timeout: float) -> None:
        if timeout != self._socket.gettimeout():
            self._socket.settimeout(timeout)

    def is_reusable(self) -> bool:
        if self._http.sock is None:
            return False
        # An idle connection is readable only if the other side has closed it.
        if not hasattr(select, "poll"):
            return not select.select([self._socket], [], [], 0)[0]
        poll = select.poll()
        poll.register(self._socket, select.POLLIN)
        return not poll.poll(0)

    def close(self) -> None:
        # SSLSocket.shutdown() would discard the TLS state while another thread is using it.
        with contextlib.suppress(OSError):
            socket.socket.shutdown(self._socket, socket.SHUT_RDWR)
        # A thread that is using the connection now gets an error, and then closes it.
        if self._in_use.acquire(blocking=False):
            try:
                if self._response is not None:
                    self._response.close()
                self._http.close()
            finally:
                self._in_use.release()


class BlockingRuntime:
    async def connect(
        self, address: Address, tls: ssl.SSLContext | None, timeout: float
    ) -> Connection:
        return BlockingConnection(address, tls, timeout)

    async def take_turn(self, timeout: float) -> Callable[[], None]:
        return lambda: None  # The number of the application's threads is the limit.

    async def sleep(self, seconds: float) -> None:
        time.sleep(seconds)

    def repeat(self, step: Step, delay: float) -> Stop:
        stopping = threading.Event()

        def loop(pause: float | None) -> None:
            while pause is not None and not stopping.wait(pause):
                pause = run(step())

        async def stop() -> None:
            stopping.set()
            thread.join()

        thread = threading.Thread(target=loop, args=[delay], name="multiraft-lock", daemon=True)
        thread.start()
        return stop
