"""What clients and operators see of a store's member while it stops, restarts or moves."""

import random
import signal
import subprocess

import pytest

import stores
from harness import eventually
from stores import Store, b64, without_proxy
from test_backup import ctl
from test_etcd_ports import (
    DATA,
    END_STREAM,
    GOAWAY,
    HEADERS,
    PUT,
    PUT_KEY,
    VERSION,
    RawGrpc,
    connect,
    exchange,
    has_ended,
    message,
    open_watch,
)

SERVING, NOT_SERVING = 1, 2


@pytest.fixture(scope="module")
def nodes(new_shared_cluster):
    return stores.start_with_stores(new_shared_cluster())


class RunningCalls:
    """A watch, and a put whose last byte is held back until the server drains the connection."""

    def __init__(self, store, node_id):
        self.client = RawGrpc(connect(store, node_id))
        self.client.begin(PUT, message(PUT_KEY)[:-1], flags=0)
        self.put = self.client.stream
        self.client.begin("/etcdserverpb.Watch/Watch", message(b"\x0a\x05" + PUT_KEY), flags=0)
        self.watch = self.client.stream
        self.client.wait_for(DATA, self.watch)

    def expect_drain(self):
        statuses = {}
        while len(statuses) < 2:
            kind, stream, fields = self.client.receive()
            if kind == GOAWAY:
                self.client.send(DATA, END_STREAM, self.put, PUT_KEY[-1:])
            if "grpc-status" in fields:
                statuses[stream] = fields["grpc-status"]
        assert statuses == {self.put: "0", self.watch: "14"}


@pytest.mark.serial
def test_Sigterm_LetsRunningCallsFinish_AlsoThroughARelay(nodes):
    member, relayed = Store.create(nodes), Store.create(nodes, [1]).wait([3])
    behind_relay = Store.create(nodes, [3]).wait([1])
    running = [RunningCalls(member, 3), RunningCalls(relayed, 3), RunningCalls(behind_relay, 1)]
    json_watch, _ = open_watch(member, 3, "other")
    nodes[3].signal(signal.SIGTERM)
    for calls in running:
        calls.expect_drain()
    assert has_ended(json_watch)
    json_watch.close()
    assert nodes[3].wait_exit(60) == 0
    nodes[3].start().wait_ready()
    assert [store.wait().get("key") for store in (member, relayed, behind_relay)] == [b""] * 3


def test_MovedReplica_LetsRunningCallsFinish_OnBothNodes(nodes):
    store = Store.create(nodes, [1]).wait([2])
    path = f"/v1/groups/{store.group}/members?wait=0s&force=true"
    arriving = RunningCalls(store, 2)
    assert nodes[1].ask("PUT", path, [1, 2]).status in (200, 202)
    arriving.expect_drain()
    assert nodes[1].ask("PUT", f"/v1/groups/{store.group}/members", [1, 2]).status == 200

    # While its successor is frozen, the member on node 2 is leaving but cannot be removed.
    leaving = RunningCalls(store.wait([2]), 2)
    nodes[3].signal(signal.SIGSTOP)
    assert nodes[1].ask("PUT", path, [1, 3]).status in (200, 202)
    leaving.expect_drain()
    assert store.call("maintenance/status", {}, 2)["header"]["member_id"] == "1"
    nodes[3].signal(signal.SIGCONT)
    nodes.wait_voters(store.group, [1, 3])
    assert store.wait([2]).put("key", "moved", 2) >= 4


@pytest.mark.long
def test_LeavingMember_KeepsServing_WhileOnlyAnEmptyReplicaCouldTakeItsClients(new_cluster):
    cluster = new_cluster(flags=["-snapshot_mb_per_s=1"])
    first = stores.add_node(cluster, 1)
    cluster.add(2, join=first)  # The member that stays has no port for stores.
    stores.add_node(cluster, 3, first)
    for node in cluster:
        node.start()
    cluster.wait_ready()
    store = Store.create(cluster, [1]).wait([3])
    path = f"/v1/groups/{store.group}/members?force=true"
    assert first.ask("PUT", path, [1, 2]).status == 200
    for i in range(12):
        store.put(str(i), random.Random(i).randbytes(1_400_000))
    assert first.ask("PUT", path + "&wait=1s", [2, 3]).status == 202
    assert store.call("maintenance/status", {}, 1)["header"]["member_id"] == "1"


def test_RestartedAlone_ServesNoOlderRevision_AndIsNotHealthy(nodes, tmp_path):
    store = Store.create(nodes)
    # A commit index is saved lazily, or with the next entry. Without another change of the
    # registry, node 3 might not know the store when it starts alone.
    Store.create(nodes, [3])
    revision = max(store.put("key", str(i), 3) for i in range(20))
    nodes.kill_all()
    nodes[3].start()

    def is_alive():
        try:
            return b" 200 " in exchange(connect(store, 3), VERSION.replace(b"/version", b"/livez"))
        except ConnectionError:
            return False

    eventually(is_alive, "the port is open")
    health = RawGrpc(connect(store, 3))
    health.begin("/grpc.health.v1.Health/Watch", message(b""))
    health.wait_for(HEADERS, health.stream)
    assert health.reader.read(16)[-1] == NOT_SERVING
    # The member may serve if its log happens to record that the last entry was committed.
    status, body = store.post("kv/range", {"key": b64("key"), "serializable": True}, 3)
    if status == 200:
        assert int(body["header"]["revision"]) == revision
    else:
        assert status == 503 and "has not caught up" in body["message"]
    file = tmp_path / "alone.db"
    save = store.etcdctl_command("snapshot", "save", file, nodes=[3])
    done = subprocess.run(save, capture_output=True, env=without_proxy(), timeout=120)
    assert done.returncode != 0 and not file.exists(), done
    assert store.call("maintenance/status", {}, 3)["header"]["member_id"] == "3"
    assert len(store.call("cluster/member/list", {}, 3)["members"]) == 3
    assert b" 200 " in exchange(connect(store, 3), VERSION)
    nodes[1].start()
    nodes[2].start()
    assert health.reader.read(16)[-1] == SERVING
    assert store.get("key", 3) == b"19"
    nodes.wait_ready()


def test_LearnerThatStartsWithoutALeader_DoesNotTrustItsLog(nodes):
    store = Store.create(nodes, [1, 3])
    ctl(nodes[1], "-g", store.group, "member", "demote", 3, "--force")
    store.put("key", "value", 3)
    assert nodes[3].ask("POST", f"/v1/groups/{store.group}/snapshot").status == 200
    nodes[3].stop()
    nodes[1].kill()
    nodes[3].start()

    def has_state():
        try:
            return store.post("maintenance/status", {}, 3)[0] == 200
        except OSError:
            return False

    eventually(has_state, "the learner has loaded its state")
    status, body = store.post("kv/range", {"key": b64("key"), "serializable": True}, 3)
    nodes[1].start()
    nodes.wait_ready()
    assert store.wait([3]).get("key", 3) == b"value"
    assert status == 503 and "has not caught up" in body["message"]


def test_Metrics_TellTheStoresApart(nodes):
    full = Store.create(nodes, [1], quota_bytes=1_100_000)
    limited = Store.create(nodes, [1], requests_per_s=1)

    def metric(store, name, labels=""):
        return nodes[1].metric(f'multiraft_etcd_store_{name}{{group="{store.group}"{labels}}}')

    calls = metric(full, "calls_total")
    revision = full.put("key", bytes(1_200_000))
    assert full.post("kv/put", {"key": b64("more")})[0] == 429
    eventually(lambda: limited.post("kv/range", {"key": b64("k")})[0] == 429, "a call is refused")
    assert metric(full, "size_bytes") == int(full.call("maintenance/status", {})["dbSize"])
    assert metric(full, "quota_bytes") == 1_100_000
    assert (metric(full, "revision"), metric(limited, "revision")) == (revision, 1)
    assert metric(full, "serving") == 1
    assert metric(full, "calls_total") >= calls + 3
    assert metric(full, "refusals_total", ',reason="quota"') == 1
    assert metric(full, "refusals_total", ',reason="rate"') == 0
    assert metric(limited, "refusals_total", ',reason="rate"') > 0
    shown = nodes[1].ask("GET", f"/v1/groups/{full.group}").json()["etcd"]
    assert shown["calls"] == metric(full, "calls_total")
    assert 0 < shown["refusals"] < shown["calls"]
