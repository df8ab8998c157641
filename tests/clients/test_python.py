"""What is particular to the Python client: fork, cancellation, its parsers and its example."""

import asyncio
import inspect
import os
import pickle
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import fuzz_python
import multiraft
import pytest
from fault_proxy import Fault, problem
from harness import PORTS, ROOT, eventually


@pytest.fixture
def db(cluster):
    with multiraft.Client(cluster.endpoints, timeout=90) as client:
        yield client


def run_python(cluster, *arguments):
    environment = {
        "PYTHONPATH": str(ROOT / "clients/python/src"),
        "MULTIRAFTCTL_ENDPOINTS": ",".join(cluster.endpoints),
    }
    command = ["setpriv", "--pdeathsig", "KILL", sys.executable, *arguments]
    return subprocess.Popen(command, env=environment, stdout=subprocess.PIPE, text=True)


@pytest.mark.smoke
@pytest.mark.parametrize("name", ["Client", "Transaction", "Watch", "Lock", "Snapshot", "Feed"])
def test_AsyncClass_HasTheMethodsOfTheBlockingOne(name):
    def methods(kind):
        return {
            name: [(p.name, p.kind, p.default) for p in inspect.signature(f).parameters.values()]
            for name, f in inspect.getmembers(kind, inspect.isfunction)
            if name == "__init__" or not name.startswith("_")
        }

    assert methods(getattr(multiraft, "Async" + name)) == methods(getattr(multiraft, name))


def test_Values_ThatLookLikePlaceholders_KeepTheirPlacesInATransaction(db, prefix):
    values = [b"*", b"", b'"*"', bytes(range(256)) * 1000, b"\xfb\xff"]
    keys = [prefix + b"*%d" % number for number in range(len(values))]
    db.batch(map(multiraft.Op.put, keys, values))
    assert db.txn(compare=map(multiraft.Compare.value, keys, values))
    assert [item.value for item in db.get_many(keys)] == values


@pytest.mark.smoke
def test_Mistakes_RaiseInvalidRequest_WithoutTheToken(db, cluster):
    async def coroutine(txn):
        txn.put("k", "v")

    for call, text in [
        (lambda: multiraft.Client([]), "at least one"),
        (lambda: multiraft.Client("https://me:secret@localhost"), "HOST:PORT"),
        (lambda: multiraft.Client(cluster.nodes[1].url, token="secret"), "TLS"),
        (lambda: multiraft.Client(cluster.endpoints, token="secret\nmore"), "token"),
        (lambda: multiraft.Client(cluster.endpoints, ca="missing.crt"), "CA file"),
        (lambda: multiraft.Client(cluster.endpoints, timeout=0), "timeout"),
        (lambda: multiraft.Client(cluster.endpoints, token="secret", token_file="f"), "either"),
        (lambda: multiraft.Client(cluster.endpoints, cluster="a\r\nb"), "cluster"),
        (lambda: db.watch("p", key="k"), "either"),
        (lambda: db.put("k", 5), "str or bytes"),
        (lambda: db.put("k", "v", if_match=1, if_absent=True), "exclude"),
        (lambda: db.add("k", 2**63), str(2**63 - 1)),
        (lambda: db.group(None), "group"),
        (lambda: db.lock("k", ttl=1), "from 3"),
        (lambda: db.get_many("key"), "must be a list"),
        (lambda: db.transact(lambda txn: txn.get_many(b"key")), "must be a list"),
        (lambda: db.batch([{"put": "k"}]), "multiraft.Op"),
        (lambda: db.txn(compare=[multiraft.Op.get("k")]), "multiraft.Compare"),
        (lambda: db.retry(None), "retry text"),
        (lambda: db.transact(lambda txn: txn.require("k")), "the lock object"),
        (lambda: db.transact(lambda txn: txn.scan("k")), "return a list"),
        (lambda: next(db.transact(lambda txn: [txn.scan("k")])[0]), "has returned"),
        (lambda: db.transact(lambda txn: txn).put("k", "v"), "has returned"),
        (lambda: db.transact(coroutine), "AsyncClient"),
    ]:
        with pytest.raises(multiraft.InvalidRequest, match=text) as raised:
            call()
        assert "secret" not in repr(raised.value)
        assert str(pickle.loads(pickle.dumps(raised.value))) == str(raised.value)
    assert cluster.plan.key_requests() == []


def test_Credentials_OfTheEnvironment_GoOnlyToItsEndpoints(secure_node, monkeypatch):
    address, security = f"localhost:{secure_node.api_port}", secure_node.security
    monkeypatch.setenv("MULTIRAFTCTL_ENDPOINTS", f"localhost:{PORTS.take()},{address}")
    monkeypatch.setenv("MULTIRAFTCTL_SECURITY_DIR", str(security.path))
    with multiraft.Client() as db:
        db.put("k", "v")
    cert, key = security.client_certificate("admin")
    with multiraft.Client(address, ca=security.ca_file, cert=cert, key=key) as db:
        assert db.get("k").text == "v"
    with multiraft.Client(address, ca=security.ca_file) as db:
        with pytest.raises(multiraft.Unauthenticated):
            db.put("k", bytes(8 << 20))
    with multiraft.Client(address) as db, pytest.raises(multiraft.Error, match="(?i)tls|https"):
        db.get("k")


@pytest.mark.smoke
def test_Client_AfterAFork_LeavesConnectionsAndLocksToItsParent(cluster, prefix):
    program = """if True:
        import os, sys, multiraft
        key = sys.argv[1]
        with multiraft.Client() as db, db.lock(key + "lock", ttl=60), db.watch(key + "n") as watch:
            child = os.fork()
            for _ in range(20):
                db.add(key + "n")
            assert [int(next(watch).value) for _ in range(40)] == list(range(1, 41))
            if child:
                print(os.wait()[1], db.add(key + "n"), next(watch).text, bool(db.get(key + "lock")))
    """
    assert run_python(cluster, "-c", program, prefix).communicate(timeout=90)[0] == "0 41 41 True\n"


@pytest.mark.smoke
def test_Close_EndsWatchesAndWaiters_AndReleasesLocks(db, cluster, prefix):
    db.put(prefix + b"taken", "by another")
    lock = db.lock(prefix + b"lock", ttl=60).acquire()
    with pytest.raises(multiraft.ConditionFailed) as raised:
        db.lock(prefix + b"lock", wait=0.1).acquire()
    copy = pickle.loads(pickle.dumps(raised.value))
    assert (type(copy), copy.code) == (multiraft.LockTaken, "locked")
    with ThreadPoolExecutor() as pool:
        reader = pool.submit(list, db.watch(prefix + b"quiet"))
        cluster.heal()
        waiter = pool.submit(db.lock(prefix + b"taken").acquire)
        eventually(lambda: any(r.is_for("watch") for r in cluster.plan.requests), "it waits")
        db.close()
    assert reader.result() == [] and waiter.exception().code == "closed" and lock.lost.is_set()
    assert not any(thread.name.startswith("multiraft") for thread in threading.enumerate())
    assert cluster.nodes[1].ask("GET", f"/v1/kv/{prefix.decode()}lock").status == 404


@pytest.mark.smoke
def test_AsyncCalls_ThatAreCancelled_LoseNothing_AndLeaveNothing(secure_node, prefix):
    async def main():
        security = secure_node.security
        db = multiraft.AsyncClient(secure_node.url, ca=security.ca_file, token=security.token)
        async with db, db.watch(prefix + b"n") as watch, asyncio.timeout(90):
            await db.lock(prefix, ttl=60).acquire()
            for count in range(1, 6):
                for call in anext(watch), db.lock(prefix).acquire():
                    with pytest.raises(TimeoutError):
                        await asyncio.wait_for(call, 0.002 * count**2)
                assert await db.add(prefix + b"n") == count == int((await anext(watch)).value)
        assert asyncio.all_tasks() == {asyncio.current_task()}

    before = set(os.listdir("/proc/self/fd"))
    asyncio.run(main())
    eventually(lambda: len(os.listdir("/proc/self/fd")) <= len(before), "all sockets are closed")


def test_AsyncCalls_ManyAtOnce_ShareFewConnections(cluster, prefix, monkeypatch):
    async def main():
        async with multiraft.AsyncClient(cluster.endpoints, timeout=90) as db:
            return await asyncio.gather(*(db.add(prefix) for _ in range(100)))

    monkeypatch.setattr("multiraft._scope.SLOTS", 4)
    assert sorted(asyncio.run(main())) == list(range(1, 101))
    assert cluster.plan.connections < 50


def test_Hedges_OfManySilentWrites_AreLimited(cluster, new_proxy, prefix, monkeypatch):
    async def attempts_of(calls):
        async with multiraft.AsyncClient(proxy.address, timeout=90) as db:
            await db.get(prefix)
            proxy.plan.script(then=Fault.SILENCE)
            began = time.monotonic()
            # Only now, because a hedge of the get would be counted, or mark the address as lossy.
            with pytest.raises(TimeoutError), monkeypatch.context() as patch:
                patch.setattr("multiraft._policy.NODE_HEDGE_SECONDS", 0.001)
                await asyncio.wait_for(asyncio.gather(*(db.add(prefix) for _ in range(calls))), 1.5)
            count = len(proxy.plan.key_requests())
            proxy.plan.script()
            return count, time.monotonic() - began

    proxy = new_proxy(cluster.nodes[1])
    assert asyncio.run(attempts_of(1))[0] <= 6
    count, seconds = asyncio.run(attempts_of(50))
    assert count <= 50 + 32 + 4 * seconds


def test_QueuedWrite_WithLittleTimeLeft_IsNotSent(cluster, new_proxy, prefix, monkeypatch):
    async def main():
        async with multiraft.AsyncClient(proxy.address, timeout=3) as db:
            await db.get(prefix)
            proxy.plan.requests.clear()
            slots = db._keys.caller.scope().slots
            slots.enter("another call", 1)
            asyncio.get_running_loop().call_later(1.6, slots.leave, "another call")
            await db.add(prefix)

    monkeypatch.setattr("multiraft._scope.SLOTS", 1)
    monkeypatch.setattr("multiraft._policy.RETRY_SECONDS_MIN", 1.5)
    proxy = new_proxy(cluster.nodes[1])
    with pytest.raises(multiraft.Unavailable) as raised:
        asyncio.run(main())
    assert raised.value.code == "timeout" and not proxy.plan.key_requests()


def test_Lane_WhoseNodeRejectsAtOnce_PacesItsRetries(cluster, new_proxy, prefix):
    async def main():
        async with multiraft.AsyncClient(proxy.address, timeout=90) as db:
            began = time.monotonic()
            calls = asyncio.gather(*(db.add(prefix) for _ in range(200)))
            await asyncio.sleep(2)
            assert len(proxy.plan.key_requests()) <= 200 + 100 * (time.monotonic() - began)
            proxy.plan.script()
            assert sorted(await calls) == list(range(1, 201))

    proxy = new_proxy(cluster.nodes[1])
    proxy.plan.script(then=problem(503, "no_leader"))
    asyncio.run(main())


def test_Timeout_AtALiveNode_DoesNotBlameTheEndpoints(cluster, new_proxy, prefix):
    def blames_the_load():
        with multiraft.Client(proxy.address, timeout=1) as db:
            with pytest.raises(multiraft.Unavailable) as raised:
                db.get(prefix)
        return raised.value.code == "unreachable" and "check the load" in raised.value.detail

    proxy = new_proxy(cluster.nodes[1])
    proxy.plan.script(then=Fault.SILENCE)
    eventually(blames_the_load, "the node responds to its probe, and the call times out")


@pytest.mark.smoke
def test_Parsers_WithSplitOrDamagedInput_ReturnResultsOrTheirOwnErrors():
    fuzz_python.fuzz(range(200))


def test_Token_GivenInPlaceOfItsFile_IsNotShown(cluster, monkeypatch):
    monkeypatch.setenv("MULTIRAFTCTL_ENDPOINTS", cluster.endpoints[0])
    monkeypatch.setenv("MULTIRAFTCTL_TOKEN_FILE", "secret")
    with pytest.raises(multiraft.InvalidRequest, match="token file") as raised:
        multiraft.Client()
    assert "secret" not in repr(raised.value)


def test_JobQueue_WhenAWorkerDies_AnotherOneFinishesItsJob(db, cluster):
    def queue(*arguments):
        return run_python(cluster, ROOT / "clients/python/examples/job_queue.py", *arguments)

    assert queue("submit", "a", "b", "c", "bad").wait(90) == 0
    killed = queue("work", "--lease=2", "--", "sh", "-c", "kill -9 $PPID")
    assert killed.wait(90) == -9
    workers = [queue("work", "--drain", "--", "grep", "-v", "bad") for _ in range(2)]
    assert [worker.wait(90) for worker in workers] == [0, 0]
    assert [item.text for item in db.scan("queue/done/")] == ["a\n", "b\n", "c\n"]
    assert [item.text for item in db.scan("queue/failed/")] == ["bad"]
    assert list(db.scan("queue/pending/")) == []


def test_OutcomeUnknown_KeepsItsRetryTextWhenPickled_ButDoesNotPrintIt(db, cluster, prefix):
    cluster.plan.script(Fault.DROP_RESPONSE, then=problem(507, "no_space"))
    with pytest.raises(multiraft.OutcomeUnknown) as raised:
        db.add(prefix)
    cluster.heal()
    copy = pickle.loads(pickle.dumps(raised.value))
    assert copy.retry_text not in f"{copy} {copy!r}"
    assert db.retry(copy.retry_text) == 1


def test_ScanInATransaction_IgnoresTheWritesOfItsOwnLoop(db, prefix):
    def rename(txn):
        for item in txn.scan(prefix):
            txn.delete(item.key)
            txn.put(item.key + b"+", item.value)

    db.put(prefix, "")
    db.transact(rename)
    assert [item.key for item in db.scan(prefix)] == [prefix + b"+"]


def test_CommonMistake_IsNamedInItsError(db, cluster, prefix):
    def write(txn):
        yield txn.put(prefix, "")

    async def write_async(txn):
        yield txn.put(prefix, "")

    async def transact_async():
        async with multiraft.AsyncClient(cluster.endpoints) as client:
            await client.transact(write_async)

    for call, detail in [
        (lambda: db.transact(write), "generator"),
        (lambda: db.transact(lambda txn: write(txn)), "generator"),
        (lambda: db.transact(write_async), "generator"),
        (lambda: asyncio.run(transact_async()), "generator"),
        (lambda: db.transact(lambda txn: txn.require("L")), "lock object.*not str"),
        (lambda: multiraft.Compare.count(10), "needs a prefix"),
        (lambda: db.retry(None), "not NoneType"),
        (lambda: db.retry(b"text"), "not bytes"),
    ]:
        with pytest.raises(multiraft.InvalidRequest, match=detail):
            call()
    with pytest.raises(multiraft.LockLost, match="never acquired"):
        db.transact(lambda txn: txn.require(db.lock(prefix)))
    # These resemble the mistakes, but are valid.
    multiraft.Compare.count(10, prefix="")
    assert list(db.transact(lambda txn: (item for item in [txn.get(prefix)]))) == [None]
