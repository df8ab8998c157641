"""Keys that consist of a prefix and a packed tuple."""

from typing import Any, TypedDict

from ._tuple import Elements, pack, unpack
from ._values import KEY_BYTES_MAX, Data, checked_bytes
from .errors import InvalidRequest


class Bounds(TypedDict):
    start: bytes
    end: bytes


class Subspace:
    """Turns tuples into keys with a common prefix. The keys sort element by element.

    An element is None, bytes, str, an int from -2^63 to 2^64 - 1, a float, a bool, a UUID, or a
    tuple or list of these. The encoding is FoundationDB's. The methods raise InvalidRequest with
    the code `bad_tuple` for anything else.
    """

    def __init__(self, prefix: Data = b"") -> None:
        self._prefix = checked_bytes("prefix", prefix, 0, KEY_BYTES_MAX)
        # No element begins with 0xff. After a string, that byte would continue the string.
        self._end = self._prefix + b"\xff"

    def __repr__(self) -> str:
        return f"Subspace({self._prefix!r})"

    @property
    def prefix(self) -> bytes:
        """The bytes with which all keys of the subspace begin."""
        return self._prefix

    def pack(self, elements: Elements) -> bytes:
        """Returns the key of a tuple."""
        return pack(self._prefix, elements)

    def unpack(self, key: bytes) -> tuple[Any, ...]:
        """Returns the tuple of a key that pack() has made."""
        if not self.contains(key):
            raise InvalidRequest(
                "cannot unpack the key, because it is not in this subspace: use the subspace that "
                "has packed it",
                "bad_tuple",
            )
        return unpack(bytes(key), len(self._prefix))

    def span(self, elements: Elements = ()) -> Bounds:
        """Returns the `start` and `end` of this tuple and all longer ones that begin with it.

        Pass them as keyword arguments: `db.scan(**users.span((17,)))`.
        """
        start = self.pack(elements)
        return {"start": start, "end": start + b"\xff"}

    def contains(self, key: bytes) -> bool:
        """Returns whether the key is in span(). Such a key may still be malformed."""
        if not isinstance(key, (bytes, bytearray, memoryview)):
            raise InvalidRequest(
                f"a packed key must be bytes, not {type(key).__name__}: pass the key of an item",
                "bad_tuple",
            )
        return self._prefix <= bytes(key) < self._end

    def subspace(self, elements: Elements) -> "Subspace":
        """Returns the subspace whose prefix is the key of this tuple."""
        return Subspace(self.pack(elements))
