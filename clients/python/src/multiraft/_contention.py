"""What a transaction does between a conflict and its next run. clients/README.md has the rule."""

from ._footprint import Cover, Footprint, Selector
from ._keys import Keys
from ._refresh import Refreshed, Reservation, refresh
from ._span import Span
from ._system import now
from ._values import Json

RESERVE_FROM_CONFLICT = 2
RESERVE_ALL_FROM_CONFLICT = 16
RESERVE_PART_FROM_STREAK = 3
RESERVATION_MARGIN_MS = 50
RESERVATION_MS_MAX = 2000

# How long a run has waited for one request, and what that request has read.
Wait = tuple[float, list[Span]]


class Contention:
    """The conflicts of one call of transact() with one cluster."""

    def __init__(self, keys: Keys, began_at: float) -> None:
        self.keys = keys
        self.refreshed = Refreshed()  # For the next run.
        self.reservation: Reservation | None = None  # It may be held, so it has to be ended.
        self._began_at = began_at
        self._conflicts = 0
        self._reserved_conflicts = 0
        self._streak = 0  # So many of the latest runs have had stable keys.
        self._previous = Footprint()
        self._history = Footprint()

    async def after_conflict(
        self, used: Footprint, has_writes: bool, seconds: float, waits: list[Wait], deadline: float
    ) -> bool:
        """Prepares the next run, and returns whether it can start without a pause."""
        if self.keys.group is not None:
            return False  # Only the sharded keyspace has refreshes.
        self._conflicts += 1
        self._reserved_conflicts += self.refreshed.is_reserved
        self.refreshed = Refreshed()
        await self.release()
        should_reserve = self._conflicts >= RESERVE_FROM_CONFLICT
        selectors = self._select(used, has_writes, should_reserve)
        if not selectors:
            return False
        reserve: Json | None = None
        if should_reserve:
            self.reservation = Reservation.of(selectors)
            reserve = {
                "id": self.reservation.id,
                "ms": self._reservation_ms(selectors, seconds, waits),
                "age_ms": int((now() - self._began_at) * 1000),
            }
        refreshed = await refresh(self.keys, selectors, deadline, not has_writes, reserve)
        if refreshed is None:
            await self.release()
            return False
        if not refreshed.is_reserved:
            self.reservation = None
        is_ready = refreshed.is_reserved or self._conflicts < RESERVE_FROM_CONFLICT
        # A consistent result ends a run without writes, however much it has aged in the pause.
        if is_ready or refreshed.is_consistent and not has_writes:
            self.refreshed = refreshed
        return is_ready

    def _select(self, used: Footprint, has_writes: bool, should_reserve: bool) -> list[Selector]:
        previous, self._previous = self._previous, used
        history = self._history.joined(used)
        self._history = history = history if history.fits_a_refresh() else used
        if not should_reserve:
            return used.reads().selectors()
        if not has_writes:
            return history.reads().selectors()
        if self._conflicts >= RESERVE_ALL_FROM_CONFLICT:
            return history.selectors()
        stable = used.shared_with(previous)
        selectors = stable.selectors(history)
        self._streak = self._streak + 1 if selectors else 0
        # A function that picks its keys at random repeats some by chance, which is no pattern.
        is_same = len(stable.reads().selectors()) == len(used.reads().selectors())
        return selectors if is_same or self._streak >= RESERVE_PART_FROM_STREAK else []

    def _reservation_ms(self, selectors: list[Selector], seconds: float, waits: list[Wait]) -> int:
        supplied = Cover(each.span for each in selectors)
        saved = sum(wait for wait, spans in waits if all(map(supplied.contains, spans)))
        needed = int(2000 * max(seconds - saved, 0)) + RESERVATION_MARGIN_MS
        return min(needed << min(self._reserved_conflicts, 8), RESERVATION_MS_MAX)

    def after_write(self, named: Footprint) -> None:
        """A commit has ended the reservation in the ranges that it has reached."""
        cover = named.cover()
        if self.reservation and all(cover.contains(s.span) for s in self.reservation.selectors):
            self.reservation = None

    async def release(self) -> None:
        reservation, self.reservation = self.reservation, None
        if reservation:
            await reservation.release(self.keys)
