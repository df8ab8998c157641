"""The syntax of HTTP/1.1. A response may arrive in any pieces. Bad input raises ValueError."""

import re
import sys

HEAD_BYTES_MAX = 64 << 10
BODY_BYTES_MAX = 128 << 20
STATUS_LINE = re.compile(r"HTTP/1\.([01]) ([1-5]\d\d)(?: |$)", re.ASCII)

# What the parser expects next.
HEAD, BODY, BODY_UNTIL_CLOSE, CHUNK_SIZE, CHUNK, TRAILER = range(6)


def format_request(method: str, target: str, header_lines: str, body: bytes | None) -> bytes:
    if body is not None:
        header_lines += f"Content-Length: {len(body)}\r\n"
    return f"{method} {target} HTTP/1.1\r\n{header_lines}\r\n".encode("latin-1") + (body or b"")


def parse_size(text: str | bytes, base: int) -> int:
    if not text.isalnum():
        raise ValueError("a size is not a number")
    return int(text, base)


class ResponseParser:
    """`status` is 0 until the head is complete. The names in `fields` are in lower case."""

    def __init__(self) -> None:
        self.status = 0
        self.fields: dict[str, str] = {}
        self.is_complete = False
        self.closes = False  # The connection cannot carry another request.
        self.body_bytes = 0  # Those that take_body() would return.
        self._pieces: list[bytes] = []
        self._state = HEAD
        self._left = 0  # Of the body or the chunk.
        self._partial_line = b""

    def peek_body(self) -> bytes:
        return b"".join(self._pieces)

    def take_body(self) -> bytes:
        """Returns the part of the body that has arrived since the last call."""
        pieces, self._pieces, self.body_bytes = self._pieces, [], 0
        return b"".join(pieces)

    def feed(self, data: bytes) -> None:
        data, at = self._partial_line + data, 0
        while at < len(data):
            if self.is_complete:
                self.closes, at = True, len(data)
            elif self._left:
                piece = data[at:at + self._left]
                at += len(piece)
                self._take_piece(piece)
            else:
                ending = b"\r\n\r\n" if self._state == HEAD else b"\r\n"
                end = data.find(ending, at, at + HEAD_BYTES_MAX)
                if end < 0:
                    if len(data) - at >= HEAD_BYTES_MAX:
                        raise ValueError("the headers are too long")
                    break
                if self._state == HEAD:
                    self._take_head(data[at:end])
                else:
                    self._take_line(data[at:end])
                at = end + len(ending)
        self._partial_line = data[at:]

    def complete_with(self, status: int, fields: dict[str, str], body: bytes) -> None:
        """Takes a response that has arrived in a bundle."""
        self.status, self.fields, self.is_complete = status, fields, True
        self._pieces, self.body_bytes = [body], len(body)

    def feed_end(self) -> None:
        """The other side has closed the connection."""
        self.closes = True
        self.is_complete |= self._state == BODY_UNTIL_CLOSE

    def _take_piece(self, piece: bytes) -> None:
        self._pieces.append(piece)
        self.body_bytes += len(piece)
        if self.body_bytes > BODY_BYTES_MAX:
            raise ValueError(f"the body exceeds {BODY_BYTES_MAX} bytes")
        self._left -= len(piece)
        self.is_complete = self._state == BODY and not self._left

    def _take_line(self, line: bytes) -> None:
        if self._state == CHUNK_SIZE:
            self._left = parse_size(line.partition(b";")[0].strip(), 16)
            self._state = CHUNK if self._left else TRAILER
        elif self._state == TRAILER:
            self.is_complete = not line
        elif line:
            raise ValueError("a chunk is longer than its size")
        else:
            self._state = CHUNK_SIZE

    def _take_head(self, head: bytes) -> None:
        first, *lines = head.decode("latin-1").split("\r\n")
        match = STATUS_LINE.match(first)
        if match is None:
            raise ValueError("the status line is malformed")
        status = int(match[2])
        if status < 200:
            return
        fields = self.fields
        for line in lines:
            name, text = line.split(":", 1)
            fields[name.lower()] = text.strip()
        self.closes = match[1] == "0" or "close" in fields.get("connection", "").lower()
        if status in (204, 304):
            self.is_complete = True
        elif fields.get("transfer-encoding", "").lower() == "chunked":
            self._state = CHUNK_SIZE
        elif "content-length" in fields:
            self._state, self._left = BODY, parse_size(fields["content-length"], 10)
            self.is_complete = not self._left
        else:
            self._state, self._left = BODY_UNTIL_CLOSE, sys.maxsize
        self.status = status
