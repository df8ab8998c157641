"""Snapshots of the keyspace keep the state of one instant, whatever happens afterwards."""

import concurrent.futures
import datetime
import itertools
import json
import signal
import socket
import struct
import threading

import pytest
from contents import SHARDED, bytes_field, compare_replicas, etag_of, read_items, wait_compared
from harness import STEADY, eventually
from history import Snapshot, merge, move, problem_of, restart_all, split, start_with_outsider
from test_users import new_user

BORDERS = ["k/h", "k/p"]
KEYS = [f"k/{letter}" for letter in "abghiopqz"]
ENGINES = ["rocksdb", pytest.param("memory", marks=pytest.mark.long)]
EXPIRED = (410, "snapshot_expired")


@pytest.fixture(scope="module", params=ENGINES)
def shared(request, new_shared_cluster):
    flags = [*STEADY, f"-engine={request.param}"]
    return start_with_outsider(new_shared_cluster(flags=flags), BORDERS)


@pytest.fixture
def sharded(shared):
    """Three ranges without keys on nodes 1 to 3. Node 4 has no replica."""
    yield shared
    assert shared[1].ask("DELETE", "/v1/kv?start=%00").status == 204


def put_all(node, keys, value):
    for first in range(0, len(keys), 500):
        puts = [{"put": {"key": key, "value": value}} for key in keys[first:first + 500]]
        assert node.ask("POST", "/v1/txn", {"then": puts}).json()["succeeded"]


def change_everything(node):
    """Overwrites, deletes, recreates and adds keys, in each of the ranges."""
    for value in b"second", b"third":
        assert node.ask("PUT", "/v1/kv/k/a", value).status == 204
    for key in "k/b", "k/h", "k/z":
        assert node.ask("DELETE", f"/v1/kv/{key}").status == 204
    put_all(node, ["k/", "k/g", "k/h", "k/j", "k/q", "k/zz"], "by a transaction")
    assert node.ask("DELETE", "/v1/kv?start=k/o&end=k/q").status == 204


def check_reads(snapshot, node, expected):
    assert snapshot.items(node) == expected
    assert list(snapshot.items(node, limit=2).items()) == list(expected.items())
    backwards = snapshot.items(node, limit=2, order="desc")
    assert list(backwards.items()) == list(reversed(expected.items()))
    assert list(snapshot.items(node, keys_only="true")) == list(expected)
    assert list(snapshot.items(node, start="k/i")) == [key for key in expected if key >= b"k/i"]
    assert snapshot.count(node) == len(expected)
    assert snapshot.count(node, end="k/i") == sum(key < b"k/i" for key in expected)
    for key in b"k/a", b"k/b", b"k/h", b"k/i", b"k/j", b"k/p", b"k/zz":
        answer = snapshot.get(node, key)
        if key in expected:
            assert (answer.body, etag_of(answer)) == (expected[key].value, expected[key].etag)
        else:
            assert problem_of(answer) == (404, "no_such_key"), key


@pytest.mark.smoke
def test_Snapshot_KeepsItsState_OnEveryNode_UntilItIsReleased(sharded):
    inside, outside = sharded[1], sharded[4]
    put_all(inside, [*KEYS, "j", "l"], "first")
    before = read_items(inside, SHARDED, prefix="k/")
    with Snapshot(outside, prefix="k/") as first:
        span = {name: first.fields[name] for name in ("prefix", "start", "end", "ttl")}
        assert span == {"prefix": "k/", "start": "k/", "end": "k0", "ttl": 300}
        assert datetime.datetime.fromisoformat(first.fields["time"]).tzinfo == datetime.UTC
        change_everything(inside)
        between = read_items(inside, SHARDED, prefix="k/")
        with Snapshot(inside, prefix="k/") as second:
            put_all(outside, KEYS, "last")
            for node in inside, outside:
                check_reads(first, node, before)
                check_reads(second, node, between)
        check_reads(first, sharded[2], before)
        assert problem_of(first.get(outside, b"l")) == (400, "bad_request")
        assert outside.ask("PATCH", first.path, {"ttl": 600}).status == 204
    for node in inside, outside:
        # A follower may serve the snapshot until it has applied the release.
        eventually(lambda: problem_of(first.get(node, b"k/a")) == EXPIRED, "the release")
        assert problem_of(node.ask("PATCH", first.path, {})) == EXPIRED
        assert node.ask("DELETE", first.path).status == 204


def test_DeletionOfManyKeys_LeavesThemInTheSnapshot(sharded):
    keys = [f"k/i{number:04}" for number in range(2100)] + KEYS
    put_all(sharded[1], keys, "v")
    with Snapshot(sharded[1]) as snapshot:
        assert snapshot.fields["prefix"] == "" and "start" not in snapshot.fields
        assert sharded[4].ask("DELETE", "/v1/kv?prefix=k/").status == 204
        assert read_items(sharded[1], SHARDED) == {}
        assert snapshot.values(sharded[4]) == dict.fromkeys(keys, "v")
        assert snapshot.count(sharded[2]) == len(keys)


def test_NewKeys_DoNotEndAScanOfTheSnapshot(sharded):
    put_all(sharded[1], ["k/i", "k/j"], "v")
    with Snapshot(sharded[1], start="k/h", end="k/p") as snapshot:
        assert "prefix" not in snapshot.fields
        put_all(sharded[1], [f"k/i{number:04}" for number in range(1500)], "later")
        assert list(snapshot.items(sharded[2], limit=1)) == [b"k/i", b"k/j"]
        assert list(snapshot.items(sharded[4], limit=1, order="desc")) == [b"k/j", b"k/i"]


def test_LongestBinaryPrefix_FitsIntoRequests(sharded):
    prefix = b"\xfe" * 4095
    keys = [prefix + bytes([last]) for last in (0, 1, 255)]
    puts = [{"put": {**bytes_field("key", key), "value": "v"}} for key in keys]
    assert sharded[1].ask("POST", "/v1/txn", {"then": puts}).status == 200
    with Snapshot(sharded[4], **bytes_field("prefix", prefix)) as snapshot:
        assert bytes_field("prefix", prefix).items() <= snapshot.fields.items()
        assert sharded[1].ask("DELETE", "/v1/kv?start=%00").status == 204
        assert list(snapshot.items(sharded[4], limit=1)) == keys
        assert list(snapshot.items(sharded[4], limit=1, prefix=prefix)) == keys
        assert snapshot.get(sharded[4], keys[2]).body == b"v"


def test_ClientThatAcceptsRedirects_GetsThemOnlyForReads(sharded):
    put_all(sharded[1], KEYS, "v")
    created = sharded[4].ask("POST", "/v1/snapshots?redirect=1", {"prefix": "k/"})
    assert created.status == 201, created
    snapshot = created.json()["id"]
    read = sharded[4].ask("GET", f"/v1/kv/k/a?snapshot={snapshot}&redirect=1")
    assert read.status == 307 and f"snapshot={snapshot}" in read.headers["Location"]
    assert sharded[4].ask("DELETE", f"/v1/snapshots/{snapshot}?redirect=1").status == 204


@pytest.mark.long
def test_ExpiredKey_StaysInTheSnapshot(sharded):
    node = sharded[1]
    for ttl in (2**power for power in itertools.count()):  # A busy machine needs more time.
        assert node.ask("PUT", f"/v1/kv/k/a?ttl={ttl}", b"v").status == 204
        with Snapshot(node, prefix="k/") as snapshot:
            if not (before := read_items(node, SHARDED)):
                continue
            eventually(lambda: not read_items(node, SHARDED), "the key expires", 30 + ttl)
            assert snapshot.items(sharded[4]) == before
            assert snapshot.get(sharded[4], b"k/a").body == b"v"
            with Snapshot(node, prefix="k/") as later:
                assert later.items(node) == {}
            return


@pytest.mark.long
def test_Snapshot_Expires_UnlessItIsRenewed(sharded):
    node = sharded[4]
    with Snapshot(node, prefix="k/") as kept, Snapshot(node, prefix="k/") as shortened:
        assert node.ask("PATCH", shortened.path, {"ttl": 1}).status == 204
        brief = Snapshot(node, prefix="k/", ttl=1)
        for snapshot in shortened, brief:
            eventually(lambda: problem_of(snapshot.get(node, b"k/z")) == EXPIRED, "it expires")
            assert problem_of(node.ask("PATCH", snapshot.path, {"ttl": 60})) == EXPIRED
        assert kept.items(node) == {}


def take_until_refused(node, headers=None):
    """The paths of as many snapshots of one range as the node allows."""
    paths = []
    while len(paths) <= 64:
        answer = node.request("POST", "/v1/snapshots", {"prefix": "k/a", "ttl": 3600}, headers)
        if answer.status == 201:
            paths.append(f"/v1/snapshots/{answer.json()['id']}")
        elif answer.json().get("resource") == "pins":
            assert problem_of(answer) == (429, "overloaded") and answer.headers["Retry-After"]
            return paths
        else:
            assert answer.status in (429, 503), answer
    raise AssertionError("snapshots have no limit")


def count_free_pins(node):
    paths = take_until_refused(node)
    assert node.ask("PUT", "/v1/kv/k/a", b"writes are not refused").status == 204
    for path in paths:
        assert node.ask("DELETE", path).status == 204
    return len(paths)


@pytest.mark.long
@pytest.mark.parametrize("ending", ["close", "reset", "timeout"])
def test_ClientThatHasGone_LeavesNoSnapshot(sharded, ending):
    node = sharded[4]
    free = count_free_pins(node)
    body = json.dumps({"prefix": "k/", "ttl": 3600})
    timeout = "Multiraft-Timeout: 300\r\n" if ending == "timeout" else ""
    head = f"POST /v1/snapshots HTTP/1.1\r\nHost: localhost\r\nContent-Length: {len(body)}\r\n"
    # Without a majority, no snapshot is finished before its client has gone.
    for member in sharded[2], sharded[3]:
        member.signal(signal.SIGSTOP)
    try:
        with socket.create_connection((node.address, node.api_port), timeout=60) as connection:
            connection.sendall(f"{head}{timeout}\r\n{body}".encode())
            assert node.request("GET", "/livez").status == 200
            if ending == "reset":
                connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            if ending == "timeout":
                assert connection.recv(12) == b"HTTP/1.1 503"
        assert node.request("GET", "/livez").status == 200
    finally:
        for member in sharded[2], sharded[3]:
            member.signal(signal.SIGCONT)
    Snapshot(node, prefix="k/").release()
    eventually(lambda: count_free_pins(node) == free, "the snapshot is released", 120)


@pytest.mark.parametrize("count", [10, pytest.param(200, marks=pytest.mark.long)])
def test_SecondWriteOfAClient_IsNeverInASnapshotWithoutItsFirst(sharded, count):
    closing = threading.Event()
    written = [0]

    def write():
        while not closing.is_set():
            number = written[0] + 1
            for key in "az":
                once = {"Idempotency-Key": f"{count}-{key}-{number}"}
                assert sharded[2].ask("PUT", f"/v1/kv/k/{key}", b"%d" % number, once).status == 204
            written[0] = number

    def transact():
        """So that some ranges have locks when a snapshot begins."""
        while not closing.is_set():
            put_all(sharded[3], ["k/i", "k/y"], "v")

    put_all(sharded[1], ["k/a", "k/z"], "0")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        clients = [pool.submit(write), pool.submit(transact)]
        try:
            for _, node in zip(range(count), itertools.cycle(sharded)):
                acknowledged = written[0]
                with Snapshot(node, prefix="k/") as snapshot:
                    values = snapshot.values(node)
                first, second = int(values["k/a"]), int(values["k/z"])
                assert first - second in (0, 1) and second >= acknowledged, values
                eventually(lambda: written[0] > acknowledged or clients[0].done(), "a write")
        finally:
            closing.set()
        for client in clients:
            client.result()


@pytest.mark.long
@pytest.mark.parametrize("engine", ["rocksdb", "memory"])
def test_Snapshot_SurvivesRestartsSplitsMergesAndMoves(new_cluster, engine):
    cluster = new_cluster(flags=[f"-engine={engine}", "-compare_every_s=1"])
    node = start_with_outsider(cluster, BORDERS)[1]
    put_all(node, KEYS, "first")
    before = read_items(node, SHARDED)
    snapshot = Snapshot(node, prefix="k/", ttl=3600)
    change_everything(node)
    steps = [
        lambda: restart_all(cluster),
        lambda: split(node, "k/b", "k/j", "k0"),
        lambda: merge(node, "k/h"),
        lambda: move(cluster, "k/h"),
        lambda: merge(node, "k/j"),
        lambda: merge(node, "k0"),
        lambda: restart_all(cluster),
    ]
    for number, step in enumerate(steps):
        step()
        put_all(node, KEYS[number::2], f"after step {number}")
        for reader in cluster:
            check_reads(snapshot, reader, before)
        assert cluster[4].ask("PATCH", snapshot.path, {"ttl": 3600}).status == 204
    compare_replicas(cluster)
    wait_compared(cluster)
    snapshot.release()
    for key in KEYS:
        eventually(lambda: problem_of(snapshot.get(node, key.encode())) == EXPIRED, "the release")


@pytest.mark.long
def test_FrozenMembers_StopNewSnapshotsOnlyIfTheyAreAMajority(new_cluster):
    cluster = start_with_outsider(new_cluster(), BORDERS)
    put_all(cluster[1], KEYS, "first")
    before = read_items(cluster[1], SHARDED)
    cluster[1].signal(signal.SIGSTOP)
    snapshot = Snapshot(cluster[4], prefix="k/")
    change_everything(cluster[4])
    for node in cluster[2], cluster[3], cluster[4]:
        check_reads(snapshot, node, before)

    cluster[2].signal(signal.SIGSTOP)
    for limit in {}, {"Multiraft-Timeout": "200"}:
        refused = cluster[3].request("POST", "/v1/snapshots", {}, limit, timeout=60)
        assert problem_of(refused) == (503, "unavailable") and refused.json()["retryable"]
    check_reads(snapshot, cluster[3], before)

    # Node 1 has never heard of the snapshot, and must not say that it has expired.
    for node in cluster[1], cluster[2]:
        node.signal(signal.SIGCONT)
    check_reads(snapshot, cluster[1], before)


def test_Users_ReadOnlyTheirKeys_AndHaveTheirOwnLimit(new_cluster):
    cluster = new_cluster(flags=STEADY, security="strict").start(1)
    node = cluster[1]
    put_all(node, ["k/a", "secret"], "v")
    reader = [{"role": "reader", "group": "sharded", "prefix": "k/"}]
    owner, other = (new_user(cluster, name, reader) for name in ("owner", "other"))
    operator = new_user(cluster, "operator", [{"role": "operator"}])
    for headers, span in (owner, {}), (owner, {"prefix": "k"}), (operator, {"prefix": "k/"}):
        assert node.ask("POST", "/v1/snapshots", span, headers).status == 403

    with Snapshot(node) as everything:
        assert everything.get(node, b"k/a", owner).body == b"v"
        assert everything.get(node, b"secret", owner).status == 403
        for query in "", "&count_only=true", "&start=k/":
            scan = node.ask("GET", f"/v1/kv?snapshot={everything.id}{query}", None, owner)
            assert scan.status == 403
        assert node.ask("DELETE", everything.path, None, owner).status == 403

    own = Snapshot(node, owner, prefix="k/")
    assert own.get(node, b"k/a", operator).status == 403
    for headers, status in (other, 403), (owner, 204), (operator, 204):
        assert node.ask("PATCH", own.path, {"ttl": 60}, headers).status == status
    assert node.ask("DELETE", own.path, None, other).status == 403
    assert node.ask("DELETE", own.path, None, operator).status == 204

    paths = take_until_refused(node, owner)
    assert len(paths) == 16
    assert node.ask("PUT", "/v1/kv/k/a", b"writes are not refused").status == 204
    Snapshot(node, other, prefix="k/")
    assert node.ask("DELETE", paths[0], None, owner).status == 204
    assert len(take_until_refused(node, owner)) == 1
