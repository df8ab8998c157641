"""Snapshots, feeds, checkpoints and records of backups wait for the cluster version."""

from bank import Bank
from contents import SHARDED, compare_replicas, get_json, read_items
from events import Events
from harness import BIN, eventually
from history import BankConsumer, Snapshot, check_total, problem_of, values_of
from old_release import OLD, needs_old_release

PINS_VERSION = 5
UPGRADE_NEEDED = (503, "upgrade_needed")
REQUESTS = [
    ("POST", "/v1/snapshots", {"prefix": "bank/"}),
    ("PUT", "/v1/feeds/early", {"prefix": "bank/"}),
    ("GET", "/v1/feeds/early", None),
    ("POST", "/v1/feeds/early/ack", {"position": "1"}),
    ("POST", "/v1/feeds/early/restart", None),
    ("DELETE", "/v1/feeds/early", None),
    ("GET", "/v1/watch?prefix=bank/&checkpoint=1s", None),
    ("POST", "/v1/watch?prefix=bank/&checkpoint=1s", {}),
    ("GET", "/v1/backups", None),
    ("GET", "/v1/backups/early", None),
    ("PUT", "/v1/backups/early", {}),
    ("POST", "/v1/backups/early/events", {"type": "base_requested"}),
    ("DELETE", "/v1/backups/early", None),
    ("PUT", "/v1/auth/users/saver", {"grants": [{"role": "backup"}]}),
]

pytestmark = needs_old_release


def cluster_version_of(node):
    return get_json(node, "/v1/cluster")["cluster_version"]


def upgrade(node):
    assert node.stop() == 0
    node.bin = BIN
    node.start().wait_ready()


def check_refused(old, new):
    for method, target, body in REQUESTS:
        assert old.ask(method, target, body, again=()).status in (400, 404, 405), target
        assert problem_of(new.ask(method, target, body, again=())) == UPGRADE_NEEDED, target
    assert get_json(new, "/v1/feeds") == {"feeds": []}


def check_posted_watch(old, new):
    """It needs no new command, so it works with the position of an old node."""

    def position_at_old_node():
        with Events(old, "?prefix=bank/", group=None) as events:
            return events.status == 200 and str(next(iter(events)).id)

    def first_change():
        with Events(new, "?prefix=bank/", group=None, position=position) as events:
            return events.status == 200 and events.take()[0]

    position = eventually(position_at_old_node, "the old node starts a watch")
    assert eventually(first_change, "the new node continues it").kind == "put"


def test_SnapshotsAndFeeds_AreRefusedUntilARollingUpgradeHasEnded(cluster):
    for number in 1, 2, 3:
        cluster.add(number, cluster.nodes.get(1)).bin = OLD
    nodes = list(cluster.start_added())
    bank = Bank(nodes, clients=2, pause_s=0.02)
    bank.open()
    try:
        for node in nodes:
            bank.wait_transfers(5)
            upgrade(node)
            if node is not nodes[-1] and cluster_version_of(node) < PINS_VERSION:
                check_refused(nodes[-1], node)
                check_posted_watch(nodes[-1], node)
        for node in nodes:
            eventually(lambda: cluster_version_of(node) >= PINS_VERSION, "the new version")

        assert nodes[0].ask("PUT", "/v1/backups/early", {}).status == 200
        consumer = BankConsumer(nodes)
        try:
            for node in nodes:
                with Snapshot(node, prefix="bank/") as snapshot:
                    bank.wait_transfers(5)
                    state = snapshot.values(node)
                check_total(state, f"a snapshot through node {node.id}")
                consumer.wait_for(state)
            bank.close()
            final = values_of(read_items(nodes[0], SHARDED))
            consumer.wait_for(final)
            assert consumer.checkpoint[1] == final
        finally:
            consumer.stop()
    finally:
        bank.stop()
    compare_replicas(cluster)
