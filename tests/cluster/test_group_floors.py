"""A group that is created under an earlier number repeats no ETag and no revision."""

from collections.abc import Callable
from typing import Any

import pytest
from harness import STEADY, Cluster, Node, eventually
from stores import Store, b64, start_with_stores

NewCluster = Callable[..., Cluster]
KEY = "/v1/groups/7/kv/k"


def put(node: Node, value: bytes) -> int:
    answer = node.ask("PUT", KEY + "?forward=1", value)
    assert answer.status == 204, answer
    return int(answer.headers["ETag"].strip('"'))


def create_again(node: Node, group: int, path: str, body: dict[str, Any]) -> None:
    assert node.ask("DELETE", f"/v1/groups/{group}?wait=30s").status == 204
    eventually(lambda: node.ask("POST", path, body).status in (200, 201), "the new group")


@pytest.mark.smoke
@pytest.mark.parametrize("engine", ["rocksdb", "memory"])
def test_GroupUnderAnEarlierNumber_ContinuesAboveItsEtags(
        new_cluster: NewCluster, engine: str) -> None:
    cluster = new_cluster(flags=[*STEADY, f"-engine={engine}"]).start(2)
    node = cluster[1]
    group = {"id": 7, "members": [1]}
    assert node.ask("POST", "/v1/groups", group).status == 201
    last = put(node, b"first")
    assert last < 10
    for path, body in ("/v1/groups", group), ("/mgmt/groups", {"GroupID": 7, "IDs": [1]}):
        create_again(node, 7, path, body)
        former, last = last, put(node, b"again")
        assert last > former
        assert node.ask("PUT", KEY, b"stale", {"If-Match": f'"{former}"'}).status == 412
        assert node.ask("GET", f"/v1/groups/7/watch?key=k&from_index={former}").status == 410

    # The state has not been saved yet, so the restart finds only the log.
    node.kill()
    node.start().wait_ready()
    assert node.ask("GET", KEY).headers["ETag"] == f'"{last}"'
    assert node.ask("PUT", "/v1/groups/7/members?wait=30s", [2]).status == 200
    assert cluster[2].ask("GET", KEY).body == b"again"
    assert put(cluster[2], b"moved") > last


def test_StoreUnderAnEarlierNumber_ContinuesAboveItsRevisions(new_cluster: NewCluster) -> None:
    cluster = start_with_stores(new_cluster(flags=STEADY), 1)
    store = Store.create(cluster)
    former = store.put("k", "first")
    assert former == 2
    body = {"id": store.group, "members": [1], "etcd": {"port": store.port}}
    create_again(cluster[1], store.group, "/v1/groups", body)
    assert store.wait().put("k", "again") > former
    _, refusal = store.post("kv/range", {"key": b64("k"), "revision": former})
    assert "compacted" in refusal["message"]
    assert cluster[1].ask("POST", "/v1/groups", body).status == 200
