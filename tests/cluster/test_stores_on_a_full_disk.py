"""A replica of an etcd store waits if it has no space for a large deletion or a snapshot."""

import contextlib
import itertools
import json
import os
import random
import shutil
import signal
import time

import pytest
from clock import SANITIZED, SLOWDOWN
from events import Events
from harness import eventually
from scratch import small_disk
from stores import Store, add_node, b64
from test_budgets import MEMORY_MIB, peak_mib
from test_disk import needs_root
from test_large_store_deletions import EVERYTHING, KEYS, fill
from test_snapshots_room import said

pytestmark = needs_root

DISK_MIB = 1_000


def add_three_nodes(cluster):
    """Returns the first and the last of them. None is started yet."""
    first = add_node(cluster, 1)
    add_node(cluster, 2, first)
    return first, add_node(cluster, 3, first)


def has_count(store, node_id, keys):
    try:
        status, response = store.post("kv/range", {**EVERYTHING, "count_only": True}, node_id)
    except TimeoutError:  # The replica is still waiting for its snapshot.
        return False
    except ConnectionResetError:  # The node has relayed the call to the replica that now waits.
        return False
    return status == 200 and int(response.get("count", 0)) == keys


def leave_free(node, mib, name="ballast"):
    """Fills the node's disk with a file, and returns its path."""
    ballast = node.state_dir / name

    def is_filled():
        # The node may take some of the space between the two calls.
        with contextlib.suppress(OSError), ballast.open("wb") as file:
            os.posix_fallocate(file.fileno(), 0, shutil.disk_usage(ballast).free - (mib << 20))
            return True
        return False

    eventually(is_filled, f"the disk has {mib} MiB left")
    return ballast


def fill_with_noise(store, node):
    """Random keys keep their size in the files of a deletion."""
    noise = random.Random(1)
    fill(store, lambda size: noise.randbytes(size).hex()[:size])
    eventually(lambda: has_count(store, node.id, KEYS), f"node {node.id} has the keys")
    # A flush that met the full disk would stall the whole engine instead of this replica.
    assert node.ask("POST", f"/v1/groups/{store.group}/snapshot").status == 200


def block(store, node):
    """Makes the node's replica wait for space, until the returned file is removed."""
    ballast = leave_free(node, 20)

    def is_blocked():
        store.post("kv/deleterange", EVERYTHING)  # It times out if this node leads the store.
        return said(node, "cannot be applied")

    eventually(is_blocked, f"the replica on node {node.id} waits", 90)
    return ballast


def wait_for_deletion(store):
    """Other calls can time out behind the deletion, which takes about ten seconds of CPU time."""
    eventually(lambda: has_count(store, 1, 0), "node 1 has applied the deletion", 180)


def is_serving(store, node):
    return node.metric(f'multiraft_etcd_store_serving{{group="{store.group}"}}') == 1


@contextlib.contextmanager
def watch_that_needs_a_leader(store, node):
    with contextlib.closing(store.connect(node.id, timeout=90)) as connection:
        request = json.dumps({"create_request": {"key": b64("w")}})
        connection.request("POST", "/v3/watch", request, {"Grpc-Metadata-hasleader": "true"})
        watch = connection.getresponse()
        assert json.loads(watch.readline())["result"]["created"]
        yield watch


def log_bounds(node, group):
    status = node.ask("GET", f"/v1/groups/{group}").json()
    return int(status["first_index"]), int(status["last_index"])


def cut_log(node, group, beyond):
    """A leader keeps its log for a while for a member that has responded recently."""

    def is_cut():
        assert node.ask("POST", f"/v1/groups/{group}/snapshot").status == 200
        return log_bounds(node, group)[0] > beyond

    eventually(is_cut, f"node {node.id} cuts the log of group {group}", 60)


def has_refused_a_snapshot(cluster, group):
    return any(said(node, f"snapshot of group {group} to node 3 failed") for node in cluster)


def problems(node):
    return [problem["code"] for problem in node.request("GET", "/v1/health").json()["problems"]]


@pytest.mark.long
@pytest.mark.skipif(SANITIZED, reason="sanitizers need memory of their own")
def test_DeletionOnAFullDisk_WaitsForSpace_AndHarmsNoOtherGroup(new_cluster):
    cluster = new_cluster(flags=[f"-memory_mb={MEMORY_MIB}"])
    first, full = add_three_nodes(cluster)
    with small_disk(full.state_dir, mib=DISK_MIB):
        cluster.start_added()
        store, neighbour = Store.create(cluster), Store.create(cluster, [3])
        fill_with_noise(store, full)
        before = peak_mib(full)
        ballast = block(store, full)
        eventually(lambda: "replicas_behind" in problems(first), "health reports the replica")
        wait_for_deletion(store)
        # This is more than node 3 has space for in its log.
        for _ in range(200):
            store.put("z", "v" * 1_000_000)
        neighbour.call("kv/deleterange", EVERYTHING)

        ballast.unlink()
        eventually(lambda: is_serving(store, full), "node 3 continues", 120)
        eventually(lambda: has_count(store, 3, 0), "node 3 has no keys", 120)
        assert peak_mib(full) - before < 200
        full.kill()


@pytest.mark.long
def test_FollowerThatWaits_EndsItsWatches_AndRelaysItsClients(new_cluster):
    cluster = new_cluster(flags=[f"-memory_mb={MEMORY_MIB}"])
    _, full = add_three_nodes(cluster)
    with small_disk(full.state_dir, mib=DISK_MIB):
        cluster.start_added()
        store = Store.create(cluster)
        fill_with_noise(store, full)
        with watch_that_needs_a_leader(store, full) as watch:
            ballast = block(store, full)
            assert b"connect again" in watch.readline()
        eventually(lambda: not is_serving(store, full), "node 3 stops serving")

        wait_for_deletion(store)
        store.put("d", "relayed", 3)
        assert store.get("d") == b"relayed"

        ballast.unlink()
        eventually(lambda: is_serving(store, full), "node 3 continues", 120)
        store.put("w", "v", 3)
        full.kill()


def test_FollowerWithoutSpaceForASnapshot_StopsServing(new_cluster):
    cluster = new_cluster(flags=["-log_keep_mb=1", "-log_segment_mb=13", "-workers=1"])
    first, full = add_three_nodes(cluster)
    with small_disk(full.state_dir, mib=400):
        cluster.start_added()
        store = Store.create(cluster)
        cluster.wait_voters(1, [1, 2, 3])
        ballasts = [leave_free(full, 2)]
        eventually(lambda: shutil.disk_usage(full.state_dir).free > 22 << 20,
                   "node 3 deletes its reserve")
        ballasts.append(leave_free(full, 20, "second ballast"))
        groups = (1, store.group)
        for group in groups:
            eventually(lambda: cluster.leader(group) is not full, "node 3 leads nothing")

        received = {group: log_bounds(full, group)[1] for group in groups}
        full.signal(signal.SIGSTOP)
        for _ in range(30):
            store.put("z", os.urandom(1_000_000))
            first.put(1, "z", "v" * 1_000_000)
        for group, node_id in itertools.product(groups, (1, 2)):
            # The socket buffers of the frozen node hold some further entries.
            cut_log(cluster[node_id], group, received[group] + 20)
        full.signal(signal.SIGCONT)

        for group in groups:
            eventually(lambda: has_refused_a_snapshot(cluster, group), "a snapshot is refused", 60)
            eventually(lambda: full.leader_of(group), "node 3 knows the leader again")
        eventually(lambda: not is_serving(store, full), "node 3 stops serving")
        with Events(full, "?key=w") as events:
            first.put(1, "w", "new")
            assert events.take()[0].kind == "put"

        for ballast in ballasts:
            ballast.unlink()
        eventually(lambda: is_serving(store, full), "node 3 continues", 120)
        full.kill()


@pytest.mark.long
def test_OnlyVoterThatWaits_KeepsTheLeasesThatCouldNotBeRenewed(new_cluster):
    cluster = new_cluster(flags=[f"-memory_mb={MEMORY_MIB}"])
    node = add_node(cluster, 1)
    ttl_s = 30 * SLOWDOWN  # The replica must begin to wait within this time.
    with small_disk(node.state_dir, mib=DISK_MIB):
        cluster.start_added()
        store = Store.create(cluster)
        fill_with_noise(store, node)
        store.call("lease/grant", {"ID": 1, "TTL": ttl_s})
        store.call("kv/put", {"key": b64("owner"), "value": b64("me"), "lease": 1})
        deadline = time.monotonic() + ttl_s
        ballast = block(store, node)
        # A replica that waits reports nothing about its leases, so only the clock shows this.
        time.sleep(max(deadline - time.monotonic(), 0))

        ballast.unlink()
        eventually(lambda: has_count(store, 1, 0), "the store continues", 120)
        store.call("lease/grant", {"ID": 2, "TTL": 3})
        store.call("kv/put", {"key": b64("brief"), "lease": 2})
        eventually(lambda: store.get("brief") is None, "leases expire again")
        assert store.get("owner") == b"me"
        node.kill()
