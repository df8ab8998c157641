"""A loss is reported until the feed's consumer has a new copy, whoever else reads the feed."""

import os
import pathlib
from collections.abc import Iterator

import pytest
from contents import get_json
from feed_copy import FeedCopy
from harness import STEADY, Node, eventually
from history import Snapshot, acknowledge
from lockers import launcher
from test_backup import ctl
from test_cli_consumers import await_consumer, catch_up, fill
from test_cli_feeds import NewCluster, Start, await_position, kill, lines_until
from test_feed_limits import problems, put, wait_lost


@pytest.fixture(scope="module")
def node(new_shared_cluster: NewCluster) -> Node:
    started: Node = new_shared_cluster(flags=[*STEADY, "-history_max_mb=1"]).add(1).start()
    started.wait_ready()
    return started


@pytest.fixture
def start() -> Iterator[Start]:
    yield from launcher()


def lose(node: Node, name: str) -> None:
    for _ in range(8):
        put(node, f"{name}/large", os.urandom(400_000))
    wait_lost(node, name)
    assert node.ask("DELETE", f"/v1/kv/{name}/large").status == 204


def is_alarmed(node: Node, name: str) -> bool:
    is_named = name in problems(node).get("feed_lost", "")
    assert node.metric(f'multiraft_feed_lost{{feed="{name}"}}') == is_named
    return is_named


def test_Looks_KeepTheAlarm_AndSoDoesAnOldPosition(node: Node) -> None:
    path = "/v1/feeds/looked"
    ctl(node, "feed", "create", "looked", "looked/")
    with Snapshot(node, prefix="looked/") as before:
        lose_after = before.position
    lose(node, "looked")
    for options in [], ["--reset-if-lost"]:
        assert "only its consumer" in ctl(node, "feed", "read", "looked", *options, status=4)
    assert node.ask("POST", f"{path}/read", {}).status == 410
    assert get_json(node, path)["state"] == "lost"

    # The libraries send one of these when they begin without a position.
    assert node.ask("POST", f"{path}/restart").status == 204
    assert node.ask("POST", f"{path}/open", {}).status == 200
    assert acknowledge(node, "looked", lose_after).status == 204
    assert get_json(node, path)["awaits_copy"] and is_alarmed(node, "looked")

    with Snapshot(node, prefix="looked/") as after:
        assert acknowledge(node, "looked", after.position).status == 204
    assert "awaits_copy" not in get_json(node, path) and not is_alarmed(node, "looked")


@pytest.mark.parametrize("before", ["nothing", "creation", "opening"])
@pytest.mark.parametrize("has_session", [True, False])
def test_Consumer_ThatHasHadNo410_GetsItsLostFeedWithoutAPosition(
        node: Node, has_session: bool, before: str) -> None:
    """It follows the advice of health, or its library has found the loss in the feed's state."""
    name = f"kept-{has_session}-{before}"
    path = f"/v1/feeds/{name}"
    ctl(node, "feed", "create", name, f"{name}/")
    former, own = FeedCopy(name), FeedCopy(name)
    for copy in former, own:
        assert copy.open(node, take_over=True).status == 200
        copy.catch_up(node)
        assert copy.acknowledge(node).status == 204
    lose(node, name)
    if before == "creation":
        ctl(node, "feed", "create", name, f"{name}/")
    elif before == "opening":  # The consumer has stopped within its new copy.
        assert FeedCopy(name).open(node, take_over=True).status == 200
    assert former.open(node).json()["code"] == "feed_in_use"
    assert is_alarmed(node, name)

    if has_session:
        own = FeedCopy(name)
        assert own.open(node).status == 200
        own.catch_up(node)
        assert own.acknowledge(node).status == 204
    else:  # A library without options does this.
        assert node.ask("POST", f"{path}/restart").status == 204
        for _ in range(2):  # The second one comes after the end of the alarm.
            with Snapshot(node, prefix=f"{name}/") as keys:
                assert acknowledge(node, name, keys.position).status == 204
    eventually(lambda: name not in problems(node).get("feed_lost", ""), "the alarm ends")
    assert FeedCopy(name).open(node).json()["code"] == "feed_in_use"


def test_NewPositionFile_GetsNoLostFeed_EvenAfterItsConsumerHasHad410(
        node: Node, start: Start, tmp_path: pathlib.Path) -> None:
    file = tmp_path / "position"
    words = ("feed", "read", "waiting", "--position-file")
    ctl(node, "feed", "create", "waiting", "waiting/")
    reader = start([node], *words, file)
    catch_up(reader, file)
    await_consumer(node, "waiting")
    kill(reader)
    lose(node, "waiting")
    assert "--reset-if-lost" in ctl(node, *words, file, status=4)
    assert "--take-over" in ctl(node, *words, tmp_path / "other", status=4)
    assert is_alarmed(node, "waiting")
    catch_up(start([node], *words, file, "--reset-if-lost"), file)
    eventually(lambda: "waiting" not in problems(node).get("feed_lost", ""), "the alarm ends")


def test_RepeatedCreation_AndHalfACopy_KeepTheAlarm(
        node: Node, start: Start, tmp_path: pathlib.Path) -> None:
    file = tmp_path / "position"
    words = ("feed", "read", "billing", "--position-file", file)
    fill(node, "billing/", 4000, "v" * 1000)
    ctl(node, "feed", "create", "billing", "billing/")
    reader = start([node], *words)
    catch_up(reader, file)
    await_consumer(node, "billing")
    kill(reader)
    lose(node, "billing")
    ctl(node, "feed", "create", "billing", "billing/")
    assert is_alarmed(node, "billing")

    assert "--take-over" in ctl(node, *words[:-1], tmp_path / "other", status=4)
    file.unlink()
    reader = start([node], *words)
    lines_until(reader, "put")
    await_consumer(node, "billing")
    assert is_alarmed(node, "billing")
    await_position(file, lines_until(reader, "checkpoint")[-1][2])
    eventually(lambda: "feed_lost" not in problems(node), "the new copy ends the alarm")
