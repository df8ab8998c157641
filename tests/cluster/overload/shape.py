"""The two kinds of cases that a route or a gRPC method can have: shapes, or a fixed cost."""

import dataclasses
import enum
from collections.abc import Callable

from .testbed import LOCKED_KEY, Request, Testbed

Step = Callable[[Testbed], None]


class Mode(enum.Flag):
    """How the clients of a burst send their requests. The flags can be combined."""

    DIRECT = 0
    UNREAD = enum.auto()  # The clients stop reading their responses.
    FORWARDED = enum.auto()  # They connect to the node that has no replica.
    LOCKED = enum.auto()  # Their requests need a key whose lock is stuck.

    def __str__(self) -> str:
        return "+".join(str(flag.name).lower() for flag in self) or "direct"


@dataclasses.dataclass(frozen=True)
class Client:
    """What a shape needs to build the request of one client."""

    bed: Testbed
    number: int
    mode: Mode

    def key(self, free_key: str) -> str:
        return LOCKED_KEY if Mode.LOCKED in self.mode else free_key

    @property
    def forward(self) -> str:
        """The parameter without which a request for an explicit group would be redirected."""
        return "forward=1" if Mode.FORWARDED in self.mode else ""


@dataclasses.dataclass(frozen=True)
class Shape:
    """An expensive legal request, and how many of them are sent at once."""

    name: str
    request: Callable[[Client], Request]
    clients: int  # Connections, before they are multiplied by the scale of the form.
    depth: int = 1  # Pipelined requests or concurrent calls on each connection.
    variants: int = 1  # Different requests; 0 gives each client its own.
    modes: Mode = Mode.FORWARDED  # The flags that make a difference to this shape.
    needs: tuple[Step, ...] = ()  # Run once for each testbed.
    before: Step | None = None  # Runs before each burst.
    meanwhile: Step | None = None  # Runs while the clients are connected, to give them events.
    waits: bool = False  # The requests do not end unless their clients disconnect.
    expected: tuple[str, ...] = ()  # Prefixes of outcomes that count as served, besides successes.
    is_fixed: bool = False  # It is the sample of a fixed cost.
    alone: tuple[Mode, ...] | None = None  # The short form has the other modes only in mixtures.

    def is_alone_in_short_form(self, mode: Mode) -> bool:
        """By default a shape is alone in the modes that hold the most memory on the leader."""
        if self.alone is None:
            return mode in (self.modes & Mode.UNREAD, Mode.LOCKED)
        return mode in self.alone


@dataclasses.dataclass(frozen=True)
class Fixed:
    """Says why no request can raise the cost of a route.

    The `sample` is sent many times at once. It is left out if that would change the cluster.
    """

    reason: str
    sample: Callable[[Client], Request] | None = None
    expected: tuple[str, ...] = ()

    def shapes(self) -> list[Shape]:
        if not self.sample:
            return []
        return [Shape("fixed cost", self.sample, 8, 8, modes=Mode.DIRECT, expected=self.expected,
                      is_fixed=True)]


Case = list[Shape] | Fixed
