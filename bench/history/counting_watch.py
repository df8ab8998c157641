"""Watches with checkpoints that only count changes, so that the servers limit their rate."""

import concurrent.futures
import contextlib
import dataclasses
import datetime
import http.client
import json
import re
import socket
import threading
from collections.abc import Iterator
from typing import Any

import harness
import http_client
import load
import pin_calls

READ_BYTES = 1 << 20
CHECKPOINT_LINE = b"\nevent: checkpoint\n"
CHECKPOINT_DATA = re.compile(rb"data: (.*)")


@dataclasses.dataclass(frozen=True)
class Checkpoint:
    position: str
    time: float  # Seconds since 1970.


class CountingWatch:
    """One stream of all keys. Iterating over it yields its checkpoints."""

    def __init__(self, node: Any, interval_s: int, position: str | None = None) -> None:
        self.puts = 0
        self.connection = http_client.connect(node.address, node.api_port, load.SLOW_REQUEST_S)
        body = json.dumps({"position": position} if position else {})
        self.connection.request("POST", f"/v1/watch?checkpoint={interval_s}s", body)
        self.socket = self.connection.sock
        self.response = self.connection.getresponse()
        assert self.response.status == 200, (self.response.status, self.response.read())

    def __iter__(self) -> Iterator[Checkpoint]:
        rest = b""
        while data := self.response.read1(READ_BYTES):
            events, _, rest = (rest + data).rpartition(b"\n\n")
            self.puts += events.count(b"event: put\n")
            end = events.find(CHECKPOINT_LINE)
            while end >= 0:
                position = events[events.rindex(b"id: ", 0, end) + len(b"id: "):end]
                fields = CHECKPOINT_DATA.search(events, end)
                assert fields, events[end:]
                made_at = datetime.datetime.fromisoformat(json.loads(fields[1])["time"])
                yield Checkpoint(position.decode(), made_at.timestamp())
                end = events.find(CHECKPOINT_LINE, fields.end())

    def interrupt(self) -> None:
        """Ends the iteration of another thread."""
        with contextlib.suppress(OSError):
            self.socket.shutdown(socket.SHUT_RDWR)

    def close(self) -> None:
        self.connection.close()


class Consumer:
    """Follows the feed from now on in a thread, and acknowledges each checkpoint.

    Its `with` block begins once the first checkpoint is acknowledged.
    """

    def __init__(self, node: Any, interval_s: int) -> None:
        self.node = node
        self.watch = CountingWatch(node, interval_s)
        self.acknowledged: list[Checkpoint] = []
        self.closing = threading.Event()
        self.pool = concurrent.futures.ThreadPoolExecutor(1)
        self.reading = self.pool.submit(self._read)

    def _read(self) -> None:
        try:
            for checkpoint in self.watch:
                pin_calls.acknowledge(self.node, checkpoint.position)
                self.acknowledged.append(checkpoint)
        except (OSError, http.client.HTTPException):
            if not self.closing.is_set():
                raise
        assert self.closing.is_set(), "the server has ended the watch"

    def has_passed(self, time: float) -> bool:
        """True once a checkpoint later than `time` is acknowledged."""
        if self.reading.done():
            self.reading.result()
        return bool(self.acknowledged) and self.acknowledged[-1].time > time

    def wait_past(self, time: float) -> None:
        harness.eventually(lambda: self.has_passed(time), "a checkpoint", load.SLOW_REQUEST_S)

    def __enter__(self) -> "Consumer":
        with contextlib.ExitStack() as stack:
            stack.push(self)
            self.wait_past(0)
            stack.pop_all()
        return self

    def __exit__(self, *_: object) -> None:
        self.closing.set()
        self.watch.interrupt()
        self.pool.shutdown()
        self.watch.close()
        self.reading.result()
