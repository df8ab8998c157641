"""State directories of 17b2f40 are converted at the first start, and open whole."""

import json
import pathlib
import subprocess
import tarfile

import pytest
from contents import SHARDED, compare_replicas, get_json, group_space, key_path, read_items
from first_release import OLD_RECIPES, path_of
from harness import BIN, NOT_YET, eventually

ARCHIVES = pathlib.Path(__file__).parent / "testdata/17b2f40"


def unpack(cluster, recipe):
    with tarfile.open(ARCHIVES / f"{recipe.name}.tar.xz") as tar:
        tar.extractall(cluster.folder)
    for number in range(1, recipe.nodes + 1):
        node = cluster.add(number, flags=[f"-engine={recipe.engine}", "-election_ms=2000"])
        node.raft_port, node.api_port = 8079 + number, 9089 + number
        node.join = cluster[1].raft_address if number > 1 else None
    return json.loads((cluster.folder / "expected.json").read_text())


def check(cluster, expected):
    for group, voters in expected["voters"].items():
        cluster.wait_voters(int(group), voters)
        cluster.wait_serving(int(group), voters)
        for voter in voters:
            items = read_items(cluster[voter], group_space(int(group)))
            found = {key.hex(): [item.value.hex(), item.etag] for key, item in items.items()}
            assert found == expected["keys"][group], f"group {group} on node {voter}"


def registry_of(node):
    groups = get_json(node, "/v1/groups")["groups"]
    return {g["id"]: [m["replica"] for m in g["members"]] for g in groups}


def wait_upgraded(cluster):
    def is_done():
        told = get_json(cluster[1], "/v1/cluster")
        return told["cluster_version"] == told["supported_versions"]["max"]

    eventually(is_done, "the cluster version rises")
    for node in cluster:
        eventually(lambda n=node: registry_of(n) == registry_of(cluster[1]), "equal registries")
        node.wait_nodes(list(cluster.nodes))
        assert not list(node.state_dir.glob("damaged-*")), "it was taken for an older state"


def write_more(cluster, expected):
    for group, keys in expected["keys"].items():
        node = cluster[expected["voters"][group][0]]
        key = b"again"
        condition = {"If-Match": f'"{keys[key.hex()][1]}"'} if keys else {}
        answer = node.ask("PUT", path_of(int(group), key), b"new", condition, again=NOT_YET)
        assert answer.status == 204, answer
        keys[key.hex()] = [b"new".hex(), int(answer.headers["ETag"].strip('"'))]
    assert cluster[1].ask("PUT", key_path(SHARDED, b"k"), b"v").status == 204
    assert cluster[1].ask("PUT", "/mgmt/groups", {"GroupID": 77, "IDs": [1]}).status == 200
    expected["keys"]["77"], expected["voters"]["77"] = {}, [1]


@pytest.fixture(autouse=True)
def own_network(is_isolated):
    if not is_isolated:
        pytest.skip("the nodes use their former ports, and a network namespace needs root")


@pytest.mark.smoke("*-stopped", "*-killed", "logs-only", "three-nodes")
@pytest.mark.parametrize("recipe", OLD_RECIPES, ids=lambda recipe: recipe.name)
def test_FirstRelease_OpensWhole(cluster, recipe):
    expected = unpack(cluster, recipe)
    for _ in range(2):
        for node in cluster:
            node.start()
        cluster.wait_ready()
        check(cluster, expected)
        wait_upgraded(cluster)
        compare_replicas(cluster)
        write_more(cluster, expected)
        cluster.kill_all()
    for node in cluster:
        assert node.log_path.read_text().count("state directory converted") == 1
        subprocess.run([BIN / "multiraft-log", "verify", node.state_dir], check=True)


def test_FirstRelease_WithoutOneNode_WaitsForIt(cluster):
    expected = unpack(cluster, next(r for r in OLD_RECIPES if r.nodes == 3))
    for number in (2, 3):
        cluster[number].start()
    for number in (2, 3):
        cluster[number].wait_logged("cannot rise without node 1.")
    cluster[1].start()
    cluster.wait_ready()
    check(cluster, expected)
    wait_upgraded(cluster)


@pytest.mark.parametrize("damage", ["cut", "deleted"])
def test_FirstRelease_IncompleteCopy_IsRefused_AndOpensOnceItIsWhole(cluster, damage):
    expected = unpack(cluster, next(r for r in OLD_RECIPES if r.name == "logs-only"))
    node = cluster[1]
    segment = node.state_dir / "log/1/0000000000000001.seg"
    whole = segment.read_bytes()
    if damage == "cut":
        segment.write_bytes(whole[: len(whole.rstrip(b"\0")) // 2])
    else:
        segment.unlink()
    for _ in range(2):
        assert node.start().wait_exit() == 3
        assert "was not converted" in node.tail()
    segment.write_bytes(whole)
    node.start().wait_ready()
    check(cluster, expected)


def test_FirstRelease_WrongEngine_IsRefusedBeforeAnythingChanges(cluster):
    expected = unpack(cluster, next(r for r in OLD_RECIPES if r.name == "memory-killed"))
    node = cluster[1]
    identity = (node.state_dir / "node").read_bytes()
    assert node.start(["-engine=rocksdb"]).wait_exit() == 2
    assert "-engine=memory" in node.tail() and "can still use it" in node.tail()
    assert (node.state_dir / "node").read_bytes() == identity
    told = subprocess.run([BIN / "multiraft-log", "inspect", node.state_dir], capture_output=True)
    assert b"earlier release" in told.stdout + told.stderr
    node.start().wait_ready()
    check(cluster, expected)
