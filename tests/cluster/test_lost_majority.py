"""Follows docs/operate/lost-majority.md after the permanent loss of a majority."""

import shutil
import subprocess

from harness import BIN, NOT_YET, PORTS, eventually

FLAGS = ("-log_segment_mb=13", "-election_ms=500", "-heartbeat_ms=50")


def ctl(node, *arguments, status=0):
    command = [BIN / "multiraftctl", "--endpoints", node.url, *arguments]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == status, (arguments, done)
    return done.stdout + done.stderr


def has_registry_leader(node):
    return node.request("GET", "/v1/cluster").json().get("registry_leader")


def value(node, path):
    answer = node.ask("GET", path, again=NOT_YET)
    assert answer.status == 200, answer
    return answer.body


def test_TwoOfThreeNodesAreLost_GroupsAndRangesGoOn_AndTheLostDoNoHarm(new_cluster):
    cluster = new_cluster(flags=FLAGS).start(3)
    one = cluster[1]
    eventually(lambda: one.request("PUT", "/v1/kv/a", b"in a range").status == 204, "a range")
    ranges = lambda: one.request("GET", "/v1/ranges").json()["ranges"]  # noqa: E731
    eventually(lambda: len(ranges()[0]["members"]) == 3, "the range has three replicas")
    split = one.ask("POST", "/v1/ranges/split", {"keys": ["m"]})
    assert split.status == 200, split
    # The survivor's copy of the registry has to know both halves.
    eventually(lambda: [len(r["members"]) for r in ranges()] == [3, 3], "two ranges")
    assert one.ask("PUT", "/v1/kv/z", b"in another").status == 204
    etag = one.ask("PUT", "/v1/groups/1/kv/k", b"old").headers["ETag"]
    # A write needs only a majority, which may be the two nodes that are about to be lost.
    for path in ("/v1/kv/a", "/v1/kv/z", "/v1/groups/1/kv/k"):
        local = f"{path}?consistency=local"
        eventually(lambda local=local: one.request("GET", local).status == 200, "node 1 has it")
    refused = ctl(one, "unsafe", "recover", "--lost", "2,3", "--yes", status=1)
    assert "nothing is lost there" in refused

    for node in (cluster[2], cluster[3]):
        node.kill()
    eventually(lambda: not has_registry_leader(one), "the registry has lost its leader")
    ctl(one, "unsafe", "recover", "--lost", "2,3", status=2)  # Nobody has agreed.
    shown = ctl(one, "unsafe", "recover", "--lost", "2,3", "--yes", "--keep-nodes")
    assert shown.count("yes") == 3, shown
    one.wait_ready()
    assert value(one, "/v1/groups/1/kv/k") == b"old"
    assert (value(one, "/v1/kv/a"), value(one, "/v1/kv/z")) == (b"in a range", b"in another")
    written = one.ask("PUT", "/v1/groups/1/kv/k", b"new", {"If-Match": etag}, again=(503,))
    assert written.status == 204, written
    assert one.ask("PUT", "/v1/kv/z", b"new").status == 204
    assert "nothing needs to be recovered" in ctl(
        one, "unsafe", "recover", "--lost", "2,3", "--yes", status=1
    )

    # They come back after all, with a majority of the former group between them.
    for node in (cluster[2], cluster[3]):
        node.start()
    cluster.wait_voters(1, [1, 2, 3])
    for node in cluster:
        eventually(lambda node=node: value(node, "/v1/groups/1/kv/k") == b"new", "one history")
        eventually(lambda node=node: value(node, "/v1/kv/z") == b"new", "of ranges too")
    assert "nothing" not in ctl(one, "unsafe", "rebuild-registry", "--dry-run")


def reachable(node):
    try:
        return node.request("GET", "/livez", timeout=2).status == 200
    except OSError:
        return False


def test_MajorityOfAGroupIsLost_TheRegistryWorks_LostNodesAreReplaced(new_cluster):
    cluster = new_cluster(flags=FLAGS).start(5)
    one = cluster[1]
    group_zero = lambda: one.request("GET", "/v1/groups/0").json()["members"]  # noqa: E731
    eventually(lambda: sum(m["type"] == "voter" for m in group_zero()) == 5, "five voters")
    made = one.ask("PUT", "/mgmt/groups", {"GroupID": 7, "IDs": [1, 4, 5]})
    assert made.status == 200, made
    one.write(7, "k", "v")
    eventually(lambda: one.get(7, "k").text() == "v\n", "node 1 has it")
    for node in (cluster[4], cluster[5]):
        node.kill()
    eventually(lambda: one.put(1, "k", "v").status == 204, "group 1 and the registry go on")
    ctl(one, "unsafe", "recover", "--lost", "4,5", "--yes", "--keep-nodes")
    assert value(one, "/v1/groups/7/kv/k") == b"v"
    for lost in ("4", "5"):
        ctl(one, "node", "remove", lost, "--yes", "--no-wait")
    new_voters = [{"id": n, "type": "voter"} for n in (1, 2, 3)]
    eventually(
        lambda: [{"id": m["id"], "type": m["type"]} for m in one.members(7)] == new_voters,
        "replaced",
    )


def test_NewClusterFromOneStateDirectory_DoesNotMixWithTheFormerOne(new_cluster):
    cluster = new_cluster(flags=FLAGS).start(3)
    one = cluster[1]
    one.write(1, "k", "v")
    eventually(lambda: one.get(1, "k").text() == "v\n", "node 1 has it")
    former = one.request("GET", "/v1/cluster").json()["id"]
    one.kill()
    one.start(["-force_new_cluster"]).wait_ready()
    assert one.request("GET", "/v1/cluster").json()["id"] != former
    eventually(lambda: [m["id"] for m in one.members(1)] == [1], "the group is node 1's alone")
    one.write(1, "k", "new")
    # The others still run, and take it for one of them.
    cluster[2].write(1, "k", "former")
    one.stop()
    one.start().wait_ready()
    assert one.read(1, "k").text() == "new\n"
    assert cluster[3].read(1, "k").text() == "former\n"
    # One of them joins with an empty disk, and only so.
    cluster[3].kill()
    cluster[3].join = one.raft_address
    cluster[2].kill()
    cluster[3].start()
    assert cluster[3].wait_exit() == 3
    shutil.rmtree(cluster[3].state_dir)
    cluster[3].start().wait_ready()
    eventually(lambda: cluster[3].get(1, "k").text() == "new\n", "it has the new history")


def test_RestoredCopyOfAllDirectories_OnOtherAddresses_FindsItselfByJoin(new_cluster):
    cluster = new_cluster(flags=FLAGS).start(3)
    cluster[1].write(1, "k", "v")
    for node in cluster:
        node.stop()
    for node in cluster:
        copy = cluster.folder / "copies" / str(node.id)
        shutil.copytree(node.state_dir, copy)
        node.state_dir = copy
        node.raft_port, node.api_port = PORTS.take(), PORTS.take()
    for node in cluster:
        node.join = ",".join(other.raft_address for other in cluster)
        node.start()
    cluster.wait_ready()
    for node in cluster:
        assert node.read(1, "k").text() == "v\n"
        eventually(lambda node=node: node.put(1, f"by-{node.id}", "v").status == 204, "it writes")
