"""FoundationDB's encoding of tuples, as docs/formats/tuples.md specifies it for all languages."""

import re
import struct
from collections.abc import Sequence
from typing import Any
from uuid import UUID

from .errors import InvalidRequest

Elements = tuple[Any, ...] | list[Any]

DEPTH_MAX = 32
INTEGER_MIN, INTEGER_MAX = -(2**63), 2**64 - 1

NULL, BYTES, TEXT, NESTED = 0x00, 0x01, 0x02, 0x05
# The code of an integer is ZERO plus its number of bytes, or minus that number if it is negative.
LONG_NEGATIVE, ZERO, LONG_POSITIVE = 0x0B, 0x14, 0x1D
FLOAT, FALSE, TRUE, UUID_CODE = 0x21, 0x26, 0x27, 0x30

DOUBLE = struct.Struct(">d")
SIGN_BIT, ALL_BITS, NAN_BITS = 1 << 63, (1 << 64) - 1, 0x7FF8 << 48
TERMINATOR = re.compile(rb"\x00(?!\xff)")

TRUNCATED = "is truncated"
OUT_OF_RANGE = "is an integer outside the range from -2^63 to 2^64 - 1"
TOO_DEEP = f"is nested more than {DEPTH_MAX} levels deep"


def pack(prefix: bytes, elements: Elements) -> bytes:
    if not isinstance(elements, (tuple, list)):
        raise InvalidRequest(
            f"expected a tuple or a list, not {type(elements).__name__}: write (x,) for a tuple "
            "with one element",
            "bad_tuple",
        )
    key = bytearray(prefix)
    _write(key, elements, 0)
    return bytes(key)


def unpack(key: bytes, start: int) -> tuple[Any, ...]:
    return _read(key, start, 0)[0]


def _write(key: bytearray, elements: Sequence[Any], depth: int) -> None:
    for element in elements:
        if isinstance(element, str):
            try:
                text = element.encode()
            except UnicodeEncodeError:
                raise _cannot_pack("is not valid UTF-8: pass bytes instead") from None
            key.append(TEXT)
            key += text.replace(b"\0", b"\0\xff")
            key.append(0)
        elif element is True or element is False:  # A bool is also an int.
            key.append(TRUE if element else FALSE)
        elif isinstance(element, int):
            if not INTEGER_MIN <= element <= INTEGER_MAX:
                raise _cannot_pack(f"{OUT_OF_RANGE}: pass it as bytes")
            size = (element.bit_length() + 7) >> 3
            key.append(ZERO - size if element < 0 else ZERO + size)
            key += (element + (1 << 8 * size) - 1 if element < 0 else element).to_bytes(size)
        elif isinstance(element, (bytes, bytearray, memoryview)):
            key.append(BYTES)
            key += bytes(element).replace(b"\0", b"\0\xff")
            key.append(0)
        elif element is None:
            key += b"\0\xff" if depth else b"\0"
        elif isinstance(element, float):
            bits = int.from_bytes(DOUBLE.pack(element)) if element == element else NAN_BITS
            key.append(FLOAT)
            key += (bits ^ (ALL_BITS if bits & SIGN_BIT else SIGN_BIT)).to_bytes(8)
        elif isinstance(element, UUID):
            key.append(UUID_CODE)
            key += element.bytes
        elif isinstance(element, (tuple, list)):
            if depth == DEPTH_MAX:
                raise _cannot_pack(f"{TOO_DEEP}: flatten it")
            key.append(NESTED)
            _write(key, element, depth + 1)
            key.append(0)
        else:
            raise _cannot_pack(
                f"has the type {type(element).__name__}: use None, bytes, str, int, float, bool, "
                "UUID or a tuple"
            )


def _read(key: bytes, at: int, depth: int) -> tuple[tuple[Any, ...], int]:
    """Returns the tuple whose first element is at `at`, and the position after the tuple."""
    elements: list[Any] = []
    first, length = at, len(key)
    while at < length:
        start, code = at, key[at]
        at += 1
        if code == TEXT or code == BYTES:
            terminator = TERMINATOR.search(key, at)
            if not terminator:
                raise _cannot_unpack(start, TRUNCATED)
            at = terminator.end()
            content = key[start + 1:at - 1]
            if 0 in content:
                content = content.replace(b"\0\xff", b"\0")
            try:
                elements.append(content.decode() if code == TEXT else content)
            except UnicodeDecodeError:
                raise _cannot_unpack(start, "is not valid UTF-8") from None
        elif LONG_NEGATIVE < code < LONG_POSITIVE:
            size = abs(code - ZERO)
            at += size
            if at > length:
                raise _cannot_unpack(start, TRUNCATED)
            if size and key[start + 1] == (0xFF if code < ZERO else 0):
                raise _cannot_unpack(start, "is an integer that is not in its shortest form")
            number = int.from_bytes(key[start + 1:at])
            if code < ZERO:
                number -= (1 << 8 * size) - 1
                if number < INTEGER_MIN:
                    raise _cannot_unpack(start, OUT_OF_RANGE)
            elements.append(number)
        elif code == NULL:
            if depth:
                if at == length or key[at] != 0xFF:
                    return tuple(elements), at
                at += 1
            elements.append(None)
        elif code == FALSE or code == TRUE:
            elements.append(code == TRUE)
        elif code == FLOAT:
            at += 8
            if at > length:
                raise _cannot_unpack(start, TRUNCATED)
            bits = int.from_bytes(key[start + 1:at])
            bits ^= SIGN_BIT if bits & SIGN_BIT else ALL_BITS
            elements.append(DOUBLE.unpack(bits.to_bytes(8))[0])
        elif code == UUID_CODE:
            at += 16
            if at > length:
                raise _cannot_unpack(start, TRUNCATED)
            elements.append(UUID(bytes=key[start + 1:at]))
        elif code == NESTED:
            if depth == DEPTH_MAX:
                raise _cannot_unpack(start, TOO_DEEP)
            nested, at = _read(key, at, depth + 1)
            elements.append(nested)
        elif code == LONG_NEGATIVE or code == LONG_POSITIVE:
            raise _cannot_unpack(start, "is an integer in the unsupported long form")
        else:
            raise _cannot_unpack(start, f"has the unsupported type code 0x{code:02x}")
    if depth:
        raise _cannot_unpack(first - 1, TRUNCATED)
    return tuple(elements), at


def _cannot_pack(problem: str) -> InvalidRequest:
    return InvalidRequest(f"cannot pack the tuple, because an element {problem}", "bad_tuple")


def _cannot_unpack(at: int, problem: str) -> InvalidRequest:
    return InvalidRequest(
        f"cannot unpack the key, because the element at byte {at} {problem}: keep only packed "
        "tuples under the prefix of a subspace",
        "bad_tuple",
    )
