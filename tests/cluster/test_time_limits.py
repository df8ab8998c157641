"""Multiraft-Timeout and Multiraft-Leader-Wait, and attempts of one write that overlap."""

import concurrent.futures
import signal
import time
from collections.abc import Callable, Iterator

import pytest
from clock import SLOWDOWN
from events import Events
from harness import Cluster, Node, eventually
from http_client import Answer
from test_ranges import nodes_of, ranges_of
from test_router import split, wait_border

HURRIED = {"Multiraft-Leader-Wait": "250"}
LIMITED = {"Multiraft-Timeout": "1000"}
# Without the headers, a node waits for five seconds.
EARLY_S = 3 * SLOWDOWN
MEMBERS = [[1, 4, 5], [1, 2, 3]]
ACROSS = {"then": [{"put": {"key": key, "value": "txn"}} for key in ("a", "z")]}

pytestmark = pytest.mark.serial


@pytest.fixture(scope="module")
def five(new_shared_cluster: Callable[..., Cluster]) -> Cluster:
    """The keys from "m" on, and group 7, are on nodes 1 to 3, and the others on 1, 4 and 5."""
    cluster = new_shared_cluster(flags=["-placement=off"]).start(5)
    first = cluster[1]
    split(first, "m")
    wait_border(cluster, "m")
    for range_, members in zip(ranges_of(first), MEMBERS, strict=True):
        path = f"/v1/groups/{range_['id']}/members?wait=60s"
        answer = first.ask("PUT", path, members, timeout=70)
        assert answer.status == 200, answer
    assert first.ask("POST", "/v1/groups", {"id": 7, "members": MEMBERS[1]}).status == 201
    for node in cluster:
        eventually(
            lambda node=node: [sorted(nodes_of(each)) for each in ranges_of(node)] == MEMBERS,
            f"node {node.id} knows the members",
        )
    return cluster


@pytest.fixture(scope="module")
def outage(five: Cluster) -> Iterator[Cluster]:
    """Nodes 2 and 3 are frozen, and node 1 has noticed."""
    five[2].signal(signal.SIGSTOP)
    five[3].signal(signal.SIGSTOP)
    for group in (7, ranges_of(five[1])[1]["id"]):
        eventually(
            lambda group=group: not five[1].ask("GET", f"/v1/groups/{group}").json().get("leader"),
            f"group {group} has no leader",
        )
    yield five
    five[2].signal(signal.SIGCONT)
    five[3].signal(signal.SIGCONT)


def early(node: Node, method: str, path: str, body: object, headers: dict[str, str]) -> Answer:
    began = time.monotonic()
    answer = node.request(method, path, body, headers)
    assert time.monotonic() - began < EARLY_S, (method, path, answer)
    return answer


def assert_refused(answer: Answer, method: str, header: str, name: object) -> None:
    assert (answer.status, answer.json()["code"]) == (503, "unavailable"), answer
    assert answer.json().get("outcome") == (None if method == "GET" else "not_applied"), answer
    assert answer.headers[header].split(";")[0] == str(name), answer
    assert "Retry-After" not in answer.headers


@pytest.mark.parametrize("keys", [["n"], ["b", "n"]], ids=["one range", "two ranges"])
def test_OverlappingAttempts_OnSeveralNodes_AreAppliedOnce(five: Cluster, keys: list[str]) -> None:
    keys = [f"{key}/{len(keys)}" for key in keys]
    body = {"then": [{"add": {"key": key, "by": "1"}} for key in keys]}
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        for count in range(1, 11):
            headers = {
                "Idempotency-Key": f"{len(keys)}-{count}",
                "Idempotency-Time": five[1].request("GET", "/livez").headers["Multiraft-Time"],
                **HURRIED,
            }
            attempts = [
                pool.submit(five[node].ask, "POST", "/v1/txn", body, headers)
                for node in (1, 1, 2, 4)
            ]
            answers = [attempt.result() for attempt in attempts]
            assert {answer.status for answer in answers} == {200}, answers
            assert len({answer.body for answer in answers}) == 1, answers
            for key in keys:
                assert five[1].ask("GET", f"/v1/kv/{key}").text() == str(count)


def test_Watch_OutlivesItsTimeout(five: Cluster) -> None:
    with Events(five[4], "?prefix=", group=None, headers=LIMITED) as events:
        assert events.status == 200
        next(event for event in events if event.kind == "progress")
        late = five[2].request(
            "GET",
            "/v1/kv/n?consistency=local&min_index=99999999",
            headers={"Multiraft-Timeout": "1200"},
        )
        assert late.status == 503, late
        assert five[4].ask("PUT", "/v1/kv/n", b"v").status == 204
        assert events.take()[0].data["key"] == "n"


@pytest.mark.parametrize("node_id", [1, 4], ids=["member", "without a replica"])
@pytest.mark.parametrize("headers", [HURRIED, LIMITED], ids=["wait", "timeout"])
def test_RangeWithoutALeader_RefusesEarly(
    outage: Cluster, node_id: int, headers: dict[str, str]
) -> None:
    requests: list[tuple[str, str, object]] = [
        ("GET", "/v1/kv/z", None),
        ("PUT", "/v1/kv/z", b"v"),
        ("GET", "/v1/kv?prefix=z", None),
        ("GET", "/v1/kv?count_only=true", None),
        ("DELETE", "/v1/kv?prefix=z", None),
        ("POST", "/v1/txn", ACROSS),
        ("POST", "/v1/txn", {"then": ACROSS["then"][::-1]}),
        ("GET", "/v1/watch?key=z", None),
    ]
    if headers is HURRIED:
        requests.append(("GET", "/v1/watch", None))
    dead = ranges_of(outage[1])[1]["id"]
    for method, path, body in requests:
        answer = early(outage[node_id], method, path, body, headers)
        assert_refused(answer, method, "Multiraft-Range", dead)
        # No transaction has left a lock on the healthy key.
        assert early(outage[node_id], "GET", "/v1/kv/a", None, headers).status == 404
        assert early(outage[node_id], "DELETE", "/v1/kv/a", None, headers).status == 204


@pytest.mark.parametrize("node_id", [1, 4], ids=["member", "without a replica"])
def test_GroupWithoutALeader_RefusesEarly(outage: Cluster, node_id: int) -> None:
    for method, path, body in [
        ("GET", "kv/z", None),
        ("PUT", "kv/z", b"v"),
        ("GET", "kv", None),
        ("POST", "txn", ACROSS),
        ("GET", "watch", None),
    ]:
        answer = early(outage[node_id], method, f"/v1/groups/7/{path}?forward=1", body, HURRIED)
        assert_refused(answer, method, "Multiraft-Group", 7)


def test_WindowFullOfPatientWrites_DelaysNoRefusal(outage: Cluster) -> None:
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        patient = [
            pool.submit(outage[1].request, "PUT", "/v1/groups/7/kv/z", bytes(3 << 20))
            for _ in range(8)
        ]
        # The first of them to end has waited in vain for room in the window.
        while not any(write.done() for write in patient):
            answer = early(outage[1], "PUT", "/v1/groups/7/kv/z", b"v", HURRIED)
            assert_refused(answer, "PUT", "Multiraft-Group", 7)
        assert 429 in {write.result().status for write in patient}


def test_RefusedWrites_AreNotAppliedWhenTheLeaderReturns(outage: Cluster) -> None:
    for node in (outage[1], outage[4]):
        answer = early(node, "PUT", "/v1/kv/z", b"v", LIMITED)
        assert answer.json()["outcome"] == "not_applied", answer
    outage[3].signal(signal.SIGCONT)
    assert outage[1].ask("PUT", "/v1/kv/y", b"v").status == 204
    assert outage[1].ask("GET", "/v1/kv/z").status == 404
