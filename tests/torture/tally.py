"""Counts what a run has done, so that it cannot pass by doing nothing."""

import collections
import threading
from collections.abc import Iterable


class Tally:
    """Thread-safe."""

    def __init__(self) -> None:
        self.lock = threading.Lock()
        self.requests: dict[str, collections.Counter[int]] = {}  # By kind and node.
        self.events: collections.Counter[str] = collections.Counter()
        self.total = 0

    def request(self, kind: str, node: int) -> None:
        """Its answer was definite, and fitted the model."""
        with self.lock:
            self.requests.setdefault(kind, collections.Counter())[node] += 1
            self.total += 1

    def event(self, kind: str, count: int = 1) -> None:
        with self.lock:
            self.events[kind] += count

    def forget_requests(self) -> None:
        with self.lock:
            self.requests.clear()

    def nodes_without(self, kind: str, nodes: Iterable[int]) -> list[int]:
        with self.lock:
            return [node for node in nodes if not self.requests.get(kind, {node: 0}).get(node)]

    def report(self, nodes: list[int]) -> str:
        with self.lock:
            lines = [f"{'checked requests, by node':40}" + "".join(f"{n:8}" for n in nodes)]
            for kind, counts in sorted(self.requests.items()):
                lines.append(f"  {kind:38}" + "".join(f"{counts[n]:8}" for n in nodes))
            lines.append("events")
            lines += [f"  {kind:38}{count:8}" for kind, count in sorted(self.events.items())]
        return "\n".join(lines)
