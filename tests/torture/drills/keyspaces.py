"""One interface for the keys of a range, an explicit group and an etcd store."""

import base64
import enum

import http_client
from contents import SHARDED, Json, group_space, query_of
from harness import Node
from ledger import Ledger, Value
from stores import b64, etcd_host

TIMEOUT_S = 2


class Outcome(enum.Enum):
    APPLIED = enum.auto()
    NOT_APPLIED = enum.auto()
    UNKNOWN = enum.auto()


class Keyspace:
    """The keys with one prefix in an explicit group or a range."""

    def __init__(self, group: int, prefix: str = "k", is_range: bool = False) -> None:
        self.group = group
        self.prefix = prefix
        self.path = SHARDED if is_range else group_space(group)
        self.name = f"the range of {prefix!r}" if is_range else f"group {group}"
        self.ledger = Ledger()
        self.marker_key = prefix + "marker"
        self.marker = 0  # The last acknowledged value of that key.

    def write(self, node: Node, key: str, value: Value) -> bool:
        """Sends one request, and records its outcome in the ledger."""
        try:
            outcome = self.send_write(node, key, value)
        except ConnectionRefusedError:
            outcome = Outcome.NOT_APPLIED
        except OSError:
            outcome = Outcome.UNKNOWN
        if outcome is Outcome.APPLIED:
            self.ledger.acknowledge(key, value)
        elif outcome is Outcome.UNKNOWN:
            self.ledger.doubt(key, value)
        return outcome is Outcome.APPLIED

    def scan(self, node: Node, prefix: str = "", local: bool = False) -> dict[str, int] | None:
        """None if the node does not serve the keys now."""
        try:
            return self.send_scan(node, prefix or self.prefix, local)
        except OSError:
            return None

    def has_marker(self, node: Node) -> bool:
        """True if the node's own replica has all writes up to the last marker."""
        found = self.scan(node, self.marker_key, local=True)
        return found is not None and found.get(self.marker_key, 0) >= self.marker

    def send_write(self, node: Node, key: str, value: Value) -> Outcome:
        method, body = ("DELETE", None) if value is None else ("PUT", str(value).encode())
        status = node.request(method, f"{self.path}/kv/{key}", body, timeout=TIMEOUT_S).status
        if status in (200, 201, 204):
            return Outcome.APPLIED
        return Outcome.NOT_APPLIED if status < 500 or status == 503 else Outcome.UNKNOWN

    def send_scan(self, node: Node, prefix: str, local: bool) -> dict[str, int] | None:
        query = query_of(prefix=prefix, limit=1000, consistency="local" if local else None)
        response = node.request("GET", f"{self.path}/kv?{query}", timeout=TIMEOUT_S)
        if response.status != 200 or "next_page_token" in response.json():
            return None
        if local and response.headers["Multiraft-Served-By"] != str(node.id):
            return None
        return {item["key"]: int(item["value"]) for item in response.json()["items"]}


class StoreKeyspace(Keyspace):
    def __init__(self, group: int, port: int) -> None:
        super().__init__(group)
        self.port = port
        self.name = f"store {group}"

    def call(self, node: Node, method: str, body: Json) -> Json | None:
        path, host = f"/v3/kv/{method}", etcd_host(node.id)
        response = http_client.request(self.port, "POST", path, body, timeout=TIMEOUT_S, host=host)
        return dict(response.json()) if response.status == 200 else None

    def send_write(self, node: Node, key: str, value: Value) -> Outcome:
        if value is None:
            response = self.call(node, "deleterange", {"key": b64(key)})
        else:
            response = self.call(node, "put", {"key": b64(key), "value": b64(str(value))})
        return Outcome.UNKNOWN if response is None else Outcome.APPLIED

    def send_scan(self, node: Node, prefix: str, local: bool) -> dict[str, int] | None:
        request = {"key": b64(prefix), "range_end": b64(prefix + "~"), "serializable": local}
        response = self.call(node, "range", request)
        if response is None:
            return None
        decode, pairs = base64.b64decode, response.get("kvs", [])
        return {decode(kv["key"]).decode(): int(decode(kv["value"])) for kv in pairs}
