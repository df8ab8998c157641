"""Local reads, on a node whose replicas are held back while the other nodes accept writes."""

import contextlib
import json
import threading
from collections.abc import Iterator

import pytest
from driver import REPLY_DEADLINE_S, at_once, step
from fault_proxy import FaultProxy, Message, Plan, problem
from harness import PORTS, STEADY, Cluster
from tcp_proxy import TcpProxy

GROUP = 7


def is_local(request: Message) -> bool:
    return b"consistency=local" in request.head


class Follower:
    """Node 3 of three, which gets the messages of the other nodes only while its link is up."""

    def __init__(self, nodes: Cluster, stack: contextlib.ExitStack) -> None:
        self.link = threading.Event()
        self.link.set()
        self.leader = nodes.add(1)
        nodes.add(2, join=self.leader)
        node = nodes.add(3, join=self.leader)
        raft = stack.enter_context(TcpProxy(node.raft_port, lambda: lambda _: self.link.wait()))
        node.flags.append(f"-advertise_raft={raft.address}")
        nodes.start_added()
        self.change("PUT", "/v1/placement", {"paused": True})
        self.change("POST", "/v1/groups", {"id": GROUP, "members": [1, 2, 3]})
        nodes.wait_serving(GROUP, [1, 2, 3])
        self.proxy = FaultProxy(PORTS.take(), node.api_port, Plan())
        stack.callback(self.proxy.close)

    def change(self, method: str, path: str, body: object) -> None:
        response = self.leader.ask(method, path, body, again=(409, 503, 504))
        assert response.status < 300, response

    def lead_nothing(self) -> None:
        ranges = self.leader.ask("GET", "/v1/ranges").json()["ranges"]
        for group in GROUP, *(each["id"] for each in ranges):
            self.change("POST", f"/v1/groups/{group}/leader", {"id": 1})

    @contextlib.contextmanager
    def held_back(self) -> Iterator[None]:
        """It catches up at the first request that is not local, which would otherwise wait."""

        def choose(request: Message) -> None:
            if request.is_for("kv|txn") and not is_local(request):
                self.link.set()

        self.link.clear()
        self.proxy.plan.requests.clear()
        self.proxy.plan.choose = choose
        try:
            yield
        finally:
            self.link.set()


@pytest.fixture(scope="module")
def running_follower(new_shared_cluster):
    nodes = new_shared_cluster(flags=STEADY)
    with contextlib.ExitStack() as stack:
        yield Follower(nodes, stack)
        nodes.kill_all()


@pytest.fixture
def follower(running_follower):
    running_follower.proxy.plan = Plan(hides_nodes=True)
    return running_follower


@pytest.fixture(params=["range", "ranges", "group"])
def clients(request, follower, drivers, prefix):
    """A client of the leader, and then a client of the follower for each language."""
    if request.param == "ranges":
        follower.change("POST", "/v1/ranges/split", {"keys": [prefix.decode() + "m"]})
    follower.lead_nothing()
    opened = [drivers[0].open([follower.leader.url], discovery=False)]
    opened += [driver.open([follower.proxy.address]) for driver in drivers]
    return [db.group(GROUP) if request.param == "group" else db for db in opened]


@pytest.fixture
def keys(prefix):
    """A split puts the last one into another range."""
    return prefix + b"a", prefix + b"b", prefix + b"z"


def reset(writer, reader, prefix, keys):
    """The linearizable scan returns only when the follower has applied the writes."""
    a, _, z = keys
    writer.delete_prefix(prefix=prefix)
    writer.batch(steps=[step("put", a, b"1"), step("put", z, b"2")])
    assert values_of(reader.scan(prefix=prefix)) == [b"1", b"2"]


def values_of(items):
    return [item and item["value"] for item in items]


@pytest.mark.smoke
def test_GetAndScan_ReturnTheStateOfTheFollower(follower, clients, prefix, keys):
    def read(db):
        # Concurrent calls share a bundle, which reaches the node unchanged.
        gets = [db.begin("get", key, local=True) for key in keys * 10]
        items = [reply.result(REPLY_DEADLINE_S) for reply in gets]
        assert values_of(items) == [b"1", None, b"2"] * 10, db.language
        assert values_of(db.scan(prefix=prefix, local=True)) == [b"1", b"2"], db.language

    (writer, *readers), (a, b, z) = clients, keys
    at_once(lambda db: db.get(a), readers)
    reset(writer, readers[0], prefix, keys)
    follower.proxy.plan.splits_bundles = False
    with follower.held_back():
        writer.batch(steps=[step("put", a, b"3"), step("put", b, b"4"), step("delete", z)])
        at_once(read, readers)


@pytest.mark.smoke
def test_Transact_AfterAStaleRead_RunsAgain(follower, clients, prefix, keys):
    (writer, *readers), (a, b, z) = clients, keys
    scan, outside = step("scan", prefix=prefix), prefix[:-1]
    cases = [
        (step("put", a, b"3"), step("get", a), b"3"),
        (step("put", b, b"3"), step("get", b), b"3"),
        (step("delete", z), step("get", z), None),
        (step("add", z, by="5", sum=False), step("get", z), b"7"),
        (step("put", b, b"3"), scan, [b"1", b"3", b"2"]),
        (step("put", z, b"3"), scan, [b"1", b"3"]),
        (step("delete", z), scan, [b"1"]),
    ]
    for db in readers:
        for change, read, expected in cases:
            # The function returns, fails, or writes. The last two happen only in the stale run.
            for ending in [], [step("abort")], [step("put", outside, b"", runs=[1])]:
                where = db.language, change, read, ending
                reset(writer, db, prefix, keys)
                with follower.held_back():
                    writer.batch(steps=[change, step("add", outside + b"-changes", by="1")])
                    result = db.transact(steps=[read, *ending], local=True)
                [found] = result["reads"]
                assert (values_of(found) if read is scan else found) == expected, where
                assert result["runs"] == 2, where
        assert writer.get(outside) is None, db.language


def test_Transact_WithCurrentReads_NeedsOnlyItsCommit(follower, clients, prefix, keys):
    writer, *readers = clients
    gets = [step("get", key) for key in keys]
    for db in readers:
        reset(writer, db, prefix, keys)
        with follower.held_back():
            assert db.transact(steps=gets, local=True) == {"runs": 1, "reads": [b"1", None, b"2"]}
        # A hedge repeats a request, so equal ones count once.
        [commit] = {each.body for each in follower.proxy.plan.key_requests() if not is_local(each)}
        assert len(json.loads(commit)["compare"]) == len(keys), db.language
        assert db.failure("transact", steps=[*gets, step("abort")], local=True).kind == "Aborted"


def test_Transact_AfterAConflict_ReadsLinearizably(follower, clients, prefix, keys):
    (writer, *readers), (a, _, z) = clients, keys
    steps = [step("get", a), step("interfere", a, b"3"), step("get", z, runs=[2]),
             step("scan", prefix=z + b"/", runs=[2])]
    for db in readers:
        reset(writer, db, prefix, keys)
        follower.proxy.plan.requests.clear()
        assert db.transact(steps=steps, local=True) == {"runs": 2, "reads": [b"3", b"2", []]}
        local = {each.head.split()[1] for each in follower.proxy.plan.requests if is_local(each)}
        assert len(local) == 1, db.language


def test_Transact_WhoseStaleScanIsTooLarge_RunsAgain(follower, clients, prefix):
    writer, *readers = clients
    scan = [step("scan", prefix=prefix, keys_only=True)]
    for db in readers:
        for part in b"a", b"z":
            writer.batch(steps=[step("put", prefix + part + b"%d" % i, b"") for i in range(600)])
        assert db.count(prefix=prefix) == 1200
        assert db.failure("transact", steps=scan, local=True).code == "too_large", db.language
        with follower.held_back():
            writer.delete_prefix(prefix=prefix)
            assert db.transact(steps=scan, local=True) == {"runs": 2, "reads": [[]]}, db.language


def test_Transact_WhoseLocalRunIsRefused_RunsAgain(db, cluster, prefix):
    """A stale read can lead a function to a forbidden key, or to a lock that it does not hold."""
    lock, get = db.handle(), step("get", prefix)
    lock.lock(prefix + b"lock", ttl=15)
    lock.unlock()
    require = step("require", name=lock.fields["name"], runs=[1])
    assert db.transact(steps=[get, require], local=True)["runs"] == 2

    def forbid_the_first_value(request):
        return problem(403, "forbidden") if b'"Zmlyc3Q' in request.body else None

    cluster.plan.choose = forbid_the_first_value
    steps = [get, step("put", prefix, b"first", runs=[1]), step("add", prefix, by="1", runs=[2])]
    assert db.failure("transact", steps=steps).kind == "Forbidden"
    assert db.transact(steps=steps, local=True)["runs"] == 2
    assert db.get(prefix)["value"] == b"1"


def test_Transactions_OfAllLanguagesAtOnce_AreSerializable(follower, clients, prefix, keys):
    (writer, *readers), (a, _, z) = clients, keys
    reset(writer, readers[0], prefix, keys)
    with follower.held_back():
        writer.put(prefix + b"seats/first", b"")
        bookings = [
            db.begin("book", db.own(prefix + b"seats/") + b"%d" % i, prefix=prefix + b"seats/",
                     limit=3, local=True)
            for db in readers for i in range(3)]
        transfers = [db.begin("transfer", **{"from": a, "to": z}, amount=1, local=True)
                     for db in readers for _ in range(10)]
        assert sum(reply.result(REPLY_DEADLINE_S) for reply in bookings) == 2
        for reply in transfers:
            reply.result(REPLY_DEADLINE_S)
    balances = values_of(writer.get_many(keys=[a, z]))
    assert list(map(int, balances)) == [1 - len(transfers), 2 + len(transfers)]
