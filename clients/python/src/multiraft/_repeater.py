"""Sends one request repeatedly in the background: a snapshot's renewal, or a feed's ack."""

import os

from ._call import Call
from ._keys import Keys
from ._messages import Request
from ._system import backoff, log, now
from .errors import Error, Unavailable


class Repeater:
    """It retries after Unavailable, and ends after any other error or with its client.

    After a success it waits for `interval` and sends the request again, or ends if that is None.
    """

    def __init__(
        self, keys: Keys, request: Request, timeout: float, interval: float | None = None
    ) -> None:
        self._keys = keys
        self._caller = keys.caller
        self._request = request
        self._timeout = timeout
        self._interval = interval
        self._pid = os.getpid()
        self._call: Call | None = None
        self._is_cancelled = False
        self._caller.before_close.add(self.stop)
        self._join = self._caller.scope().runtime.repeat(self._step, interval or _pause())

    def cancel(self) -> None:
        """Sends nothing more. It does not wait, so any thread or finalizer may call it."""
        self._is_cancelled = True
        self._caller.before_close.discard(self.stop)
        if (call := self._call) and self._pid == os.getpid():
            call.abandon()

    async def stop(self) -> None:
        self.cancel()
        if self._pid == os.getpid():  # A forked child has no such thread.
            await self._join()

    async def _step(self) -> float | None:
        call = self._call = self._caller.begin(self._request, now() + self._timeout)
        if self._is_cancelled:
            return None
        delay = None
        try:
            await call.proceed()
            delay = self._interval
        except Error as error:
            if isinstance(error, Unavailable) and not self._keys.is_outdated():
                delay = _pause()
            elif not self._is_cancelled:
                request = self._request
                log.warning("giving up on %s %s: %s", request.method, request.target, error)
        if delay is None:
            self.cancel()
        return delay


def _pause() -> float:
    return backoff(0, first=1)
