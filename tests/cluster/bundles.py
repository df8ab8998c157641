"""Writes and reads the bodies of POST /v1/bundle."""

import dataclasses
import io
import json
from typing import Any

TYPE = "application/vnd.multiraft.bundle"
# The query of a read that waits for five seconds, because no range reaches this revision.
WAITING_READ = f"?consistency=local&min_index={1 << 62}"


@dataclasses.dataclass
class Part:
    status: int
    headers: dict[str, str]
    body: bytes

    def json(self) -> Any:
        return json.loads(self.body)


def request(method: str, target: str, body: bytes = b"", lines: str = "") -> bytes:
    head = f"{method} {target} HTTP/1.1\r\n{lines}Content-Length: {len(body)}\r\n\r\n"
    return head.encode() + body


def parts_of(body: bytes) -> list[Part]:
    """Returns the responses in the order of their requests."""
    stream, parts = io.BytesIO(body), {}
    while line := stream.readline():
        number, status, head_bytes, body_bytes = map(int, line.split())
        assert number not in parts
        lines = stream.read(head_bytes).decode().splitlines()
        headers = dict(each.split(": ", 1) for each in lines)
        parts[number] = Part(status, headers, stream.read(body_bytes))
    return [parts[number] for number in range(len(parts))]
