"""Appends, contested keys, and scans beside locks: in a group, in one range and across ranges."""

import re
import threading
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import quote
from uuid import uuid4

import pytest
from harness import STEADY, eventually
from test_counters import Place, get, put
from test_router import split
from test_version_hold import wait_newest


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


@pytest.fixture
def across(cluster):
    return Place(cluster[2], "two-ranges")


def append(prefix, value="v", **more):
    return {"append": {"prefix": prefix, "value": value, **more}}


def appended(place, value="v"):
    return place.results(put(place.a, value), append(f"{place.b}/", value))[1]["key"]


def keys_from(node, start, end):
    keys, token = [], ""
    while True:
        page = node.ask("GET", f"/v1/kv?start={quote(start)}&end={end}{token}").json()
        keys += [item["key"] for item in page["items"]]
        if "next_page_token" not in page:
            return keys
        token = f"&page_token={page['next_page_token']}"


def starts(node):
    return [each["start"] for each in node.ask("GET", "/v1/ranges?limit=1000").json()["ranges"]]


@pytest.mark.smoke
def test_Append_ReturnsRisingKeys_AndTheSameOnesToARetry(place):
    log, token = f"{place.b}/", str(uuid4())
    operations = append(log, "1"), put(place.a, "x"), append(log, "2", ttl=600)
    first, _, second = place.results(*operations, key=token)
    assert re.fullmatch(f"{log}00[0-9a-f]{{14}}0000", first["key"])
    assert second["key"] == first["key"][:-1] + "1"
    assert appended(place) > second["key"]
    assert place.results(*operations, key=token)[::2] == [first, second]
    found = place.results(get(first["key"]), get(second["key"]))
    assert [(each["value"], each["etag"], "expires_at" in each) for each in found] == [
        ("1", first["etag"], False), ("2", second["etag"], True)]


def test_Append_WithoutAnIdempotencyKey_AndInTheOtherBranch(place):
    body = {"compare": [{"key": place.a, "exists": True}], "then": [append(place.b, "then")],
            "else": [append(place.b, "else")]}
    response = place.node.ask("POST", place.path, body).json()
    assert not response["succeeded"]
    assert place.values(get(response["results"][0]["append"]["key"])) == ["else"]


def test_Append_OfLargeValues(across):
    value = "x" * 3_000_000
    results = across.results(put(across.a, value), get(across.a), append(across.b, value))
    assert across.values(get(results[2]["key"])) == [value]


@pytest.mark.parametrize("operations, words", [
    ([append("")], "not empty"),
    ([append("a/"), append("b/")], "only one"),
    ([{"append": {"prefix": "a/"}}], "value"),
    ([append("a/", contested=True)], "contested"),
    ([{"get": {"key": "a", "contested": True}}], "contested"),
    ([append("p" * 4077)], "4076"),
])
def test_Append_ThatIsMalformed_IsRefused(across, operations, words):
    response = across.send(*operations)
    assert response.status in (400, 413) and words in response.json()["detail"]
    assert across.node.ask("POST", "/v1/batch", {"ops": operations}).status == 400


def test_Append_BelowAnotherKey_IsRefused_UntilThatIsGone(place):
    place.results(put(f"{place.b}/001", "x"), put(f"{place.b}/cursor", "harmless"))
    refused = place.send(put(place.a, "x"), append(f"{place.b}/"))
    assert (refused.status, refused.json()["code"]) == (409, "log_blocked")
    assert place.values(get(place.a), {"delete": {"key": f"{place.b}/001"}}) == [None, None]
    assert appended(place)


@pytest.mark.parametrize("suffixes", [["00"], ["m", "01"], ["001"], ["001", "002", "00f"]], ids=str)
def test_NoSplit_StopsAnEmptyLog(cluster, across, suffixes):
    first = appended(across)
    across.results({"delete": {"key": first}})
    for suffix in suffixes:
        split(cluster[1], f"{across.b}/{suffix}")
    assert appended(across) > first


def test_Split_AmongTheFutureKeysOfALog_IsRefused(cluster, across):
    first = appended(across)
    for suffix in "0007", "001", "00" + "f" * 18:
        keys = [across.a, f"{across.b}/{suffix}"]
        refused = cluster[2].ask("POST", "/v1/ranges/split", {"keys": keys})
        assert refused.status == 400 and "future entries" in refused.json()["detail"]
    assert across.a not in starts(cluster[1])
    for key in f"{across.b}/00", first, first + "0", f"{across.b}/01", f"{across.b}/m":
        split(cluster[1], key)
    assert appended(across) > first
    across.results(put(f"{across.a}/{1:020}", "a number"))
    split(cluster[1], f"{across.a}/001")


def test_Rule_AmongTheFutureKeysOfALog_IsRefused(cluster, across):
    first = appended(across)
    for start, end in ("/", "/001"), ("/001", "0"):
        rule = {"start": across.b + start, "end": across.b + end}
        refused = cluster[2].ask("PUT", "/v1/placement/rules/log", rule)
        assert refused.status == 400 and "future entries" in refused.json()["detail"]
    assert cluster[2].ask("GET", "/v1/placement/rules/log").status == 404
    assert appended(across) > first


def test_Append_KeepsABoundaryBetweenOtherData(cluster, across):
    across.results(put(f"{across.b}/001", "x"))
    split(cluster[1], f"{across.b}/002")
    refused = across.send(append(f"{across.b}/"))
    assert (refused.status, refused.json()["code"]) == (409, "log_blocked")
    assert f"{across.b}/002" in starts(cluster[1])


def test_Reader_MissesNoEntry_BesideWritersAndSplits(cluster, across):
    log, seen = f"{across.b}/", []
    with ThreadPoolExecutor(6) as pool:
        writes = [pool.submit(appended, across, str(n)) for n in range(120)]
        splits = 0
        while True:
            is_last = all(write.done() for write in writes)
            seen += keys_from(cluster[1], seen[-1] + "\0" if seen else log, f"{across.b}0")
            if is_last:
                break
            if len(seen) > 30 * splits:
                splits += 1
                split(cluster[1], seen[-1] + "0")
    assert seen == sorted(write.result() for write in writes)


def test_LockedKey_IsNamed_AndNeedsNoLockOnceItIsMarked(across):
    def write(**mark):
        busy = {"put": {"key": across.b, "value": "x", **mark}}
        response = across.send(put(f"a{uuid4()}", "x"), busy)
        assert response.status == 200, response
        return response.headers.get("Multiraft-Contested")

    with ThreadPoolExecutor(8) as pool:
        eventually(lambda: "1" in list(pool.map(lambda _: write(), range(40))), "a conflict")
        assert set(pool.map(lambda _: write(contested=True), range(80))) == {None}


def test_Transaction_ThatMayRunAgain_FailsAtALockedKey_WithoutEffects(across):
    def write(rerun, **mark):
        own, headers = f"a{uuid4()}", {"Idempotency-Key": str(uuid4()), "Multiraft-Rerun": rerun}
        body = {"then": [put(own, "x"), {"put": {"key": across.b, "value": "x", **mark}}]}
        first, retry = (across.node.ask("POST", "/v1/txn", body, headers) for _ in range(2))
        assert first.status == 200 and retry.body == first.body, (first, retry)
        if not first.json()["succeeded"]:
            assert first.headers.get("Multiraft-Contested") == "1"
            assert across.values(get(own)) == [None]
        return first.json()["succeeded"]

    with ThreadPoolExecutor(8) as pool:
        eventually(lambda: not all(list(pool.map(write, ["true"] * 40))), "a failure")
        assert all(pool.map(write, ["false"] * 40))
        assert all(pool.map(lambda _: write("true", contested=True), range(40)))


def test_Scan_BesideLocks_NeedsOnePage(cluster, across):
    index, stop = f"{across.b}/", threading.Event()
    across.results(*(put(f"{index}{n:02}", "") for n in range(40)))

    def write(n):
        while not stop.is_set():
            across.results(put(f"{across.a}{n}", ""), put(f"{index}{n:02}", ""))

    with ThreadPoolExecutor(4) as pool:
        writers = [pool.submit(write, n) for n in (0, 10, 20, 30)]
        try:
            pages = [cluster[2].ask("GET", f"/v1/kv?prefix={index}{more}").json()
                     for more in ["", "&order=desc"] * 20]
        finally:
            stop.set()
    assert [writer.result() for writer in writers] == [None] * 4
    assert {len(page["items"]) for page in pages} == {40}
