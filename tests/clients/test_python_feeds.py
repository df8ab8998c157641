"""Snapshots and feeds of the Python client amid forks, cancellation and garbage collection."""

import asyncio
import json
import math
import threading
from concurrent.futures import ThreadPoolExecutor

import multiraft
import pytest
from harness import eventually
from test_python_surroundings import DEADLINE_S, Handler, Node, output_of

TIME = "2031-01-31T12:00:00.250Z"
CHANGE = b'event: put\ndata: {"key":"b","value":"2","etag":"2"}\n\n'


class FeedHandler(Handler):
    """The feed has the key "a" at the position h:1, and then changes "b"."""

    def do_GET(self):
        node, route = self.server, self.path.split("?")[0]
        if not route.startswith(("/v1/snapshots", "/v1/feeds", "/v1/kv", "/v1/txn")):
            return super().do_GET()
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        node.requests.append(name := f"{self.command} {route}")
        node.bodies[name] = json.loads(body or b"{}")
        if gate := node.gates.get(name):
            gate.wait()
        if route == "/v1/feeds/f/read":
            return self.respond(200, node.stream, is_stream=True)
        if refusal := node.refusals.get(name):
            return self.respond(refusal[0], json.dumps(refusal[1]).encode())
        documents = {
            "POST /v1/snapshots": {"id": "s/1", "position": "h:1", "time": TIME},
            "GET /v1/feeds/f": node.feed,
            "POST /v1/feeds/f/open": {"session": "7"},
            "POST /v1/txn": {"succeeded": False, "results": []},
            "GET /v1/kv": {"items": [{"key": "a", "value": "1", "etag": "1"}], "count": 1},
        }
        self.respond(200, json.dumps(documents.get(name, {})).encode())

    do_POST = do_PATCH = do_DELETE = do_GET


RENEWAL, RELEASE = "PATCH /v1/snapshots/s%2F1", "DELETE /v1/snapshots/s%2F1"


@pytest.fixture
def node():
    with Node() as server:
        server.RequestHandlerClass, server.gates = FeedHandler, {}
        server.feed, server.bodies, server.refusals = {"state": "active", "compact": False}, {}, {}
        server.stream = CHANGE + b'id: h:2\nevent: checkpoint\ndata: {"time":"%s"}\n\n' % (
            TIME.encode())
        threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
        yield server
        for gate in server.gates.values():
            gate.set()
        server.shutdown()


@pytest.fixture
def db(node):
    with multiraft.Client(node.address, timeout=DEADLINE_S) as client:
        yield client


def background_threads():
    return [thread for thread in threading.enumerate() if thread.name.startswith("multiraft")]


def test_Snapshot_InAForkedChild_IsReadButNotReleased(node):
    program = """
        import ctypes, os, sys, multiraft
        with multiraft.Client(sys.argv[1]) as db, db.snapshot() as snapshot:
            if is_parent := ctypes.PyDLL(None).fork():
                os.wait()
            print(snapshot.count(), flush=True)
        os._exit(0)
    """
    assert output_of(program, node.address) == ["1", "1"]
    assert node.requests.count(RELEASE) == 1 and node.requests[-1] == RELEASE


def test_Snapshot_ThatIsForgotten_IsRenewedOnlyWhileAScanUsesIt(node, db):
    items = db.snapshot(ttl=3).scan()
    eventually(lambda: RENEWAL in node.requests, "the snapshot is renewed")
    assert [item.key for item in items] == [b"a"]
    del items
    eventually(lambda: not background_threads(), "the renewals end")
    assert not db._keys.caller.before_close


def test_Close_DoesNotWaitForARenewal(node, db):
    node.gates[RENEWAL] = threading.Event()
    snapshot = db.snapshot(ttl=3)
    snapshot._view._renewals._timeout = 10 * DEADLINE_S
    eventually(lambda: RENEWAL in node.requests, "a renewal hangs")
    ThreadPoolExecutor(1).submit(snapshot.close).result(DEADLINE_S)
    assert RELEASE in node.requests and not background_threads()


def test_Feed_WhoseConsumerPausesInTheListing_RenewsItsSnapshot(node, db, monkeypatch):
    monkeypatch.setattr("multiraft._feed.DEFAULT_TTL", 3)
    with db.feed("f"):
        eventually(lambda: RENEWAL in node.requests, "the snapshot is renewed")
    made = [request for request in node.requests if request.startswith("POST")]
    assert made == ["POST /v1/feeds/f/restart", "POST /v1/snapshots"]
    assert RELEASE in node.requests and not background_threads()


def test_Feed_ThatIsForgotten_StopsRenewing(db, monkeypatch):
    monkeypatch.setattr("multiraft._feed.DEFAULT_TTL", 3)
    db.feed("f")
    eventually(lambda: not background_threads(), "the renewals end")


@pytest.mark.parametrize("request_name", ["GET /v1/kv", RELEASE, "POST /v1/feeds/f/read"])
def test_AsyncFeed_ThatIsCancelledAtAnyRequest_LosesNoEvent(node, request_name):
    async def main():
        events = []

        async def read():
            async for event in feed:
                events.append((event.type, event.key or event.position))
                if event.position == "h:2":
                    return

        async with multiraft.AsyncClient(node.address) as db, db.feed("f") as feed:
            reader = asyncio.create_task(read())
            await asyncio.to_thread(eventually, lambda: request_name in node.requests, "it waits")
            reader.cancel()
            await asyncio.wait([reader])
            gate.set()
            await read()
        assert asyncio.all_tasks() == {asyncio.current_task()}
        return events

    gate = node.gates[request_name] = threading.Event()
    assert asyncio.run(main()) == [
        ("put", b"a"), ("checkpoint", "h:1"), ("put", b"b"), ("checkpoint", "h:2")]


def test_AsyncSnapshot_IsTakenByAwaitOrAsyncWith(node):
    async def main():
        async with multiraft.AsyncClient(node.address) as db:
            snapshot = db.snapshot()
            with pytest.raises(multiraft.InvalidRequest, match="async with"):
                await snapshot.count()
            async with await snapshot:
                assert snapshot.time.isoformat() == "2031-01-31T12:00:00.250000+00:00"
            await db.snapshot()

    asyncio.run(main())
    assert node.requests.count("POST /v1/snapshots") == 2


def test_Feed_WithTooManyChangesWithoutAPosition_Fails(node, db, monkeypatch):
    monkeypatch.setattr("multiraft._event_stream.HELD_BYTES_MAX", 10 * len(CHANGE))
    node.stream = CHANGE * 20
    with db.feed("f", position="h:1") as feed, pytest.raises(multiraft.Compacted, match="large"):
        next(feed)


SPAN = b'event: delete_span\ndata: {"start":"b","end":"%s","etag":"3"}\n\n'
IDLE = b'id: h:4\nevent: idle\ndata: {"time":"1970-01-01T00:00:00Z"}\n\n'


def test_CompactFeed_SendsItsSession_AndReportsSpansAndItsAge(node, db):
    node.feed["compact"], node.stream = True, SPAN % b"d" + SPAN % b"" + IDLE
    with db.feed("f", compact=True, status=True, checkpoint=3600) as feed:
        assert next(feed).type == "connected"
        bounded, unbounded = next(feed), next(feed)
        assert [bounded.covers(key) for key in "abcd"] == [False, True, True, False]
        assert unbounded.end is None and unbounded.covers(b"\xff") and feed.staleness == math.inf
        idle = next(feed)
        assert idle.type == "idle" and not idle.covers("b") and 0 < feed.staleness < math.inf
        feed.ack("h:4")
    assert node.bodies["POST /v1/feeds/f/ack"] == {"position": "h:4", "session": "7"}
    assert node.bodies["POST /v1/feeds/f/read"] == {
        "session": "7", "checkpoint": "3600000ms", "idle": True}
    assert "POST /v1/snapshots" not in node.requests


@pytest.mark.parametrize("seconds, expected", [(0, "progress"), (3600, "disconnected")])
def test_Progress_IsReportedOnlyWhenItIsDue(node, db, monkeypatch, seconds, expected):
    monkeypatch.setattr("multiraft._feed.PROGRESS_SECONDS", seconds)
    monkeypatch.setattr("multiraft._watch.SILENCE_SECONDS", 1)
    node.stream = CHANGE + b"id: h:2\nevent: progress\ndata: {}\n\n"
    with db.feed("f", position="h:1", status=True, checkpoint=3600) as feed:
        assert [next(feed).type for _ in range(3)] == ["connected", "put", expected]


def test_Feed_ThatIsConvertedUnderAnOldProgram_FailsAtEveryRead(node, db):
    node.stream = SPAN % b"d" + node.stream
    with db.feed("f", position="h:1") as feed:
        for _ in range(2):
            with pytest.raises(multiraft.InvalidRequest, match="compact=True"):
                next(feed)


def test_AsyncFeed_ThatHasNoSessionYet_SendsNoAck(node):
    async def main():
        async with multiraft.AsyncClient(node.address) as db:
            with pytest.raises(multiraft.InvalidRequest, match="not open"):
                await db.feed("f", exclusive=True).ack("h:1")

    asyncio.run(main())


def test_ExplicitGroup_HasNoSnapshotsAndFeeds(db):
    for call in db.group(7).snapshot, lambda: db.group(7).feed("f"):
        with pytest.raises(multiraft.InvalidRequest, match="sharded keyspace"):
            call()


def test_Cluster_ThatIsTooOld_IsRefused(node, db):
    def expect_refusal(call, *arguments):
        with pytest.raises(multiraft.Unavailable, match="library of its release.*upgrade_needed"):
            call(*arguments)

    def order(txn):
        txn.get("a")
        txn.add("b")

    node.is_old = True
    with multiraft.Client(node.address, timeout=3600) as other:
        expect_refusal(other.put, "a", "1")
    assert set(node.requests) == {"/livez"}

    node.is_old = False
    del node.feed["compact"]
    expect_refusal(db.feed, "f")
    assert not any(request.startswith("POST") for request in node.requests)
    node.refusals["POST /v1/txn/refresh"] = 404, {"code": "no_such_path"}
    expect_refusal(db.transact, order)
    node.refusals["POST /v1/txn"] = 400, {"code": "bad_request", "detail": "the unknown field sum"}
    expect_refusal(db.transact, order)
    assert node.requests.count("POST /v1/txn/refresh") == 1
