"""Watches on three nodes: every change, once and in order, also across broken connections."""

import base64
import threading
import uuid

import pytest
from events import Events
from harness import eventually
from http_client import quote
from settings import LARGEST_KEY, LARGEST_VALUE, STORAGES, is_largest_value

KEYS = "/v1/groups/1/kv"


def put(node, key, value):
    """Exactly one change, also if an election makes it necessary to ask again."""
    once = {"Idempotency-Key": uuid.uuid4().hex}
    answer = node.ask("PUT", f"{KEYS}/{key}", value.encode(), once)
    assert answer.status == 204, answer
    return int(answer.headers["ETag"].strip('"'))


def index_of(node, prefix=""):
    answer = node.ask("GET", f"{KEYS}?limit=1&prefix={prefix}")
    return int(answer.json()["index"])


def values_of(changes):
    return [change.data.get("value") for change in changes]


@pytest.fixture
def node(setting):
    return setting.node


def test_Changes_AreSeen_ByKeyAndByPrefix(setting, node):
    other = setting.other
    start = index_of(other, "w1")
    with node.watch(f"?key=w1&from_index={start}") as one, node.watch("?prefix=w") as some:
        first = put(other, "w1", "a")
        put(other, "w2", "b")
        put(other, "x", "c")
        assert other.request("DELETE", f"{KEYS}?prefix=w").status == 204
        put(other, "w1", "d")
        changes = one.take(3)
        assert [change.kind for change in changes] == ["put", "delete", "put"]
        assert changes[0].id == first
        assert changes[0].data == {"key": "w1", "value": "a", "etag": str(first)}
        assert values_of(some.take(5)) == ["a", "b", None, None, "d"]


def test_Transaction_IsSeenWhole_AtOneIndex(setting, node):
    start = index_of(setting.other, "t")
    puts = [{"put": {"key": f"t{i}", "value": str(i)}} for i in range(3)]
    assert node.request("POST", "/v1/groups/1/txn", {"then": puts}).status == 200
    with node.watch(f"?prefix=t&from_index={start}") as events:
        changes = events.take(3)
        (index,) = {int(change.data["etag"]) for change in changes}
        assert [change.id for change in changes] == [index - 1, index - 1, index]
        assert values_of(changes) == ["0", "1", "2"]


@pytest.mark.long("leader", "without-the-range")
def test_LargestChange_IsSeen_AndSoIsTheNext(setting, node):
    with node.watch("?prefix=") as events:
        path = f"{KEYS}/{quote(LARGEST_KEY)}"
        assert setting.other.request("PUT", path, LARGEST_VALUE, timeout=40).status == 204
        (change,) = events.take()
        assert change.kind == "put"
        assert base64.b64decode(change.data["key_base64"]) == LARGEST_KEY
        assert is_largest_value(base64.b64decode(change.data["value_base64"]))
        put(setting.other, "k", "next")
        assert values_of(events.take()) == ["next"]


def test_WatchOfTheUnknownPast_IsCompacted(stored_cluster):
    cluster = stored_cluster(1)
    node = cluster[1]
    put(node, "k", "v")
    assert node.stop() == 0
    node.start().wait_ready()
    put(node, "k", "w")
    events = Events(node, "?from_index=1")
    assert events.status == 410
    assert b'"compacted"' in events.response.read()


@pytest.mark.long("memory", "aged")
@pytest.mark.parametrize("storage", STORAGES)
def test_DeletionOfTooManyKeys_EndsTheWatchWithoutAFurtherWrite(stored_cluster):
    node = stored_cluster(1)[1]
    for batch in range(101):
        puts = [{"put": {"key": f"m{batch}/{i}", "value": ""}} for i in range(1_000)]
        response = node.ask("POST", "/v1/groups/1/txn", {"then": puts})
        assert response.status == 200, response
    with Events(node, "?key=m0/0") as events:
        assert node.ask("DELETE", f"{KEYS}?prefix=m").status == 204
        assert events.take()[0].kind == "lagging"
    with Events(node, f"?key=m0/0&from_index={index_of(node)}") as events:
        put(node, "m0/0", "again")
        assert values_of(events.take()) == ["again"]


@pytest.mark.smoke("rocksdb")
@pytest.mark.long("aged")
def test_BrokenWatch_GoesOnElsewhere_AcrossKillsOfEachNode(stored_cluster):
    """A client that only follows Last-Event-ID sees a counter count without a gap."""
    cluster = stored_cluster(3)
    nodes = list(cluster)
    start = index_of(cluster.leader())
    seen = []
    stopping = threading.Event()
    failures = []

    def watch():
        last_id, turn = start, 0
        while not stopping.is_set():
            turn += 1
            try:
                with Events(nodes[turn % 3], "?key=count", last_event_id=last_id) as events:
                    if events.status != 200:
                        if events.status not in (429, 503):
                            failures.append(events.status)
                            return
                        stopping.wait(0.05)
                        continue
                    for event in events:
                        last_id = event.id
                        if event.kind == "put":
                            seen.append(int(event.data["value"]))
                        if stopping.is_set():
                            return
            except OSError:
                stopping.wait(0.05)

    watcher = threading.Thread(target=watch, daemon=True)
    watcher.start()
    count = 0
    for victim in nodes * 2:
        for _ in range(20):
            count += 1
            put(next(n for n in nodes if n.is_alive()), "count", str(count))
        eventually(lambda: failures or (seen and seen[-1] == count), f"{count} was seen")
        victim.kill()
        cluster.leader()
        count += 1
        put(next(n for n in nodes if n.is_alive()), "count", str(count))
        victim.start().wait_ready()
    eventually(lambda: failures or seen[-1] == count, f"{count} was seen")
    stopping.set()
    assert not failures
    assert seen == list(range(1, count + 1))


@pytest.mark.long("aged")
def test_RestartOfAll_IsBridgedByTheLog(stored_cluster):
    cluster = stored_cluster(3)
    with Events(cluster[1], "?key=k") as events:
        next(iter(events))  # The first sign of life: the watch is on.
        put(cluster[2], "k", "before")
        (before,) = events.take()
    put(cluster[2], "k", "missed")
    cluster.kill_all()
    for node in cluster:
        node.start()
    cluster.wait_ready()
    put(cluster[2], "k", "after")
    for node in cluster:
        with Events(node, "?key=k", last_event_id=before.id) as events:
            assert events.status == 200
            assert values_of(events.take(2)) == ["missed", "after"]
