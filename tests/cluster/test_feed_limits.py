"""A forgotten snapshot or a dead consumer affects no other client, and lost history returns 410."""

import concurrent.futures
import contextlib
import os
import pathlib
import signal
import threading
from collections.abc import Callable, Iterable
from typing import Any

import pytest
from contents import Json, get_json, read_ranges
from harness import STEADY, Cluster, Node, eventually
from history import Snapshot, acknowledge, changes_by_key, create_feed, problem_of, split
from history import take_through_checkpoint, watch_from
from scratch import small_disk
from test_histories import new_restore_flag, put_copies_back, save_copies
from test_lost_majority import FLAGS as FAST_ELECTIONS
from test_lost_majority import ctl, has_registry_leader
from test_stores_on_a_full_disk import leave_free

NewCluster = Callable[..., Cluster]

KIB = 1 << 10
COMPACTED, EXPIRED = (410, "compacted"), (410, "snapshot_expired")
HELD = "multiraft_history_bytes"


def put(node: Node, key: str, value: bytes) -> None:
    assert node.ask("PUT", f"/v1/kv/{key}", value).status == 204


def overwrite(node: Node, key: str, kib: int) -> None:
    """Saves about this much, if the key is pinned."""
    for _ in range(kib // 100 + 1):
        put(node, key, os.urandom(100 * KIB))


def feed(node: Node, name: str) -> Json:
    return get_json(node, f"/v1/feeds/{name}")


def start_feed(node: Node, name: str) -> str:
    """For the keys that begin with its name. Returns the first position of its consumer."""
    create_feed(node, name, prefix=name)
    with Snapshot(node, prefix=name) as snapshot:
        return snapshot.position


def problems(node: Node) -> dict[str, str]:
    listed = node.request("GET", "/v1/health").json().get("problems", [])
    return {problem["code"]: problem["summary"] for problem in listed}


def dropped(nodes: Iterable[Node], reason: str) -> float:
    series = f'multiraft_history_pins_dropped_total{{reason="{reason}"}}'
    return sum(node.metric(series) for node in nodes)


def wait_held(nodes: Iterable[Node], is_right: Callable[[float], bool]) -> None:
    for node in nodes:
        eventually(lambda: is_right(node.metric(HELD)), f"node {node.id} holds what it should")


def wait_lost(node: Node, name: str) -> None:
    eventually(lambda: feed(node, name)["state"] == "lost", f"feed {name} is lost")


def assert_position_is_refused(node: Node, name: str, position: str | int) -> None:
    with watch_from(node, position, prefix=name) as events:
        assert events.status == 410


def restart_and_read(node: Node, name: str) -> None:
    assert node.ask("POST", f"/v1/feeds/{name}/restart").status == 204
    with Snapshot(node, prefix=name) as snapshot:
        put(node, name, b"again")
    with watch_from(node, snapshot.position, prefix=name) as events:
        changes, checkpoint = take_through_checkpoint(events, 1)
    assert changes_by_key(changes) == {name: ["again"]}
    assert acknowledge(node, name, checkpoint.id).status == 204


@pytest.mark.smoke
def test_ForgottenSnapshot_Expires_AndItsSpaceIsFreed(new_cluster: NewCluster) -> None:
    node = new_cluster().start(1)[1]
    split(node, "m")
    for key in "az":
        put(node, key, bytes(50 * KIB))
    snapshot = Snapshot(node)
    for key in "az":
        put(node, key, b"new")
    wait_held([node], lambda held: held > 100 * KIB)
    assert node.metric("multiraft_history_snapshots") == 1
    assert node.metric('multiraft_history_cuts_total{outcome="succeeded"}') >= 1
    assert node.ask("PATCH", snapshot.path, {"ttl": 1}).status in (204, 410)
    eventually(lambda: dropped([node], "expired") == 2, "both ranges have dropped it")
    assert problem_of(snapshot.get(node, b"a")) == EXPIRED
    wait_held([node], lambda held: held == 0)


@pytest.mark.long
def test_DeadConsumer_LosesOnlyItsOwnFeed_WhichItCanRestart(new_cluster: NewCluster) -> None:
    cluster = new_cluster(flags=[*STEADY, "-history_max_mb=1"]).start(3)
    node = cluster[1]
    idle, dead = start_feed(node, "idle"), start_feed(node, "dead")
    put(node, "idle", b"older than all other changes")
    overwrite(node, "dead", 600)
    for each in cluster:
        eventually(lambda: "dead (" in problems(each).get("feed_lagging", ""), "health warns")
    assert node.request("GET", "/v1/health").json()["lagging_feeds"] == ["dead"]
    assert node.metric("multiraft_history_range_limit_bytes") == 1024 * KIB
    eventually(lambda: feed(node, "dead")["lag_seconds"] >= 2, "the lag grows")
    assert feed(node, "dead")["history_bytes"] > 512 * KIB
    assert node.metric('multiraft_feed_lag_seconds{feed="dead"}') >= 2
    wait_held(cluster, lambda held: held > 512 * KIB)

    overwrite(node, "dead", 1000)
    for each in cluster:
        wait_lost(each, "dead")
        assert problems(each)["feed_lost"].endswith(": dead")
        assert each.metric('multiraft_feed_lost{feed="dead"}') == 1
    assert dropped(cluster, "space") == 1
    assert problem_of(acknowledge(node, "dead", dead)) == COMPACTED
    wait_held(cluster, lambda held: held < KIB)

    # After a clean stop no log is replayed, so the watches depend on what their feeds have kept.
    for each in cluster:
        assert each.stop() == 0
    for each in cluster:
        each.start()
    cluster.wait_ready()
    wait_lost(node, "dead")
    assert_position_is_refused(node, "dead", dead)
    with watch_from(node, idle, prefix="idle") as events:
        changes, _ = take_through_checkpoint(events, 1)
    assert changes_by_key(changes) == {"idle": ["older than all other changes"]}

    restart_and_read(node, "dead")
    for each in cluster:
        eventually(lambda: not problems(each), f"node {each.id} is healthy")
        assert feed(each, "dead")["state"] == feed(each, "idle")["state"] == "active"
    # TiCDC resumed a changefeed from before its safepoint had expired (tiflow#1014).
    assert_position_is_refused(node, "dead", dead)


@pytest.mark.long
def test_DeletedFeed_FreesItsRows_AlsoInARangeThatWasDown(new_cluster: NewCluster) -> None:
    cluster = new_cluster(flags=FAST_ELECTIONS).start(3)
    node = cluster[1]
    assert node.ask("PUT", "/v1/placement", {"paused": True}).status == 200
    split(node, "km")
    members = f"/v1/groups/{read_ranges(node)[1].id}/members"
    assert node.ask("PUT", members, [3], again=(202, 409, 503)).status == 200
    position = start_feed(node, "k")
    overwrite(node, "ka", 100)
    overwrite(node, "kz", 300)
    eventually(lambda: feed(node, "k")["history_bytes"] > 400 * KIB, "both ranges report")

    cluster[3].signal(signal.SIGSTOP)
    eventually(lambda: 0 < feed(node, "k")["history_bytes"] < 200 * KIB, "one range reports")
    assert feed(node, "k")["state"] == "active"
    assert node.ask("DELETE", "/v1/feeds/k", again=(503,)).status == 204
    assert problem_of(acknowledge(node, "k", position)) == (404, "no_such_feed")
    wait_held([node], lambda held: held == 0)
    cluster[3].signal(signal.SIGCONT)
    eventually(lambda: dropped(cluster, "deleted") == 2, "both ranges have dropped the pin")
    wait_held(cluster, lambda held: held == 0)


@pytest.mark.long
def test_InterruptedCreation_IsFinishedByRepeatingIt(new_cluster: NewCluster) -> None:
    cluster = new_cluster(flags=FAST_ELECTIONS).start(3)
    node = cluster[1]
    assert node.ask("PUT", "/v1/placement", {"paused": True}).status == 200
    members = f"/v1/groups/{read_ranges(node)[0].id}/members"
    assert node.ask("PUT", members, [3], again=(202, 409, 503)).status == 200
    cluster[3].kill()

    def is_interrupted() -> bool:
        answer = node.request("PUT", "/v1/feeds/k", {"prefix": "k"}, timeout=60)
        assert answer.status in (503, 504), answer
        return "the feed exists" in answer.text()

    eventually(is_interrupted, "the feed has a record and no pin")
    cluster[3].start().wait_ready()
    eventually(lambda: "interrupted: k" in problems(node).get("feed_lost", ""), "health", 120)
    assert create_feed(node, "k", prefix="k")["state"] == "active"
    assert feed(cluster[2], "k")["state"] == "active"


@pytest.mark.long
def test_ConsumerThatKeepsUp_IsNotLost_ThoughItsChangesExceedTheLimit(
    new_cluster: NewCluster,
) -> None:
    node = new_cluster(flags=[*STEADY, "-history_max_mb=1"]).start(1)[1]
    position = start_feed(node, "k")
    with watch_from(node, position, prefix="k") as events:
        for _ in range(12):
            puts = [{"put": {"key": f"k{n}", "value": "v" * 200}} for n in range(1000)]
            assert node.ask("POST", "/v1/txn", {"then": puts}, again=(503,)).status == 200
            _, checkpoint = take_through_checkpoint(events, 1000)
            assert acknowledge(node, "k", checkpoint.id).status == 204
    put(node, "k", b"")
    eventually(lambda: 0 < feed(node, "k")["history_bytes"] < KIB, "only the last change is held")
    assert feed(node, "k")["state"] == "active"


@pytest.mark.long
def test_ReaderThatMakesCutsInALoop_GetsNoWriteRefused(new_cluster: NewCluster) -> None:
    cluster = new_cluster(flags=STEADY).start(3)
    split(cluster[1], "g", "p")
    has_ended = threading.Event()
    statuses: list[int] = []

    def cut() -> None:
        while not has_ended.is_set():
            answer = cluster[2].request("POST", "/v1/snapshots", {}, timeout=60)
            statuses.append(answer.status)
            if answer.status == 201:
                cluster[2].ask("DELETE", f"/v1/snapshots/{answer.json()['id']}")

    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        readers = [pool.submit(cut) for _ in range(4)]
        try:
            eventually(lambda: 201 in statuses, "a cut succeeds")
            for key in "amz" * 100:
                assert cluster[1].request("PUT", f"/v1/kv/{key}", b"v", timeout=60).status == 204
        finally:
            has_ended.set()
        for reader in readers:
            reader.result()
    assert set(statuses) <= {201, 429, 503}


@pytest.mark.long
@pytest.mark.skipif(os.geteuid() != 0, reason="mounting a disk needs root")
@pytest.mark.parametrize("is_nearly_full", [False, True], ids=["a tenth", "nearly full"])
def test_SmallDiskOfAFollower_LimitsTheHistory(
    new_cluster: NewCluster, is_nearly_full: bool
) -> None:
    cluster = new_cluster(flags=[*STEADY, "-workers=1", "-placement=off"])
    node = cluster.add(1)
    cluster.add(2, node)
    follower = cluster.add(3, node)
    with contextlib.ExitStack() as stack:
        stack.enter_context(small_disk(follower.state_dir, 300))
        stack.callback(follower.kill)
        cluster.start_added()
        leader = f"/v1/groups/{read_ranges(node)[0].id}/leader"
        assert node.ask("POST", leader, {"id": 1}).status == 200
        start_feed(node, "idle")
        start_feed(node, "dead")
        overwrite(node, "dead", 2 * KIB)
        wait_held([follower], lambda held: held > 2000 * KIB)
        assert feed(node, "dead")["state"] == "active"
        if is_nearly_full:
            leave_free(follower, 2)
        else:
            overwrite(node, "dead", 30 * KIB)
        wait_lost(node, "dead")
        node.wait_logged("history dropped")
        assert feed(node, "idle")["state"] == "active"


def checkpoint_after_write(node: Node, name: str, position: str) -> Any:
    put(node, name, b"will be lost")
    with watch_from(node, position, prefix=name) as events:
        return take_through_checkpoint(events, 1)[1].id


@pytest.mark.long
def test_UnsafeRecovery_EndsFeedsAndSnapshots(new_cluster: NewCluster) -> None:
    cluster = new_cluster(flags=FAST_ELECTIONS).start(3)
    survivor, others = cluster[1], [cluster[2], cluster[3]]
    first = start_feed(survivor, "k")
    snapshot = Snapshot(survivor, prefix="k")
    put(survivor, "other", b"")
    # After these linearizable reads, the survivor has the pins and the record of the feed.
    assert survivor.ask("GET", "/v1/kv/other").status == 200
    assert feed(survivor, "k")["state"] == "active"
    survivor.kill()
    seen = checkpoint_after_write(others[0], "k", first)
    for node in others:
        node.kill()
    eventually(survivor.start().is_listening, "the survivor listens")
    eventually(lambda: not has_registry_leader(survivor), "the registry has no leader")
    ctl(survivor, "--timeout", "60", "unsafe", "recover", "--lost", "2,3", "--yes")
    survivor.wait_ready()
    assert_position_is_refused(survivor, "k", seen)
    assert problem_of(acknowledge(survivor, "k", seen)) == COMPACTED
    assert problem_of(snapshot.get(survivor, b"k")) == EXPIRED
    wait_lost(survivor, "k")
    restart_and_read(survivor, "k")
    assert_position_is_refused(survivor, "k", seen)


@pytest.mark.long
def test_RestoredStateDirectory_EndsItsFeeds(
    new_cluster: NewCluster, tmp_path: pathlib.Path
) -> None:
    cluster = new_cluster().start(1)
    node = cluster[1]
    first = start_feed(node, "k")
    save_copies(cluster, tmp_path)
    seen = checkpoint_after_write(node, "k", first)
    put_copies_back(cluster, tmp_path)
    node.start([new_restore_flag()]).wait_ready()
    assert_position_is_refused(node, "k", seen)
    wait_lost(node, "k")
    restart_and_read(node, "k")
    assert_position_is_refused(node, "k", seen)
