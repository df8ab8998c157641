"""The settings in which requests are hardest to answer, for the `setting` fixture.

A test is written for group 1. Its nodes are `Entrance`s, which send its requests to the keyspace of
the setting instead.
"""

from aging import AGED, age, cool
from clock import SLOWDOWN
from contents import (
    SHARDED,
    compare_replicas,
    get_json,
    group_space,
    read_groups,
    read_ranges,
    wait_compared,
)
from events import Events
from harness import STEADY, eventually

GROUP = group_space(1)
STORAGES = ["rocksdb", "memory", "aged"]

# Each byte of the key takes three in a path, and the value is no text.
LARGEST_KEY = b"l" + b"\xfe" * 4095
LARGEST_VALUE = bytes(range(256)) * (8 << 12)

# name: the cluster, the keyspace, and the node that is asked
SETTINGS = {
    "leader": ("fresh", GROUP, "leader"),
    "follower": ("fresh", GROUP, "follower"),
    "without-the-group": ("fresh", GROUP, "outsider"),
    "without-the-range": ("fresh", SHARDED, "outsider"),
    "aged-group": ("aged", GROUP, "follower"),
    "aged-range": ("aged", SHARDED, "follower"),
    "empty-ranges": ("empty", SHARDED, "follower"),
    "100-ranges": ("hundred", SHARDED, "outsider"),
}
# These need only two of the four clusters. The other settings run in the long checks.
IN_CI = ("leader", "without-the-group", "without-the-range", "aged-range")

# No border lies between the keys of a test's transaction (from "a" to "none", and "t..."), or
# between "w1" and "w2", whose changes are expected in order.
BORDERS = {
    "empty": [*"0123456789", *(f"z{n}" for n in range(10))],
    "hundred": [
        *(f"{n:02}" for n in range(30)),
        *(f"r{n:03}" for n in range(25)),
        *(f"w0{n:02}" for n in range(20)),
        *(f"w3{n:02}" for n in range(24)),
    ],
}


def is_largest_value(value):
    """Keeps pytest from printing a difference of 8 MiB."""
    return value == LARGEST_VALUE


def storage_flags(storage):
    return ["-compare_every_s=1", *(AGED if storage == "aged" else [f"-engine={storage}"])]


def revive_and_compare(cluster):
    for node in cluster:
        if not node.is_alive():
            node.start()
    cluster.wait_ready()
    compare_replicas(cluster)
    wait_compared(cluster)


class Clusters:
    """Starts each cluster when it is first needed."""

    def __init__(self, new_cluster):
        self.new_cluster = new_cluster
        self.started = {}

    def __getitem__(self, name):
        if name not in self.started:
            self.started[name] = self.start_aged() if name == "aged" else self.start(name)
        return self.started[name]

    def start_aged(self):
        cluster = self.new_cluster(flags=[*STEADY, *AGED, "-compare_every_s=3"]).start(3)
        self.pause_placement(cluster)
        age(cluster, [GROUP, SHARDED])
        return cluster

    def start(self, name):
        """Three nodes with all replicas, and a fourth without any."""
        interval_s = (10 if name == "hundred" else 3) * SLOWDOWN
        cluster = self.new_cluster(flags=[*STEADY, f"-compare_every_s={interval_s}"]).start(3)
        self.pause_placement(cluster)
        borders = BORDERS.get(name, [])
        if borders:
            split = cluster[1].ask("POST", "/v1/ranges/split", {"keys": borders}, timeout=120)
            assert split.status == 200, split
        cluster.add(4, join=cluster[1]).start().wait_ready()
        cluster.wait_voters(1, [1, 2, 3, 4])
        assert cluster[1].ask("PUT", f"{GROUP}/members", [1, 2, 3]).status == 200
        eventually(lambda: cluster[4].metric("multiraft_groups") <= 1, "node 4 has no keys")
        for node in cluster:
            eventually(
                lambda: [r.voters for r in read_ranges(node)] == [(1, 2, 3)] * (len(borders) + 1),
                f"node {node.id} knows the ranges",
            )
        return cluster

    @staticmethod
    def pause_placement(cluster):
        eventually(lambda: read_ranges(cluster[1])[0].voters == (1, 2, 3), "the range has grown")
        assert cluster[1].ask("PUT", "/v1/placement", {"paused": True}).status == 200

    def wait_compared(self):
        for cluster in self.started.values():
            wait_compared(cluster)


class Entrance:
    """A node, as far as tests of keys use one."""

    def __init__(self, setting, node):
        self.setting = setting
        self.node = node
        self.id = node.id

    def with_forwarding(self, target):
        if self.setting.space == SHARDED or self.id in self.setting.shards[0].voters:
            return target
        return target + ("&" if "?" in target else "?") + "forward=1"

    def send(self, send, method, path, *arguments, **options):
        assert path.startswith(GROUP), path
        target = self.with_forwarding(self.setting.space + path[len(GROUP):])
        answer = send(method, target, *arguments, **options)
        if method not in ("GET", "HEAD") and answer.status < 300:
            self.setting.after_write()
        return answer

    def request(self, *arguments, **options):
        return self.send(self.node.request, *arguments, **options)

    def ask(self, *arguments, **options):
        return self.send(self.node.ask, *arguments, **options)

    def watch(self, query):
        group = None if self.setting.space == SHARDED else 1
        events = Events(self.node, self.with_forwarding(query), group)
        assert events.status == 200, events.response.read()
        return events


class Setting:
    """`node` is the one to ask, `other` is a member besides it, and `nodes` are all."""

    def __init__(self, clusters, name, space, role):
        self.cluster = clusters[name]
        self.is_aged = name == "aged"
        self.space = space
        first = self.cluster[1]
        self.shards = read_ranges(first) if space == SHARDED else read_groups(first)[:1]
        leader = eventually(
            lambda: get_json(first, f"/v1/groups/{self.shards[0].id}")["leader"], "a leader"
        )
        follower = leader % 3 + 1
        chosen = {"leader": leader, "follower": follower, "outsider": 4}[role]
        self.nodes = [Entrance(self, node) for node in self.cluster]
        self.node = self.nodes[chosen - 1]
        self.other = self.nodes[(follower if role == "leader" else leader) - 1]

    def after_write(self):
        if self.is_aged:
            self.node.request("GET", f"{GROUP}/kv?limit=1&keys_only=true")  # It has applied it.
            cool(self.node.node)

    def finish(self):
        try:
            for node in self.cluster:
                assert node.is_alive(), node.tail()
            compare_replicas(self.cluster, self.shards)
        finally:
            assert self.other.ask("DELETE", f"{GROUP}/kv?start=%00").status == 204
            for node in self.nodes:  # Also keeps these deletions from the watches of the next test.
                assert node.ask("GET", f"{GROUP}/kv?count_only=true").json() == {"count": 0}
