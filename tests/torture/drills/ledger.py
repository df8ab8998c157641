"""The values that each key of one keyspace may have, given the responses to its writes."""

import collections

Value = int | None  # Each write has its own number. None means that the key does not exist.


class Ledger:
    """Expects one write at a time."""

    def __init__(self) -> None:
        self.allowed: dict[str, set[Value]] = collections.defaultdict(lambda: {None})
        # A write with an unknown outcome may take effect at any later time.
        self.in_doubt: dict[str, set[Value]] = collections.defaultdict(set)
        self.since_checkpoint: dict[str, set[Value]] = {}

    def acknowledge(self, key: str, value: Value) -> None:
        self.since_checkpoint.setdefault(key, set()).update(self.allowed[key])
        self.allowed[key] = {value}

    def doubt(self, key: str, value: Value) -> None:
        self.in_doubt[key].add(value)

    def checkpoint(self) -> None:
        """The writes up to now are about to be in a backup, or on every replica."""
        self.since_checkpoint = {}

    def permit_rollback(self) -> None:
        """A command has said that writes may be lost. That excuses only those that were made
        between the checkpoint and now."""
        for key, values in self.since_checkpoint.items():
            self.allowed[key] |= values

    def audit(self, found: dict[str, int]) -> list[str]:
        """Compares a complete scan with the ledger, and describes each wrong key."""
        wrong = []
        for key in sorted(self.allowed.keys() | found.keys()):
            value = found.get(key)
            if value in self.allowed[key] | self.in_doubt[key]:
                self.acknowledge(key, value)
            else:
                expected = " or ".join(sorted(map(describe, self.allowed[key])))
                wrong.append(f"{key} is {describe(value)} instead of {expected}")
        return wrong


def describe(value: Value) -> str:
    return "missing" if value is None else str(value)
