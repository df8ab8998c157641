"""The cases of the HTTP routes that read, write and watch keys."""

import dataclasses
import functools
import json
import struct
from collections.abc import Callable, Iterable
from typing import Any

import bundles

from .http_requests import Http
from .shape import Client, Mode, Shape
from .testbed import GROUP, SPLIT_PREFIX, Testbed

Json = dict[str, Any]

MIB = 1 << 20
KEY_BYTES, VALUE_BYTES, ITEMS = 4096, 8 * MIB, 1024
MANY_KEYS, LONG_KEYS, RANGES = 10_000, 1_000, 16
COUNTS = 500  # Each takes 8 KiB of a transaction's 4 MiB.
OVERLAPS = 8
BUNDLE_REQUESTS, BUNDLE_BYTES = 64, 64 << 10
READS = Mode.UNREAD | Mode.FORWARDED
# Without the lock, a node needs many seconds to serve these shapes.
ONLY_LOCKED = (Mode.LOCKED,)


def put(key: str, value: str = "") -> Json:
    return {"put": {"key": key, "value": value}}


def get(key: str) -> Json:
    return {"get": {"key": key}}


def span(start: str, end: str, count: int) -> Json:
    return {"start": start, "end": end, "count": count}


def long_key(prefix: str) -> str:
    return prefix.ljust(KEY_BYTES, "x")


def largest_value(bed: Testbed) -> str:
    return bed.form.filler * VALUE_BYTES


@functools.cache
def short_gets(count: int) -> str:
    return json.dumps([get(f"c/#/{n}") for n in range(count)])[1:-1]


def many_gets(field: str, client: Client, *first: Json) -> bytes:
    """The body with the most operations, on keys that no other client uses.

    They are below the locked key, so that the request holds all of them while it waits.
    """
    gets = short_gets(ITEMS - len(first)).replace("#", str(client.number))
    return f'{{"{field}":{json.dumps(first)[:-1]},{gets}]}}'.encode()


def boundaries(bed: Testbed) -> list[str]:
    """They differ only at their ends, so that the position of a watch fits into its limit."""
    prefix = long_key(SPLIT_PREFIX)[:-5]
    return [f"{prefix}{n:04}" for n in range(RANGES * bed.form.scale)]


def many_ranges(bed: Testbed) -> None:
    keys = boundaries(bed)
    for first in range(0, len(keys), 8):
        bed.ask("POST", "/v1/ranges/split", {"keys": keys[first:first + 8]})


def large_values_in_many_ranges(bed: Testbed) -> None:
    bed.prepare_once(many_ranges)
    for key in boundaries(bed)[:RANGES]:
        bed.ask("PUT", f"/v1/kv/{key}", b"v" * 2 * MIB)


class Space:
    """The sharded keyspace or an explicit group, which have the same routes.

    The keys are, in their order: those of transactions (c), the locked key, those that get deleted
    (e/), large values (f/), small ones (g), long keys (l/), many short keys (m/), and those that
    shapes write (p/). Keys from t/ on are in another range once the keyspace has been split.
    """

    def __init__(self, base: str, route: str, locks: Mode) -> None:
        self.base = base
        self.route = route
        self.writes = Mode.FORWARDED | locks
        self.reads = READS | locks

    def http(self, client: Client, method: str, path: str, body: object = b"", **more: str) -> Http:
        if self.base != "/v1" and client.forward:
            path += ("&" if "?" in path else "?") + client.forward
        return Http(method, self.base + path, body, **more)

    def fill(self, bed: Testbed, keys: Iterable[str]) -> None:
        puts = [put(key) for key in keys]
        for first in range(0, len(puts), 1000):
            bed.ask("POST", f"{self.base}/txn", {"then": puts[first:first + 1000]})

    def large_value(self, bed: Testbed) -> None:
        bed.ask("PUT", f"{self.base}/kv/f/0", largest_value(bed).encode())

    def small_value(self, bed: Testbed) -> None:
        bed.ask("PUT", f"{self.base}/kv/g", b"v" * 2000)

    def long_keys(self, bed: Testbed) -> None:
        self.fill(bed, (long_key(f"l/{n:06}") for n in range(LONG_KEYS * bed.form.scale)))

    def many_keys(self, bed: Testbed) -> None:
        self.fill(bed, (f"m/{n:06}" for n in range(MANY_KEYS * bed.form.scale)))

    def long_keys_to_delete(self, bed: Testbed) -> None:
        count = 3 * LONG_KEYS * bed.form.scale ** 2
        self.fill(bed, (long_key(f"e/{n:06}") for n in range(count)))

    def many_keys_to_delete(self, bed: Testbed) -> None:
        self.fill(bed, (f"e/{n:06}" for n in range(2 * MANY_KEYS * bed.form.scale)))

    def delete_keys(self, bed: Testbed) -> None:
        bed.ask("DELETE", f"{self.base}/kv?prefix=e/")

    def cases(self) -> dict[str, list[Shape]]:
        return {
            f"GET {self.route}/kv/{{key}}": self.gets(),
            f"PUT {self.route}/kv/{{key}}": self.puts(),
            f"DELETE {self.route}/kv/{{key}}": self.deletes(),
            f"GET {self.route}/kv": self.lists(),
            f"DELETE {self.route}/kv": self.range_deletes(),
            f"POST {self.route}/txn": self.transactions(),
            f"GET {self.route}/watch": self.watches(),
        }

    def gets(self) -> list[Shape]:
        def read(client: Client, key: str, header: str = "") -> Http:
            return self.http(client, "GET", f"/kv/{client.key(key)}", header=header)

        return [
            Shape("largest value as JSON", lambda c: read(c, "f/0", "Accept: application/json"),
                  100, modes=READS, needs=(self.large_value,)),
            Shape("pipelined", lambda c: read(c, "g"), 200, 64, modes=self.reads,
                  needs=(self.small_value,)),
        ]

    def puts(self) -> list[Shape]:
        def write(client: Client) -> Http:
            value = largest_value(client.bed).encode()
            return self.http(client, "PUT", f"/kv/{client.key('p/large')}", value)

        return [Shape("largest value", write, 100, modes=self.writes)]

    def deletes(self) -> list[Shape]:
        def delete(client: Client) -> Http:
            return self.http(client, "DELETE", f"/kv/{client.key(long_key('p/'))}")

        return [Shape("longest key", delete, 200, 16, modes=self.writes)]

    def lists(self) -> list[Shape]:
        def scan(client: Client, start: str, query: str = "limit=10000") -> Http:
            return self.http(client, "GET", f"/kv?start={client.key(start)}&{query}")

        count = f"end={long_key('n')}&count_only=true"
        return [
            Shape("largest value", lambda c: scan(c, "f/"), 100, modes=READS,
                  needs=(self.large_value,)),
            Shape("long keys", lambda c: scan(c, "l/"), 200, modes=READS, needs=(self.long_keys,)),
            Shape("many keys", lambda c: scan(c, "m/"), 400, modes=self.reads,
                  needs=(self.many_keys,)),
            Shape("count", lambda c: scan(c, long_key("l"), count), 128, 32, modes=self.writes,
                  needs=(self.many_keys,), alone=ONLY_LOCKED),
        ]

    def range_deletes(self) -> list[Shape]:
        def delete(client: Client) -> Http:
            return self.http(client, "DELETE", f"/kv?start={client.key('e/')}&end={long_key('e0')}")

        return [
            Shape("long keys", delete, 50, before=self.long_keys_to_delete),
            Shape("long bounds", delete, 200, 16, modes=self.writes, alone=()),
        ]

    def transactions(self) -> list[Shape]:
        def run(client: Client, body: object) -> Http:
            return self.http(client, "POST", "/txn", body)

        def largest(client: Client) -> Http:
            puts = [put(long_key(f"p/{n}")) for n in range(1000)]
            value = largest_value(client.bed)[:-MIB]  # The limit of the body includes the keys.
            return run(client, {"then": [put(client.key("p/large"), value), *puts]})

        def many_reads(client: Client) -> Http:
            return run(client, many_gets("then", client, get(client.key("g"))))

        def remembered(client: Client) -> Http:
            header = f"Idempotency-Key: {client.mode}-{client.number}"
            body = {"then": [get("f/0"), put("p/small")]}
            return self.http(client, "POST", "/txn", body, header=header)

        def many_counts(client: Client) -> Http:
            """Each span has its own place in the queue, and each count reads three keys."""
            spans = [span(f"m/{9 * n:06}", f"m/{9 * n + 8:06}", 2) for n in range(COUNTS)]
            return run(client, {"compare": spans, "then": [put(client.key("p/small"))]})

        def highest_count(client: Client) -> Http:
            spans = [span(client.key("l/"), long_key("n"), ITEMS)]
            return run(client, {"compare": spans, "then": [put("p/small")]})

        def counted_value(client: Client) -> Http:
            spans = [span("f/", f"f/1{n}", 1) for n in range(OVERLAPS)]
            return run(client, {"compare": spans, "then": [put("p/small")]})

        return [
            Shape("many counts", many_counts, 200, modes=self.writes, needs=(self.many_keys,),
                  alone=ONLY_LOCKED),
            Shape("count of long keys", highest_count, 100, modes=self.writes,
                  needs=(self.long_keys,)),
            Shape("counts of the largest value", counted_value, 25, needs=(self.large_value,),
                  expected=("413",)),
            Shape("largest body", largest, 60, modes=self.writes, alone=ONLY_LOCKED),
            Shape("many reads", many_reads, 1000, variants=0, modes=self.writes, alone=ONLY_LOCKED),
            Shape("largest result, remembered", remembered, 25, variants=0, modes=READS,
                  needs=(self.large_value,), alone=()),
        ]

    def watches(self) -> list[Shape]:
        def watch(client: Client, prefix: str) -> Http:
            return self.http(client, "GET", f"/watch?prefix={prefix}")

        return [
            Shape("largest value", lambda c: watch(c, "f/"), 100, modes=READS, waits=True,
                  meanwhile=self.large_value),
            Shape("large deletion", lambda c: watch(c, "e/"), 600, modes=READS, waits=True,
                  before=self.many_keys_to_delete, meanwhile=self.delete_keys),
        ]


KEYSPACE = Space("/v1", "/v1", Mode.LOCKED)
EXPLICIT = Space(f"/v1/groups/{GROUP}", "/v1/groups/{group}", Mode.DIRECT)


def many_locks(client: Client) -> Http:
    """Each range keeps copies of the first key, so that key is as long as it can be."""
    number = client.number
    first = put(long_key(f"c.{number}")), get(client.key(f"g/{number}")), put(f"t/{number}")
    return Http("POST", "/v1/txn", many_gets("then", client, *first))


def large_read_before_a_lock(client: Client) -> Http:
    return Http("POST", "/v1/txn", {"then": [get("f/0"), put(client.key("g/0")), put("t/0")]})


def in_each_range(client: Client) -> list[Json]:
    return [get(key) for key in boundaries(client.bed)]


def lock_each_range(client: Client) -> Http:
    puts = [put(key + "y") for key in boundaries(client.bed)]
    return Http("POST", "/v1/txn", {"then": [*puts, put(client.key("g/0"))]})


def many_span_locks(client: Client) -> Http:
    """The bounds are as long as they can be, and no other client needs these spans."""
    starts = (long_key(f"c/{client.number}/{n}/") for n in range(COUNTS))
    spans = [span(start, start[:-1] + "y", 0) for start in starts]
    # No shape writes this key. A transaction whose comparison fails need not wait for the lock.
    return Http("POST", "/v1/txn", {"compare": [{"key": "t/absent", "exists": False}, *spans],
                                    "then": [put(client.key("g/0"))]})


def counts_in_each_range(client: Client) -> Http:
    """The coordinator has to divide each of these spans at all the long boundaries."""
    spans = [span(SPLIT_PREFIX, boundaries(client.bed)[RANGES - 1], 0)] * OVERLAPS
    return Http("POST", "/v1/txn", {"compare": spans, "then": [put(client.key("g/0"))]})


def spans_of_each_range(client: Client) -> list[Json]:
    return [{"start": SPLIT_PREFIX, "end": boundaries(client.bed)[RANGES - 1]}] * OVERLAPS


def refresh_each_range(client: Client) -> Http:
    return Http("POST", "/v1/txn/refresh", {"keys": spans_of_each_range(client)})


def reserve_many_keys(client: Client) -> Http:
    """No other client needs these keys, and no commit follows."""
    keys = [{"key": f"c/{client.number}/reserved/{n}", "mode": "write"} for n in range(1024)]
    reserve = {"id": str(1 + client.number), "ms": 2000}
    return Http("POST", "/v1/txn/refresh", {"keys": keys, "reserve": reserve})


def release_each_range(client: Client) -> Http:
    return Http("POST", "/v1/txn/release", {"id": "1", "keys": spans_of_each_range(client)})


def write_to_each_range(bed: Testbed) -> None:
    """The watches may hold all memory of their tenant, so another node forwards the writes."""
    for key in boundaries(bed):
        answer = bed.nodes[1].ask("PUT", f"/v1/kv/{key}y", b"", again=(429, 503, 504))
        assert answer.status == 204, answer


def largest_batch(client: Client) -> Http:
    operation = put(client.key("p/large"), largest_value(client.bed))
    return Http("POST", "/v1/batch", {"ops": [operation]})


def longest_batch(client: Client) -> Http:
    return Http("POST", "/v1/batch", many_gets("ops", client, put(client.key("p/small"))))


def bundle_of(method: str, key: str, value_bytes: int = 0,
              query: str = "") -> Callable[[Client], Http]:
    def bundle(client: Client) -> Http:
        request = bundles.request(method, f"/v1/kv/{client.key(key)}{query}", b"v" * value_bytes)
        count = min(BUNDLE_REQUESTS, BUNDLE_BYTES // len(request))
        return Http("POST", "/v1/bundle", request * count)

    return bundle


def original(client: Client, method: str, path: str, body: object = b"") -> Http:
    return Http(method, f"/{GROUP}{path}?{client.forward}".rstrip("?"), body)


def original_write(method: str) -> list[Shape]:
    def write(client: Client) -> Http:
        return original(client, method, "", {"Key": "p/large", "Value": largest_value(client.bed)})

    return [Shape("largest value", write, 80)]


def backup_piece(client: Client) -> Http:
    """A load command of docs/formats/kv.md, with the most data that it may have."""
    rows = [(long_key(f"p/{n}").encode(), b"" if n else bytes(VALUE_BYTES)) for n in range(1000)]
    pieces = [struct.pack("<BBHQH", 1, 12, 0, 1, len(rows))]
    for key, value in rows:
        pieces += [struct.pack("<HI", len(key), 8 + len(value)), key, struct.pack("<Q", 1), value]
    return EXPLICIT.http(client, "POST", "/load", b"".join(pieces))


def mostly_mixed(cases: dict[str, list[Shape]]) -> dict[str, list[Shape]]:
    """For routes that share their handlers with the keyspace, but not their way of forwarding."""
    return {
        route: [dataclasses.replace(each, alone=(READS,) if each.waits else ()) for each in shapes]
        for route, shapes in cases.items()
    }


ACROSS_RANGES = {
    "POST /v1/txn": [
        # test_overload.py sends this shape alone.
        Shape("many locks", many_locks, 800, variants=0, modes=KEYSPACE.writes,
              needs=(many_ranges,), alone=()),
        Shape("largest value, across ranges", large_read_before_a_lock, 100, modes=KEYSPACE.reads,
              needs=(many_ranges, KEYSPACE.large_value), alone=ONLY_LOCKED),
        Shape("many ranges", lock_each_range, 200, modes=KEYSPACE.writes, needs=(many_ranges,),
              alone=ONLY_LOCKED),
        Shape("many span locks", many_span_locks, 60, variants=0, modes=KEYSPACE.writes,
              needs=(many_ranges,), alone=ONLY_LOCKED),
        Shape("counts of many ranges", counts_in_each_range, 60, modes=KEYSPACE.writes,
              needs=(many_ranges,), expected=("413",)),
    ],
    "GET /v1/watch": [
        Shape("many ranges", lambda c: Http("GET", f"/v1/watch?prefix={SPLIT_PREFIX}"), 200,
              modes=READS, waits=True, needs=(many_ranges,), meanwhile=write_to_each_range,
              alone=(READS,)),
    ],
}

ORIGINAL_ROUTES = {
    "PUT /{group}": original_write("PUT"),
    "POST /{group}": original_write("POST"),
    "GET /{group}/{key}": [
        Shape("largest value", lambda c: original(c, "GET", "/f%2F0"), 100, modes=READS,
              needs=(EXPLICIT.large_value,)),
    ],
    "DELETE /{group}/{key}": [
        Shape("longest key", lambda c: original(c, "DELETE", f"/{long_key('p')}"), 200, 16),
    ],
}

CASES: dict[str, list[Shape]] = {
    **{route: shapes + ACROSS_RANGES.get(route, []) for route, shapes in KEYSPACE.cases().items()},
    **mostly_mixed(EXPLICIT.cases() | ORIGINAL_ROUTES),
    "POST /v1/txn/refresh": [
        Shape("spans of many ranges", refresh_each_range, 200, needs=(many_ranges,)),
        Shape("many reserved keys", reserve_many_keys, 200, variants=0),
    ],
    "POST /v1/txn/release": [
        Shape("spans of many ranges", release_each_range, 200, needs=(many_ranges,)),
    ],
    "POST /v1/batch": [
        Shape("largest value", largest_batch, 80, modes=KEYSPACE.writes, alone=()),
        Shape("many operations", longest_batch, 800, variants=0, modes=KEYSPACE.writes,
              needs=(many_ranges,), alone=()),
        Shape("large results of many ranges",
              lambda c: Http("POST", "/v1/batch", {"ops": in_each_range(c)}), 50, modes=READS,
              needs=(large_values_in_many_ranges,)),
    ],
    "POST /v1/bundle": [
        Shape("most writes", bundle_of("PUT", "p/small", 960), 1000, modes=KEYSPACE.writes),
        Shape("small values", bundle_of("GET", "g"), 1000, modes=READS,
              needs=(KEYSPACE.small_value,)),
        Shape("largest values", bundle_of("GET", "f/0"), 20, modes=READS,
              needs=(KEYSPACE.large_value,), alone=()),
        Shape("most requests in progress", bundle_of("GET", "g", query=bundles.WAITING_READ), 400,
              modes=Mode.DIRECT),
    ],
    "GET /v1/groups/{group}/backup": [
        Shape("large group", lambda c: EXPLICIT.http(c, "GET", "/backup"), 100, modes=READS,
              needs=(EXPLICIT.large_value, EXPLICIT.long_keys)),
    ],
    "POST /v1/groups/{group}/load": [Shape("largest piece", backup_piece, 80, alone=())],
}
