"""A replacement of a disk never takes the majority of a group unless the operator confirms it."""

import re

import pytest

from harness import eventually
from test_lost_majority import FLAGS, ctl

WAITS = "group 7 would keep 1 of its 3 voters"


def restart_on_empty_mounts(new_cluster):
    """Nodes 4 and 5 start without their disks. Only node 4 is replaced."""
    cluster = new_cluster(flags=FLAGS).start(5)
    cluster.wait_registry(5)
    cluster.wait_voters(1, [1, 2, 3, 4, 5])
    assert cluster[1].ask("PUT", "/mgmt/groups", {"GroupID": 7, "IDs": [3, 4, 5]}).status == 200
    cluster[3].write(7, "k", "v")
    assert cluster[3].read(7, "k").text() == "v\n"
    for node in (cluster[4], cluster[5]):
        node.kill()
        node.state_dir.rename(f"{node.state_dir}.unmounted")
    cluster[4].start(["-replace_lost_disk"])
    eventually(
        lambda: any("whose disk is lost" in node.log_path.read_text() for node in cluster),
        "node 4 is replaced",
    )
    eventually(lambda: cluster[4].get(1, "none").status == 404, "node 4 has joined")
    cluster[5].start(["-replace_lost_disk"]).wait_logged(WAITS)
    return cluster


def test_UnmountedDisk_IsNotGivenUp_AndItsGroupServesOnceItIsBack(new_cluster):
    cluster = restart_on_empty_mounts(new_cluster)
    five = cluster[5]
    five.kill()
    five.state_dir.rename(f"{five.state_dir}.empty")
    five.state_dir.with_name("5.unmounted").rename(five.state_dir)
    five.start(["-replace_lost_disk"]).wait_ready()
    cluster.wait_voters(7, [3, 4, 5])
    assert cluster[4].read(7, "k").text() == "v\n"


@pytest.mark.long
@pytest.mark.parametrize("names_the_disk", [False, True])
def test_DisksThatAreReallyLost_AreReplacedWithARecovery(new_cluster, names_the_disk):
    cluster = restart_on_empty_mounts(new_cluster)
    five = cluster[5]
    if names_the_disk:
        five.kill()
        five.start(re.findall(r"-replace_disk=\d+", five.log_path.read_text())[:1])
        eventually(lambda: five.is_listening() and five.get(1, "none").status == 404, "it joins")
        ctl(cluster[1], "unsafe", "recover", "--yes")
    else:
        ctl(cluster[1], "unsafe", "recover", "--lost", "5", "--keep-nodes", "--yes")
    five.wait_ready()
    assert cluster[3].read(7, "k").text() == "v\n"


def test_NodeWithoutExplicitGroups_StaysAMember_WhenItsDiskIsReplaced(new_cluster):
    cluster = new_cluster(flags=["-initial_group_id=0"])
    for node_id in (1, 2, 3):
        cluster.add(node_id, cluster.nodes.get(1)).start().wait_ready()
    cluster.wait_registry(3)
    cluster[3].kill()
    cluster[3].state_dir.rename(f"{cluster[3].state_dir}.lost")
    cluster[3].start(["-replace_lost_disk"])
    eventually(
        lambda: any("group 0: remove node 3" in node.log_path.read_text() for node in cluster),
        "the replica of the lost disk is removed",
    )
    cluster.wait_registry(3)
    cluster[3].wait_ready()
