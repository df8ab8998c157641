"""Feeds that users create, parts that workers share, and cuts that serve several feeds."""

import concurrent.futures
import os
import pathlib
from collections.abc import Iterator
from typing import Any

import pytest
from contents import Json, get_json
from feed_copy import FeedCopy
from harness import STEADY, Node, eventually
from history import Headers, merge, problem_of, restart_all, split
from lockers import launcher
from test_backup import ctl
from test_cli_consumers import catch_up, keys_in
from test_cli_feeds import QUICK, NewCluster, Start
from test_feed_limits import HELD, problems, put, wait_lost
from test_users import new_user, set_grants

BAD_REQUEST = (400, "bad_request")
CUTS = 'multiraft_history_cuts_total{outcome="succeeded"}'


@pytest.fixture(scope="module")
def node(new_shared_cluster: NewCluster) -> Node:
    started: Node = new_shared_cluster(flags=[*STEADY, "-history_max_mb=1"]).add(1).start()
    started.wait_ready()
    return started


@pytest.fixture
def start() -> Iterator[Start]:
    yield from launcher()


def create(node: Node, name: str, headers: Headers = None, **body: Any) -> Json:
    answer = node.ask("PUT", f"/v1/feeds/{name}", {"prefix": f"{name}/", **body}, headers)
    assert answer.status == 200, answer
    feed: Json = answer.json()
    return feed


def begin(node: Node, name: str, part: int | None, **opening: bool) -> FeedCopy:
    worker = FeedCopy(name, part=part)
    assert worker.open(node, **opening).status == 200
    worker.catch_up(node)
    assert worker.acknowledge(node).status == 204
    return worker


@pytest.mark.smoke
def test_Parts_HaveTheirOwnKeys_Consumers_AndPositions(node: Node) -> None:
    feed = create(node, "own", parts=["own/m"])
    assert [(each["start"], each["end"]) for each in feed["parts"]] == [
        ("own/", "own/m"), ("own/m", "own0")]
    for key in "own/a", "own/m":
        put(node, key, b"v")
    low, high = begin(node, "own", 0), begin(node, "own", 1)
    assert (low.keys, high.keys) == ({"own/a": "v"}, {"own/m": "v"})

    assert problem_of(FeedCopy("own", part=1).open(node)) == (409, "feed_in_use")
    begin(node, "own", 1, take_over=True)
    assert problem_of(high.acknowledge(node)) == (409, "feed_taken_over")
    assert low.acknowledge(node).status == 204

    wrong = [{"part": 1, "position": low.position}, {"position": low.position},
             {"part": 2, "position": low.position}]
    for route in "open", "read", "ack":
        for body in wrong:
            assert problem_of(node.ask("POST", f"{low.path}/{route}", body)) == BAD_REQUEST
    other_session = {"part": 1, "session": low.session}
    assert problem_of(node.ask("POST", f"{low.path}/read", other_session)) == BAD_REQUEST
    assert "from 0 to 1" in FeedCopy("own").open(node).json()["detail"]
    assert node.ask("PUT", low.path, {"prefix": "own/", "parts": ["own/n"]}).status == 409
    assert len(create(node, "own")["parts"]) == 2

    whole = FeedCopy("own")
    whole.catch_up(node)
    assert whole.keys == low.keys | high.keys


def test_Part_CausesNoCuts_UnlessItAsksForCheckpoints(node: Node) -> None:
    create(node, "plain", parts=["plain/m"])
    worker = FeedCopy("plain", part=0)
    assert worker.open(node).status == 200
    cuts = node.metric(CUTS)
    with worker.stream(node, checkpoint=None, idle=True) as events:
        for key in "plain/a", "plain/b":
            put(node, key, b"v")
            worker.follow(events, lambda event, _: event.kind != "progress" or key in worker.keys)
            assert key in worker.keys
    assert worker.acknowledge(node).status == 204
    assert node.metric(CUTS) == cuts


@pytest.mark.parametrize("compact", [False, True])
def test_64Parts_KeepAndReleaseTheirChanges_ThroughSplitsMergesAndRestarts(
        new_cluster: NewCluster, compact: bool) -> None:
    cluster = new_cluster(flags=STEADY).start(1)
    node = cluster[1]
    keys = [f"many/{number:02}" for number in range(64)]
    create(node, "many", compact=compact, parts=keys[1:])
    for key in keys:
        put(node, key + "gone", b"v")
    workers = [begin(node, "many", part) for part in range(64)]
    split(node, "many/10x", "many/40")
    for key in keys:
        put(node, key, b"1")
        put(node, key, b"2")
        assert node.ask("DELETE", f"/v1/kv/{key}gone").status == 204

    def finish(parts: range) -> None:
        for part in parts:
            changes = workers[part].catch_up(node)
            assert workers[part].keys == {keys[part]: "2"}
            assert compact or len(changes) == 3
            assert workers[part].acknowledge(node).status == 204

    finish(range(0, 64, 2))
    merge(node, "many/10x")
    eventually(lambda: node.metric(HELD) > 0, "the other parts hold their changes")
    restart_all(cluster)
    finish(range(1, 64, 2))
    eventually(lambda: node.metric(HELD) == 0, "no part needs a saved row")


def test_SlowPart_IsNamed_AndLosesTheFeedOnlyInItsRange(node: Node) -> None:
    split(node, "slow/t")
    create(node, "slow", parts=["slow/m", "slow/t"])
    workers = [begin(node, "slow", part) for part in range(3)]
    for _ in range(3):
        put(node, "slow/n", os.urandom(150_000).hex().encode())
    eventually(lambda: "slow" in problems(node).get("feed_lagging", ""), "the feed lags")
    assert "slowest_part" not in workers[0].status(node)
    workers[0].catch_up(node)
    assert workers[0].acknowledge(node).status == 204
    eventually(lambda: "in part 1" in problems(node).get("feed_lagging", ""), "health names it")
    assert workers[0].status(node)["slowest_part"] == 1
    for _ in range(4):
        put(node, "slow/n", os.urandom(150_000).hex().encode())
    wait_lost(node, "slow")

    put(node, "slow/z", b"v")
    assert workers[2].open(node).status == 200
    assert len(workers[2].catch_up(node)) == 1
    for worker in workers[:2]:
        assert problem_of(worker.open(node)) == (410, "compacted")
    begin(node, "slow", 1)
    assert workers[2].acknowledge(node).status == 204
    parts = workers[0].status(node)["parts"]
    assert [each.get("awaits_copy", False) for each in parts] == [True, False, False]
    assert "slow" in problems(node)["feed_lost"]
    begin(node, "slow", 0)
    eventually(lambda: "feed_lost" not in problems(node), "all parts have a copy")


@pytest.mark.smoke
def test_Writer_ManagesItsOwnFeeds_WhichEndWithIt(new_cluster: NewCluster) -> None:
    cluster = new_cluster(flags=STEADY, security="strict").start(1)
    node = cluster[1]
    grant = {"role": "writer", "group": "sharded", "prefix": "s/"}
    shop = new_user(cluster, "shop", [grant])
    create(node, "shop.audit", prefix="s/", user="shop")
    for name, body in [("index", {}), ("shopping.index", {}), ("shop.index", {"prefix": ""}),
                       ("shop.index", {"user": "other"}), ("shop.audit", {"compact": True})]:
        answer = node.ask("PUT", f"/v1/feeds/{name}", {"prefix": "s/", **body}, shop)
        assert problem_of(answer) == (403, "forbidden"), (name, body)
    assert problem_of(node.ask("DELETE", "/v1/feeds/shop.audit", None, shop)) == (403, "forbidden")

    for number in [*range(16), 0]:
        feed = create(node, f"shop.{number}", shop, prefix="s/", parts=["s/m"])
        assert (feed["user"], feed["created_by_user"]) == ("shop", True)
    excess = node.ask("PUT", "/v1/feeds/shop.16", {"prefix": "s/"}, shop)
    assert excess.status == 409 and "its limit" in excess.json()["detail"]
    worker = FeedCopy("shop.0", shop, part=1)
    assert worker.open(node).status == 200
    worker.catch_up(node)

    set_grants(cluster, "shop", [{**grant, "role": "reader"}])
    assert worker.open(node).status == 200
    assert FeedCopy("shop.0", shop, part=0).open(node).status == 403
    assert node.ask("POST", f"{worker.path}/restart", None, shop).status == 403
    set_grants(cluster, "shop", [])
    assert node.ask("DELETE", "/v1/feeds/shop.1", None, shop).status == 204

    assert node.ask("DELETE", "/v1/auth/users/shop").status in (200, 204)
    assert [feed["name"] for feed in get_json(node, "/v1/feeds")["feeds"]] == ["shop.audit"]


def count_checkpoints(node: Node, names: list[str], each: int) -> None:
    def follow(name: str) -> None:
        with FeedCopy(name).stream(node, checkpoint="1s", idle=True) as events:
            instants = (event for event in events if event.kind in ("checkpoint", "idle"))
            assert len(list(zip(range(each), instants))) == each

    with concurrent.futures.ThreadPoolExecutor(len(names)) as pool:
        list(pool.map(follow, names))


def test_FeedsOfOneRange_ShareTheirCuts_ButNotTheTroubleBetweenThem(
        new_cluster: NewCluster) -> None:
    node = new_cluster(flags=[*STEADY, "-workers=1"]).start(1)[1]
    names = [f"f{number:02}" for number in range(16)]
    for name in names:
        create(node, name)
    count_checkpoints(node, names, 5)
    assert node.metric(CUTS) < 16 * 5 / 2

    fence = node.ask("POST", "/v1/fences", {"holder": "test", "prefix": "f07x"}).json()
    closing = {"holder": "test", "phase": "all"}
    assert node.ask("POST", f"/v1/fences/{fence['id']}", closing).status == 200
    count_checkpoints(node, names, 3)


def test_Multiraftctl_CreatesShowsAndReadsParts(
        node: Node, start: Start, tmp_path: pathlib.Path) -> None:
    assert "[cli/h, cli/p)" in ctl(node, "feed", "create", "cli", "cli/", "--parts", "cli/h,cli/p")
    for key in "cli/a", "cli/k":
        put(node, key, b"v")
    file = tmp_path / "position"
    reader = start([node], "feed", "read", "cli", "--part", "1", "--position-file", file, *QUICK)
    lines = catch_up(reader, file)
    assert keys_in(lines) == {"cli/k"}
    ctl(node, "feed", "ack", "cli", "--part", "1", lines[-1][2])
    assert "from 0 to 2" in ctl(node, "feed", "read", "cli", "--exclusive", status=1)
    other = ("feed", "read", "cli", "--part", "0", "--position", lines[-1][2])
    assert "not a position of this part" in ctl(node, *other, status=2)


def test_HeldClusterVersion_RefusesPartsAndFeedsOfUsers(new_cluster: NewCluster) -> None:
    cluster = new_cluster(flags=[*STEADY, "-hold_cluster_version=6"], security="strict").start(1)
    shop = new_user(cluster, "shop", [{"role": "writer", "group": "sharded"}])
    for body, headers in ({"parts": ["m"]}, None), ({}, shop):
        answer = cluster[1].request("PUT", "/v1/feeds/shop.index", body, headers)
        assert answer.status >= 400 and "version" in answer.json()["detail"], answer
    assert get_json(cluster[1], "/v1/feeds")["feeds"] == []
