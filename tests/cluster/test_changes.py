"""Groups, members and nodes changed as operations, while clients write and nodes die."""

import json
import subprocess
import threading

import pytest
from harness import BIN, STEADY, eventually
from load import Load

FAST = ["-election_ms", "500"]


def change(node, method, path, body=None, status=200, timeout=70):
    answer = node.ask(method, path, body, timeout=timeout, again=(503,))
    assert answer.status == status, answer
    return answer


def voters(node, group):
    node.read(group, "any")  # A member lists what it has applied; a read makes it catch up.
    members = node.ask("GET", f"/v1/groups/{group}/members").json()["members"]
    return [m["id"] for m in members if m["type"] == "voter"]


def operation(node, number, wait="0s"):
    return node.ask("GET", f"/v1/operations/{number}?wait={wait}", timeout=70).json()


def start_spread(cluster, count, groups):
    """`count` nodes; group 1 on the first three only, and so are further groups."""
    cluster.start(count)
    change(cluster[1], "PUT", "/v1/groups/1/members", [1, 2, 3])
    wanted = [{"id": group, "members": [1, 2, 3]} for group in groups]
    made = change(cluster[count], "POST", "/v1/groups", wanted).json()
    assert made == [{"id": group, "status": 201} for group in groups]
    for group in groups:
        cluster.wait_serving(group, [1, 2, 3])
    return cluster


def test_Groups_MadeDeletedAndMadeAgain_StartEmpty(new_cluster):
    cluster = new_cluster(flags=STEADY).start(3)
    answer = change(cluster[1], "POST", "/v1/groups", {"id": 7, "members": [1, 2, 3]}, 201)
    assert answer.headers["Location"] == "/v1/groups/7"
    change(cluster[2], "POST", "/v1/groups", {"id": 7, "members": [3, 2, 1]}, 200)
    change(cluster[2], "POST", "/v1/groups", {"id": 7, "members": [1]}, 409)
    cluster[1].write(7, "old", "value")
    assert cluster[1].read(7, "old").status == 200  # Now the write is in its own log.
    before = cluster[1].request("GET", "/v1/groups/7").json()

    change(cluster[3], "DELETE", "/v1/groups/7", status=204)
    for node in cluster:
        eventually(lambda node=node: node.get(7, "old").status == 404, "the group is gone")
    assert cluster[1].request("DELETE", "/v1/groups/7").status == 404

    change(cluster[2], "POST", "/v1/groups", {"id": 7, "members": [2, 3]}, 201)
    assert cluster[2].read(7, "old").json()["code"] == "no_such_key"
    cluster[2].write(7, "new", "value")
    after = cluster[2].request("GET", "/v1/groups/7").json()
    assert int(after["last_index"]) > int(before["last_index"])
    assert {m["replica"] for m in after["members"]}.isdisjoint(
        m["replica"] for m in before["members"]
    )


def test_DeletedGroup_OfADeadNode_IsClearedWhenItReturns(new_cluster):
    cluster = new_cluster(flags=FAST).start(3)
    change(cluster[1], "POST", "/v1/groups", {"id": 7, "members": [1, 2, 3]}, 201)
    cluster[1].write(7, "old", "value")
    cluster[3].kill()
    change(cluster[1], "DELETE", "/v1/groups/7", status=204)
    taken = change(cluster[1], "POST", "/v1/groups", {"id": 7, "members": [1, 2]}, 409).json()
    assert "deleted" in taken["detail"]
    cluster[3].start().wait_ready()
    eventually(
        lambda: cluster[1].request("POST", "/v1/groups", {"id": 7, "members": [1, 3]}).status
        == 201,
        "node 3 has cleared its disk",
    )
    assert cluster[3].read(7, "old").status == 404


def test_MembersOfAGroupUnderLoad_MoveToOtherNodes_WhileAnOldOneDies(new_cluster, tmp_path):
    cluster = start_spread(new_cluster(flags=FAST), 5, [7])
    with Load([cluster[3]], group=7) as load:
        load.wait_progress()
        answer = change(cluster[4], "PUT", "/v1/groups/7/members?wait=0s", [3, 4, 5], 202)
        number = answer.json()["operation"]
        cluster[1].kill()  # It votes until the new set takes over.
        assert operation(cluster[5], number, "60s")["state"] == "done"
        cluster.wait_voters(7, [3, 4, 5])
        load.wait_progress()
    load.check(cluster[5], tmp_path)


def test_WhatWouldLoseTheQuorum_IsRefused(new_cluster):
    cluster = new_cluster(flags=FAST).start(3)
    cluster[3].kill()
    refused = change(cluster[1], "DELETE", "/v1/groups/1/members/2", status=409).json()
    assert refused["code"] == "would_lose_quorum" and "node 3" in refused["detail"]
    refused = change(cluster[1], "DELETE", "/1/mgmt/nodes/2", status=409).json()
    assert refused["code"] == "would_lose_quorum"
    assert voters(cluster[1], 1) == [1, 2, 3]
    forced = change(cluster[1], "DELETE", "/v1/groups/1/members/2?force&wait=0s", status=202)
    assert forced.json()["operation"]


def test_RequestThatTimedOut_IsVisibleAndCancelled_AfterTheRegistryLeaderDied(new_cluster):
    cluster = start_spread(new_cluster(flags=FAST), 5, [7])
    cluster[5].kill()
    number = change(
        cluster[1], "POST", "/v1/groups/7/members?wait=1s", {"id": 5}, 202
    ).json()["operation"]
    against = change(cluster[2], "DELETE", "/v1/groups/7/members/5", status=409).json()
    assert (against["code"], against["operation"]) == ("change_in_progress", number)

    leader = registry_leader(cluster)
    leader.kill()
    witness = next(node for node in cluster if node.is_alive())
    shown = eventually(
        lambda: (a := witness.request("GET", "/v1/operations")).status == 200 and a.json(),
        "operations are listed",
    )
    running = [o for o in shown["operations"] if o["state"] == "running"]
    assert [o["id"] for o in running] == [number] and "node 5" in running[0]["detail"]
    cancelled = eventually(
        lambda: (a := witness.request("DELETE", f"/v1/operations/{number}")).status == 200
        and a.json(),
        "the operation is cancelled",
    )
    assert cancelled["state"] == "cancelled"
    leader.start().wait_ready()
    eventually(lambda: voters(witness, 7) == [1, 2, 3], "the members are those of before")
    eventually(
        lambda: len(witness.request("GET", "/v1/groups/7/members").json()["members"]) == 3,
        "the learner is gone",
    )


def registry_leader(cluster):
    def find():
        for node in cluster:
            if not node.is_alive():
                continue
            leader = node.request("GET", "/v1/cluster").json()["registry_leader"]
            if leader and cluster[leader].is_alive():
                return cluster[leader]
        return None

    return eventually(find, "the registry has a leader")


@pytest.mark.parametrize("dead", [False, True], ids=["alive", "dead"])
def test_RemovedNode_IsReplacedInAllOfItsGroups_UnderLoad(new_cluster, tmp_path, dead):
    cluster = start_spread(new_cluster(flags=FAST), 5, range(7, 13))
    with Load([cluster[1], cluster[2]], group=7) as load:
        load.wait_progress()
        if dead:
            cluster[3].kill()
        change(cluster[1], "DELETE", "/v1/nodes/3?wait=60s")
        for group in [1, *range(7, 13)]:
            assert len(voters(cluster[1], group)) == 3 and 3 not in voters(cluster[1], group)
        load.wait_progress()
    load.check(cluster[1], tmp_path)
    cluster[1].wait_nodes([1, 2, 4, 5])
    if not dead:
        assert cluster[3].wait_exit() == 0


def serves(node):
    try:
        return node.get(1, "k").status == 200
    except OSError:
        return False


@pytest.mark.smoke
def test_RollingRestart_WithDrains_WithoutAFailedWrite(new_cluster):
    # An election by timeout can leave a write in doubt, so a busy machine must not cause one.
    cluster = new_cluster(flags=["-election_ms", "2000"]).start(3)
    failed = []
    stop = threading.Event()

    def is_written():
        for node in cluster:
            try:
                answer = node.put(1, "k", "v")
            except ConnectionError:
                continue  # It is not there, or has stopped before it accepted the connection.
            if answer.status == 204:
                return True
            assert answer.json()["retryable"], answer
        return False

    def write():
        try:
            while not stop.is_set():
                eventually(is_written, "a node takes the write")
        except Exception as error:
            failed.append(error)

    writer = threading.Thread(target=write)
    writer.start()
    try:
        for node in cluster:
            change(cluster[1 + node.id % 3], "POST", f"/v1/nodes/{node.id}/drain")
            assert node.request("GET", "/readyz").status == 503
            assert node.leader_of(1) != node.id
            assert node.stop() == 0
            node.start()
            eventually(lambda node=node: serves(node), "the node is back")
            change(cluster[1 + node.id % 3], "DELETE", f"/v1/nodes/{node.id}/drain")
            node.wait_ready()
    finally:
        stop.set()
        writer.join()
    assert not failed


def test_Snapshot_CutsTheLog(cluster):
    for number in range(30):
        assert cluster[1].put(1, f"snapshot-{number}", "v").status == 204
    index = int(change(cluster[1], "POST", "/v1/groups/1/snapshot").json()["index"])
    shown = cluster[1].request("GET", "/v1/groups/1").json()
    assert int(shown["first_index"]) > index >= 30


def test_Lists_ArePagedAndFiltered(cluster):
    wanted = [{"members": [1 + n % 3]} for n in range(9)]
    made = change(cluster[1], "POST", "/v1/groups", wanted).json()
    assert {g["status"] for g in made} == {201}
    path, seen = "/v1/groups?node=2&limit=2", []
    while path:
        page = cluster[1].request("GET", path).json()
        assert len(page["groups"]) <= 2
        seen += [g["id"] for g in page["groups"]]
        token = page.get("next_page_token")
        path = token and f"/v1/groups?node=2&limit=2&page_token={token}"
    of_node_2 = {g["id"] for n, g in enumerate(made) if n % 3 == 1}
    assert of_node_2 <= set(seen)
    assert not {g["id"] for n, g in enumerate(made) if n % 3 != 1} & set(seen)
    assert cluster[1].request("GET", "/v1/groups?state=nonsense").status == 400
    for group in made:
        change(cluster[2], "DELETE", f"/v1/groups/{group['id']}", status=204)


@pytest.mark.smoke
def test_CommandLine_ChangesMembersAndNodes(new_cluster):
    cluster = start_spread(new_cluster(flags=STEADY), 4, [7])

    def ctl(*arguments, status=0):
        group = ["-g", "7"] if arguments[0] in ("member", "snapshot") else []
        command = [BIN / "multiraftctl", "--endpoints", cluster[1].url, *group, *arguments]
        done = subprocess.run(command, capture_output=True, text=True, stdin=subprocess.DEVNULL)
        assert done.returncode == status, done
        return done.stdout

    ctl("member", "set", "1,2,4,3:learner")
    assert voters(cluster[1], 7) == [1, 2, 4]
    ctl("member", "promote", "3")
    ctl("member", "demote", "4")
    ctl("member", "remove", "4")
    assert voters(cluster[1], 7) == [1, 2, 3]
    assert json.loads(ctl("snapshot", "take", "-o", "json"))["index"]
    ctl("node", "drain", "2")
    ctl("node", "undrain", "2")
    ctl("group", "delete", "7", status=2)  # Nobody has agreed.
    assert voters(cluster[1], 7) == [1, 2, 3]
    ctl("group", "delete", "7", "--yes")
    ctl("node", "remove", "4", "--yes")
    assert cluster[4].wait_exit() == 0
    ended = json.loads(ctl("operation", "list", "-o", "json"))["operations"]
    assert {o["state"] for o in ended} == {"done"}
    ctl("operation", "wait", ended[-1]["id"])
    ctl("operation", "cancel", ended[-1]["id"], status=1)
