"""TCP relays on loopback that delay all bytes, so that nodes seem to be far apart.

They run in a process of their own, because the threads of a benchmark would delay them further.
"""

import asyncio
import contextlib
import functools
import json
import subprocess
import sys
from collections.abc import Iterable

import harness

CHUNK_BYTES = 1 << 20
CHUNKS_MAX = 1_000


class Relay:
    """`ports` has the port that leads to each of `targets`. At first, there is no delay."""

    def __init__(self, targets: Iterable[int]) -> None:
        self.ports: dict[int, int] = {target: harness.PORTS.take() for target in targets}
        program = f"import delay_relay; delay_relay.main({json.dumps(self.ports)!r})"
        self.process = subprocess.Popen(
            [sys.executable, "-c", program], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
            text=True, env={"PYTHONPATH": ":".join(sys.path)})
        self.set_round_trip(0)

    def set_round_trip(self, seconds: float) -> None:
        assert self.process.stdout
        print(seconds / 2, file=self.process.stdin, flush=True)
        if not self.process.stdout.readline():
            sys.exit("the relay has failed; see its message above")

    def close(self) -> None:
        self.process.kill()
        self.process.communicate()


class DelayLine:
    one_way_s = 0.0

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

    async def run(self, ports: dict[str, int]) -> None:
        """Confirms each delay that it reads, and returns at the end of its input."""
        for target, port in ports.items():
            serve = functools.partial(self.serve, int(target))
            await asyncio.start_server(serve, "127.0.0.1", port, limit=CHUNK_BYTES)
        while line := await asyncio.to_thread(sys.stdin.readline):
            self.one_way_s = float(line)
            print("set", flush=True)


def main(ports: str) -> None:
    asyncio.run(DelayLine().run(json.loads(ports)))
