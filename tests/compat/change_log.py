"""Changes keys of the sharded keyspace, and remembers every change that was acknowledged."""

from typing import Any, NamedTuple

from contents import SHARDED, Item, Json
from dates import YEAR_S
from expected import Expected
from harness import Node
from writer import Writer

AREAS = "bhnt"


class Change(NamedTuple):
    key: str
    value: str | None = None  # None: the key was deleted.
    etag: int = 0
    expires_at: float | None = None

    @property
    def item(self) -> Item | None:
        if self.value is None:
            return None
        return Item(self.value.encode(), self.etag, self.expires_at)


class ChangeLog:
    """`recorded` is the content of an archive's expected.json, which has the earlier changes."""

    def __init__(self, node: Node, recorded: Json | None = None) -> None:
        self.writer = Writer(node, Expected(), "changes")
        self.changes = [Change(*row) for row in recorded["changes"]] if recorded else []

    def items(self, count: int | None = None) -> dict[bytes, Item]:
        """The keys after the first `count` changes, by default after all."""
        newest = {change.key.encode(): change.item for change in self.changes[:count]}
        return {key: item for key, item in newest.items() if item}

    def put(self, values: dict[str, str], **expiry: Any) -> None:
        """Uses one transaction. `expiry` is `ttl`, or `keep_ttl` for keys that have a TTL."""
        puts = [{"put": {"key": key, "value": value, **expiry}} for key, value in values.items()]
        results = self.writer.send(200, "POST", "/v1/txn", {"then": puts}).json()["results"]
        for (key, value), result in zip(values.items(), results, strict=True):
            expires_at = self.writer.stored(SHARDED, key.encode()).expires_at
            assert bool(expires_at) == bool(expiry)
            self.changes.append(Change(key, value, int(result["put"]["etag"]), expires_at))

    def put_span(self, prefix: str) -> None:
        """Writes so many keys that a compact feed keeps their deletion as one span."""
        self.put({f"{prefix}{number}": "" for number in range(40)})

    def delete_prefix(self, prefix: str) -> None:
        self.writer.send(204, "DELETE", f"/v1/kv?prefix={prefix}")
        keys = (key.decode() for key in self.items())
        self.changes += [Change(key) for key in keys if key.startswith(prefix)]

    def write_round(self, name: str) -> None:
        """Creates, replaces and deletes keys in each area, including those of the last round."""
        for area in AREAS:
            self.delete_prefix(f"{area}/last/")
            self.put({f"{area}/last/{name}": "", f"{area}/new/{name}": f"Århus {name}"})
            self.put({f"{area}/replaced": f"first of {name}"}, ttl=YEAR_S)
        self.put({f"{area}/replaced": f"second of {name}" for area in AREAS}, keep_ttl=True)
