"""Everything that differs between the blocking client and the asyncio client.

The logic is written once, as coroutines that wait only through a Runtime. The blocking runtime
waits inside its methods and never suspends, so its coroutines run without an event loop.
"""

import random
import ssl
import sys
import time
from collections.abc import Awaitable, Callable, Coroutine
from typing import Any, Protocol

from ._settings import Address

READ_BYTES = 256 << 10

Step = Callable[[], Coroutine[Any, Any, float | None]]
Stop = Callable[[], Awaitable[None]]


class Connection(Protocol):
    """An HTTP/1.1 connection. Every failure is an OSError."""

    async def request(
        self, method: str, target: str, headers: dict[str, str], body: bytes | None, timeout: float
    ) -> tuple[int, dict[str, str]]:
        """Returns the status and the headers, with their names in lower case."""

    async def read(self, timeout: float) -> bytes:
        """Returns the next piece of the body, which is empty at the end."""

    def is_reusable(self) -> bool:
        """After a complete response: whether the connection can carry another request."""

    def close(self) -> None:
        """Also interrupts a request or a read. It may be called more than once."""


class Runtime(Protocol):
    async def connect(
        self, address: Address, tls: ssl.SSLContext | None, timeout: float
    ) -> Connection:
        """Opens a connection, including the TLS handshake."""

    async def take_turn(self, timeout: float) -> Callable[[], None]:
        """Limits the attempts in flight. Returns what ends the turn, or raises TimeoutError."""

    async def sleep(self, seconds: float) -> None:
        """Pauses the caller."""

    def repeat(self, step: Step, delay: float) -> Stop:
        """Runs `step` in the background. It returns the delay until its next run, or None."""


def now() -> float:
    """Monotonic seconds. On Linux they include a suspension, during which locks expire too."""
    if sys.platform == "linux":
        return time.clock_gettime(time.CLOCK_BOOTTIME)
    else:
        return time.monotonic()


def backoff(failures: int, first: float = 0.025, longest: float = 1.0) -> float:
    # The module's shared generator may have been seeded alike in many processes.
    return min(first * (1 << min(failures, 16)), longest) * random.SystemRandom().uniform(0.2, 1)
