"""Limits how many calls, or how many of their bytes, are in progress."""

import threading
from collections import OrderedDict

from ._runtime import Runtime, Signal


class Gate:
    """Admits holders in the order of their arrival."""

    def __init__(self, runtime: Runtime, capacity: int) -> None:
        self._runtime = runtime
        self._room = capacity
        self._lock = threading.RLock()
        self._holders: dict[object, int] = {}
        self._waiting: OrderedDict[object, tuple[int, Signal]] = OrderedDict()

    def try_enter(self, holder: object, weight: int) -> bool:
        """Returns False if the holder would have to wait."""
        with self._lock:
            if holder in self._holders:
                return True
            if weight <= self._room and not self._waiting:
                self._holders[holder] = weight
                self._room -= weight
                return True
            return False

    def enter(self, holder: object, weight: int) -> bool:
        """Returns False if the holder is queued. It may ask again, and must leave() in the end."""
        with self._lock:
            if self.try_enter(holder, weight):
                return True
            if holder not in self._waiting:
                self._waiting[holder] = weight, self._runtime.signal()
            return False

    async def wait(self, holder: object, until: float) -> None:
        if place := self._waiting.get(holder):
            await place[1].wait(until)

    def leave(self, holder: object) -> None:
        with self._lock:
            self._room += self._holders.pop(holder, 0)
            self._waiting.pop(holder, None)
            while self._waiting:
                first, (weight, signal) = next(iter(self._waiting.items()))
                if weight > self._room:
                    break
                del self._waiting[first]
                self._holders[first] = weight
                self._room -= weight
                signal.set()
