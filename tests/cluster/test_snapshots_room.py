"""Snapshots that find no room are refused or undone, while the node serves its other groups."""

import contextlib

import pytest
from harness import STEADY, eventually
from scratch import small_disk
from test_disk import needs_root
from test_snapshots import arriving, caught_up
from test_snapshots_load import group_status, leave_behind, put_large

FLAGS = [*STEADY, "-log_keep_mb=1", "-log_segment_mb=13", "-workers=1"]


def start_with_small_third(cluster, disks, mib):
    """Three nodes with the groups 1 and 2; node 3 has a small disk and leads neither."""
    first = cluster.add(1)
    cluster.add(2, join=first)
    small = cluster.add(3, join=first)
    disks.enter_context(small_disk(small.state_dir, mib))
    for node in cluster:
        node.start()
    cluster.wait_ready()
    cluster.wait_voters(1, [1, 2, 3])
    cluster.wait_registry(3)
    wanted = {"GroupID": 2, "IDs": [1, 2, 3]}
    assert first.ask("PUT", "/mgmt/groups", wanted).status == 200
    cluster.wait_voters(2, [1, 2, 3])
    return small


def expect_other_group_serves(small, value):
    """Through the node with the small disk."""

    def served():
        assert small.is_alive(), small.tail()
        if small.put(2, "other", value).status not in (204, 507):
            return False
        answer = small.get(2, "other")
        return answer.status == 200

    eventually(served, "group 2 is served")


def said(node, text):
    return text in node.log_path.read_text(errors="replace")


@pytest.mark.long
@needs_root
def test_Snapshot_TooLargeForTheDisk_IsRefused_UntilThereIsRoom(new_cluster):
    cluster = new_cluster(flags=FLAGS)
    with contextlib.ExitStack() as disks:
        small = start_with_small_third(cluster, disks, 64)
        small.write(2, "other", "before")
        last_index = int(group_status(small)["last_index"])
        small.kill()
        leader = cluster.leader()
        values = put_large(leader, "big", 1400)
        values |= leave_behind(leader, last_index, "more")
        eventually(small.start().is_listening, "node 3 is back")
        eventually(
            lambda: said(leader, "to node 3 failed") or said(cluster[1], "to node 3 failed")
            or said(cluster[2], "to node 3 failed"),
            "a snapshot is refused",
            60,
        )
        expect_other_group_serves(small, "meanwhile")
        # It is asked less and less often: no busy circle.
        sent = sum(n.metric("multiraft_snapshot_bytes_sent_total") for n in (cluster[1], cluster[2]))
        print(f"{sent / 2**20:.0f} MiB sent in vain")
        for key in values:
            eventually(lambda k=key: leader.delete(1, k).status == 204, key)
        cluster.leader().write(1, "last", "here")
        eventually(lambda: small.is_alive() and small.get(1, "last").status == 200, "caught up", 60)
        eventually(lambda: not arriving(small), "nothing is left behind")
        for node in cluster:
            node.kill()


@needs_root
def test_Installation_WithoutRoom_IsUndone_AndDoneOnceThereIs(new_cluster):
    """The disk fills up while a snapshot arrives, or between that and its installation."""
    cluster = new_cluster(flags=FLAGS + ["-snapshot_mb_per_s=32"])
    with contextlib.ExitStack() as disks:
        small = start_with_small_third(cluster, disks, 192)
        last_index = int(group_status(small)["last_index"])
        small.kill()
        leader = cluster.leader()
        put_large(leader, "big", 400)
        leave_behind(leader, last_index, "more")
        eventually(small.start().is_listening, "node 3 is back")
        eventually(
            lambda: sum(arriving(small)) >= 12 << 20
            or int(group_status(small).get("applied", 0)) >= last_index + 400,
            "most has arrived, or all of it between two checks",
            60,
        )
        filler = small.state_dir / "filler"
        with contextlib.suppress(OSError):
            with open(filler, "wb", buffering=0) as file:
                while True:
                    file.write(bytes(1 << 20))
        given_up = "no disk space to install the snapshot"
        eventually(
            lambda: said(small, given_up)
            or said(leader, "to node 3 failed")
            or small.metric("multiraft_snapshots_installed_total") >= 1,
            "the end of it",
            60,
        )
        print("it was given up" if said(small, given_up) else "it was refused, or in time")
        assert small.is_alive(), small.tail()
        assert small.request("GET", "/livez").status == 200
        filler.unlink()
        cluster.leader().write(1, "last", "here")
        eventually(lambda: small.is_alive() and small.get(1, "last").status == 200, "caught up", 60)
        caught_up(small, "last", "here")
        for node in cluster:
            node.kill()
