"""The keys that a scan or a count selects."""

from typing import NamedTuple

from ._values import KEY_BYTES_MAX, Data, checked_bytes, encode
from .errors import InvalidRequest

# These stand for open bounds, so that all bounds can be compared.
FIRST_KEY = b"\0"
AFTER_ALL_KEYS = b"\xff" * (KEY_BYTES_MAX + 1)


class Span(NamedTuple):
    start: bytes
    end: bytes  # This key is not included.

    def is_empty(self) -> bool:
        return self.start >= self.end

    def has(self, key: bytes) -> bool:
        return self.start <= key < self.end

    def fields(self, implied: "Span | None" = None) -> dict[str, str]:
        """The parameters of a scan, which are also the fields of a comparison.

        The id of a snapshot has its bounds. Repeating long ones would not fit into a request.
        """
        fields = {}
        if implied is None or self.start != implied.start:
            fields["start_base64"] = encode(self.start)
        if self.end != (implied.end if implied else AFTER_ALL_KEYS):
            fields["end_base64"] = encode(self.end)
        return fields


def checked_span(prefix: Data | None, start: Data | None, end: Data | None) -> Span:
    common, low, high = (
        b"" if bound is None else checked_bytes(name, bound, 0, KEY_BYTES_MAX)
        for name, bound in (("prefix", prefix), ("start", start), ("end", end))
    )
    if end is not None and high <= low:
        raise InvalidRequest("end must be greater than start; omit it to include the last key")
    if any(bound and not bound.startswith(common) for bound in (low, high)):
        raise InvalidRequest("start and end are whole keys, so they must begin with the prefix")
    return Span(low or common or FIRST_KEY, high or _after_prefix(common))


def first_key_from(bound: bytes) -> bytes:
    """The end of a span can be longer than any key, but the start of a scan cannot."""
    return _after_prefix(bound[:KEY_BYTES_MAX]) if len(bound) > KEY_BYTES_MAX else bound


def _after_prefix(prefix: bytes) -> bytes:
    stem = prefix.rstrip(b"\xff")
    return stem[:-1] + bytes([stem[-1] + 1]) if stem else AFTER_ALL_KEYS
