"""What one client knows about its keys in one keyspace, and whether an answer fits that.

Nobody else writes these keys, so each has exactly one right value, with two exceptions:

- A key with a time to live may be gone once that time has passed.
- A write with an unknown outcome may take effect once, at any later time. It stays in the model as
  a *ghost*. Keys lie on *shelves* with a common prefix, and after such a write its shelf is closed
  for good, so that the ghost cannot blur what is known about later writes.
"""

import bisect
import dataclasses
import math
import time
from collections.abc import Callable

from contents import Item

# Answers give the remaining time in whole seconds.
ROUNDING_S = 2


class Violation(Exception):
    """The cluster has broken a promise."""


def require(holds: object, complaint: str) -> None:
    if not holds:
        raise Violation(complaint)


@dataclasses.dataclass
class Version:
    """One write of a key. Create it before the request is sent."""

    value: bytes
    ttl: int = 0
    etag: int = 0  # 0: no answer has shown it yet.
    sent_at: float = dataclasses.field(default_factory=time.time)
    doomed: bool = False  # A deletion of its shelf is on its way.

    def may_be_gone(self) -> bool:
        # The server counts in whole milliseconds.
        return self.doomed or time.time() >= self.sent_at + (self.ttl or math.inf) - 0.002

    def __repr__(self) -> str:
        return f"<{self.value[:24]!r} etag={self.etag or '?'} ttl={self.ttl}>"


# What one atomic write does to its keys. None deletes a key.
Effects = dict[bytes, Version | None]
# Receives the key, its new version, and whether this change may not have happened.
Listener = Callable[[bytes, Version | None, bool], None]


def shelf_of(key: bytes) -> bytes:
    return key[:key.index(b"/", key.index(b"/") + 1) + 1]


def end_of(prefix: bytes) -> bytes:
    return prefix[:-1] + bytes([prefix[-1] + 1])


class Model:
    """Keys are REGION/SLOT.GENERATION/NAME. Each slot has one open shelf."""

    def __init__(self, space: str, region: bytes, slots: int) -> None:
        self.space = space
        self.region = region
        self.open = [b"%s%02d.0/" % (region, slot) for slot in range(slots)]
        self.closed: list[bytes] = []  # Shelves that still have to be emptied.
        self.versions: dict[bytes, Version] = {}
        self.ghosts: dict[bytes, list[Effects]] = {}
        self.highest_etags: dict[bytes, int] = {}
        self.keys: list[bytes] = []  # Those of `versions`, sorted.
        self.generation = 0
        self.listener: Listener | None = None

    def keys_between(self, start: bytes, end: bytes) -> list[bytes]:
        return self.keys[bisect.bisect_left(self.keys, start):bisect.bisect_left(self.keys, end)]

    def keys_with(self, prefix: bytes) -> list[bytes]:
        return self.keys_between(prefix, end_of(prefix))

    def is_open(self, key: bytes) -> bool:
        return shelf_of(key) in self.open

    # --- Writes ------------------------------------------------------------------------------

    def apply(self, effects: Effects, etag: int = 0) -> None:
        for key, version in effects.items():
            former = self.versions.get(key)
            if version and etag:
                self.learn_etag(key, version, etag)
            if version and former and former.may_be_gone() and self.listener:
                self.listener(key, None, True)
            if version:
                self.versions[key] = version
                if not former:
                    bisect.insort(self.keys, key)
            elif former:
                del self.versions[key]
                del self.keys[bisect.bisect_left(self.keys, key)]
            if self.listener and (version or former):
                self.listener(key, version, False)

    def learn_etag(self, key: bytes, version: Version, etag: int) -> None:
        highest = self.highest_etags.get(key, 0)
        require(etag > highest, f"{key!r} had the ETag {highest}, and a later write has {etag}")
        version.etag = self.highest_etags[key] = etag

    def doubt(self, shelf: bytes, ghosts: list[Effects]) -> None:
        """Each of `ghosts` may happen, at any time from now on."""
        for ghost in ghosts:
            for key in ghost:
                self.ghosts.setdefault(key, []).append(ghost)
        if shelf in self.open:
            slot = self.open.index(shelf)
            self.generation += 1
            self.open[slot] = b"%s%02d.%d/" % (self.region, slot, self.generation)
            self.closed.append(shelf)

    def doom(self, shelf: bytes) -> None:
        """Call it before a closed shelf is deleted. That request may become a ghost too."""
        versions = [self.versions[key] for key in self.keys_with(shelf)]
        for key, ghosts in self.ghosts.items():
            if key.startswith(shelf):
                versions += filter(None, (ghost[key] for ghost in ghosts))
        for version in versions:
            version.doomed = True

    def forget(self, shelf: bytes) -> None:
        """A closed shelf was deleted. Only the puts of ghosts can still appear on it."""
        self.apply(dict.fromkeys(self.keys_with(shelf)))
        self.closed.remove(shelf)
        for key in [key for key in self.highest_etags if key.startswith(shelf)]:
            del self.highest_etags[key]
        for key in [key for key in self.ghosts if key.startswith(shelf)]:
            if not any(ghost[key] for ghost in self.ghosts[key]):
                del self.ghosts[key]

    # --- Reads -------------------------------------------------------------------------------

    def may_be_absent(self, key: bytes) -> bool:
        possible = [self.versions.get(key), *(ghost[key] for ghost in self.ghosts.get(key, ()))]
        return any(version is None or version.may_be_gone() for version in possible)

    def observe(self, key: bytes, seen: Item | None, with_expiry: bool = True) -> None:
        """Checks what an answer has shown of a key, and learns from it.

        An item may lack its value, or its ETag (0).
        """
        version = self.versions.get(key)
        if seen is None:
            require(self.may_be_absent(key), f"{key!r} is missing, but has {version}")
            self.apply({key: None})
            return
        ghosts = [ghost for ghost in self.ghosts.get(key, ()) if ghost[key]]
        if ghosts and not seen.value:
            # Only values tell writes apart, and empty ones do not.
            if seen.value is None or any(fits(ghost[key], seen) for ghost in ghosts):
                return
        if not fits(version, seen):
            ghost = next((ghost for ghost in ghosts if fits(ghost[key], seen)), None)
            if ghost is None:
                raise Violation(f"{key!r} is shown as {seen}, but has {version}")
            self.materialize(ghost)
        version = self.versions[key]
        if seen.etag and not version.etag:
            self.learn_etag(key, version, seen.etag)
        if with_expiry:
            require(fits_expiry(version, seen), f"{key!r} is shown as {seen}, but has {version}")

    def materialize(self, ghost: Effects) -> None:
        """All of it has happened, and it cannot happen again."""
        for key in ghost:
            if key in self.ghosts:
                self.ghosts[key] = [other for other in self.ghosts[key] if other is not ghost]
        self.apply(ghost)

    def observe_all(self, start: bytes, end: bytes, seen: dict[bytes, Item]) -> None:
        """`seen` claims to be everything in [start, end)."""
        expected = self.keys_between(start, end)
        missing = [key for key in expected if key not in seen]
        lost = [key for key in missing if not self.may_be_absent(key)]
        require(not lost, f"the list lacks {len(lost)} of {len(expected)} keys: {lost[:3]}")
        for key in missing:
            self.observe(key, None)
        for key, item in seen.items():
            require(start <= key < end, f"{key!r} is outside of [{start!r}, {end!r})")
            self.observe(key, item)

    def observe_count(self, start: bytes, end: bytes, count: int) -> None:
        keys = set(self.keys_between(start, end))
        least = sum(not self.may_be_absent(key) for key in keys)
        most = len(keys | {key for key in self.ghosts if start <= key < end})
        require(least <= count <= most, f"the count is {count} instead of {least} to {most}")

    def observe_region(self, seen: dict[bytes, Item]) -> None:
        """`seen` is the whole keyspace."""
        ours = {key: item for key, item in seen.items() if key.startswith(self.region)}
        self.observe_all(self.region, end_of(self.region), ours)


def fits(version: Version | None, seen: Item) -> bool:
    if version is None or seen.value not in (None, version.value):
        return False
    return not seen.etag or version.etag in (0, seen.etag)


def fits_expiry(version: Version, seen: Item) -> bool:
    if seen.expires_at is None or not version.ttl:
        return seen.expires_at is None and not version.ttl
    written_at = seen.expires_at - version.ttl
    return version.sent_at - ROUNDING_S <= written_at <= time.time() + ROUNDING_S
