"""HTTP and TLS on one connection. The runtimes only move its bytes."""

import abc
import socket
import ssl
import sys
from collections.abc import Callable

from ._addresses import Address
from ._http import EncodedResponse, ResponseParser
from ._system import now, reraise_if_foreign

if sys.platform == "linux":
    import fcntl
    import termios

READ_BYTES = 64 << 10

# A function is called at the moment when its result can be written.
Message = bytes | Callable[[], bytes]


class Interrupted(ConnectionError):
    """This side has ended the connection, which says nothing about the other side."""


class Connection(abc.ABC):
    """No method waits. A failure is stored in `failure` and not raised, and it is permanent."""

    def __init__(self, address: Address, tls: ssl.SSLContext | None) -> None:
        self.address = address
        self.tls = tls
        self.response = ResponseParser()
        self.failure: OSError | None = None
        self.is_stream = False
        self.was_sent = False  # The other side may have received the request.
        self.active_at = now()  # When bytes have last moved.
        self._request: Message = b""
        self._session: ssl.SSLObject | None = None
        self._unacknowledged = 0
        self._socket: socket.socket | None = None

    def send(self, request: Message, is_stream: bool = False) -> None:
        """Starts a request. The response to the previous one must be complete."""
        self.response = ResponseParser()
        self.is_stream = is_stream
        self.active_at = now()
        if self.was_sent:
            self._write_request(request)
        else:
            self._request = request

    def has_ended(self) -> bool:
        return self.response.is_complete or self.failure is not None

    def take_body(self) -> bytes:
        return self.response.take_body()

    def is_uploading(self) -> bool:
        """Whether a part of the request is still on its way. Progress counts as activity."""
        if not self.was_sent:
            return True
        left = self._buffered_bytes()
        # The kernel accepts megabytes at once, however slow the link is.
        if sys.platform == "linux" and self._socket:
            try:
                queued = fcntl.ioctl(self._socket, termios.TIOCOUTQ, bytes(4))
                left += int.from_bytes(queued, sys.byteorder)
            except (OSError, ValueError) as error:
                reraise_if_foreign(error)
        if left < self._unacknowledged:
            self.active_at = now()
        self._unacknowledged = left
        return left > 0

    def is_reusable(self) -> bool:
        """After a complete response: whether the connection can carry another request."""
        return not (self.failure or self.response.closes or self._buffered_bytes())

    def release(self) -> "Connection | None":
        """After a complete response: what the pool gets back, which is nothing after a bundle."""
        return self

    @abc.abstractmethod
    def close(self) -> None:
        """Wakes those who wait for the connection. Any thread may call it, also repeatedly."""

    @abc.abstractmethod
    def _write(self, data: bytes) -> None: ...

    @abc.abstractmethod
    def _buffered_bytes(self) -> int: ...

    def _open_socket(self) -> socket.socket:
        self._socket = socket.socket(self.address.family, socket.SOCK_STREAM)
        self._socket.setblocking(False)
        self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return self._socket

    def _fail(self, failure: OSError) -> None:
        # The traceback would keep the frames of the application alive.
        self.failure = self.failure or failure.with_traceback(None)

    def _on_connected(self) -> None:
        self.active_at = now()
        if self.tls is None:
            self._on_established()
            return
        self._incoming, self._outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        host = self.address.endpoint.host
        self._session = self.tls.wrap_bio(self._incoming, self._outgoing, server_hostname=host)
        self._on_data(b"")

    def _on_established(self) -> None:
        request, self._request, self.was_sent = self._request, b"", True
        self._write_request(request)

    def _write_request(self, message: Message) -> None:
        request = message if isinstance(message, bytes) else message()
        self._unacknowledged = len(request)
        if self._session is not None:
            rest = memoryview(request)
            try:
                while rest:
                    rest = rest[self._session.write(rest):]
            except ssl.SSLError as error:
                self._fail(error)
                return
            request = self._outgoing.read()
        self._write(request)

    def _on_data(self, data: bytes) -> None:
        if self.failure:
            return  # The body of a refused response must not be parsed as another response.
        self.active_at = now()
        try:
            if self._session is None or self.response.is_complete:
                self.response.feed(data)
            else:
                self._decrypt(self._session, data)
        except (ssl.SSLError, EncodedResponse) as error:
            self._fail(error)
        except ValueError as error:
            reraise_if_foreign(error)
            self._fail(ConnectionError(f"no valid HTTP response ({error})"))

    def _decrypt(self, session: ssl.SSLObject, data: bytes) -> None:
        self._incoming.write(data)
        try:
            if not self.was_sent:
                session.do_handshake()
                self._on_established()
            while not self.has_ended():
                if plain := session.read(READ_BYTES):
                    self.response.feed(plain)
                else:
                    self._on_end()
            self.response.closes |= self._incoming.pending > 0
        except ssl.SSLWantReadError:
            pass
        if self._outgoing.pending:
            self._write(self._outgoing.read())

    def _on_end(self) -> None:
        if self.failure:
            return  # The end of the connection must not complete a refused response.
        self.response.feed_end()
        if self._session is not None and not self.was_sent:
            self._fail(ssl.SSLEOFError(ssl.SSL_ERROR_EOF, "the TLS handshake was cut off"))
        elif self.response.status:
            self._fail(ConnectionError("the response was cut off"))
        else:
            self._fail(ConnectionError("the connection was closed without a response"))
