"""The cases of snapshots, feeds and backups, and of requests beside pins that nobody reads."""

import functools
from collections.abc import Callable
from typing import Any

from . import key_cases
from .http_requests import Http
from .key_cases import KEYSPACE, MIB, READS, Json, long_key, many_ranges, put
from .key_cases import write_to_each_range
from .shape import Case, Client, Fixed, Mode, Shape
from .testbed import LOCKED_KEY, SPLIT_PREFIX, Testbed

PINNED_PREFIX, OLD_PREFIX = "q/", "qq/"
OLD_KEYS = [f"{OLD_PREFIX}{n}" for n in range(50)]
DAY_S, FEEDS, FORGOTTEN_SNAPSHOTS, POSITION_BYTES = 86_400, 200, 8, 32 * MIB
WIDE_FEED = "/v1/feeds/wide"
CHECKPOINTS = f"/v1/watch?prefix={SPLIT_PREFIX}&checkpoint=100ms"
GONE = ("410",)  # Other shapes may have filled the history, so that its pins were dropped.


def abandon_readers(bed: Testbed) -> None:
    """A dead consumer and forgotten snapshots. If the feed was lost, this pins it again."""
    bed.ask("PUT", "/v1/feeds/dead", {"prefix": PINNED_PREFIX})
    for _ in range(FORGOTTEN_SNAPSHOTS):
        # The range may have all the snapshots that it can.
        bed.leader.request("POST", "/v1/snapshots", {"prefix": PINNED_PREFIX, "ttl": 30}, None, 60)


def pinned_keys_to_delete(bed: Testbed) -> None:
    KEYSPACE.fill(bed, (long_key(f"{PINNED_PREFIX}{n:06}") for n in range(3000 * bed.form.scale)))
    abandon_readers(bed)


def store_large_old_values(bed: Testbed) -> None:
    for key in OLD_KEYS:
        bed.ask("PUT", f"/v1/kv/{key}", b"v" * 8 * MIB)


def old_values_under_a_feed(bed: Testbed) -> None:
    store_large_old_values(bed)
    bed.ask("PUT", "/v1/feeds/old", {"prefix": OLD_PREFIX})


def old_values_under_a_snapshot(bed: Testbed) -> None:
    store_large_old_values(bed)
    bed.ask("POST", "/v1/snapshots", {"prefix": OLD_PREFIX, "ttl": 30})


def on_large_old_values(request: Callable[[Client], Http], clients: int) -> list[Shape]:
    return [
        Shape(f"small, on large old values under a {pin}", request, clients, variants=0,
              before=before)
        for pin, before in (("feed", old_values_under_a_feed),
                            ("snapshot", old_values_under_a_snapshot))
    ]


def many_feeds(bed: Testbed) -> None:
    for number in range(FEEDS * bed.form.scale // 4):
        bed.ask("PUT", f"/v1/feeds/{number:064}", {"prefix": f"r/{number}".ljust(256, "\x01")})


def wide_feed(bed: Testbed) -> None:
    bed.prepare_once(many_ranges)
    bed.ask("PUT", WIDE_FEED, {"prefix": SPLIT_PREFIX})


@functools.cache
def _snapshot(bed: Testbed, _cluster: Any, prefix: str, _purpose: str) -> Json:
    return dict(bed.ask("POST", "/v1/snapshots", {"prefix": prefix, "ttl": DAY_S}))


def snapshot(client: Client, prefix: str = SPLIT_PREFIX, purpose: str = "reads") -> Json:
    """One for each cluster. Nobody releases it, unless that is its purpose."""
    return _snapshot(client.bed, client.bed.cluster, prefix, purpose)


def take_snapshot(**span: str) -> Callable[[Client], Http]:
    return lambda client: Http("POST", "/v1/snapshots", {**span, "ttl": 1})


def await_room_for_cuts(bed: Testbed) -> None:
    """Earlier shapes may have used up the pins of the ranges, or their time for holds."""
    taken = bed.ask("POST", "/v1/snapshots", {"prefix": SPLIT_PREFIX})
    bed.ask("DELETE", f"/v1/snapshots/{taken['id']}")


def overwrite_large_value(client: Client) -> Http:
    return Http("PUT", f"/v1/kv/{PINNED_PREFIX}large", b"v" * 8 * MIB)


def overwrite_many_keys(client: Client) -> Http:
    return Http("POST", "/v1/txn", {"then": [put(f"{PINNED_PREFIX}{n}") for n in range(1000)]})


def write_as_former_holder(client: Client) -> Http:
    writes = [{"key": f"{PINNED_PREFIX}{n}", "value": "v" * 1000} for n in range(1000)]
    return Http("POST", "/v1/fences/1/writes", {"token": "1", "writes": writes})


def with_position(path: str, client: Client) -> Http:
    return Http("POST", path, {"position": snapshot(client)["position"]})


def longest_position(path: str) -> Shape:
    body = {"position": "1" * (POSITION_BYTES - 100)}
    return Shape("longest position", lambda c: Http("POST", path, body), 80, modes=Mode.DIRECT,
                 needs=(wide_feed,), expected=("400",))


# Further shapes for routes of key_cases.
UNDER_PINS: dict[str, list[Shape]] = {
    "PUT /v1/kv/{key}": [
        Shape("largest value, under abandoned pins", overwrite_large_value, 40,
              needs=(abandon_readers,), before=abandon_readers),
        *on_large_old_values(
            lambda c: Http("PUT", f"/v1/kv/{OLD_KEYS[c.number % len(OLD_KEYS)]}", b"v"), 50),
    ],
    "POST /v1/txn": [
        Shape("many keys, under abandoned pins", overwrite_many_keys, 100,
              needs=(abandon_readers,), before=abandon_readers),
        *on_large_old_values(
            lambda c: Http("POST", "/v1/txn", {"then": [put(key) for key in OLD_KEYS]}), 4),
    ],
    "DELETE /v1/kv": [
        Shape("long keys, under abandoned pins",
              lambda c: Http("DELETE", f"/v1/kv?prefix={PINNED_PREFIX}"), 20,
              before=pinned_keys_to_delete),
    ],
    "GET /v1/kv": [
        Shape("long keys of a snapshot",
              lambda c: Http("GET", f"/v1/kv?limit=1000&snapshot={snapshot(c, 'l/')['id']}"), 100,
              modes=READS, needs=(KEYSPACE.long_keys,), expected=GONE),
    ],
    "GET /v1/watch": [
        Shape("cuts in a loop", lambda c: Http("GET", CHECKPOINTS), 100, modes=READS, waits=True,
              needs=(many_ranges,), meanwhile=write_to_each_range, alone=(Mode.DIRECT, READS)),
    ],
}

CASES: dict[str, Case] = {
    **{route: [*key_cases.CASES[route], *shapes] for route, shapes in UNDER_PINS.items()},
    "POST /v1/snapshots": [
        # A range with the longest boundaries has room for only seven snapshots.
        Shape("cuts in a loop", take_snapshot(prefix=SPLIT_PREFIX), 50, 8, needs=(many_ranges,),
              before=await_room_for_cuts, meanwhile=write_to_each_range),
        Shape("many at once", take_snapshot(prefix=LOCKED_KEY[0]), 200, 8,
              modes=Mode.FORWARDED | Mode.LOCKED),
    ],
    "GET /v1/snapshots": [
        Shape("many ranges", lambda c: Http("GET", "/v1/snapshots"), 100, needs=(many_ranges,)),
    ],
    "GET /v1/snapshots/{snapshot}": [
        Shape("many ranges", lambda c: Http("GET", f"/v1/snapshots/{snapshot(c)['id']}"), 100,
              needs=(many_ranges,), expected=GONE),
    ],
    "PATCH /v1/snapshots/{snapshot}": [
        Shape("many ranges",
              lambda c: Http("PATCH", f"/v1/snapshots/{snapshot(c)['id']}", {"ttl": DAY_S}), 100,
              needs=(many_ranges,), expected=GONE),
    ],
    "DELETE /v1/snapshots/{snapshot}": [
        Shape("many ranges",
              lambda c: Http("DELETE", f"/v1/snapshots/{snapshot(c, purpose='release')['id']}"),
              100, needs=(many_ranges,)),
    ],
    "PUT /v1/feeds/{feed}": [
        Shape("many ranges", lambda c: Http("PUT", WIDE_FEED, {"prefix": SPLIT_PREFIX}), 100,
              needs=(many_ranges,)),
    ],
    "DELETE /v1/feeds/{feed}": Fixed(
        "it removes one record of the registry, and the leaders free the rows at their own pace",
        lambda c: Http("DELETE", "/v1/feeds/missing"), expected=("404",)),
    "GET /v1/feeds": [
        Shape("many feeds", lambda c: Http("GET", "/v1/feeds"), 200, 8, modes=Mode.UNREAD,
              needs=(many_feeds,)),
    ],
    "GET /v1/feeds/{feed}": Fixed(
        "it reads one record, and the last reports of the nodes",
        lambda c: Http("GET", "/v1/feeds/missing"), expected=("404",)),
    "POST /v1/fences": Fixed(
        "its body is small, and it sends one command to each range of one of at most 16 fences"),
    "POST /v1/fences/{fence}": Fixed(
        "its body is small, and it sends one command to each range of one of at most 16 fences",
        lambda c: Http("POST", "/v1/fences/1", {"holder": "missing"}), expected=("404",)),
    "DELETE /v1/fences/{fence}": Fixed(
        "it sends one command to each range of one of at most 16 fences",
        lambda c: Http("DELETE", "/v1/fences/1?holder=missing"), expected=("404",)),
    "GET /v1/fences": Fixed("it lists at most 16 records", lambda c: Http("GET", "/v1/fences")),
    "GET /v1/fences/{fence}": Fixed(
        "it reads one record", lambda c: Http("GET", "/v1/fences/1"), expected=("404",)),
    "POST /v1/fences/{fence}/writes": [
        Shape("many keys of a former holder", write_as_former_holder, 100, expected=("409",)),
    ],
    "PUT /v1/backups/{backup}": Fixed(
        "its body is small, and it changes one of at most 64 records of the registry",
        lambda c: Http("PUT", "/v1/backups/flooded", {"location": "l" * 2048})),
    "POST /v1/backups/{backup}/events": Fixed(
        "its body is small, and it changes one record of the registry",
        lambda c: Http("POST", "/v1/backups/missing/events", {"type": "base_requested"}),
        expected=("404",)),
    "DELETE /v1/backups/{backup}": Fixed(
        "it removes one record of the registry",
        lambda c: Http("DELETE", "/v1/backups/missing"), expected=("404",)),
    "GET /v1/backups": Fixed(
        "it lists at most 64 records of about 8 KiB", lambda c: Http("GET", "/v1/backups")),
    "GET /v1/backups/{backup}": Fixed(
        "it reads one record", lambda c: Http("GET", "/v1/backups/missing"), expected=("404",)),
    "POST /v1/feeds/{feed}/ack": [
        Shape("many ranges", functools.partial(with_position, f"{WIDE_FEED}/ack"), 100,
              needs=(wide_feed,), expected=GONE),
        longest_position(f"{WIDE_FEED}/ack"),
    ],
    "POST /v1/feeds/{feed}/open": [longest_position(f"{WIDE_FEED}/open")],
    "POST /v1/feeds/{feed}/read": [
        Shape("first copy of many ranges", lambda c: Http("POST", f"{WIDE_FEED}/read", {}), 100,
              modes=READS, waits=True, needs=(wide_feed,), meanwhile=write_to_each_range,
              expected=GONE, alone=(READS,)),
        longest_position(f"{WIDE_FEED}/read"),
    ],
    "POST /v1/feeds/{feed}/restart": [
        Shape("many ranges", lambda c: Http("POST", f"{WIDE_FEED}/restart"), 100,
              needs=(wide_feed,)),
    ],
    "POST /v1/watch": [
        Shape("catching up in many ranges", functools.partial(with_position, CHECKPOINTS), 100,
              modes=READS, waits=True, needs=(wide_feed,), meanwhile=write_to_each_range,
              expected=GONE, alone=(READS,)),
        longest_position(CHECKPOINTS),
    ],
}
