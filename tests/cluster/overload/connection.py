"""What the HTTP client and the gRPC client share: a socket, and a tally of responses."""

import asyncio
import collections
import dataclasses
import socket
import threading

Address = tuple[str, int]

CLOSED = "closed"  # The outcome of a request whose connection ended before its response did.
RECEIVE_BYTES = 1 << 20


class Scratch(threading.local):
    """The connections of a thread share one buffer, because they discard most of their input."""

    def __init__(self) -> None:
        self.buffer = memoryview(bytearray(RECEIVE_BYTES))


SCRATCH = Scratch()


@dataclasses.dataclass
class Tally:
    """The outcomes of all requests of a burst, such as "204" or "grpc 14: no leader"."""

    outcomes: collections.Counter[str] = dataclasses.field(default_factory=collections.Counter)
    details: dict[str, str] = dataclasses.field(default_factory=dict)  # One example of each.

    def add(self, outcome: str, detail: str = "", count: int = 1) -> None:
        if count:
            self.outcomes[outcome] += count
            self.details.setdefault(outcome, detail)


class Connection:
    """Reads and writes independently, because a node may refuse a request that is still arriving.

    The streams of asyncio would discard that refusal as soon as a write fails.
    """

    def __init__(self, has_small_buffer: bool = False) -> None:
        self.loop = asyncio.get_running_loop()
        self.socket = socket.socket()
        self.socket.setblocking(False)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if has_small_buffer:
            # Otherwise the kernel would take megabytes of responses off the node's hands.
            self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
            self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1400)
        self.received = bytearray()

    async def open(self, address: Address) -> None:
        await self.loop.sock_connect(self.socket, address)

    def close(self) -> None:
        self.socket.close()

    async def send(self, data: bytes) -> None:
        await asyncio.sleep(0)  # A socket that is always ready must not starve the other clients.
        await self.loop.sock_sendall(self.socket, data)

    async def receive(self, bytes_max: int = RECEIVE_BYTES) -> memoryview:
        """The result is valid until the caller next waits."""
        await asyncio.sleep(0)
        while True:
            try:
                size = self.socket.recv_into(SCRATCH.buffer[:bytes_max])
            except BlockingIOError:
                await self._readable()
                continue
            if size == 0:
                raise ConnectionResetError("the node has closed the connection")
            return SCRATCH.buffer[:size]

    async def _readable(self) -> None:
        ready, descriptor = asyncio.Event(), self.socket.fileno()
        self.loop.add_reader(descriptor, ready.set)
        try:
            await ready.wait()
        finally:
            self.loop.remove_reader(descriptor)

    async def read(self, size: int) -> bytes:
        while len(self.received) < size:
            self.received += await self.receive(1 << 16)
        data = bytes(self.received[:size])
        del self.received[:size]
        return data

    async def read_until(self, end: bytes) -> bytes:
        while (position := self.received.find(end)) < 0:
            self.received += await self.receive(4096)
        return await self.read(position + len(end))

    async def skip(self, size: int) -> None:
        size -= len(await self.read(min(size, len(self.received))))
        while size:
            size -= len(await self.receive(size))


async def cancel(tasks: list[asyncio.Task[None]]) -> None:
    """Waits until the tasks have ended, and raises the first error of any of them."""
    for task in tasks:
        task.cancel()
    for result in await asyncio.gather(*tasks, return_exceptions=True):
        if isinstance(result, Exception):
            raise result
