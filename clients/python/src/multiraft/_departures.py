"""The nodes that the client has left, and why. The other addresses of a node share its fate."""

import math
from dataclasses import dataclass

from . import _policy as policy
from ._addresses import NEVER, Address
from ._system import log


@dataclass(eq=False, slots=True)
class Departure:
    has_stalled: bool = False
    pause: float = 0
    until: float = NEVER
    returned_at: float = math.inf

    def used(self, time: float) -> float:
        return max(time - self.returned_at, 0)


class Departures:
    """Threads use it without a lock. A race loses at most one departure."""

    def __init__(self) -> None:
        self.latest: Departure | None = None
        self._by_node: dict[str, Departure] = {}

    def add(self, address: Address, time: float, is_silent: bool, waited: float) -> None:
        last = self._by_node.get(address.node_key) or Departure()
        has_stalled, pause = policy.on_leaving(
            is_silent=is_silent, waited=waited, last_pause=last.pause, is_avoided=time < last.until,
            used=last.used(time),
        )
        why = "stalled" if has_stalled else "failed"
        log.debug("the node at %s has %s, and is avoided for %d s", address, why, pause)
        self.latest = self._by_node[address.node_key] = Departure(has_stalled, pause, time + pause)

    def keep_only(self, addresses: list[Address]) -> None:
        known = {address.node_key for address in addresses}
        self._by_node = {key: each for key, each in self._by_node.copy().items() if key in known}

    def note_return(self, address: Address, time: float) -> None:
        if departure := self._by_node.get(address.node_key):
            departure.returned_at = min(departure.returned_at, time)

    def is_avoided(self, address: Address, time: float) -> bool:
        departure = self._by_node.get(address.node_key)
        return departure is not None and time < departure.until

    def has_stalled(self, address: Address, time: float) -> bool:
        """True if the node was left for a stall, and has not passed its trial since."""
        last = self._by_node.get(address.node_key) if self._by_node else None
        return last is not None and last.has_stalled and last.used(time) < policy.TRIAL_SECONDS
