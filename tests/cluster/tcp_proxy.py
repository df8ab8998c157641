"""A proxy in front of a port, which breaks connections at a point that the test chooses."""

import contextlib
import socket
import threading
from collections.abc import Callable

# Gets each piece of data that a client sends. If it returns False, the connection breaks instead.
Filter = Callable[[bytes], bool]


class TcpProxy:
    """Use as a context manager. `new_filter` is called once for each connection."""

    def __init__(self, target_port: int, new_filter: Callable[[], Filter]) -> None:
        self.target_port = target_port
        self.new_filter = new_filter
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.address = f"127.0.0.1:{self.listener.getsockname()[1]}"

    def __enter__(self) -> "TcpProxy":
        threading.Thread(target=self.accept, daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self.listener.shutdown(socket.SHUT_RDWR)  # Closing alone would not interrupt accept().
        self.listener.close()

    def accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                client, _ = self.listener.accept()
                threading.Thread(target=self.serve, args=(client,), daemon=True).start()

    def serve(self, client: socket.socket) -> None:
        with contextlib.suppress(OSError), client:
            with socket.create_connection(("127.0.0.1", self.target_port)) as server:
                for end in (client, server):
                    end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                responses = threading.Thread(target=copy, args=(server, client), daemon=True)
                responses.start()
                copy(client, server, self.new_filter())
                responses.join()


def copy(source: socket.socket, target: socket.socket, passes: Filter = lambda _: True) -> None:
    with contextlib.suppress(OSError):
        while (piece := source.recv(65536)) and passes(piece):
            target.sendall(piece)
    for end in (source, target):
        with contextlib.suppress(OSError):
            end.shutdown(socket.SHUT_RDWR)
