"""Keys and values: their types, their limits, and their form in URLs and JSON."""

import base64
import binascii
import json
import math
import re
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any, Literal

from .errors import InvalidRequest

KEY_BYTES_MAX = 4096
VALUE_BYTES_MAX = 8 << 20
TTL_SECONDS_MAX = 31_536_000
POSITION_BYTES_MAX = 32 << 20

Data = str | bytes | bytearray | memoryview
Json = dict[str, Any]


@dataclass(frozen=True, slots=True)
class Item:
    """A key and its value. The `etag` grows with every write of the key.

    If the key expires, `ttl` has its remaining seconds.
    """

    key: bytes
    value: bytes
    etag: int
    ttl: int | None = field(default=None, compare=False, repr=False)

    @property
    def text(self) -> str:
        """The value, decoded as UTF-8."""
        return self.value.decode()


@dataclass(frozen=True, slots=True)
class Event:
    """A change of a key. A delete has no value, and its `etag` is 0 if a scan discovered it.

    A feed also has checkpoints, with a `position` and a `time`, and its puts have a `ttl` like an
    Item. A "delete_span" of a compact feed deletes the keys from `start` up to, but not including,
    `end`, which is None at the end of the keyspace. The other types occur only with `status`:
    "progress" has a `position`, and "idle" has a `time`.
    """

    type: Literal[
        "put", "delete", "delete_span", "checkpoint", "synced", "connected", "disconnected",
        "progress", "idle",
    ]
    key: bytes = b""
    value: bytes | None = None
    etag: int = 0
    ttl: int | None = field(default=None, compare=False, repr=False)
    position: str | None = field(default=None, repr=False)
    time: datetime | None = field(default=None, repr=False)
    start: bytes | None = field(default=None, repr=False)
    end: bytes | None = field(default=None, repr=False)

    @property
    def text(self) -> str | None:
        """The value, decoded as UTF-8."""
        return None if self.value is None else self.value.decode()

    def covers(self, key: Data) -> bool:
        """Whether this is a "delete_span" that deletes the key."""
        checked = checked_key(key)
        if self.start is None:
            return False
        return self.start <= checked and (self.end is None or checked < self.end)


def checked_bytes(name: str, data: Data, least: int, most: int) -> bytes:
    if not isinstance(data, (str, bytes, bytearray, memoryview)):
        raise InvalidRequest(f"{name} must be str or bytes, not {type(data).__name__}")
    try:
        result = data.encode() if isinstance(data, str) else bytes(data)
    except UnicodeEncodeError:
        raise InvalidRequest(f"{name} cannot be encoded as UTF-8; pass bytes instead") from None
    if not least <= len(result) <= most:
        raise InvalidRequest(f"{name} must have {least} to {most} bytes, but has {len(result)}")
    return result


def checked_key(key: Data) -> bytes:
    return checked_bytes("a key", key, 1, KEY_BYTES_MAX)


def checked_value(value: Data) -> bytes:
    return checked_bytes("a value", value, 0, VALUE_BYTES_MAX)


def checked_int(name: str, number: int, least: int, most: int = 2**64 - 1) -> int:
    if isinstance(number, bool) or not isinstance(number, int) or not least <= number <= most:
        raise InvalidRequest(f"{name} must be an integer from {least} to {most}, not {number!r}")
    return int(number)


def checked_ttl(ttl: int) -> int:
    return checked_int("ttl (in seconds)", ttl, 1, TTL_SECONDS_MAX)


def valid_ttl(seconds: float) -> int:
    """A put must accept the ttl of an item, also if the key has just expired."""
    return min(max(math.ceil(seconds), 1), TTL_SECONDS_MAX)


def checked_wait(wait: float | None) -> float:
    if wait is not None and not (isinstance(wait, (int, float)) and wait >= 0):
        raise InvalidRequest("wait must be None, or a number of seconds from 0 up")
    return math.inf if wait is None else wait


def checked_position(position: str) -> str:
    is_short = isinstance(position, str) and len(position) <= POSITION_BYTES_MAX
    if not (is_short and re.fullmatch("[!-~]+", position)):
        raise InvalidRequest("position must be the unchanged str that an event or a snapshot gave")
    return position


def encode(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


def to_json(body: Json) -> bytes:
    """Writes each `bytes` as base64. The strings of the body must not contain an asterisk.

    Base64 needs no escapes, and the search for them would take most of the time for a large value.
    So json.dumps() gets an asterisk for each value, which is replaced afterwards.
    """
    values: list[bytes] = []

    def placeholder(value: bytes) -> str:
        values.append(binascii.b2a_base64(value, newline=False))
        return "*"

    texts = json.dumps(body, default=placeholder).encode().split(b"*")
    parts = [b""] * (2 * len(values) + 1)
    parts[::2], parts[1::2] = texts, values
    return b"".join(parts)


def decode_base64(text: str) -> bytes:
    """Accepts both alphabets, with or without padding."""
    return base64.b64decode(text.replace("-", "+").replace("_", "/") + "==")


def decode(document: Json, name: str) -> bytes:
    text: str | None = document.get(name)
    return base64.b64decode(document[name + "_base64"]) if text is None else text.encode()


def key_fields(key: bytes, value: bytes | None = None, ttl: int | None = None) -> Json:
    """The fields of a comparison or an operation, for to_json()."""
    fields: Json = {"key_base64": encode(key)}
    if value is not None:
        fields["value_base64"] = value
    if ttl is not None:
        fields["ttl"] = checked_ttl(ttl)
    return fields


def span_parameters(prefix: Data | None, start: Data | None, end: Data | None) -> dict[str, str]:
    """The query parameters that select the keys of a watch, a snapshot or a feed."""
    if prefix is not None and (start is not None or end is not None):
        raise InvalidRequest("give either a prefix, or start and end")
    bounds = {
        name: checked_bytes(name, bound, 0, KEY_BYTES_MAX)
        for name, bound in (("prefix", prefix), ("start", start), ("end", end))
        if bound is not None
    }
    if "end" in bounds and bounds["end"] <= bounds.get("start", b""):
        raise InvalidRequest("end must be greater than start; omit it to include the last key")
    return {name + "_base64": encode(bound) for name, bound in bounds.items()}


def watch_parameters(
    key: Data | None, prefix: Data | None, start: Data | None, end: Data | None
) -> dict[str, str]:
    if key is None:
        return span_parameters(prefix, start, end)
    if prefix is not None or start is not None or end is not None:
        raise InvalidRequest("give either a key, a prefix, or start and end")
    return {"key_base64": encode(checked_key(key))}
