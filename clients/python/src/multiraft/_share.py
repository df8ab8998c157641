"""Divides numbered parts among the workers that use one prefix. clients/README.md has the rule."""

import os
from collections.abc import Callable
from typing import Generic, TypeVar

from ._keys import LINEARIZABLE, Keys
from ._span import checked_span
from ._system import chance, log, now
from ._transaction import AnyLock
from ._values import KEY_BYTES_MAX, Data, checked_bytes, checked_int, key_fields
from .errors import Error, LockTaken, OutcomeUnknown, Unavailable

PARTS_MAX = 1024
PREFIX_BYTES_MAX = KEY_BYTES_MAX - 40  # The key of a worker is that much longer.
ROUND_SECONDS = 1
CLOSE_CHECK_SECONDS = 0.25
LEAVE_SECONDS = 3

L = TypeVar("L", bound=AnyLock)


class Worker(Generic[L]):
    """One thread or task at a time runs next(). Any other one may call close()."""

    def __init__(
        self, keys: Keys, prefix: Data, parts: int, ttl: int,
        new_lock: Callable[[Keys, bytes, int, float], L],
    ) -> None:
        self._keys, self._caller, self._new_lock = keys, keys.caller, new_lock
        self._prefix = checked_bytes("the prefix of a share", prefix, 1, PREFIX_BYTES_MAX)
        self._parts = checked_int("parts", parts, 1, PARTS_MAX)
        self._ttl = checked_int("the ttl of a share (in seconds)", ttl, 3, 86_400)
        self._key = self._prefix + b"workers/" + os.urandom(16).hex().encode()
        self._held: dict[int, L] = {}  # The newest is the last.
        self._free: list[int] = []
        self._quota = 0
        self._round_at = self._announce_at = now()
        self._pid: int | None = None  # Of the process that may have written the key.
        self._has_joined = False
        self._is_closed = False

    async def next(self) -> tuple[int, L] | None:
        """Waits until it holds another part. Returns None once it is closed."""
        while not (self._is_closed or self._caller.is_closed):
            try:
                if now() >= self._round_at:
                    await self._look_around()
                if claimed := await self._claim():
                    return claimed
            except Error as error:
                if self._is_closed:
                    break
                # A failure of the first round is reported, so that no wrong endpoint is waited for.
                if not (self._has_joined and isinstance(error, (Unavailable, OutcomeUnknown))):
                    raise
                log.warning("the share %r is waiting for the cluster: %s", self._prefix, error)
                self._free, self._round_at = [], now() + ROUND_SECONDS
            await self._caller.sleep(min(self._round_at - now(), CLOSE_CHECK_SECONDS))
        return None

    async def _look_around(self) -> None:
        if (began_at := now()) >= self._announce_at:
            self._pid = os.getpid()
            self._caller.before_close.add(self.close)
            await self._keys.commit([], [{"put": key_fields(self._key, b"", self._ttl)}])
            self._announce_at = began_at + self._ttl / 5
        span = checked_span(self._prefix, None, None)
        pages = self._keys.pages(span, None, False, True, LINEARIZABLE)
        found = set[bytes]()
        while pages.has_more():
            found.update(item.key for item in await pages.next())
        workers = {key for key in found if key.startswith(self._prefix + b"workers/")} | {self._key}
        self._quota = quota_of(self._parts, len(workers), sum(key < self._key for key in workers))
        self._held = {part: lock for part, lock in self._held.items() if lock._lease.is_held()}
        await self._keep_at_most(self._quota)
        self._free = [part for part in range(self._parts) if self._lock_key(part) not in found]
        chance.shuffle(self._free)  # Workers that look at once should try different parts.
        self._has_joined, self._round_at = True, now() + ROUND_SECONDS

    async def _claim(self) -> tuple[int, L] | None:
        while self._free and len(self._held) < self._quota:
            part = self._free.pop()
            lock = self._new_lock(self._keys, self._lock_key(part), self._ttl, 0)
            try:
                await lock._lease.acquire()
            except LockTaken:
                continue
            if self._is_closed:
                await lock._lease.release()
                break
            self._held[part] = lock
            return part, lock
        return None

    def _lock_key(self, part: int) -> bytes:
        return self._prefix + b"parts/%d" % part

    async def _keep_at_most(self, count: int) -> None:
        """The application releases each lock, so that no other worker starts before it stops."""
        for part, lock in list(self._held.items())[count:]:
            self._held.pop(part, None)
            await lock._lease.surrender()

    async def close(self) -> None:
        self._is_closed = True
        self._caller.before_close.discard(self.close)
        pid, self._pid = self._pid, None
        if pid != os.getpid():  # After a fork, the parts stay with the parent.
            return
        await self._keep_at_most(0)
        try:
            await self._keys.commit([], [{"delete": key_fields(self._key)}], now() + LEAVE_SECONDS)
        except Error as error:
            log.warning("the worker %r may stay for up to %d s: %s", self._key, self._ttl, error)


def quota_of(parts: int, workers: int, rank: int) -> int:
    """The quotas of all workers add up to the number of parts, and differ by at most one."""
    return parts // workers + (rank < parts % workers)
