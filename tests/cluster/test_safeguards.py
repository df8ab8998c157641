"""A condition, a header field or a parameter is obeyed or refused, on every route."""

import gzip
import re

import pytest
from harness import STEADY, eventually

SPACES = ["/v1/kv", "/v1/groups/1/kv"]
NOBODYS = '"999999"'


@pytest.fixture(scope="module")
def node(new_shared_cluster):
    return new_shared_cluster(flags=STEADY).start(1)[1]


def operations(node):
    """(method, example path, names of parameters) for every route."""
    for path, methods in node.request("GET", "/openapi.json").json()["paths"].items():
        for method, operation in methods.items():
            names = {each["name"] for each in operation["parameters"]}
            yield method.upper(), re.sub(r"\{\w+\}", "1", path), names


@pytest.mark.parametrize(
    ("field", "value", "status"),
    [
        ("If-Match", NOBODYS, 400),
        ("If-None-Match", "*", 400),
        ("If-Unmodified-Since", "Sat, 29 Oct 1994 19:43:31 GMT", 400),
        ("Content-Range", "bytes 0-1/10", 400),
        ("Content-Encoding", "gzip", 415),
    ],
)
def test_EveryRoute_RefusesAFieldThatItDoesNotDeclare(node, field, value, status):
    refused = 0
    for method, path, names in operations(node):
        if field in names or (method == "GET" and not field.endswith("Match")):
            continue
        answer = node.request(method, path, None, {field: value})
        assert answer.status == status and field in answer.json()["detail"], (method, path, answer)
        refused += 1
    assert refused > 30


def test_Read_OfSomethingWithoutAnETag_MeetsTheConditionsOfCaches(node):
    assert node.request("GET", "/v1/kv", None, {"If-None-Match": NOBODYS}).status == 200
    assert node.request("GET", "/v1/nodes", None, {"If-Match": "*"}).status == 200


def test_CompressedValue_IsNotStored(node):
    answer = node.request("PUT", "/v1/kv/zip", gzip.compress(b"v"), {"Content-Encoding": "gzip"})
    assert answer.json()["code"] == "unsupported_encoding"
    assert node.request("GET", "/v1/kv/zip").status == 404
    assert node.request("PUT", "/v1/kv/zip", b"v", {"Content-Encoding": "identity"}).status == 204


def test_ShortForm_ObeysConditions(node):
    lock, absent = {"Key": "lock", "Value": "first"}, {"If-None-Match": "*"}
    assert node.request("PUT", "/1", lock, absent).status == 204
    taken = node.request("POST", "/1", {**lock, "Value": "second"}, absent)
    assert taken.status == 412
    own = {"If-Match": taken.headers["ETag"]}
    assert node.request("DELETE", "/1/lock", None, {"If-Match": NOBODYS}).status == 412
    assert node.request("GET", "/1/lock", None, {"If-Match": NOBODYS}).status == 412
    assert node.request("GET", "/1/lock", None, absent).status == 304
    assert node.request("GET", "/1/lock", None, own).body == b"first\n"
    assert node.request("DELETE", "/1/lock", None, own).status == 204
    assert node.request("GET", "/1/lock", None, own).status == 412


def test_ShortForm_ObeysIdempotencyKeysAndKnownParameters(node):
    once = {"Idempotency-Key": "short"}
    assert node.request("PUT", "/1", {"Key": "k", "Value": "pending"}, once).status == 204
    assert node.put(1, "k", "paid").status == 204
    again = node.request("PUT", "/1", {"Key": "k", "Value": "pending"}, once)
    assert again.headers["Idempotency-Replayed"] == "true"
    misspelled = node.request("PUT", "/1?tll=600", {"Key": "k", "Value": "permanent"})
    assert misspelled.status == 400 and "tll" in misspelled.json()["detail"]
    assert node.request("GET", "/1/k?_=17").body == b"paid\n"
    assert node.request("GET", "/1/k?consistency=eventual").status == 400
    assert node.request("PUT", "/1?ttl=600", {"Key": "k", "Value": "v"}).status == 204
    assert "Multiraft-Expires-In" in node.request("GET", "/v1/groups/1/kv/k").headers


def test_OriginalRoutes_RefuseWhatTheyWouldIgnore(node):
    refusal = node.request("PUT", "/1", {"Key": "lease", "Value": "v", "lifetime": 60})
    assert refusal.status == 400 and "?ttl=" in refusal.json()["detail"], refusal
    assert node.read(1, "lease").status == 404
    group = {"GroupID": 77, "IDs": [1]}
    assert node.request("PUT", "/mgmt/groups", {**group, "etcd": {"port": 2379}}).status == 400
    assert node.request("PUT", "/mgmt/groups?dry_run=1", group).status == 400
    assert node.ask("GET", "/v1/groups/77").status == 404
    assert node.ask("PUT", "/mgmt/groups", {**group, "JoinAddr": ":8080"}).status == 200


def test_IdempotencyKey_IsRefusedWhereARepetitionWouldDoMore(node):
    once = {"Idempotency-Key": "admin"}
    first = node.request("GET", "/v1/ranges").json()["ranges"][0]["id"]
    for path, body in (
        ("/v1/batch", {"ops": []}),
        (f"/v1/ranges/{first}/merge", None),
        ("/v1/groups", {"members": [1]}),
    ):
        answer = node.request("POST", path, body, once)
        assert answer.status == 400 and "Idempotency-Key" in answer.json()["detail"], answer
    assert node.request("POST", "/v1/groups", {"id": 7, "members": [1]}, once).status == 201


@pytest.mark.parametrize("space", SPACES)
def test_IfMatch_OfAWrite_MayBeAListOrWeak(node, space):
    def write(method, tags, **more):
        return node.request(method, f"{space}/listed", b"v", {"If-Match": tags, **more})

    old, now = (node.request("PUT", f"{space}/listed", b"").headers["ETag"] for _ in range(2))
    for tags in (f"W/{now}", f"{old}, {NOBODYS}", '"other"'):
        answer = write("PUT", tags)
        assert (answer.status, answer.headers["ETag"]) == (412, now)
    assert write("PUT", f"{old}, {now}", **{"Idempotency-Key": "k"}).status == 400
    written = write("PUT", f"{NOBODYS}, {now}, {old}")
    assert written.status == 204
    assert write("DELETE", f"{old}, {written.headers['ETag']}").headers["Multiraft-Deleted"] == "1"


@pytest.mark.parametrize("space", SPACES)
def test_KeyOfDots_CanBeGivenInTheQuery(node, space):
    assert node.request("PUT", f"{space}/neighbour", b"kept").status == 204
    assert node.request("PUT", f"{space}?key_base64=Li4&ttl=600", b"dots").status == 204
    assert node.request("GET", f"{space}/?key_base64=Li4").body == b"dots"
    assert node.request("GET", f"{space}?prefix=.").json()["items"][0]["key"] == ".."
    for wrong in ("/a?key_base64=Li4", "?key_base64=", "?key_base64=*", "?key_base64=Li4&prefix="):
        assert node.request("DELETE", space + wrong).status == 400, wrong
    assert node.request("DELETE", f"{space}?key_base64=Li4").headers["Multiraft-Deleted"] == "1"
    assert node.request("GET", f"{space}/neighbour").body == b"kept"


def test_Accept_ChoosesByWeight(node):
    def read(accept):
        return node.request("GET", "/v1/kv/weighed", None, {"Accept": accept}).body

    assert node.request("PUT", "/v1/kv/weighed", b"raw").status == 204
    assert read("application/octet-stream, application/json;q=0.1") == b"raw"
    assert read("application/octet-stream;q=0.25, application/json;q=0.3").startswith(b"{")


def test_EmptyPageToken_MeansTheFirstPage_OfEveryList(node):
    lists = [path for _, path, names in operations(node) if "page_token" in names]
    assert len(lists) >= 6
    for path in lists:
        eventually(lambda: node.request("GET", path).status == 200, path)
        answer = node.request("GET", path + "?page_token=")
        assert answer.status == 200, (path, answer)
        assert answer.json().keys() == node.request("GET", path).json().keys()
