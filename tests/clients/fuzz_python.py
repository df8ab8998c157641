"""Fuzzes the HTTP and event parsers of the Python client. The argument is the number of seeds.

It needs only the standard library, so that any version of Python can run it.
"""

import asyncio
import contextlib
import random
import socket
import sys
from collections.abc import Iterable

from multiraft._async_io import AsyncRuntime
from multiraft._blocking_io import BlockingRuntime
from multiraft._event_stream import EventStream
from multiraft._runtime import Runtime
from multiraft._settings import Address
from multiraft._values import Event

BODY = (
    b'id: 6\nevent: put\ndata: {"key":"a","value_base64":"/w==","etag":"5","index":"7"}\n\n'
    b': comment\r\nid: 7\r\nevent: delete\r\ndata: {"key":"b","etag":"7"}\r\n\r\n'
)
EVENTS = [Event("put", b"a", b"\xff", 5), Event("delete", b"b", None, 7)]
FRAGMENTS = [b"", b"\r\n", b"\n\n", b"null", b"1e999", b"9" * 30, b"[" * 2000, b"id: "]
FRAGMENTS += [bytes([byte]) for byte in b'\0\xff\xb2\r\n-:;"0 ']
TIMEOUT_S = 60


def damage(data: bytes, rng: random.Random) -> bytes:
    for _ in range(rng.randint(1, 3)):
        start = rng.randrange(len(data))
        end = start + rng.randrange(4)
        data = data[:start] + rng.choice(FRAGMENTS) + data[end:]
    return data


def split(data: bytes, rng: random.Random) -> list[bytes]:
    cuts = sorted(rng.sample(range(1, len(data)), rng.randrange(12)))
    return [data[start:end] for start, end in zip([0, *cuts], [*cuts, len(data)])]


def parse_events(pieces: list[bytes]) -> tuple[list[Event], str | None]:
    stream = EventStream(None)
    try:
        return [event for piece in pieces for event in stream.feed(piece)], stream.position
    except OSError:
        return [], None


def check_events(rng: random.Random) -> None:
    assert parse_events(split(BODY, rng)) == (EVENTS, "7")
    for _ in range(20):
        damaged = damage(BODY, rng)
        events, position = parse_events([damaged])
        assert parse_events(split(damaged, rng)) == (events, position)
        assert len(events) <= len(EVENTS) and (position or "").isprintable()


async def receive(
    listener: socket.socket, runtime: Runtime, response: bytes
) -> tuple[int, str | None, bytes] | None:
    """Returns the status, the etag and the body, or None after an OSError."""
    connection = await runtime.connect(Address(*listener.getsockname()), None, TIMEOUT_S)
    with listener.accept()[0] as node, contextlib.closing(connection), contextlib.suppress(OSError):
        node.sendall(response)
        node.shutdown(socket.SHUT_WR)
        status, fields = await connection.request("GET", "/", {}, None, TIMEOUT_S)
        body = b""
        while piece := await connection.read(TIMEOUT_S):
            body += piece
        return status, fields.get("etag"), body
    return None


async def check_http(listener: socket.socket, rng: random.Random) -> None:
    chunks = b"".join(b"%x\r\n%s\r\n" % (len(piece), piece) for piece in [*split(BODY, rng), b""])
    response = rng.choice([b"", b"HTTP/1.1 100 Continue\r\n\r\n"])
    response += b"HTTP/1.1 200 OK\r\nETag: 7\r\n" + rng.choice([b"", b"Connection: close\r\n"])
    response += rng.choice([
        b"Transfer-Encoding: chunked\r\n\r\n" + chunks,
        b"Content-Length: %d\r\n\r\n" % len(BODY) + BODY,
    ])
    expected = (200, "7", BODY)
    runtimes: list[Runtime] = [AsyncRuntime(), BlockingRuntime()]
    for runtime in runtimes:
        assert await receive(listener, runtime, response) == expected
        cut = response[: rng.randrange(len(response))]
        assert await receive(listener, runtime, cut) in (None, expected)
        for _ in range(3):
            await receive(listener, runtime, damage(response, rng))


async def fuzz(seeds: Iterable[int]) -> None:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        for seed in seeds:
            try:
                check_events(random.Random(seed))
                await check_http(listener, random.Random(seed))
            except Exception as error:
                raise AssertionError(f"seed {seed} has failed") from error


if __name__ == "__main__":
    asyncio.run(fuzz(range(int(sys.argv[1]))))
