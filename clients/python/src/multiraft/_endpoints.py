"""Chooses the node to ask. A race between threads costs at most one needless attempt."""

import math
from dataclasses import dataclass

from ._runtime import now
from ._settings import Address, parse_address
from ._values import Json

LEARNED_MAX = 8


@dataclass(eq=False)
class Endpoint:
    address: Address
    is_learned: bool = False
    replaces_ids: bool = False  # A proxy gives every request an id of its own.
    checked_at: float = -math.inf
    failed_at: float = -math.inf


class Endpoints:
    """All calls use `current` until it fails, so a silent node costs one timeout in all."""

    def __init__(self, addresses: list[Address]) -> None:
        self.given = [Endpoint(address) for address in dict.fromkeys(addresses)]
        self.current = self.given[0]
        self._learned: list[Endpoint] = []

    def fail(self, endpoint: Endpoint) -> None:
        # Behind a proxy or NAT no learned address works, so they are not all tried in a row.
        is_unreachable = endpoint.is_learned and endpoint.checked_at == -math.inf
        endpoint.failed_at = now()
        endpoint.checked_at = -math.inf
        if endpoint is self.current:
            candidates = self.given if is_unreachable else self.given + self._learned
            self.current = min(candidates, key=lambda candidate: candidate.failed_at)

    def learn(self, nodes: list[Json], source: Address) -> None:
        """Takes the list of /v1/nodes, as the endpoint `source` has returned it."""
        known = {endpoint.address: endpoint for endpoint in self._learned + self.given}
        learned = []
        # The source comes last, because the others are needed when it has failed.
        for node in sorted(nodes, key=lambda node: (node["self"], node["state"] != "live")):
            if address := parse_address(node["api_address"], source.host):
                endpoint = known.setdefault(address, Endpoint(address, is_learned=True))
                if endpoint.is_learned:
                    learned.append(endpoint)
        self._learned = learned[:LEARNED_MAX]
