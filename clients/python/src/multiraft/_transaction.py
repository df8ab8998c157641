"""Optimistic transactions: the commit compares every key that the function has read."""

from collections.abc import Awaitable, Callable
from typing import NoReturn, TypeVar

from ._keys import Keys
from ._runtime import backoff, now
from ._values import Data, Item, Json, checked_key, checked_ttl, checked_value, key_fields
from .errors import InvalidRequest, Unavailable

ITEMS_MAX = 1024
BYTES_MAX = 4 << 20

T = TypeVar("T")


class Run:
    """The reads and the buffered writes of one run of the function."""

    def __init__(self, keys: Keys, deadline: float) -> None:
        self._keys = keys
        self._deadline = deadline
        self._reads: dict[bytes, Item | None] = {}
        self._writes: dict[bytes, tuple[bytes | None, int | None]] = {}
        self._has_ended = False

    def _check_room(self, is_new_item: bool) -> None:
        if self._has_ended:
            raise InvalidRequest("a transaction cannot be used after its function has returned")
        if len(self._reads) + len(self._writes) + is_new_item > ITEMS_MAX:
            raise InvalidRequest(f"a transaction may have at most {ITEMS_MAX} reads and writes")

    async def get(self, key: Data) -> Item | None:
        key = checked_key(key)
        self._check_room(key not in self._reads and key not in self._writes)
        if key in self._writes:
            value = self._writes[key][0]
            return None if value is None else Item(key, value, 0)
        if key not in self._reads:
            item = await self._keys.get(key, self._deadline)
            # Concurrent reads of one key must all return the item that the commit compares.
            self._check_room(key not in self._reads)
            self._reads.setdefault(key, item)
        return self._reads[key]

    def write(self, key: bytes, value: bytes | None, ttl: int | None) -> None:
        self._check_room(key not in self._writes)
        self._writes[key] = value, ttl

    def operations(self) -> list[Json]:
        sizes = [len(value or b"") for value, _ in self._writes.values()]
        key_bytes = sum(map(len, [*self._reads, *self._writes]))
        if key_bytes + sum(sizes) - max(sizes, default=0) > BYTES_MAX:
            raise InvalidRequest("a transaction may have at most 4 MiB besides its largest value")
        return [
            {"delete" if value is None else "put": key_fields(key, value, ttl)}
            for key, (value, ttl) in self._writes.items()
        ]

    async def commit(self, operations: list[Json]) -> bool:
        """Returns False, and writes nothing, if a key has changed since it was read."""
        self._has_ended = True
        compare: list[Json] = [
            {**key_fields(key), "etag": str(item.etag)}
            if item
            else {**key_fields(key), "exists": False}
            for key, item in self._reads.items()
        ]
        if not compare and not operations:
            return True
        return bool((await self._keys.commit(compare, operations, self._deadline))["succeeded"])


class BaseTransaction:
    """The methods of a transaction that do not wait."""

    def __init__(self, run: Run) -> None:
        self._run = run

    def put(self, key: Data, value: Data, *, ttl: int | None = None) -> None:
        """Writes the key when the transaction commits."""
        seconds = None if ttl is None else checked_ttl(ttl)
        self._run.write(checked_key(key), checked_value(value), seconds)

    def delete(self, key: Data) -> None:
        """Deletes the key when the transaction commits."""
        self._run.write(checked_key(key), None, None)

    def scan(self, *arguments: object, **options: object) -> NoReturn:
        """Always raises InvalidRequest."""
        raise InvalidRequest(
            "a transaction cannot scan, because its commit could not detect new keys: scan before "
            "the transaction, and get the keys that matter inside it"
        )


async def transact(keys: Keys, function: Callable[[Run], Awaitable[T]]) -> T:
    deadline = now() + keys.caller.timeout
    conflicts = 0
    while True:
        started = now()
        run = Run(keys, deadline)
        try:
            result = await function(run)
            operations = run.operations()
        except Unavailable:
            raise
        except Exception:
            # The function may have failed because its reads never held at the same time.
            if await run.commit([]):
                raise
        else:
            if await run.commit(operations):
                return result
        duration = now() - started
        pause = backoff(conflicts, first=0.005, longest=0.5)
        conflicts += 1
        # If the deadline cut off the next commit, its outcome would be unknown.
        if now() + pause + min(2 * duration, 1) >= deadline:
            raise Unavailable(
                f"other clients changed the keys in all {conflicts} runs of the transaction: try "
                "again, raise the timeout, or use add for a counter",
                "conflict",
            )
        await keys.caller.runtime.sleep(pause)
