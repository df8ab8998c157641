"""A network of the test's own, with name servers that it controls."""

import contextlib
import ctypes
import pathlib
import select
import socket
import struct
import threading
from collections.abc import Iterator

import isolation
from harness import PORTS

NAME_SERVERS = ["127.0.0.53", "127.0.0.54"]
# A lookup that the first name server ignores takes longer than any timer of an attempt.
LOOKUP_TIMEOUT_S = 3
RECORD_TYPES = {1: socket.AF_INET, 28: socket.AF_INET6}


@contextlib.contextmanager
def entered() -> Iterator[bool]:
    """Moves this thread, and all that it starts, there. Yields False if that is not allowed."""
    with open("/proc/thread-self/ns/net") as outside:
        if not isolation.isolate(keep_host_name=True):
            yield False
            return
        try:
            yield True
        finally:
            assert ctypes.CDLL(None).setns(outside.fileno(), isolation.CLONE_NEWNET) == 0
            PORTS.unused = iter(())  # A reservation counts only in its own namespace.


def resolver_wrapper(directory: pathlib.Path) -> list[str]:
    """Returns a command that runs its arguments in a mount namespace, with our name servers."""
    servers = "".join(f"nameserver {address}\n" for address in NAME_SERVERS)
    (directory / "resolv.conf").write_text(f"{servers}options timeout:{LOOKUP_TIMEOUT_S}\n")
    script = 'mount --bind "$0" /etc/resolv.conf && exec "$@"'
    return ["unshare", "--mount", "sh", "-c", script, str(directory / "resolv.conf")]


class NameServer:
    def __init__(self, address: str, records: dict[str, list[str]]) -> None:
        self.records = records
        self.ignored: set[str] = set()
        self.queries: list[str] = []  # The names whose IPv4 addresses were asked for.
        self.socket = socket.socket(type=socket.SOCK_DGRAM)
        self.socket.bind((address, 53))
        threading.Thread(target=self.serve, daemon=True).start()

    def serve(self) -> None:
        with self.socket:
            while (received := self.socket.recvfrom(512))[0]:
                if response := self.respond(received[0]):
                    self.socket.sendto(response, received[1])

    def respond(self, query: bytes) -> bytes | None:
        labels, at = [], 12
        while size := query[at]:
            labels.append(query[at + 1:at + 1 + size].decode())
            at += 1 + size
        name, kind = ".".join(labels), int.from_bytes(query[at + 1:at + 3], "big")
        if kind == 1:
            self.queries.append(name)
        if name in self.ignored:
            return None
        answers = []
        for address in self.records.get(name, []):
            family = socket.AF_INET6 if ":" in address else socket.AF_INET
            if family == RECORD_TYPES.get(kind):
                data = socket.inet_pton(family, address)
                answers.append(struct.pack(">HHHIH", 0xC00C, kind, 1, 60, len(data)) + data)
        flags = 0x8180 if name in self.records else 0x8183
        head = query[:2] + struct.pack(">HHHHH", flags, 1, len(answers), 0, 0)
        return head + query[12:at + 5] + b"".join(answers)

    def close(self) -> None:
        with contextlib.suppress(OSError):  # It reports an error, but wakes the thread.
            self.socket.shutdown(socket.SHUT_RDWR)


@contextlib.contextmanager
def switched_off(host: str, port: int) -> Iterator[None]:
    """Connections get no response at all, because the queue of the listener is full."""
    with socket.create_server((host, port), backlog=0), socket.create_connection((host, port)):
        yield


@contextlib.contextmanager
def relayed(host: str, port: int, node_port: int) -> Iterator[None]:
    """Passes the bytes of each connection to a node on 127.0.0.1, so that TLS ends at the node."""

    def carry(client: socket.socket) -> None:
        with contextlib.suppress(OSError), client:
            with socket.create_connection(("127.0.0.1", node_port)) as node:
                while True:
                    source = select.select([client, node], [], [])[0][0]
                    if not (data := source.recv(1 << 16)):
                        return
                    (node if source is client else client).sendall(data)

    def accept() -> None:
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=carry, args=[listener.accept()[0]], daemon=True).start()

    with socket.create_server((host, port)) as listener:
        threading.Thread(target=accept, daemon=True).start()
        try:
            yield
        finally:
            listener.shutdown(socket.SHUT_RDWR)
