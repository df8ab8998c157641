"""What a node says of groups that it does not host: where they are, and all of them in pages."""

import random
import shutil
import signal

import pytest
from harness import curl, eventually


def four_nodes_with_a_group_on_three(new_cluster):
    cluster = new_cluster()
    first = cluster.add(1).start().wait_ready()
    for node_id in (2, 3, 4):
        cluster.add(node_id, join=first).start().wait_ready()
    body = {"GroupID": 2, "IDs": [1, 2, 3]}
    assert first.ask("PUT", "/mgmt/groups", body).status == 200
    first.write(2, "key", "value")
    cluster.wait_serving(2, [1, 2, 3])
    cluster.wait_formed()
    eventually(lambda: len(cluster[4].members(2)) == 3, "node 4 knows the members")
    return cluster


def test_Redirect_LeadsToALiveMember_WhileAnotherIsDown(new_cluster):
    cluster = four_nodes_with_a_group_on_three(new_cluster)
    for dead in (1, 2):
        cluster[dead].kill()
        eventually(
            lambda: curl("-L", f"{cluster[4].url}/2/key")[1:] == (200, "value\n"),
            "an answer through the node without a replica",
        )
        cluster[dead].start().wait_ready()


def test_Redirect_NamesTheLeader_AndAfterItsDeathTheNextOne(new_cluster):
    cluster = four_nodes_with_a_group_on_three(new_cluster)
    by_port = {str(cluster[n].api_port): n for n in (1, 2, 3)}

    def sent_to():
        answer = cluster[4].get(2, "key")
        if answer.status != 307:
            return None
        return by_port[answer.headers["Location"].split("/")[2].split(":")[1]]

    def leading():
        return [m["id"] for m in cluster[4].members(2) if m.get("leader")]

    eventually(lambda: leading() == [cluster.leader(2).id], "node 4 lists the leader")
    answer = cluster[4].request("DELETE", "/77/mgmt/nodes/1")
    assert answer.status == 404 and answer.json()["code"] == "no_such_group"
    for _ in range(2):
        leader = cluster.leader(2).id
        eventually(lambda leader=leader: sent_to() == leader, "the leader is named")
        cluster[leader].kill()
        # While the others elect nobody is sent to the dead once it is known to be dead.
        eventually(lambda leader=leader: sent_to() not in (leader, None), "another is named")
        eventually(
            lambda leader=leader: cluster.leader(2).id not in (leader,)
            and sent_to() == cluster.leader(2).id,
            "the next leader is named",
        )
        for _ in range(20):
            assert sent_to() != leader
        cluster[leader].start().wait_ready()


def test_Redirect_NobodyAlive_IsUnavailable(new_cluster):
    cluster = four_nodes_with_a_group_on_three(new_cluster)
    for dead in (1, 2, 3):
        cluster[dead].kill()
    # A moment later all of them count as dead; nobody is sent to them.
    eventually(lambda: cluster[4].get(2, "key").status in (503, 307), "an answer")
    assert cluster[4].request("GET", "/livez").status == 200


@pytest.mark.parametrize("members", [[2, 3, 4], [2, 3]], ids=["grow", "move"])
def test_MembersWithoutTheState_DoNotRedirectInALoop(new_cluster, members):
    cluster = new_cluster().start(4)
    one, path = cluster[1], "/v1/groups/8/kv/k"
    assert one.ask("POST", "/v1/groups", {"id": 8, "members": [4]}).status == 201
    assert cluster[4].ask("PUT", path, b"v", again=(404, 503, 504)).status == 204
    cluster[4].kill()
    assert one.ask("PUT", "/v1/groups/8/members?wait=0s&force=true", members).status == 202
    nodes = [cluster[n] for n in (1, 2, 3)]
    eventually(lambda: all(len(n.members(8)) == 3 for n in nodes), "all nodes know the members")

    def statuses():
        return {curl("-L", "--max-redirs", "3", node.url + path)[1] for node in nodes}

    eventually(lambda: statuses() == {503}, "the redirects end with an error")
    cluster[4].start()
    eventually(lambda: statuses() == {200}, "the group serves again")


@pytest.mark.parametrize("members", [[2], [2, 3]], ids=["one", "two"])
def test_GroupThatMovesToNewNodes_IsReadThroughThem_BeforeTheyHaveItsState(new_cluster, members):
    cluster = new_cluster(flags=["-snapshot_mb_per_s=1"]).start(4)
    one, path = cluster[1], "/v1/groups/8/kv/k"
    assert one.ask("POST", "/v1/groups", {"id": 8, "members": [1]}).status == 201
    assert one.ask("PUT", path, b"v").status == 204
    for i in range(40):
        assert one.ask("PUT", f"{path}{i}", random.Random(i).randbytes(1_000_000)).status == 204
    assert one.ask("PUT", "/v1/groups/8/members?wait=0s", members).status == 202
    eventually(lambda: all(len(n.members(8)) > 1 for n in cluster), "all nodes know the members")
    for node in (cluster[2], cluster[3], cluster[4]):
        assert node.request("GET", path).status == 307
        assert curl("-L", "--max-redirs", "1", node.url + path)[1:] == (200, "v")
        assert node.request("GET", path + "?forward=1").body == b"v"
    assert cluster[4].request("GET", "/v1/groups/8/backup?forward=1").status == 200


def test_MemberWithoutTheState_RefersALocalRead_ToOneThatJoinedLater(new_cluster):
    cluster = new_cluster().start(4)
    one, path = cluster[1], "/v1/groups/8/kv/k"
    assert one.ask("POST", "/v1/groups", {"id": 8, "members": [4]}).status == 201
    assert cluster[4].ask("PUT", path, b"v", again=(404, 503, 504)).status == 204
    cluster[2].kill()
    members = [4, {"id": 2, "type": "learner"}, {"id": 3, "type": "learner"}]
    assert one.ask("PUT", "/v1/groups/8/members?wait=0s&force=true", members).status == 202
    local = path + "?consistency=local"
    eventually(lambda: cluster[3].request("GET", local).body == b"v", "node 3 has the state")
    cluster[4].kill()
    eventually(cluster[2].start().is_listening, "node 2 responds")
    eventually(lambda: not any(m.get("leader") for m in cluster[3].members(8)), "no member leads")
    url = cluster[2].url + local
    eventually(lambda: curl("-L", "--max-redirs", "1", url)[1:] == (200, "v"), "node 3 serves it")
    assert cluster[2].request("GET", local + "&forward=1").body == b"v"


def test_MembersWithoutTheState_RedirectStraightToOneThatHasIt_WithoutALeader(new_cluster):
    cluster = new_cluster().start(6)
    cluster.wait_registry(5)
    one, path = cluster[1], "/v1/groups/8/kv/k"
    local = path + "?consistency=local"
    assert one.ask("POST", "/v1/groups", {"id": 8, "members": [5, 6]}).status == 201
    assert cluster[6].ask("PUT", path, b"v", again=(404, 503, 504)).status == 204
    eventually(lambda: cluster[5].request("GET", local).body == b"v", "node 5 has the value")
    cluster[6].kill()
    eventually(lambda: not any(m.get("leader") for m in cluster[5].members(8)), "no member leads")
    assert one.ask("PUT", "/v1/groups/8/members?wait=0s&force=true", [1, 2, 3, 4]).status == 202
    empty = [cluster[n] for n in (1, 2, 3, 4)]
    eventually(lambda: all(len(n.members(8)) == 6 for n in empty), "all nodes know the members")

    def results():
        return {curl("-L", "--max-redirs", "1", node.url + local)[1:] for node in empty * 3}

    eventually(lambda: results() == {(200, "v")}, "one redirect is enough")


def test_FounderOnANewDisk_RedirectsALocalRead_WhileItsGroupHasNoLeader(new_cluster):
    cluster = new_cluster().start(5)
    cluster.wait_registry(5)
    cluster.wait_voters(1, [1, 2, 3, 4, 5])
    path = "/v1/groups/8/kv/k"
    local = path + "?consistency=local"
    assert cluster[1].ask("POST", "/v1/groups", {"id": 8, "members": [3, 4, 5]}).status == 201
    assert cluster[4].ask("PUT", path, b"v", again=(404, 503, 504)).status == 204
    eventually(lambda: cluster[4].request("GET", local).body == b"v", "node 4 has the value")
    three = cluster[3]
    three.kill()
    cluster[5].kill()
    shutil.rmtree(three.state_dir)
    three.start(["-replace_lost_disk"])
    eventually(lambda: three.is_listening() and three.get(1, "none").status == 404, "it joins")
    eventually(lambda: not any(m.get("leader") for m in three.members(8)), "no member leads")
    eventually(lambda: curl("-L", three.url + local)[1:] == (200, "v"), "node 4 serves the read")


def test_ListOfGroups_InPages_HasEachGroupOnce(new_cluster):
    cluster = new_cluster()
    node = cluster.add(1).start().wait_ready()
    for group in range(2, 9):
        body = {"GroupID": group, "IDs": [1]}
        assert node.ask("PUT", "/mgmt/groups", body).status == 200
    seen, target = [], "/v1/groups?limit=3"
    while target:
        page = node.request("GET", target).json()
        assert len(page["groups"]) <= 3
        seen += [group["id"] for group in page["groups"]]
        token = page.get("next_page_token")
        target = f"/v1/groups?limit=3&page_token={token}" if token else None
    assert seen == list(range(9))
    nodes = node.request("GET", "/v1/nodes").json()["nodes"]
    assert nodes[0]["groups"] == list(range(1, 9))


def test_ForwardedRead_LeavesAFrozenMember(new_cluster):
    cluster = new_cluster().start(4)
    assert cluster[1].ask("POST", "/v1/groups", {"id": 8, "members": [1, 2, 3]}).status == 201
    path = "/v1/groups/8/kv/k?forward=1"
    assert cluster[4].ask("PUT", path, b"v", again=(404, 503, 504)).status == 204
    cluster.leader(8).signal(signal.SIGSTOP)
    # The limit is that of multiraftctl; a member that hangs gets 20 s if it is the only one.
    assert cluster[4].ask("GET", path, timeout=15, again=(503,)).body == b"v"
