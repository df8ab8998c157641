"""Redirects between nodes of two versions, while a group has no leader."""

from harness import curl, eventually
from old_release import OLD, needs_old_release

pytestmark = needs_old_release


def test_EmptyMember_PrefersTheMemberWithTheState_ToAnEmptyOldOneThatJoinedLater(cluster):
    first = cluster.add(1)
    for node_id in (2, 3, 4, 5):
        cluster.add(node_id, join=first)
    # Node 3 stays empty, and node 4 has the state. Neither can say so.
    for node_id in (1, 3, 4):
        cluster[node_id].bin = OLD
    cluster.start_added()
    path = "/v1/groups/8/kv/k"
    local = path + "?consistency=local"
    assert first.ask("POST", "/v1/groups", {"id": 8, "members": [4, 5]}).status == 201
    assert cluster[4].ask("PUT", path, b"v", again=(404, 503, 504)).status == 204
    eventually(lambda: cluster[4].request("GET", local).body == b"v", "node 4 has the value")
    cluster[5].kill()
    eventually(lambda: not any(m.get("leader") for m in cluster[4].members(8)), "no member leads")
    assert first.ask("PUT", "/v1/groups/8/members?wait=0s&force=true", [2, 3]).status == 202
    eventually(lambda: len(cluster[2].members(8)) == 4, "node 2 knows the members")

    def results():
        return {curl("-L", "--max-redirs", "1", cluster[2].url + local)[1:] for _ in range(4)}

    eventually(lambda: results() == {(200, "v")}, "node 2 redirects to node 4")
