"""A cluster below the minimum version for serving, whose version a missing node holds back."""

import concurrent.futures
import re
import struct
import subprocess
from typing import Any

import pytest
import test_first_release
from archives import wait_newest_version
from contents import get_json, group_space, read_items
from expected import Expected
from first_release import OLD_RECIPES
from harness import BIN, ROOT, Cluster, Node, eventually, run_to_exit
from old_release import OLD, needs_old_release
from packing import EXPECTED, TESTDATA, unpack
from raft_wire import MESSAGES, RaftConnection
from security import Directory
from stores import Store, Tenant, b64, etcd_host

UNSUPPORTED = 16
UPGRADE_PATH = "first upgrade all nodes to 0.5.0"
HOLD = "MULTIRAFT_HOLD_CLUSTER_VERSION"
FLAGS = ["-election_ms=1000"]
IMPATIENT = {"Multiraft-Leader-Wait": "0"}
VERSIONS = {"b6a4667": 2, "85f7587": 3, "4b7b4aa": 4, "5abda7d": 5}
# Each of these would give a client data, or would add some.
CLOSED = [
    ("PUT", "/1"),
    ("GET", "/1/key"),
    ("GET", "/v1/groups/1/kv/key?consistency=local"),
    ("GET", "/v1/groups/1/watch"),
    ("PUT", "/v1/kv/key"),
    ("POST", "/v1/txn"),
    ("GET", "/v1/watch"),
    ("PUT", "/mgmt/groups"),
    ("POST", "/v1/ranges/split"),
    ("POST", "/v1/ranges/cut"),
    ("GET", "/v1/groups/1/backup"),
    ("POST", "/v1/groups/1/load"),
    ("GET", "/v1/restores"),
]

each_release = pytest.mark.parametrize("release", VERSIONS)


@pytest.fixture(autouse=True)
def own_network(is_isolated: bool) -> None:
    if not is_isolated:
        pytest.skip("the nodes would call their former ports, and a network namespace needs root")


def add_recorded_nodes(cluster: Cluster, release: str) -> Expected:
    unpack(TESTDATA / release / "three-nodes.tar.xz", cluster.folder)
    for number in (1, 2, 3):
        cluster.add(number, flags=FLAGS)
    for node in cluster:  # All have new ports.
        node.join = ",".join(other.raft_address for other in cluster)
    return Expected.load(cluster.folder / EXPECTED)


def start(*nodes: Node) -> None:
    for node in nodes:
        node.start()
    for node in nodes:
        node.wait_ready()


def start_without(missing: Node, *nodes: Node) -> str:
    """Returns how the nodes name the missing one, once it is all that they wait for."""
    awaited = f"cannot rise without node {missing.id}."
    for node in nodes:
        node.start()
    for node in nodes:
        eventually(
            lambda: node.is_listening() and awaited in problem(node, "version_too_low"),
            f"node {node.id} waits for node {missing.id}",
        )
    return awaited


def version_of(node: Node) -> int:
    return int(get_json(node, "/v1/cluster")["cluster_version"])


def problem(node: Node, code: str) -> str:
    """The text of that problem in the node's health, or nothing."""
    problems = node.request("GET", "/v1/health").json().get("problems", [])
    return "".join(f"{p['summary']}. {p['advice']}" for p in problems if p["code"] == code)


def ctl(node: Node, *words: object, status: int = 0) -> str:
    command = [str(BIN / "multiraftctl"), "--endpoints", node.url, *map(str, words)]
    done = subprocess.run(command, capture_output=True, text=True, timeout=180, check=False)
    assert done.returncode == status, done
    return done.stdout + done.stderr


def check_closed(node: Node, awaited: str) -> None:
    with concurrent.futures.ThreadPoolExecutor(len(CLOSED)) as pool:  # Each waits for a while.
        responses = list(pool.map(lambda each: node.request(*each, timeout=60), CLOSED))
    for request, refused in zip(CLOSED, responses):
        assert (refused.status, refused.json()["code"]) == (503, "upgrade_needed"), request
        assert awaited in refused.json()["detail"]
    hurried = node.request("PUT", "/v1/kv/key", b"v", {"Multiraft-Timeout": "1000"})
    assert (hurried.status, hurried.json()["outcome"]) == (503, "not_applied")
    unready = node.request("GET", "/readyz")
    assert unready.status == 503 and awaited in unready.text()
    assert get_json(node, "/v1/health")["status"] == "unavailable"
    assert node.metric("multiraft_cluster_version") == version_of(node) < 6
    assert "cluster version" in ctl(node, "cluster", "status")
    assert node.raft_address in ctl(node, "node", "list")
    node.wait_logged(awaited)


@pytest.mark.smoke
@each_release
def test_DeadNode_IsNamedAndRemoved_AndThenAllDataIsServed(cluster: Cluster, release: str) -> None:
    expected = add_recorded_nodes(cluster, release)
    first, second, dead = cluster
    check_closed(first, start_without(dead, first, second))
    assert version_of(first) == VERSIONS[release]

    identity = (dead.state_dir / "node").read_bytes()
    cluster_id, _, high, low, _, boots = struct.unpack_from("<QQQQIQ", identity, 13)
    with RaftConnection(first.raft_port) as connection:  # It sends the handshake of that release.
        reply = connection.greet(
            MESSAGES, cluster_id, dead.id, to=first.id, state=(high, low), boot_count=boots + 1,
            version=5 if release == "5abda7d" else 0,
        )
    assert reply["code"] == UNSUPPORTED
    assert "node 3 is too old" in reply["text"] and UPGRADE_PATH in reply["text"]
    eventually(lambda: "take part: 3 (" in problem(first, "nodes_too_old"), "health names it")

    # The recorded rules ask for three voters, which two nodes cannot have.
    ctl(second, "node", "remove", dead.id, "--yes", "--force")
    for node in (first, second):
        node.wait_ready()
        node.wait_logged("serving clients")
        assert not problem(node, "version_too_low") and not problem(node, "nodes_too_old")
    expected.wait_overdue_keys_gone(first)
    expected.check_replays(first)
    expected.check_keys(first)
    across = {"then": [{"put": {"key": key, "value": "v"}} for key in "az"]}
    assert first.ask("POST", "/v1/txn", across, {"Idempotency-Key": "across"}).status == 200


@pytest.mark.smoke
def test_DeadNodeOfThePreview_IsRemovedAfterItsGroupWasRecovered(cluster: Cluster) -> None:
    recipe = next(each for each in OLD_RECIPES if each.nodes == 3)
    expected: Any = test_first_release.unpack(cluster, recipe)
    dead, second, third = cluster
    third.join = second.raft_address
    check_closed(second, start_without(dead, second, third))
    assert version_of(second) == 1

    # Group 4 has the voters 1 and 3.
    refused = second.ask("DELETE", f"/v1/nodes/{dead.id}")
    assert refused.status == 409 and "unsafe recover --lost 1" in refused.text()
    ctl(second, "unsafe", "recover", "--lost", dead.id, "--yes")
    ctl(second, "node", "remove", dead.id, "--yes")
    second.wait_nodes([2, 3])
    del cluster.nodes[dead.id]
    cluster.wait_ready()
    expected["voters"] |= {"1": [2, 3], "2": [2, 3], "4": [2, 3]}
    test_first_release.check(cluster, expected)


@pytest.mark.smoke
@each_release
def test_OnlySurvivor_IsRecovered_AndThenServes(cluster: Cluster, release: str) -> None:
    expected = add_recorded_nodes(cluster, release)
    survivor = cluster[1].start()
    eventually(lambda: survivor.is_listening() and problem(survivor, "version_too_low"), "health")
    assert survivor.request("GET", "/1/key?consistency=local", headers=IMPATIENT).status == 503
    ctl(survivor, "unsafe", "recover", "--lost", "2,3", "--yes")
    if VERSIONS[release] < 3:  # The recovery has kept the lost nodes.
        for lost in (2, 3):
            ctl(survivor, "node", "remove", lost, "--yes", "--force", "--no-wait")
    survivor.wait_ready()
    assert read_items(survivor, group_space(1)) == expected.spaces[group_space(1)]


@pytest.mark.smoke
def test_Requests_WaitForTheLastNode_AndARestartNeedsNoRegistry(cluster: Cluster) -> None:
    add_recorded_nodes(cluster, "85f7587")
    first, second, last = cluster
    start_without(last, first, second)

    def put_without_a_retry_after_the_start() -> int:
        while True:
            was_started = last.is_alive() and last.is_listening()
            response = first.put(1, "early", "value")
            if response.status != 503 or was_started:
                return int(response.status)

    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        written = pool.submit(put_without_a_retry_after_the_start)
        last.start()
        assert written.result() == 204
    wait_newest_version(first)
    assert first.read(1, "early").body == b"value\n"

    assert first.stop() == 0
    cluster.kill_all()
    eventually(first.start().is_listening, "node 1 listens")
    assert first.request("GET", "/1/early?consistency=local").body == b"value\n"
    assert not problem(first, "version_too_low")


@needs_old_release
def test_SecureCluster_AdmitsItsUsers_AndItsStoreKeepsItsLeases(cluster: Cluster) -> None:
    """The old release serves at version 4, and so can add a user and a store."""
    add_recorded_nodes(cluster, "4b7b4aa")
    first, second, last = cluster
    cluster.security = Directory(cluster.folder / "security", OLD)
    for node in cluster:
        node.secure(cluster.security)
        node.flags.append(f"-etcd={etcd_host(node.id)}")
    first.bin = second.bin = OLD
    start(first, second)
    store = Store.create(cluster, [1, 2], Tenant(cluster.folder / "tenant"))
    tokens = []
    for name in ("ann", "bob"):
        user = f"/v1/auth/users/{name}"
        assert first.ask("PUT", user, {"grants": [{"role": "monitor"}]}).status == 200
        token = first.ask("POST", f"{user}/tokens").json()["token"]
        tokens.append({"Authorization": f"Bearer {token}"})
    lease = store.call("lease/grant", {"TTL": 6})["ID"]
    store.call("kv/put", {"key": b64("held"), "value": b64("v"), "lease": lease})
    for node in (first, second):
        node.kill()
        node.bin = BIN
    awaited = start_without(last, first, second)

    assert first.ask("DELETE", "/v1/auth/users/bob").status == 204
    assert [first.ask("GET", "/v1/health", headers=each).status for each in tokens] == [200, 401]
    for _ in range(2):  # Each call waits for five seconds, so together they outlast the lease.
        status, refusal = store.post("kv/range", {"key": b64("held")})
        assert status == 503 and awaited in refusal["message"]
    last.start()
    assert store.get("held") == b"v"
    eventually(lambda: store.get("held") is None, "the lease expires")


@pytest.mark.smoke
@pytest.mark.parametrize("hold", ["5", "6"])
def test_HeldClusterOfTheLastRelease_IsRefusedWithTheRemedy(cluster: Cluster, hold: str) -> None:
    unpack(TESTDATA / "fd1ecbc" / "version-held.tar.xz", cluster.folder)
    node = cluster.add(1, flags=FLAGS)
    for check in (["-check_config"], []):
        status, said = run_to_exit([*node.command()[1:], *check], {HOLD: hold})
        assert status != 0 and UPGRADE_PATH in said
    status, said = run_to_exit([*node.command()[1:], "-check_config"], {HOLD: "0"})
    assert status == 0 and UPGRADE_PATH in said
    start(node)
    Expected.load(cluster.folder / EXPECTED).check(node)


@needs_old_release
def test_NewNodeInAHeldCluster_StaysOut_UntilItTakesTheUpgradePath(cluster: Cluster) -> None:
    for number in (1, 2, 3):
        cluster.add(number, cluster.nodes.get(1), FLAGS).bin = OLD
    cluster[1].env[HOLD] = "5"
    holder, other, upgraded = cluster.start_added()
    holder.write(1, "key", "value")

    def restart(node: Node, binaries: Any) -> Node:
        assert node.stop() == 0
        node.bin = binaries
        return node.start()

    restart(upgraded, BIN).wait_logged(UPGRADE_PATH)
    eventually(
        lambda: upgraded.is_listening() and UPGRADE_PATH in problem(upgraded, "nodes_too_old"),
        "health",
    )
    other.write(1, "key", "later")
    assert version_of(other) == 5

    restart(upgraded, OLD).wait_ready()
    del holder.env[HOLD]
    restart(holder, OLD).wait_ready()
    upgraded.wait_logged("the cluster works with version 6")
    restart(upgraded, BIN).wait_ready()
    assert upgraded.read(1, "key").body == b"later\n"
    assert not problem(upgraded, "nodes_too_old")


@pytest.mark.smoke
def test_Kubernetes_StartsAndConnectsPodsThatAreNotReady() -> None:
    """No pod of an old cluster is ready before the last one has started."""
    manifest = (ROOT / "packaging/container/kubernetes.yaml").read_text()
    assert "podManagementPolicy: Parallel" in manifest
    assert "publishNotReadyAddresses: true" in manifest
    fatal_probes = re.findall(r"(?:startup|liveness)Probe:.*?path: \"?(/\w+)", manifest, re.DOTALL)
    assert set(fatal_probes) == {"/livez"}
