"""An HTTP load generator that keeps a fixed rate, which wrk cannot do."""

import base64
import collections
import contextlib
import dataclasses
import random
import re
import select
import socket
import time

import idempotency_keys
from report import percentile

CONNECTIONS = 300
TIMEOUT_S = 10
CONTENT_LENGTH = re.compile(rb"content-length: (\d+)", re.IGNORECASE)
TEXT = base64.b64encode(random.randbytes(1 << 20))


def key_of(number: int) -> str:
    return f"key-{number:012}"


def random_value(size: int) -> bytes:
    start = random.randrange(len(TEXT) - size)
    return TEXT[start:start + size]


@dataclasses.dataclass
class Connection:
    stream: socket.socket
    due: float = 0
    received: bytes = b""

    def receive_status(self) -> int | None:
        """Returns None until the response is complete."""
        data = self.stream.recv(1 << 16)
        if not data:
            raise ConnectionError("a node has closed its connection")
        self.received += data
        head, separator, body = self.received.partition(b"\r\n\r\n")
        length = CONTENT_LENGTH.search(head)
        if not separator or (length and len(body) < int(length[1])):
            return None
        self.received = b""
        return int(head[9:12])


@dataclasses.dataclass
class Traffic:
    keys: int
    value_bytes: int
    rate: int | None  # Without a rate, every connection always has a request in progress.
    write_share: float = 0.5

    def request(self) -> bytes:
        path = f"/v1/kv/{key_of(random.randrange(self.keys))}"
        target = f"{path} HTTP/1.1\r\nHost: localhost\r\n"
        if random.random() >= self.write_share:
            return f"GET {target}\r\n".encode()
        target += idempotency_keys.header_lines("PUT", path)
        head = f"PUT {target}Content-Length: {self.value_bytes}\r\n\r\n"
        return head.encode() + random_value(self.value_bytes)

    def run(self, ports: list[int], seconds: int) -> dict[str, float]:
        """A latency counts from the moment at which its request was due."""
        with contextlib.ExitStack() as stack:
            poller = stack.enter_context(select.epoll())
            connections = {}
            for port in ports * (CONNECTIONS // len(ports)):
                stream = stack.enter_context(socket.create_connection(("127.0.0.1", port)))
                stream.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                poller.register(stream, select.EPOLLIN)
                connections[stream.fileno()] = Connection(stream)
            figures = self._exchange(poller, connections, seconds)
        return figures

    def _exchange(self, poller: select.epoll, connections: dict[int, Connection],
                  seconds: int) -> dict[str, float]:
        idle = collections.deque(connections.values())
        statuses: collections.Counter[int] = collections.Counter()
        latencies_ms = []
        due = start = time.monotonic()
        end = start + seconds
        while due < end or len(idle) < len(connections):
            now = time.monotonic()
            if now > end + TIMEOUT_S:
                raise TimeoutError("the cluster cannot keep up; choose a lower --rate")
            while idle and due <= now and due < end:
                connection = idle.popleft()
                connection.due = due if self.rate else now
                connection.stream.sendall(self.request())
                due = due + 1 / self.rate if self.rate else now
            for descriptor, _ in poller.poll(0.001):
                connection = connections[descriptor]
                if status := connection.receive_status():
                    statuses[status] += 1
                    latencies_ms.append((time.monotonic() - connection.due) * 1e3)
                    idle.append(connection)
        succeeded = statuses[200] + statuses[204]
        return {
            "rate": succeeded / (time.monotonic() - start),
            "p50_ms": percentile(latencies_ms, 50),
            "p99_ms": percentile(latencies_ms, 99),
            "status_429": statuses[429],
            "other_errors": statuses.total() - succeeded - statuses[429],
        }
