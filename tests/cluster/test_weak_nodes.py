"""A node whose replicas cannot serve passes its clients on to the other members."""

import base64
import random
import subprocess

import pytest

from events import Events
from harness import eventually
from scratch import small_disk
from stores import Store, add_node, b64
from test_disk import needs_root
from test_stalled_disk import Disk
from test_stores_on_a_full_disk import leave_free

KEYS = "/v1/kv/"


def add_nodes(cluster):
    first = add_node(cluster, 1)
    add_node(cluster, 2, first)
    return first, add_node(cluster, 3, first)


def check_served(node, store, writer, value):
    """Every kind of request succeeds at its first attempt, and reads see the newest write."""
    assert writer.ask("PUT", KEYS + "a", value.encode()).status == 204
    writer.write(1, "a", value)
    index = writer.ask("GET", KEYS + "a").headers["Multiraft-Index"]
    for path in (KEYS + "a", KEYS + f"a?consistency=local&min_index={index}", "/1/a"):
        response = node.request("GET", path)
        assert (response.status, response.text().strip()) == (200, value), (path, response)
    assert node.request("GET", "/v1/kv?prefix=a").status == 200
    assert node.request("PUT", KEYS + "b", value.encode()).status == 204
    assert node.put(1, "b", value).status == 204
    snapshot = node.request("POST", "/v1/snapshots", {"prefix": "b"})
    assert snapshot.status == 201, snapshot
    response = node.request("GET", KEYS + f"b?snapshot={snapshot.json()['id']}")
    assert (response.status, response.text()) == (200, value), response
    assert node.request("DELETE", f"/v1/snapshots/{snapshot.json()['id']}").status == 204
    assert store.post("kv/put", {"key": b64("a"), "value": b64(value)}, node.id)[0] == 200
    status, response = store.post("kv/range", {"key": b64("a")}, node.id)
    assert (status, response["kvs"][0]["value"]) == (200, b64(value))


def lead_all(node, *groups):
    ranges = [each["id"] for each in node.ask("GET", "/v1/ranges").json()["ranges"]]
    for group in (1, *groups, *ranges):
        node.ask("POST", f"/v1/groups/{group}/leader?forward=1", {"id": node.id})
        eventually(lambda: node.leader_of(group) == node.id, f"node {node.id} leads {group}")


def wait_for_three_voters(cluster):
    for each in cluster[1].ask("GET", "/v1/ranges").json()["ranges"]:
        cluster.wait_voters(each["id"], [1, 2, 3])


@needs_root
def test_NodeWithoutSpace_ServesItsClients_AlsoIfItLed(new_cluster):
    cluster = new_cluster()
    first, full = add_nodes(cluster)
    with small_disk(full.state_dir, 400):
        cluster.start_added()
        wait_for_three_voters(cluster)
        store = Store.create(cluster)
        lead_all(full, store.group)
        leave_free(full, 55)
        eventually(lambda: "Delete keys" in full.request("GET", "/readyz?verbose").text(), "low")
        check_served(full, store, first, "1")
        full.kill()


@needs_root
def test_NodeWithAFrozenDisk_ServesItsClients_AndMovesTheirWatches(new_cluster):
    cluster = new_cluster()
    first, frozen = add_nodes(cluster)
    disk = Disk(frozen.state_dir, cluster.folder / "3.img")
    disk.mount()
    try:
        cluster.start_added()
        wait_for_three_voters(cluster)
        store = Store.create(cluster)
        assert first.ask("POST", "/v1/ranges/split", {"keys": ["watched/m"]}).status == 200
        lead_all(first, store.group)
        one_range, two_ranges = "?prefix=watched/a", "?prefix=watched/"
        with (
            Events(frozen, one_range, group=None) as ended,
            Events(frozen, two_ranges, group=None) as events,
        ):
            disk.freeze()
            store.call("kv/put", {"key": b64("a"), "value": b64("0")}, first.id)
            assert first.ask("PUT", KEYS + "watched/a", b"1").status == 204
            assert events.take()[0].kind == "put"
            assert ended.take()[0].kind == "lagging"
        with Events(frozen, one_range, group=None, last_event_id=ended.last_id) as resumed:
            assert resumed.take()[0].kind == "put"
        eventually(lambda: member_that_serves(store, frozen) != frozen.id, "the port relays")
        check_served(frozen, store, first, "1")
        disk.thaw()
        eventually(lambda: member_that_serves(store, frozen) == frozen.id, "the port serves again")
        check_served(frozen, store, first, "2")
    finally:
        disk.thaw()
        frozen.kill()
        subprocess.run(["umount", "-l", str(disk.path)], check=True)


def member_that_serves(store, node):
    status, response = store.post("maintenance/status", {}, node.id)
    return int(response["header"]["member_id"]) if status == 200 else node.id


@pytest.mark.smoke
def test_NodeThatWaitsForSnapshots_ServesItsClients(new_cluster):
    cluster = new_cluster(flags=["-snapshot_mb_per_s=1", "-log_keep_mb=13"])
    first, late = add_nodes(cluster)
    cluster.start_added()
    wait_for_three_voters(cluster)
    store = Store.create(cluster)
    lead_all(first, store.group)
    late.stop()
    noise = random.Random(1)
    for number in range(20):
        value = base64.b64encode(noise.randbytes(750_000)).decode()
        assert first.ask("PUT", KEYS + f"large/{number}", value.encode()).status == 204
        store.call("kv/put", {"key": b64(f"large/{number}"), "value": b64(value)}, first.id)
    ranges = [each["id"] for each in first.ask("GET", "/v1/ranges").json()["ranges"]]
    for node in (first, cluster[2]):
        for group in (store.group, *ranges):
            assert node.ask("POST", f"/v1/groups/{group}/snapshot").status == 200
    late.start().wait_ready()
    check_served(late, store, first, "1")
    assert late.metric("multiraft_snapshots_installed_total") < 2, "it has caught up too soon"
