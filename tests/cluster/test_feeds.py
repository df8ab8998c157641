"""A feed delivers every change once, and the state of one instant at each checkpoint."""

import datetime
import itertools
import os
import signal

import pytest
from bank import Bank, version_of
from contents import SHARDED, compare_replicas, get_json, read_items, wait_compared
from events import Events
from harness import STEADY, eventually
from history import (
    BankConsumer,
    Snapshot,
    acknowledge,
    changes_by_key,
    check_total,
    create_feed,
    merge,
    move,
    problem_of,
    restart_all,
    split,
    start_with_outsider,
    take_through_checkpoint,
    values_of,
    watch_from,
)
from test_users import new_user

ENGINES = ["rocksdb", "memory"]
COMPACTED = (410, "compacted")
WRITES = itertools.count()


@pytest.fixture(scope="module")
def sharded(new_shared_cluster):
    """Node 4 has no replica. Each test has its own prefix."""
    return start_with_outsider(new_shared_cluster(flags=STEADY), ["orders/m", "spans/m"])


def write(node, method, target, value=None):
    """Applies it exactly once."""
    once = {"Idempotency-Key": f"write-{next(WRITES)}"}
    answer = node.ask(method, target, value, once)
    assert answer.status in (200, 204), answer


def put(node, key, value):
    write(node, "PUT", f"/v1/kv/{key}", value.encode())


def first_position(node, **span):
    with Snapshot(node, **span) as snapshot:
        return snapshot.position


def wait_feed(node, name, condition, what):
    eventually(lambda: condition(get_json(node, f"/v1/feeds/{name}")), what, 60, interval_s=0.1)


def refusal_of(events):
    with events:
        return events.status, b'"compacted"' in events.response.read()


@pytest.mark.smoke
def test_Feed_DeliversTheChangesAfterASnapshot_WithCheckpoints(sharded):
    inside, outside = sharded[1], sharded[4]
    feed = create_feed(outside, "billing", prefix="orders/", user="shop")
    assert feed == {"name": "billing", "prefix": "orders/", "start": "orders/", "end": "orders0",
                    "user": "shop", "state": "active", "history_bytes": 0, "lag_seconds": 0,
                    "compact": False, "has_consumer": False}
    assert create_feed(inside, "billing", start="orders/", end="orders0", user="shop") == feed
    assert problem_of(inside.ask("PUT", "/v1/feeds/billing", {})) == (409, "conflict")
    assert "billing" in [each["name"] for each in get_json(sharded[2], "/v1/feeds")["feeds"]]
    put(inside, "orders/a", "in the snapshot")
    position = first_position(outside, prefix="orders/")
    both = [{"put": {"key": f"orders/{key}", "value": "1"}} for key in "az"]
    write(inside, "POST", "/v1/txn", {"then": both})
    write(inside, "DELETE", "/v1/kv/orders/a")
    write(inside, "PUT", "/v1/kv/orders/z?ttl=3600", b"2")
    put(inside, "other", "is not in the span")
    expiry = inside.ask("GET", "/v1/kv?prefix=orders/z").json()["items"][0]["expires_at"]

    for node in inside, outside:
        with watch_from(node, position, prefix="orders/", redirect="1") as events:
            changes, checkpoint = take_through_checkpoint(events, 4)
        assert changes_by_key(changes) == {"orders/a": ["1", None], "orders/z": ["1", "2"]}
        expiring = [each.data for each in changes if "expires_at" in each.data]
        assert [(each["value"], each["expires_at"]) for each in expiring] == [("2", expiry)]
        assert datetime.datetime.fromisoformat(checkpoint.data["time"]).tzinfo == datetime.UTC
    assert acknowledge(outside, "billing", checkpoint.id).status == 204
    assert acknowledge(inside, "billing", position).status == 204  # An old one does no harm.
    assert outside.ask("POST", "/v1/feeds/billing/restart").status == 204

    query = "?prefix=orders/&checkpoint=100ms"
    with Events(sharded[2], query, group=None, last_event_id=checkpoint.id) as events:
        take_through_checkpoint(events, 0)
        put(inside, "orders/b", "live")
        assert changes_by_key(take_through_checkpoint(events, 1)[0]) == {"orders/b": ["live"]}

    assert outside.ask("DELETE", "/v1/feeds/billing").status == 204
    assert problem_of(acknowledge(outside, "billing", checkpoint.id)) == (404, "no_such_feed")
    for method in "GET", "DELETE":
        assert problem_of(inside.ask(method, "/v1/feeds/billing")) == (404, "no_such_feed")


def test_Position_BelongsToOneSpanAndOneCluster(sharded):
    node = sharded[4]
    create_feed(node, "spans", prefix="spans/")
    narrow, own = (first_position(node, prefix=prefix) for prefix in ("spans/a", "spans/"))
    foreign = "0123456789abcdef" + own[own.index(":"):]
    with Events(node, "?prefix=spans/&with_history=true", group=None) as events:
        plain = next(iter(events)).id
    for position in narrow, plain, "7", ":":
        assert problem_of(acknowledge(node, "spans", position)) == (400, "bad_request")
    assert refusal_of(watch_from(node, narrow, prefix="spans/")) == (400, False)
    assert problem_of(acknowledge(node, "spans", foreign)) == COMPACTED
    assert refusal_of(watch_from(node, foreign, prefix="spans/")) == (410, True)
    assert node.ask("DELETE", "/v1/feeds/spans").status == 204


@pytest.mark.parametrize("prefix", ["spans/", "spans/z"], ids=["two-ranges", "one-range"])
def test_PlainWatch_StartsExactlyAtASnapshot_AndGetsNoCheckpoints(sharded, prefix):
    put(sharded[1], "spans/z", "before")
    position = first_position(sharded[1], prefix=prefix)
    for value in "12":
        put(sharded[1], "spans/z", value)
    for node in sharded[2], sharded[4]:
        with Events(node, f"?prefix={prefix}", group=None, last_event_id=position) as events:
            assert changes_by_key(events.take(2)) == {"spans/z": ["1", "2"]}


def test_CheckpointOfOneKey_CanBeResumed(sharded):
    with watch_from(sharded[4], None, key="single") as events:
        _, checkpoint = take_through_checkpoint(events, 0)
    put(sharded[1], "single", "v")
    with watch_from(sharded[2], checkpoint.id, key="single") as events:
        assert changes_by_key(take_through_checkpoint(events, 1)[0]) == {"single": ["v"]}


@pytest.mark.long
@pytest.mark.parametrize("engine", ENGINES)
def test_ChangesNextToAnAcknowledgedPosition_AreNeitherLostNorRepeated(new_cluster, engine):
    """etcd#18089 lost a deletion next to a compaction, cockroach#91116 the first change of a
    catch-up, and cockroach#35963 went back to a released position after a split."""
    cluster = new_cluster(flags=[*STEADY, f"-engine={engine}"]).start(1)
    node = cluster[1]
    create_feed(node, "all", prefix="k/")
    position = first_position(node, prefix="k/")
    unpinned = first_position(node, prefix="u/")
    many = [f"k/n{number:04}" for number in range(1200)]
    for part in many[:600], many[600:]:
        write(node, "POST", "/v1/txn", {"then": [{"put": {"key": k, "value": "v"}} for k in part]})
    put(node, "k/a", "acknowledged")
    wait_feed(node, "all", lambda feed: feed["history_bytes"] > 0, "the feed keeps changes")
    with watch_from(node, position, prefix="k/") as events:
        _, checkpoint = take_through_checkpoint(events, len(many) + 1)
    write(node, "DELETE", "/v1/kv/k/a")
    assert acknowledge(node, "all", checkpoint.id).status == 204
    split(node, "k/n0600")
    write(node, "DELETE", "/v1/kv?prefix=k/n")
    put(node, "k/a", "again")
    put(node, "u/a", "no feed keeps this")
    assert node.stop() == 0  # After a crash, the log would bring the changes back into memory.
    node.start().wait_ready()

    with watch_from(node, checkpoint.id, prefix="k/") as events:
        changes, last = take_through_checkpoint(events, len(many) + 2)
    assert changes_by_key(changes) == {"k/a": [None, "again"], **{key: [None] for key in many}}
    if engine == "rocksdb":  # The memory engine replays its log after every start.
        assert refusal_of(watch_from(node, position, prefix="k/")) == (410, True)
        assert refusal_of(watch_from(node, unpinned, prefix="u/")) == (410, True)
    assert acknowledge(node, "all", last.id).status == 204
    wait_feed(node, "all", lambda feed: feed["history_bytes"] == feed["lag_seconds"] == 0,
              "the feed keeps nothing")


@pytest.mark.long
def test_FeedBeyondItsLimit_IsLostInsteadOfRefusingWrites_AndRestarts(new_cluster):
    cluster = new_cluster(flags=[*STEADY, "-history_max_mb=1"]).start(1)
    node = cluster[1]
    create_feed(node, "slow", prefix="k/")
    snapshot = Snapshot(node, prefix="k/")

    def is_lost(feed):
        write(node, "PUT", "/v1/kv/k/large", os.urandom(200_000))
        return feed["state"] == "lost"

    wait_feed(node, "slow", is_lost, "the feed is lost")
    assert problem_of(acknowledge(node, "slow", snapshot.position)) == COMPACTED
    assert node.stop() == 0
    node.start().wait_ready()
    assert refusal_of(watch_from(node, snapshot.position, prefix="k/")) == (410, True)

    write(node, "DELETE", "/v1/kv/k/large")
    assert node.ask("POST", "/v1/feeds/slow/restart").status == 204
    wait_feed(node, "slow", lambda feed: feed["state"] == "active", "the feed is active")
    assert refusal_of(watch_from(node, snapshot.position, prefix="k/")) == (410, True)
    position = first_position(node, prefix="k/")
    put(node, "k/a", "kept")
    assert node.stop() == 0
    node.start().wait_ready()
    with watch_from(node, position, prefix="k/") as events:
        changes, checkpoint = take_through_checkpoint(events, 1)
    assert changes_by_key(changes) == {"k/a": ["kept"]}
    assert acknowledge(node, "slow", checkpoint.id).status == 204


@pytest.mark.long
def test_PositionThatNoHeaderCanHold_IsSentInBodies(new_cluster):
    node = new_cluster(flags=STEADY).start(1)[1]
    split(node, *(letter * 4000 for letter in "bcdefgh"))
    create_feed(node, "all")
    position = first_position(node)
    assert len(position) > 32 * 1024
    for key in "az":
        put(node, key, "v")
    with watch_from(node, position) as events:
        changes, checkpoint = take_through_checkpoint(events, 2)
    assert changes_by_key(changes) == {"a": ["v"], "z": ["v"]}
    assert acknowledge(node, "all", checkpoint.id).status == 204
    with watch_from(node, None) as events:
        assert len(take_through_checkpoint(events, 0)[1].id) > 32 * 1024
    too_long = {"position": "1" * (33 << 20)}
    assert problem_of(node.request("POST", "/v1/watch", too_long)) == (413, "body_too_large")


def test_Feed_IsManagedByOperators_AndAcknowledgedByItsUser(new_cluster):
    cluster = new_cluster(flags=STEADY, security="strict").start(1)
    node = cluster[1]
    reader = [{"role": "reader", "group": "sharded", "prefix": "k/"}]
    shop, other = (new_user(cluster, name, reader) for name in ("shop", "other"))
    monitor, operator = (new_user(cluster, r, [{"role": r}]) for r in ("monitor", "operator"))
    for name, prefix in ("own", "k/"), ("beyond", "secret/"):
        body = {"prefix": prefix, "user": "shop"}
        assert node.ask("PUT", f"/v1/feeds/{name}", body, operator).status == 200
    node.wait_logged("PUT /v1/feeds/own")
    position = first_position(node, prefix="k/")

    for headers, sees, consumes in [(shop, True, True), (None, True, True), (other, False, False),
                                    (monitor, True, False), (operator, True, False)]:
        listed = node.ask("GET", "/v1/feeds", None, headers).json()["feeds"]
        assert [feed["name"] for feed in listed] == (["beyond", "own"] if sees else [])
        assert node.ask("GET", "/v1/feeds/own", None, headers).status == (200 if sees else 403)
        status = 204 if consumes else 403
        assert acknowledge(node, "own", position, headers).status == status
        assert node.ask("POST", "/v1/feeds/own/restart", None, headers).status == status
    assert "--user other" in acknowledge(node, "own", position, other).json()["detail"]
    # A feed gives its user no right to read.
    with Events(node, "?prefix=secret/&checkpoint=1s", group=None, headers=shop) as events:
        assert events.status == 403
    assert node.ask("DELETE", "/v1/feeds/own", None, shop).status == 403
    assert node.ask("DELETE", "/v1/feeds/own", None, operator).status == 204


@pytest.mark.long("long-*")
@pytest.mark.parametrize("form, engine", [("short", "rocksdb"), *(("long", e) for e in ENGINES)])
def test_Bank_UnderKillsSplitsMergesAndMoves_HasItsTotalAtEveryInstant(new_cluster, form, engine):
    cluster = new_cluster(flags=[f"-engine={engine}", "-compare_every_s=2"])
    nodes = list(start_with_outsider(cluster, []))
    bank = Bank(nodes, clients=2, pause_s=0.01)
    snapshots = []

    def check(node):
        """Also checks all earlier snapshots again."""
        bank.wait_transfers(3)
        known = dict(bank.newest)
        snapshot = Snapshot(node, prefix="bank/", ttl=3600)
        state = snapshot.values(node)
        check_total(state, f"a snapshot through node {node.id}")
        assert all(version_of(state[key]) >= version_of(known[key]) for key in known), known
        snapshots.append((snapshot, state))
        for earlier, expected in snapshots:
            assert earlier.values(node) == expected
        if len(snapshots) > 6:
            snapshots.pop(1)[0].release()
        consumer.wait_for(state)

    def check_while_frozen(frozen):
        """Clients avoid the node, because each request to it would wait for its timeout."""
        bank.nodes = consumer.nodes = cluster.others(frozen)
        frozen.signal(signal.SIGSTOP)
        check(bank.nodes[0])
        frozen.signal(signal.SIGCONT)
        bank.nodes = consumer.nodes = nodes

    steps = [
        lambda: split(nodes[3], "bank/5"),
        lambda: move(cluster, "bank/5"),
        lambda: merge(nodes[0], "bank/2"),
        lambda: restart_all(cluster),
    ]
    if form == "long":
        steps += [
            lambda: merge(nodes[1], "bank/5"),
            lambda: check_while_frozen(nodes[0]),
            lambda: (split(nodes[2], "bank/2", "bank/7"), restart_all(cluster)),
            lambda: (move(cluster, "bank/0"), restart_all(cluster)),
            lambda: (merge(nodes[3], "bank/7"), restart_all(cluster)),
            lambda: check_while_frozen(nodes[2]),
            lambda: merge(nodes[0], "bank/2"),
        ]
    bank.open()
    try:
        consumer = BankConsumer(nodes)
        try:
            for step, node in zip(steps, itertools.cycle(nodes)):
                step()
                check(node)
            bank.close()
            final = values_of(read_items(nodes[0], SHARDED))
            consumer.wait_for(final)
            assert consumer.checkpoint[1] == final
        finally:
            consumer.stop()
    finally:
        bank.stop()
    print(f"{consumer.checkpoints} checkpoints, {dict(bank.counts)}")
    if form == "long":
        compare_replicas(cluster)
        wait_compared(cluster)
