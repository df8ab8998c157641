"""Concurrent calls that share a request, and still have their own outcomes."""

import contextlib
import re
import signal

import nginx
import outage
import pytest
from driver import REPLY_DEADLINE_S, languages, outcome
from fault_proxy import Fault, Page, problem
from harness import eventually

BURST = 40


@pytest.fixture(params=[name for name in languages() if name != "python"])
def driver(request, running_drivers, drivers):
    """The blocking Python client sends no bundles."""
    return running_drivers[request.param]


@pytest.fixture
def proxy(cluster, new_proxy):
    return new_proxy(cluster.nodes[1], splits_bundles=False)


@pytest.fixture
def db(driver, proxy, prefix):
    client = driver.open([proxy.address])
    client.put(prefix, b"")
    return client


@contextlib.contextmanager
def in_one_turn(db):
    """The driver finds all requests of this block in its input at once."""
    db.driver.process.send_signal(signal.SIGSTOP)
    try:
        yield
    finally:
        db.driver.process.send_signal(signal.SIGCONT)


def results_of(replies):
    return [reply.result(REPLY_DEADLINE_S) for reply in replies]


def bundles_at(proxy):
    return [request for request in proxy.plan.requests if request.is_for("bundle")]


def until_bundled(proxy, burst):
    """Goroutines need not meet in a bundle, so a burst is repeated until they do."""
    before = len(bundles_at(proxy))
    eventually(lambda: burst() or len(bundles_at(proxy)) > before, "a bundle")


def add_in_bursts(db, proxy, key):
    sums = []

    def burst():
        with in_one_turn(db):
            replies = [db.begin("add", key, by="1") for _ in range(BURST)]
        sums.extend(map(int, results_of(replies)))

    until_bundled(proxy, burst)
    assert sorted(sums) == list(range(1, len(sums) + 1))
    assert db.get(key)["value"] == b"%d" % len(sums)


@pytest.mark.smoke
def test_Calls_InOneBundle_GetTheirOwnResults(db, proxy, prefix):
    values = {prefix + b"%d" % n: b"%d\r\n" % n * 100 * n for n in range(12)}
    values[prefix + b"large"] = b"v" * 100_000  # The node refuses to return it in a bundle.
    etags = {key: db.put(key, value) for key, value in values.items()}
    assert not bundles_at(proxy)

    def burst():
        with in_one_turn(db):
            refused = [db.begin("put", key, b"", if_absent=True) for key in values]
            reads = [db.begin("get", key) for key in [*values, prefix + b"missing"]]
        assert {outcome(reply) for reply in refused} == {"ConditionFailed"}
        items = [{"key": key, "value": values[key], "etag": etags[key]} for key in values]
        assert results_of(reads) == [*items, None]

    until_bundled(proxy, burst)
    assert bundles_at(proxy)[0].header("Multiraft-Cluster")
    assert b"Multiraft-Cluster" not in bundles_at(proxy)[0].body


@pytest.mark.parametrize("fault", [
    Fault.DROP_REQUEST, Fault.DROP_RESPONSE, Fault.CUT_RESPONSE, Fault.REPEAT, Fault.REPLAY,
    Page(200), Page(502), Page(413, forwards=False),  # hail-is/hail#6454
], ids=lambda fault: getattr(fault, "name", None) or f"page {fault.status}")
def test_Bundles_ThatAlwaysFail_ApplyEachWriteOnce(db, proxy, prefix, fault):
    add_in_bursts(db, proxy, prefix + b"before")
    proxy.plan.choose = lambda request: fault if request.is_for("bundle") else None
    add_in_bursts(db, proxy, prefix + b"counter")


@pytest.mark.parametrize("status, code", [(404, "no_such_path"), (429, "overloaded")])
def test_Bundle_ThatANodeRefuses_LeavesNoDoubt(db, proxy, prefix, status, code):
    """Behind a proxy, the probe may have reached a newer node than the bundle does."""
    def choose(request):
        if request.is_for("bundle"):
            return problem(status, code)
        return problem(403, "forbidden") if request.is_for("kv") else None

    def burst():
        with in_one_turn(db):
            replies = [db.begin("put", prefix, b"") for _ in range(BURST)]
        # After an attempt in doubt, this would be OutcomeUnknown.
        assert {outcome(reply) for reply in replies} == {"Forbidden"}

    proxy.plan.choose = choose
    until_bundled(proxy, burst)


@pytest.mark.parametrize("status", [403, 404, 405])
def test_Proxy_ThatRefusesBundles_ChangesNoOutcome(driver, proxy, prefix, status):
    """Its list of allowed paths is older than the library."""
    def choose(request):
        if request.is_for("bundle"):
            return Page(status, forwards=False)
        return problem(403, "forbidden") if request.head.startswith(b"PUT") else None

    def burst():
        with in_one_turn(db):
            pairs = [(db.begin("put", prefix, b""), db.begin("get", prefix))
                     for _ in range(BURST // 2)]
        writes, reads = zip(*pairs)
        assert {outcome(reply) for reply in writes} == {"Forbidden"}
        assert not any(results_of(reads))

    proxy.plan.edit_response = lambda response: response.with_header("Server", "nginx")
    proxy.plan.choose = choose
    db = driver.open([proxy.address])
    db.get(prefix)
    until_bundled(proxy, burst)


def test_Node_ThatOffersNoBundles_GetsNone(driver, proxy, prefix):
    proxy.plan.edit_response = lambda response: response.with_header("Multiraft-Bundles", None)
    db = driver.open([proxy.address])
    db.put(prefix, b"")
    with in_one_turn(db):
        replies = [db.begin("get", prefix) for _ in range(BURST)]
    assert all(results_of(replies))
    assert not bundles_at(proxy)


def test_CancelledCalls_SpareTheOthersOfTheirBundle(db, proxy, prefix):
    """pingcap/tidb#70160"""
    def burst():
        with in_one_turn(db):
            pairs = [(db.begin("get", prefix, cancel_after=0.05), db.begin("put", prefix, b""))
                     for _ in range(BURST // 2)]
        cancelled, others = zip(*pairs)
        assert {outcome(reply) for reply in cancelled} <= {"Cancelled", "ok"}
        results_of(others)

    proxy.plan.choose = lambda request: Fault.DELAY
    until_bundled(proxy, burst)
    sent = b"".join(request.head + request.body for request in proxy.plan.requests)
    keys = re.findall(rb"Idempotency-Key: (\S+)", sent)
    assert len(keys) == len(set(keys)), "a write was retried"


@pytest.fixture(scope="module")
def fragile_nodes(new_shared_cluster):
    nodes = new_shared_cluster().start(3)
    outage.add_fragile_keys(nodes)
    outage.begin(nodes)
    yield nodes
    nodes.kill_all()


@pytest.mark.skipif(not nginx.NGINX, reason=nginx.MISSING)
def test_Range_WithoutAMajority_FailsNoOtherCall_BehindNginx(driver, fragile_nodes, prefix):
    def bundles_served():
        lines = fragile_nodes[1].request("GET", "/metrics").text().splitlines()
        return [line for line in lines if 'route="bundle",code="200"' in line]

    def reads():
        with in_one_turn(db):
            replies = [db.begin("get", prefix) for _ in range(BURST)]
        results_of(replies)
        return bundles_served() != before

    def burst():
        with in_one_turn(db):
            pairs = [(db.begin("add", outage.RANGE_PREFIX, by="1"), db.begin("add", prefix, by="1"))
                     for _ in range(BURST // 2)]
        waiting.extend(fragile for fragile, _ in pairs)
        results_of(healthy for _, healthy in pairs)
        return bundles_served() != before

    endpoint = f"127.0.0.1:{fragile_nodes[1].api_port}"
    with nginx.only_way_to([endpoint], nginx.BLOCK, fragile_nodes.folder) as address:
        db, waiting, before = driver.open([address]), [], bundles_served()
        db.put(prefix, b"0")
        eventually(reads, "a bundle of reads")  # It shows the client that nginx passes bundles.
        before = bundles_served()
        eventually(burst, "a bundle")
        assert not any(reply.done() for reply in waiting)
        driver.close_clients()
