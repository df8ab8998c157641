"""One client's part of one keyspace: its model, and the choice of keys and values."""

import itertools
import random
from typing import Any

from aging import filler
from contents import SHARDED, group_space
from gateway import Gateway
from harness import Node
from model import Model, Version
from tally import Tally

# The keys of a shelf. Every eighth is no text, and needs encoding in paths.
NAMES = [b"%02d" % n + (b"\x00\xff/ +%" if n % 8 == 7 else b"") for n in range(40)]
SHORT_TTLS = (1, 2, 3)
LONG_TTL = 10_000_000


class Keyspace:
    def __init__(
        self, group: int | None, region: bytes, slots: int, value_bytes: int, gateway: Gateway
    ) -> None:
        self.group = group  # None: the sharded keyspace.
        self.path = SHARDED if group is None else group_space(group)
        self.model = Model(self.path, region, slots)
        self.value_bytes = value_bytes
        self.gateway = gateway
        self.chance: random.Random = gateway.chance
        self.tally: Tally = gateway.tally
        self.serials = itertools.count()
        # Requests with an idempotency key: when they were answered, their arguments, the answer.
        self.remembered: list[tuple[float, Any, Any]] = []
        self.walk_at = region  # Where the walks over the region go on.
        self.walk_back_at = region

    def one_in(self, count: int) -> bool:
        return self.chance.randrange(count) == 0

    def unique(self) -> str:
        return f"{self.model.region.decode()}{self.group or 0}/{next(self.serials)}"

    def shelf(self) -> bytes:
        return self.chance.choice(self.model.open)

    def key(self) -> bytes:
        return self.shelf() + self.chance.choice(NAMES)

    def text_key(self) -> bytes:
        return self.shelf() + self.chance.choice([name for name in NAMES if name.isdigit()])

    def key_to_read(self) -> bytes:
        """Also from closed shelves."""
        shelves = self.model.open + self.model.closed
        return self.chance.choice(shelves) + self.chance.choice(NAMES)

    def text(self) -> bytes:
        """A value that no other write has."""
        size = self.value_bytes * (50 if self.one_in(500) else 2)
        return f"{self.unique()}:".encode() + filler(self.chance, self.chance.randrange(size))

    def version(self, ttl: int = 0) -> Version:
        return Version(self.text() + (b"\x00\xfe" if self.one_in(8) else b""), ttl)

    def ttl(self) -> int:
        return self.chance.choice((*SHORT_TTLS, LONG_TTL))

    def send(
        self,
        node: Node,
        method: str,
        path: str,
        expected: tuple[int, ...],
        body: Any = None,
        headers: dict[str, str] | None = None,
    ) -> Any:
        """Lets a node without the keys forward the request, or redirect it."""
        if self.group is not None and self.one_in(2):
            path += "&forward=1" if "?" in path else "?forward=1"
        return self.gateway.send(node, method, path, expected, body, headers)
