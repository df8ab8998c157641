"""Parses the status line and the headers of an HTTP response. Bad input raises ValueError."""

import re

HEAD_BYTES_MAX = 64 << 10
STATUS_LINE = re.compile(r"HTTP/1\.([01]) ([1-5]\d\d)(?: |$)", re.ASCII)


def parse_size(text: str | bytes, base: int) -> int:
    if not text.isalnum():
        raise ValueError("a size is not a number")
    return int(text, base)


class ResponseHead:
    """A body that is not chunked and has no `length` ends when the connection closes."""

    def __init__(self, data: bytes) -> None:
        first, *lines = data.removesuffix(b"\r\n\r\n").decode("latin-1").split("\r\n")
        match = STATUS_LINE.match(first)
        if match is None:
            raise ValueError("the status line is malformed")
        self.status = int(match[2])
        self.fields: dict[str, str] = {}
        for line in lines:
            name, text = line.split(":", 1)
            self.fields[name.lower()] = text.strip()
        self.closes = match[1] == "0" or "close" in self.fields.get("connection", "").lower()
        self.is_chunked = False
        self.length: int | None = None
        if self.status in (204, 304):
            self.length = 0
        elif self.fields.get("transfer-encoding", "").lower() == "chunked":
            self.is_chunked = True
        elif "content-length" in self.fields:
            self.length = parse_size(self.fields["content-length"], 10)
        else:
            self.closes = True
