"""Writes every kind of state to a cluster, and records what was acknowledged."""

import json
import random
import uuid
from typing import Any

from contents import (
    SHARDED,
    Item,
    Json,
    bytes_field,
    etag_of,
    get_json,
    item_of,
    key_path,
    query_of,
    read_ranges,
)
from dates import YEAR_S
from expected import Expected, essence_of, layout_of
from harness import Node, eventually

ODD_KEYS = [b"\x00", b"\x00\x00", b"a/b c+%", "schlüssel".encode(), b"m\xff\x00", b"\xff" * 4096]


def cluster_time(node: Node) -> str:
    """The value for an Idempotency-Time, which nodes offer from cluster version 4 on."""
    return str(eventually(lambda: node.ask("GET", "/livez").headers["Multiraft-Time"], "the time"))


class Writer:
    """Every request must get its usual answer. Only those that were not applied are repeated."""

    def __init__(self, node: Node, expected: Expected, seed: str) -> None:
        self.node = node
        self.expected = expected
        self.random = random.Random(seed)

    def send(self, status: int, method: str, path: str, body: Any = None, **headers: str) -> Any:
        headers = {name.replace("_", "-"): text for name, text in headers.items()}
        answer = self.node.ask(method, path, body, headers, again=(307, 503))
        assert answer.status == status, (method, path[:200], answer)
        return answer

    def send_once(self, status: int, method: str, path: str, body: str = "", **headers: str) -> Any:
        """With an idempotency key."""
        headers = {name.replace("_", "-"): text for name, text in headers.items()}
        headers["Idempotency-Key"] = str(uuid.UUID(int=self.random.getrandbits(128)))
        answer = self.send(status, method, path, body.encode(), **headers)
        request = {"method": method, "path": path, "body": body, "headers": headers}
        self.expected.replays.append({**request, "answer": essence_of(answer)})
        return answer

    def send_stamped(self, status: int, method: str, path: str, body: str = "") -> Any:
        """With an idempotency key and the time of the first attempt."""
        return self.send_once(status, method, path, body, Idempotency_Time=cluster_time(self.node))

    def items(self, space: str) -> dict[bytes, Item]:
        return self.expected.spaces.setdefault(space, {})

    def stored(self, space: str, key: bytes) -> Item:
        """For the parts of an item that the answer to its write lacks."""
        answer = self.send(200, "GET", key_path(space, key), Accept="application/json")
        return item_of(answer.json())

    def put(self, space: str, key: bytes, value: bytes, ttl: int = 0, **headers: str) -> None:
        path = key_path(space, key) + (f"?ttl={ttl}" if ttl else "")
        etag = etag_of(self.send(204, "PUT", path, value, **headers))
        expires_at = self.stored(space, key).expires_at if ttl else None
        assert bool(expires_at) == bool(ttl)
        self.items(space)[key] = Item(value, etag, expires_at)

    def delete(self, space: str, key: bytes) -> None:
        assert self.send(204, "DELETE", key_path(space, key)).headers["Multiraft-Deleted"] == "1"
        del self.items(space)[key]

    def delete_prefix(self, space: str, prefix: bytes) -> None:
        self.send(204, "DELETE", f"{space}/kv?{query_of(prefix=prefix)}")
        for key in [key for key in self.items(space) if key.startswith(prefix)]:
            del self.items(space)[key]

    def put_together(self, space: str, values: dict[bytes, bytes]) -> None:
        puts = [
            {"put": {**bytes_field("key", key), **bytes_field("value", value)}}
            for key, value in values.items()
        ]
        index = int(self.send(200, "POST", f"{space}/txn", {"then": puts}).json()["index"])
        self.items(space).update({key: Item(value, index) for key, value in values.items()})

    def write_keys(self, space: str, round_: str) -> None:
        """Keys of this round all over the keyspace, and changes to those of earlier rounds."""
        earlier = sorted(key for key in self.items(space) if b"/plain/" in key)
        for key in earlier[::7]:
            self.put(space, key, f"replaced in round {round_}".encode())
        for key in earlier[3::11]:
            self.delete(space, key)
        for area in "bhnt":
            base = f"{area}/{round_}".encode()
            values = {b"%s/plain/%d" % (base, n): self.random.randbytes(n * 3) for n in range(12)}
            self.put_together(space, values)
            self.delete_prefix(space, base + b"/plain/1")
            self.put(space, base + b"/ttl", b"for a year", YEAR_S)
            self.put(space, base + b"/ttl-lifted", b"for a day", 86_400)
            self.put(space, base + b"/ttl-lifted", b"forever")
        for key in ODD_KEYS:
            self.put(space, key, bytes(range(256)) + round_.encode())
        self.put(space, b"large", round_.encode() * 70_000)

    def write_with_idempotency_keys(self, space: str, round_: str) -> None:
        for area in "bhnt":
            name = f"{area}/{round_}/once"
            key, path = name.encode(), key_path(space, name.encode())
            self.send_once(204, "PUT", path, "first", If_None_Match="*")
            self.send_once(412, "PUT", path, "second", If_None_Match="*")
            self.send_once(204, "DELETE", path)
            body: Json = {
                "compare": [{"key": name, "exists": False}],
                "then": [{"put": {"key": name, "value": "third"}}, {"get": {"key": name}}],
            }
            index = self.send_once(200, "POST", f"{space}/txn", json.dumps(body)).json()["index"]
            self.items(space)[key] = Item(b"third", int(index))
        if space != SHARDED:
            self.send_once(204, "DELETE", f"{space}/kv?prefix=brief/")
            self.put(space, b"brief/key", b"a second execution would delete it")

    def write_by_original_route(self, group: int, space: str, key: str) -> None:
        self.send(204, "PUT", f"/{group}", {"Key": key, "Value": "original"})
        self.items(space)[key.encode()] = Item(b"original", self.stored(space, key.encode()).etag)

    def write_overdue(self, space: str, key: str) -> None:
        self.send(204, "PUT", key_path(space, key.encode()) + "?ttl=3600", b"for an hour")
        self.expected.overdue.append([space, key])

    def split(self, key: bytes) -> None:
        body = {name: [text] for name, text in bytes_field("keys", key).items()}
        self.send(200, "POST", "/v1/ranges/split", body)
        eventually(lambda: key in self.borders(), "the new border")

    def merge(self, border: bytes) -> None:
        lower = next(r for r in read_ranges(self.node) if r.end == border)
        path = f"/v1/ranges/{lower.id}/merge"
        # 409: placement is changing one of the two at this moment.
        assert self.node.ask("POST", path, again=(409, 503)).status == 200
        eventually(lambda: border not in self.borders(), "the border is gone")

    def borders(self) -> list[bytes]:
        return [r.start for r in read_ranges(self.node)]

    def note_layout(self) -> None:
        get_json(self.node, "/v1/placement")
        self.expected.layout = layout_of(self.node)
