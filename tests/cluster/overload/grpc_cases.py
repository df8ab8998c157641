"""The cases of the gRPC methods of a store. src/etcd/api has the numbers of the fields."""

import itertools
from collections.abc import Callable, Iterable

from harness import eventually
from protobuf import field
from stores import b64

from .grpc_calls import Grpc
from .http_requests import Http
from .shape import Case, Client, Fixed, Mode, Shape
from .testbed import Testbed

KV, LEASE, AUTH = "/etcdserverpb.KV/", "/etcdserverpb.Lease/", "/etcdserverpb.Auth/"
CLUSTER, MAINTENANCE = "/etcdserverpb.Cluster/", "/etcdserverpb.Maintenance/"
WATCH, HEALTH = "/etcdserverpb.Watch/Watch", "/grpc.health.v1.Health/"
LOCK, ELECTION = "/v3lockpb.Lock/", "/v3electionpb.Election/"

KEY_BYTES, OPERATIONS = 4000, 128
VALUE = bytes(1_500_000)
LARGE_VALUES = 10  # Their list is sent in pieces.
MANY_KEYS, LONG_KEYS, LEASES, NAMES = 5_000, 500, 200, 30
KEPT_LEASE, REVOKED_LEASE, FIRST_LEASE = 1, 2, 1000
READS = Mode.UNREAD | Mode.FORWARDED

# docs/use/etcd.md promises these results for responses that exceed the node's memory.
APPLIED = "grpc 2: etcdserver: request was applied"
NOT_FOUND, PRECONDITION, UNIMPLEMENTED = "grpc 5:", "grpc 9:", "grpc 12:"


def long_name(prefix: str, size: int = KEY_BYTES) -> bytes:
    return prefix.encode().ljust(size, b"x")


def span(prefix: bytes) -> bytes:
    """The first two fields of Range, DeleteRange and the creation of a watcher."""
    return field(1, prefix + b"/") + field(2, prefix + b"0")


def json_span(prefix: str) -> dict[str, str]:
    return {"key": b64(f"{prefix}/"), "range_end": b64(f"{prefix}0")}


def put(key: bytes, value: bytes = b"", lease: int = 0) -> bytes:
    return field(1, key) + field(2, value) + field(3, lease)


def fill(bed: Testbed, keys: Iterable[bytes], lease: int = 0) -> None:
    puts = [field(2, field(2, put(key, lease=lease))) for key in keys]
    firsts = range(0, len(puts), OPERATIONS)
    bed.call_stores(Grpc(KV + "Txn", b"".join(puts[n:n + OPERATIONS])) for n in firsts)


def grant(bed: Testbed, leases: Iterable[int]) -> None:
    for lease, store in itertools.product(leases, bed.stores):
        # A retry, or a lease that a burst has left, finds that the lease exists.
        bed.ask_store(store, "lease/grant", {"ID": lease, "TTL": 36_000}, "already exists")


def large_values(bed: Testbed, prefix: bytes = b"f") -> None:
    keys = (b"%s/%d" % (prefix, n) for n in range(LARGE_VALUES))
    bed.call_stores(Grpc(KV + "Put", put(key, VALUE)) for key in keys)


def many_keys(bed: Testbed) -> None:
    fill(bed, (b"m/%06d" % n for n in range(MANY_KEYS * bed.form.scale)))


def long_keys(bed: Testbed) -> None:
    grant(bed, [KEPT_LEASE])
    fill(bed, (long_name(f"l/{n}") for n in range(LONG_KEYS * bed.form.scale)), KEPT_LEASE)


def long_keys_to_delete(bed: Testbed) -> None:
    """In the long form they fill the 64 MiB that the keys of a lease may have."""
    grant(bed, [REVOKED_LEASE])
    count = 2 * LONG_KEYS * bed.form.scale ** 2
    fill(bed, (long_name(f"e/{n}") for n in range(count)), REVOKED_LEASE)
    # Behind the compactions of these writes, a deletion would wait until all of its calls time out.
    eventually(lambda: all(node.metric("multiraft_engine_level0_files") < 8 for node in bed.nodes),
               "level 0 is compacted", 180)


def many_leases(bed: Testbed) -> None:
    grant(bed, range(FIRST_LEASE, FIRST_LEASE + LEASES * bed.form.scale))


def rewrite_large_value(bed: Testbed) -> None:
    bed.call_any_store(Grpc(KV + "Put", put(b"f/0", VALUE)))


def write_small_value(bed: Testbed) -> None:
    bed.call_any_store(Grpc(KV + "Put", put(b"w", b"v" * 1000)))


def users_and_roles(bed: Testbed) -> None:
    """All have the longest names. The first user and the first role nearly fill their 64 KiB."""
    names = [long_name(str(n)) for n in range(NAMES * bed.form.scale ** 2)]
    for method in ("UserAdd", "RoleAdd"):
        bed.call_stores(Grpc(AUTH + method, field(1, name)) for name in names)
    first = field(1, names[0])
    bed.call_stores(Grpc(AUTH + "UserGrantRole", first + field(2, name)) for name in names[:15])
    permissions = (field(2, field(2, name)) for name in names[:15])
    bed.call_stores(Grpc(AUTH + "RoleGrantPermission", first + each) for each in permissions)


def elected_leader(bed: Testbed) -> None:
    bed.prepare_once(long_keys)
    bed.call_stores([Grpc(KV + "Put", put(b"v/1", VALUE, KEPT_LEASE))])


def call(method: str, *messages: bytes, streams: bool = False) -> Callable[[Client], Grpc]:
    return lambda _: Grpc(method, *messages, streams=streams)


def gateway(path: str, body: object) -> Callable[[Client], Http]:
    return lambda _: Http("POST", f"/v3/{path}", body)


def fixed(reason: str, method: str, message: bytes = b"", *expected: str) -> dict[str, Case]:
    return {method: Fixed(reason, call(method, message), expected)}


def refused(*methods: str) -> dict[str, Case]:
    reason = "it returns a constant error without reading the request"
    errors = (UNIMPLEMENTED, PRECONDITION)
    return {method: Fixed(reason, call(method, b""), errors) for method in methods}


def whole_store(method: str, modes: Mode) -> dict[str, Case]:
    needs = (large_values, many_keys)
    return {method: [Shape("whole store", call(method, b""), 10, 20, modes=modes, needs=needs)]}


def compaction(client: Client) -> Grpc:
    bed = client.bed
    responses = (bed.ask_store(store, "kv/put", {"key": b64("c")}) for store in bed.stores)
    revision = min(int(response["header"]["revision"]) for response in responses)
    return Grpc(KV + "Compact", field(1, revision) + field(2, True))


def contender(method: str, value: bytes = b"") -> Callable[[Client], Grpc]:
    """The first client of each store wins, and the others wait behind it."""
    def request(client: Client) -> Grpc:
        name = long_name(f"n/{method}/{client.mode}", KEY_BYTES - 20)
        return Grpc(method, field(1, name) + field(2, FIRST_LEASE + client.number) + value)

    return request


def watchers(creation: bytes, count: int) -> Callable[[Client], Grpc]:
    return call(WATCH, *[field(1, creation)] * count, streams=True)


SORTED_BY_VALUE = field(5, 2) + field(6, 4)
COUNT = span(b"m") + field(9, True)
COMPARE_ALL = field(1, field(1, 1) + field(3, b"m/") + field(4, 0) + field(64, b"m0"))
READ_MANY = field(2, field(1, span(b"m") + field(3, 500)))
WRITE_LONG = b"".join(field(2, field(2, put(long_name(f"p/{n}"), bytes(7000)))) for n in range(128))

KEY_CASES: dict[str, Case] = {
    KV + "Range": [
        Shape("large values", call(KV + "Range", span(b"f")), 10, 10, modes=READS,
              needs=(large_values,)),
        Shape("large values as JSON", gateway("kv/range", json_span("f")), 60, modes=Mode.UNREAD,
              needs=(large_values,)),
        Shape("one large value", call(KV + "Range", field(1, b"f/0")), 10, 100, modes=READS,
              needs=(large_values,)),
        Shape("many keys, sorted", call(KV + "Range", span(b"m") + SORTED_BY_VALUE), 10, 100,
              modes=READS, needs=(many_keys,)),
        Shape("count", call(KV + "Range", COUNT), 10, 1000, needs=(many_keys,)),
    ],
    KV + "Put": [
        Shape("largest value", call(KV + "Put", put(b"p/large", VALUE) + field(4, True)), 50, 10,
              modes=READS, expected=(APPLIED,)),
        Shape("largest value as JSON", gateway("kv/put", {"key": b64("p"), "value": b64(VALUE)}),
              400),
    ],
    KV + "DeleteRange": [
        Shape("long keys", call(KV + "DeleteRange", span(b"e") + field(3, True)), 10, 10,
              modes=READS, before=long_keys_to_delete, expected=(APPLIED,)),
    ],
    KV + "Txn": [
        Shape("longest writes", call(KV + "Txn", WRITE_LONG), 50, 10, alone=()),
        Shape("many reads", call(KV + "Txn", READ_MANY * OPERATIONS), 10, 10, modes=READS,
              needs=(many_keys,), alone=()),
        Shape("a write with many reads",
              call(KV + "Txn", READ_MANY * (OPERATIONS - 1) + field(2, field(2, put(b"p/small")))),
              10, 4, modes=READS, needs=(many_keys,), expected=(APPLIED,), alone=()),
        Shape("a write with many comparisons",
              call(KV + "Txn", COMPARE_ALL * OPERATIONS + field(2, field(2, put(b"p/small")))),
              2, 4, needs=(many_keys,), alone=()),
    ],
    KV + "Compact": [
        Shape("long history", compaction, 10, 10, before=long_keys_to_delete,
              expected=("grpc 11: etcdserver: mvcc: required revision has been compacted",)),
    ],
    WATCH: [
        Shape("large values", watchers(span(b"f") + field(6, True), 10), 10, 10, modes=READS,
              waits=True, needs=(large_values,), meanwhile=rewrite_large_value),
        Shape("large values as JSON", gateway("watch", {"create_request": json_span("f")}), 400,
              modes=Mode.UNREAD, waits=True, meanwhile=rewrite_large_value),
        Shape("many watchers", watchers(field(1, b"w"), 200), 10, 10, modes=READS, waits=True,
              meanwhile=write_small_value),
        Shape("longest keys", watchers(field(1, long_name("w")) + field(2, long_name("x")), 1000),
              10, 10, modes=READS, waits=True),
    ],
    **refused(KV + "RangeStream"),
}

LEASE_CASES: dict[str, Case] = {
    **fixed("it writes one row, and a node keeps at most 1,000,000 leases", LEASE + "LeaseGrant",
            field(1, 36_000)),
    LEASE + "LeaseRevoke": [
        Shape("long keys", call(LEASE + "LeaseRevoke", field(1, REVOKED_LEASE)), 10, 10,
              before=long_keys_to_delete, expected=(NOT_FOUND,)),
    ],
    LEASE + "LeaseKeepAlive": [
        Shape("pipelined",
              call(LEASE + "LeaseKeepAlive", *[field(1, KEPT_LEASE)] * 1000, streams=True), 10, 100,
              modes=READS, needs=(long_keys,)),
    ],
    LEASE + "LeaseTimeToLive": [
        Shape("long keys", call(LEASE + "LeaseTimeToLive", field(1, KEPT_LEASE) + field(2, True)),
              10, 50, modes=READS, needs=(long_keys,)),
    ],
    LEASE + "LeaseLeases": [
        Shape("many leases", call(LEASE + "LeaseLeases", b""), 10, 200, modes=READS,
              needs=(many_leases,)),
    ],
}

NO_LEADER = field(1, field(1, b"v") + field(2, long_name("v/none")) + field(3, 1) + field(4, 1))
CONTEST_CASES: dict[str, Case] = {
    LOCK + "Lock": [
        # The calls of a client share one key, which a refused call deletes.
        Shape("many waiters", contender(LOCK + "Lock"), LEASES, 10, variants=0, waits=True,
              needs=(many_leases,), expected=("grpc 2: mutex: session is expired",)),
    ],
    **fixed("it deletes one key", LOCK + "Unlock", field(1, long_name("none"))),
    ELECTION + "Campaign": [
        Shape("largest values", contender(ELECTION + "Campaign", field(3, VALUE[:1_400_000])), 20,
              20, variants=0, waits=True, needs=(many_leases,)),
    ],
    ELECTION + "Proclaim": [
        Shape("largest value", call(ELECTION + "Proclaim", NO_LEADER + field(2, VALUE)), 50, 10,
              expected=("grpc 2: election: not leader",)),
    ],
    ELECTION + "Leader": [
        Shape("largest value", call(ELECTION + "Leader", field(1, b"v")), 10, 100, modes=READS,
              needs=(elected_leader,)),
        Shape("many candidates", call(ELECTION + "Leader", field(1, b"m")), 10, 100,
              needs=(many_keys,)),
    ],
    ELECTION + "Observe": [
        Shape("largest value", call(ELECTION + "Observe", field(1, b"v"), streams=True), 10, 100,
              modes=READS, waits=True, needs=(elected_leader,)),
    ],
    **fixed("it deletes one key", ELECTION + "Resign", NO_LEADER),
}

MAINTENANCE_CASES: dict[str, Case] = {
    **fixed("a group has at most 64 members", CLUSTER + "MemberList"),
    **refused(*(f"{CLUSTER}Member{verb}" for verb in ("Add", "Remove", "Update", "Promote"))),
    **fixed("it reads a few counters", MAINTENANCE + "Status"),
    **fixed("it reads a few counters", MAINTENANCE + "Alarm"),
    **fixed("it does nothing", MAINTENANCE + "Defragment"),
    **fixed("it sends one message", MAINTENANCE + "MoveLeader", field(1, 1)),
    **refused(MAINTENANCE + "Downgrade"),
    **whole_store(MAINTENANCE + "Hash", Mode.FORWARDED),
    **whole_store(MAINTENANCE + "HashKV", Mode.FORWARDED),
    **whole_store(MAINTENANCE + "Snapshot", READS),
    **fixed("its response is a constant", HEALTH + "Check"),
    HEALTH + "Watch": [
        Shape("many streams", call(HEALTH + "Watch", b"", streams=True), 10, 1000, waits=True),
    ],
}


def auth_shape(name: str, message: bytes, modes: Mode, *expected: str) -> dict[str, Case]:
    shape = Shape("longest names", call(AUTH + name, message), 10, 100, modes=modes,
                  needs=(users_and_roles,), expected=expected, alone=(Mode.UNREAD,))
    return {AUTH + name: [shape]}


FIRST, NOBODY = field(1, long_name("0")), field(1, long_name("none"))
AUTH_CASES: dict[str, Case] = {
    **refused(AUTH + "AuthEnable", AUTH + "Authenticate"),
    **fixed("its response is a constant", AUTH + "AuthDisable"),
    **fixed("it reads one counter", AUTH + "AuthStatus"),
    **fixed("it deletes one row", AUTH + "UserDelete", NOBODY, PRECONDITION),
    **fixed("it changes at most 1,000 users", AUTH + "RoleDelete", NOBODY, PRECONDITION),
    **auth_shape("UserAdd", FIRST, Mode.DIRECT, PRECONDITION),
    **auth_shape("RoleAdd", FIRST, Mode.DIRECT, PRECONDITION),
    **auth_shape("UserGet", FIRST, Mode.UNREAD),
    **auth_shape("UserList", b"", Mode.UNREAD),
    **auth_shape("RoleGet", FIRST, Mode.UNREAD),
    **auth_shape("RoleList", b"", Mode.UNREAD),
    # These read the row of the user with the most roles, or of the role with the most grants.
    **auth_shape("UserChangePassword", FIRST, Mode.DIRECT),
    **auth_shape("UserGrantRole", FIRST + field(2, long_name("1")), Mode.DIRECT),
    **auth_shape("UserRevokeRole", FIRST + field(2, b"none"), Mode.DIRECT, PRECONDITION),
    **auth_shape("RoleGrantPermission", FIRST + field(2, field(2, b"k")), Mode.DIRECT),
    **auth_shape("RoleRevokePermission", FIRST + field(2, b"none"), Mode.DIRECT, PRECONDITION),
}

CASES = KEY_CASES | LEASE_CASES | CONTEST_CASES | MAINTENANCE_CASES | AUTH_CASES
