"""The sharded keyspace: every node serves every key, wherever its range is."""

import base64
import http.client
import os

import http_client
import pytest
from harness import STEADY, eventually
from load import Load

FIRST_RANGE = 2**62


def ranges_of(node):
    answer = node.request("GET", "/v1/ranges")
    assert answer.status == 200, answer
    return answer.json()["ranges"]


def nodes_of(range_):
    return [member["id"] for member in range_["members"] if member["type"] == "voter"]


def wait_range(cluster, replicas=3):
    """Until the first range has its replicas and a leader, and all nodes know it."""

    def grown(node):
        found = ranges_of(node)
        return len(found) == 1 and len(nodes_of(found[0])) == replicas and found[0]["leader"]

    for node in cluster:
        eventually(lambda node=node: grown(node), f"node {node.id} knows the range")
    return ranges_of(cluster[1])[0]


def put(node, key, value, headers=None):
    return node.request("PUT", f"/v1/kv/{http_client.quote(key)}", value, headers)


@pytest.fixture(scope="module")
def five(new_shared_cluster):
    """Nodes 1 to 5, of which three have the range."""
    cluster = new_shared_cluster(flags=STEADY).start(5)
    wait_range(cluster)
    return cluster


@pytest.mark.smoke
def test_NewCluster_ServesKeysAtOnce(new_cluster):
    cluster = new_cluster()
    node = cluster.add(1).start().wait_ready()
    eventually(lambda: put(node, "k", b"v").status == 204, "the first key")
    assert node.request("GET", "/v1/kv/k").body == b"v"
    told = node.request("GET", "/v1/cluster").json()
    assert (told["groups"], told["ranges"]) == (1, 1)


@pytest.mark.smoke
def test_NodeWithoutTheRange_ServesIt(five):
    found = wait_range(five)
    assert int(found["id"]) >= FIRST_RANGE
    outside = [node for node in five if node.id not in nodes_of(found)]
    assert len(outside) == 2
    value = bytes(range(256)) * 100
    for node in outside:
        key = f"from/{node.id}"
        written = put(node, key, value, {"If-None-Match": "*"})
        assert written.status == 204, written
        assert written.headers["Multiraft-Range"] == f"{found['id']};{found['version']}"
        assert put(node, key, b"", {"If-None-Match": "*"}).status == 412
        for other in five:
            answer = other.request("GET", f"/v1/kv/{http_client.quote(key)}")
            assert (answer.status, answer.body) == (200, value)
            assert answer.headers["ETag"] == written.headers["ETag"]
    page = outside[0].request("GET", "/v1/kv?prefix=from/&keys_only=true").json()
    assert [item["key"] for item in page["items"]] == [f"from/{node.id}" for node in outside]
    count = outside[0].request("GET", "/v1/kv?prefix=from/&count_only=true").json()
    assert count == {"count": 2}
    body = {"ops": [{"put": {"key": "b/1", "value": "x"}}, {"get": {"key": "b/none"}}]}
    results = outside[0].request("POST", "/v1/batch", body).json()["results"]
    assert [result["status"] for result in results] == [204, 404]
    once = outside[0].request("POST", "/v1/batch", body, headers={"Idempotency-Key": "k"})
    assert once.status == 400 and "POST /v1/txn" in once.json()["detail"]
    body = {"compare": [{"key": "b/1", "value": "x"}], "then": [{"delete": {"key": "b/1"}}]}
    assert outside[1].request("POST", "/v1/txn", body).json()["succeeded"]
    assert outside[1].request("DELETE", "/v1/kv?prefix=from/").status == 204
    assert outside[0].request("GET", "/v1/kv?prefix=from/&count_only=true").json()["count"] == 0


def test_ClientThatAsksWhereKeysAre_IsToldTheLeader(five):
    keys = {"keys": ["a"], "keys_base64": [base64.b64encode(b"\xff").decode()]}
    (found,) = five[1].request("POST", "/v1/ranges/lookup", keys).json()["ranges"]
    leader = next(m for m in found["members"] if m["id"] == found["leader"])
    assert leader["api_address"].endswith(str(five[found["leader"]].api_port))
    outside = next(node for node in five if node.id not in nodes_of(found))
    redirect = outside.request("GET", "/v1/kv/a?redirect=1")
    assert redirect.status == 307 and redirect.headers["Location"].endswith("/v1/kv/a?redirect=1")


def test_RangesOfOneNode_AreListed(five):
    members = nodes_of(wait_range(five))
    for node in five:
        listed = five[1].request("GET", f"/v1/ranges?node={node.id}").json()["ranges"]
        assert len(listed) == (node.id in members)
    assert five[1].request("GET", "/v1/ranges?node=0").status == 400


def test_LeaderKilledAgainAndAgain_HistoryThroughAllNodes_IsLinearizable(new_cluster):
    cluster = new_cluster().start(5)
    wait_range(cluster)
    with Load(cluster, group=None) as load:
        for _ in range(3):
            load.wait_progress(200)
            leader = cluster[eventually(lambda: ranges_of(cluster[1])[0]["leader"], "a leader")]
            leader.kill()
            load.wait_progress(100)
            leader.start().wait_ready()
    for node in cluster:
        load.check(node, cluster.folder)


def test_NodeThatLeaves_IsReplaced(new_cluster):
    cluster = new_cluster().start(4)
    found = wait_range(cluster)
    assert cluster[1].ask("PUT", "/v1/kv/k", b"v").status == 204
    gone = nodes_of(found)[-1]
    through = next(node for node in cluster if node.id != gone)
    through.remove_member(1, gone)
    assert cluster[gone].wait_exit() == 0
    rest = [node for node in cluster if node.id != gone]
    eventually(
        lambda: nodes_of(ranges_of(through)[0]) == [node.id for node in rest], "a new replica"
    )
    for node in rest:
        assert node.ask("GET", "/v1/kv/k").body == b"v"


def test_ExplicitGroups_AndRanges_DoNotMix(five):
    number = wait_range(five)["id"]
    for target in [f"/{number}/k", f"/v1/groups/{number}/kv/k"]:
        answer = five[1].request("GET", target)
        assert answer.status == 404 and "/v1/kv" in answer.json()["detail"]
    new_group = {"GroupID": int(number), "IDs": [1, 2, 3]}
    assert five[1].request("PUT", "/mgmt/groups", new_group).status == 409
    assert five[1].put(1, "k", "of the group").status == 204
    assert five[1].request("DELETE", "/v1/kv/k").headers["Multiraft-Deleted"] == "0"


def borders_of(node):
    """The first keys of all ranges. They cover the keyspace without gaps."""
    found = ranges_of(node)
    for lower, upper in zip(found, found[1:]):
        assert lower["end"] == upper["start"], found
    assert (found[0]["start"], found[-1]["end"]) == ("", ""), found
    return [range_["start"] for range_ in found]


def split(node, *keys):
    answer = node.ask("POST", "/v1/ranges/split", {"keys": list(keys)})
    assert answer.status == 200, answer
    assert [range_["start"] for range_ in answer.json()["ranges"]] == sorted(keys)
    assert all(range_["leader"] for range_ in answer.json()["ranges"])


@pytest.mark.smoke
def test_Ranges_DivideUnderLoad_AndLoseNothing(new_cluster):
    cluster = new_cluster().start(4)
    wait_range(cluster)
    with Load(cluster, group=None) as load:
        for number, key in enumerate(["shared-2", "own-3", "own-1-5", "shared-4", "own-5"]):
            load.wait_progress(50)
            split(cluster[1 + number % 4], key)
            load.wait_progress(50)
    wanted = ["", "own-1-5", "own-3", "own-5", "shared-2", "shared-4"]
    for node in cluster:
        eventually(lambda node=node: borders_of(node) == wanted, "all nodes know the borders")
        load.check(node, cluster.folder)
    split(cluster[2], "own-3")  # Is a border already.
    assert borders_of(cluster[2]) == wanted


def test_NodesKilledWhileRangesDivide_LoseNothing(new_cluster):
    cluster = new_cluster().start(3)
    wait_range(cluster)
    with Load(cluster, group=None) as load:
        for number in range(1, 7):
            load.wait_progress(50)
            victim = cluster[1 + number % 3]
            other = cluster[1 + (number + 1) % 3]
            other.request("POST", "/v1/ranges/split", {"keys": [f"own-{number}"]}, timeout=30)
            victim.kill()
            load.wait_progress(50)
            victim.start().wait_ready()
    for node in cluster:
        eventually(lambda node=node: borders_of(node) == borders_of(cluster[1]), "the same borders")
        load.check(node, cluster.folder)


@pytest.mark.smoke
def test_ETagsAndWatches_GoOnAcrossADivision(new_cluster):
    node = new_cluster().add(1).start().wait_ready()
    eventually(lambda: put(node, "x", b"1").status == 204, "the first key")
    before = node.request("GET", "/v1/kv/x").headers["ETag"]
    connection = http.client.HTTPConnection("127.0.0.1", node.api_port, timeout=20)
    connection.request("GET", "/v1/watch?prefix=x")
    events = connection.getresponse()
    assert events.readline().startswith(b"id: ")
    split(node, "m")
    # What was watched is another range's now: the client is to ask again.
    assert b"event: lagging\n" in events.read()
    after = put(node, "x", b"2", {"If-Match": before})
    assert after.status == 204
    assert int(after.headers["ETag"].strip('"')) > int(before.strip('"'))
    assert put(node, "x", b"3", {"If-Match": before}).status == 412


def test_RangeThatGrows_DividesByItself(new_cluster):
    cluster = new_cluster(flags=["-range_max_mb=1"]).start(3)
    wait_range(cluster)
    value = os.urandom(10_000)
    for number in range(600):
        node, key = cluster[1 + number % 3], f"k{number:04}"
        eventually(lambda node=node, key=key: put(node, key, value).status == 204, "room for a key")
    eventually(lambda: len(borders_of(cluster[1])) >= 4, "some ranges", 60)
    keys, token = [], ""
    while token is not None:
        page = cluster[2].ask("GET", f"/v1/kv?keys_only=true&limit=1000{token}").json()
        keys += [item["key"] for item in page["items"]]
        token = page.get("next_page_token") and f"&page_token={page['next_page_token']}"
    assert keys == [f"k{number:04}" for number in range(600)]
    assert cluster[3].ask("GET", "/v1/kv?count_only=true").json() == {"count": 600}
