"""Explicit groups and stores get their voters back when nodes join a cluster that has shrunk."""

import pytest
from contents import get_json
from harness import eventually
from stores import Store, add_node, start_with_stores
from test_placement import ctl


def target(node, group):
    return get_json(node, f"/v1/groups/{group}")["target_voters"]


@pytest.mark.long("restore")
@pytest.mark.parametrize("procedure", ["recover", "restore"])
def test_GroupAndStore_WithOneCopyLeft_GetThreeAgain(new_cluster, tmp_path, procedure):
    cluster = start_with_stores(new_cluster())
    ctl(cluster[1], "group", "create", "7", "1,2,3")
    store = Store.create(cluster)
    cluster[1].write(7, "k", "v")
    store.put("k", "v")
    # A linearizable read makes sure that node 1 has the writes.
    assert cluster[1].read(7, "k").status == 200 and store.get("k", 1) == b"v"
    if procedure == "recover":
        cluster[2].kill()
        cluster[3].kill()
        ctl(cluster[1], "unsafe", "recover", "--lost", "2,3", "--yes")
        assert cluster[1].ask("POST", "/v1/groups/0/snapshot").status == 200
        cluster[1].stop()
        cluster[1].start().wait_ready()
    else:
        ctl(cluster[1], "backup", "save", tmp_path / "backup")
        cluster.kill_all()
        cluster = new_cluster()
        add_node(cluster, 1).start(["-restore", str(tmp_path / "backup")]).wait_ready()
    assert [target(cluster[1], group) for group in (7, store.group)] == [3, 3]

    for node_id in (4, 5):
        add_node(cluster, node_id, cluster[1]).start().wait_ready()
    for group in (7, store.group):
        cluster.wait_voters(group, [1, 4, 5])
    cluster.wait_registry(3)
    cluster[1].kill()
    assert cluster[4].ask("GET", "/v1/groups/7/kv/k").text() == "v"
    assert store.wait([5]).get("k", 5) == b"v"


def test_ReplacedNode_GetsTheVoters_ExceptWhereTheOperatorHasAcceptedFewer(new_cluster):
    cluster = new_cluster().start(3)
    for group in ("7", "8"):
        ctl(cluster[1], "group", "create", group, "1,2,3")
    ctl(cluster[1], "node", "remove", "3", "--yes")
    ctl(cluster[1], "-g", "7", "member", "set", "1,2")
    eventually(lambda: target(cluster[1], 7) == 2, "the lower target")
    assert target(cluster[1], 8) == 3

    cluster.add(4, join=cluster[1]).start().wait_ready()
    cluster.wait_voters(8, [1, 2, 4])
    assert [member["id"] for member in cluster[1].members(7)] == [1, 2]
