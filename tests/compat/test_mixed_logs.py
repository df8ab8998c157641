"""The logs of an old release stay apart while its upgrade can be undone, and are merged later."""

import pathlib

from contents import get_json
from harness import BIN, Cluster, Node, eventually
from old_release import OLD, needs_old_release
from test_mixed_hold import HOLD, old_cluster_version, skip_if_nothing_can_be_held

GROUPS = range(2, 8)  # They fall to different workers.

pytestmark = needs_old_release


def logs_of(node: Node) -> int:
    return sum(path.is_dir() for path in (node.state_dir / "log").iterdir())


def test_LogsOfWorkers_SurviveADowngrade_AndAreMergedAfterTheUpgrade(cluster: Cluster) -> None:
    skip_if_nothing_can_be_held()
    for number, workers in enumerate((3, 2, 1), 1):
        cluster.add(number, cluster.nodes.get(1), [f"-workers={workers}"]).bin = OLD
    nodes: list[Node] = list(cluster.start_added())
    for group in GROUPS:
        assert nodes[0].ask("POST", "/v1/groups", {"id": group, "members": [1, 2, 3]}).status == 201
    written: list[str] = []

    def restart_all(binaries: pathlib.Path, is_held: bool) -> None:
        """A node that is taken for an older copy moves its files aside, and exits."""
        for node in nodes:
            written.append(f"key{len(written)}")
            for group in GROUPS:
                node.write(group, written[-1], "value")
            node.kill()
            node.bin, node.env = binaries, {HOLD: str(old_cluster_version())} if is_held else {}
            node.start(["-workers=4"]).wait_ready()
            assert all(node.read(group, key).status == 200 for group in GROUPS for key in written)
            assert "older copy" not in node.tail()

    for binaries in (BIN, BIN, OLD):
        restart_all(binaries, is_held=True)
        assert [logs_of(node) for node in nodes] == [3, 2, 1]
    restart_all(BIN, is_held=False)
    eventually(lambda: all(get_json(node, "/v1/cluster")["cluster_version"] > old_cluster_version()
                           for node in nodes), "the upgrade is final")
    for _ in range(2):
        restart_all(BIN, is_held=False)
        assert [logs_of(node) for node in nodes] == [1, 1, 1]
    assert not [path for node in nodes for path in node.state_dir.glob("damaged-*")]
