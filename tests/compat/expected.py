"""What a cluster must hold: recorded while it is written, and compared after it is opened."""

import dataclasses
import json
import pathlib
from typing import Any

from contents import (
    SHARDED,
    Item,
    Json,
    bytes_field,
    bytes_of,
    describe_difference,
    etag_of,
    get_json,
    key_path,
    read_groups,
    read_items,
    read_ranges,
)
from harness import NOT_YET, Node, eventually


def essence_of(answer: Any) -> list[Any]:
    """The parts of an answer that its replay must have too."""
    fields = [answer.headers.get(name) for name in ("ETag", "Multiraft-Deleted")]
    if answer.status == 422:  # An add has failed.
        return [answer.status, *fields, answer.json()["code"]]
    return [answer.status, *fields, answer.json() if answer.status == 200 else None]


def layout_of(node: Node) -> Json:
    return {
        "groups": [[group.id, list(group.voters)] for group in read_groups(node)],
        "ranges": [[r.id, r.start.hex(), r.end.hex()] for r in read_ranges(node)],
        # Older releases have recorded their rules without ETags.
        "rules": [
            {name: value for name, value in rule.items() if name != "etag"}
            for rule in get_json(node, "/v1/placement/rules")["rules"]
        ],
    }


def record_etags(node: Node) -> dict[str, str]:
    """The ETags of all explicit groups, placement rules and users, by their paths."""
    lists = (("/v1/groups", "id"), ("/v1/placement/rules", "id"), ("/v1/auth/users", "name"))
    return {
        f"{path}/{record[name]}": record["etag"]
        for path, name in lists
        for record in get_json(node, path)[path.rpartition("/")[2]]
        if "etag" in record
    }


@dataclasses.dataclass
class Expected:
    spaces: dict[str, dict[bytes, Item]] = dataclasses.field(default_factory=dict)
    # Keys whose time has run out since they were written: [keyspace, key].
    overdue: list[list[str]] = dataclasses.field(default_factory=list)
    # Requests with an idempotency key: {"method", "path", "body", "headers", "answer"}.
    replays: list[Json] = dataclasses.field(default_factory=list)
    layout: Json = dataclasses.field(default_factory=dict)
    # The archives of b6a4667 do not name their version.
    cluster_version: int = 2
    # The other fields are empty before 0.6.0, and a backup has none of them.
    record_etags: dict[str, str] = dataclasses.field(default_factory=dict)
    # The id of the last append, by keyspace.
    last_appends: dict[str, str] = dataclasses.field(default_factory=dict)
    # The last ETag of a key in each deleted group, by its number.
    deleted_groups: dict[str, int] = dataclasses.field(default_factory=dict)

    def save(self, path: pathlib.Path) -> None:
        fields = dict(vars(self))
        fields["spaces"] = {
            space: [
                {
                    **bytes_field("key", key),
                    **bytes_field("value", item.value or b""),
                    "etag": item.etag,
                    "expires_at": item.expires_at,
                }
                for key, item in sorted(items.items())
            ]
            for space, items in self.spaces.items()
        }
        path.write_text(json.dumps(fields, indent=1))

    @staticmethod
    def load(path: pathlib.Path) -> "Expected":
        fields = json.loads(path.read_text())
        fields["spaces"] = {
            space: {
                bytes_of(row, "key"): Item(bytes_of(row, "value"), row["etag"], row["expires_at"])
                for row in rows
            }
            for space, rows in fields["spaces"].items()
        }
        return Expected(**fields)

    def wait_overdue_keys_gone(self, node: Node) -> None:
        for space, key in self.overdue:
            path = key_path(space, key.encode())
            eventually(
                lambda: node.ask("GET", path, again=NOT_YET).status == 404, f"{path} has expired"
            )

    def check_keys(self, node: Node) -> None:
        """By scans in both directions, by counts, and one key after the other."""
        for space, items in self.spaces.items():
            where = f"node {node.id}, {space}"
            for order, limit in (("asc", 1000), ("desc", 17)):
                found = read_items(node, space, order=order, limit=limit)
                difference = describe_difference(items, found)
                assert not difference, f"{where}: {difference}"
                assert list(found) == sorted(items, reverse=order == "desc"), where
            assert get_json(node, f"{space}/kv?count_only=true")["count"] == len(items), where
            for key, item in items.items():
                answer = node.ask("GET", key_path(space, key), again=NOT_YET)
                assert answer.status == 200, (where, key, answer)
                assert (answer.body, etag_of(answer)) == (item.value, item.etag), (where, key)
                assert ("Multiraft-Expires-In" in answer.headers) == bool(item.expires_at)

    def check_replays(self, node: Node) -> None:
        for replay in self.replays:
            request = replay["method"], replay["path"], replay["body"].encode(), replay["headers"]
            answer = node.ask(*request, again=NOT_YET)
            assert answer.headers["Idempotency-Replayed"] == "true", (request, answer)
            assert essence_of(answer) == replay["answer"], request
            if replay["method"] == "PUT":
                other = node.ask("PUT", replay["path"], b"another", replay["headers"])
                assert other.status == 422, (request, other)

    def check_layout(self, node: Node) -> None:
        node.ask("GET", f"{SHARDED}/placement")  # Its answer needs a leader of the registry.
        eventually(lambda: layout_of(node) == self.layout, f"node {node.id} has {self.layout}")
        if self.record_etags:
            assert self.record_etags.items() <= record_etags(node).items()

    def check(self, node: Node) -> None:
        self.check_layout(node)
        self.wait_overdue_keys_gone(node)
        self.check_replays(node)
        self.check_keys(node)  # Last, because no replay may have changed them.
