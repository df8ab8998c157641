"""A release's registry keeps the zones, the origins of boundaries and the records of backups."""

import pytest
from archives import start
from contents import read_groups, read_ranges
from dates import NEXT_DAY, Clock
from exports import start_node
from harness import eventually
from packing import BEFORE_0_5, load_expected, releases_since_0_4, unpack
from zoned_registry import (
    ARCHIVES,
    BACKUP,
    KEPT,
    QUICK_MERGES,
    add_nodes,
    backup_records,
    wait_zones,
)


def check_only_the_released_boundary_is_removed(node, clock):
    eventually(lambda: [each.start.decode() for each in read_ranges(node)] == ["", *KEPT],
               "only the released boundary is removed", 120)
    for each in read_ranges(node)[:-1]:
        show = ("--endpoints", node.url, "range", "show", each.id)
        eventually(lambda: "range release" in clock.ctl(*show), f"{each.end} stays", interval_s=0.2)


@pytest.mark.parametrize("archive", ARCHIVES)
@pytest.mark.parametrize("release", releases_since_0_4(ARCHIVES[0]), ids=lambda path: path.name)
def test_Registry_KeepsZonesBoundariesAndBackups(cluster, is_isolated, release, archive):
    if not is_isolated:
        pytest.skip("the nodes use their former ports, and a network namespace needs root")
    unpack(release / archive, cluster.folder)
    cluster.flags += QUICK_MERGES
    one, two, three = add_nodes(cluster)
    # Only the registry has the zone of a node that is down, but an old cluster needs all nodes.
    is_old = release.name in BEFORE_0_5
    start([one, two, three] if is_old else [one, two], NEXT_DAY)
    wait_zones(one)
    recorded = load_expected(cluster.folder)["backups"]
    for old, new in zip(recorded, backup_records(two), strict=True):
        assert old.items() <= new.items()

    if not is_old:
        three.env = one.env
        three.start().wait_ready()
    check_only_the_released_boundary_is_removed(one, Clock(cluster.folder, NEXT_DAY))
    assert [group.id for group in read_groups(one)] == ([1] if is_old else [])


@pytest.mark.parametrize("release", releases_since_0_4(BACKUP), ids=lambda path: path.name)
def test_Backup_KeepsTheOriginsOfBoundaries(cluster, release):
    unpack(release / BACKUP, cluster.folder)
    cluster.flags += QUICK_MERGES
    clock = Clock(cluster.folder, NEXT_DAY)
    node = start_node(cluster, clock)
    clock.ctl("--endpoints", node.url, "backup", "restore", cluster.folder / "backup", "--yes",
              "--add-users")
    check_only_the_released_boundary_is_removed(node, clock)
