"""An HTTP proxy in front of one node, which drops, delays, repeats and replaces messages."""

import contextlib
import dataclasses
import enum
import io
import itertools
import json
import re
import socket
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor, as_completed
from typing import Any, BinaryIO

import bundles
from harness import eventually

DELAY_S = 0.2


class Fault(enum.Enum):
    DROP_REQUEST = enum.auto()
    DROP_RESPONSE = enum.auto()
    CUT_RESPONSE = enum.auto()  # Its last bytes are missing.
    DELAY = enum.auto()
    REPEAT = enum.auto()  # The node gets the request twice, and the client the second response.
    REPLAY = enum.auto()  # The client gets the response to the previous request for a key.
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


def problem(status: int, code: str, outcome: str = "not_applied") -> Page:
    """A refusal that looks like a node's."""
    body = {"status": status, "code": code, "detail": code, "outcome": outcome, "request_id": "1"}
    body["retryable"] = status in (429, 503)
    headers = "Multiraft-Served-By: 1\r\nContent-Type: application/problem+json\r\n"
    return Page(status, headers, json.dumps(body), forwards=False)


@dataclasses.dataclass
class Message:
    head: bytes
    body: bytes = b""
    # Of a request: the address of the proxy that has received it, and the number of its connection.
    via: str = ""
    connection: int = 0

    def header(self, name: str) -> str | None:
        found = re.search(f"\r\n{name}: *(.*?)\r\n", self.head.decode("latin-1"), re.I)
        return found[1] if found else None

    def with_header(self, name: str, value: str | None) -> "Message":
        """Returns a copy in which the header is replaced, or removed if the value is None."""
        head = re.sub(f"\r\n{name}:[^\r]*".encode(), b"", self.head, flags=re.I)
        if value is not None:
            head = head[:-2] + f"{name}: {value}\r\n\r\n".encode()
        return dataclasses.replace(self, head=head)

    def with_nodes(self, edit: Callable[[dict[str, Any]], None]) -> "Message":
        """Returns an edited copy if this is the response of /v1/nodes."""
        if b'"api_address"' not in self.body:
            return self
        edit(document := json.loads(self.body))
        body = json.dumps(document).encode()
        return dataclasses.replace(self, body=body).with_header("Content-Length", str(len(body)))

    def with_own_address(self, address: str) -> "Message":
        """Lets the responding node advertise this address."""

        def edit(document: dict[str, Any]) -> None:
            next(node for node in document["nodes"] if node["self"])["api_address"] = address

        return self.with_nodes(edit)

    def is_for(self, routes: str) -> bool:
        """The route "txn" does not include those below it."""
        pattern = rf"\w+ /v1/(groups/\d+/)?({routes})\b(?!/refresh|/release)"
        return bool(re.match(pattern, self.head.decode("latin-1")))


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
    if message.header("Content-Type") == bundles.TYPE and message.header("Transfer-Encoding"):
        # It is passed on whole, so that it can be lost or cut like any other response.
        while size := int(stream.readline() or b"0", 16):
            message.body += stream.read(size + 2)[:-2]
        stream.readline()
        message = message.with_header("Transfer-Encoding", None)
        message = message.with_header("Content-Length", str(len(message.body)))
    return message


def requests_in(bundle: Message) -> list[Message]:
    """Each gets the headers of the bundle, as if it had been sent alone."""
    stream, requests = io.BytesIO(bundle.body), list[Message]()
    while stream.tell() < len(bundle.body):
        request = read_message(stream)
        for name in "Host", "Authorization", "Multiraft-Cluster", "Multiraft-Leader-Wait":
            request = request.with_header(name, request.header(name) or bundle.header(name))
        request_id = f"{bundle.header('X-Request-Id')}.{len(requests)}"
        requests.append(request.with_header("X-Request-Id", request_id))
    return requests


@dataclasses.dataclass
class Plan:
    """What the proxies of a cluster do, and what they have seen."""

    choose: Callable[[Message], Fault | Page | None] = lambda request: None
    # The number of bytes after which the next watch is cut off.
    stream_bytes: Callable[[], int] = lambda: 1 << 60
    edit_request: Callable[[Message], Message] = lambda request: request
    edit_response: Callable[[Message], Message] = lambda response: response
    # Clients cannot learn other addresses, as if their user lacked the role monitor.
    hides_nodes: bool = False
    # The node lists the proxy as its own address, so clients take the proxy for the node.
    is_advertised: bool = False
    # Each request of a bundle is chosen, recorded and forwarded as if it had come alone.
    splits_bundles: bool = True
    requests: list[Message] = dataclasses.field(default_factory=list)
    connections: int = 0
    last_key_response: Message = dataclasses.field(default_factory=lambda: Message(b""))

    def script(self, *faults: Fault | Page, then: Fault | Page | None = None) -> None:
        """Applies the faults to the next requests for keys, and `then` to all later ones."""
        left = iter(faults)
        self.requests.clear()
        self.choose = lambda request: next(left, then) if request.is_for("kv|txn") else None

    def key_requests(self) -> list[Message]:
        return [request for request in self.requests if request.is_for("kv|txn")]


class FaultProxy:
    connection_numbers = itertools.count(1)

    def __init__(self, port: int, node_port: int, plan: Plan, host: str = "127.0.0.1") -> None:
        self.port = port
        self.address = f"[{host}]:{port}" if ":" in host else f"{host}:{port}"
        self.plan = plan
        self.lead_to(node_port)
        self.held: list[Message] = []
        self.sockets: set[socket.socket] = set()
        self.spoiled: dict[socket.socket, Fault | Page] = {}
        self.spoiled_requests = 0
        # Starting many threads takes long on a busy machine, and hedges must not overtake them.
        self.starting = threading.Lock()
        family = socket.AF_INET6 if ":" in host else socket.AF_INET
        self.listener = socket.create_server((host, port), family=family, backlog=4096)
        threading.Thread(target=self.accept, daemon=True).start()

    def lead_to(self, *node_ports: int) -> None:
        """New connections go to these nodes in turn."""
        self.nodes = itertools.cycle([("127.0.0.1", port) for port in node_ports])

    def accept(self) -> None:
        with contextlib.suppress(OSError), self.listener:
            while True:
                client, _ = self.listener.accept()
                self.plan.connections += 1
                self.sockets.add(client)
                with self.starting:
                    threading.Thread(target=self.serve, args=[client], daemon=True).start()

    def serve(self, client: socket.socket) -> None:
        with contextlib.suppress(OSError), client:
            client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            with socket.create_connection(next(self.nodes)) as node:
                self.relay(client, node)
        self.sockets.discard(client)

    def relay(self, client: socket.socket, node: socket.socket, connection: int = 0) -> None:
        connection = connection or next(self.connection_numbers)
        with client.makefile("rb") as requests, node.makefile("rb") as responses:
            while True:
                request, plan = read_message(requests), self.plan
                request.via, request.connection = self.address, connection
                if request.is_for("bundle") and plan.splits_bundles and client not in self.spoiled:
                    self.split(request, client, node.getpeername())
                    continue
                plan.requests.append(request)
                self.spoiled_requests += client in self.spoiled
                fault = self.spoiled.get(client) or plan.choose(request)
                if plan.hides_nodes and request.is_for("nodes"):
                    fault = problem(403, "forbidden")
                request = plan.edit_request(request)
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
                response = plan.edit_response(read_message(responses))
                if plan.is_advertised and request.is_for("nodes"):
                    response = response.with_own_address(self.address)
                if fault is Fault.REPLAY:
                    response = plan.last_key_response
                elif request.is_for("kv|txn|bundle"):
                    plan.last_key_response = response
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

    def split(self, bundle: Message, client: socket.socket, node: tuple[str, int]) -> None:
        """Responds to a bundle. A request that gets no response of a node breaks all of it."""
        requests = requests_in(bundle)
        threads = ThreadPoolExecutor(len(requests))
        with self.starting:
            numbers = {
                threads.submit(self.relay_part, request, node, bundle.connection): number
                for number, request in enumerate(requests)}
        threads.shutdown(wait=False)
        head = Message(b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n")
        head = head.with_header("Content-Type", bundles.TYPE)
        for count, future in enumerate(as_completed(numbers)):
            response, number = future.result(), numbers[future]
            own_id = requests[number].header("X-Request-Id")
            is_own = response.header("X-Request-Id") in (None, own_id)
            if not (response.header("Multiraft-Served-By") and is_own):
                raise ConnectionError
            for name in "Multiraft-Served-By", "Multiraft-Cluster", "Server", "Via":
                head = head.with_header(name, response.header(name))
            status, lines = response.head[9:12], response.head.split(b"\r\n", 1)[1][:-2]
            part = b"%d %s %d %d\r\n" % (number, status, len(lines), len(response.body))
            part += lines + response.body
            client.sendall((b"" if count else head.head) + b"%x\r\n%s\r\n" % (len(part), part))
        client.sendall(b"0\r\n\r\n")

    def relay_part(self, request: Message, node: tuple[str, int], connection: int) -> Message:
        def serve() -> None:
            with contextlib.suppress(OSError), far, socket.create_connection(node) as upstream:
                self.relay(far, upstream, connection)

        near, far = socket.socketpair()
        self.sockets.add(near)
        threading.Thread(target=serve, daemon=True).start()
        try:
            with near, near.makefile("rb") as responses:
                near.sendall(request.head + request.body)
                return read_message(responses)
        finally:
            self.sockets.discard(near)

    def deliver(self, request: Message) -> None:
        with socket.create_connection(next(self.nodes), 60) as node:
            node.sendall(request.head + request.body)
            with node.makefile("rb") as responses:
                read_message(responses)

    def wait_for_discovery(self, call: Callable[[], object]) -> None:
        """Repeats a client's call until the client has asked for the nodes."""

        def has_asked() -> bool:
            call()
            return any(request.is_for("nodes") for request in self.plan.requests)

        eventually(has_asked, "the client asks for the nodes")
        call()  # The response is on its way by the end of this.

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
        with contextlib.suppress(OSError):  # A scenario may have closed it already.
            self.listener.shutdown(socket.SHUT_RDWR)
        self.break_connections()
