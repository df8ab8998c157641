"""A plain watch that says where it is, and one that starts at a position."""

import pytest
from driver import at_once, step
from fault_proxy import Fault, problem


def kinds(events):
    return [event["type"] for event in events]


def without_progress(watch, kind):
    return [event["type"] for event in watch.through(kind) if event["type"] != "progress"]


@pytest.mark.smoke
@pytest.mark.parametrize("count", [0, 3])
def test_Listing_EndsWithSynced_OnlyIfAsked(db, cluster, prefix, count):
    asked = db.watch(prefix=prefix + b"old/", status=True)
    assert kinds(asked.through("progress")) == ["connected", "progress"]
    cluster.put_all([prefix + b"%d" % number for number in range(count)], "")
    asked = db.watch(prefix=prefix, initial=True, status=True)
    assert kinds(asked.through("progress")) == ["put"] * count + ["synced", "connected", "progress"]
    plain = db.watch(prefix=prefix, initial=True)
    assert kinds(plain.next() for _ in range(count)) == ["put"] * count
    cluster.proxies[0].break_connections()
    db.put(prefix + b"last", b"")
    assert plain.changes(1) == [("put", prefix + b"last", b"")]


# kragniz/python-etcd3#729: a position in the middle of a transaction loses the rest of it.
@pytest.mark.smoke
@pytest.mark.parametrize("ranges", [1, 2])
def test_Position_CoversExactlyTheChangesBeforeIt(drivers, cluster, prefix, ranges):
    keys = [prefix + b"%02d" % number for number in range(20)]
    if ranges == 2:
        cluster.split(keys[10])
    clients = [driver.open(cluster.endpoints) for driver in drivers]
    cluster.plan.stream_bytes = lambda: 900
    watches = [db.watch(prefix=prefix, status=True) for db in clients]
    cluster.heal()
    for value in b"1", b"2":
        clients[0].transact(steps=[step("put", key, value) for key in keys])
    clients[0].put(keys[0], b"3")
    expected = sorted([(key, value) for key in keys for value in (b"1", b"2")] + [(keys[0], b"3")])

    def check(number):
        seen, positions = [], {}
        while len(seen) < len(expected):
            *events, progress = watches[number].through("progress")
            seen += [(each["key"], each["value"]) for each in events if each["type"] == "put"]
            positions[len(seen)] = progress["position"]
        assert sorted(seen) == expected
        for count, position in positions.items():
            # Another language continues, because a position belongs to no client.
            resumed = clients[number - 1].watch(prefix=prefix, position=position)
            rest = [change[1:] for change in resumed.changes(len(expected) - count)]
            assert sorted(seen[:count] + rest) == expected, watches[number].language
            assert resumed.next(wait=0.05) is None
            resumed.unwatch()

    at_once(check, range(len(clients)))


@pytest.mark.smoke
def test_Outage_IsReportedOnce_AndARepeatedListingEndsBeforeConnected(
    drivers, cluster, new_proxy, prefix
):
    def check(driver):
        proxy, key = new_proxy(cluster.nodes[1]), prefix + driver.language.encode()
        writer = driver.open(cluster.endpoints)
        writer.put(key, b"")
        watch = driver.open([proxy.address]).watch(key=key, initial=True, status=True)
        assert without_progress(watch, "connected") == ["put", "synced", "connected"]

        proxy.plan.choose = lambda request: Fault.DROP_REQUEST
        proxy.break_connections()
        assert without_progress(watch, "disconnected") == ["disconnected"]
        assert watch.next(wait=0.3) is None
        proxy.plan.choose = lambda request: None
        assert without_progress(watch, "connected") == ["connected"]

        proxy.plan.choose = lambda request: Fault.DROP_REQUEST
        proxy.break_connections()
        assert without_progress(watch, "disconnected") == ["disconnected"]
        writer.delete(key)
        gone = problem(410, "compacted")
        proxy.plan.choose = lambda request: gone if request.header("Last-Event-ID") else None
        assert without_progress(watch, "connected") == ["delete", "synced", "connected"]

    at_once(check, drivers)


def test_Position_ThatIsWrong_FailsTheCallThatOpensTheWatch(db, stranger, prefix):
    def position_of(client):
        return client.watch(prefix=prefix, status=True).through("progress")[-1]["position"]

    def failure(position, **options):
        return db.handle().failure("watch", prefix=prefix, position=position, **options).kind

    own = position_of(db)
    assert failure(position_of(db.driver.open([stranger.url]))) == "Compacted"
    assert failure(own, initial=True) == "InvalidRequest"
    # Without its second half, a position must not become a watch that starts now.
    for damaged in own.partition(":")[0] + ":", ":", "?", "1 2", own + "\n", "\u00e4":
        assert failure(damaged) == "InvalidRequest", damaged
