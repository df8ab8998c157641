"""Watches between old and new programs: each through the other, and positions of both."""

import subprocess

import pytest
from events import Events
from harness import BIN, STEADY, eventually
from old_release import OLD, needs_old_release

pytestmark = needs_old_release


def ranges_of(node):
    return node.ask("GET", "/v1/ranges").json()["ranges"]


def write_three(node, prefix):
    """One entry with three changes."""
    keys = [f"{prefix}{number}" for number in range(3)]
    puts = [{"put": {"key": key, "value": "v"}} for key in keys]
    once = {"Idempotency-Key": prefix}
    assert node.ask("POST", "/v1/txn", {"then": puts}, once).status == 200
    return keys


def keys_of(changes):
    return sorted(change.data.get("key", change.kind) for change in changes)


@pytest.mark.parametrize("members_are_old", [True, False], ids=["through_new", "through_old"])
def test_Watch_OfRangesOnTheOtherProgram_SeesEveryChange(cluster, members_are_old):
    cluster.flags += STEADY
    # The first node is old, so that the cluster has the old version.
    inside = cluster.add(1)
    inside.bin = OLD
    inside.start().wait_ready()
    eventually(lambda: ranges_of(inside), "the first range")
    assert inside.ask("PUT", "/v1/placement", {"paused": True}).status == 200
    assert inside.ask("POST", "/v1/ranges/split", {"keys": ["m"]}).status == 200
    outside = cluster.add(2, join=inside)
    outside.bin = BIN if members_are_old else OLD
    outside.start().wait_ready()
    if not members_are_old:
        assert inside.stop() == 0
        inside.bin = BIN
        inside.start().wait_ready()
    eventually(lambda: len(ranges_of(outside)) == 2, "node 2 knows the ranges")
    assert [len(each["members"]) for each in ranges_of(inside)] == [1, 1]

    with Events(outside, group=None) as there, Events(inside, group=None) as here:
        assert (there.status, here.status) == (200, 200)
        positions = [next(iter(there)).id, next(iter(here)).id]
        written = write_three(inside, "a") + write_three(inside, "z")
        assert keys_of(there.take(6)) == written
    for node in (inside, outside):
        for position in positions:
            with Events(node, group=None, last_event_id=position) as events:
                assert keys_of(events.take(6)) == written


def test_OldClient_PrintsEveryChangeOfAnEntry(cluster, tmp_path):
    node = cluster.add(1).start().wait_ready()
    eventually(lambda: node.ask("PUT", "/v1/kv/first", b"v").status == 204, "the first key")
    since = node.ask("GET", "/v1/kv/first").headers["ETag"].strip('"')
    keys = write_three(node, "k")
    command = [OLD / "multiraftctl", "--endpoints", node.url, "watch"]
    printed = tmp_path / "printed"
    with printed.open("w") as out:
        watch = subprocess.Popen([*command, "--from-index", since], stdout=out)
    try:
        expected = [f"put\t{key}\tv" for key in keys]
        eventually(lambda: printed.read_text().splitlines() == expected, "three changes")
    finally:
        watch.kill()
        watch.wait()
