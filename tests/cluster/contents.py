"""Reads what a cluster stores: all keys of a keyspace, and each replica's own copy of them.

A keyspace is named by the beginning of its paths: SHARDED, or group_space(7).
"""

import base64
import dataclasses
import datetime
import time
import urllib.parse
from collections.abc import Iterable
from typing import Any

from harness import NOT_YET, Node, eventually

SHARDED = "/v1"
EQUAL = "multiraft_states_equal_total"
DIFFERENT = "multiraft_states_different_total"

Json = dict[str, Any]


@dataclasses.dataclass(frozen=True)
class Item:
    value: bytes | None  # None: only keys were asked for.
    etag: int
    expires_at: float | None = None  # Seconds since 1970.

    def __repr__(self) -> str:
        value = self.value and self.value[:24]
        return f"<{value!r} etag={self.etag} expires_at={self.expires_at}>"


@dataclasses.dataclass(frozen=True)
class Shard:
    """An explicit group or a range."""

    id: int
    space: str
    voters: tuple[int, ...]
    start: bytes = b""
    end: bytes = b""  # Empty: up to the last key.


def group_space(group: int) -> str:
    return f"/v1/groups/{group}"


def bytes_field(name: str, data: bytes) -> Json:
    """As text where that is possible, so that both forms are used."""
    try:
        return {name: data.decode()}
    except UnicodeDecodeError:
        return {f"{name}_base64": base64.b64encode(data).decode()}


def bytes_of(fields: Json, name: str) -> bytes:
    if name in fields:
        return str(fields[name]).encode()
    return base64.b64decode(fields[f"{name}_base64"])


def item_of(fields: Json) -> Item:
    has_value = "value" in fields or "value_base64" in fields
    expiry = fields.get("expires_at")
    return Item(
        bytes_of(fields, "value") if has_value else None,
        int(fields["etag"]),
        datetime.datetime.fromisoformat(expiry).timestamp() if expiry else None,
    )


def etag_of(answer: Any) -> int:
    return int(answer.headers["ETag"].strip('"'))


def key_path(space: str, key: bytes) -> str:
    return f"{space}/kv/{urllib.parse.quote(key, safe='')}"


def query_of(**parameters: bytes | str | int | None) -> str:
    """Leaves out empty parameters. Bytes are sent as NAME_base64."""
    encode = base64.urlsafe_b64encode
    pairs = [
        (f"{name}_base64", encode(value)) if isinstance(value, bytes) else (name, value)
        for name, value in parameters.items()
        if value
    ]
    return urllib.parse.urlencode(pairs)


def get_json(node: Node, path: str) -> Any:
    answer = node.ask("GET", path, again=NOT_YET)
    assert answer.status == 200, f"node {node.id}, GET {path}: {answer}"
    return answer.json()


def read_items(node: Node, space: str, **parameters: bytes | str | int) -> dict[bytes, Item]:
    """All pages of a scan. A local scan must be served by `node` itself."""
    items: dict[bytes, Item] = {}
    parameters = {"limit": 1000, **parameters}
    while True:
        path = f"{space}/kv?{query_of(**parameters)}"
        answer = node.ask("GET", path, again=NOT_YET)
        assert answer.status == 200, f"node {node.id}, GET {path}: {answer}"
        if parameters.get("consistency") == "local":
            assert answer.headers["Multiraft-Served-By"] == str(node.id), answer
        page = answer.json()
        for fields in page["items"]:
            key = bytes_of(fields, "key")
            assert key not in items, f"node {node.id}, GET {path}: {key!r} is listed twice"
            items[key] = item_of(fields)
        if "next_page_token" not in page:
            return items
        parameters["page_token"] = page["next_page_token"]


def voters_of(fields: Json) -> tuple[int, ...]:
    return tuple(member["id"] for member in fields["members"] if member["type"] == "voter")


def read_ranges(node: Node) -> list[Shard]:
    return [
        Shard(int(r["id"]), SHARDED, voters_of(r), bytes_of(r, "start"), bytes_of(r, "end"))
        for r in get_json(node, "/v1/ranges?limit=1000")["ranges"]
    ]


def read_groups(node: Node) -> list[Shard]:
    """The explicit groups."""
    return [
        Shard(int(group["id"]), group_space(group["id"]), voters_of(group))
        for group in get_json(node, "/v1/groups?limit=10000")["groups"]
        if group["kind"] == "explicit" and int(group["id"]) != 0
    ]


def describe_difference(ours: dict[bytes, Item], theirs: dict[bytes, Item]) -> str:
    """Empty if there is none."""
    keys = sorted(key for key in ours.keys() | theirs.keys() if ours.get(key) != theirs.get(key))
    some = "; ".join(f"{key[:60]!r}: {ours.get(key)} and {theirs.get(key)}" for key in keys[:5])
    return f"{len(keys)} keys differ: {some}" if keys else ""


def read_copies(nodes: Iterable[Node], shard: Shard) -> dict[int, dict[bytes, Item]]:
    """What each running voter stores itself, once it has applied all acknowledged writes."""
    members = [node for node in nodes if node.id in shard.voters and node.is_alive()]
    query = query_of(start=shard.start, end=shard.end, limit=1, keys_only="true")
    index = get_json(members[0], f"{shard.space}/kv?{query}")["index"]
    local: Json = {"start": shard.start, "end": shard.end, "consistency": "local"}
    if shard.space == SHARDED:
        local["redirect"] = 1
    return {node.id: read_items(node, shard.space, min_index=index, **local) for node in members}


def assert_equal_copies(shard: Shard, copies: dict[int, dict[bytes, Item]]) -> None:
    """Leaves out keys that may have expired while the copies were read."""
    now = time.time()
    (first, ours), *others = [
        (node, {key: item for key, item in copy.items() if (item.expires_at or now) >= now})
        for node, copy in copies.items()
    ]
    for other, theirs in others:
        difference = describe_difference(ours, theirs)
        assert not difference, f"group {shard.id} on nodes {first} and {other}: {difference}"


def assert_no_reported_difference(node: Node) -> None:
    """The cluster replaces a replica that differs, so equal copies alone prove too little."""
    lines = node.log_path.read_text(errors="replace").splitlines()
    reports = [line for line in lines if "replicas differ" in line]
    assert not reports, f"node {node.id} reports: {reports[0]}"
    assert not node.is_alive() or node.metric(DIFFERENT) == 0, f"node {node.id}: {DIFFERENT}"


def compare_replicas(nodes: Iterable[Node], shards: Iterable[Shard] | None = None) -> None:
    """Compares the copies of these shards, by default of all. Nobody may write meanwhile."""
    nodes = list(nodes)
    running = [node for node in nodes if node.is_alive()]
    if shards is None:
        shards = read_groups(running[0]) + read_ranges(running[0])
    for shard in shards:
        assert_equal_copies(shard, read_copies(running, shard))
    for node in nodes:
        assert_no_reported_difference(node)


def wait_compared(nodes: Iterable[Node], deadline_s: float = 120) -> None:
    """Until the nodes have compared hashes as often as they have replicas, from now on.

    Hashes also cover the rows that no scan shows. The nodes need a small -compare_every_s.
    """
    nodes = list(nodes)
    shards = read_groups(nodes[0]) + read_ranges(nodes[0])
    goals = {
        node: node.metric(EQUAL) + sum(node.id in shard.voters for shard in shards)
        for node in nodes
    }
    for node, goal in goals.items():

        def compared() -> bool:
            assert_no_reported_difference(node)
            time.sleep(0.1)  # /metrics is expensive.
            return bool(node.metric(EQUAL) >= goal)

        eventually(compared, f"node {node.id} has compared its replicas", deadline_s)
