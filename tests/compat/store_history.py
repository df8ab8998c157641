"""Writes the history of an etcd store, and compares a store with what was recorded."""

import contextlib
import http.client
import json
import pathlib
from collections.abc import Iterable
from typing import Any

from contents import Json, get_json
from dates import YEAR_S
from harness import Cluster, Node, eventually
from recorded_tls import tls_context
from security_layouts import own
from stores import Store, b64

GROUP = 20
PORT = 23790
SETTINGS: Json = {"quota_bytes": 50_000_000, "progress_s": 7, "requests_per_s": 90_000}
LIMITS = ("max_request_bytes", "max_txn_ops")
FIRST_REVISION = 1000
ALL_KEYS: Json = {"key": b64(b"\0"), "range_end": b64(b"\0")}
SHORT_LEASE = {"ID": 999, "TTL": 3}


def store_host(node: Node) -> str:
    """The port of a recorded store is fixed, so each node gets a loopback address of its own."""
    return f"127.1.{node.api_port >> 8}.{node.api_port & 255}"


def add_store_node(cluster: Cluster, flags: list[str]) -> Node:
    node: Node = cluster.add(1, flags=flags)
    node.flags.append(f"-etcd={store_host(node)}")
    return node


def empty_store(node: Node, group: int, **etcd: int | str) -> Json:
    """The body that creates a store without clients. On a secure node it still needs a CA."""
    if node.security:
        etcd["client_ca"] = own(f"clients of store {group}").pem.decode()
    return {"id": group, "members": [1], "etcd": etcd}


class RecordedStore(Store):
    """The store on node 1. On a secure cluster, `client` is a certificate for tls_context()."""

    def __init__(
        self,
        cluster: Cluster,
        client: pathlib.Path | None = None,
        group: int = GROUP,
        port: int = PORT,
    ) -> None:
        super().__init__(cluster, group, port, [1])
        self.node: Node = cluster[1]
        self.tls = tls_context(cluster[1].security.ca_file, client) if client else None

    def address(self, node_id: int) -> str:
        return f"{store_host(self.node)}:{self.port}"

    def connect(self, node_id: int, timeout: float = 20) -> http.client.HTTPConnection:
        if self.tls:
            return http.client.HTTPSConnection(self.address(1), timeout=timeout, context=self.tls)
        return http.client.HTTPConnection(self.address(1), timeout=timeout)

    def add_group(self, client_ca: pathlib.Path | None) -> None:
        etcd: Json = {"port": self.port, "first_revision": FIRST_REVISION, **SETTINGS}
        if client_ca:
            etcd["client_ca"] = client_ca.read_text()
        group = {"id": self.group, "members": [1], "etcd": etcd}
        answer = self.node.ask("POST", "/v1/groups", group)
        assert answer.status in (200, 201), answer
        self.wait()

    def header(self) -> Json:
        return dict(self.call("kv/range", {"key": b64("any")})["header"])

    def revision(self) -> int:
        return int(self.header()["revision"])

    def keys_at(self, revision: int = 0) -> list[Json]:
        """With their values, revisions, versions and leases. Revision 0 is the current one."""
        return list(self.call("kv/range", {**ALL_KEYS, "revision": revision}).get("kvs", []))

    def is_compacted(self, revision: int) -> bool:
        response = self.post("kv/range", {**ALL_KEYS, "revision": revision})[1]
        return "has been compacted" in response.get("message", "")

    def events(self, first: int, last: int) -> list[Json]:
        """What a watch of all keys reports for these revisions, with the previous values."""
        request = {"create_request": {**ALL_KEYS, "start_revision": first, "prev_kv": True}}
        events: list[Json] = []
        with contextlib.closing(self.connect(1)) as connection:
            connection.request("POST", "/v3/watch", json.dumps(request))
            for line in connection.getresponse():
                result = json.loads(line)["result"]
                assert not result.get("canceled"), result
                events += result.get("events", [])
                if events and int(events[-1]["kv"]["mod_revision"]) >= last:
                    return [e for e in events if int(e["kv"]["mod_revision"]) <= last]
        raise AssertionError(f"the watch ended after {len(events)} events")

    def leases(self) -> Json:
        """The granted TTL and the keys of each lease."""
        found: Json = {}
        for lease in self.call("lease/leases", {}).get("leases", []):
            details = self.call("lease/timetolive", {"ID": lease["ID"], "keys": True})
            found[lease["ID"]] = [details["grantedTTL"], sorted(details.get("keys", []))]
        return found

    def accounts(self) -> Json:
        """The users and roles of etcd's Auth service, which a store keeps."""
        users = self.call("auth/user/list", {}).get("users", [])
        roles = self.call("auth/role/list", {}).get("roles", [])
        return {
            "users": {user: self.call("auth/user/get", {"name": user})["roles"] for user in users},
            "roles": {role: self.call("auth/role/get", {"role": role})["perm"] for role in roles},
        }

    def settings(self, names: Iterable[str] = ("port", *SETTINGS)) -> Json:
        etcd = get_json(self.node, f"/v1/groups/{self.group}")["etcd"]
        return {name: etcd[name] for name in names}


def limit_store(store: RecordedStore, round_: int) -> None:
    """Each round lowers another limit, with a conditional request."""
    path, limit = f"/v1/groups/{store.group}", {LIMITS[round_ - 1]: (200_000, 6)[round_ - 1]}
    unchanged = {"If-Match": store.node.ask("GET", path).headers["ETag"]}
    response = store.node.ask("PATCH", path, {"etcd": limit}, unchanged)
    assert response.status == 200, response


def write_store(store: RecordedStore, round_: int) -> int:
    """Makes every kind of change, and compacts half of them. Returns the compacted revision."""

    def put(key: str | bytes, value: str | bytes, **fields: Any) -> None:
        store.call("kv/put", {"key": b64(key), "value": b64(value), **fields})

    kept, revoked, empty = (round_ * 10 + number for number in range(3))
    for lease in (kept, revoked, empty):
        store.call("lease/grant", {"ID": lease, "TTL": YEAR_S + lease})
    for half in ("compacted", "retained"):
        compacted = store.revision()
        base = f"{round_}/{half}"
        put("counter", base)
        put(b"\0\xff binary", bytes(range(256)) + base.encode())
        puts = [{"request_put": {"key": b64(f"{base}/{n}"), "value": b64(base)}} for n in range(5)]
        store.call("kv/txn", {"success": puts})
        store.call("kv/deleterange", {"key": b64(f"{base}/1"), "range_end": b64(f"{base}/3")})
        put(f"{base}/1", "")  # Its version starts at 1 again.
        put(f"{base}/leased", "stays", lease=kept)
        put(f"{base}/revoked", "goes with its lease", lease=revoked)
        put(f"{base}/detached", "with a lease", lease=revoked)
        put(f"{base}/detached", "without a lease")
    store.call("lease/keepalive", {"ID": kept})
    store.call("lease/revoke", {"ID": revoked})
    store.call("kv/compaction", {"revision": compacted, "physical": True})

    name = f"round-{round_}"
    store.call("auth/role/add", {"name": name})
    store.call("auth/role/grant", {"name": name, "perm": {"permType": "READWRITE", **ALL_KEYS}})
    store.call("auth/user/add", {"name": name, "password": "not stored"})
    store.call("auth/user/grant", {"user": name, "role": name})
    return compacted


def describe_store(store: RecordedStore, compacted: int) -> Json:
    revision = store.revision()
    return {
        "cluster_id": store.header()["cluster_id"],
        "revision": revision,
        "compacted": compacted,
        "states": [store.keys_at(each) for each in range(compacted, revision + 1)],
        "events": store.events(compacted + 1, revision),
        "leases": store.leases(),
        "accounts": store.accounts(),
        "limits": store.settings(LIMITS),
    }


def add_short_lease(store: RecordedStore) -> None:
    """Its key takes one revision, and its expiry after the next start takes another."""
    store.call("lease/grant", SHORT_LEASE)
    store.call("kv/put", {"key": b64("short"), "value": b64("v"), "lease": SHORT_LEASE["ID"]})


def check_contents(store: RecordedStore, record: Json) -> None:
    assert store.settings() == {"port": PORT, **SETTINGS}
    assert store.keys_at() == record["states"][-1]
    assert store.leases() == record["leases"]
    assert store.accounts() == record["accounts"]
    if limits := record.get("limits"):
        assert store.settings(LIMITS) == limits
        reads = [{"request_range": ALL_KEYS}] * (limits["max_txn_ops"] + 1)
        assert "too many operations" in store.post("kv/txn", {"success": reads})[1]["message"]


def check_history(store: RecordedStore, record: Json) -> None:
    """For a state directory, which ends with add_short_lease()."""
    compacted, revision = record["compacted"], record["revision"]
    assert store.header()["cluster_id"] == record["cluster_id"]
    assert store.is_compacted(compacted - 1)
    for each, keys in enumerate(record["states"], compacted):
        assert store.keys_at(each) == keys, f"revision {each}"
    assert store.events(compacted + 1, revision) == record["events"]
    assert b64("short") in [each["key"] for each in store.keys_at(revision + 1)]
    eventually(lambda: store.get("short") is None, "the short lease expires")
    assert store.revision() == revision + 2
    check_contents(store, record)


def check_restored(store: RecordedStore, record: Json) -> None:
    """A restore keeps the contents, compacts all history, and continues at a higher revision."""
    check_contents(store, record)
    assert store.revision() > record["revision"]
    assert store.is_compacted(record["revision"])


def check_store_writes(store: RecordedStore) -> None:
    """Changes that depend on the recorded versions, leases and history."""
    before = {each["key"]: each for each in store.keys_at()}
    counter = before[b64("counter")]
    unchanged = {"key": counter["key"], "target": "MOD", "mod_revision": counter["mod_revision"]}
    put = {"request_put": {"key": counter["key"], "value": b64("upgraded")}}
    assert store.call("kv/txn", {"compare": [unchanged], "success": [put]})["succeeded"]
    before[counter["key"]] = {
        **counter,
        "value": b64("upgraded"),
        "version": str(int(counter["version"]) + 1),
        "mod_revision": str(store.revision()),
    }
    for lease in store.leases():
        assert int(store.call("lease/keepalive", {"ID": lease})["result"]["TTL"]) >= YEAR_S
        store.call("lease/revoke", {"ID": lease})
    store.call("kv/compaction", {"revision": store.revision(), "physical": True})
    assert store.keys_at() == [each for each in before.values() if "lease" not in each]
