"""`lock.lost`: events that become set by the clock, whether or not anything else runs."""

import asyncio
import contextlib
import math
import os
import threading
from collections.abc import Callable
from typing import Literal

from ._system import now

# A waiter looks at the clock at least this often, because timers stop during a suspension.
CHECK_SECONDS = 1.0


class Expiry:
    """The time at which a lock is lost. It uses no mutex, so that it is safe after a fork."""

    def __init__(self) -> None:
        self._at = math.inf
        self._has_passed = False
        self._is_void: Callable[[], bool] | None = None

    def start(self, at: float, is_void: Callable[[], bool]) -> None:
        self._at, self._is_void = at, is_void

    def extend(self, at: float) -> bool:
        """Returns False if it is too late, because a lost lock is never revived."""
        if not self.has_passed():
            self._at = at
        return not self._has_passed

    def stop(self) -> None:
        """A lock that is released in time does not become lost afterwards."""
        self.extend(math.inf)
        self._is_void = None

    def has_passed(self) -> bool:
        is_void = self._is_void
        if now() >= self._at or is_void and is_void():
            self._has_passed = True
        return self._has_passed

    def seconds_to_next_check(self) -> float:
        return min(max(self._at - now(), 0), CHECK_SECONDS)


class LostEvent(threading.Event):
    def __init__(self) -> None:
        super().__init__()
        self.expiry = Expiry()
        self._pid = os.getpid()

    def is_set(self) -> bool:
        return super().is_set() or self.expiry.has_passed()

    def wait(self, timeout: float | None = None) -> bool:
        end = math.inf if timeout is None else now() + timeout
        if self._pid != os.getpid() and not self.is_set():
            super().__init__()  # A thread of the parent may have held the event's mutex.
            self._pid = os.getpid()
        while not self.is_set() and (left := end - now()) > 0:
            if super().wait(min(left, self.expiry.seconds_to_next_check())):
                return True
        return self.is_set()


class AsyncLostEvent(asyncio.Event):
    def __init__(self) -> None:
        super().__init__()
        self.expiry = Expiry()

    def is_set(self) -> bool:
        return super().is_set() or self.expiry.has_passed()

    async def wait(self) -> Literal[True]:
        while not self.is_set():
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(self.expiry.seconds_to_next_check()):
                    return await super().wait()
        return True
