"""-balance_leaders_s spreads the leaders of explicit groups."""

from harness import eventually

GROUPS = range(1, 13)


def wait_for_shares(cluster, shares):
    def led():
        leaders = [cluster[1].leader_of(group) for group in GROUPS]
        return [leaders.count(node.id) for node in cluster]

    eventually(lambda: led() == shares, f"the nodes lead {shares} groups")


def test_RestartedNode_GetsItsShareOfLeadersBack_AndADrainedOneNone(new_cluster):
    cluster = new_cluster(flags=["-balance_leaders_s", "1"]).start(3)
    for group in GROUPS[1:]:
        made = cluster[1].ask("PUT", "/mgmt/groups", {"GroupID": group, "IDs": [1, 2, 3]})
        assert made.status == 200, made
    wait_for_shares(cluster, [4, 4, 4])
    cluster[3].kill()
    for group in GROUPS:
        cluster[1].write(group, "k", "v")
    cluster[3].start()
    wait_for_shares(cluster, [4, 4, 4])
    assert cluster[1].ask("POST", "/v1/nodes/2/drain").status in (200, 202)
    wait_for_shares(cluster, [6, 0, 6])
