"""Optimistic transactions: the commit compares every key and span that the function has read."""

import math
from collections import deque
from collections.abc import AsyncGenerator, Awaitable, Generator, Iterable
from dataclasses import replace
from typing import NoReturn, Protocol, TypeVar

from ._contention import Wait
from ._footprint import Footprint, Use, span_of
from ._keys import LINEARIZABLE, LOCAL, Keys
from ._lock import Lease
from ._operations import BYTES_MAX, ITEMS_MAX, Compare, Op, checked_list, too_many_items
from ._own_writes import (
    Writes,
    appended,
    changes_counter,
    deletes_at_zero,
    item_after,
    may_delete,
    needs_stored,
)
from ._read_set import ReadSet, Scanned
from ._refresh import Refreshed
from ._span import Span
from ._system import now
from ._values import Data, Item, checked_int, checked_key
from .errors import Error, InvalidRequest, LockLost

T = TypeVar("T")


class Run:
    """The reads and the buffered writes of one run of the function."""

    def __init__(self, keys: Keys, deadline: float, refreshed: Refreshed, is_local: bool) -> None:
        self.keys = keys
        self.deadline = deadline
        self.refreshed = refreshed
        self.is_local = is_local
        self.consistency = LOCAL if is_local else LINEARIZABLE
        self.has_used_refreshed = False
        self.hook_seconds = 0.0
        self.reads = ReadSet()
        self.writes: dict[bytes, Writes] = {}
        self.interruption: Exception | None = None  # What a signal handler has raised in a read.
        self._appends: list[Op] = []
        self._write_count = 0
        self._begun_with_add: set[bytes] = set()
        self._leases: list[Lease] = []
        self._requests = 0
        self._waits: list[tuple[float, list[bytes] | Scanned]] = []
        self._has_ended = False
        self._refusal: Error | None = None

    def _refuse(self, error: Error) -> NoReturn:
        """Ends the transaction, even if its function catches the error."""
        self._refusal = self._refusal or error
        raise error

    def check_room(self, new_items: int = 0) -> None:
        if self._has_ended:
            raise InvalidRequest("a transaction cannot be used after its function has returned")
        if len(self.reads.etags) + self._write_count + new_items > ITEMS_MAX:
            self._refuse(too_many_items())

    async def fetch(self, read: Awaitable[T], subject: list[bytes] | Scanned) -> T:
        self._requests += 1
        began_at = now()
        try:
            result = await read
        except Exception as error:
            self.interruption = None if isinstance(error, Error) else error
            raise
        self._waits.append((now() - began_at, subject))
        self.check_room()
        return result

    def _unread(self, keys: list[bytes]) -> list[bytes]:
        """Takes what the refresh knows, and returns the keys that have to be fetched."""
        unread = [
            key
            for key in dict.fromkeys(keys)
            if key not in self.reads.items and needs_stored(self.writes.get(key, ()))
        ]
        self.check_room(sum(key not in self.reads.etags for key in unread))
        for key in filter(self.refreshed.knows, unread):
            self.has_used_refreshed = True
            self.reads.note(key, self.refreshed.item(key))
        return [key for key in unread if key not in self.reads.items]

    async def get(self, key: Data) -> Item | None:
        key = checked_key(key)
        writes = self.writes.get(key, ())
        if self._unread([key]):
            read = self.keys.get(key, self.deadline, self.consistency)
            self.reads.note(key, await self.fetch(read, [key]))
        return item_after(writes, self.reads.items.get(key))

    async def get_many(self, keys: Iterable[Data]) -> list[Item | None]:
        wanted = [checked_key(key) for key in checked_list("keys", keys)]
        writes = [self.writes.get(key, ()) for key in wanted]
        if unread := self._unread(wanted):
            items = await self.fetch(self.keys.get_many(unread, self.deadline), unread)
            for key, item in zip(unread, items):
                self.reads.note(key, item)
        return [item_after(own, self.reads.items.get(key)) for key, own in zip(wanted, writes)]

    def write(self, write: Op) -> None:
        self.check_room()
        earlier = self.writes.get(write.key, ())
        writes = appended(earlier, write)
        self.check_room(len(writes) - len(earlier))
        if write.kind == "add" and not earlier:
            self._begun_with_add.add(write.key)
        self.writes[write.key] = writes
        self._write_count += len(writes) - len(earlier)

    def append(self, entry: Op) -> None:
        self.check_room(1)
        if self._appends and self._appends[0].key != entry.key:
            raise InvalidRequest("a transaction can append to only one prefix")
        self._appends.append(entry)
        self._write_count += 1

    def require(self, lock: object) -> None:
        self.check_room()
        lease = getattr(lock, "_lease", None)
        if not isinstance(lease, Lease):
            detail = f"require needs the lock object that lock() returns, not {type(lock).__name__}"
            self._refuse(InvalidRequest(detail))
        if not lease.belongs_to(self.keys):
            self._refuse(InvalidRequest("require needs a lock of the same client and keyspace"))
        if not lease.is_held():
            self._refuse(_lock_lost(lease))
        if lease not in self._leases:
            self._leases.append(lease)

    def check_result(self, result: object) -> None:
        """A function that has used the transaction may return a generator like any other value."""
        is_used = self._requests or self.has_used_refreshed or self._write_count
        if isinstance(result, Generator | AsyncGenerator) and not is_used:
            raise InvalidRequest(
                "transact does not run a generator, so nothing was read or written: "
                "use a function without yield, and return a list"
            )

    def operations(self) -> list[Op]:
        operations = [write for writes in self.writes.values() for write in writes] + self._appends
        sizes = [len(write.value or b"") for write in operations]
        key_bytes = sum(map(len, [*self.reads.etags, *(write.key for write in operations)]))
        if key_bytes + sum(sizes) - max(sizes, default=0) > BYTES_MAX:
            detail = "a transaction may have at most 4 MiB besides its largest value"
            raise InvalidRequest(detail, "too_large")
        return operations

    async def commit(self, operations: list[Op]) -> bool:
        """Returns False, and writes nothing, if something has changed since it was read."""
        self._has_ended = True
        if self._refusal:
            raise self._refusal
        for lease in self._leases:
            if not lease.is_held():
                raise _lock_lost(lease)
        if not (operations or self._leases) and self._has_read_one_state():
            return True
        if (compare := self.reads.comparisons()) is None:
            return False
        # A renewal changes the etag of a lock, but not its value.
        compare += [Compare.value(lease.key, lease.value) for lease in self._leases]
        operations = [each for write in operations for each in self._to_send(write)]
        keys = self.keys.with_hook(self._timed_hook) if self.keys.hook else self.keys
        if await keys.txn("transact", compare, operations, (), self.deadline):
            return True
        holders = await self.keys.get_many([each.key for each in self._leases], self.deadline)
        for lease, holder in zip(self._leases, holders):
            if holder is None or holder.value != lease.value:
                raise _lock_lost(lease)
        return False

    def _to_send(self, write: Op) -> list[Op]:
        if write.kind == "append":
            return [write]
        # An add to a key that was not read needs no sum. Only the sharded keyspace gains by that.
        if write.kind == "add" and write.key not in self.reads.etags and self.keys.group is None:
            return [replace(write, sum=False)]
        # A node lets keep_ttl without ttl create only a key that is compared or written before.
        is_first = write is self.writes[write.key][0]
        if not (write.keep_ttl and is_first) or write.ttl or write.key in self.reads.etags:
            return [write]
        if any(scan.span.start <= write.key < scan.span.end for scan in self.reads.scans):
            return [replace(write, keep_ttl=False)]  # The count proves that the key is missing.
        return [Op.add(write.key, 0), write] if write.key in self._begun_with_add else [write]

    def _has_read_one_state(self) -> bool:
        if self.is_local:
            return False  # Even a single read may be stale.
        if self.has_used_refreshed:
            return self.refreshed.is_consistent and not self._requests
        # A page of a scan does not count, because it may have skipped empty ranges earlier.
        return self._requests == 1 and not self.reads.scans

    async def _timed_hook(self, text: str) -> None:
        assert self.keys.hook
        began_at = now()
        await self.keys.hook(text)
        self.hook_seconds = now() - began_at

    def footprint(self, operations: list[Op]) -> Footprint:
        """It lacks the required locks, because reserving one would delay its renewal.

        It also lacks the appends, which have no key yet.
        """
        used = self.reads.footprint()
        for op in operations:
            if op.kind != "append":
                used.note(op.key, Use.ADD if changes_counter(op) else Use.WRITE)
        return used

    def waits(self) -> list[Wait]:
        return [
            (seconds, [read.span] if isinstance(read, Scanned) else list(map(span_of, read)))
            for seconds, read in self._waits
        ]


def _lock_lost(lease: Lease) -> LockLost:
    detail = f"the lock {lease.key!r} is not held, so nothing was written: acquire it again"
    if not lease.token:
        detail = (
            f"the lock {lease.key!r} was never acquired, so nothing was written: "
            "use it in a with statement, or call its acquire()"
        )
    return LockLost(detail, "lock_lost")


class Scan:
    """Merges the stored keys with earlier writes of the run, and notes how far it has come."""

    def __init__(
        self, run: Run, span: Span, limit: int | None, reverse: bool, keys_only: bool
    ) -> None:
        run.check_room()
        self._run, self._span, self._reverse, self._keys_only = run, span, reverse, keys_only
        self._left = math.inf if limit is None else checked_int("limit", limit, 0)
        written = sorted(filter(span.has, run.writes), reverse=reverse)
        self._own = deque(run.writes[key] for key in written)
        self._has_values = not keys_only or any(map(deletes_at_zero, self._own))
        known, rest = run.refreshed.scan(span, reverse, not self._has_values)
        run.has_used_refreshed |= rest != span
        self._stored = deque(known)
        # Each deletion may hide a stored key. With this limit, the pages therefore run out only at
        # the end of the span, or after the limit of the scan or of the transaction is reached.
        wanted = min(self._left + sum(map(may_delete, self._own)), ITEMS_MAX + 1)
        missing = max(int(wanted) - len(known), 0)
        self._pages = run.keys.pages(rest, missing, reverse, not self._has_values, run.consistency)
        self._passed = Scanned(has_values=self._has_values)
        run.reads.scans.append(self._passed)

    async def next(self) -> Item | None:
        run, span = self._run, self._span
        while self._left:
            run.check_room()
            while not self._stored and self._pages.has_more():
                self._stored.extend(await run.fetch(self._pages.next(run.deadline), self._passed))
            stored = self._stored[0] if self._stored else None
            write = self._own[0][0] if self._own else None
            heads = [each.key for each in (stored, write) if each]
            if not heads:
                self._passed.span = span
                break
            key = max(heads) if self._reverse else min(heads)
            stored = self._stored.popleft() if stored and stored.key == key else None
            writes = self._own.popleft() if write and write.key == key else ()
            if stored:
                run.check_room(key not in run.reads.etags)
                run.reads.note(key, stored, has_value=self._has_values)
                self._passed.count += 1
            passed = (key, span.end) if self._reverse else (span.start, key + b"\0")
            self._passed.span = Span(*passed)
            if item := item_after(writes, stored, self._keys_only):
                self._left -= 1
                return item
        return None


class AnyLock(Protocol):
    _lease: Lease


class BaseTransaction:
    """The methods of a transaction that do not wait."""

    def __init__(self, run: Run) -> None:
        self._run = run

    def put(
        self, key: Data, value: Data, *, ttl: int | None = None, keep_ttl: bool = False
    ) -> None:
        """Writes the key when the transaction commits."""
        self._run.write(Op.put(key, value, ttl=ttl, keep_ttl=keep_ttl))

    def delete(self, key: Data) -> None:
        """Deletes the key when the transaction commits."""
        self._run.write(Op.delete(key))

    def add(
        self,
        key: Data,
        by: int = 1,
        *,
        ttl: int | None = None,
        at_least: int | None = None,
        at_most: int | None = None,
        delete_at_zero: bool = False,
    ) -> None:
        """Adds to a counter at the commit. This causes no conflict unless you also read the key.

        If the sum would cross a bound, transact() raises ConditionFailed, and writes nothing.
        """
        add = Op.add(
            key, by, ttl=ttl, at_least=at_least, at_most=at_most, delete_at_zero=delete_at_zero
        )
        self._run.write(add)

    def max(self, key: Data, to: int) -> None:
        """Raises a counter to `to` at the commit. Like add(), this causes no conflict."""
        self._run.write(Op.max(key, to))

    def append(self, prefix: Data, value: Data, *, ttl: int | None = None) -> None:
        """Appends to a log at the commit, which causes no conflict.

        The transaction's own reads do not see the entry. It can append to only one prefix.
        """
        self._run.append(Op.append(prefix, value, ttl=ttl))

    def require(self, lock: AnyLock) -> None:
        """Commits only while the lock is held. Otherwise transact() raises LockLost."""
        self._run.require(lock)
