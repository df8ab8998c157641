"""Asks a store on a secure node which gRPC methods and gateway routes of etcd it serves."""

import contextlib
import json
import socket
from collections.abc import Iterator

import hpack  # type: ignore[import]
from contents import Json
from recorded_tls import tls_context
from stores import Store, b64, etcd_host

METHODS = {
    "etcdserverpb.KV": "Range Put DeleteRange Txn Compact",
    "etcdserverpb.Watch": "Watch",
    "etcdserverpb.Lease": "LeaseGrant LeaseRevoke LeaseKeepAlive LeaseTimeToLive LeaseLeases",
    "etcdserverpb.Cluster": "MemberList MemberAdd MemberRemove MemberUpdate MemberPromote",
    "etcdserverpb.Maintenance": "Status Alarm Defragment Hash HashKV Snapshot MoveLeader Downgrade",
    "etcdserverpb.Auth": (
        "AuthEnable AuthDisable AuthStatus Authenticate UserAdd UserGet UserList UserDelete "
        "UserChangePassword UserGrantRole UserRevokeRole RoleAdd RoleGet RoleList RoleDelete "
        "RoleGrantPermission RoleRevokePermission"
    ),
    "v3lockpb.Lock": "Lock Unlock",
    "v3electionpb.Election": "Campaign Proclaim Leader Observe Resign",
    "grpc.health.v1.Health": "Check Watch",
}
UNIMPLEMENTED = "12"
# One gRPC message whose only byte is not valid protobuf. It changes nothing and starts no stream.
MALFORMED = b"\0\0\0\0\1\xff"
# The beginning of an HTTP/2 connection, the types of its frames, and their flags.
PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
DATA, HEADERS, SETTINGS = 0, 1, 4
END_STREAM, END_HEADERS = 1, 4

KEY, NAME = b64("k"), b64("name")
EMPTY: Json = {}
# The campaign below is the fifth change of a new store, so it creates revision 6.
LEADER = {"name": NAME, "key": b64("name/1"), "rev": 6, "lease": 1}
CALLS: list[tuple[str, Json]] = [
    ("lease/grant", {"ID": 1, "TTL": 9999}),
    ("kv/put", {"key": KEY, "value": KEY, "lease": 1}),
    ("kv/put", {"key": KEY, "value": KEY, "lease": 1, "prev_kv": True}),
    ("kv/range", {"key": KEY}),
    ("kv/txn", {"success": [{"request_range": {"key": KEY}}]}),
    ("watch", {"create_request": {"key": KEY}}),
    ("lease/keepalive", {"ID": 1}),
    *((f"{old}lease/timetolive", {"ID": 1, "keys": True}) for old in ("", "kv/")),
    *((f"{old}lease/leases", EMPTY) for old in ("", "kv/")),
    ("lock/lock", {"name": b64("lock"), "lease": 1}),
    ("lock/unlock", {"key": b64("lock/1")}),
    ("election/campaign", {"name": NAME, "lease": 1, "value": KEY}),
    ("election/leader", {"name": NAME}),
    ("election/observe", {"name": NAME}),
    *((f"election/{verb}", {"leader": LEADER}) for verb in ("proclaim", "resign")),
    ("kv/deleterange", {"key": KEY, "prev_kv": True}),
    ("kv/compaction", {"revision": 2}),
    *((f"{old}lease/revoke", {"ID": 1}) for old in ("", "kv/")),
    ("cluster/member/list", {}),
    *((f"maintenance/{verb}", EMPTY) for verb in "status alarm defragment hash hashkv".split()),
    ("maintenance/snapshot", {}),
    ("maintenance/transfer-leadership", {"targetID": 1}),
    ("auth/role/add", {"name": "r"}),
    ("auth/role/grant", {"name": "r", "perm": {"permType": "WRITE", "key": KEY}}),
    ("auth/user/add", {"name": "u", "password": "p"}),
    ("auth/user/changepw", {"name": "u", "password": "q"}),
    ("auth/user/grant", {"user": "u", "role": "r"}),
    ("auth/user/get", {"name": "u"}),
    ("auth/role/get", {"role": "r"}),
    *((f"auth/{verb}", EMPTY) for verb in ("user/list", "role/list", "status", "disable")),
    ("auth/authenticate", EMPTY),
    ("auth/user/revoke", {"name": "u", "role": "r"}),
    ("auth/role/revoke", {"role": "r", "key": KEY}),
    ("auth/user/delete", {"name": "u"}),
    ("auth/role/delete", {"role": "r"}),
]
OTHER_REQUESTS: list[tuple[str, str, Json | None]] = [
    *(("POST", f"/{version}/kv/range", {"key": KEY}) for version in ("v3alpha", "v3beta")),
    *(("GET", path, None) for path in ("/version", "/health", "/livez", "/readyz")),
]


def frame(kind: int, flags: int, stream: int, payload: bytes = b"") -> bytes:
    return len(payload).to_bytes(3) + bytes([kind, flags]) + stream.to_bytes(4) + payload


def grpc_status(store: Store, method: str) -> str:
    """Makes one call with the malformed message, on an HTTP/2 connection of its own."""
    assert store.tenant
    tls = tls_context(store.cluster.security.ca_file, store.tenant.certificate.with_suffix(""))
    tls.set_alpn_protocols(["h2"])
    host, decoder = etcd_host(1), hpack.Decoder()
    headers = {":method": "POST", ":scheme": "https", ":path": f"/{method}", ":authority": host}
    headers |= {"content-type": "application/grpc", "te": "trailers"}
    request = PREFACE + frame(SETTINGS, 0, 0)
    request += frame(HEADERS, END_HEADERS, 1, hpack.Encoder().encode(headers))
    request += frame(DATA, END_STREAM, 1, MALFORMED)
    plain = socket.create_connection((host, store.port), timeout=60)
    with tls.wrap_socket(plain, server_hostname=host) as stream, stream.makefile("rb") as frames:
        stream.sendall(request)
        while head := frames.read(9):
            payload = frames.read(int.from_bytes(head[:3]))
            if head[3] == HEADERS and (status := dict(decoder.decode(payload)).get("grpc-status")):
                return str(status)
    raise AssertionError(f"the call of {method} ended without a status")


def grpc_methods(store: Store) -> Iterator[str]:
    assert grpc_status(store, "etcdserverpb.KV/Misspelt") == UNIMPLEMENTED
    for service, names in METHODS.items():
        for name in names.split():
            if grpc_status(store, f"{service}/{name}") != UNIMPLEMENTED:
                yield f"grpc {service}/{name}"


def gateway_responses(store: Store) -> Iterator[tuple[str, Json]]:
    """Each request with its status, and the JSON of its response or of a stream's first message."""
    calls = [("POST", f"/v3/{path}", body) for path, body in CALLS]
    for method, path, body in [*calls, *OTHER_REQUESTS]:
        with contextlib.closing(store.connect(1, timeout=60)) as connection:
            connection.request(method, path, None if body is None else json.dumps(body))
            response = connection.getresponse()
            is_json = "json" in response.headers.get("Content-Type", "")
            content = json.loads(response.readline()) if is_json else {}
            yield f"gateway {method} {path} {response.status}", content
