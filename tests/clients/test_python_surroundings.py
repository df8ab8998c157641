"""The Python client amid forks, signals and event loops, against a server that the test scripts."""

import asyncio
import gc
import importlib.util
import os
import signal
import socket
import subprocess
import sys
import textwrap
import threading
import time
import traceback
from concurrent.futures import ThreadPoolExecutor
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from unittest.mock import Mock

import multiraft
import pytest
from multiraft._pool import Pool

DEADLINE_S = 90
EVENT = b'id: 2\nevent: put\ndata: {"key":"k","value":"v","etag":"2"}\n\n'


class Handler(BaseHTTPRequestHandler):
    """The value of a key is the port of the connection that asks for it. Any lock is free."""

    protocol_version = "HTTP/1.1"

    def do_GET(self):
        node = self.server
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        node.requests.append(self.path)
        is_lost = self.path.startswith("/v1/kv") and node.losses and node.losses.pop()
        if is_lost or self.path.startswith(node.silent_paths):
            self.close_connection = True
            self.rfile.read()
        elif self.path == "/livez":
            self.respond(200, b"")
        elif self.path.startswith("/v1/txn"):
            self.respond(200, b'{"succeeded":true,"index":"1"}')
        elif self.path.startswith("/v1/watch"):
            is_resumed = "Last-Event-ID" in self.headers
            if is_resumed and node.may_resume:
                node.may_resume.wait(DEADLINE_S)
            self.respond(200, EVENT if is_resumed else b"id: 1\n\n", is_stream=True)
        elif "key_base64=bG9jaw" in self.path:
            self.respond(404, b'{"code":"no_such_key"}')
        elif not self.path.startswith("/v1/kv"):
            self.respond(403, b'{"code":"forbidden"}')
        elif node.swaps and node.swaps.pop():
            self.headers.replace_header("X-Request-Id", "other")
            self.respond(200, b"of another request")
        else:
            self.respond(200, b"%d" % self.client_address[1])

    do_PUT = do_POST = do_DELETE = do_GET

    def respond(self, status, body, is_stream=False):
        length = "" if is_stream else f"Content-Length: {len(body)}\r\n"
        head = f'HTTP/1.1 {status} \r\nMultiraft-Served-By: 1\r\nETag: "1"\r\n{length}'
        if self.path.startswith(self.server.compressed_paths):
            assert self.headers["Accept-Encoding"] == "identity"
            head += "Content-Encoding: zstd\r\n"
        if not self.server.is_old:
            head += "Multiraft-Cluster: 1\r\n"
        head += f"X-Request-Id: {self.headers['X-Request-Id']}\r\n\r\n"
        self.wfile.write(head.encode() + body)
        self.close_connection = is_stream
        if is_stream and not self.server.may_resume:
            self.rfile.read()


class Node(ThreadingHTTPServer):
    request_queue_size = 256
    is_old = False
    silent_paths = ()
    compressed_paths = ()
    may_resume = None  # If set, a stream ends after its first event, and resuming waits for this.

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Handler)
        self.address = f"127.0.0.1:{self.server_port}"
        self.requests, self.swaps, self.losses = [], [], []

    def handle_error(self, *arguments):
        assert isinstance(sys.exception(), ConnectionError)


@pytest.fixture
def node():
    with Node() as server:
        threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
        yield server
        server.shutdown()


@pytest.fixture
def db(node):
    with multiraft.Client(node.address, timeout=DEADLINE_S) as client:
        yield client


@pytest.fixture
def stuck_resolver(monkeypatch):
    """Lookups of names wait for the event. The list has the names that were looked up."""

    def look_up(host, *arguments, **options):
        names.append(host)
        release.wait(DEADLINE_S)
        return original("127.0.0.1", *arguments, **options)

    release, names, original = threading.Event(), [], socket.getaddrinfo
    monkeypatch.setattr(socket, "getaddrinfo", look_up)
    yield release, names
    release.set()


def output_of(program, *arguments):
    source = os.path.dirname(os.path.dirname(multiraft.__file__))
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join([source, *sys.path])}
    command = [sys.executable, "-c", textwrap.dedent(program), *arguments]
    return subprocess.check_output(command, env=environment, text=True, timeout=DEADLINE_S).split()


# -- Proxies.


def test_CompressedResponse_IsRefused_AndLeavesAWriteInDoubt(node: Node) -> None:
    node.compressed_paths = ("/v1/kv",)
    with multiraft.Client(node.address, timeout=2) as db:
        with pytest.raises(multiraft.Unavailable, match="turn off compression.*encoded_response"):
            db.get("k")
        with pytest.raises(multiraft.OutcomeUnknown, match="turn off compression"):
            db.put("k", "v")


# -- Forks, threads and event loops.


def test_Client_AfterAForkWithoutPythonsHooks_OpensItsOwnConnection(node):
    program = """
        import ctypes, os, sys, multiraft
        with multiraft.Client(sys.argv[1]) as db:
            port = db.get("k").text
            if ctypes.PyDLL(None).fork():
                os.wait()
            print(db.get("k").text == port, flush=True)
    """
    assert output_of(program, node.address) == ["False", "True"]


def test_Response_ToAnotherRequest_IsDiscarded(node, db):
    node.swaps.append(True)
    assert db.get("k").text.isdecimal()


def test_Call_WhoseThreeOpenAttemptsAreAllLost_HedgesAgain(node, db, monkeypatch):
    monkeypatch.setattr("multiraft._policy.NODE_HEDGE_SECONDS", 0.01)
    node.losses += [True] * 4
    assert db.get("k")


def test_LongWork_WhoseConnectionIsNeverMade_IsHedged(node, monkeypatch):
    def send_first_to_the_hole(pool, address, method, *arguments, **options):
        if method != "DELETE" or lost:
            return send(pool, address, method, *arguments, **options)
        lost.append(address)
        pool.discard_idle(address, float("inf"))
        with monkeypatch.context() as patch:
            patch.setattr(address, "socket_address", hole.getsockname())
            return send(pool, address, method, *arguments, **options)

    send, lost = Pool.send, []
    monkeypatch.setattr(Pool, "send", send_first_to_the_hole)
    # A listener whose queue is full ignores further connections. The node still answers probes.
    with socket.create_server(("127.0.0.1", 0), backlog=0) as hole:
        with socket.create_connection(hole.getsockname()):
            with multiraft.Client(node.address, timeout=20) as db:
                db.delete_prefix("a")
    assert lost and sum(path.startswith("/v1/kv") for path in node.requests) == 1


def test_Burst_WithoutResponses_StartsAtMost512Calls(node, monkeypatch):
    monkeypatch.setattr("multiraft._policy.NODE_HEDGE_SECONDS", DEADLINE_S)
    node.silent_paths = ("/v1/kv",)

    def keys():
        return {path for path in node.requests.copy() if path.startswith("/v1/kv")}

    async def until(condition):
        deadline = time.monotonic() + DEADLINE_S
        while not condition():
            assert time.monotonic() < deadline
            await asyncio.sleep(0.01)

    async def burst():
        async with multiraft.AsyncClient(node.address, timeout=10 * DEADLINE_S) as db:
            # These keep the number of open attempts from being a multiple of the number of slots.
            calls = [asyncio.create_task(db.get(f"first{i}")) for i in range(20)]
            await until(lambda: len(keys()) == 20 and node.requests.count("/livez") > 1)
            calls += [asyncio.create_task(db.get(str(i))) for i in range(700)]
            await until(lambda: len(keys()) >= 512)
            await asyncio.sleep(1)  # Without the limit, more calls would start every half second.
            for call in calls:
                call.cancel()
            await asyncio.gather(*calls, return_exceptions=True)

    asyncio.run(burst())
    assert len(keys()) == 512


def test_IdleConnections_ToSeveralNodes_ShareOneLimit(monkeypatch):
    monkeypatch.setattr("multiraft._pool.IDLE_CONNECTIONS_MAX", 4)
    pool = Pool(None, None)
    used = []
    for number, address in enumerate("aaabbbccc"):
        used.append(Mock(address=address, active_at=number, response=Mock(closes=False)))
        used[-1].release.return_value = used[-1]
        pool.give_back(used[-1])
    assert [connection.close.called for connection in used] == [True] * 5 + [False] * 4


def test_Client_BetweenCalls_HasNoThread(node):
    program = """
        import sys, threading, multiraft
        db = multiraft.Client(sys.argv[1])
        db.get("k")
        print(threading.active_count())
    """
    assert output_of(program, f"localhost:{node.server_port}") == ["1"]


def test_Child_ForkedDuringALookup_MakesItsOwn(node):
    program = """
        import os, socket, sys, threading, multiraft
        original, socket.getaddrinfo = socket.getaddrinfo, lambda *_, **__: threading.Event().wait()
        db = multiraft.Client(sys.argv[1], timeout=0.5)

        def try_get():
            try:
                return bool(db.get("k"))
            except multiraft.Unavailable:
                return False

        print(try_get(), flush=True)
        socket.getaddrinfo = original
        if os.fork():
            os.wait()
        else:
            print(any(try_get() for _ in range(60)))
    """
    assert output_of(program, f"localhost:{node.server_port}") == ["False", "True"]


def test_Lookup_ThatIsSlow_EndsTheCallInTime_AndServesALaterOne(node, stuck_resolver):
    release, names = stuck_resolver
    with multiraft.Client(f"kv.test:{node.server_port}", timeout=0.2) as db:
        for _ in range(2):
            with pytest.raises(multiraft.Unavailable, match="not resolved in time"):
                db.get("k")
        release.set()
        db._keys.caller.timeout = DEADLINE_S
        assert db.get("k") and names == ["kv.test"]


def test_AsyncClient_InManyEventLoops_KeepsItsAddress_AndLeaksNoSocket(node):
    async def get_twice():
        return {(await db.get("k")).text for _ in range(2)}

    db = multiraft.AsyncClient(node.address, timeout=DEADLINE_S)
    asyncio.run(get_twice())
    with ThreadPoolExecutor(6) as threads:
        ports = list(threads.map(lambda _: asyncio.run(get_twice()), range(60)))
    assert all(len(each) == 1 for each in ports)
    assert node.requests.count("/livez") < 10
    asyncio.run(db.close())
    assert len(db._keys.caller._scopes) == 1


def test_Client_UnderGevent_LetsOtherGreenletsRun_AndHonorsTheirTimeouts(node):
    if not importlib.util.find_spec("gevent"):
        pytest.skip("needs gevent")
    program = """
        from gevent import monkey
        monkey.patch_all()
        import sys, gevent, multiraft
        with multiraft.Client(sys.argv[1]) as db:
            reader = gevent.spawn(list, watch := db.watch("k"))
            print(all(each.get() for each in [gevent.spawn(db.get, "k") for _ in range(20)]))
            print(gevent.with_timeout(0.1, db.add, "k", timeout_value="timeout"))
            watch.close()
            print(reader.get(), bool(db.get("k")))
    """
    node.silent_paths = ("/v1/txn",)
    assert output_of(program, f"localhost:{node.server_port}") == ["True", "timeout", "[]", "True"]


# -- Signals.


@pytest.fixture
def alarm():
    """Makes the main thread raise an exception after some seconds."""

    def arm(error, seconds):
        def handler(*_):
            error.where = traceback.extract_stack()
            raise error

        signal.signal(signal.SIGALRM, handler)
        signal.setitimer(signal.ITIMER_REAL, seconds)

    original = signal.getsignal(signal.SIGALRM)
    gc.disable()  # Python ignores an exception that a handler raises within a finalizer.
    yield arm
    gc.enable()
    signal.setitimer(signal.ITIMER_REAL, 0)
    signal.signal(signal.SIGALRM, original)


WAITS = {
    "probe": ("/livez", lambda db: db.get("k")),
    "response": ("/v1/kv", lambda db: db.get("k")),
    "transaction": ("/v1/kv", lambda db: db.transact(lambda txn: txn.get("k"))),
    "watch": ("/none", lambda db: next(db.watch("k"))),
    "lock": ("/none", lambda db: db.lock("taken").acquire()),
}


@pytest.mark.parametrize("wait", WAITS)
def test_Exception_OfASignalHandler_EndsTheWait(node, db, alarm, wait):
    path, call = WAITS[wait]
    node.silent_paths, error = (path,), TimeoutError("the job has taken too long")
    with pytest.raises(TimeoutError) as raised:
        alarm(error, 0.1)
        call(db)
    node.silent_paths = ()
    assert raised.value is error and db.get("k")


@pytest.mark.parametrize("kind", [TimeoutError, BlockingIOError, ConnectionResetError, ValueError])
def test_Exception_OfASignalHandler_AtAnyInstruction_IsNotSwallowed(db, alarm, kind):
    for microseconds in range(20, 2000, 20):
        error = kind()
        with pytest.raises(kind) as raised:
            alarm(error, microseconds / 1e6)
            while not hasattr(error, "where"):
                assert db.get("k").text.isdecimal()
            pytest.fail("swallowed at\n" + "".join(error.where.format()[-5:]))
        assert raised.value is error


# -- Watches and locks.


def test_Watch_WhoseWaitsAreShorterThanAReconnection_GetsItsEvent(node, db):
    def watch_requests():
        return sum(path.startswith("/v1/watch") for path in node.requests)

    node.may_resume = threading.Event()
    with db.watch("k") as watch:
        deadline = time.monotonic() + DEADLINE_S
        while watch_requests() < 2:
            assert watch.next(wait=0.01) is None and time.monotonic() < deadline
        # A client that started again after each wait would send a request for each of these.
        assert [watch.next(wait=0.001) for _ in range(20)] == [None] * 20
        assert watch_requests() < 10
        node.may_resume.set()
        while not (event := watch.next(wait=0.01)):
            assert time.monotonic() < deadline
    assert event == multiraft.Event("put", b"k", b"v", 2)
    with pytest.raises(multiraft.InvalidRequest, match="closed"):
        watch.next(wait=0)


def test_Lock_WhoseRenewalIsBlocked_WakesItsWaiter(db, monkeypatch):
    release = threading.Event()
    monkeypatch.setattr("multiraft._lock.Lease._keep", lambda _: wait_for(release))

    async def wait_for(event):
        event.wait(DEADLINE_S)

    with db.lock("lock", ttl=3) as lock:
        assert isinstance(lock.lost, threading.Event) and not lock.lost.wait(0)
        assert lock.lost.wait(DEADLINE_S / 2)
        release.set()


def test_Lock_InAForkedChild_IsLostByTheClock(node):
    program = """
        import os, sys, multiraft
        lock = multiraft.Client(sys.argv[1]).lock("lock", ttl=3).acquire()
        if os.fork():
            os._exit(0)
        print(lock.lost.wait(60))
    """
    assert output_of(program, node.address) == ["True"]


def test_Lock_ThatIsReleasedInTime_NeverBecomesLost(db, monkeypatch):
    with db.lock("lock", ttl=300) as lock:
        pass
    monkeypatch.setattr("multiraft._expiry.now", lambda: 1e18)
    assert not lock.lost.is_set()


@pytest.mark.parametrize("obstacle", ["cancelled", "blocked"])
def test_AsyncLock_WhoseRenewalDoesNotRun_IsLostByTheClock(node, obstacle, monkeypatch):
    async def main():
        async with multiraft.AsyncClient(node.address) as db, db.lock("lock", ttl=3) as lock:
            assert isinstance(lock.lost, asyncio.Event) and not lock.lost.is_set()
            if obstacle == "cancelled":
                for task in asyncio.all_tasks() - {asyncio.current_task()}:
                    task.cancel()
            else:
                # Three fifths of the TTL pass without a turn of the event loop.
                later = multiraft._expiry.now() + 3 * 3 / 5
                monkeypatch.setattr("multiraft._expiry.now", lambda: later)
                assert lock.lost.is_set()
            assert await asyncio.wait_for(lock.lost.wait(), DEADLINE_S)

    asyncio.run(main())
