"""The comparisons, operations and results of txn() and batch()."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any, Literal, TypeVar

from ._span import checked_span
from ._values import (
    KEY_BYTES_MAX,
    Data,
    Json,
    checked_bytes,
    checked_int,
    checked_key,
    checked_ttl,
    checked_value,
    key_fields,
)
from .errors import InvalidRequest

ITEMS_MAX = 1024
BYTES_MAX = 4 << 20
LOG_PREFIX_BYTES_MAX = KEY_BYTES_MAX - 20  # A node adds 20 digits to make the key.
COUNTER_MIN, COUNTER_MAX = -(2**63), 2**63 - 1

T = TypeVar("T")


@dataclass(frozen=True, slots=True)
class Compare:
    """A condition of txn(). Make one with a static method, such as Compare.absent(key)."""

    _fields: Json

    @staticmethod
    def exists(key: Data) -> Compare:
        return Compare({**key_fields(checked_key(key)), "exists": True})

    @staticmethod
    def absent(key: Data) -> Compare:
        return Compare({**key_fields(checked_key(key)), "exists": False})

    @staticmethod
    def value(key: Data, value: Data) -> Compare:
        return Compare(key_fields(checked_key(key), checked_value(value)))

    @staticmethod
    def etag(key: Data, etag: int) -> Compare:
        return Compare({**key_fields(checked_key(key)), "etag": str(checked_int("etag", etag, 1))})

    @staticmethod
    def count(
        count: int,
        *,
        prefix: Data | None = None,
        start: Data | None = None,
        end: Data | None = None,
    ) -> Compare:
        """True if a scan with these arguments would find exactly `count` keys."""
        if prefix is None and start is None and end is None:
            raise InvalidRequest('a count needs a prefix, start or end; prefix="" counts all keys')
        span = checked_span(prefix, start, end)
        return Compare({**span.fields(), "count": checked_int("count", count, 0, ITEMS_MAX)})


@dataclass(frozen=True, slots=True)
class Op:
    """An operation of txn() or batch(). Make one with a static method, such as Op.get(key).

    Its arguments and its result are those of the client's method with the same name.
    """

    kind: Literal["get", "put", "delete", "add", "max", "append"]
    key: bytes  # For append, this is the prefix.
    value: bytes | None = None
    by: int = 0  # For max, this is `to`.
    ttl: int | None = None
    keep_ttl: bool = False
    sum: bool = True
    at_least: int | None = None
    at_most: int | None = None
    delete_at_zero: bool = False

    @staticmethod
    def get(key: Data) -> Op:
        return Op("get", checked_key(key))

    @staticmethod
    def put(key: Data, value: Data, *, ttl: int | None = None, keep_ttl: bool = False) -> Op:
        seconds = None if ttl is None else checked_ttl(ttl)
        return Op("put", checked_key(key), checked_value(value), ttl=seconds, keep_ttl=keep_ttl)

    @staticmethod
    def delete(key: Data) -> Op:
        return Op("delete", checked_key(key))

    @staticmethod
    def add(
        key: Data,
        by: int = 1,
        *,
        ttl: int | None = None,
        sum: bool = True,
        at_least: int | None = None,
        at_most: int | None = None,
        delete_at_zero: bool = False,
    ) -> Op:
        """With `sum=False`, its result is None, and it does not wait for other such adds."""
        by = _checked_counter("the number to add", by)
        seconds = None if ttl is None else checked_ttl(ttl)
        low = None if at_least is None else _checked_counter("at_least", at_least)
        high = None if at_most is None else _checked_counter("at_most", at_most)
        if low is not None and high is not None and low > high:
            raise InvalidRequest("at_least must not be above at_most")
        if delete_at_zero and seconds:
            raise InvalidRequest("delete_at_zero and ttl exclude each other")
        return Op(
            "add", checked_key(key), by=by, ttl=seconds, sum=sum, at_least=low, at_most=high,
            delete_at_zero=bool(delete_at_zero),
        )

    @staticmethod
    def max(key: Data, to: int) -> Op:
        return Op("max", checked_key(key), by=_checked_counter("the number of max", to))

    @staticmethod
    def append(prefix: Data, value: Data, *, ttl: int | None = None) -> Op:
        """All appends of one transaction must have the same prefix."""
        checked = checked_bytes("the prefix of a log", prefix, 1, LOG_PREFIX_BYTES_MAX)
        seconds = None if ttl is None else checked_ttl(ttl)
        return Op("append", checked, checked_value(value), ttl=seconds)


def _checked_counter(name: str, number: int) -> int:
    return checked_int(name, number, COUNTER_MIN, COUNTER_MAX)


@dataclass(frozen=True, slots=True)
class TxnResult:
    """Whether all comparisons were true, and the result of each operation that ran."""

    succeeded: bool
    results: list[Any]

    def __bool__(self) -> bool:
        return self.succeeded


def checked_list(name: str, elements: Iterable[T], kind: type = object) -> list[T]:
    # A string is iterable too, and each of its characters would pass for a key.
    is_string = isinstance(elements, (str, bytes, bytearray, memoryview))
    if is_string or not isinstance(elements, Iterable):
        raise InvalidRequest(f"{name} must be a list, not {type(elements).__name__}")
    listed = list(elements)
    if not all(isinstance(each, kind) for each in listed):
        raise InvalidRequest(f"each element of {name} must be a multiraft.{kind.__name__}")
    return listed


def too_many_items() -> InvalidRequest:
    return InvalidRequest(
        f"a transaction, a batch or a get_many may have at most {ITEMS_MAX} reads and writes, "
        "including each scan and each key that it finds: use fewer keys, or give the scan a limit",
        "too_large",
    )


def transaction_body(
    compare: Iterable[Compare], then: Iterable[Op], otherwise: Iterable[Op]
) -> Json:
    operations = checked_list("the operations", then, Op)
    body = {
        "compare": [each._fields for each in checked_list("compare", compare, Compare)],
        "then": [_operation(each) for each in operations],
        "else": [_operation(each) for each in checked_list("otherwise", otherwise, Op)],
    }
    if sum(map(len, body.values())) > ITEMS_MAX:
        raise too_many_items()
    return body


def has_writes(body: Json) -> bool:
    return any("get" not in each for branch in ("then", "else") for each in body.get(branch, ()))


def _operation(op: Op) -> Json:
    fields = key_fields(op.key, op.value, op.ttl)
    if op.kind == "append":
        fields["prefix_base64"] = fields.pop("key_base64")
    if op.kind == "add":
        fields["by"] = str(op.by)
    if op.kind == "max":
        fields["to"] = str(op.by)
    if op.at_least is not None:
        fields["at_least"] = str(op.at_least)
    if op.at_most is not None:
        fields["at_most"] = str(op.at_most)
    if op.delete_at_zero:
        fields["delete_at_zero"] = True
    if not op.sum:
        fields["sum"] = False
    if op.keep_ttl:
        fields["keep_ttl"] = True
    return {op.kind: fields}
