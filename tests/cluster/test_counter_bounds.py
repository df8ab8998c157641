"""Adds with bounds or delete_at_zero, and max: in a group, in one range and across ranges."""

import itertools
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor
from uuid import uuid4

import pytest
from contents import get_json, read_items
from events import Events
from harness import BIN, STEADY, eventually
from test_counters import Place, add, get, put
from test_router import split
from test_version_hold import restart, start_held, version_of, wait_newest


@pytest.fixture(scope="module")
def cluster(new_shared_cluster):
    """The first node has all replicas, so the second one forwards every request."""
    made = new_shared_cluster(flags=STEADY).start(1)
    assert made[1].ask("PUT", "/v1/placement", {"paused": True}).status == 200
    split(made[1], "m")
    assert made[1].ask("POST", "/v1/groups", {"id": 7, "members": [1]}).status < 300
    wait_newest(made.add(2, join=made[1]).start().wait_ready())
    return made


@pytest.fixture(params=["group", "one-range", "two-ranges"])
def place(request, cluster):
    return Place(cluster[2], request.param)


@pytest.fixture(params=[True, False], ids=["sum", "no-sum"])
def has_sum(request):
    return request.param


def raise_to(key, to, **more):
    return {"max": {"key": key, "to": to, **more}}


def problem_of(response):
    return response.status, response.json().get("code")


def ctl(node, *arguments):
    command = [BIN / "multiraftctl", "--endpoints", node.url, *arguments]
    done = subprocess.run(command, stdout=subprocess.PIPE, text=True)
    return done.returncode, done.stdout


@pytest.mark.smoke
def test_Bound_AppliesOnlyInTheDirectionOfTheAdd(place, has_sum):
    for old, by, new in [
        (None, 3, "3"), (None, 4, None), (None, -1, None), ("2", 1, "3"), ("3", 1, None),
        ("1", -1, "0"), ("9", -1, "8"), ("9", 0, "9"), ("-9", 1, "-8"), ("-9", -1, None),
        (str(2**63 - 1), 1, None),
    ]:
        reset = put(place.b, old) if old else {"delete": {"key": place.b}}
        place.results(put(place.a, "old"), reset)
        response = place.send(put(place.a, "new"),
                              add(place.b, by, at_least=0, at_most="3", sum=has_sum))
        assert problem_of(response) == ((200, None) if new else (422, "out_of_bounds")), (old, by)
        assert place.values(get(place.a), get(place.b)) == (["new", new] if new else ["old", old])


def test_Bound_AppliesToItsOwnStep_InTheBranchThatRuns(place, has_sum):
    up, down = add(place.b, 2, at_most=1, sum=has_sum), add(place.b, -1, sum=has_sum)
    for later in down, put(place.b, "0"), {"delete": {"key": place.b}}:
        refused = place.send(put(place.a, ""), up, later)
        assert problem_of(refused) == (422, "out_of_bounds")
        assert "operation 2" in refused.json()["detail"]
    place.results(up, compare=[{"key": place.a, "exists": True}], **{"else": [down, up]})
    assert place.values(get(place.a), get(place.b)) == [None, "1"]


def test_Refusal_IsReplayed_AlthoughThereIsRoomByThen(place, has_sum):
    operations = put(place.a, ""), add(place.b, 1, at_most=1, sum=has_sum)
    place.results(put(place.b, "1"))
    assert problem_of(place.send(*operations, key=place.a)) == (422, "out_of_bounds")
    place.results(put(place.b, "0"))
    retry = place.send(*operations, key=place.a)
    assert problem_of(retry) == (422, "out_of_bounds")
    assert retry.headers["Idempotency-Replayed"] == "true"
    assert retry.json()["outcome"] == "not_applied"
    other = place.send(operations[0], add(place.b, 1, at_most=2, sum=has_sum), key=place.a)
    assert problem_of(other) == (422, "idempotency_key_reused")
    assert place.values(get(place.a), get(place.b)) == [None, "0"]


@pytest.mark.smoke
def test_Max_CreatesOrRaises_AndKeepsTheExpiryTime(place):
    a, b = place.a, place.b
    expires_at = place.results(add(b, 5, ttl=600), get(b))[1]["expires_at"]
    for to, stored in (-7, ["-7", "5"]), ("-8", ["-7", "5"]), ("6", ["6", "6"]):
        assert place.send(raise_to(a, to), raise_to(b, to)).json()["results"] == [{"max": {}}] * 2
        assert place.values(get(a), get(b)) == stored
    assert [item.get("expires_at") for item in place.results(get(a), get(b))] == [None, expires_at]
    place.results(put(b, "text"))
    assert problem_of(place.send(raise_to(a, 9), raise_to(b, 9))) == (422, "not_a_number")
    assert place.values(get(a), get(b)) == ["6", "text"]


def test_DeleteAtZero_IsWatchedAsADelete_OnlyIfTheKeyExisted(cluster, place, has_sum):
    is_group = "groups" in place.path
    with Events(cluster[1], f"?key={place.b}", group=7 if is_group else None) as events:
        for by in 2, -1, -1, 0, 7:
            place.results(put(place.a, ""), add(place.b, by, delete_at_zero=True, sum=has_sum))
        changes = [(event.kind, event.data.get("value")) for event in events.take(4)]
    assert changes == [("put", "2"), ("put", "1"), ("delete", None), ("put", "7")]
    assert place.values(add(place.b, -7, delete_at_zero=True), get(place.b)) == ["0", None]


def test_Operation_ThatIsMalformed_OrInABatch_Gets400(cluster):
    numbers = "", "1.5", 1.5, str(2**63), 2**63, None, True
    wrong = [add("k", 1, **{name: each}) for name in ("at_least", "at_most") for each in numbers]
    wrong += [raise_to("k", number) for number in numbers]
    wrong += [raise_to("k", 1, **{name: 1}) for name in ("ttl", "by", "at_most", "sum")]
    wrong += [add("k", 1, at_least=1, at_most=0), add("k", 1, delete_at_zero=True, ttl=60),
              add("k", 1, delete_at_zero="yes"), add("k", 1, to=1), {"max": {"key": "k"}},
              {"max": {"to": 1}}, {"put": {"key": "k", "value": "", "at_most": 1}}]
    for path, operation in itertools.product(("/v1/txn", "/v1/groups/7/txn"), wrong):
        assert cluster[1].request("POST", path, {"then": [operation]}).status == 400, operation
    for operation in (add("k", 1, at_most=1), add("k", 1, at_least=1), raise_to("k", 1),
                      add("k", 1, delete_at_zero=True)):
        assert cluster[1].request("POST", "/v1/batch", {"ops": [operation]}).status == 400
    assert cluster[1].ask("GET", "/v1/kv/k").status == 404


@pytest.mark.parametrize("group", [pytest.param((), marks=pytest.mark.smoke), ("--group", "7")],
                         ids=["sharded", "group"])
def test_Multiraftctl_ExitsWith4AtABound_AndTakesNegativeNumbers(cluster, group):
    def run(command, *arguments):
        return ctl(cluster[2], command, "cli", *arguments, *group)

    assert run("add", "-5", "--at-least", "-5", "--at-most=-1") == (0, "-5\n")
    assert run("add", "-1", "--at-least=-5") == run("add", "5", "--at-most", "-1") == (4, "")
    assert run("max", "-9") == run("max", "-2") == (0, "")
    assert run("add", "2", "--delete-at-zero") == (0, "0\n")
    assert run("get")[0] == 3
    for wrong in (("--at-most", "many"), ("--at-least", str(2**63)),
                  ("--at-least", "1", "--at-most", "0"), ("--delete-at-zero", "--ttl", "60")):
        assert run("add", "1", *wrong) == (2, ""), wrong
    assert run("max", "1.5") == run("max") == (2, "")
    assert run("get")[0] == 3


def test_Cluster_HeldAtVersion6_RefusesThem_UntilTheHoldIsLifted(new_cluster):
    [node] = start_held(new_cluster, "6")
    eventually(lambda: version_of(node) == 6, "cluster version 6")
    split(node, "m")
    bodies = [
        (path, {"then": [put("a", ""), operation]})
        for path, key in (("/v1/groups/1/txn", "b"), ("/v1/txn", "b"), ("/v1/txn", "z"))
        for operation in (add(key, 1, at_most=9), add(key, 1, at_least=0, sum=False),
                          add(key, 1, delete_at_zero=True), raise_to(key, 1))]
    node.ask("POST", "/v1/txn", {"then": [get("a"), get("z")]})  # Both ranges have a leader.
    for number, (path, body) in enumerate(bodies):
        for headers in {}, {"Idempotency-Key": str(number)}:
            refused = node.request("POST", path, body, headers)
            assert problem_of(refused) == (503, "upgrade_needed"), (path, body)
    assert read_items(node, "/v1") == {}
    plain = {"then": [add("b", 1), add("z", 1, sum=False)]}
    assert node.ask("POST", "/v1/txn", plain).status == 200
    restart(node)
    wait_newest(node)
    for number, (path, body) in enumerate(bodies):
        assert node.ask("POST", path, body, {"Idempotency-Key": str(number)}).status == 200
    assert [item.value for item in read_items(node, "/v1").values()] == [b"", b"4", b"4"]


def test_Quota_IsExact_ThroughASplitAndTheLossOfItsLeader(new_cluster):
    cluster = new_cluster(flags=["-placement=off"]).start(3)
    wait_newest(cluster[1])
    split(cluster[1], "files/5", "newest")
    numbers, created, permits = itertools.count(1), [], threading.Semaphore(0)
    limit, writers = 150, 12

    def create(number):
        body = {"then": [put(f"files/{number % 10}/{number}", ""), raise_to("newest", number),
                         add("used", 1, at_most=limit, sum=False)]}
        headers, nodes = {"Idempotency-Key": str(uuid4())}, itertools.count(number)

        def attempt():
            try:
                response = cluster[1 + next(nodes) % 3].request("POST", "/v1/txn", body, headers)
            except OSError:
                return None
            return response.status not in (429, 503, 504) and problem_of(response)

        return eventually(attempt, f"file {number} is created or refused")

    def write():
        while permits.acquire() and (result := create(number := next(numbers))) == (200, None):
            created.append(number)
        return result

    def let_half_pass(count):
        """The other half is in progress when this returns."""
        wanted = len(created) + count // 2
        permits.release(count)
        eventually(lambda: len(created) >= wanted, f"{wanted} files", interval_s=0.001)

    with ThreadPoolExecutor(writers) as pool:
        results = [pool.submit(write) for _ in range(writers)]
        try:
            let_half_pass(60)
            split(cluster[1], "used")
            [of_counter] = get_json(cluster[1], "/v1/ranges?key=used")["ranges"]
            leader = cluster.leader(int(of_counter["id"]))
            let_half_pass(80)
            leader.kill()
        finally:
            permits.release(10 * limit)
    assert [result.result() for result in results] == [(422, "out_of_bounds")] * writers
    assert len(created) == limit
    expected = {b"files/%d/%d" % (number % 10, number): b"" for number in created}
    expected |= {b"used": b"%d" % limit, b"newest": b"%d" % max(created)}
    items = read_items(leader.start().wait_ready(), "/v1")
    assert {key: item.value for key, item in items.items()} == expected
