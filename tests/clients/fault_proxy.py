"""An HTTP proxy in front of one node, which drops, delays, repeats and replaces messages."""

import contextlib
import dataclasses
import enum
import re
import socket
import threading
import time
from collections.abc import Callable
from typing import BinaryIO

DELAY_S = 0.2


class Fault(enum.Enum):
    DROP_REQUEST = enum.auto()
    DROP_RESPONSE = enum.auto()
    CUT_RESPONSE = enum.auto()  # Its last bytes are missing.
    DELAY = enum.auto()
    REPEAT = enum.auto()  # The node gets the request twice, and the client the second response.
    HOLD = enum.auto()  # The connection breaks, and the node gets the request at release_held().
    SILENCE = enum.auto()


@dataclasses.dataclass
class Page:
    """Replaces the response of the node."""

    status: int
    headers: str = "Content-Type: text/html\r\n"
    body: str = "<html>This is a proxy.</html>"
    forwards: bool = True

    def __bytes__(self) -> bytes:
        head = f"HTTP/1.1 {self.status} Page\r\n{self.headers}Content-Length: {len(self.body)}\r\n"
        return f"{head}\r\n{self.body}".encode()


@dataclasses.dataclass
class Message:
    head: bytes
    body: bytes = b""

    def header(self, name: str) -> str | None:
        found = re.search(f"\r\n{name}: *(.*?)\r\n", self.head.decode("latin-1"), re.I)
        return found[1] if found else None

    def is_for(self, routes: str) -> bool:
        return bool(re.match(rf"\w+ /v1/(groups/\d+/)?({routes})\b", self.head.decode("latin-1")))


def read_message(stream: BinaryIO) -> Message:
    message = Message(b"")
    while not message.head.endswith(b"\r\n\r\n"):
        line = stream.readline()
        if not line:
            raise ConnectionError
        message.head += line
    size = int(message.header("Content-Length") or 0)
    message.body = stream.read(size)
    if len(message.body) < size:
        raise ConnectionError
    return message


@dataclasses.dataclass
class Plan:
    """What the proxies of a cluster do, and what they have seen."""

    choose: Callable[[Message], Fault | Page | None] = lambda request: None
    # The number of bytes after which the next watch is cut off.
    stream_bytes: Callable[[], int] = lambda: 1 << 60
    requests: list[Message] = dataclasses.field(default_factory=list)
    connections: int = 0

    def script(self, *faults: Fault | Page, then: Fault | Page | None = None) -> None:
        """Applies the faults to the next requests for keys, and `then` to all later ones."""
        left = iter(faults)
        self.requests.clear()
        self.choose = lambda request: next(left, then) if request.is_for("kv|txn") else None

    def key_requests(self) -> list[Message]:
        return [request for request in self.requests if request.is_for("kv|txn")]


class FaultProxy:
    def __init__(self, port: int, node_port: int, plan: Plan) -> None:
        self.address = f"127.0.0.1:{port}"
        self.plan = plan
        self.node = ("127.0.0.1", node_port)
        self.held: list[Message] = []
        self.sockets: set[socket.socket] = set()
        self.spoiled: dict[socket.socket, Fault | Page] = {}
        self.spoiled_requests = 0
        self.listener = socket.create_server(("127.0.0.1", port))
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self) -> None:
        with contextlib.suppress(OSError), self.listener:
            while True:
                client, _ = self.listener.accept()
                self.plan.connections += 1
                self.sockets.add(client)
                threading.Thread(target=self.serve, args=[client], daemon=True).start()

    def serve(self, client: socket.socket) -> None:
        with contextlib.suppress(OSError), client, socket.create_connection(self.node) as node:
            client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            self.relay(client, node)
        self.sockets.discard(client)

    def relay(self, client: socket.socket, node: socket.socket) -> None:
        with client.makefile("rb") as requests, node.makefile("rb") as responses:
            while True:
                request, plan = read_message(requests), self.plan
                plan.requests.append(request)
                self.spoiled_requests += client in self.spoiled
                fault = self.spoiled.get(client) or plan.choose(request)
                if fault is Fault.HOLD:
                    self.held.append(request)
                if fault is Fault.SILENCE:
                    requests.read()
                if fault in (Fault.DROP_REQUEST, Fault.HOLD, Fault.SILENCE):
                    return
                if fault is Fault.DELAY:
                    time.sleep(DELAY_S)
                if fault is Fault.REPEAT or (isinstance(fault, Page) and fault.forwards):
                    self.deliver(request)
                if isinstance(fault, Page):
                    client.sendall(bytes(fault))
                    continue
                node.sendall(request.head + request.body)
                response = read_message(responses)
                if fault is Fault.CUT_RESPONSE:
                    client.sendall((response.head + response.body)[:-3])
                if fault in (Fault.DROP_RESPONSE, Fault.CUT_RESPONSE):
                    return
                client.sendall(response.head + response.body)
                if response.header("Transfer-Encoding"):
                    left = plan.stream_bytes()
                    while left and (data := responses.read1(min(left, 1 << 16))):
                        client.sendall(data)
                        left -= len(data)
                    return

    def deliver(self, request: Message) -> None:
        with socket.create_connection(self.node, 60) as node, node.makefile("rb") as responses:
            node.sendall(request.head + request.body)
            read_message(responses)

    def release_held(self) -> None:
        while self.held:
            self.deliver(self.held.pop())

    def spoil_connections(self, fault: Fault | Page) -> None:
        """Only new connections work, as behind a TCP load balancer one of whose nodes fails."""
        self.spoiled = dict.fromkeys(self.sockets.copy(), fault)

    def break_connections(self) -> None:
        for client in self.sockets.copy():
            with contextlib.suppress(OSError):
                client.shutdown(socket.SHUT_RDWR)

    def close(self) -> None:
        self.listener.shutdown(socket.SHUT_RDWR)
        self.break_connections()
