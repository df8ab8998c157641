"""-hold_cluster_version among nodes of this release. tests/compat has the real downgrade."""

import shutil
import subprocess
from typing import Any

import pytest
from contents import get_json
from harness import BIN, Node, eventually, run_to_exit

HOLD = "MULTIRAFT_HOLD_CLUSTER_VERSION"


def version_of(node: Node) -> int:
    return int(get_json(node, "/v1/cluster")["cluster_version"])


def wait_newest(node: Node) -> None:
    newest = get_json(node, "/v1/cluster")["supported_versions"]["max"]
    eventually(lambda: version_of(node) == newest, "the newest cluster version")


def wait_held(node: Node, version: int, holders: str) -> None:
    summary = f"nodes that hold the cluster version at {version}: {holders}"

    def problems() -> list[tuple[str, str]]:
        return [(p["severity"], p["summary"]) for p in get_json(node, "/v1/health")["problems"]]

    eventually(lambda: ("notice", summary) in problems(), summary)
    assert version_of(node) == version


def restart(node: Node, hold: str = "0") -> None:
    assert node.stop() == 0
    node.env[HOLD] = hold
    node.start().wait_ready()


def start_held(new_cluster: Any, *holds: str) -> Any:
    cluster = new_cluster()
    for number, hold in enumerate(holds, 1):
        cluster.add(number, cluster.nodes.get(1)).env[HOLD] = hold
    return cluster.start_added()


def test_Finalizing_WaitsForEveryHolder_AlsoForOneThatIsDown(new_cluster: Any) -> None:
    one, two, three = start_held(new_cluster, "6", "6", "6")
    wait_held(one, 6, "1, 2, 3")
    eventually(lambda: get_json(one, "/v1/health")["status"] == "ok", "a healthy cluster")
    eventually(lambda: one.metric('multiraft_health_problem{code="version_held"}') == 1, "a metric")
    one.wait_logged("this node holds the cluster version at 6")

    # The operator changes their mind in the middle, and then begins again.
    restart(one)
    wait_held(one, 6, "2, 3")
    restart(one, "6")
    wait_held(one, 6, "1, 2, 3")
    restart(one)
    restart(two)
    wait_held(one, 6, "3")
    three.kill()
    wait_held(two, 6, "3")

    del three.env[HOLD]
    wait_newest(three.start().wait_ready())
    restart(one)
    wait_newest(one)
    assert "version_held" not in str(get_json(one, "/v1/health"))


def test_OnlyHolderThatLosesItsDisk_KeepsHolding(new_cluster: Any) -> None:
    one, _, three = start_held(new_cluster, "6", "0", "6")
    restart(one)
    wait_held(one, 6, "3")
    three.kill()
    shutil.rmtree(three.state_dir)
    three.start(["-replace_lost_disk"]).wait_ready()
    wait_held(three, 6, "3")

    removal = [str(BIN / "multiraftctl"), "--endpoints", one.url, "node", "remove", "3"]
    unconfirmed = subprocess.run(removal, input="", capture_output=True, text=True, check=False)
    assert "at 6: 3. Removing the last of them finalizes the upgrade" in unconfirmed.stderr
    assert one.ask("DELETE", "/v1/nodes/3").status in (200, 202)
    wait_newest(one)


def test_Hold_LowersNothing(new_cluster: Any) -> None:
    cluster = start_held(new_cluster, "6")
    node = cluster[1]
    wait_held(node, 6, "1")
    restart(node)
    wait_newest(node)
    restart(node, "6")
    node.wait_logged("cannot lower the cluster version")
    wait_newest(cluster.add(2, node, ["-hold_cluster_version=6"]).start().wait_ready())


def test_HoldAtTheNewVersion_IsRefused_UntilTheClusterHasIt(new_cluster: Any) -> None:
    (node,) = start_held(new_cluster, "6")
    node.wait_logged("the cluster works with version 6")
    newest = str(get_json(node, "/v1/cluster")["supported_versions"]["max"])
    assert node.stop() == 0
    for check in ([], ["-check_config"]):
        status, said = run_to_exit([*node.command()[1:], *check], {HOLD: newest})
        assert status != 0 and "Set hold_cluster_version to 6" in said
    node.start().wait_ready()
    wait_held(node, 6, "1")
    restart(node)
    node.wait_logged(f"the cluster works with version {newest}")
    restart(node, newest)


@pytest.mark.parametrize("hold", ["", "1", "5", "99", "0.4.0"])
def test_HoldThatIsNoClusterVersion_IsRefused(tmp_path: Any, hold: str) -> None:
    status, said = run_to_exit([f"-state_dir={tmp_path}", "-id=1", "-check_config"], {HOLD: hold})
    assert status == 2 and "hold_cluster_version" in said.lower()
