"""A write with an idempotency key is never applied twice, and none waits for a frozen leader."""

import concurrent.futures
import http.client
import itertools
import signal
import subprocess

import pytest
from events import Events
from harness import BIN, STEADY, eventually
from test_router import outside_of, split

MIB = 1 << 20
KEYS_MAX = 10_000
NUMBERS = itertools.count()


def first_attempt(node, key):
    time = eventually(lambda: node.request("GET", "/livez").headers["Multiraft-Time"], "version 4")
    return {"Idempotency-Key": key, "Idempotency-Time": time}


def write_with_new_keys(node, path, count):
    def write(_):
        connection = http.client.HTTPConnection(node.url.removeprefix("http://"), timeout=60)
        for _ in range(count // 20):
            connection.request("PUT", path, b"v", {"Idempotency-Key": f"n{next(NUMBERS)}"})
            response = connection.getresponse()
            assert (response.status, response.read()) == (204, b"")
        connection.close()

    with concurrent.futures.ThreadPoolExecutor(20) as pool:
        list(pool.map(write, range(20)))


def problem_of(response):
    problem = response.json()
    return response.status, problem["code"], problem["outcome"], problem["retryable"]


@pytest.fixture(scope="module")
def node(new_shared_cluster):
    return new_shared_cluster(flags=STEADY).start(1)[1]


@pytest.mark.long
def test_ForgottenWrite_IsNotAppliedAgain_EvenAfterARestart(new_cluster):
    node = new_cluster(flags=STEADY).start(1)[1]
    paid = ("PUT", "/v1/kv/order", b"paid", first_attempt(node, "pay"))
    assert node.ask(*paid).status == 204
    assert node.request("PUT", "/v1/kv/order", b"shipped").status == 204
    write_with_new_keys(node, "/v1/kv/other", KEYS_MAX)

    def is_forgotten():
        write_with_new_keys(node, "/v1/kv/other", 20)
        retry = node.request(*paid)
        assert retry.status == 504 or retry.headers["Idempotency-Replayed"] == "true"
        return retry.status == 504

    eventually(is_forgotten, "the group forgets the key after two minutes", 200, 1)
    node.kill()
    node.start().wait_ready()
    retry = node.ask(*paid, again=(503,))
    assert problem_of(retry) == (504, "idempotency_key_expired", "unknown", False)
    assert node.request("GET", "/v1/kv/order").body == b"shipped"


def test_LargeResponses_AreDroppedBeforeTheirKeys(node):
    first_attempt(node, "-")
    assert node.ask("PUT", "/v1/kv/large", b"v" * (8 * MIB)).status == 204

    def transact(number):
        body = {"then": [{"get": {"key": "large"}}, {"put": {"key": "last", "value": str(number)}}]}
        return node.request("POST", "/v1/txn", body, {"Idempotency-Key": f"large-{number}"}, 60)

    assert [transact(number).status for number in range(9)] == [200] * 9
    retries = [transact(number) for number in range(9)]
    dropped = [problem_of(retry) for retry in retries if retry.status != 200]
    assert dropped == [(504, "response_expired", "applied", False)] * 2
    assert node.request("GET", "/v1/kv/last").body == b"8"


@pytest.mark.smoke
def test_WrongClockOfAClient_OnlyCausesRefusals(node):
    headers = first_attempt(node, "future")
    headers["Idempotency-Time"] = str(int(headers["Idempotency-Time"]) + 3_600_000)
    assert node.ask("POST", "/v1/ranges/split", {"keys": ["x"]}).status == 200
    across = {"then": [{"put": {"key": key, "value": "v"}} for key in ("future", "y")]}
    for request in (("PUT", "/v1/kv/future", b"v"), ("PUT", "/v1/groups/1/kv/future", b"v"),
                    ("DELETE", "/v1/kv?prefix=f", None), ("POST", "/v1/txn", across)):
        response = node.ask(*request, headers, again=(503,))
        assert problem_of(response)[:2] == (504, "idempotency_key_expired"), request
    assert node.ask("GET", "/v1/kv/future").status == 404
    assert node.ask("GET", "/v1/kv/y").status == 404


@pytest.mark.parametrize("headers", [
    {"Idempotency-Time": "1"},
    {"Idempotency-Key": "k", "Idempotency-Time": "yesterday"},
    {"Idempotency-Key": "k", "Idempotency-Time": "1800000000"},
    {"Idempotency-Key": "k", "Idempotency-Retry": "true"},
    {"Idempotency-Key": "k", "Idempotency-Time": "1800000000000", "Idempotency-Retry": "2"},
])
def test_MalformedRetryHeaders_AreRefused(node, headers):
    response = node.request("PUT", "/v1/kv/malformed", b"v", headers)
    assert response.status == 400 and "Idempotency-" in response.json()["detail"]
    assert node.ask("GET", "/v1/kv/malformed").status == 404


def test_RetryOfAnAppliedWrite_IsNeverCalledNotApplied(new_cluster):
    cluster = new_cluster(flags=["-election_ms=300", "-heartbeat_ms=30"]).start(3)
    cluster.wait_voters(1, [1, 2, 3])
    survivor = cluster.followers()[0]
    write = ("PUT", "/v1/groups/1/kv/k", b"v")
    headers = first_attempt(survivor, "applied")
    assert survivor.ask(*write, headers).status == 204
    for other in cluster.others(survivor):
        other.kill()
    eventually(lambda: survivor.request(*write).status == 503, "the group has no leader")
    retry = survivor.request(*write, {**headers, "Idempotency-Retry": "true"})
    assert problem_of(retry) == (504, "outcome_unknown", "unknown", True)


@pytest.mark.smoke
def test_TransactionAcrossRanges_IsReplayed_WhileOneOfThemIsDown(lone_range):
    cluster, lone = lone_range
    body = {"then": [{"put": {"key": key, "value": "v"}} for key in ("z", "a")]}
    request = ("POST", "/v1/txn", body, first_attempt(cluster[1], "across"))
    first = cluster[1].ask(*request)
    assert first.status == 200
    lone.kill()
    retry = cluster[1].request(*request, timeout=60)
    assert (retry.status, retry.json()) == (200, first.json())


@pytest.mark.long
def test_PartialBackup_KeepsTheRangeOfAStuckLock(lone_range, new_cluster, tmp_path):
    cluster, lone = lone_range
    member = cluster[1]
    assert member.ask("PUT", "/v1/kv/m", b"healthy").status == 204
    body = {"then": [{"put": {"key": key, "value": "v"}} for key in ("a", "z")]}

    def is_stuck():
        sent = [pool.submit(lone.request, "POST", "/v1/txn", body) for _ in range(8)]
        concurrent.futures.wait(sent, return_when=concurrent.futures.FIRST_COMPLETED)
        lone.signal(signal.SIGSTOP)
        stuck = member.request("GET", "/v1/kv/z", timeout=60).status == 503
        lone.signal(signal.SIGKILL if stuck else signal.SIGCONT)
        return stuck

    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        eventually(is_stuck, "a lock stays")

    def backup(node, *arguments):
        command = [BIN / "multiraftctl", "--endpoints", node.url, "backup", *arguments, "--partial"]
        return subprocess.run([*command, tmp_path / "b"], capture_output=True, text=True)

    saved = backup(member, "save")
    assert saved.returncode == 8 and "The oldest are: z" in saved.stderr, saved
    assert "\nundecided " in (tmp_path / "b/MANIFEST").read_text()
    restored = new_cluster(flags=STEADY).start(1)[1]
    assert backup(restored, "restore", "--yes").returncode in (0, 8)
    assert restored.ask("GET", "/v1/kv/m").body == b"healthy"
    eventually(lambda: "locked for a long time" in member.request("GET", "/v1/health").text(),
               "health reports the lock", 60)


@pytest.fixture
def lone_range(new_cluster):
    """The keys below "b" have one replica, on the fourth node."""
    cluster = new_cluster(flags=["-election_ms=500", "-heartbeat_ms=50"]).start(3)
    lone = cluster.add(4, join=cluster[1], flags=["-labels=lone=yes"])
    lone.start().wait_ready()
    split(cluster[1], "b")
    rules = {"default": {"voters": 3, "constraints": ["lone!=yes"]},
             "lone": {"end": "b", "priority": 1, "voters": 1, "constraints": ["lone=yes"]}}
    for name, rule in rules.items():
        assert cluster[1].ask("PUT", f"/v1/placement/rules/{name}", rule).status == 200

    def members():
        ranges = cluster[1].ask("GET", "/v1/ranges").json()["ranges"]
        return [sorted(member["id"] for member in each["members"]) for each in ranges]

    eventually(lambda: members() == [[4], [1, 2, 3]], "the ranges follow their rules", 90)
    return cluster, lone


def test_FrozenLeader_IsLeft_OnEveryWayToIt(new_cluster):
    cluster = new_cluster(flags=["-placement=off"]).start(4)
    outside = outside_of(cluster)
    frozen, follower, third = cluster.others(outside)
    members = [frozen.id, follower.id, third.id]
    assert outside.ask("POST", "/v1/groups", {"id": 7, "members": members}).status == 201
    first_attempt(outside, "-")
    for group in (7, 1 << 62):
        path = f"/v1/groups/{group}/leader?forward=1"
        eventually(lambda path=path: frozen.request("POST", path, {"id": frozen.id}).status == 200,
                   f"node {frozen.id} leads group {group}")
    ways = [(node, path) for node in (outside, follower)
            for path in ("/v1/kv/k", "/v1/groups/7/kv/k?forward=1")]
    for node, path in ways:
        assert node.ask("PUT", path, b"before").status == 204
    frozen.signal(signal.SIGSTOP)
    try:
        with concurrent.futures.ThreadPoolExecutor(2 * len(ways)) as pool:
            keyed = [pool.submit(node.request, "PUT", path, b"v", {"Idempotency-Key": str(i)}, 60)
                     for i, (node, path) in enumerate(ways)]
            plain = [pool.submit(node.request, "PUT", path, b"v", None, 60) for node, path in ways]
            assert [write.result().status for write in keyed] == [204] * len(ways)
            for response in (write.result() for write in plain):
                assert response.status in (204, 504)
                assert b"did not respond in time" not in response.body
    finally:
        frozen.signal(signal.SIGCONT)


def test_QuietWatch_ReportsItsPosition_WhenItsRangeSplits(node):
    with Events(node, "?key=quiet", group=None) as watch:
        events = iter(watch)
        next(events)
        index = int(node.ask("PUT", "/v1/kv/quieter", b"v").headers["Multiraft-Index"])
        split(node, "q")
        *_, progress, last = events
    assert (progress.kind, last.kind) == ("progress", "lagging")
    assert int(progress.id) >= index
