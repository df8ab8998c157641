"""An HTTP/1.1 client that is cheap enough to run by the thousand."""

import asyncio
import contextlib
import functools
import json
import re

from .connection import CLOSED, Address, Connection, Tally, cancel

CONTENT_LENGTH = re.compile(rb"\r\ncontent-length: *(\d+)")


class Http:
    """One request. A body that is not bytes is sent as JSON."""

    def __init__(self, method: str, path: str, body: object = b"", header: str = "") -> None:
        self.method = method
        self.path = path
        self.body = body if isinstance(body, bytes) else json.dumps(body).encode()
        self.header = f"{header}\r\n" if header else ""

    @property
    def is_for_store(self) -> bool:
        return self.path.startswith("/v3/")

    @functools.cached_property
    def encoded(self) -> bytes:
        head = f"{self.method} {self.path} HTTP/1.1\r\nHost: 127.0.0.1\r\n{self.header}"
        return f"{head}Content-Length: {len(self.body)}\r\n\r\n".encode() + self.body

    async def run(self, address: Address, depth: int, reads: bool, tally: Tally) -> None:
        """Pipelines `depth` copies on a new connection, and counts their responses.

        Unless it `reads`, the client stops after the head of the first response. It then stays
        connected until it is cancelled, as it does for a stream.
        """
        connection = Connection(has_small_buffer=not reads)
        senders = []
        is_counted = False
        try:
            await connection.open(address)
            senders.append(asyncio.create_task(self._send(connection, depth)))
            for _ in range(depth):
                is_counted = False
                response = await Response.read(connection)
                tally.add(response.outcome(self), response.detail)
                is_counted = response.is_stream  # A node may end a watch whose client lags.
                if not reads and response.status < 400:
                    await asyncio.Event().wait()
                await response.skip_body()
                if response.is_last:
                    break
        except OSError as error:
            tally.add(CLOSED, repr(error), count=0 if is_counted else 1)
        finally:
            await cancel(senders)
            connection.close()

    async def _send(self, connection: Connection, depth: int) -> None:
        with contextlib.suppress(OSError):  # The reader finds out whether a response came first.
            await connection.send(self.encoded * depth)


class Response:
    """The head of a response, and the body too if it reports an error."""

    def __init__(self, connection: Connection, head: bytes) -> None:
        self.connection = connection
        self.head = head.lower()
        self.status = int(head[9:12])
        length = CONTENT_LENGTH.search(self.head)
        self.unread_bytes = int(length[1]) if length else 0
        self.is_stream = b"\r\ntransfer-encoding: chunked" in self.head
        self.is_last = self.is_stream or b"\r\nconnection: close" in self.head
        self.detail = ""

    @classmethod
    async def read(cls, connection: Connection) -> "Response":
        response = cls(connection, await connection.read_until(b"\r\n\r\n"))
        if response.status >= 400:
            response.detail = (await connection.read(response.unread_bytes))[:400].decode("latin1")
            response.unread_bytes = 0
        return response

    def outcome(self, request: Http) -> str:
        if request.is_for_store and self.detail:
            error = json.loads(self.detail)
            return f"grpc {error['code']}: {error['message']}"
        if self.status == 429 and b"\r\nretry-after: " not in self.head:
            return "429 without Retry-After"
        return str(self.status)

    async def skip_body(self) -> None:
        await self.connection.skip(self.unread_bytes)
        while self.is_stream and (size := int(await self.connection.read_until(b"\r\n"), 16)):
            await self.connection.skip(size + 2)
