"""The original interface on a real cluster. Malformed requests are tested in src/rest."""

import http_client
import pytest
from harness import eventually

VALUE_BYTES_MAX = 8 << 20

PROBLEM_FIELDS = {"type", "title", "status", "detail", "code", "retryable", "request_id"}


def expect_problem(answer, status, outcome=None):
    assert answer.status == status, answer
    assert answer.headers["Content-Type"].startswith("application/problem+json")
    problem = answer.json()
    assert PROBLEM_FIELDS <= problem.keys(), problem
    assert problem["status"] == status
    assert problem["request_id"] == answer.headers["X-Request-Id"]
    assert isinstance(problem["retryable"], bool)
    if outcome:
        assert problem["outcome"] == outcome
    return problem


@pytest.fixture(params=["leader", "follower"])
def node(request, cluster):
    """Every answer is the same from a leader and from a follower."""
    return cluster.leader() if request.param == "leader" else cluster.followers()[0]


@pytest.mark.smoke
def test_Keys_WrittenReadAndDeleted_AnswerAsDocumented(node):
    for method in ("PUT", "POST"):
        answer = node.request(method, "/1", {"Key": "k", "Value": method})
        assert (answer.status, answer.body) == (204, b"")
        answer = node.get(1, "k")
        assert (answer.status, answer.text()) == (200, method + "\n")
        assert answer.headers["Content-Type"].startswith("text/plain")
    assert node.delete(1, "k").status == 204
    expect_problem(node.get(1, "k"), 404)
    assert node.delete(1, "k").status == 204


def test_Writes_AreSeenByReadsOfEveryNode_AtOnce(cluster):
    nodes = list(cluster)
    for i in range(30):
        assert nodes[i % 3].put(1, "counter", str(i)).status == 204
        assert nodes[(i + 1) % 3].get(1, "counter").text() == f"{i}\n"
        assert nodes[(i + 2) % 3].get(1, "counter").text() == f"{i}\n"


def test_Value_UpToTheLimit_IsTakenAndNotPastIt(cluster):
    node = cluster.followers()[0]
    largest = "v" * VALUE_BYTES_MAX
    assert node.put(1, "big", largest).status == 204
    assert cluster.leader().get(1, "big").body == largest.encode() + b"\n"
    expect_problem(node.put(1, "big", largest + "v"), 413, "not_applied")
    assert node.delete(1, "big").status == 204


@pytest.mark.parametrize("ids", [[77], [1, 77]], ids=str)
def test_GroupRequest_WithAnUnknownNode_Is400AndNothingIsMade(cluster, ids):
    body = {"GroupID": 9, "IDs": ids}
    expect_problem(cluster[1].request("PUT", "/mgmt/groups", body), 400)
    assert cluster[1].get(9, "k").status == 404


@pytest.mark.parametrize("path", ["/77/key", "/77/mgmt/nodes", "/18446744073709551615/key"])
def test_Group_NobodyKnows_Is404(node, path):
    expect_problem(node.request("GET", path), 404)


def test_Write_ToAGroupNobodyKnows_Is404AndNotApplied(node):
    expect_problem(node.put(77, "key", "value"), 404, "not_applied")


def test_Answers_CarryWhereTheyComeFrom(cluster):
    write = cluster[1].put(1, "k", "v")
    reads = [node.get(1, "k") for node in cluster]
    for answer in [write, *reads, cluster[1].get(1, "no such key")]:
        assert answer.headers["X-Request-Id"]
        assert answer.headers["Multiraft-Group"] == "1"
        assert int(answer.headers["Multiraft-Term"]) >= 1
        assert int(answer.headers["Multiraft-Index"]) >= 1
    for node, read in zip(cluster, reads, strict=True):
        assert read.headers["Multiraft-Served-By"] == str(node.id)
        assert int(read.headers["Multiraft-Index"]) >= int(write.headers["Multiraft-Index"])
    ids = {answer.headers["X-Request-Id"] for answer in [write, *reads]}
    assert len(ids) == 4


def test_Probes_AndListings_Answer(cluster):
    for node in cluster:
        assert node.request("GET", "/livez").status == 200
        assert node.request("GET", "/readyz").status == 200
        assert node.request("GET", "/readyz?verbose").body
        metrics = node.request("GET", "/metrics")
        assert metrics.status == 200 and b"# TYPE" in metrics.body
        groups = node.request("GET", "/v1/groups")
        assert groups.status == 200 and groups.json()
        group = node.request("GET", "/v1/groups/1").json()
        assert group["term"] >= 1 and int(group["applied"]) >= 1
        assert len(group["members"]) == 3
        nodes = node.request("GET", "/v1/nodes")
        assert nodes.status == 200 and nodes.json()


def test_Connections_HundredsIdle_DoNotStopOthers(cluster):
    idle = [
        http_client.http.client.HTTPConnection("127.0.0.1", cluster[1].api_port, timeout=10)
        for _ in range(300)
    ]
    try:
        for connection in idle:
            connection.connect()
        assert cluster[1].put(1, "k", "v").status == 204
        assert http_client.exchange(idle[299], "GET", "/1/k").text() == "v\n"
    finally:
        for connection in idle:
            connection.close()
    eventually(lambda: cluster[1].get(1, "k").status == 200, "serving afterwards")
