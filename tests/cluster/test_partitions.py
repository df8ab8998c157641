"""Networks that break, under load: each node is on a machine of its own as far as the network goes.

The nemeses of test_RandomFaults run for some seconds. MULTIRAFT_NEMESIS_MINUTES makes it a long
run, which adds the slow ones, full disks and rolling restarts:

    MULTIRAFT_NEMESIS_MINUTES=30 /usr/bin/python3 -m pytest tests/cluster/test_partitions.py -k Random
"""

import errno
import os
import random
import signal
import time

import pytest

from harness import STEADY, eventually
from load import Load

SHORT_S = 12
DISK_MIB = 384


def others(cluster, node):
    return [other for other in cluster if other is not node]


@pytest.mark.parametrize("flags", [[], ["-read=lease"]])
def test_LeaderCutOff_UnderLoad_OthersGoOn_AndItServesNothingStale(separate_cluster, flags):
    cluster, network = separate_cluster(3, flags)
    with Load(cluster, clients=8) as load:
        load.wait_progress()
        leader = cluster.leader()
        network.isolate(leader.id)
        load.wait_progress(100)
        rest = others(cluster, leader)
        eventually(lambda: any(node.leader_of(1) == node.id for node in rest), "another leader")
        network.heal()
        load.wait_progress(100)
    load.check(leader, cluster.folder)


def test_MemberThatDoesNotHearItsLeader_AnswersAChangeWithTheNewMembers(separate_cluster):
    cluster, network = separate_cluster(5, STEADY)
    assert cluster[1].ask("POST", "/v1/groups/1/leader", {"id": 2}).status == 200
    network.cut(2, 3)
    answer = cluster[3].ask("DELETE", "/v1/groups/1/members/4?force")
    assert [member["id"] for member in answer.json()["members"]] == [1, 2, 3, 5]


def test_LeaderThatIsNotHeard_UnderLoad_IsReplaced(separate_cluster):
    # It hears everybody and nobody hears it; then the other way round (Cloudflare, 2020-11-02).
    cluster, network = separate_cluster(3)
    with Load(cluster, clients=8) as load:
        for outwards in (True, False):
            load.wait_progress()
            leader = cluster.leader()
            for other in others(cluster, leader):
                network.cut(*((leader.id, other.id) if outwards else (other.id, leader.id)))
            load.wait_progress(100)
            network.heal()
    load.check(cluster[1], cluster.folder)


def test_MajorityAndMinority_UnderLoad_TheMajorityGoesOn(separate_cluster):
    cluster, network = separate_cluster(5)
    with Load(cluster, clients=8) as load:
        load.wait_progress()
        leader = cluster.leader()
        minority = {leader.id, others(cluster, leader)[0].id}
        network.split(minority)
        load.wait_progress(100)
        network.heal()
        load.wait_progress()
    for node in cluster:
        load.check(node, cluster.folder)


class Nemesis:
    """Does one thing at a time, and undoes it."""

    def __init__(self, cluster, network, seed, long_run):
        self.cluster = cluster
        self.network = network
        self.random = random.Random(seed)
        self.kinds = [self.kill, self.freeze, self.restart, self.isolate, self.one_way, self.split,
                      self.bridge, self.change_members]
        if long_run:
            self.kinds += [self.fill_disk, self.restart_all]
        self.next_kinds = []

    def strike(self):
        """Every kind has its turn before one is repeated."""
        if not self.next_kinds:
            self.next_kinds = self.random.sample(self.kinds, len(self.kinds))
        node = self.random.choice(list(self.cluster))
        kind = self.next_kinds.pop()
        print(f"{time.monotonic():.2f} {kind.__name__} {node.id}")
        kind(node)

    def wait(self):
        time.sleep(self.random.uniform(0.2, 1.5))  # How long the fault lasts, not for what.

    def kill(self, node):
        node.kill()
        self.wait()
        node.start().wait_ready()

    def restart(self, node):
        assert node.stop() == 0
        node.start().wait_ready()

    def restart_all(self, node):
        for each in [node, *others(self.cluster, node)]:
            self.restart(each)

    def fill_disk(self, node):
        """Another program takes all free space, until the node has noticed."""
        filler = node.state_dir / "filler"
        with open(filler, "wb", buffering=0) as file, pytest.raises(OSError) as refusal:
            while True:
                file.write(bytes(1 << 20))
        assert refusal.value.errno == errno.ENOSPC
        eventually(lambda: node.metric("multiraft_disk_state") > 0, "the disk is full")
        self.wait()
        filler.unlink()
        eventually(lambda: node.metric("multiraft_disk_state") == 0, "the disk has space")

    def freeze(self, node):
        node.signal(signal.SIGSTOP)
        self.wait()
        node.signal(signal.SIGCONT)

    def isolate(self, node):
        self.network.isolate(node.id)
        self.wait()
        self.network.heal()

    def one_way(self, node):
        for other in others(self.cluster, node):
            self.network.cut(node.id, other.id)
        self.wait()
        self.network.heal()

    def split(self, node):
        other = self.random.choice(others(self.cluster, node))
        self.network.split({node.id, other.id})
        self.wait()
        self.network.heal()

    def bridge(self, node):
        """Two sides that only this node reaches."""
        rest = others(self.cluster, node)
        for a in rest[::2]:
            for b in rest[1::2]:
                self.network.cut(a.id, b.id)
                self.network.cut(b.id, a.id)
        self.wait()
        self.network.heal()

    def change_members(self, node):
        """A node leaves the group that the clients use, and comes back."""
        through = self.random.choice(others(self.cluster, node))
        removed = self.change(through, "DELETE", f"/2/mgmt/nodes/{node.id}")
        assert removed.status in (200, 404, 503, 504), removed

        def is_back():
            added = self.change(through, "POST", "/v1/groups/2/members", {"id": node.id})
            assert added.status in (200, 409, 503, 504), added
            return added.status == 200

        eventually(is_back, f"node {node.id} is a member again")  # Any node is read in the end.

    @staticmethod
    def change(node, method, path, body=None):
        """Right after a partition, a node refuses changes until its connections have recovered."""

        def attempt():
            answer = node.request(method, path, body, timeout=40)
            refused = answer.status == 409 and answer.json()["code"] == "would_lose_quorum"
            return not refused and answer

        return eventually(attempt, f"node {node.id} reaches a majority")


@pytest.mark.long
def test_RandomFaults_UnderLoad_LoseNothing(separate_cluster):
    seed = int(os.environ.get("MULTIRAFT_NEMESIS_SEED", random.SystemRandom().randrange(1 << 32)))
    minutes = float(os.environ.get("MULTIRAFT_NEMESIS_MINUTES", SHORT_S / 60))
    print(f"MULTIRAFT_NEMESIS_SEED={seed}")
    long_run = "MULTIRAFT_NEMESIS_MINUTES" in os.environ
    cluster, network = separate_cluster(5, disk_mib=DISK_MIB if long_run else None)
    request = {"GroupID": 2, "IDs": [1, 2, 3, 4, 5]}
    assert cluster[1].ask("PUT", "/mgmt/groups", request).status == 200
    nemesis = Nemesis(cluster, network, seed, long_run)
    end = time.monotonic() + 60 * minutes
    while time.monotonic() < end:
        # Histories of a minute each: the checker's work grows with their length.
        with Load(cluster, clients=6, group=2) as load:
            stop = min(end, time.monotonic() + 60)
            while time.monotonic() < stop:
                nemesis.strike()
                load.wait_progress(20)
        load.check(nemesis.random.choice(list(cluster)), cluster.folder)
