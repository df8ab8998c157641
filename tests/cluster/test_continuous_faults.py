"""Restore points are exact although followers, nodes and the S3 server are killed at random."""

import bisect
import http.client
import os
import random
import signal
import threading
import time

import pytest
import s3_server
from contents import SHARDED, read_items
from following import Location, seconds_of
from harness import eventually
from history import merge, split, values_of
from test_backup_faults import one_node

KEYS = [f"k/{letter}{number}" for letter in "aemt" for number in range(10)]
# A follower adds a millisecond to a label where two would be equal.
LABEL_TOLERANCE_S = 0.005


class Writer(threading.Thread):
    """Makes one change at a time, so that the states of the keyspace form a known sequence."""

    def __init__(self, nodes, seed):
        super().__init__()
        self.nodes, self.chance = nodes, random.Random(seed)
        self.states, self.begun, self.acknowledged = [{}], [], []
        self.stopping = threading.Event()

    def run(self):
        while not self.stopping.wait(0.01):
            state, operations = dict(self.states[-1]), []
            for key in self.chance.sample(KEYS, self.chance.choice([1, 1, 4])):
                if key in state and self.chance.random() < 0.4:
                    del state[key]
                    operations.append({"delete": {"key": key}})
                else:
                    state[key] = str(len(self.states))
                    operations.append({"put": {"key": key, "value": state[key]}})
            request = ("POST", "/v1/txn", {"then": operations})
            if self.chance.random() < 0.05:  # No boundary divides this prefix.
                state = {key: value for key, value in self.states[-1].items() if key[:3] != "k/m"}
                request = ("DELETE", "/v1/kv?prefix=k/m", None)
            self.states.append(state)
            self.begun.append(time.time())
            eventually(lambda: self.attempt(request), "a write is acknowledged", 120)
            self.acknowledged.append(time.time())

    def attempt(self, request):
        headers = {"Idempotency-Key": f"step-{len(self.states)}"}
        try:
            node = self.chance.choice(self.nodes)
            return node.request(*request, headers).status in (200, 204)
        except (OSError, http.client.HTTPException):
            return False

    def states_at(self, seconds):
        first = bisect.bisect(self.acknowledged, seconds - LABEL_TOLERANCE_S)
        return self.states[first:bisect.bisect(self.begun, seconds + LABEL_TOLERANCE_S) + 1]


class Faults:
    def __init__(self, cluster, location, s3, chance):
        self.cluster, self.location, self.s3, self.chance = cluster, location, s3, chance
        self.followers = [self.follow(), self.follow()]
        self.is_split = False

    def follow(self):
        return self.location.follow(
            self.cluster, "--every", "100ms", "--base-every", "6s", "--groups-every", "4s")

    def kill_followers(self):
        for follower in self.followers:
            assert follower.poll() is None, self.location.log_of(follower)
            follower.kill()
        self.followers = [self.follow(), self.follow()]

    def freeze_followers(self):
        for follower in self.followers:
            follower.send_signal(signal.SIGSTOP)
            self.location.next_point(self.cluster[1])
            follower.send_signal(signal.SIGCONT)

    def kill_nodes(self):
        nodes = self.chance.sample(list(self.cluster), self.chance.choice([1, 3]))
        for node in nodes:
            node.kill()
        for node in nodes:
            node.start()
        self.cluster.wait_ready()

    def kill_storage(self):
        self.s3.kill()
        self.s3.start()

    def change_ranges(self):
        (merge if self.is_split else split)(self.cluster[1], "k/e5")
        self.is_split = not self.is_split


@pytest.mark.skipif(not s3_server.WEED, reason=s3_server.MISSING)
@pytest.mark.long("100")
@pytest.mark.parametrize("restores", [6, 100])
def test_EachRestorePoint_EqualsTheStateAtItsTime(new_cluster, tmp_path, restores):
    seed = int(os.environ.get("MULTIRAFT_NEMESIS_SEED") or random.randrange(10**9))
    print(f"MULTIRAFT_NEMESIS_SEED={seed}")
    chance = random.Random(seed)
    cluster = new_cluster().start(3)
    split(cluster[1], "k/e", "k/m", "k/t")
    (tmp_path / "key").write_text(os.urandom(32).hex())
    writer = Writer(list(cluster), seed)
    with s3_server.S3Server(tmp_path / "s3") as s3, Location(
            s3.url("prod"), tmp_path, ["--key-file", tmp_path / "key"],
            s3.environment()) as location:
        faults = Faults(cluster, location, s3, chance)
        kinds = [faults.kill_followers, faults.kill_nodes, faults.kill_storage,
                 faults.change_ranges, faults.freeze_followers]
        writer.start()
        try:
            location.next_point(cluster[1])
            for fault in chance.sample(kinds * 5, 25) if restores == 100 else kinds[:3]:
                time.sleep(chance.random())  # Not a wait: it varies what the fault interrupts.
                fault()
                if chance.random() < 0.7:
                    location.next_point(cluster[1])
            location.next_point(cluster[1])
            eventually(lambda: len(location.points(cluster[1])) >= restores, "enough points")
        finally:
            writer.stopping.set()
            writer.join()
        assert len(writer.acknowledged) == len(writer.begun)
        for follower in faults.followers:
            assert follower.poll() is None, location.log_of(follower)
            follower.kill()
        cluster.kill_all()

        location.run(cluster[1], "verify")
        for point in chance.sample(location.points(cluster[1]), restores):
            target = one_node(new_cluster)
            location.run(target, "restore", "--at", point, "--yes")
            state = values_of(read_items(target, SHARDED, prefix="k/"))
            assert state in writer.states_at(seconds_of(point)), point
            target.kill()
