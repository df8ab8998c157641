"""Legal requests that are expensive: the node stays within its memory, and keeps its promises."""

import collections
import concurrent.futures
import contextlib
import signal
import socket
import threading

import pytest
from clock import SANITIZED
from harness import STEADY, eventually
from test_budgets import MEMORY_MIB, peak_mib, request_bytes
from test_router import split

pytestmark = pytest.mark.skipif(SANITIZED, reason="sanitizers need memory of their own")

MIB = 1 << 20


def put(key, **options):
    return {"put": {"key": key, "value": "", **options}}


def get(key):
    return {"get": {"key": key}}


@pytest.fixture
def node(new_cluster):
    flags = [*STEADY, f"-memory_mb={MEMORY_MIB}", "-placement=off", "-split_ops=0"]
    made = new_cluster(flags=flags).start(1)[1]
    split(made, "m")
    yield made
    assert peak_mib(made) < 1.25 * MEMORY_MIB


def send(stack, node, data):
    client = stack.enter_context(socket.create_connection((node.address, node.api_port), 60))
    client.sendall(data)
    return stack.enter_context(client.makefile("rb"))


def statuses_of(node, transactions):
    """Sends all transactions before it reads any response."""
    requests = [request_bytes("POST", "/v1/txn", {"then": each}) for each in transactions]
    with contextlib.ExitStack() as stack:
        responses = [send(stack, node, data) for data in requests]
        return collections.Counter(int(response.readline().split()[1]) for response in responses)


def fill(node, keys):
    for first in range(0, len(keys), 500):
        body = {"then": [put(key) for key in keys[first:first + 500]]}
        assert node.ask("POST", "/v1/txn", body).status == 200


def expect_all_is_released(node):
    eventually(lambda: node.metric("multiraft_transaction_lock_bytes") == 0, "no lock is left")
    charged = 'multiraft_tenant_memory_bytes{tenant="anonymous"}'
    eventually(lambda: node.metric(charged) == 0, "no memory is charged")


def test_DeletionOfManyLongKeys_NeedsLittleMemory(node):
    fill(node, [f"k/{n:06}".ljust(4096, "x") for n in range(25_000)])
    before = peak_mib(node)
    assert node.request("DELETE", "/v1/kv?prefix=k/", timeout=60).status == 204
    assert peak_mib(node) - before < 64
    assert node.request("GET", "/v1/kv?prefix=k/&count_only=true").json()["count"] == 0


@pytest.mark.long
def test_LongKeysThatDifferOnlyAtTheEnd_DoNotStayInMemory(node):
    """The index of a table file cannot shorten such keys."""
    fill(node, [f"{n:06}".rjust(4096, "k") for n in range(40_000)])
    assert node.stop() == 0
    node.start().wait_ready()
    assert node.ask("GET", "/v1/kv/" + "000007".rjust(4096, "k")).status == 200
    assert node.metric("multiraft_engine_block_cache_bytes") < 64 * MIB


def test_BurstBeyondTheWriteWindow_IsRefused_AndNeverApplied(new_cluster):
    cluster = new_cluster(flags=[*STEADY, "-workers=1"]).start(3)
    leader, followers = cluster.leader(), cluster.followers()
    bodies = [{"then": [put(f"{n:02}/{k}") for k in range(1000)]} for n in range(60)]
    for follower in followers:
        follower.signal(signal.SIGSTOP)
    with contextlib.ExitStack() as stack:
        requests = [request_bytes("POST", "/v1/groups/1/txn", body) for body in bodies]
        responses = [send(stack, leader, data) for data in requests]
        refused = [n for n, each in enumerate(responses) if each.readline().split()[1] == b"429"]
    for follower in followers:
        follower.signal(signal.SIGCONT)
    assert len(refused) >= 50
    assert leader.ask("PUT", "/v1/groups/1/kv/later", b"").status == 204
    assert {leader.ask("GET", f"/v1/groups/1/kv/{n:02}/0").status for n in refused} == {404}


@pytest.mark.long
@pytest.mark.parametrize("home_bytes", [8, 4096])
def test_ManyTransactionsWithManyLocks_CompleteOrAreRefused(node, home_bytes):
    statuses = statuses_of(
        node,
        [
            [put(f"a{n}".ljust(home_bytes, "x")), *(get(f"z{n}/{k}") for k in range(1023))]
            for n in range(800)
        ],
    )
    assert statuses[200] > 0 and set(statuses) <= {200, 429, 503, 504}
    assert peak_mib(node) < 400
    expect_all_is_released(node)
    applied = node.request("GET", "/v1/kv?prefix=a&count_only=true").json()["count"]
    assert statuses[200] <= applied <= statuses[200] + statuses[504], "a refused one was applied"


@pytest.mark.long
def test_ValuesThatWaitingTransactionsHaveRead_AreCharged(node):
    for n in range(200):
        assert node.ask("PUT", f"/v1/kv/a{n}", b"v" * 4 * MIB, again=(503,)).status == 204

    def burst_unless_refused():
        """The node may refuse every write while the engine catches up with the values above."""
        statuses = statuses_of(node, [[get(f"a{n}"), put("z")] for n in range(200)])
        return None if set(statuses) <= {429, 503} else statuses

    statuses = eventually(burst_unless_refused, "the node accepts a transaction")
    assert statuses[200] > 0 and set(statuses) <= {200, 429, 503, 504}, statuses
    expect_all_is_released(node)


def test_ManyWatchersOfALargeDeletion_HoldOnlyPiecesOfIt(node):
    fill(node, [f"k/{n:08}" for n in range(100_000)])
    with contextlib.ExitStack() as stack:
        watch = request_bytes("GET", "/v1/watch?prefix=")
        streams = [send(stack, node, watch) for _ in range(200)]
        assert all(b" 200 " in stream.readline() for stream in streams)
        assert node.request("DELETE", "/v1/kv?prefix=k/", timeout=60).status == 204
        deletions = (line for line in streams[0] if line.startswith(b'data: {"key"'))
        for n, line in zip(range(100_000), deletions, strict=False):
            assert b'"k/%08d"' % n in line
        assert n == 99_999


def test_KeyThatTransactionsLockAllTheTime_Expires(node):
    assert node.request("PUT", "/v1/kv/a/lease?ttl=2", b"v").status == 204
    has_ended = threading.Event()

    def use_the_lease(client):
        body = {"compare": [{"key": "a/lease", "exists": True}], "then": [put(f"z{client}")]}
        while not has_ended.is_set():
            answer = node.request("POST", "/v1/txn", body, timeout=60)
            if answer.status == 200 and not answer.json()["succeeded"]:
                has_ended.set()

    with concurrent.futures.ThreadPoolExecutor(16) as pool:
        clients = [pool.submit(use_the_lease, client) for client in range(16)]
        try:
            eventually(has_ended.is_set, "a transaction finds that the lease has expired")
        finally:
            has_ended.set()
        for client in clients:
            client.result()
