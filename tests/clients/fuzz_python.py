"""Fuzzes the parsers of the Python client. The argument is the number of seeds.

It needs only the standard library, so that any version of Python can run it.
"""

import contextlib
import random
import sys
from collections.abc import Iterable
from datetime import UTC, datetime

from multiraft import InvalidRequest
from multiraft._bundle_parser import BundleParser, Part
from multiraft._credentials import parse_token_file
from multiraft._event_stream import EventStream
from multiraft._http import EncodedResponse, ResponseParser
from multiraft._settings import parse_seconds
from multiraft._values import Event

BODY = (
    b'id: 6\nevent: put\ndata: {"key":"a","value_base64":"/w==","etag":"5","index":"7"}\n\n'
    b': comment\r\nid: 7\r\nevent: delete\r\ndata: {"key":"b","etag":"7"}\r\n\r\n'
    b'event: delete_span\ndata: {"start_base64":"/w==","end":"","etag":"8"}\n\n'
    b'id: h:8\nevent: idle\ndata: {"time":"2031-01-31T12:00:00.250Z"}\n\n'
    b'id: h:8.bQ.9\nevent: checkpoint\ndata: {"time":"2031-01-31T12:00:00.250Z"}\n\n'
)
EVENTS = [Event("put", b"a", b"\xff", 5), Event("delete", b"b", None, 7)]
TIME = datetime(2031, 1, 31, 12, 0, 0, 250_000, UTC)
EVENTS += Event("delete_span", etag=8, start=b"\xff"), Event("idle", time=TIME)
EVENTS.append(Event("checkpoint", position="h:8.bQ.9", time=TIME))
FRAGMENTS = [b"", b"\r\n", b"\n\n", b"null", b"1e999", b"9" * 30, b"[" * 2000, b"id: "]
FRAGMENTS += [bytes([byte]) for byte in b'\0\xff\xb2\r\n-:;"0 ']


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
    assert parse_events(split(BODY, rng)) == (EVENTS, "h:8.bQ.9")
    for _ in range(20):
        damaged = damage(BODY, rng)
        events, position = parse_events([damaged])
        assert parse_events(split(damaged, rng)) == (events, position)
        assert len(events) <= len(EVENTS) and (position or "").isprintable()


def parse_response(pieces: list[bytes]) -> tuple[int, str | None, bytes] | None:
    """Returns the status, the etag and the body of a response that is complete and valid."""
    parser, body = ResponseParser(), b""
    try:
        for piece in pieces:
            parser.feed(piece)
            body += parser.take_body()
    except (ValueError, EncodedResponse):
        return None
    parser.feed_end()
    return (parser.status, parser.fields.get("etag"), body) if parser.is_complete else None


def check_http(rng: random.Random) -> None:
    chunks = b"".join(b"%x\r\n%s\r\n" % (len(piece), piece) for piece in [*split(BODY, rng), b""])
    response = rng.choice([b"", b"HTTP/1.1 100 Continue\r\n\r\n"])
    response += b"HTTP/1.1 200 OK\r\nETag: 7\r\n" + rng.choice([b"", b"Connection: close\r\n"])
    response += rng.choice([b"", b"Content-Encoding:\r\n identity\r\n"])
    response += rng.choice([
        b"Transfer-Encoding: chunked\r\n\r\n" + chunks,
        b"Content-Length: %d\r\n\r\n" % len(BODY) + BODY,
    ])
    assert parse_response(split(response, rng)) == (200, "7", BODY)
    assert parse_response([bytes([byte]) for byte in response]) == (200, "7", BODY)
    assert parse_response([response[: rng.randrange(len(response))]]) is None
    for _ in range(20):
        damaged = damage(response, rng)
        assert parse_response(split(damaged, rng)) == parse_response([damaged])


def parse_parts(pieces: list[bytes]) -> list[Part] | None:
    parser = BundleParser({"via": "proxy"})
    try:
        return [part for piece in pieces for part in parser.feed(piece)]
    except ValueError:
        return None


def check_bundle(rng: random.Random) -> None:
    body = b'1 200 9 %d\r\nETag: 7\r\n%s0 204 0 0\r\n' % (len(BODY), BODY)
    parts = [(1, 200, {"via": "proxy", "etag": "7"}, BODY), (0, 204, {"via": "proxy"}, b"")]
    assert parse_parts(split(body, rng)) == parse_parts([bytes([byte]) for byte in body]) == parts
    assert parse_parts([body[: rng.randrange(len(body))]]) in ([], parts[:1])
    for _ in range(20):
        damaged = damage(body, rng)
        assert parse_parts(split(damaged, rng)) == parse_parts([damaged])


def check_settings(rng: random.Random) -> None:
    minutes, seconds = rng.randrange(99), rng.randrange(99)
    duration = f"{minutes}.5m{seconds}s"
    assert parse_seconds(duration) == 60 * minutes + 30 + seconds
    assert (parse_seconds(damage(duration.encode() * 3, rng).decode("latin-1")) or 0) >= 0
    tokens = b"\xef\xbb\xbf# the new one\r\n\r\n 'first' # comment\r\nsecond\n"
    assert parse_token_file(tokens) == "first"
    with contextlib.suppress(InvalidRequest):
        token = parse_token_file(damage(tokens, rng))
        assert token.isascii() and token.isprintable() and token.split() == [token]


def fuzz(seeds: Iterable[int]) -> None:
    for seed in seeds:
        try:
            for check in check_events, check_http, check_bundle, check_settings:
                check(random.Random(seed))
        except Exception as error:
            raise AssertionError(f"seed {seed} has failed") from error


if __name__ == "__main__":
    fuzz(range(int(sys.argv[1])))
