"""What a release has stored opens whole, takes writes, and is still there after the next start."""

import subprocess

import pytest
from appends import write_appends
from archives import HELD, MANAGED_GROUPS, RECIPES, SPACES, wait_newest_version
from contents import (
    EQUAL,
    SHARDED,
    compare_replicas,
    etag_of,
    get_json,
    key_path,
    read_ranges,
    wait_compared,
)
from counters import write_counters, write_stamped
from dates import YEAR_S
from expected import Expected, layout_of
from harness import BIN, eventually
from packing import BEFORE_0_5, EXPECTED, releases_since_0_6, releases_with, unpack
from writer import Writer

RELEASES = releases_with("backup.tar.xz")
STATES = [
    pytest.param(release, recipe, id=f"{recipe.name}-{release.name}")
    for release in RELEASES
    for recipe in (RECIPES if release.name in BEFORE_0_5 else (*RECIPES, HELD))
]
SINCE_0_6 = releases_since_0_6("backup.tar.xz")
FLAGS = ["-election_ms=2000"]


def open_archive(archive, cluster):
    unpack(archive, cluster.folder)
    return Expected.load(cluster.folder / EXPECTED)


def start_all(cluster, flags=()):
    for node in cluster:
        node.start(flags)
    cluster.wait_ready()


def wait_compared_unasked(node):
    """Replicas of version 2 may differ already, so the rise to 3 compares each group once."""
    eventually(lambda: node.metric(EQUAL) > 0, f"node {node.id} compares replicas", 120)
    eventually(lambda: get_json(node, "/v1/health")["groups"]["not_compared"] == 0, "all", 120)
    assert get_json(node, "/v1/health")["groups"]["differing"] == 0


def write_more(node, expected):
    """Conditions on old ETags, every kind of write, and changes of the old borders."""
    writer = Writer(node, expected, "after the upgrade")
    for space in SPACES:
        write_counters(writer, space, "4")  # First, because the next loop overwrites some counters.
        for key, item in list(writer.items(space).items())[::9]:
            writer.send(412, "PUT", key_path(space, key), b"refused", If_None_Match="*")
            writer.put(space, key, b"upgraded", If_Match=f'"{item.etag}"')
            assert writer.items(space)[key].etag > item.etag
        writer.put(space, b"new/ttl", b"for a year", YEAR_S)
        writer.delete_prefix(space, b"h/2/")
        writer.write_keys(space, "4")
        writer.write_with_idempotency_keys(space, "4")
        write_stamped(writer, space, "4")
        write_appends(writer, space, "4")
    for group, etag in expected.deleted_groups.items():
        writer.send(201, "POST", "/v1/groups", {"id": int(group), "members": [1]})
        assert etag_of(writer.send(204, "PUT", f"/v1/groups/{group}/kv/k", b"new")) > etag
    writer.split(b"h/2")
    writer.merge(b"m\xff")
    writer.put(SHARDED, b"n/merged", b"v")
    writer.note_layout()


def check_writes_and_restart(cluster, expected):
    write_more(cluster[1], expected)
    cluster.kill_all()
    start_all(cluster, ["-compare_every_s=1", "-workers=3"])
    expected.check(list(cluster)[-1])
    compare_replicas(cluster)
    wait_compared(cluster)


@pytest.mark.smoke("rocksdb-killed-*", "memory-stopped-*")
@pytest.mark.parametrize("release, recipe", STATES)
def test_StateDirectories_OpenWhole(cluster, is_isolated, release, recipe):
    if recipe.nodes > 1 and not is_isolated:
        pytest.skip("the nodes would call their former ports, and a network namespace needs root")
    expected = open_archive(release / f"{recipe.name}.tar.xz", cluster)
    for number in range(1, recipe.nodes + 1):
        cluster.add(number, flags=[*FLAGS, f"-engine={recipe.engine}"])
    if recipe.nodes > 1:
        for node in cluster:  # All have new ports.
            node.join = ",".join(other.raft_address for other in cluster)
    start_all(cluster)
    for node in cluster:
        expected.check(node)
    compare_replicas(cluster)
    wait_newest_version(cluster[1])
    if expected.cluster_version < 3:
        for node in cluster:
            wait_compared_unasked(node)
    check_writes_and_restart(cluster, expected)


@pytest.mark.smoke
@pytest.mark.parametrize("release", RELEASES, ids=lambda folder: folder.name)
def test_Backup_IsRestoredWhole(cluster, release):
    expected = open_archive(release / "backup.tar.xz", cluster)
    backup = cluster.folder / "backup"
    subprocess.run([BIN / "multiraftctl", "backup", "verify", backup], check=True)
    node = cluster.add(1, flags=FLAGS).start().wait_ready()
    eventually(lambda: read_ranges(node), "the first range")
    restore = ["--endpoints", node.url, "--timeout", "60", "backup", "restore", backup, "--yes"]
    subprocess.run([BIN / "multiraftctl", *restore], check=True)
    # A backup has none of these, nor the ids of ranges.
    expected.replays.clear()
    expected.record_etags, expected.last_appends, expected.deleted_groups = {}, {}, {}
    layout = layout_of(node)
    assert [r[1:] for r in layout["ranges"]] == [r[1:] for r in expected.layout["ranges"]]
    expected.layout["ranges"] = layout["ranges"]
    expected.check(node)
    check_writes_and_restart(cluster, expected)


@pytest.mark.parametrize("release", SINCE_0_6, ids=lambda folder: folder.name)
def test_OnlyManagedGroups_ReplaceADeadVoter(cluster, is_isolated, release):
    if not is_isolated:
        pytest.skip("the nodes would call their former ports, and a network namespace needs root")
    open_archive(release / "three-nodes.tar.xz", cluster)
    one, two = (cluster.add(number, flags=FLAGS) for number in (1, 2))
    one.join = two.join = f"{one.raft_address},{two.raft_address}"
    cluster.add(4, one, FLAGS)
    start_all(cluster, ["-dead_after_s=2"])
    for group in MANAGED_GROUPS:
        cluster.wait_voters(group, [1, 2, 4])
    assert [member["id"] for member in one.members(9)] == [1, 2, 3]


@pytest.mark.parametrize("release", SINCE_0_6, ids=lambda folder: folder.name)
def test_StateDirectory_WithoutItsNewestSegment_IsRefused(cluster, release):
    open_archive(release / "rocksdb-killed.tar.xz", cluster)
    node = cluster.add(1, flags=FLAGS)
    newest = max(node.state_dir.glob("log/0/*.seg"))
    newest.unlink()
    assert node.start().wait_exit() != 0
    assert newest.name in node.tail()
