"""Everything that differs between the blocking client and the asyncio client.

The logic is written once, as coroutines that wait only through a Runtime. The blocking runtime
waits inside its methods and never suspends, so its coroutines run without an event loop.
Every `until` is a time of now().
"""

import ssl
from collections.abc import Awaitable, Callable, Coroutine, Sequence
from typing import Any, Protocol

from ._addresses import Address
from ._connection import Connection

Step = Callable[[], Coroutine[Any, Any, float | None]]
Stop = Callable[[], Awaitable[None]]


class Signal(Protocol):
    """Wakes one waiter, once."""

    def set(self) -> None: ...

    async def wait(self, until: float) -> None: ...


class Runtime(Protocol):
    """An instance serves one process, and in it one event loop."""

    is_blocking: bool

    @staticmethod
    def current_loop() -> object:
        """The event loop that the caller runs in, or None."""

    def is_defunct(self) -> bool:
        """Whether the event loop has been closed."""

    def connect(self, address: Address, tls: ssl.SSLContext | None) -> Connection:
        """Starts to connect, without waiting."""

    def poll(self, connections: Sequence[Any]) -> None:
        """Lets the connections do what they can without waiting."""

    async def wait(self, own: Sequence[Any], until: float, shared: Sequence[Any] = ()) -> None:
        """Drives the `own` connections until something happens to one. It may end early.

        It also ends when poll() has work to do for one of the `shared` connections.
        """

    def signal(self) -> Signal: ...

    def call_later(self, delay: float, callback: Callable[[], None]) -> None:
        """Does nothing in the blocking runtime, where nothing runs between calls."""

    def repeat(self, step: Step, delay: float) -> Stop:
        """Runs `step` in the background. It returns the delay until its next run, or None."""

    async def finish(self) -> None:
        """Waits until the connections that have been closed have released their sockets."""
