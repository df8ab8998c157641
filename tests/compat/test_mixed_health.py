"""Health and `node ok-to-stop` in the middle of a rolling upgrade."""

from harness import BIN, eventually
from old_release import OLD, needs_old_release

pytestmark = needs_old_release


def test_UpgradedNode_SaysWhetherAnOldOneMayStop(cluster):
    first = cluster.add(1)
    second, upgraded = cluster.add(2, join=first), cluster.add(3, join=first)
    for node in cluster:
        node.bin = OLD
    cluster.start_added()
    upgraded.stop()
    upgraded.bin = BIN
    upgraded.start().wait_ready()

    def may_stop(node):
        return upgraded.ask("GET", f"/v1/nodes/{node.id}/ok-to-stop").json()["ok"]

    for node in cluster:
        eventually(lambda n=node: n.ask("GET", "/v1/health").json()["status"] == "ok", "health")
    eventually(lambda: upgraded.passes("/readyz?caught_up"), "the upgraded node has caught up")
    eventually(lambda: may_stop(second), "node 2 may stop")
    second.stop()
    upgraded.write(1, "key", "value")
    eventually(lambda: not may_stop(first), "node 1 must keep running")
