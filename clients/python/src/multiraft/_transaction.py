"""Optimistic transactions: the commit compares every key that the function has read."""

from collections.abc import Awaitable, Callable
from typing import NoReturn, TypeVar

from ._keys import Keys
from ._system import backoff, now
from ._values import Data, Item, Json, checked_key, checked_ttl, checked_value, key_fields
from .errors import Error, InvalidRequest, Unavailable

ITEMS_MAX = 1024
BYTES_MAX = 4 << 20
COMMIT_SECONDS_MIN = 0.25

T = TypeVar("T")


class Run:
    """The reads and the buffered writes of one run of the function."""

    def __init__(self, keys: Keys, deadline: float) -> None:
        self._keys = keys
        self._deadline = deadline
        self._reads: dict[bytes, Item | None] = {}
        self._writes: dict[bytes, tuple[bytes | None, int | None]] = {}
        self._has_ended = False
        self.interruption: Exception | None = None  # What a signal handler has raised in get().

    def _check_room(self, is_new_item: bool) -> None:
        if self._has_ended:
            raise InvalidRequest("a transaction cannot be used after its function has returned")
        if len(self._reads) + len(self._writes) + is_new_item > ITEMS_MAX:
            raise InvalidRequest(f"a transaction may have at most {ITEMS_MAX} reads and writes")

    async def get(self, key: Data) -> Item | None:
        key = checked_key(key)
        self._check_room(key not in self._reads and key not in self._writes)
        if key in self._writes:
            value, ttl = self._writes[key]
            return None if value is None else Item(key, value, 0, ttl)
        if key not in self._reads:
            try:
                item = await self._keys.get(key, self._deadline)
            except Exception as error:
                self.interruption = None if isinstance(error, Error) else error
                raise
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
            "a transaction cannot scan, because its commit could not detect new keys: get a key "
            "that every insert into that span also writes, and scan with the client after that"
        )


async def transact(keys: Keys, function: Callable[[Run], Awaitable[T]]) -> T:
    timeout = keys.caller.timeout
    deadline = now() + timeout
    conflicts = 0
    # If the deadline cut off a commit, its outcome would be unknown. So after a conflict, a commit
    # starts only if this much time is left.
    reserve = 0.0
    while True:
        began_at, pinned = now(), keys.pinned()
        run = Run(pinned, deadline)
        failure = None
        try:
            try:
                result = await function(run)
                operations = run.operations()
            except Exception as error:
                if isinstance(error, Unavailable) or run.interruption is not None:
                    raise
                # The function may have failed because its reads never held at the same time.
                failure, operations = error, []
            commit_at = now()
            if conflicts and operations and commit_at + reserve >= deadline:
                break
            has_committed = await run.commit(operations)
        except Unavailable:
            if pinned.is_outdated():
                continue
            # A run that began late may have too little time even on a healthy cluster.
            if conflicts and deadline - began_at < 2 * reserve and now() + reserve >= deadline:
                break
            raise
        if has_committed:
            if failure is not None:
                raise failure
            return result
        reserve = min(max(reserve, 4 * (now() - commit_at), COMMIT_SECONDS_MIN), timeout / 2)
        pause = backoff(conflicts, first=0.005, longest=0.5)
        conflicts += 1
        if now() + pause + reserve >= deadline:
            break
        await keys.caller.sleep(pause)
    raise Unavailable(
        f"other clients changed the keys in all {conflicts} runs of the transaction: try again, "
        "raise the timeout, or use add for a counter",
        "conflict",
    )
