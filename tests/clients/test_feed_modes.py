"""Compact feeds, copies that continue, one consumer at a time, and the age of a copy."""

import json
import random

import pytest
import test_feed_consumers as consumers
from driver import at_once
from fault_proxy import Fault, problem
from harness import eventually
from test_feed_consumers import STREAMS, Bank

own_cluster, cluster, new_feed = consumers.own_cluster, consumers.cluster, consumers.new_feed

OPENINGS = r"feeds/\S+/open"
VALUE = "v" * 1000


class Replica:
    """An application that stores its copy with each position, and loses the rest in a crash."""

    def __init__(self, db, name, **modes):
        self.db, self.name, self.modes = db, name, modes
        self.stored, self.position, self.puts = {}, None, 0
        self.open()

    def open(self):
        position = {"position": self.position} if self.position else {}
        self.feed = self.db.feed(self.name, checkpoint=0.1, **position, **self.modes)
        self.copy = dict(self.stored)

    def restart(self):
        self.feed.unwatch()
        self.open()

    def step(self):
        event = self.feed.next()
        if event["type"] == "put":
            self.copy[event["key"]] = event["value"]
            self.puts += 1
        elif event["type"] == "delete":
            self.copy.pop(event["key"], None)
        elif event["type"] == "delete_span":
            start, end = event["start"], event["end"] or b"\xff" * 4097
            self.copy = {key: value for key, value in self.copy.items() if not start <= key < end}
        elif "position" in event:
            self.stored, self.position = dict(self.copy), event["position"]
            self.feed.ack(position=self.position)
        return event["type"]

    def advance(self, kind="checkpoint"):
        """Returns the types of the events up to and including one of this type."""
        kinds = [self.step()]
        while kinds[-1] != kind:
            kinds.append(self.step())
        return kinds

    def advance_to(self, key, check=lambda copy: None):
        kinds = []
        while not kinds or key not in self.copy:
            kinds += self.advance()
            check(self.copy)
        return kinds


def final_error(feed):
    """Reads the events that were already on their way."""
    while not (reply := feed.begin("next")).exception(300):
        pass
    return reply.exception()


def contents(db, prefix):
    return {item["key"]: item["value"] for item in db.scan(prefix=prefix)}


def replicas_of(drivers, cluster, new_feed, prefix, is_compact, **modes):
    names = [new_feed(prefix=prefix.decode(), compact=is_compact) for _ in drivers]
    return [Replica(driver.open(cluster.endpoints), name, compact=is_compact, **modes)
            for driver, name in zip(drivers, names)]


@pytest.mark.smoke
def test_CompactFeed_SkipsOldValues_AndDeletesSpans(drivers, cluster, new_feed, prefix):
    def check(replica):
        replica.open()
        assert "delete_span" in replica.advance_to(prefix + b"last")
        assert replica.copy == contents(replica.db, prefix)

    cluster.put_all([prefix + b"gone/%04d" % number for number in range(1500)], "")
    cluster.put_all([prefix + b"gone", prefix + b"gone0"], "stays")
    replicas = replicas_of(drivers, cluster, new_feed, prefix, True)
    at_once(Replica.advance, replicas)
    for replica in replicas:
        replica.feed.unwatch()
    replicas[0].db.delete_prefix(prefix=prefix + b"gone/")
    cluster.put_all([prefix + b"gone/0007"], "again")
    for number in range(8):  # That is more than a feed of this cluster can save.
        cluster.put_all([prefix + b"large"], str(number) * 400_000)
    cluster.put_all([prefix + b"last"], "")
    # After a crash, the nodes would replay the deletion, and report each key from their memory.
    for node in cluster.nodes:
        assert node.stop() == 0
    for node in cluster.nodes:
        node.start()
    cluster.nodes.wait_ready()
    at_once(check, replicas)


def test_CompactFeed_WhoseStreamsKeepBreaking_HasConsistentCheckpoints(
    drivers, cluster, new_feed, prefix
):
    def follow(replica):
        def check_total(copy):
            assert sum(int(copy[key]) for key in bank.keys) == 400, replica.db.language

        replica.advance_to(bank.last_key, check_total)
        assert replica.copy == {key: values[-1] for key, values in bank.values.items()}

    def work():
        bank.transfer(30)
        bank.finish()

    bank = Bank(drivers[0].open(cluster.endpoints), cluster, prefix)
    chance = random.Random(2)
    cluster.plan.stream_bytes = lambda: chance.choice([150, 400, 700, 1500, 8000])
    replicas = replicas_of(drivers, cluster, new_feed, prefix, True, status=True)
    at_once(lambda each: follow(each) if each else work(), [None, *replicas])
    # A consumer that opened the feed for each connection would take it back from its successor.
    instances = {json.loads(each.body)["instance"]
                 for each in cluster.plan.requests if each.is_for(OPENINGS)}
    assert len(instances) == len(drivers)


@pytest.mark.long
@pytest.mark.parametrize("is_compact", [True, False])
def test_FirstCopy_ThatIsInterrupted_Continues(drivers, cluster, new_feed, prefix, is_compact):
    # cockroachdb/cockroach#123623: a first copy that was resumed dropped keys of other ranges.
    def interrupt(replica):
        while not replica.stored:
            assert replica.step() != "checkpoint"
        assert len(replica.stored) < len(keys)
        replica.feed.unwatch()

    def finish(replica):
        had, replica.puts = len(replica.stored), 0
        replica.open()
        replica.advance_to(prefix + b"last")
        assert replica.copy == expected
        assert replica.puts < len(keys) - had // 2

    keys = [prefix + b"%04d" % number for number in range(4000)]
    cluster.put_all(keys, VALUE)
    cluster.split(keys[2000])
    replicas = replicas_of(drivers, cluster, new_feed, prefix, is_compact, status=True)
    at_once(interrupt, replicas)
    cluster.split(keys[300], keys[3000])
    cluster.put_all([*keys[::100], prefix + b"last"], "new")
    for key in keys[1::500]:
        cluster.ask("DELETE", f"/v1/kv/{key.decode()}")
    expected = contents(replicas[0].db, prefix)
    at_once(finish, replicas)


@pytest.mark.smoke
@pytest.mark.parametrize("mode", ["compact", "exclusive"])
def test_SecondConsumer_IsRefused_OrEndsTheFirst(drivers, cluster, new_feed, prefix, mode):
    def check(driver):
        db, modes = driver.open(cluster.endpoints), {mode: True}
        name = new_feed(prefix=prefix.decode(), compact=mode == "compact")
        first = Replica(db, name, **modes)
        first.advance()
        refusal = db.handle().failure("feed", feed=name, **modes)
        assert (refusal.kind, refusal.code) == ("FeedInUse", "feed_in_use")

        restarted = db.feed(name, position=first.position, checkpoint=0.1, **modes)
        for error in final_error(first.feed), first.feed.failure("next"):
            assert (error.kind, error.code) == ("FeedTakenOver", "feed_taken_over")
        assert first.feed.failure("ack", position=first.position).kind == "FeedTakenOver"
        # yugabyte/yugabyte-db#33803: the end of an old session must not affect the current one.
        first.feed.unwatch()
        position = restarted.through("checkpoint")[-1]["position"]
        restarted.ack(position=position)

        successor = Replica(db, name, take_over=True, **modes)
        assert final_error(restarted).kind == "FeedTakenOver"
        refusal = db.handle().failure("feed", feed=name, position=position, **modes)
        assert refusal.kind == "FeedInUse"
        successor.advance()
        successor.restart()
        successor.advance()
        assert successor.copy == {prefix + b"key": b"value"}

    cluster.put_all([prefix + b"key"], "value")
    at_once(check, drivers)


def test_Opening_ThatArrivesLate_DoesNotEndItsOwnSession(drivers, cluster, new_feed, new_proxy):
    def check(driver):
        proxy, faults = new_proxy(cluster.nodes[1]), iter([Fault.HOLD])
        proxy.plan.choose = lambda request: next(faults, None) if request.is_for(OPENINGS) else None
        replica = Replica(driver.open([proxy.address]), new_feed(), take_over=True)
        assert proxy.held
        proxy.release_held()
        proxy.break_connections()
        replica.advance()

    at_once(check, drivers)


def test_Peek_LeavesTheConsumerAlone(db, cluster, new_feed, prefix):
    cluster.put_all([prefix + b"key"], "value")
    name = new_feed(prefix=prefix.decode(), compact=True)
    consumer = Replica(db, name, compact=True)
    consumer.advance()
    cluster.plan.requests.clear()
    put, checkpoint = db.feed(name, compact=True, peek=True).through("checkpoint")
    assert put["key"] == prefix + b"key"
    visitor = db.feed(name, position=consumer.position, compact=True, peek=True)
    assert visitor.failure("ack", position=checkpoint["position"]).kind == "InvalidRequest"
    assert not any(each.is_for(r"feeds/\S+/(open|ack|restart)") for each in cluster.plan.requests)
    cluster.put_all([prefix + b"last"], "")
    consumer.advance_to(prefix + b"last")
    error = db.handle().failure("feed", feed=name, compact=True, peek=True, take_over=True)
    assert error.kind == "InvalidRequest"


def test_Program_WithoutModes_MayStartOver_ButGetsNoCompactFeed(db, cluster, new_feed, prefix):
    cluster.put_all([prefix + b"key"], "value")
    name = new_feed()
    for _ in range(2):
        old = Replica(db, name)
        assert old.advance() == ["put", "checkpoint"]
        old.feed.unwatch()
    cluster.put_all([prefix + b"last"], "")
    cluster.ask("PUT", f"/v1/feeds/{name}", {"prefix": prefix.decode(), "compact": True})
    error = db.handle().failure("feed", feed=name, position=old.position)
    assert (error.kind, error.code) == ("InvalidRequest", "compact_feed")
    old.modes = {"compact": True}
    old.open()
    old.advance_to(prefix + b"last")
    assert old.copy == {prefix + b"key": b"value", prefix + b"last": b""}


@pytest.mark.smoke
def test_IdleFeed_DiffersFromAnOutage(drivers, cluster, new_feed, new_proxy):
    def check(driver):
        proxy = new_proxy(cluster.nodes[1])
        feed = driver.open([proxy.address]).feed(new_feed(), checkpoint=0.1, status=True)
        assert feed.staleness() is None and feed.next() == {"type": "connected"}
        checkpoint = feed.through("checkpoint")[-1]
        first, second = (feed.through("idle")[-1] for _ in range(2))
        assert first.keys() == {"type", "time"}
        assert checkpoint["time"] <= first["time"] < second["time"]

        outage = problem(503, "no_leader")
        proxy.plan.choose = lambda request: outage if request.is_for(STREAMS) else None
        proxy.break_connections()
        feed.through("disconnected")
        before = feed.staleness()
        assert feed.next(wait=2) is None and (stale := feed.staleness()) > before + 1
        proxy.plan.choose = lambda request: None
        assert feed.next() == {"type": "connected"}
        eventually(lambda: feed.next() and feed.staleness() < stale, "the copy is current again")

    at_once(check, drivers)
