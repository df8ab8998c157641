"""A group or range without a majority affects only the calls to its own keys."""

import outage
import pytest
from driver import REPLY_DEADLINE_S, ClientError, at_once, outcome
from fault_proxy import problem
from harness import eventually

WAITING_CALLS = 300  # A client has 128 slots.


@pytest.fixture(scope="module")
def running_nodes(new_shared_cluster):
    nodes = new_shared_cluster().start(3)
    outage.add_fragile_keys(nodes)
    yield nodes
    nodes.kill_all()


@pytest.fixture
def nodes(running_nodes):
    yield running_nodes
    outage.end(running_nodes)


@pytest.fixture(params=["group", "range"])
def fragile(request, prefix):
    """Returns the keyspace and the key of a client that need node 3."""
    if request.param == "group":
        return lambda db: (db.group(outage.GROUP), db.own(prefix))
    return lambda db: (db, db.own(outage.RANGE_PREFIX + prefix))


def endpoints_of(nodes):
    return [f"127.0.0.1:{node.api_port}" for node in nodes]


def test_HealthyKeys_AreServed_WhileManyCallsWait(drivers, nodes, fragile, prefix):
    def use_healthy_keys(db):
        lock, key = db.handle(), db.own(prefix + b"lock/")
        token = int(lock.lock(key, ttl=15))
        db.count_to(db.own(prefix), 100)
        eventually(lambda: int(db.get(key)["etag"]) > token, "a renewal")
        assert not lock.lost(), db.language
        lock.unlock()

    clients = [driver.open(endpoints_of(nodes), timeout=240) for driver in drivers]
    outage.begin(nodes)
    waiting = {
        db: [keyspace.begin("add", key, by="1") for _ in range(WAITING_CALLS)]
        for db in clients for keyspace, key in [fragile(db)]
    }
    at_once(use_healthy_keys, clients)
    for db, replies in waiting.items():
        assert not any(reply.done() for reply in replies), db.language

    outage.end(nodes)
    for db, replies in waiting.items():
        sums = sorted(int(reply.result(REPLY_DEADLINE_S)) for reply in replies)
        assert sums == list(range(1, WAITING_CALLS + 1)), db.language


def test_Write_WithoutAMajority_IsUnavailable_AndNeverApplied(drivers, nodes, fragile):
    def check(case):
        db = case[0].open(endpoints_of(nodes), timeout=case[1])
        keyspace, key = fragile(db)

        def all_are_unavailable():
            keys = [key + b"/%d" % next(db.driver.numbers) for _ in range(4)]
            replies = {key: keyspace.begin("put", key, b"") for key in keys}
            refused = [key for key, reply in replies.items() if outcome(reply) == "Unavailable"]
            not_applied.extend(refused)
            return refused == keys

        # On a busy machine, a rejection can take longer than the margin that it has.
        eventually(all_are_unavailable, f"{db.language} is refused within {case[1]} s")

    not_applied = []
    outage.begin(nodes)
    at_once(check, [(driver, timeout) for driver in drivers for timeout in (0.5, 1, 3)])
    outage.end(nodes)
    keyspace, _ = fragile(drivers[0].open(endpoints_of(nodes)))
    assert not {item["key"] for item in keyspace.scan()} & set(not_applied)


def test_Transactions_ThatConflictUntilTheirDeadline_AreNotInDoubt(driver, nodes, new_proxy,
                                                                   prefix):
    def refuse_refreshes(request):
        """With reservations, all of these transactions would commit."""
        return problem(403, "forbidden") if request.is_for("txn/refresh") else None

    def only_conflicts():
        writer = rival.begin("load", hot, seconds=1, workers=2, write=True)
        transfer = {"from": hot, "to": prefix + b"other", "amount": 1}
        replies = [db.begin("transfer", **transfer) for _ in range(48)]
        errors = [reply.exception(REPLY_DEADLINE_S) for reply in replies]
        writer.result(REPLY_DEADLINE_S)
        failures = {(error.kind, error.code) for error in errors if isinstance(error, ClientError)}
        print(driver.language, failures)
        return ("Unavailable", "conflict") in failures and all(
            kind == "Unavailable" for kind, _ in failures)

    hot = prefix + b"hot"
    rival = driver.open(endpoints_of(nodes))
    db = driver.open([new_proxy(nodes[1], choose=refuse_refreshes).address], timeout=0.7)
    for key in hot, prefix + b"other":
        rival.put(key, b"0")
    # On a busy machine, the response to a commit can take longer than the margin that it has.
    eventually(only_conflicts, "a round in which no conflict is reported as OutcomeUnknown")
