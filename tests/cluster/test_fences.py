"""Write fences over HTTP. test_rollback_fence.py has the command that uses them."""

from typing import Any

import pytest
from contents import Json, get_json
from harness import STEADY, Node, eventually
from history import merge, split
from mistakes import state, write_all
from test_backup_faults import one_node
from test_cli_feeds import NewCluster

KEYS = {"orders/1": "old", "orders/5": "old", "others": "old"}


def create_fence(node: Node, holder: str = "first") -> Json:
    response = node.ask("POST", "/v1/fences", {"prefix": "orders/", "holder": holder})
    assert response.status == 200, response
    return dict(response.json())


def change_fence(node: Node, fence: Json, **fields: str) -> Json:
    response = node.ask("POST", f"/v1/fences/{fence['id']}", {"holder": fence["holder"], **fields})
    assert response.status == 200, response
    return dict(response.json())


def code_of(node: Node, method: str, target: str, body: Any = None) -> str:
    """Retries what a change of the leader or of the ranges may cause."""
    def attempt() -> str:
        response = node.request(method, target, body)
        if response.status < 300:
            return "ok"
        code = str(response.json()["code"])
        return "" if response.status in (503, 504) and code != "fenced" else code

    return str(eventually(attempt, f"a verdict on {method} {target}"))


def write_as_holder(node: Node, fence: Json, value: str) -> str:
    writes = [{"key": "orders/1", "value": value}, {"key": "orders/5", "delete": True}]
    return code_of(node, "POST", f"/v1/fences/{fence['id']}/writes",
                   {"token": fence["token"], "writes": writes})


def lift(node: Node, fence: Json) -> str:
    return code_of(node, "DELETE", f"/v1/fences/{fence['id']}?holder={fence['holder']}")


@pytest.mark.smoke
def test_Fence_RefusesEachKindOfWrite_AndThenEachKindOfRead(new_cluster: NewCluster) -> None:
    node = one_node(new_cluster)
    write_all(node, KEYS)
    split(node, "orders/3", "p")
    fence = create_fence(node)
    across = [{"put": {"key": key, "value": "new"}} for key in ("z", "orders/1")]
    writes = [("PUT", "/v1/kv/orders/1", b"new"), ("DELETE", "/v1/kv/orders/5", None),
              ("DELETE", "/v1/kv?prefix=orders/", None), ("POST", "/v1/txn", {"then": across})]
    reads = [("GET", "/v1/kv/orders/1", None), ("GET", "/v1/kv?prefix=o", None),
             ("GET", "/v1/kv/orders/1?consistency=local", None),
             ("POST", "/v1/txn", {"then": [{"get": {"key": "orders/5"}}]}),
             ("POST", "/v1/snapshots", {"prefix": "orders/"})]
    assert {code_of(node, *request) for request in writes} == {"fenced"}
    assert {code_of(node, *request) for request in reads} == {"ok"}
    assert write_as_holder(node, fence, "early") != "ok"
    assert state(node, "") == KEYS

    fence = change_fence(node, fence, phase="all")
    assert {code_of(node, *request) for request in writes + reads} == {"fenced"}
    assert code_of(node, "PUT", "/v1/kv/others", b"new") == "ok"
    assert write_as_holder(node, fence, "restored") == "ok"
    assert "write_fence" in node.request("GET", "/v1/health").body.decode()
    assert lift(node, fence) == "ok"
    assert state(node, "") == {"orders/1": "restored", "others": "new"}
    assert lift(node, fence) == "no_such_fence"


# Kleppmann, "How to do distributed locking": a holder that was paused writes after its successor.
def test_FormerHolder_CanNeitherWriteNorLift(new_cluster: NewCluster) -> None:
    node = one_node(new_cluster)
    write_all(node, KEYS)
    former = change_fence(node, create_fence(node), phase="all")
    other = {"start": "orders/4", "end": "p", "holder": "other"}
    assert code_of(node, "POST", "/v1/fences", other) == "fence_overlaps"
    fence = change_fence(node, former, holder="second", replaces="first")
    assert write_as_holder(node, former, "late") == "fence_taken_over"
    assert lift(node, former) == "fence_taken_over"
    assert lift(node, fence) == "ok"
    assert write_as_holder(node, fence, "late") == "fence_taken_over"
    assert state(node, "") == KEYS


def test_Fence_OutlastsSplitsMergesAndCrashes_AlsoForANodeWithoutAReplica(
        new_cluster: NewCluster) -> None:
    cluster = new_cluster(flags=STEADY).start(4)
    write_all(cluster[1], KEYS)
    split(cluster[1], "orders/2")
    fence = change_fence(cluster[1], create_fence(cluster[4]), phase="all")
    split(cluster[1], "orders/4")
    merge(cluster[1], "orders/2")
    for node in cluster:
        node.kill()
    for node in cluster:
        node.start()
    cluster.wait_ready()
    for node in cluster:
        for key in "orders/1", "orders/3", "orders/5":
            assert code_of(node, "PUT", f"/v1/kv/{key}", b"new") == "fenced", (node.id, key)
            assert code_of(node, "GET", f"/v1/kv/{key}") == "fenced", (node.id, key)
        assert write_as_holder(node, fence, "restored") == "ok"
    assert lift(cluster[4], fence) == "ok"
    assert state(cluster[2], "") == {"orders/1": "restored", "others": "old"}
    assert get_json(cluster[3], "/v1/fences")["fences"] == []
