"""A proxy that delays one request as a frozen node does, and delivers it when the test says so."""

import socket
import threading

from tcp_proxy import TcpProxy


class HoldingProxy(TcpProxy):
    """Holds back the first request that contains `marker`. With `freezes`, later ones hang too."""

    def __init__(self, target_port, marker, freezes=False):
        super().__init__(target_port, lambda: self.passes)
        self.marker, self.freezes = marker, freezes
        self.is_holding = threading.Event()
        self.is_closed = threading.Event()
        self.held = b""

    def __exit__(self, *arguments):
        self.is_closed.set()
        super().__exit__(*arguments)

    def passes(self, piece):
        if self.marker in piece and not self.is_holding.is_set():
            self.held = piece  # The requests of these tests are small enough for one piece.
            self.is_holding.set()
        elif not (self.freezes and self.is_holding.is_set()):
            return True
        self.is_closed.wait()
        return False

    def deliver(self):
        """Returns the head of the node's response to the held request."""
        with socket.create_connection(("127.0.0.1", self.target_port)) as node:
            node.sendall(self.held)
            return node.recv(65536).decode().partition("\r\n\r\n")[0]
