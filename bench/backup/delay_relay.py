"""TCP relays on loopback that delay all bytes, so that nodes seem to be far apart."""

import asyncio
import contextlib
import functools
import threading
from collections.abc import Iterator

CHUNK_BYTES = 1 << 20
CHUNKS_MAX = 1_000


class Distance:
    """The delay of each direction, which may change at any time."""

    def __init__(self) -> None:
        self.one_way_s = 0.0

    async def copy(self, source: asyncio.StreamReader, target: asyncio.StreamWriter) -> None:
        loop = asyncio.get_running_loop()
        queue: asyncio.Queue[tuple[float, bytes]] = asyncio.Queue(CHUNKS_MAX)

        async def receive() -> None:
            with contextlib.suppress(OSError):
                while chunk := await source.read(CHUNK_BYTES):
                    await queue.put((loop.time() + self.one_way_s, chunk))
            await queue.put((0, b""))

        receiving = asyncio.create_task(receive())
        with contextlib.suppress(OSError), contextlib.closing(target):
            while (item := await queue.get())[1]:
                if item[0] > loop.time():
                    await asyncio.sleep(item[0] - loop.time())
                target.write(item[1])
                await target.drain()
        receiving.cancel()

    async def serve(
        self, port: int, reader: asyncio.StreamReader, writer: asyncio.StreamWriter
    ) -> None:
        with contextlib.suppress(OSError, asyncio.CancelledError), contextlib.closing(writer):
            back, forth = await asyncio.open_connection("127.0.0.1", port, limit=CHUNK_BYTES)
            await asyncio.gather(self.copy(reader, forth), self.copy(back, writer))


@contextlib.contextmanager
def relays(targets: dict[int, int]) -> Iterator[Distance]:
    """Listens on each key of `targets`, and passes its connections to the port in the value."""
    distance, is_over = Distance(), threading.Event()

    async def run() -> None:
        async with contextlib.AsyncExitStack() as servers:
            for port, target in targets.items():
                serve = functools.partial(distance.serve, target)
                server = await asyncio.start_server(serve, "127.0.0.1", port, limit=CHUNK_BYTES)
                servers.callback(server.close)
            await asyncio.to_thread(is_over.wait)

    thread = threading.Thread(target=lambda: asyncio.run(run()))
    thread.start()
    try:
        yield distance
    finally:
        is_over.set()
        thread.join()
