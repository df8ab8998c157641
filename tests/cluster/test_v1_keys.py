"""/v1/groups/{group}/kv and /txn and their sharded twins: the same in every setting."""

import base64
import time

import http_client
import pytest
from harness import STEADY, eventually
from settings import LARGEST_KEY, LARGEST_VALUE, STORAGES, is_largest_value

KEYS = "/v1/groups/1/kv"
TXN = "/v1/groups/1/txn"


@pytest.fixture
def node(setting):
    return setting.node


def path_of(key):
    return f"{KEYS}/{http_client.quote(key)}"


def put(node, key, value, **headers):
    headers = {name.replace("_", "-"): text for name, text in headers.items()}
    return node.request("PUT", path_of(key), value.encode(), headers)


def get_json(node, target):
    answer = node.ask("GET", target, headers={"Accept": "application/json"})
    assert answer.status == 200, answer
    return answer.json()


def code_of(answer):
    return answer.json()["code"]


@pytest.mark.smoke("without-the-range")
def test_Key_IsReadAsBytesOrJson_WithItsETag(node):
    written = put(node, "a/b", "v")
    assert written.status == 204
    answer = node.request("GET", path_of("a/b"))
    assert (answer.status, answer.body) == (200, b"v")
    assert answer.headers["Content-Type"] == "application/octet-stream"
    assert answer.headers["X-Content-Type-Options"] == "nosniff"
    assert answer.headers["Cache-Control"] == "no-cache, no-transform"
    assert answer.headers["Content-Security-Policy"] == "sandbox"
    assert answer.headers["ETag"] == written.headers["ETag"]
    etag = written.headers["ETag"].strip('"')
    assert get_json(node, path_of("a/b")) == {"key": "a/b", "value": "v", "etag": etag}
    same = node.request("GET", path_of("a/b"), headers={"If-None-Match": written.headers["ETag"]})
    assert (same.status, same.body) == (304, b"")
    head = node.request("HEAD", path_of("a/b"))
    assert (head.status, head.headers["Content-Length"]) == (200, "1")
    assert node.request("GET", path_of("none")).status == 404


@pytest.mark.smoke("without-the-range")
def test_Conditions_GuardWritesAndRemovals(node):
    first = put(node, "k", "1", If_None_Match="*")
    assert first.status == 204
    refused = put(node, "k", "2", If_None_Match="*")
    assert (refused.status, refused.headers["ETag"]) == (412, first.headers["ETag"])
    assert refused.json()["outcome"] == "not_applied"
    second = put(node, "k", "2", If_Match=first.headers["ETag"])
    assert second.status == 204
    assert put(node, "k", "3", If_Match=first.headers["ETag"]).status == 412
    assert put(node, "none", "3", If_Match="*").status == 412
    old = {"If-Match": first.headers["ETag"]}
    assert node.request("DELETE", path_of("k"), headers=old).status == 412
    removed = node.request("DELETE", path_of("k"), headers={"If-Match": second.headers["ETag"]})
    assert (removed.status, removed.headers["Multiraft-Deleted"]) == (204, "1")
    again = node.request("DELETE", path_of("k"))
    assert (again.status, again.headers["Multiraft-Deleted"]) == (204, "0")


@pytest.mark.smoke("without-the-range")
def test_TimeToLive_EndsTheKey(node):
    began = time.monotonic()
    assert node.request("PUT", f"{path_of('short')}?ttl=1", b"v").status == 204
    assert node.request("PUT", f"{path_of('kept')}?ttl=1", b"v").status == 204
    assert put(node, "kept", "v").status == 204  # Without a ttl it stays.
    answer = node.request("GET", path_of("short"))
    if answer.status == 200:
        assert answer.headers["Multiraft-Expires-In"] in ("0", "1")
    eventually(lambda: node.request("GET", path_of("short")).status == 404, "the key is gone")
    assert time.monotonic() - began >= 1
    assert node.request("GET", path_of("kept")).status == 200


@pytest.mark.smoke("without-the-range")
def test_Range_IsPaged_AndATokenWorksOnEveryMember(setting, node):
    keys = [f"r{i:03}" for i in range(25)]
    for key in keys:
        assert put(node, key, key).status == 204
    for order in ("asc", "desc"):
        seen, token, turn = [], "", 0
        while True:
            member = setting.nodes[turn % len(setting.nodes)]
            turn += 1
            page = get_json(member, f"{KEYS}?prefix=r&limit=7&order={order}{token}")
            seen += [item["key"] for item in page["items"]]
            assert all(item["value"] == item["key"] for item in page["items"])
            if "next_page_token" not in page:
                break
            token = f"&page_token={page['next_page_token']}"
        assert seen == sorted(keys, reverse=order == "desc")
    assert get_json(node, f"{KEYS}?start=r010&end=r020&count_only=true") == {"count": 10}
    page = get_json(node, f"{KEYS}?start=r024&keys_only=true")
    assert [item.keys() for item in page["items"]] == [{"key", "etag"}]
    for query in ("limit=10001", "order=up", "lmit=5", "page_token=x"):
        assert node.request("GET", f"{KEYS}?{query}").status == 400


@pytest.mark.long("leader", "without-the-range")
def test_Page_EndsAt4MiB_ButHoldsOneItem(node):
    for key in ("a", "b", "c"):
        assert node.request("PUT", path_of(key), b"x" * (5 << 20)).status == 204
    page = get_json(node, KEYS)
    assert [item["key"] for item in page["items"]] == ["a"]
    page = get_json(node, f"{KEYS}?page_token={page['next_page_token']}")
    assert [item["key"] for item in page["items"]] == ["b"]


@pytest.mark.smoke("without-the-range")
def test_Range_IsRemovedAtOnce(node):
    for key in ("a1", "a2", "b"):
        put(node, key, "v")
    assert node.request("DELETE", KEYS).status == 400
    assert node.request("DELETE", f"{KEYS}?prefix=a").status == 204
    assert [item["key"] for item in get_json(node, KEYS)["items"]] == ["b"]


@pytest.mark.smoke("without-the-range")
def test_Transaction_TakesOneBranch(node):
    put(node, "a", "1")
    body = {
        "compare": [{"key": "a", "value": "1"}, {"key": "b", "exists": False}],
        "then": [{"put": {"key": "b", "value": "2"}}, {"delete": {"key": "a"}}],
        "else": [{"get": {"key": "b"}}, {"get": {"key": "a"}}],
    }
    first = node.request("POST", TXN, body).json()
    index = first["index"]
    assert first == {
        "succeeded": True,
        "index": index,
        "results": [{"put": {"etag": index}}, {"delete": {"deleted": True}}],
    }
    second = node.request("POST", TXN, body).json()
    assert second["succeeded"] is False
    assert second["results"] == [
        {"get": {"found": True, "value": "2", "etag": index}},
        {"get": {"found": False}},
    ]
    assert node.request("POST", TXN, {"then": [{"put": {"key": "a"}}]}).status == 400


def test_Transaction_HasLimits(node):
    def status(**body):
        return node.request("POST", TXN, body, timeout=40).status

    def puts(*sizes):
        return [{"put": {"key": f"k{i}", "value": "x" * size}} for i, size in enumerate(sizes)]

    absent = [{"key": "none", "exists": False}]
    assert status(compare=absent * 1024, then=puts(1)) == 413
    assert status(then=puts(3 << 20, 3 << 20, 2 << 20)) == 413
    assert get_json(node, f"{KEYS}?count_only=true") == {"count": 0}
    assert status(compare=absent * 1023, then=puts(1)) == 200
    assert status(then=puts(5 << 20, 1)) == 200


@pytest.mark.long("leader", "without-the-range")
def test_LargestKeyAndValue_AreWrittenAndRead(node):
    path = path_of(LARGEST_KEY)
    once = {"Idempotency-Key": f"{time.monotonic_ns()}".ljust(128, "x"), "If-None-Match": "*"}
    assert node.request("PUT", path, LARGEST_VALUE + b"x", timeout=40).status == 413
    assert node.request("PUT", path + "x", b"v").status in (413, 414)
    assert node.request("PUT", f"{path}?ttl=3600", LARGEST_VALUE, once, timeout=40).status == 204
    assert is_largest_value(node.request("GET", path, timeout=40).body)
    (item,) = get_json(node, f"{KEYS}?prefix={http_client.quote(LARGEST_KEY)}")["items"]
    assert base64.b64decode(item["key_base64"]) == LARGEST_KEY
    assert is_largest_value(base64.b64decode(item["value_base64"]))
    assert node.request("DELETE", path).headers["Multiraft-Deleted"] == "1"


@pytest.mark.long("leader", "without-the-range")
def test_LargestTransaction_IsApplied(node):
    """1,024 operations, the largest value, and nearly 4 MiB besides."""
    largest = {"key": "k", "value_base64": base64.b64encode(LARGEST_VALUE).decode()}
    puts = [{"put": {"key": f"k{i:04}", "value": "x" * 4050}} for i in range(1022)]
    body = {"then": [{"put": largest}, *puts, {"get": {"key": "k"}}]}
    answer = node.request("POST", TXN, body, timeout=40)
    assert answer.status == 200, answer
    read = answer.json()["results"][-1]["get"]
    assert is_largest_value(base64.b64decode(read["value_base64"]))
    assert get_json(node, f"{KEYS}?count_only=true") == {"count": 1023}


def test_TimeToLiveAndIdempotencyKey_HaveLimits(node):
    for ttl, status in ((0, 400), (31_536_001, 400), (31_536_000, 204)):
        assert node.request("PUT", f"{path_of('k')}?ttl={ttl}", b"v").status == status
    longest = f"limit-{time.monotonic_ns()}".ljust(128, "x")
    for token, status in (("", 400), ("a b", 400), (longest + "x", 400), (longest, 204)):
        assert put(node, "k", "v", Idempotency_Key=token).status == status


@pytest.mark.smoke("without-the-range")
def test_IdempotencyKey_BringsTheFirstAnswer_OnEveryMember(setting, node):
    token = f"once-{node.id}-{time.monotonic_ns()}"
    first = put(node, "k", "1", Idempotency_Key=token)
    assert put(node, "k", "2").status == 204
    for member in setting.nodes:
        again = put(member, "k", "1", Idempotency_Key=token)
        assert (again.status, again.headers["Idempotency-Replayed"]) == (204, "true")
        assert again.headers["ETag"] == first.headers["ETag"]
        other = put(member, "k", "3", Idempotency_Key=token)
        assert (other.status, code_of(other)) == (422, "idempotency_key_reused")
    assert node.request("GET", path_of("k")).body == b"2"


def test_Bytes_ThatAreNoText_TravelAsBase64(node):
    key, value = bytes([0, 255]), bytes(range(256))
    encoded = {"key_base64": base64.b64encode(key).decode()}
    operation = {"put": {**encoded, "value_base64": base64.urlsafe_b64encode(value).decode()}}
    assert node.request("POST", TXN, {"then": [operation]}).status == 200
    item = get_json(node, f"{KEYS}?start_base64={http_client.quote(encoded['key_base64'])}")["items"][0]
    assert base64.b64decode(item["value_base64"]) == value
    assert node.request("GET", f"{KEYS}/%00%FF").body == value


@pytest.mark.smoke("without-the-range")
def test_LocalReads_KeepTheirBounds(setting, node):
    written = put(setting.other, "k", "new")
    index = written.headers["ETag"].strip('"')
    answer = node.request("GET", f"{path_of('k')}?consistency=local&min_index={index}")
    assert answer.body == b"new"
    answer = node.request("GET", f"{path_of('k')}?consistency=local&max_staleness=0s")
    assert answer.body == b"new"
    assert node.request("GET", f"{path_of('k')}?consistency=lease").body == b"new"


@pytest.mark.long("aged")
def test_LocalRead_OfAMemberThatIsCutOff_IsStaleOrRefused(stored_cluster):
    cluster = stored_cluster(3, STEADY)
    node = cluster.followers()[0]
    index = put(node, "k", "v").headers["ETag"].strip('"')
    read = node.request("GET", f"{path_of('k')}?consistency=local&min_index={index}")
    assert read.body == b"v"
    eventually(lambda: node.request("GET", path_of("k")).status == 200, "its leader confirms it")
    for other in cluster:
        if other is not node:
            other.kill()
    assert node.request("GET", f"{path_of('k')}?consistency=local").body == b"v"
    # It heard from its leader a moment ago, so it asks nobody. Asking fails, as shown below.
    answer = node.request("GET", f"{path_of('k')}?consistency=local&max_staleness=1h")
    assert answer.body == b"v", answer

    def too_stale():
        answer = node.request("GET", f"{path_of('k')}?consistency=local&max_staleness=1ms")
        return answer.status == 503 and code_of(answer) == "too_stale"

    eventually(too_stale, "nobody confirms the state")
    answer = node.request("GET", f"{path_of('k')}?consistency=local&min_index=1000000")
    assert (answer.status, code_of(answer)) == (503, "too_stale")


@pytest.mark.long("aged")
def test_EveryKind_SurvivesTheLeader_AndARestartOfAll(stored_cluster):
    cluster = stored_cluster(3, ["-leases"])
    node = cluster[1]
    first = node.ask("PUT", path_of("k"), b"1", {"Idempotency-Key": "a"})
    assert node.ask("PUT", f"{path_of('short')}?ttl=2", b"v").status == 204
    for i in range(5):
        node.write(1, f"r{i}", "v")
    page = get_json(node, f"{KEYS}?prefix=r&limit=3")
    puts = [{"put": {"key": key, "value": "v"}} for key in ("t1", "t2", "t3a", "t3b", "t4")]
    assert node.ask("POST", TXN, {"then": puts}).status == 200
    assert node.ask("DELETE", path_of("t2")).status == 204
    assert node.ask("DELETE", f"{KEYS}?prefix=t3").status == 204

    def check():
        """Reads, conditions, tokens and remembered answers are what they were."""
        for member in cluster:
            if not member.is_alive():
                continue
            again = member.ask("PUT", path_of("k"), b"1", {"Idempotency-Key": "a"})
            assert again.headers["Idempotency-Replayed"] == "true", again
            assert member.ask("PUT", path_of("k"), b"2", {"If-None-Match": "*"}).status == 412
            assert member.ask("GET", path_of("k")).headers["ETag"] == first.headers["ETag"]
            rest = get_json(member, f"{KEYS}?prefix=r&page_token={page['next_page_token']}")
            assert [item["key"] for item in rest["items"]] == ["r3", "r4"]
            left = get_json(member, f"{KEYS}?prefix=t&consistency=lease")
            assert [item["key"] for item in left["items"]] == ["t1", "t4"]
            etag = first.headers["ETag"]
            assert member.ask("HEAD", path_of("k")).headers["ETag"] == etag
            unchanged = member.ask("GET", path_of("k"), headers={"If-None-Match": etag})
            assert unchanged.status == 304
            swap = {"compare": [{"key": "t2", "exists": False}], "then": puts[:1]}
            assert member.ask("POST", TXN, swap).json()["succeeded"]

    leader = cluster.leader()
    leader.kill()
    cluster.leader()
    check()
    leader.start().wait_ready()
    cluster.kill_all()
    for member in cluster:
        member.start()
    cluster.wait_ready()
    cluster.leader()
    check()
    eventually(lambda: node.request("GET", path_of("short")).status == 404, "the key is gone")


@pytest.mark.smoke("rocksdb")
@pytest.mark.parametrize("storage", STORAGES)
def test_EveryWrite_IsServedAndRemembered_AfterFailures(stored_cluster):
    cluster = stored_cluster(3)
    answered = []

    def essence(answer):
        fields = [answer.headers.get(name) for name in ("ETag", "Multiraft-Deleted")]
        return answer.status, fields, answer.body if answer.status == 200 else None

    def write(status, method, path, body=None, headers=()):
        headers = {**dict(headers), "Idempotency-Key": str(len(answered))}
        answer = cluster.followers()[0].ask(method, path, body, headers)
        assert answer.status == status, answer
        answered.append(((method, path, body, headers), essence(answer)))
        return answer

    def write_and_repeat_all():
        first = write(204, "PUT", path_of("a"), b"1", {"If-None-Match": "*"}).headers["ETag"]
        second = write(204, "PUT", path_of("a"), b"2", {"If-Match": first}).headers["ETag"]
        write(412, "DELETE", path_of("a"), None, {"If-Match": first})
        write(204, "DELETE", path_of("a"), None, {"If-Match": second})
        write(204, "PUT", f"{path_of('r1')}?ttl=3600", b"v")
        write(204, "DELETE", f"{KEYS}?start=r&end=s")
        operations = [{"put": {"key": "r2", "value": "v", "ttl": 3600}}, {"get": {"key": "r2"}}]
        index = write(200, "POST", TXN, {"then": operations}).json()["index"]
        for member in cluster:
            if not member.is_alive():
                continue
            for request, expected in answered:
                again = member.ask(*request)
                assert essence(again) == expected, request
                assert again.headers["Idempotency-Replayed"] == "true", request
            (item,) = member.ask("GET", KEYS).json()["items"]
            assert (item["key"], item["etag"], "expires_at" in item) == ("r2", index, True)

    write_and_repeat_all()
    cluster.leader().kill()
    write_and_repeat_all()
    for member in cluster:
        if member.is_alive():  # These two restart from their states, the third from its log.
            assert member.ask("POST", "/v1/groups/1/snapshot").status == 200
    cluster.kill_all()
    for member in cluster:
        member.start()
    cluster.wait_ready()
    write_and_repeat_all()
