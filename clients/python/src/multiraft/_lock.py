"""Locks, with the same key, value and renewal times as `multiraftctl lock`."""

import json
import math
import os
import socket
import threading
from typing import Protocol

from ._expiry import Expiry
from ._keys import Keys
from ._runtime import Stop
from ._system import backoff, log, now
from ._values import Data, Json, checked_int, checked_key, checked_wait, encode, key_fields
from ._watch import Watcher
from .errors import Compacted, Error, InvalidRequest, LockTaken, OutcomeUnknown, Unavailable

# A claim that arrives after its client has given up blocks the lock for at most this long.
CLAIM_TTL_MAX = 15
HOLDER_POLL_SECONDS = 1
WAITER_POLL_SECONDS = 5


class Flag(Protocol):
    """The part that the two kinds of `lock.lost` have in common."""

    expiry: Expiry

    def set(self) -> None: ...

    def is_set(self) -> bool: ...


class Lease:
    """One acquisition of a lock."""

    def __init__(self, keys: Keys, key: Data, ttl: int, wait: float | None, lost: Flag) -> None:
        self.token = 0
        self._keys = keys
        self._caller = keys.caller
        self.key = checked_key(key)
        self._ttl = checked_int("the ttl of a lock (in seconds)", ttl, 3, 86_400)
        self._wait = checked_wait(wait)
        self._lost = lost
        self._unused = threading.Lock()
        self._pid = 0
        self.value = b""
        self._may_hold = False
        self._renewed_at = -math.inf  # When the last successful write was sent.
        self._stop_renewing: Stop | None = None

    def belongs_to(self, keys: Keys) -> bool:
        return self._caller is keys.caller and self._keys.group == keys.group

    def is_held(self) -> bool:
        return bool(self.token) and self._may_hold and not self._lost.is_set()

    async def acquire(self) -> None:
        if not self._unused.acquire(blocking=False):
            raise InvalidRequest("a lock object can be acquired only once: call lock() again")
        self._pid = os.getpid()
        holder = {"host": socket.gethostname(), "pid": self._pid, "id": os.urandom(16).hex()}
        self.value = json.dumps({"value": "", **holder}).encode()
        try:
            await self._wait_for_turn(now() + self._wait)
        except BaseException:
            await self.release()
            raise
        self._keys = self._keys.pinned(is_urgent=True)
        self._lost.expiry.start(self._lost_at(), self._keys.is_outdated)
        self._stop_renewing = self._caller.scope().runtime.repeat(self._keep, self._next_delay())
        self._caller.before_close.add(self._give_up)

    async def _wait_for_turn(self, end: float) -> None:
        # A failure of the first request is reported, so that a wrong endpoint is not waited for.
        if await self._try_claim(None):
            return
        while now() < end:
            try:
                await self._await_deletion(min(end, now() + WAITER_POLL_SECONDS))
                deadline = min(now() + self._caller.timeout, end + WAITER_POLL_SECONDS)
                if await self._try_claim(deadline):
                    return
            except (Unavailable, OutcomeUnknown) as error:
                if now() >= end:
                    raise
                log.warning("the lock %r is waiting for the cluster: %s", self.key, error)
                await self._caller.sleep(backoff(0, first=0.5))
        detail = f"another client holds the lock {self.key!r}: try again later, or wait longer"
        raise LockTaken(detail, "locked")

    async def _await_deletion(self, deadline: float) -> None:
        watcher = Watcher(self._keys, {"key_base64": encode(self.key)})
        try:
            await watcher.open(deadline)
            holder = await self._keys.get(self.key, deadline)
            if holder and holder.value != self.value:
                while (event := await watcher.next(deadline)) and event.type != "delete":
                    pass
        except (Compacted, Unavailable):
            pass  # The claim that follows finds out more.
        finally:
            watcher.close()

    async def _try_claim(self, deadline: float | None) -> bool:
        holder = await self._keys.get(self.key, deadline)
        token = None
        if holder is None:
            self._may_hold = True
            absent = {**key_fields(self.key), "exists": False}
            token = await self._put_if(absent, min(self._ttl, CLAIM_TTL_MAX), deadline)
            if token is None:
                return False
        elif holder.value != self.value:
            return False
        # The key is ours, perhaps from a claim whose response was late or lost. In that case it may
        # be about to expire.
        if token is None or self._ttl > CLAIM_TTL_MAX or self._is_renewal_due():
            token = await self._renew(deadline)
        while token is not None and now() >= self._renewed_at + self._ttl * 2 / 5:
            deadline = deadline or now() + self._caller.timeout
            token = await self._renew(deadline)
        self.token = token or 0
        return token is not None

    async def _put_if(self, comparison: Json, ttl: int, deadline: float | None) -> int | None:
        sent_at = now()
        put = {"put": key_fields(self.key, self.value, ttl)}
        result = await self._keys.commit([comparison], [put], deadline)
        if not result["succeeded"]:
            return None
        self._renewed_at = sent_at
        return int(result["index"])

    async def _renew(self, deadline: float | None) -> int | None:
        return await self._put_if(key_fields(self.key, self.value), self._ttl, deadline)

    def _is_renewal_due(self) -> bool:
        return self._next_delay() == 0

    def _next_delay(self) -> float:
        return max(0, min(self._renewed_at + self._ttl / 5 - now(), HOLDER_POLL_SECONDS))

    def _lost_at(self) -> float:
        """The lock counts as lost well before it expires, so that its holder has time to stop."""
        return self._renewed_at + self._ttl * 3 / 5

    async def _keep(self) -> float | None:
        expiry = self._lost.expiry
        deadline = min(self._lost_at(), now() + self._caller.timeout)
        delay = None
        try:
            if expiry.has_passed():
                is_ours = False
            elif self._is_renewal_due():
                is_ours = await self._renew(deadline) is not None and expiry.extend(self._lost_at())
            else:
                # A node that is short of memory refuses this read, but accepts the renewal.
                deadline = min(deadline, self._renewed_at + self._ttl / 4)
                holder = await self._keys.get(self.key, deadline)
                is_ours = holder is not None and holder.value == self.value
            delay = self._next_delay() if is_ours else None
        except (Unavailable, OutcomeUnknown):
            delay = None if expiry.has_passed() else backoff(0, first=0.1)
        except Exception as error:
            log.warning("cannot renew the lock %r: %s", self.key, error)
        if delay is None:
            self._lost.set()
        return delay

    async def surrender(self) -> None:
        """Makes the lock lost. Its key stays until it is released or expires."""
        self._lost.set()
        if self._stop_renewing:
            await self._stop_renewing()

    async def _give_up(self) -> None:
        self._lost.set()
        await self.release()

    async def release(self) -> None:
        self._caller.before_close.discard(self._give_up)
        # After a fork, the lock stays with the parent.
        if not self._may_hold or self._pid != os.getpid():
            return
        self._may_hold = False
        if self._stop_renewing:
            await self._stop_renewing()
        self._lost.expiry.stop()
        if self._keys.is_outdated():
            return
        deadline = now() + min(self._caller.timeout, self._ttl)
        is_ours, delete = key_fields(self.key, self.value), {"delete": key_fields(self.key)}
        try:
            if not (await self._keys.commit([is_ours], [delete], deadline))["succeeded"]:
                self._lost.set()
        except Error as error:
            log.warning("the lock %r may stay for up to %d s: %s", self.key, self._ttl, error)
