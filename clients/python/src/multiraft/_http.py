"""The syntax of HTTP/1.1. A response may arrive in any pieces. Bad input raises ValueError."""

import re
import sys

HEAD_BYTES_MAX = 64 << 10
BODY_BYTES_MAX = 128 << 20
STATUS_LINE = re.compile(r"HTTP/1\.([01]) ([1-9][0-9][0-9])(?: [\t -~\x80-\xff]*)?")
# A line without a name is folded: it continues the previous one.
FIELD_LINE = re.compile(r"(?:([\w!#$%&'*+.^`|~-]+):|[\t ])([\t -~\x80-\xff]*)", re.ASCII)
CHUNK_LINE = re.compile(r"([0-9a-fA-F]{1,12})[\t ]*(?:;[\t -~\x80-\xff]*)?")
# A proxy may repeat the length.
LENGTH = re.compile(r"([0-9]{1,15})(?:[\t ]*,[\t ]*\1)*")
# The values of these headers are joined. Of any other repeated header, only the first counts.
LIST_FIELDS = ("connection", "content-encoding", "content-length", "transfer-encoding")

# What the parser expects next.
HEAD, BODY, BODY_UNTIL_CLOSE, CHUNK_SIZE, CHUNK, TRAILER = range(6)


def format_request(method: str, target: str, header_lines: str, body: bytes | None) -> bytes:
    if body is not None:
        header_lines += f"Content-Length: {len(body)}\r\n"
    return f"{method} {target} HTTP/1.1\r\n{header_lines}\r\n".encode("latin-1") + (body or b"")


class EncodedResponse(ConnectionError):
    """The body has a coding such as gzip, so its bytes are not those that the node has sent."""


def match_whole(pattern: re.Pattern[str], text: str, what: str) -> re.Match[str]:
    """The error quotes nothing of the response, which may echo the token."""
    if match := pattern.fullmatch(text):
        return match
    raise ValueError(f"{what} is malformed")


def parse_fields(lines: list[str]) -> dict[str, str]:
    unfolded: list[tuple[str, str]] = []
    for line in lines:
        name, text = match_whole(FIELD_LINE, line, "a header").groups()
        if name is None:
            if not unfolded:
                raise ValueError("the status line is folded")
            name, start = unfolded.pop()
            text = start + " " + text.lstrip(" \t")
        unfolded.append((name.lower(), text.strip(" \t")))
    fields: dict[str, str] = {}
    for name, text in unfolded:
        if name not in fields:
            fields[name] = text
        elif name in LIST_FIELDS:
            fields[name] += ", " + text
    return fields


def refuse_codings(codings: str | None, allowed: str) -> None:
    for coding in codings.lower().split(",") if codings else ():
        if coding.strip(" \t") not in ("", allowed):
            raise EncodedResponse("the response is compressed or otherwise encoded")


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
        """After a ValueError or an EncodedResponse, the parser must not be fed again."""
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
                    self._take_line(data[at:end].decode("latin-1"))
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

    def _take_line(self, line: str) -> None:
        if self._state == CHUNK_SIZE:
            self._left = int(match_whole(CHUNK_LINE, line, "the size of a chunk")[1], 16)
            self._state = CHUNK if self._left else TRAILER
        elif self._state == TRAILER:
            if line:
                match_whole(FIELD_LINE, line, "a trailer")
            self.is_complete = not line
        elif line:
            raise ValueError("a chunk is longer than its size")
        else:
            self._state = CHUNK_SIZE

    def _take_head(self, head: bytes) -> None:
        first, *lines = head.decode("latin-1").split("\r\n")
        match = match_whole(STATUS_LINE, first, "the status line")
        status, fields = int(match[2]), parse_fields(lines)
        if status == 101:
            raise ValueError("the server switches to another protocol")
        if status < 200:
            return
        self.closes = match[1] == "0" or "close" in fields.get("connection", "").lower()
        if status in (204, 304):
            self.is_complete = True
        else:
            self._find_framing(fields)
        if not self.is_complete:
            refuse_codings(fields.get("content-encoding"), "identity")
        self.status, self.fields = status, fields

    def _find_framing(self, fields: dict[str, str]) -> None:
        """It is strict wherever a proxy might see the end of the body elsewhere."""
        codings, length = fields.get("transfer-encoding"), fields.get("content-length")
        if codings is not None:
            refuse_codings(codings, "chunked")
            if length is not None or codings.lower() != "chunked":
                raise ValueError("the length of the body is ambiguous")
            self._state = CHUNK_SIZE
        elif length is not None:
            self._state, self._left = BODY, int(match_whole(LENGTH, length, "the length")[1])
            self.is_complete = not self._left
        else:
            self._state, self._left = BODY_UNTIL_CLOSE, sys.maxsize
