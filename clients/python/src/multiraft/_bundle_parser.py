"""Parses the response to a bundle, in whatever pieces it arrives. Bad input raises ValueError."""

import re

from ._http import BODY_BYTES_MAX, HEAD_BYTES_MAX

FIRST_LINE = re.compile(rb"(\d{1,2}) ([2-5]\d\d) (\d{1,5}) (\d{1,9})\r\n")
FIRST_LINE_BYTES_MAX = 24

# The number of a request, and the status, the headers and the body of its response.
Part = tuple[int, int, dict[str, str], bytes]


class BundleParser:
    def __init__(self, common_fields: dict[str, str]) -> None:
        """Each part gets the `common_fields` too."""
        self._common_fields = common_fields
        self._pieces: list[bytes] = []  # The beginning of an incomplete part.
        self._missing_bytes = 0

    def feed(self, piece: bytes) -> list[Part]:
        """Returns the parts that the piece completes."""
        parts: list[Part] = []
        self._pieces.append(piece)
        self._missing_bytes -= len(piece)
        if self._missing_bytes > 0:
            return parts
        data, at = b"".join(self._pieces), 0
        while line := FIRST_LINE.match(data, at):
            number, status, head_bytes, body_bytes = map(int, line.groups())
            if head_bytes > HEAD_BYTES_MAX or body_bytes > BODY_BYTES_MAX:
                raise ValueError("a response in a bundle is too large")
            body_at = line.end() + head_bytes
            self._missing_bytes = body_at + body_bytes - len(data)
            if self._missing_bytes > 0:
                break
            fields = self._common_fields.copy()
            for header in data[line.end():body_at].decode("latin-1").split("\r\n")[:-1]:
                name, text = header.split(": ", 1)
                fields[name.lower()] = text
            at = body_at + body_bytes
            parts.append((number, status, fields, data[body_at:at]))
        rest = data[at:]
        if not line and (b"\n" in rest or len(rest) >= FIRST_LINE_BYTES_MAX):
            raise ValueError("a response in a bundle has no valid first line")
        self._pieces = [rest] if rest else []
        return parts
