"""The atomic add, in a group, in one range and across ranges."""

import subprocess
from concurrent.futures import ThreadPoolExecutor
from uuid import uuid4

import pytest
from events import Events
from harness import BIN, STEADY, eventually


@pytest.fixture(scope="module")
def cluster(new_shared_cluster):
    """The first node has all replicas, so the second one forwards every request."""
    made = new_shared_cluster(flags=STEADY).start(1)
    assert made[1].ask("PUT", "/v1/placement", {"paused": True}).status == 200
    assert made[1].ask("POST", "/v1/ranges/split", {"keys": ["m"]}).status == 200
    assert made[1].ask("POST", "/v1/groups", {"id": 7, "members": [1]}).status < 300
    made.add(2, join=made[1]).start().wait_ready()
    return made


class Place:
    """Two new keys."""

    def __init__(self, node, name):
        self.node = node
        self.path = "/v1/groups/7/txn?forward=1" if name == "group" else "/v1/txn"
        self.a = f"a{uuid4()}"
        self.b = f"z{uuid4()}" if name == "two-ranges" else f"b{uuid4()}"

    def send(self, *then, key=None, **body):
        headers = {"Idempotency-Key": key or str(uuid4())}
        return self.node.ask("POST", self.path, {"then": then, **body}, headers)

    def results(self, *then, **body):
        response = self.send(*then, **body)
        assert response.status == 200, response
        return [fields for result in response.json()["results"] for fields in result.values()]

    def values(self, *then, **body):
        return [result.get("value") for result in self.results(*then, **body)]


@pytest.fixture(params=["group", "one-range", "two-ranges"])
def place(request, cluster):
    return Place(cluster[2], request.param)


def add(key, by, **more):
    return {"add": {"key": key, "by": by, **more}}


def put(key, value):
    return {"put": {"key": key, "value": value}}


def get(key):
    return {"get": {"key": key}}


@pytest.mark.smoke
def test_Add_SeesEarlierOperations(place):
    a, b = place.a, place.b
    assert place.values(add(a, "2"), add(a, -5), get(a), put(b, "x")) == ["2", "-3", "-3", None]
    results = place.results(put(a, "040"), add(a, 2), {"delete": {"key": b}}, add(b, 0))
    assert [result.get("value") for result in results] == [None, "42", None, "0"]
    assert place.results(get(a), get(b)) == [{"found": True, **added} for added in results[1::2]]


@pytest.mark.smoke
def test_Adds_AtTheSameTime_AllCount(place):
    with ThreadPoolExecutor(4) as pool:
        sums = pool.map(lambda _: place.values(add(place.a, 1), add(place.b, -1)), range(20))
    assert sorted((int(a), int(b)) for a, b in sums) == [(n, -n) for n in range(1, 21)]


@pytest.mark.parametrize("value, code", [("", "not_a_number"), (str(2**63 - 1), "overflow")])
def test_Add_ThatFails_ChangesNothing_AlsoWhenRetriedLater(place, value, code):
    a, b = place.a, place.b
    for stored in value, "1":
        place.results(put(b, stored))
        refused = place.send(add(a, 1), add(b, 1), put(b, "x"), key=a)
        assert (refused.status, refused.json()["code"]) == (422, code)
        assert "operation 2" in refused.json()["detail"]
        assert place.values(get(a), get(b)) == [None, stored]


def test_Add_InTheOtherBranch_CannotFail(place):
    place.results(put(place.b, "text"))
    body = {"compare": [{"key": place.a, "exists": True}], "else": [add(place.a, 1)]}
    assert place.values(add(place.b, 1), **body) == ["1"]


def test_Ttl_AppliesOnlyToANewKey(place):
    a, b = place.a, place.b
    first = place.results(add(a, 1), add(b, 1, ttl=600), get(b))[-1]
    place.results(add(a, 1, ttl=1), add(b, 1, ttl=1), add(b + "2", 1, ttl=1), add(b + "2", 1))
    eventually(lambda: place.values(get(b + "2")) == [None], "the new key expires")
    stored = [(item["value"], item.get("expires_at")) for item in place.results(get(a), get(b))]
    assert stored == [("2", None), ("2", first["expires_at"])]


def test_Add_IsWatchedAsAPut_AndAppliedOnceAcrossARestart(cluster):
    place = Place(cluster[2], "two-ranges")
    operations = add(place.a, 1), add(place.b, 7)
    with Events(cluster[2], f"?key={place.b}", group=None) as events:
        first = place.results(*operations, key="once")
        (event,) = events.take()
    assert event.kind == "put" and first[1].items() <= event.data.items()
    cluster[1].kill()
    cluster[1].start().wait_ready()
    assert place.results(*operations, key="once") == first
    assert place.values(get(place.a), get(place.b)) == ["1", "7"]


def test_Batch_FailsOnlyInTheRangeOfTheFailedAdd(cluster):
    Place(cluster[1], "two-ranges").results(get("a"), get("z"))  # Both ranges have a leader.
    body = {"ops": [add("a-batch", 3), put("z-batch", "text"), add("z-batch", 1)]}
    added, *failed = cluster[1].request("POST", "/v1/batch", body).json()["results"]
    assert (added["status"], added["value"]) == (200, "3")
    assert [(each["status"], each["code"]) for each in failed] == [(422, "not_a_number")] * 2
    assert "operation 3" in failed[1]["detail"]
    assert cluster[1].ask("GET", "/v1/kv/z-batch").status == 404


def test_Add_ThatIsMalformed_Gets400(cluster):
    wrong = [add("k", by) for by in ("", "1.5", 1.5, str(2**63), 2**63, None, True)]
    for operation in *wrong, {"add": {"key": "k"}}, add("k", 1, value="1"), add("k", 1, ttl=0):
        assert cluster[1].request("POST", "/v1/txn", {"then": [operation]}).status == 400


@pytest.mark.smoke
def test_Multiraftctl_PrintsTheSum_OrExitsWith2(cluster):
    def run(*arguments):
        command = [BIN / "multiraftctl", "--endpoints", cluster[2].url, "add", "cli", *arguments]
        done = subprocess.run(command, stdout=subprocess.PIPE, text=True)
        return done.returncode, done.stdout

    assert run("5", "--ttl", "10m") == (0, "5\n")
    assert run("-17") == (0, "-12\n")
    assert "Multiraft-Expires-In" in cluster[1].ask("GET", "/v1/kv/cli").headers
    assert run("many") == run(str(-(2**63))) == (2, "")
