"""Feeds: each change once, and a state that existed at each checkpoint, whatever breaks."""

import collections
import itertools
import json
import random
import threading
from concurrent.futures import ThreadPoolExecutor

import nginx
import pytest
from driver import at_once, outcome, step
from fault_proxy import Fault, problem
from harness import STEADY, eventually
from proxied_cluster import ProxiedCluster

FEED_NUMBERS = itertools.count()
ACCOUNTS, TOTAL = 4, 400
STREAMS, ACKS = r"watch|feeds/\S+/read", r"feeds/\S+/ack"


@pytest.fixture(scope="module")
def own_cluster(new_shared_cluster):
    """Its nodes are killed, and some of its boundaries are too long for a plain watch."""
    made = ProxiedCluster(new_shared_cluster(flags=[*STEADY, "-history_max_mb=1"]))
    made.ask("PUT", "/v1/placement", {"paused": True})
    yield made
    made.close()
    made.nodes.kill_all()


@pytest.fixture
def cluster(own_cluster, prefix):
    own_cluster.heal()
    own_cluster.split(prefix)
    yield own_cluster
    own_cluster.heal()


@pytest.fixture
def new_feed(cluster, prefix):
    names = []

    def make(**span):
        names.append(name := f"feed-{next(FEED_NUMBERS)}")
        cluster.ask("PUT", f"/v1/feeds/{name}", span or {"prefix": prefix.decode()})
        return name

    yield make
    for name in names:
        assert cluster.nodes[1].ask("DELETE", f"/v1/feeds/{name}").status in (204, 404)


class Consumer:
    """Keeps what an application would: a copy, every value of each key, and a position."""

    def __init__(self, db, name):
        self.db, self.name = db, name
        self.copy, self.values = {}, collections.defaultdict(list)
        self.position = None
        self.open()

    def open(self):
        position = {"position": self.position} if self.position else {}
        self.feed = self.db.feed(self.name, checkpoint=0.1, **position)

    def advance(self):
        """Applies the events up to the next checkpoint."""
        *changes, checkpoint = self.feed.through("checkpoint")
        for change in changes:
            self.values[change["key"]].append(change["value"])
            if change["type"] == "delete":
                del self.copy[change["key"]]
            else:
                self.copy[change["key"]] = change["value"]
        self.position = checkpoint["position"]
        self.feed.ack(position=self.position)

    def advance_to(self, key, check=lambda copy: None):
        while key not in self.copy:
            self.advance()
            check(self.copy)


class Bank:
    """Transfers between accounts in different ranges. It knows every value of each account."""

    def __init__(self, db, cluster, prefix):
        self.db, self.last_key = db, prefix + b"last"
        self.keys = [prefix + b"%d" % number for number in range(ACCOUNTS)]
        self.values = {key: [b"%d" % (TOTAL // ACCOUNTS)] for key in self.keys}
        cluster.put_all(self.keys, str(TOTAL // ACCOUNTS))
        cluster.split(self.keys[2])
        self.chance = random.Random(1)

    def transfer(self, count):
        for _ in range(count):
            moves = list(zip(self.chance.sample(self.keys, 2), (-7, 7)))
            sums = self.db.batch(steps=[step("add", key, by=str(by)) for key, by in moves])
            for (key, _), balance in zip(moves, sums):
                self.values[key].append(balance.encode())

    def finish(self):
        self.db.put(self.last_key, b"")
        self.values[self.last_key] = [b""]

    def follow(self, consumer):
        def check_total(copy):
            assert sum(int(copy[key]) for key in self.keys) == TOTAL, consumer.db.language

        consumer.advance_to(self.last_key, check_total)

    def check(self, consumers):
        for consumer in consumers:
            assert consumer.values == self.values, consumer.db.language


def started_consumers(drivers, endpoints, new_feed):
    consumers = [Consumer(driver.open(endpoints), new_feed()) for driver in drivers]
    at_once(Consumer.advance, consumers)
    return consumers


def follow_during(work, bank, consumers):
    with ThreadPoolExecutor(1) as pool:
        following = pool.submit(at_once, bank.follow, consumers)
        try:
            work()
        finally:
            bank.finish()
        following.result()
    bank.check(consumers)


def acks_in(plan):
    acks = [request for request in plan.requests if request.is_for(ACKS)]
    return [json.loads(request.body)["position"] for request in acks]


@pytest.mark.smoke
def test_Feed_GivesTheKeys_ThenTheirChanges_AndResumes(drivers, cluster, new_feed, prefix):
    def check(driver):
        db = driver.open(cluster.endpoints)
        own = db.own(prefix) + b"/"
        name = new_feed(prefix=own.decode())
        etag = db.put(own + b"\xff", b"\xfe")
        feed = db.feed(name, checkpoint=0.1)
        db.put(own + b"session", b"", ttl=3000)
        db.put(own[:-1], b"outside")
        first, checkpoint = feed.through("checkpoint")
        assert first == {"type": "put", "key": own + b"\xff", "value": b"\xfe", "etag": etag}
        assert checkpoint.keys() == {"type", "position", "time"}
        session = feed.through("put")[-1]
        assert session["key"] == own + b"session" and 0 < session["ttl"] <= 3000
        [later] = feed.through("checkpoint")
        assert later["time"] >= checkpoint["time"]
        feed.ack(position=later["position"])
        feed.unwatch()
        assert feed.failure("ack", position=later["position"]).code == "closed"

        db.delete(own + b"\xff")
        events = db.feed(name, position=later["position"]).through("delete")
        assert [event["key"] for event in events if "key" in event] == [own + b"\xff"]

    at_once(check, drivers)


def test_Streams_ThatKeepBreaking_DeliverEachChangeOnce(drivers, cluster, new_feed, prefix):
    bank = Bank(drivers[0].open(cluster.endpoints), cluster, prefix)
    chance = random.Random(2)
    cluster.plan.stream_bytes = lambda: chance.choice([40, 150, 400, 700, 1500, 8000])
    consumers = started_consumers(drivers, cluster.endpoints, new_feed)
    follow_during(lambda: bank.transfer(30), bank, consumers)
    assert sum(request.is_for(STREAMS) for request in cluster.plan.requests) > len(drivers)


@pytest.mark.long
def test_Consumers_WhileNodesAreKilled_GetEachChangeOnce(drivers, cluster, new_feed, prefix):
    def work():
        for node in cluster.nodes:
            bank.transfer(10)
            node.kill()
            bank.transfer(10)
            node.start().wait_ready()

    bank = Bank(drivers[0].open(cluster.endpoints), cluster, prefix)
    follow_during(work, bank, started_consumers(drivers, cluster.endpoints, new_feed))


@pytest.mark.long
def test_Consumers_ThatWereAwayWhileAllNodesDied_CatchUp(drivers, cluster, new_feed, prefix):
    bank = Bank(drivers[0].open(cluster.endpoints), cluster, prefix)
    consumers = started_consumers(drivers, cluster.endpoints, new_feed)
    for consumer in consumers:
        consumer.feed.unwatch()
    bank.transfer(40)
    cluster.split(bank.keys[1])
    cluster.nodes.kill_all()
    for node in cluster.nodes:
        node.start()
    cluster.nodes.wait_ready()
    # The first streams break while the nodes read the saved changes, which come in key order.
    limits = iter([1000, 2000, 3000] * len(drivers))
    cluster.plan.stream_bytes = lambda: next(limits, 1 << 60)
    at_once(Consumer.open, consumers)
    follow_during(lambda: bank.transfer(5), bank, consumers)


@pytest.mark.skipif(not nginx.NGINX, reason=nginx.MISSING)
def test_LongPositions_PassTheNginxOfTheManual(drivers, cluster, new_feed, prefix):
    bank = Bank(drivers[0].open(cluster.endpoints), cluster, prefix)
    chance = random.Random(3)
    cluster.split(*sorted(prefix + b"x" + chance.randbytes(1800).hex().encode() for _ in range(5)))
    with nginx.only_way_to(cluster.endpoints, nginx.BLOCK, cluster.nodes.folder) as address:
        consumers = started_consumers(drivers, [address], new_feed)
        assert all(len(consumer.position) > 16 << 10 for consumer in consumers)

        def work():
            for proxy in cluster.proxies:
                bank.transfer(2)
                proxy.break_connections()

        follow_during(work, bank, consumers)
        at_once(lambda consumer: consumer.db.close(), consumers)
    streams = [request for request in cluster.plan.requests if request.is_for(STREAMS)]
    assert all(request.head.startswith(b"POST ") for request in streams)


@pytest.mark.long
def test_Listing_IsFetchedAsItIsRead_AndStaysAtItsInstant(drivers, cluster, new_feed, prefix):
    keys = [prefix + b"%04d" % number for number in range(1001)]
    cluster.put_all(keys, "old")
    feeds = [driver.open(cluster.endpoints).feed(new_feed(), checkpoint=0.1) for driver in drivers]
    for feed in feeds:
        assert feed.changes(1) == [("put", keys[0], b"old")]
    cluster.put_all(keys[-1:], "new")
    assert not any(b"page_token" in request.head for request in cluster.plan.requests)
    cluster.plan.script(Fault.CUT_RESPONSE, problem(507, "no_space"), Fault.DROP_REQUEST)

    def check(feed):
        *listing, _ = feed.through("checkpoint")
        assert [(each["key"], each["value"]) for each in listing] == [(k, b"old") for k in keys[1:]]
        assert feed.through("put")[-1]["value"] == b"new"

    def releases():
        return {each.head.split()[1] for each in cluster.plan.requests if b"DELETE" in each.head}

    at_once(check, feeds)
    eventually(lambda: len(releases()) == len(feeds), "each consumer releases its snapshot")


def test_Listing_WhoseSnapshotExpires_IsCompacted(db, cluster, new_feed, prefix):
    cluster.plan.script(then=problem(410, "snapshot_expired"))
    feed = db.feed(new_feed())
    assert feed.failure("next").kind == "Compacted"
    cluster.plan.script()
    assert feed.failure("next").kind == "Compacted"


def test_Ack_ThatFails_IsRetriedInTheBackground(drivers, cluster, new_feed, new_proxy, prefix):
    def check(driver):
        proxy = new_proxy(cluster.nodes[1])
        db = driver.open([proxy.address])
        key = db.own(prefix)
        feed = db.feed(new_feed(prefix=key.decode()), checkpoint=0.1)
        position = feed.through("checkpoint")[-1]["position"]
        full = problem(507, "no_space")
        proxy.plan.choose = lambda request: full if request.is_for(ACKS) else None
        feed.ack(position=position)
        db.put(key, b"")
        feed.through("put")
        position = feed.through("checkpoint")[-1]["position"]
        feed.ack(position=position)
        served = threading.Event()
        proxy.plan.choose = lambda request: served.set() if request.is_for(ACKS) else None
        eventually(served.is_set, f"{driver.language} retries the acknowledgement")
        assert acks_in(proxy.plan)[-1] == position

    at_once(check, drivers)


def test_Feed_ThatIsDeleted_FailsTheNextAck(db, cluster, new_feed):
    consumer = Consumer(db, new_feed())
    consumer.advance()
    cluster.ask("DELETE", f"/v1/feeds/{consumer.name}")
    eventually(lambda: outcome(consumer.feed.begin("ack", position=consumer.position)) != "ok",
               "the node knows of the deletion")
    for error in (
        consumer.feed.failure("ack", position=consumer.position),
        db.handle().failure("feed", feed=consumer.name, position=consumer.position),
        db.handle().failure("feed", feed=consumer.name),
    ):
        assert (error.kind, error.code) == ("InvalidRequest", "no_such_feed")


@pytest.mark.long
def test_Feed_ThatIsLost_IsCompacted_AndStartsAgain(drivers, cluster, new_feed, prefix):
    def states():
        """Each node learns them from the reports of the others."""
        return {node.ask("GET", f"/v1/feeds/{consumer.name}").json()["state"]
                for node in cluster.nodes for consumer in consumers}

    def fill():
        cluster.put_all([prefix + b"large"], "x" * 400_000)
        return states() == {"lost"}

    def check(consumer):
        assert consumer.feed.failure("ack", position=consumer.position).kind == "Compacted"
        resumed = consumer.db.handle().failure(
            "feed", feed=consumer.name, position=consumer.position)
        assert resumed.kind == "Compacted"
        return Consumer(consumer.db, consumer.name)

    consumers = started_consumers(drivers, cluster.endpoints, new_feed)
    eventually(fill, "the feeds exceed their history", interval_s=0.2)
    cluster.ask("DELETE", f"/v1/kv/{prefix.decode()}large")
    consumers = at_once(check, consumers)
    cluster.put_all([prefix + b"later"], "")
    at_once(lambda consumer: consumer.advance_to(prefix + b"later"), consumers)
    assert all(consumer.copy == {prefix + b"later": b""} for consumer in consumers)
    eventually(lambda: states() == {"active"}, "the feeds are active again")


@pytest.mark.long
def test_FeedsAndSnapshots_OfAReplacedCluster_Fail(drivers, new_cluster, new_proxy):
    def start():
        node = new_cluster(flags=STEADY).start(1)[1]
        assert node.ask("PUT", "/v1/feeds/billing", {}).status == 200
        return node

    def begin(driver):
        db = driver.open([proxy.address])
        feed = db.feed("billing")
        return db, feed, feed.through("checkpoint")[-1]["position"], db.snapshot()[0]

    def check(each):
        db, feed, position, snapshot = each
        assert snapshot.failure("get", b"key").kind == "SnapshotExpired"
        assert feed.failure("next").kind == "Compacted"
        assert feed.failure("ack", position=position).kind == "Compacted"
        # A new process has only the position, which names its history.
        resumed = db.driver.open([proxy.address]).handle()
        assert resumed.failure("feed", feed="billing", position=position).kind == "Compacted"
        assert db.feed("billing").next()["type"] == "checkpoint"

    first, successor = start(), start()
    proxy = new_proxy(first)
    opened = at_once(begin, drivers)
    proxy.lead_to(successor.api_port)
    first.kill()
    proxy.break_connections()
    at_once(check, opened)
