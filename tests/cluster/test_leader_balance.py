"""-balance_leaders_s spreads the leaders of explicit groups."""

import os
import shutil
import time

import pytest
from harness import eventually
from scratch import small_disk
from test_disk import needs_root

GROUPS = range(1, 13)


def wait_for_shares(cluster, shares):
    def led():
        leaders = [cluster[1].leader_of(group) for group in GROUPS]
        return [leaders.count(node.id) for node in cluster]

    eventually(lambda: led() == shares, f"the nodes lead {shares} groups")


def create_groups(cluster):
    for group in GROUPS[1:]:
        made = cluster[1].ask("PUT", "/mgmt/groups", {"GroupID": group, "IDs": [1, 2, 3]})
        assert made.status == 200, made


def test_RestartedNode_GetsItsShareOfLeadersBack_AndADrainedOneNone(new_cluster):
    cluster = new_cluster(flags=["-balance_leaders_s", "1"]).start(3)
    create_groups(cluster)
    wait_for_shares(cluster, [4, 4, 4])
    cluster[3].kill()
    for group in GROUPS:
        cluster[1].write(group, "k", "v")
    cluster[3].start()
    wait_for_shares(cluster, [4, 4, 4])
    assert cluster[1].ask("POST", "/v1/nodes/2/drain").status in (200, 202)
    wait_for_shares(cluster, [6, 0, 6])


@pytest.mark.smoke
def test_DrainWithoutTheBalancer_SpreadsTheGroupsOverTheOtherNodes(new_cluster):
    cluster = new_cluster().start(3)
    create_groups(cluster)

    def is_led_by_3(group):
        if (leader := cluster[1].leader_of(group)) in (1, 2):
            cluster[leader].request("POST", f"/v1/groups/{group}/leader", {"id": 3})
        return leader == 3

    eventually(lambda: all([is_led_by_3(group) for group in GROUPS]), "node 3 leads all groups")
    assert cluster[1].ask("POST", "/v1/nodes/3/drain").status in (200, 202)

    def leaders():
        return [cluster[1].leader_of(group) for group in GROUPS]

    eventually(lambda: set(leaders()) <= {1, 2}, "the drained node leads nothing")
    assert min(leaders().count(1), leaders().count(2)) >= 3, leaders()


@needs_root
def test_NodeWithAFullDisk_GetsNoLeaders_UntilThereIsRoom(new_cluster):
    cluster = new_cluster(flags=["-balance_leaders_s", "1"])
    first = cluster.add(1)
    cluster.add(2, join=first)
    full = cluster.add(3, join=first)
    with small_disk(full.state_dir, mib=96):
        for node in cluster:
            node.start()
        cluster.wait_ready()
        cluster.wait_voters(1, [1, 2, 3])
        cluster.wait_registry(3)
        create_groups(cluster)
        wait_for_shares(cluster, [4, 4, 4])
        filler = full.state_dir / "filler"
        with filler.open("wb") as file:
            os.posix_fallocate(file.fileno(), 0, shutil.disk_usage(filler).free - (10 << 20))

        def others_lead_all():
            return all(first.leader_of(group) in (1, 2) for group in GROUPS)

        eventually(others_lead_all, "the full node has given its groups away")
        time.sleep(2.5)  # Two rounds.
        eventually(others_lead_all, "it has got none back")
        filler.unlink()
        wait_for_shares(cluster, [4, 4, 4])
        cluster.kill_all()
