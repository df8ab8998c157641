"""Watches, leases and writes of an etcd store while its leader is killed or frozen."""

import contextlib
import json
import signal
import threading
import time

import pytest

from clock import SLOWDOWN
from harness import eventually
from stores import Store, b64, start_with_stores

FLAGS = ("-election_ms=500", "-heartbeat_ms=50")
TTL_S = 3 * SLOWDOWN


@pytest.fixture(scope="module")
def nodes(new_shared_cluster):
    return start_with_stores(new_shared_cluster(flags=FLAGS))


def watch(store, node_id, start):
    """The events of all keys from the revision `start` on."""
    connection = store.connect(node_id)
    everything = {"key": b64("\0"), "range_end": b64("\0"), "start_revision": start}
    connection.request("POST", "/v3/watch", json.dumps({"create_request": everything}))
    lines = connection.getresponse()
    assert json.loads(lines.readline())["result"]["created"]

    def events():
        with contextlib.closing(connection):
            for line in lines:
                yield from json.loads(line)["result"]["events"]

    return events()


def until_revision(events, revision):
    seen = [next(events)]
    while int(seen[-1]["kv"]["mod_revision"]) < revision:
        seen.append(next(events))
    return seen


@contextlib.contextmanager
def kept_alive(store, lease, node_id):
    done = threading.Event()

    def renew():
        while not done.wait(0.2):
            with contextlib.suppress(OSError):
                store.post("lease/keepalive", {"ID": lease}, node_id, timeout=1)

    thread = threading.Thread(target=renew)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()


@pytest.mark.smoke("killed")
@pytest.mark.parametrize("fault", ["frozen", "killed"])
def test_WithoutItsLeader_NoEventIsMissed_AndOnlyTheAbandonedLeaseEnds(nodes, fault):
    store = Store.create(nodes)
    leader_id = eventually(lambda: store.call("maintenance/status", {}).get("leader"), "a leader")
    leader = nodes[int(leader_id)]
    other, third = (node.id for node in nodes if node is not leader)
    events, late_events = watch(store, third, 2), watch(store, leader.id, 2)
    kept = store.call("lease/grant", {"TTL": TTL_S}, other)["ID"]
    with kept_alive(store, kept, other):
        granted_at = time.monotonic()
        left = store.call("lease/grant", {"TTL": TTL_S}, other)["ID"]
        store.call("kv/put", {"key": b64("kept"), "lease": kept}, other)
        store.call("kv/put", {"key": b64("left"), "lease": left}, other)
        leader.signal(signal.SIGSTOP) if fault == "frozen" else leader.kill()

        # It goes to the old leader first, and is neither refused nor applied twice.
        assert store.post("kv/put", {"key": b64("once")}, other)[0] == 200
        seen = until_revision(events, 5)
        assert time.monotonic() - granted_at >= TTL_S
        assert {(e.get("type"), e["kv"]["key"]) for e in seen[2:]} == {
            (None, b64("once")),
            ("DELETE", b64("left")),
        }

        # By the old leader's timers, both leases are over.
        leader.signal(signal.SIGCONT) if fault == "frozen" else leader.start()
        store.wait([leader.id])
        assert store.put("last", "", leader.id) == 6
        assert store.get("kept", leader.id) == b""
    seen += until_revision(events, 6)
    assert [int(event["kv"]["mod_revision"]) for event in seen] == [2, 3, 4, 5, 6]
    if fault == "killed":
        late_events = watch(store, leader.id, 2)
    assert until_revision(late_events, 6) == seen
