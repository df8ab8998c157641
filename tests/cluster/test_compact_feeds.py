"""Compact feeds, first copies and backlogs that keep their progress, and one consumer per feed."""

import itertools
import json
import os
import time
from collections.abc import Callable, Iterable

import pytest
from bank import Bank
from contents import SHARDED, read_items
from events import Events
from feed_copy import FeedCopy
from harness import STEADY, Cluster, Node, eventually
from history import Snapshot, acknowledge, check_total, create_feed, merge, move, problem_of
from history import restart_all, split, start_with_outsider, values_of, watch_from
from test_users import new_user

NewCluster = Callable[..., Cluster]

ENGINES = ["rocksdb", "memory"]
IN_USE, TAKEN_OVER = (409, "feed_in_use"), (409, "feed_taken_over")
MIB = 1 << 20


@pytest.fixture(scope="module")
def sharded(new_shared_cluster: NewCluster) -> Cluster:
    """Node 4 has no replica. Each test has its own prefix."""
    return start_with_outsider(new_shared_cluster(flags=STEADY), ["copy/2", "owned/m"])


def put_all(node: Node, keys: Iterable[str], value: str = "v") -> None:
    puts = [{"put": {"key": key, "value": value}} for key in keys]
    step = max(1, min(1000, 500_000 // len(value)))
    for first in range(0, len(puts), step):
        answer = node.ask("POST", "/v1/batch", {"ops": puts[first:first + step]})
        assert answer.status == 200 and b'"error"' not in answer.body, answer


def numbered(prefix: str, count: int) -> list[str]:
    return [f"{prefix}{number:04}" for number in range(count)]


def delete(node: Node, target: str) -> None:
    assert node.ask("DELETE", f"/v1/kv{target}").status == 204


def present(node: Node, prefix: str) -> dict[str, str]:
    return values_of(read_items(node, SHARDED, prefix=prefix))


def new_consumer(node: Node, name: str, compact: bool) -> FeedCopy:
    """For the keys that begin with its name."""
    answer = node.ask("PUT", f"/v1/feeds/{name}", {"prefix": f"{name}/", "compact": compact})
    assert answer.status == 200 and answer.json()["compact"] is compact, answer
    copy = FeedCopy(name)
    assert copy.open(node).json()["compact"] is compact
    return copy


def refusal_of(events: Events) -> tuple[int, str]:
    with events:
        return events.status, "" if events.status == 200 else json.load(events.response)["code"]


@pytest.mark.parametrize("engine", ENGINES)
def test_CompactFeed_CatchesUpWithOnlyTheChangedKeys(new_cluster: NewCluster, engine: str) -> None:
    cluster = start_with_outsider(new_cluster(flags=[*STEADY, f"-engine={engine}"]), ["c/k0100"])
    put_all(cluster[1], numbered("c/k", 200) + numbered("c/old/", 3000))
    copy = new_consumer(cluster[1], "c", compact=True)
    assert len(copy.catch_up(cluster[4])) == 3200
    assert copy.acknowledge(cluster[4]).status == 204
    for value in "123":
        put_all(cluster[1], ["c/k0001", "c/k0150"], value)
    delete(cluster[1], "/c/k0002")
    delete(cluster[1], "?prefix=c/old/")
    split(cluster[1], "c/k0050")
    merge(cluster[1], "c/k0100")
    newcomer = move(cluster, "c/old/")
    if engine == "rocksdb":  # The other engine replays its log, which fills the history again.
        restart_all(cluster)

    changes = copy.catch_up(newcomer)
    assert copy.keys == present(cluster[1], "c/")
    assert sorted((each.kind, each.data.get("key")) for each in changes if each.kind != "put") == [
        ("delete", "c/k0002"),
        ("delete_span", None),
    ]
    assert len(changes) <= 6
    assert copy.acknowledge(cluster[1]).status == 204
    eventually(lambda: copy.status(cluster[1])["history_bytes"] == 0, "no tombstone is left")


@pytest.mark.parametrize("compact", [False, True])
def test_FirstCopy_ContinuesWhereItWasInterrupted(sharded: Cluster, compact: bool) -> None:
    keys = numbered("copy/", 4000)
    put_all(sharded[1], keys, "x" * 2000)
    sharded[1].ask("DELETE", "/v1/feeds/copy")
    copy, runs, received = new_consumer(sharded[1], "copy", compact), 0, 0
    while len(copy.keys) < len(keys):
        runs += 1
        node = sharded[1 + runs % 4]
        assert copy.open(node).status == 200
        received += sum(each.kind == "put" for each in copy.catch_up(node, changes_max=500))
        assert copy.acknowledge(node).status == 204
        put_all(node, [keys[0], keys[-1]], f"run {runs}")
    copy.catch_up(sharded[4])
    assert runs > 3 and received <= len(keys) + 2 * runs
    assert copy.keys == present(sharded[1], "copy/")


def test_ResumedFirstCopy_DeletesKeysReceivedAfterThePosition(sharded: Cluster) -> None:
    node = sharded[1]
    put_all(node, numbered("ghost/", 1000), "x" * 2000)
    copy = new_consumer(node, "ghost", compact=True)
    copy.catch_up(node, changes_max=0)
    before_any_key = copy.position
    copy.catch_up(node, changes_max=100)
    within = copy.position
    assert 0 < len(copy.keys) < 1000
    copy.catch_up(node)
    for position, gone in (within, "?prefix=ghost/09"), (before_any_key, "/ghost/0000"):
        delete(node, gone)
        copy.position = position
        copy.catch_up(sharded[4])
        assert copy.keys == present(node, "ghost/")
    delete(node, "?prefix=ghost/")
    copy.position = before_any_key
    copy.catch_up(node)
    assert copy.keys == {}


def test_ConsumerThatIsBehind_SkipsTheOldValuesOfBusyKeys(sharded: Cluster) -> None:
    node, keys = sharded[1], numbered("busy/", 20)
    copy = new_consumer(node, "busy", compact=True)
    copy.catch_up(node)
    for number in range(20):
        put_all(node, keys, f"{number:02000}")
    delete(node, f"/{keys[0]}")
    assert len(copy.catch_up(node)) <= 5 * len(keys)
    assert copy.keys == present(node, "busy/")


def test_LastEventId_TakesThePlaceOfThePosition(sharded: Cluster) -> None:
    node = sharded[1]
    put_all(node, numbered("header/", 3))
    copy = new_consumer(node, "header", compact=False)
    copy.catch_up(node)
    older = copy.position
    for in_body, key in (None, "header/0000"), (older, "header/0001"):
        delete(node, f"/{key}")
        copy.headers, copy.position = {"Last-Event-ID": str(copy.position)}, in_body
        assert [(each.kind, each.data["key"]) for each in copy.catch_up(node)] == [("delete", key)]
    copy.headers = {"Last-Event-ID": "7"}
    assert refusal_of(copy.stream(node))[0] == 400

    copy.headers = None
    assert copy.acknowledge(node).status == 204
    assert "take_over" in FeedCopy("header").open(node).json()["detail"]


def test_Backlog_IsReleasedWhileItIsRead(new_cluster: NewCluster) -> None:
    cluster = new_cluster(flags=STEADY).start(1)
    node, keys = cluster[1], numbered("b/", 2000)
    put_all(node, keys, "x" * 2000)
    copy = new_consumer(node, "b", compact=False)
    copy.catch_up(node)
    put_all(node, keys, "y" * 2000)
    node.stop()
    node.start()
    cluster.wait_ready()
    eventually(lambda: copy.status(node)["history_bytes"] > 4_000_000, "the backlog is measured")

    first = copy.catch_up(node, changes_max=1000)
    assert copy.acknowledge(node).status == 204
    eventually(lambda: 0 < copy.status(node)["history_bytes"] < 2_500_000, "half is released")
    assert sorted(each.data["key"] for each in first + copy.catch_up(node)) == keys


def test_ConsumerInItsBacklog_MayHoldTwiceTheLimit(new_cluster: NewCluster) -> None:
    cluster = new_cluster(flags=[*STEADY, "-history_max_mb", "2"]).start(1)
    node, keys, feed = cluster[1], numbered("b/", 15), FeedCopy("b")
    put_all(node, keys, "x" * 100_000)
    create_feed(node, "b", prefix="b/")
    with Snapshot(node, prefix="b/") as snapshot:
        put_all(node, keys, "y" * 100_000)
    node.stop()
    node.start()
    cluster.wait_ready()
    with watch_from(node, snapshot.position, prefix="b/") as events:
        events.take(len(keys))
        put_all(node, keys, "z" * 100_000)
    eventually(lambda: feed.status(node)["history_bytes"] > 2 * MIB, "it exceeds the limit")
    assert acknowledge(node, "b", snapshot.position).status == 204

    put_all(node, keys, "x" * 100_000)
    eventually(lambda: feed.status(node).get("lost_reason") == "history_limit", "it is lost")
    with feed.stream(node) as refused:
        assert refused.status == 410 and b"-history_max_mb" in refused.response.read()


def test_Overwrites_NeverLoseACompactFeed(new_cluster: NewCluster) -> None:
    node = new_cluster(flags=[*STEADY, "-history_max_mb", "1"]).start(1)[1]
    copy, full = new_consumer(node, "k", compact=True), FeedCopy("full")
    create_feed(node, "full", prefix="k/")
    copy.catch_up(node)
    for _ in range(30):
        put_all(node, ["k/hot"], os.urandom(50_000).hex())
    eventually(lambda: full.status(node)["state"] == "lost", "the other feed is lost")
    assert copy.status(node)["history_bytes"] == 0
    copy.catch_up(node)
    assert copy.acknowledge(node).status == 204 and copy.keys == present(node, "k/")


def test_ConvertedFeed_ContinuesFromAnOldPosition(new_cluster: NewCluster) -> None:
    cluster = new_cluster(flags=STEADY).start(1)
    node, copy = cluster[1], FeedCopy("old")
    put_all(node, numbered("old/", 100))
    create_feed(node, "old", prefix="old/")
    with Snapshot(node, prefix="old/") as snapshot:
        copy.position, copy.keys = snapshot.position, snapshot.values(node)
    assert copy.acknowledge(node).status == 204
    put_all(node, ["old/0001"], "before")
    delete(node, "/old/0002")
    assert node.ask("PUT", copy.path, {"prefix": "old/", "compact": True}).json()["compact"]
    delete(node, "/old/0003")
    node.stop()
    node.start()
    cluster.wait_ready()

    assert copy.open(node).status == 200
    assert len(copy.catch_up(node)) == 3 and copy.keys == present(node, "old/")
    assert create_feed(node, "old", prefix="old/")["compact"]
    assert node.ask("PUT", copy.path, {"prefix": "old/", "compact": False}).status == 409


def test_CompactFeed_HasTheBanksTotalAtEachCheckpoint(new_cluster: NewCluster) -> None:
    cluster = start_with_outsider(new_cluster(flags=STEADY), [])
    bank = Bank(list(cluster), clients=2, pause_s=0.01)
    faults: list[Callable[[], object]] = [
        lambda: split(cluster[1], "bank/5"),
        lambda: restart_all(cluster),
        lambda: merge(cluster[1], "bank/2"),
        lambda: move(cluster, "bank/7"),
    ]
    bank.open()
    try:
        copy = new_consumer(cluster[1], "bank", compact=True)
        for fault in faults:
            fault()
            bank.wait_transfers(3)
            for node in cluster:
                copy.catch_up(node)
                check_total(copy.keys, f"node {node.id} at {copy.position}")
            assert copy.acknowledge(cluster[4]).status == 204
    finally:
        bank.stop()
    bank.check()


@pytest.mark.smoke
def test_SecondConsumer_IsRefused_UnlessItTakesOver(sharded: Cluster) -> None:
    put_all(sharded[1], ["owned/a", "owned/z"])
    first, second = new_consumer(sharded[1], "owned", compact=True), FeedCopy("owned")
    first.catch_up(sharded[4])
    assert first.acknowledge(sharded[2]).status == 204
    assert problem_of(second.open(sharded[3])) == IN_USE
    second.catch_up(sharded[3])
    assert second.keys == first.keys, "looking needs no session"
    assert problem_of(second.acknowledge(sharded[3])) == IN_USE
    assert first.acknowledge(sharded[3]).status == 204

    with first.stream(sharded[4]) as events:
        assert second.open(sharded[2], take_over=True).status == 200
        assert first.follow(events, lambda *_: False) is None
    assert refusal_of(first.stream(sharded[1])) == TAKEN_OVER
    assert problem_of(first.acknowledge(sharded[4])) == TAKEN_OVER
    assert problem_of(first.open(sharded[1])) == IN_USE

    second.catch_up(sharded[1])
    session = second.open(sharded[1], instance="restarted").json()["session"]
    assert second.open(sharded[2], instance="restarted").json()["session"] == session


def test_ConsumerOfTheOldKind_RestartsWithoutAPosition_AndIsProtected(sharded: Cluster) -> None:
    node, visitor = sharded[4], FeedCopy("cache")
    create_feed(node, "cache", prefix="cache/")
    for _ in range(2):
        assert node.ask("POST", "/v1/feeds/cache/restart").status == 204
        with Snapshot(node, prefix="cache/") as snapshot:
            assert acknowledge(node, "cache", snapshot.position).status == 204
    eventually(lambda: visitor.status(node)["has_consumer"], "the feed has a consumer")
    assert problem_of(visitor.open(node)) == IN_USE


def test_IdleFeed_ReportsTheAgeOfTheCopy_OnlyIfAsked(sharded: Cluster) -> None:
    copy = new_consumer(sharded[1], "idle", compact=True)
    with copy.stream(sharded[4], idle=True) as events:
        taken = events.take(3)
        assert [each.kind for each in taken] == ["checkpoint", "idle", "idle"]
        assert taken[0].data["time"] < taken[1].data["time"] < taken[2].data["time"]
        put_all(sharded[1], ["idle/k"])
        while events.take()[0].kind != "put":
            pass
        assert events.take()[0].kind == "checkpoint"


@pytest.mark.parametrize("body", [{"position": ""}, {"position": "7"}, {"session": "x"},
                                  {"checkpoint": "1ms"}, {"idle": 1}, {"take_over": True}])
def test_MalformedRead_IsRefused(sharded: Cluster, body: dict[str, object]) -> None:
    create_feed(sharded[1], "bad", prefix="bad/")
    assert sharded[1].ask("POST", "/v1/feeds/bad/read", body).status == 400


def test_Backlog_IsOnlyForTheFeedsUser(new_cluster: NewCluster) -> None:
    cluster = new_cluster(flags=STEADY, security="strict").start(1)
    node, reader = cluster[1], [{"role": "reader", "group": "sharded", "prefix": "k/"}]
    shop, other = (new_user(cluster, name, reader) for name in ("shop", "other"))
    create_feed(node, "shop", prefix="k/", user="shop")
    with Snapshot(node, prefix="k/") as snapshot:
        put_all(node, ["k/1"], "earlier")
    delete(node, "/k/1")
    create_feed(node, "other", prefix="k/", user="other")
    node.stop()
    node.start()
    cluster.wait_ready()

    for headers, status in (shop, 200), (other, 410):
        query, position = "?prefix=k/&checkpoint=1s", snapshot.position
        with Events(node, query, group=None, headers=headers, position=position) as events:
            assert events.status == status
    assert refusal_of(FeedCopy("shop", other).stream(node)) == (403, "forbidden")
    assert FeedCopy("shop", other).open(node, take_over=True).status == 403
    assert FeedCopy("shop", shop).catch_up(node) == []


def test_ConsumerThatIsSlowerThanTheWriters_ReachesCheckpoints(new_cluster: NewCluster) -> None:
    node = new_cluster(flags=STEADY).add(1).start().wait_ready()
    keys = numbered("slow/", 200)
    copy = new_consumer(node, "slow", compact=True)
    put_all(node, keys, "0" * 20_000)
    copy.catch_up(node)
    passes = itertools.count(1)

    def overwrite() -> None:
        """Each pass goes through the keys in their order."""
        put_all(node, keys, str(next(passes)).zfill(20_000))

    with copy.stream(node, checkpoint="1s") as events:
        overwrite()
        began, checkpoints, received = time.monotonic(), 0, 0
        for event in events:
            assert time.monotonic() < began + 120, "the consumer gets no checkpoint"
            if event.kind == "put":
                copy.apply(event)
                received += 1
                if received % 25 == 0:  # The writer is eight times as fast as the consumer.
                    overwrite()
            elif event.kind == "checkpoint":
                versions = [int(copy.keys[key].lstrip("0") or 0) for key in keys]
                assert versions == sorted(versions, reverse=True)
                assert versions[0] - versions[-1] <= 1
                checkpoints += time.monotonic() > began + 8
            if checkpoints == 2:
                break
        assert checkpoints == 2
        eventually(lambda: "checkpoint_age_seconds" in copy.status(node), "the age of a checkpoint")
