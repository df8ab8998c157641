"""A recovery destroys no copy, and succeeds only when the groups serve."""

import concurrent.futures
import json
import re
import shutil
import signal

import pytest
from contents import get_json, read_items, read_ranges
from harness import PORTS, eventually
from stores import Store, start_with_stores
from test_recovery import FLAGS, ctl, has_registry_leader, place, put, recover, value

KEY = "/v1/groups/1/kv/k"


def wait_for_local_value(node, path, expected):
    local = f"{path}?consistency=local"
    eventually(lambda: node.request("GET", local).body == expected, f"node {node.id} has {path}")


def copies_in(node):
    return json.loads(ctl(node, "-o", "json", "set-aside", "list").stdout)["copies"]


def is_listed_by_health(node):
    return "set-aside list" in str(node.request("GET", "/v1/health").json())


def lose_the_newest_writes(new_cluster):
    cluster = new_cluster(flags=FLAGS).start(3)
    one = cluster[1]
    for path in (KEY, "/v1/kv/a"):
        put(one, path, b"old")
        wait_for_local_value(one, path, b"old")
    place(one, read_ranges(one)[0].id, [1, 2, 3])
    one.kill()
    put(cluster[2], "/v1/kv/a", b"newest")
    put(cluster[2], "/v1/groups/1/kv/%FF?ttl=3600", b"\xfe")
    put(cluster[2], KEY, b"newest")
    cluster.kill_all()
    eventually(one.start().is_listening, "node 1 answers")
    return cluster


def test_NodeReturnsAsAMember_ItsCopiesCanBeListedReadExportedAndDeleted(new_cluster):
    cluster = lose_the_newest_writes(new_cluster)
    one, two = cluster[1], cluster[2]
    recover(one, "--lost", "2,3", "--keep-nodes")
    ctl(one, "node", "remove", "3", "--yes", "--no-wait", "--force")
    two.start().wait_ready()
    for path in (KEY, "/v1/kv/a"):
        wait_for_local_value(two, path, b"old")
    two.kill()
    two.start().wait_ready()
    eventually(lambda: is_listed_by_health(one), "health names the copies")

    def are_dead():
        return [node["state"] == "dead" for node in get_json(one, "/v1/nodes")["nodes"]]

    eventually(lambda: are_dead() == [False, False], "only nodes 1 and 2 are left, and alive")

    of_group, of_range = copies_in(one)
    assert (of_group["node"], of_group["group"], of_group["reason"]) == (2, "1", "replaced")
    token = get_json(two, "/v1/nodes/2/set-aside?limit=1")["next_page_token"]
    [second] = get_json(two, f"/v1/nodes/2/set-aside?page_token={token}")["copies"]
    assert (second["id"], second["keys"]) == (of_range["id"], {"start": "", "end": ""})

    rows = cluster.folder / "rows.jsonl"
    rows.write_text(ctl(one, "set-aside", "read", "2", of_group["id"]).stdout)
    assert "expires_at" in rows.read_text()
    ctl(one, "-g", "1", "import", rows)
    assert (value(one, KEY), value(one, "/v1/groups/1/kv/%FF")) == (b"newest", b"\xfe")

    backup = cluster.folder / "backup"
    ctl(one, "set-aside", "export", "2", "1-1", backup, status=3)
    assert one.ask("GET", "/v1/nodes/1/set-aside/1-1").json()["code"] == "no_such_copy"
    ctl(one, "set-aside", "export", "2", of_range["id"], backup)
    scratch = new_cluster(flags=FLAGS).start(1)[1]
    ctl(scratch, "backup", "restore", backup, "--only", of_range["group"], "--yes")
    assert value(scratch, "/v1/kv/a") == b"newest"

    ctl(one, "set-aside", "delete", "2", "all", status=2)
    ctl(one, "set-aside", "delete", "2", "../node", "--yes", status=3)
    ctl(one, "set-aside", "delete", "2", of_group["id"], "--yes")
    assert copies_in(one) == [of_range]
    ctl(one, "set-aside", "delete", "2", "all", "--yes")
    eventually(lambda: not is_listed_by_health(one), "health no longer names them")


def test_CopyOfAStore_IsExported_AndBecomesANewStore(new_cluster):
    cluster = start_with_stores(new_cluster(flags=FLAGS))
    one, two, store = cluster[1], cluster[2], Store.create(cluster)
    store.put("k", "old")
    assert store.get("k", 1) == b"old"
    one.kill()
    store.put("k", "newest", 2)
    cluster.kill_all()
    eventually(one.start().is_listening, "node 1 answers")
    recover(one, "--lost", "2,3", "--keep-nodes")
    two.start().wait_ready()

    def ids_of_copies():
        copies = get_json(two, "/v1/nodes/2/set-aside")["copies"]
        return [copy["id"] for copy in copies if copy["group"] == str(store.group)]

    [copy] = eventually(ids_of_copies, "node 2 has set the store aside")
    assert "set-aside export" in ctl(one, "set-aside", "read", "2", copy, status=4).stderr
    ctl(one, "set-aside", "export", "2", copy, cluster.folder / "saved")
    file = cluster.folder / "saved" / f"group-{store.group}"
    restored = Store(cluster, 8, PORTS.take(), [1])
    ctl(one, "group", "restore", "8", "1", file, "--etcd-port", str(restored.port))
    assert (restored.wait().get("k"), store.get("k")) == (b"newest", b"old")


def test_CopyCannotBeWritten_TheReplicaStaysUntilItCan(new_cluster):
    cluster = lose_the_newest_writes(new_cluster)
    one, two = cluster[1], cluster[2]
    # Without a directory of this name, no copy can be created.
    obstacle = two.state_dir / "set-aside"
    obstacle.symlink_to(cluster.folder / "unmounted")
    recover(one, "--lost", "2,3", "--keep-nodes")
    two.start().wait_logged("cannot be set aside")
    assert two.request("GET", f"{KEY}?consistency=local").body != b"newest"
    two.kill()
    obstacle.unlink()
    two.start().wait_ready()
    wait_for_local_value(two, KEY, b"old")
    copy = get_json(two, "/v1/nodes/2/set-aside")["copies"][0]["id"]
    printed = ctl(two, "set-aside", "read", "2", copy, "--prefix", "k").stdout
    assert json.loads(printed) == {"key": "k", "value": "newest"}


def test_NodeThatWasGivenUpReturns_ForceNewClusterReadsItsDirectory(new_cluster):
    cluster = lose_the_newest_writes(new_cluster)
    recover(cluster[1], "--lost", "2,3")
    two = cluster[2].start()
    assert two.wait_exit() == 0
    two.join = None
    two.start(["-force_new_cluster"]).wait_ready()
    assert [value(two, path) for path in (KEY, "/v1/kv/a")] == [b"newest"] * 2
    assert value(cluster[1], KEY) == b"old"


def test_NodeReturnsWithASplitThatWasDiscarded_ItsRangeNeverGetsTheKeysBack(new_cluster):
    cluster = new_cluster(flags=FLAGS).start(3)
    one, two = cluster[1], cluster[2]
    place(one, read_ranges(one)[0].id, [1, 2, 3])
    put(one, "/v1/kv/z", b"old")
    wait_for_local_value(one, "/v1/kv/z", b"old")
    one.kill()
    put(two, "/v1/kv/z", b"discarded")
    assert two.ask("POST", "/v1/ranges/split", {"keys": ["m"]}).status == 200
    put(two, "/v1/kv/y", b"discarded")
    cluster.kill_all()
    eventually(one.start().is_listening, "node 1 answers")
    recover(one, "--lost", "2,3", "--keep-nodes")
    put(one, "/v1/kv/z", b"acknowledged")
    for node in (two, cluster[3]):
        wait_for_local_value(node.start().wait_ready(), "/v1/kv/z", b"acknowledged")
    ctl(one, "unsafe", "rebuild-registry", "--yes")
    assert [value(node, "/v1/kv/z") for node in cluster] == [b"acknowledged"] * 3
    assert len(read_ranges(one)) == 1

    def upper_halves():
        copies = get_json(two, "/v1/nodes/2/set-aside")["copies"]
        return [copy["id"] for copy in copies if copy.get("keys") == {"start": "m", "end": ""}]

    [copy] = eventually(upper_halves, "node 2 has set the discarded range aside")
    assert "discarded" in ctl(two, "set-aside", "read", "2", copy).stdout


def test_GroupThatTheSurvivorMissedIsCreatedAgain_ReturningNodesServeTheNewOne(new_cluster):
    cluster = new_cluster(flags=FLAGS).start(3)
    one, two, path = cluster[1], cluster[2], "/v1/groups/7/kv/k"
    put(one, "/v1/kv/a", b"v")
    place(one, read_ranges(one)[0].id, [1, 2, 3])
    one.kill()
    assert two.ask("POST", "/v1/groups", {"id": 7, "members": [2, 3]}).status in (200, 201)
    put(two, path, b"discarded")
    cluster.kill_all()
    eventually(one.start().is_listening, "node 1 answers")
    recover(one, "--lost", "2,3", "--keep-nodes")
    for node in (two, cluster[3]):
        node.start().wait_ready()
    assert one.ask("POST", "/v1/groups", {"id": 7, "members": [1, 2, 3]}).status in (200, 201)
    eventually(lambda: value(two, path) == 404, "node 2 has stopped serving the former group")
    put(one, path, b"new")
    wait_for_local_value(two, path, b"new")
    assert "7" in [copy["group"] for copy in get_json(two, "/v1/nodes/2/set-aside")["copies"]]


def miss_two_splits(new_cluster):
    cluster = new_cluster(flags=FLAGS).start(5)
    one, five = cluster[1], cluster[5]
    assert one.ask("PUT", "/v1/placement", {"paused": True}).status == 200
    place(one, read_ranges(one)[0].id, [3, 4, 5])
    for key in "anz":
        put(one, f"/v1/kv/{key}", b"old")
    wait_for_local_value(five, "/v1/kv/z", b"old")
    five.kill()
    assert one.ask("POST", "/v1/ranges/split", {"keys": ["m", "t"]}).status == 200
    eventually(lambda: len(read_ranges(one)) == 3, "the registry knows the splits")
    place(one, read_ranges(one)[1].id, [1, 2])
    put(one, "/v1/kv/n", b"new")
    return cluster, put(one, "/v1/kv/z", b"lost")


def lose_a_range_behind_a_live_one(new_cluster):
    cluster, last_etag = miss_two_splits(new_cluster)
    one, five = cluster[1], cluster[5]
    cluster[3].kill()
    cluster[4].kill()
    eventually(five.start().is_listening, "node 5 answers")
    eventually(lambda: has_registry_leader(five), "the registry has a majority")
    return one, five, last_etag


def test_LostRangeBehindALiveOne_IsFilledFromTheSurvivorThatMissedTheSplits(new_cluster):
    one, _, last_etag = lose_a_range_behind_a_live_one(new_cluster)
    for flags in (["--dry-run"], []):
        done = recover(one, "--lost", "3,4", *flags)
        assert (done["emptied"], done["refilled"]) == ([], [{"start": "t", "end": ""}])
    assert_newest_remaining_values(one)
    assert put(one, "/v1/kv/z", b"new") > last_etag


def test_CopyOfARange_GivesBackMissingKeys_AndReplacesNoNewerOne(new_cluster, tmp_path):
    one, five, _ = lose_a_range_behind_a_live_one(new_cluster)
    recover(one, "--lost", "3,4")
    ctl(one, "del", "z")
    [copy] = copies_in(five)
    saved = tmp_path / "saved"
    ctl(one, "set-aside", "export", "5", copy["id"], saved)
    ctl(one, "backup", "restore", saved, "--start", "m", "--partial", "--merge", "--yes")
    assert_newest_remaining_values(one)


def lose_the_registry_too(cluster):
    five = cluster[5]
    cluster.kill_all()
    for node, flags in ((five, ["-force_new_registry"]), (cluster[1], []), (cluster[2], [])):
        node.start(flags)
        eventually(lambda n=node: n.is_listening() and has_registry_leader(n), "the new registry")
    return five


def assert_newest_remaining_values(node):
    keys = {key: item.value for key, item in read_items(node, "/v1").items()}
    assert keys == {b"a": b"old", b"n": b"new", b"z": b"old"}


def test_RegistryHasMissedTheSplitsToo_TheLostRangeIsStillFilled(new_cluster):
    five = lose_the_registry_too(miss_two_splits(new_cluster)[0])
    done = recover(five, "--lost", "3,4")
    assert_newest_remaining_values(five)
    assert done["emptied"] == []
    assert five.ask("POST", "/v1/ranges/split", {"keys": ["c"]}).status == 200
    assert_newest_remaining_values(five)


@pytest.mark.parametrize("boundaries", ["m", "mt", "gt"])
def test_RegistryHasMissedAMergeAndSplits_TheNewerRangeWins(new_cluster, boundaries, tmp_path):
    cluster = new_cluster(flags=FLAGS).start(5)
    one, five = cluster[1], cluster[5]

    def split(keys):
        assert one.ask("POST", "/v1/ranges/split", {"keys": list(keys)}).status == 200
        eventually(lambda: len(read_ranges(one)) == 1 + len(keys), "the registry knows the splits")

    assert one.ask("PUT", "/v1/placement", {"paused": True}).status == 200
    place(one, read_ranges(one)[0].id, [3, 4, 5])
    split("m")
    eventually(lambda: len(read_ranges(five)) == 2, "node 5 knows the split")
    for key in "anz":
        put(one, f"/v1/kv/{key}", b"old")
        wait_for_local_value(five, f"/v1/kv/{key}", b"old")
    five.stop()
    for shard in read_ranges(one):
        place(one, shard.id, [3, 4])
    ctl(one, "range", "merge", str(read_ranges(one)[0].id))
    split(boundaries)
    place(one, read_ranges(one)[1].id, [1, 2])
    put(one, "/v1/kv/n", b"new")

    recover(lose_the_registry_too(cluster), "--lost", "3,4")
    assert_newest_remaining_values(five)
    ctl(five, "backup", "save", str(tmp_path / "backup"))
    for shard in read_ranges(five):
        place(five, shard.id, [1, 2, 5])
    ctl(five, "range", "merge", str(read_ranges(five)[-2].id))
    assert_newest_remaining_values(five)


def leave_node_five_behind(new_cluster, voters):
    cluster = new_cluster(flags=FLAGS).start(5)
    one, five = cluster[1], cluster[5]
    assert one.ask("PUT", "/v1/placement", {"paused": True}).status == 200
    place(one, read_ranges(one)[0].id, voters)
    eventually(lambda: list(read_ranges(five)[0].voters) == voters, "node 5 knows the voters")
    put(one, "/v1/kv/z", b"old")
    wait_for_local_value(cluster[voters[-1]], "/v1/kv/z", b"old")
    five.stop()
    return cluster, one, read_ranges(one)[0].id


@pytest.mark.parametrize("voters", [[1, 2, 3], [1, 2, 5]])
def test_RegistryHasMissedAMoveToTheLostNodes_TheKeysAreServedAgain(new_cluster, voters):
    cluster, one, range_id = leave_node_five_behind(new_cluster, voters)
    place(one, range_id, [3, 4])
    for node in (one, cluster[2]):
        node.wait_logged("its data here is being deleted")
        node.stop()
    five = lose_the_registry_too(cluster)
    recover(five, "--lost", "3,4")
    ctl(five, "fence", "lift", "lost", "--accept-loss")
    put(five, "/v1/kv/a", b"new")
    assert 5 not in voters or value(five, "/v1/kv/z") == b"old"


@pytest.mark.parametrize("voters", [[1, 2, 5], [3]])
def test_RegistryHasMissedAMoveToAnUnreachableNode_TheRecoveryWaitsForIt(new_cluster, voters):
    cluster, one, range_id = leave_node_five_behind(new_cluster, voters)
    place(one, range_id, [4])
    put(one, "/v1/kv/z", b"new")
    for node_id in set(voters) - {5}:
        cluster[node_id].wait_logged("its data here is being deleted")
        cluster[node_id].stop()
    five = lose_the_registry_too(cluster)
    request = {"lost": [3], "remove_lost": True}
    refused = five.ask("POST", "/v1/unsafe/recover", request, again=(503,))
    assert refused.status == 409 and b"node 4 did not respond" in refused.body, refused
    cluster[4].start().wait_ready()
    assert value(five, "/v1/kv/z") == b"new"
    # The range is moving back to its former nodes, and must serve even if those are down.
    put(five, "/v1/kv/a", b"later")
    assert set(read_items(five, "/v1")) == {b"a", b"z"}
    ctl(five, "backup", "save", cluster.folder / "backup")


@pytest.mark.parametrize("is_suspended", [False, True])
def test_RegistryHasMissedAJoin_ThatNodeExitsWhenItReturns_AndKeepsItsData(
    new_cluster, is_suspended
):
    cluster = new_cluster(flags=FLAGS).start(3)
    one, two = cluster[1], cluster[2]
    put(two, "/v1/kv/z", b"old")
    assert two.ask("PUT", "/v1/placement", {"paused": True}).status == 200
    one.kill()
    four = cluster.add(4, join=two).start().wait_ready()
    place(two, read_ranges(two)[0].id, [4])
    put(four, "/v1/kv/z", b"only on node 4")
    four.signal(signal.SIGSTOP if is_suspended else signal.SIGKILL)
    two.kill()
    cluster[3].kill()
    eventually(one.start().is_listening, "node 1 responds")
    recover(one, "--lost", "2,3")
    put(one, "/v1/kv/z", b"new")

    if is_suspended:
        four.signal(signal.SIGCONT)
    else:
        four.start()
    assert four.wait_exit() == 0
    four.wait_logged("the cluster was recovered without this node")
    four.join = None
    four.start(["-force_new_cluster"]).wait_ready()
    assert [value(node, "/v1/kv/z") for node in (one, four)] == [b"new", b"only on node 4"]


def test_LastCopyOfALostRange_IsInAReplicaThatItsGroupHasRemoved(new_cluster):
    cluster, one, range_id = leave_node_five_behind(new_cluster, [3, 4, 5])
    assert one.ask("POST", "/v1/ranges/split", {"keys": ["m"]}).status == 200
    place(one, range_id, [1, 2])
    five = lose_the_registry_too(cluster)
    eventually(lambda: get_json(five, "/v1/nodes/5/set-aside")["copies"], "a remnant")
    recover(five, "--lost", "3,4")
    assert value(five, "/v1/kv/z") == b"old"


def test_RebuildOfTheRegistry_FillsAHoleFromItsRemnant(new_cluster):
    five = lose_the_registry_too(miss_two_splits(new_cluster)[0])
    recover(five, "--lost", "3,4", "--keep-nodes")
    eventually(lambda: get_json(five, "/v1/nodes/5/set-aside")["copies"], "a remnant")
    assert five.ask("PUT", "/v1/placement", {"paused": False}).status == 200
    for lost in "34":
        ctl(five, "node", "remove", lost, "--yes", "--force", "--no-wait")
    eventually(lambda: len(get_json(five, "/v1/nodes")["nodes"]) == 3, "the lost nodes have left")
    ctl(five, "unsafe", "rebuild-registry", "--yes")
    assert value(five, "/v1/kv/z") == b"old"
    assert_newest_remaining_values(five)


def test_RefillIsInterrupted_TheRangeStaysClosed_AndIsFilledAfterARestart(new_cluster):
    one, five, _ = lose_a_range_behind_a_live_one(new_cluster)
    recover(one, "--lost", "3,4", "--keep-nodes")
    [copy] = eventually(lambda: get_json(five, "/v1/nodes/5/set-aside")["copies"], "a remnant")
    file = five.state_dir / "set-aside" / copy["id"]
    intact = file.read_bytes()
    file.write_bytes(intact.replace(b"old", b"bad"))

    def is_complete(lost):
        request = {"lost": lost, "resume": True, "remove_lost": True}
        return one.request("POST", "/v1/unsafe/recover?wait=1s", request).json().get("complete")

    lost_range = read_ranges(one)[2].id
    eventually(lambda: is_complete([3, 4]) or read_ranges(one)[2].id != lost_range, "a new range")
    five.wait_logged("be filled from")
    assert not is_complete([])
    five.kill()
    file.write_bytes(intact)
    five.start().wait_ready()
    eventually(lambda: is_complete([]), "the recovery is complete")
    assert value(one, "/v1/kv/z") == b"old"


def test_OneGroupCannotServe_TheOthersAreRecovered_AndTheRecoveryIsIncomplete(new_cluster):
    cluster = new_cluster(flags=FLAGS).start(5)
    one = cluster[1]
    assert one.ask("PUT", "/v1/placement", {"paused": True}).status == 200
    place(one, read_ranges(one)[0].id, [1, 2, 3])
    for group, members in ((7, [1, 5]), (8, [1, 4, 5])):
        assert one.ask("POST", "/v1/groups", {"id": group, "members": members}).status in (200, 201)
        put(one, f"/v1/groups/{group}/kv/k", b"v")
    cluster[4].kill()
    cluster[5].kill()

    def progress():
        request = {"lost": [5], "resume": True}
        done = one.request("POST", "/v1/unsafe/recover?wait=1s", request).json()
        return done.get("complete"), done.get("unavailable")

    eventually(lambda: progress() == (False, ["8"]), "only group 8 waits for node 4")
    assert value(one, "/v1/groups/7/kv/k") == b"v"
    cluster[4].start()
    eventually(lambda: progress() == (True, []), "all groups serve")


def test_ReplaceDisk_StaysInTheConfiguration_AndDoesNotActAgain(new_cluster):
    cluster = new_cluster(flags=FLAGS).start(3)
    three = cluster[3]
    put(three, KEY, b"v")
    three.kill()
    shutil.rmtree(three.state_dir)
    assert three.start().wait_exit() == 4
    flags = [re.search(r"-replace_disk=\d+", three.tail()).group()]
    three.start(flags).wait_ready()
    wait_for_local_value(three, KEY, b"v")
    three.kill()
    disk, three.state_dir = three.state_dir, cluster.folder / "unmounted"
    assert three.start(flags).wait_exit() == 4
    assert "check that this disk is mounted" in three.tail()
    three.state_dir = disk
    assert value(three.start(flags).wait_ready(), KEY) == b"v"


def test_NodeThatJoinsWithALostId_WhileTheRecoveryRuns_StaysInTheCluster(new_cluster):
    cluster = new_cluster(flags=FLAGS).start(3)
    one, three = cluster[1], cluster[3]
    put(one, KEY, b"old")
    wait_for_local_value(one, KEY, b"old")
    cluster[2].kill()
    three.kill()
    shutil.rmtree(three.state_dir)
    request = {"lost": [2, 3], "remove_lost": True}
    with concurrent.futures.ThreadPoolExecutor() as pool:
        path = "/v1/unsafe/recover?wait=30s"
        recovery = pool.submit(one.request, "POST", path, request, timeout=90)
        one.wait_logged("group 1 is recovered")
        three.start()
        assert recovery.result().status == 200
    three.wait_ready()
    wait_for_local_value(three, KEY, b"old")
    assert [node["id"] for node in get_json(one, "/v1/nodes")["nodes"]] == [1, 3]
