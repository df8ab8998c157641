"""How the buffered writes of a transaction combine with each other and with stored items."""

import re
from dataclasses import replace

from ._operations import COUNTER_MAX, COUNTER_MIN, Op
from ._values import Item
from .errors import InvalidRequest

COUNTER = re.compile(rb"-\d{1,19}|\d{1,20}")


def is_relative(write: Op) -> bool:
    """Whether its effect depends on the item that it replaces."""
    return write.kind == "add" or write.keep_ttl


def combined(first: Op | None, second: Op) -> Op:
    """One write with the effect of two writes of the same key."""
    if first is None or not is_relative(second):
        return second
    if first.kind == "delete":
        return Op("put", second.key, _value_after(second, b"0"), ttl=second.ttl)
    if first.value is not None:
        return replace(first, value=_value_after(second, first.value))
    if second.kind == "add":
        return replace(first, by=int(_value_after(second, b"%d" % first.by)))
    return replace(second, ttl=first.ttl)


def item_after(write: Op | None, stored: Item | None, keys_only: bool = False) -> Item | None:
    if write is None:
        return stored
    if write.kind == "delete":
        return None
    value = b"" if keys_only else _value_after(write, stored.value if stored else b"0")
    return Item(write.key, value, 0, stored.ttl if stored and is_relative(write) else write.ttl)


def _value_after(write: Op, old: bytes) -> bytes:
    if write.value is not None:
        return write.value
    if not (COUNTER.fullmatch(old) and COUNTER_MIN <= int(old) <= COUNTER_MAX):
        detail = f"cannot add to {write.key!r}, because its value is not a 64-bit decimal integer"
        raise InvalidRequest(detail, "not_a_number")
    if not COUNTER_MIN <= (total := int(old) + write.by) <= COUNTER_MAX:
        detail = f"cannot add to {write.key!r}, because the sum would not fit into 64 bits"
        raise InvalidRequest(detail, "overflow")
    return b"%d" % total
