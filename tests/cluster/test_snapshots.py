"""Members that need a snapshot, and connections that break under it."""

import contextlib
import os
import threading

import pytest

from harness import STEADY, eventually
from raft_wire import SNAPSHOT
from tcp_proxy import TcpProxy

VALUE_BYTES = 64 * 1024


class SnapshotCutter:
    """Filters for a proxy in front of a Raft port. They break `cuts` snapshot streams, each after
    `cut_after` bytes."""

    def __init__(self, cuts, cut_after):
        self.cuts_left = cuts
        self.cut_after = cut_after
        self.lock = threading.Lock()

    def take_cut(self):
        with self.lock:
            if self.cuts_left == 0:
                return False
            self.cuts_left -= 1
            return True

    def new_filter(self):
        head, passed = b"", 0

        def passes(piece):
            nonlocal head, passed
            head += piece[: 21 - len(head)]
            # The kind of a connection is the first byte after the header of its first frame.
            if passed >= self.cut_after and head[20] == SNAPSHOT and self.take_cut():
                return False
            passed += len(piece)
            return True

        return passes


def fill(node, count):
    for i in range(count):
        value = os.urandom(VALUE_BYTES // 2).hex()
        node.write(1, f"fill-{i}", value)


def caught_up(node, key, value):
    def done():
        answer = node.get(1, key)
        return answer.status == 200 and answer.text() == value + "\n"

    eventually(done, f"node {node.id} has {key}")


@pytest.mark.smoke("0")
@pytest.mark.parametrize("cuts", [0, 3])
def test_NewMember_OverConnectionsThatBreak_CatchesUpBySnapshot(new_cluster, cuts):
    """What was sent before a break is not sent again."""
    cluster = new_cluster(flags=[*STEADY, "-log_keep_entries=10"])
    cluster.start(2)
    fill(cluster.leader(), 160)
    node = cluster.add(3, join=cluster[1])
    cutter = SnapshotCutter(cuts, cut_after=1_500_000)
    with TcpProxy(node.raft_port, cutter.new_filter) as proxy:
        node.flags.append(f"-advertise_raft={proxy.address}")
        node.start().wait_ready()
        cluster.wait_voters(1, [1, 2, 3])
        leader = cluster.leader()
        leader.write(1, "last", "here")
        caught_up(node, "last", "here")
        senders = [cluster[1], cluster[2]]
        resumed = sum(n.metric("multiraft_snapshots_resumed_total") for n in senders)
        again = sum(n.metric("multiraft_snapshot_chunks_resent_total") for n in senders)
        sent = sum(n.metric("multiraft_snapshot_chunks_sent_total") for n in senders)
        installed = node.metric("multiraft_snapshots_installed_total")
        print(f"chunks sent {sent:.0f}, again {again:.0f}, resumed {resumed:.0f}")
        assert cutter.cuts_left == 0
        assert installed >= 1
        assert (resumed > 0) == (cuts > 0)
        assert again <= 4 * resumed
        eventually(lambda: not any(node.state_dir.glob("snap/*received*")), "no file is left")


def arriving(node):
    """The sizes of the files of snapshots on their way into this node: group 1's where it is in
    memory, and those of any group in RocksDB."""
    sizes = []
    for name, prefix in (("snap", "received-1-"), ("kv/staging", "")):
        directory = node.state_dir / name
        with contextlib.suppress(OSError):  # It comes and goes.
            for file in os.listdir(directory):
                if file.startswith(prefix):
                    sizes.append(os.stat(directory / file).st_size)
    return sizes


def test_Member_KilledAgainAndAgainWhileItTakesASnapshot_CatchesUp(new_cluster):
    cluster = new_cluster(flags=["-log_keep_entries=10", "-snapshot_mb_per_s=8"])
    cluster.start(2)
    leader = cluster.leader()
    fill(leader, 160)
    node = cluster.add(3, join=cluster[1])
    node.start()
    for _ in range(3):
        eventually(lambda: arriving(node), "a snapshot arrives")
        node.kill()
        node.start()
    node.wait_ready()
    cluster.wait_voters(1, [1, 2, 3])
    cluster.leader().write(1, "last", "here")
    caught_up(node, "last", "here")
    eventually(lambda: not arriving(node), "nothing is left behind")


def test_Leader_KilledWhileItSendsASnapshot_AnotherOneSends(new_cluster):
    cluster = new_cluster(flags=["-log_keep_entries=10", "-snapshot_mb_per_s=8"])
    cluster.start(3)
    fill(cluster.leader(), 160)
    node = cluster.add(4, join=cluster[1])
    node.start()
    eventually(lambda: arriving(node), "a snapshot arrives")
    old = cluster.leader()
    old.kill()
    node.wait_ready()
    cluster.leader().write(1, "last", "here")
    caught_up(node, "last", "here")
    old.start().wait_ready()
    cluster.wait_voters(1, [1, 2, 3, 4])
    eventually(lambda: not arriving(node), "nothing is left behind")
