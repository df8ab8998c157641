"""One `unsafe recover`, and what must be true afterwards: docs/operate/disaster-recovery.md."""

import contextlib
import json
import os
import shutil
import signal
import struct
import subprocess
import threading
import urllib.parse

import pytest
from contents import bytes_field, bytes_of, etag_of, get_json, read_groups, read_items, read_ranges
from events import Events
from harness import BIN, NOT_YET, eventually
from tcp_proxy import TcpProxy

FLAGS = ("-log_segment_mb=13", "-election_ms=500", "-heartbeat_ms=50", "-workers=1")
KEYS = ("/v1/kv/a", "/v1/kv/z", "/v1/groups/1/kv/k")


def ctl(node, *arguments, status=0):
    command = [BIN / "multiraftctl", "--endpoints", node.url, *arguments]
    done = subprocess.run(command, capture_output=True, text=True, errors="replace", check=False)
    assert done.returncode == status, (arguments, done)
    return done


def recover(node, *arguments):
    return json.loads(ctl(node, "-o", "json", "unsafe", "recover", "--yes", *arguments).stdout)


def put(node, path, value):
    answer = node.ask("PUT", path, value, again=NOT_YET)
    assert answer.status == 204, answer
    return etag_of(answer)


def value(node, path):
    answer = node.ask("GET", path, again=NOT_YET)
    return answer.body if answer.status == 200 else answer.status


def has_registry_leader(node):
    return node.request("GET", "/v1/cluster").json().get("registry_leader")


def members_of(node, group):
    return [(m["id"], m["type"]) for m in get_json(node, f"/v1/groups/{group}")["members"]]


def is_settled(node, ids):
    """All groups and ranges have exactly these voters, and nothing is changing."""
    wanted = [(n, "voter") for n in ids]
    return all(members_of(node, s.id) == wanted for s in read_groups(node) + read_ranges(node))


def start_with_two_ranges(new_cluster):
    return fill_two_ranges(new_cluster(flags=FLAGS).start(3))


def fill_two_ranges(cluster):
    assert cluster[1].ask("POST", "/v1/ranges/split", {"keys": ["m"]}).status == 200
    for path in KEYS:
        put(cluster[1], path, b"old")
    for node in cluster:
        eventually(lambda node=node: len(read_ranges(node)) == 2, "two ranges")
        wait_copied(node, b"old")
    return cluster


def wait_copied(node, expected):
    for path in KEYS:
        local = f"{path}?consistency=local"
        eventually(lambda local=local: node.request("GET", local).body == expected, "its copy")


def assert_serves_nothing(nodes):
    """Until they have ended by themselves."""

    def have_ended():
        for node in nodes:
            for path in KEYS:
                for method, query in (("PUT", ""), ("GET", ""), ("GET", "?consistency=local")):
                    try:
                        body = b"undone" if method == "PUT" else None
                        answer = node.request(method, path + query, body)
                    except OSError:
                        continue
                    assert answer.status >= 400 or answer.body == b"new", (method, path, answer)
        return not any(node.is_alive() for node in nodes)

    eventually(have_ended, "the lost nodes have left")
    assert [node.wait_exit() for node in nodes] == [0] * len(nodes)


def position_of_watch(node, group, path):
    with Events(node, "?prefix=", group=group) as watch:
        put(node, path, b"old")
        return watch.take()[0].id


@pytest.mark.smoke
def test_TwoOfThreeAreLost_OneCommandBringsAllBack_AlsoTheSecondTime(new_cluster):
    cluster = start_with_two_ranges(new_cluster)
    one = cluster[1]
    positions = {
        group: position_of_watch(one, group, path)
        for group, path in ((None, KEYS[0]), (1, KEYS[2]))
    }
    lost = [cluster[2], cluster[3]]
    for node in lost:
        node.kill()
    assert "unsafe recover --lost 2,3" in ctl(one, "node", "remove", "2", "--yes", status=1).stderr
    done = recover(one, "--lost", "2,3")
    assert (done["registry_survivor"], done["removed"], done["emptied"]) == (1, [2, 3], []), done
    assert [group["has_leader"] for group in done["groups"]] == [True] * 3
    assert [node["id"] for node in get_json(one, "/v1/nodes")["nodes"]] == [1]
    assert [member["id"] for member in get_json(one, "/v1/groups/0")["members"]] == [1]
    assert is_settled(one, [1])
    for group, position in positions.items():
        with Events(one, "?prefix=", group=group, last_event_id=position) as watch:
            assert watch.status == 410, group
    for path in KEYS:
        assert value(one, path) == b"old"
        put(one, path, b"new")

    # Together they are a majority of every former group, the registry included.
    for node in lost:
        node.start()
    assert_serves_nothing(lost)

    for node in lost:
        shutil.rmtree(node.state_dir)
        node.start()
    cluster.wait_ready()
    cluster.wait_registry(3)
    eventually(lambda: is_settled(one, [1, 2, 3]), "three replicas of everything")
    for path in KEYS:
        put(one, path, b"old")
    wait_copied(one, b"old")
    # This time they are only suspended, and continue with the leaders that they had.
    for node in lost:
        node.signal(signal.SIGSTOP)
    assert recover(one, "--lost", "2,3")["removed"] == [2, 3]
    for path in KEYS:
        put(one, path, b"new")
    for node in lost:
        node.signal(signal.SIGCONT)
    assert_serves_nothing(lost)
    assert [value(one, path) for path in KEYS] == [b"new"] * 3


def test_RegistryOfAnotherSurvivorIsNewer_ThatOneIsUsed(new_cluster):
    cluster = new_cluster(flags=FLAGS).start(5)
    put(cluster[1], KEYS[2], b"old")
    cluster[1].kill()
    made = cluster[2].ask("POST", "/v1/groups", {"id": 7, "members": [2, 3, 4]})
    assert made.status in (200, 201), made
    put(cluster[2], "/v1/groups/7/kv/k", b"seven")
    local = "/v1/groups/7/kv/k?consistency=local"
    eventually(lambda: cluster[2].request("GET", local).status == 200, "node 2 has it")
    for lost in (3, 4, 5):
        cluster[lost].kill()
    eventually(lambda: not has_registry_leader(cluster[2]), "nobody can fill node 1's registry")
    one = cluster[1].start()
    eventually(one.is_listening, "node 1 answers")
    assert recover(one, "--lost", "3,4,5")["registry_survivor"] == 2
    both = [(1, "voter"), (2, "voter")]
    eventually(lambda: members_of(one, 7) == both, "node 1 takes a lost node's place")
    # On two nodes, a learner is enough as the second copy of what the cluster places.
    placed = (both, [(1, "voter"), (2, "learner")], [(1, "learner"), (2, "voter")])
    eventually(lambda: all(members_of(one, s.id) in placed
                           for s in read_groups(one) + read_ranges(one)), "both have everything")
    assert (value(one, KEYS[2]), value(one, "/v1/groups/7/kv/k")) == (b"old", b"seven")


def test_SurvivorHasMissedASplit_ItsRangeKeepsAllKeys(new_cluster):
    """The registry knows the split, and the only copy of the range does not."""
    cluster = new_cluster(flags=FLAGS).start(5)
    one, five = cluster[1], cluster[5]
    assert one.ask("PUT", "/v1/placement", {"paused": True}).status == 200
    members = f"/v1/groups/{read_ranges(one)[0].id}/members"
    assert one.ask("PUT", members, [3, 4, 5], again=(202, 409, 503)).status == 200
    for path in KEYS:
        put(one, path, b"old")
    wait_copied(five, b"old")
    five.kill()
    assert one.ask("POST", "/v1/ranges/split", {"keys": ["m"]}).status == 200
    eventually(lambda: len(read_ranges(one)) == 2, "the registry knows the split")
    cluster[3].kill()
    cluster[4].kill()
    eventually(five.start().is_listening, "node 5 answers")
    eventually(lambda: has_registry_leader(five), "the registry has a majority")
    done = recover(one, "--lost", "3,4")
    assert (done["emptied"], done["inherited"]) == ([], [{"start": "m", "end": ""}])
    assert [value(one, path) for path in KEYS] == [b"old"] * 3
    assert one.ask("POST", "/v1/ranges/split", {"keys": ["n"]}).status == 200
    assert list(read_items(one, "/v1")) == [b"a", b"z"]


def place(node, group, members):
    answer = node.ask("PUT", f"/v1/groups/{group}/members", members, again=(202, 409, 503))
    assert answer.status == 200, answer


def test_SurvivorHasMissedASplit_WhoseOtherHalfLives_ItTakesTheNewBorders(new_cluster):
    cluster = new_cluster(flags=FLAGS).start(5)
    one, five = cluster[1], cluster[5]
    assert one.ask("PUT", "/v1/placement", {"paused": True}).status == 200
    place(one, read_ranges(one)[0].id, [3, 4, 5])
    for path in KEYS:
        put(one, path, b"old")
    wait_copied(five, b"old")
    five.kill()
    assert one.ask("POST", "/v1/ranges/split", {"keys": ["m", "t"]}).status == 200
    eventually(lambda: len(read_ranges(one)) == 3, "the registry knows the splits")
    for upper in read_ranges(one)[1:]:
        place(one, upper.id, [1, 2])
    put(one, "/v1/kv/z", b"new")
    cluster[3].kill()
    cluster[4].kill()
    eventually(five.start().is_listening, "node 5 answers")
    eventually(lambda: has_registry_leader(five), "the registry has a majority")
    assert recover(one, "--lost", "3,4")["emptied"] == []
    assert one.ask("POST", "/v1/ranges/split", {"keys": ["c"]}).status == 200
    five.kill()
    five.start().wait_ready()
    backup = cluster.folder / "backup"
    ctl(one, "backup", "save", backup)
    target = new_cluster(flags=FLAGS).start(1)[1]
    ctl(target, "backup", "restore", backup, "--yes")
    assert [value(target, path) for path in KEYS[:2]] == [b"old", b"new"]


def test_AskedNodeHasMissedAJoin_ItNamesTheNewNode_WhichRecoversBoth(new_cluster):
    cluster = new_cluster(flags=FLAGS).start(3)
    one, two = cluster[1], cluster[2]
    put(two, KEYS[0], b"old")
    assert two.ask("PUT", "/v1/placement", {"paused": True}).status == 200
    one.kill()
    four = cluster.add(4, join=two).start().wait_ready()
    place(two, read_ranges(two)[0].id, [2, 3, 4])
    put(two, KEYS[0], b"new")
    local = f"{KEYS[0]}?consistency=local"
    eventually(lambda: four.request("GET", local).body == b"new", "node 4 has it")
    two.kill()
    cluster[3].kill()
    eventually(one.start().is_listening, "node 1 answers")
    refused = one.ask("POST", "/v1/unsafe/recover", {"lost": [2, 3]}, again=(503,))
    assert refused.status == 409 and b"send this request to node 4" in refused.body, refused
    assert recover(four, "--lost", "2,3")["registry_survivor"] == 4
    assert [value(node, KEYS[0]) for node in (one, four)] == [b"new"] * 2


def test_LostNodeKeepsItsPlace_ItsOnlyCopyIsNotReplaced(new_cluster):
    cluster = start_with_two_ranges(new_cluster)
    one, three = cluster[1], cluster[3]
    assert one.ask("PUT", "/v1/placement", {"paused": True}).status == 200
    place(one, read_ranges(one)[1].id, [3])
    three.kill()
    assert recover(one, "--lost", "3", "--keep-nodes")["emptied"] == []
    three.start().wait_ready()
    assert value(one, "/v1/kv/z") == b"old"


def assert_closed_as_lost(nodes):
    """The keys from "m" on are closed, and the others are served."""
    for node in nodes:
        for request in (
            ("GET", "/v1/kv/z"),
            ("GET", "/v1/kv/z?consistency=local"),
            ("PUT", "/v1/kv/z", b"new"),
            ("DELETE", "/v1/kv?prefix=z"),
            ("GET", "/v1/kv?prefix=z"),
            ("POST", "/v1/txn", {"then": [{"get": {"key": "z"}}]}),
            ("POST", "/v1/txn", {"then": [{"get": {"key": key}} for key in "az"]}),
            ("POST", "/v1/txn", {"then": [{"delete": {"key": key}} for key in "az"]}),
        ):
            response = eventually(
                lambda node=node, request=request: (sent := node.request(*request))
                and (sent.status != 503 or b"fenced" in sent.body) and sent,
                "the new range has a leader",
            )
            assert response.status == 503 and b"--accept-loss" in response.body, (request, response)
        assert value(node, "/v1/kv/a") == b"old"
        assert node.ask("GET", "/v1/kv?prefix=a").status == 200
        assert "keys_lost" in node.request("GET", "/v1/health").text()


def test_OnlyCopyIsLost_RangeStartsEmpty_AndIsRestoredAlone(new_cluster):
    cluster = start_with_two_ranges(new_cluster)
    one, three = cluster[1], cluster[3]
    backup = cluster.folder / "backup"
    assert one.ask("PUT", "/v1/placement", {"paused": True}).status == 200
    assert one.ask("POST", "/v1/groups", {"id": 7, "members": [3]}).status in (200, 201)
    put(three, "/v1/groups/7/kv/k", b"seven")
    former = read_ranges(one)[1].id
    members = f"/v1/groups/{former}/members"
    assert one.ask("PUT", members, [3], again=(202, 409, 503)).status == 200
    ctl(one, "backup", "save", backup)
    last_etag = put(one, "/v1/kv/y", b"after the backup")
    position = position_of_watch(one, None, "/v1/kv/z")
    three.kill()
    refused = ctl(one, "node", "remove", "3", "--yes", status=1).stderr
    assert "only copy" in refused and "unsafe recover --lost 3" in refused
    # A new, empty member must not hide the loss.
    ctl(one, "node", "remove", "3", "--yes", "--force", "--no-wait")
    done = recover(one, "--lost", "3")
    assert done["gone"] == ["7", str(former)] and done["emptied"] == [{"start": "m", "end": ""}]
    ctl(one, "-g", "1", "member", "set", "1,2")  # Accepts that group 1 has lost a voter.
    assert_closed_as_lost(cluster.others(three))
    (fence,) = get_json(one, "/v1/fences")["fences"]
    refused = ctl(one, "fence", "lift", fence["id"], "--half-applied", status=4).stderr
    assert f"fence lift {fence['id']} --accept-loss" in refused
    ctl(one, "fence", "lift", fence["id"], "--accept-loss")
    eventually(lambda: get_json(one, "/v1/health")["status"] == "ok", "health")
    assert (value(one, "/v1/kv/z"), value(one, "/v1/groups/7/kv/k")) == (404, 404)
    with Events(one, "?prefix=", group=None, last_event_id=position) as watch:
        assert watch.status == 410
    assert put(one, "/v1/kv/y", b"new") > last_etag + 1
    put(one, "/v1/kv/a", b"new")

    restore = ("backup", "restore", backup, "--yes")
    assert "--only" in ctl(one, *restore, status=4).stderr
    assert "--merge" in ctl(one, *restore, "--only", str(former), status=4).stderr
    ctl(one, *restore, "--only", "8", status=3)
    ctl(one, *restore, "--start", "z", "--end", "y", status=2)
    ctl(one, *restore, "--only", "7", "--start", "z")
    keys = {key: item.value for key, item in read_items(one, "/v1").items()}
    assert keys == {b"a": b"new", b"y": b"new", b"z": b"old"}
    assert value(one, "/v1/groups/7/kv/k") == b"seven"
    assert one.ask("POST", "/v1/ranges/split", {"keys": ["x"]}).status == 200
    ctl(one, "backup", "save", cluster.folder / "again")


def test_GroupIsDeletedWhileItsOnlyVoterIsDown_ItTakesNoWrite(new_cluster):
    cluster = new_cluster(flags=FLAGS).start(3)
    one, three = cluster[1], cluster[3]
    assert one.ask("POST", "/v1/groups", {"id": 7, "members": [3]}).status in (200, 201)
    put(three, "/v1/groups/7/kv/k", b"seven")
    three.kill()
    assert one.ask("DELETE", "/v1/groups/7?wait=0s").status in (200, 202)
    # Until node 2 continues, nobody can tell node 3.
    cluster[2].signal(signal.SIGSTOP)
    one.signal(signal.SIGSTOP)
    eventually(three.start().is_listening, "node 3 answers")
    try:
        early = three.request("PUT", "/v1/groups/7/kv/k", b"undone", timeout=0.2).status
    except TimeoutError:
        early = None
    cluster[2].signal(signal.SIGCONT)
    one.signal(signal.SIGCONT)
    assert early != 204
    assert three.ask("PUT", "/v1/groups/7/kv/k", b"undone").status == 404


def test_ForceNewCluster_ActsOnce_AndHealthShowsTheGap(new_cluster):
    cluster = start_with_two_ranges(new_cluster)
    one = cluster[1]
    assert one.ask("PUT", "/v1/placement", {"paused": True}).status == 200
    members = f"/v1/groups/{read_ranges(one)[1].id}/members"
    assert one.ask("PUT", members, [2, 3], again=(202, 409, 503)).status == 200
    last_etag = put(one, "/v1/kv/z", b"lost")
    eventually(lambda: one.metric("multiraft_groups") == 3, "node 1 has destroyed its copy")
    cluster.kill_all()

    def cluster_after_start(*flags):
        one.kill()
        return get_json(one.start(flags).wait_ready(), "/v1/cluster")["id"]

    first = cluster_after_start("-force_new_cluster")
    health = one.request("GET", "/v1/health").json()
    assert health["status"] == "unavailable" and "gaps in the keyspace" in str(health), health
    assert recover(one)["emptied"] == [{"start": "m", "end": ""}]
    assert_closed_as_lost([one])
    ctl(one, "fence", "lift", "lost", "--accept-loss")
    assert put(one, "/v1/kv/z", b"new") > last_etag
    assert cluster_after_start("-force_new_cluster") == first
    one.wait_logged("-force_new_cluster is ignored")
    assert cluster_after_start() == first
    assert cluster_after_start("-force_new_cluster") != first
    assert [value(one, path) for path in KEYS] == [b"old", b"new", b"old"]


def test_ForceNewRegistry_ActsOnce(new_cluster):
    cluster = new_cluster(flags=FLAGS).start(3)
    one = cluster[1]
    cluster.kill_all()
    one.start(["-force_new_registry"]).wait_logged("group 0 works again")
    one.stop()
    one.start(["-force_new_registry"]).wait_logged("-force_new_registry is ignored")
    assert recover(one, "--lost", "2,3")["removed"] == [2, 3]
    one.stop()
    one.start().wait_ready().stop()
    one.start(["-force_new_registry"])
    assert one.wait_exit() == 3, "it is armed again, and group 0 has a leader"


def test_Backup_WithoutRedirects_KeepsStickyBordersAndThePause(new_cluster):
    cluster = new_cluster(flags=[*FLAGS, "-redirect=false"]).start(2)
    one = cluster[1]
    assert one.ask("POST", "/v1/groups", {"id": 7, "members": [2]}).status in (200, 201)
    put(cluster[2], "/v1/groups/7/kv/k", b"seven")
    split = {"keys": ["m"], "sticky_seconds": 3600}
    assert one.ask("POST", "/v1/ranges/split", split).status == 200
    for paused in (False, True):
        assert one.ask("PUT", "/v1/placement", {"paused": paused}).status == 200
        backup = cluster.folder / f"backup-{paused}"
        ctl(one, "backup", "save", backup)
        target = new_cluster(flags=[*FLAGS, "-merge"]).start(1)[1]
        ctl(target, "backup", "restore", backup, "--yes")
        assert value(target, "/v1/groups/7/kv/k") == b"seven"
        assert get_json(target, "/v1/placement")["paused"] == paused
        assert target.ask("PUT", "/v1/placement", {"paused": False}).status == 200
        why = f"/v1/ranges/{read_ranges(target)[0].id}"
        eventually(lambda t=target, why=why: "was requested" in str(get_json(t, why)), "sticky")


def test_LongBinaryPrefix_HasASecondPage(cluster):
    node = cluster[1]
    prefix = b"\xfe" * 4090
    keys = [prefix + b"%04d" % n for n in range(1001)]
    quoted = urllib.parse.quote_from_bytes
    for first in range(0, len(keys), 100):
        puts = [{"put": {**bytes_field("key", key), "value": ""}} for key in keys[first:][:100]]
        assert node.ask("POST", "/v1/groups/1/txn", {"then": puts}).status == 200
    for order, expected in (("asc", keys[1]), ("desc", keys[-2])):
        first = f"/v1/groups/1/kv?prefix={quoted(prefix)}&limit=1&order={order}"
        token = get_json(node, first)["next_page_token"]
        second = get_json(node, f"{first}&page_token={token}")
        assert bytes_of(second["items"][0], "key") == expected
    start, end = os.fsdecode(prefix), os.fsdecode(prefix + b"9")
    for bounds in ([start], ["--start", start, "--end", end]):
        listed = ctl(node, "-g", "1", "scan", "--keys-only", *bounds).stdout
        assert len(listed.splitlines()) == len(keys)
    assert node.ask("DELETE", f"/v1/groups/1/kv?prefix={quoted(prefix)}").status in (200, 204)


class AbsorbBlocker:
    """Filters for proxies in front of all Raft ports. The first node to which the absorb entry of a
    merge is sent becomes the victim, and receives nothing more until `is_blocking` is cleared.

    The victim is a follower, and it has said that it is ready for the merge.
    """

    # The start of a "keeping absorb" of the first range (docs/formats/kv.md).
    ABSORB = struct.pack("<BBHQ", 1, 23, 0, 2**62)

    def __init__(self):
        self.lock = threading.Lock()
        self.victim = None
        self.is_blocking = True

    def new_filter(self, node):
        recent = b""

        def passes(piece):
            nonlocal recent
            recent = recent[-len(self.ABSORB):] + piece
            with self.lock:
                if self.victim is None and self.ABSORB in recent:
                    self.victim = node
                return not (self.is_blocking and self.victim is node)

        return passes


def test_SurvivorThatMissedAMerge_ServesAllKeys(new_cluster):
    cluster, blocker = new_cluster(flags=FLAGS), AbsorbBlocker()
    with contextlib.ExitStack() as proxies:
        for node_id in (1, 2, 3):
            node = cluster.add(node_id, join=cluster.nodes.get(1))
            proxy = TcpProxy(node.raft_port, lambda node=node: blocker.new_filter(node))
            proxies.enter_context(proxy)
            node.flags += [f"-advertise_raft={proxy.address}", f"-gossip=:{node.raft_port}"]
        fill_two_ranges(cluster.start_added())
        assert cluster[1].ask("PUT", "/v1/placement", {"paused": True}).status == 200
        four = cluster.add(4, join=cluster[1]).start().wait_ready()
        left = eventually(lambda: read_ranges(four)[1:] and read_ranges(four)[0].id, "two ranges")

        def is_absorbing():
            four.request("POST", f"/v1/ranges/{left}/merge?wait=100ms", timeout=40)
            return blocker.victim

        survivor = eventually(is_absorbing, "the absorb entry is sent")
        survivor.kill()
        eventually(lambda: len(read_ranges(four)) == 1, "the merge")
        last_etag = put(four, "/v1/kv/z", b"lost")
        lost = [n for n in (1, 2, 3) if n != survivor.id]
        for node_id in lost:
            cluster[node_id].kill()
        blocker.is_blocking = False
        eventually(survivor.start().is_listening, "the survivor")
        eventually(lambda: not has_registry_leader(four), "no leader")

        assert not recover(four, "--lost", ",".join(map(str, lost))).get("emptied")
        assert [value(four, path) for path in KEYS[:2]] == [b"old", b"old"]
        assert len(read_ranges(four)) == 2, "the recovery has undone the merge"
        assert put(four, "/v1/kv/z", b"new") > last_etag
        assert four.ask("POST", "/v1/ranges/split", {"keys": ["c", "t"]}).status == 200
        ctl(four, "backup", "save", cluster.folder / "backup")
        cluster.kill_all()
    target = new_cluster(flags=FLAGS).start(1)[1]
    ctl(target, "backup", "restore", cluster.folder / "backup", "--yes")
    assert [value(target, path) for path in KEYS[:2]] == [b"old", b"new"]
