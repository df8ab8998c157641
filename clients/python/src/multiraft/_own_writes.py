"""How the buffered writes of a transaction combine with each other and with stored items."""

import re
from dataclasses import replace

from ._operations import COUNTER_MAX, COUNTER_MIN, Op
from ._values import Item
from .errors import ConditionFailed, InvalidRequest

COUNTER = re.compile(rb"-\d{1,19}|\d{1,20}")

# The writes of one key that a commit has to send, in their order.
Writes = tuple[Op, ...]


def changes_counter(write: Op) -> bool:
    return write.kind in ("add", "max")


def appended(writes: Writes, write: Op) -> Writes:
    """As few writes as have the effect of all, and fail at the same bounds."""
    if not _is_relative(write):
        # A bound is a condition of the commit, even if its key is overwritten afterwards.
        kept = max((i + 1 for i, each in enumerate(writes) if _has_bound(each)), default=0)
        return (*writes[:kept], write)
    if writes and (both := _combined(writes[-1], write)):
        return (*writes[:-1], both)
    return (*writes, write)


def needs_stored(writes: Writes) -> bool:
    """Whether the item that they leave depends on the stored one."""
    return all(map(_is_relative, writes))


def may_delete(writes: Writes) -> bool:
    return writes[-1].kind == "delete" or writes[-1].delete_at_zero


def deletes_at_zero(writes: Writes) -> bool:
    """If so, only the stored value tells whether the key still exists, and when it expires."""
    return any(each.delete_at_zero for each in _visible(writes))


def item_after(writes: Writes, stored: Item | None, keys_only: bool = False) -> Item | None:
    item, skips_values = stored, keys_only and not deletes_at_zero(writes)
    for write in _visible(writes):
        item = _applied(write, item, skips_values)
    return replace(item, value=b"") if keys_only and item and item.value else item


def _is_relative(write: Op) -> bool:
    """Whether its effect depends on the item that it replaces."""
    return changes_counter(write) or write.keep_ttl


def _has_bound(write: Op) -> bool:
    return write.at_least is not None or write.at_most is not None


def _is_plain(write: Op) -> bool:
    return not (write.kind == "max" or write.delete_at_zero or _has_bound(write))


def _visible(writes: Writes) -> Writes:
    """The writes from the last one that replaces the whole item."""
    return writes[max((i for i, each in enumerate(writes) if not _is_relative(each)), default=0):]


def _combined(first: Op, second: Op) -> Op | None:
    """One write with the effect of both, if there is one. The second one is relative."""
    if first.kind == second.kind == "max":
        return replace(first, by=max(first.by, second.by))
    if not (_is_plain(first) and _is_plain(second)):
        # Two steps in one direction cross a bound exactly if their total does.
        has_same_bounds = (first.at_least, first.at_most) == (second.at_least, second.at_most)
        total = first.by + second.by
        is_one_step = first.by * second.by > 0 and COUNTER_MIN <= total <= COUNTER_MAX
        may_pass_zero = first.delete_at_zero or second.delete_at_zero
        if _has_bound(first) and has_same_bounds and is_one_step and not may_pass_zero:
            return replace(first, by=total)
        return None
    if first.kind == "delete":
        return Op("put", second.key, _value_after(second, None), ttl=second.ttl)
    if first.value is not None:
        return replace(first, value=_value_after(second, first.value))
    if second.kind == "add":
        return replace(first, by=int(_value_after(second, b"%d" % first.by)))
    return replace(second, ttl=first.ttl)


def _applied(write: Op, old: Item | None, skips_value: bool) -> Item | None:
    if write.kind == "delete":
        return None
    value = b"" if skips_value else _value_after(write, old.value if old else None)
    if write.delete_at_zero and value == b"0":
        return None
    return Item(write.key, value, 0, old.ttl if old and _is_relative(write) else write.ttl)


def _value_after(write: Op, old: bytes | None) -> bytes:
    if write.value is not None:
        return write.value
    if old is not None and not (COUNTER.fullmatch(old) and COUNTER_MIN <= int(old) <= COUNTER_MAX):
        detail = f"cannot add to {write.key!r}, because its value is not a 64-bit decimal integer"
        raise InvalidRequest(detail, "not_a_number")
    if write.kind == "max":
        return b"%d" % (write.by if old is None else max(int(old), write.by))
    total = int(old or b"0") + write.by
    if _crosses_bound(write, total):
        detail = f"cannot add to {write.key!r}, because the sum would cross its bound"
        raise ConditionFailed(detail, "out_of_bounds")
    if not COUNTER_MIN <= total <= COUNTER_MAX:
        detail = f"cannot add to {write.key!r}, because the sum would not fit into 64 bits"
        raise InvalidRequest(detail, "overflow")
    return b"%d" % total


def _crosses_bound(add: Op, total: int) -> bool:
    """To a node, the lowest and the highest counter are no bounds."""
    if add.by > 0:
        return add.at_most is not None and add.at_most < min(total, COUNTER_MAX)
    return add.by < 0 and add.at_least is not None and add.at_least > max(total, COUNTER_MIN)
