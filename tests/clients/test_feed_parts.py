"""Feeds that an application creates, and whose parts have their own consumers."""

import json

import pytest
import test_feed_consumers as consumers
from driver import at_once
from fault_proxy import Fault
from test_feed_modes import final_error

own_cluster, cluster = consumers.own_cluster, consumers.cluster


@pytest.fixture
def name(cluster, prefix):
    chosen = f"app.{prefix.decode().strip('/')}"
    yield chosen
    assert cluster.nodes[1].ask("DELETE", f"/v1/feeds/{chosen}").status in (204, 404)


def read_through(feed, last_key):
    """Returns the keys of the puts, the types of all events, and a position after the last key."""
    events = [feed.next()]
    while events[-1].get("key") != last_key:
        events.append(feed.next())
    events += feed.through("progress")
    keys = {event["key"] for event in events if event["type"] == "put"}
    return keys, {event["type"] for event in events}, events[-1]["position"]


def bodies(cluster, route):
    return [json.loads(each.body) for each in cluster.plan.requests if each.is_for(route)]


@pytest.mark.smoke
def test_Feed_IsCreatedAndDeleted_AlsoIfAResponseIsLost(db, cluster, prefix, name):
    def lose_one_response():
        faults = iter([Fault.DROP_RESPONSE])
        cluster.plan.choose = lambda request: request.is_for("feeds") and next(faults, None) or None

    db.put(prefix + b"a", b"1")
    for span in dict(prefix=prefix), dict(start=prefix, end=prefix + b"\xff", compact=True):
        lose_one_response()
        db.create_feed(feed=name, **span)
        assert db.failure("create_feed", feed=name, prefix=prefix + b"x").kind == "InvalidRequest"
        assert cluster.ask("GET", f"/v1/feeds/{name}").json()["compact"] == ("compact" in span)
        feed = db.feed(name, compact=True, checkpoint=0.1)
        assert feed.through("checkpoint")[0]["key"] == prefix + b"a"
        feed.unwatch()
        lose_one_response()
        db.delete_feed(feed=name)
        assert db.handle().failure("feed", feed=name).code == "no_such_feed"


@pytest.mark.smoke
def test_Parts_HaveTheirOwnKeysAndPositions_InEveryLanguage(drivers, cluster, prefix, name):
    def consume(part):
        db, successor, own = clients[part], clients[part - 1], starts[part]
        db.put(own + b"/old", b"")
        feed = db.feed(name, part=part, compact=True)
        keys, types, position = read_through(feed, own + b"/old")
        assert (keys, types) == ({own + b"/old"}, {"put", "progress"}), db.language
        feed.ack(position=position)
        error = successor.handle().failure("feed", feed=name, part=part, compact=True)
        assert error.kind == "FeedInUse"
        taken = successor.feed(name, part=part, compact=True, position=position, take_over=True)
        assert feed.failure("ack", position=position).kind == "FeedTakenOver"
        db.put(own + b"/new", b"")
        keys, _, position = read_through(taken, own + b"/new")
        assert keys == {own + b"/new"}
        taken.ack(position=position)
        assert final_error(feed).kind == "FeedTakenOver"
        taken.unwatch()

    clients = [driver.open(cluster.endpoints) for driver in drivers * 2][:max(len(drivers), 2)]
    starts = [prefix + bytes([0xf0 + part]) for part in range(len(clients))]
    clients[0].create_feed(feed=name, prefix=prefix, compact=True, parts=starts[1:])
    at_once(consume, range(len(clients)))
    assert not any("checkpoint" in body for body in bodies(cluster, r"feeds/\S+/read"))


def test_Part_HasCheckpointsOnRequest_AndCanBePeekedAt(db, cluster, prefix, name):
    db.create_feed(feed=name, prefix=prefix, parts=[prefix + b"m"])
    cluster.put_all([prefix + b"a", prefix + b"z"], "")
    for options, keys in [(dict(part=0), [b"a"]), (dict(part=0, peek=True), [b"a"]),
                          (dict(part=1, peek=True), [b"z"]), (dict(peek=True), [b"a", b"z"])]:
        events = db.feed(name, checkpoint=0.1, **options).through("checkpoint")
        assert sorted(each["key"] for each in events if "key" in each) == [prefix + k for k in keys]
    assert {body["part"] for body in bodies(cluster, r"feeds/\S+/open")} == {0}


def test_Calls_WithWrongPartsOrNames_AreRefused(db, cluster, prefix, name):
    for wrong in dict(parts=[b"other"]), dict(parts=[b""]), dict(start=prefix), dict(feed="a/b"):
        error = db.failure("create_feed", **dict(feed=name, prefix=prefix) | wrong)
        assert error.kind == "InvalidRequest", wrong
    assert db.failure("delete_feed", feed="../kv").kind == "InvalidRequest"
    assert db.group(7).failure("create_feed", feed=name).kind == "InvalidRequest"
    db.create_feed(feed=name, prefix=prefix, parts=[prefix + b"m"])
    for wrong in dict(part=-1), dict(part=2), dict(part=64), dict(exclusive=True), {}:
        assert db.handle().failure("feed", feed=name, **wrong).kind == "InvalidRequest", wrong
    assert not any(each.is_for(r"feeds/\S+/restart") for each in cluster.plan.requests)
