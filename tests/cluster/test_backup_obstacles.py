"""Cuts, and restores that meet a node that is down or an uneven cluster."""

import pathlib
import subprocess
from collections.abc import Callable

import pytest
from harness import BIN, Cluster, eventually
from test_backup import ctl
from test_backup_faults import one_node, proxy, write
from test_restore_state import relay, restore, states

NewCluster = Callable[..., Cluster]


def test_Renewal_ReachesTheKeeperThroughAnyNode(cluster: Cluster) -> None:
    kept = cluster[1].ask("POST", "/v1/ranges/cut").json()["ranges"][0]
    keeper = cluster[kept["keeper"]]
    other = cluster.others(keeper)[0]
    backup = f"/v1/groups/{kept['id']}/backup"
    query = "?view={view}&keeper={keeper}".format(**kept)
    assert other.request("POST", f"{backup}/renew{query}").status == 307
    assert other.request("POST", f"{backup}/renew{query}&forward=1").status == 204
    assert keeper.request("POST", f"{backup}/renew").status == 400
    assert keeper.request("GET", backup + query).status == 200
    gone = other.request("POST", f"{backup}/renew{query}&forward=1")
    assert (gone.status, gone.json()["code"]) == (409, "conflict")


def test_CutsThatNobodyReads_NeverUseUpTheSnapshots(new_cluster: NewCluster) -> None:
    node = one_node(new_cluster)
    cuts = [node.request("POST", "/v1/ranges/cut").json()["ranges"][0] for _ in range(70)]
    path = "/v1/groups/{id}/backup?view={view}&keeper={keeper}"
    assert [node.request("GET", path.format(**cuts[i])).status for i in (0, -1)] == [409, 200]


def test_Save_ToAUrlOrADash_WritesNothing(tmp_path: pathlib.Path) -> None:
    for name in ("gs://bucket/x", "-"):
        command = [str(BIN / "multiraftctl"), "backup", "save", name]
        done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
        assert done.returncode == 2 and "./" in done.stderr
    assert not list(tmp_path.iterdir())


@pytest.mark.long
def test_RestoreOfADeletedGroup_NamesTheNodeThatIsDown_AndLeavesNoRecord(
        new_cluster: NewCluster, tmp_path: pathlib.Path) -> None:
    cluster = new_cluster().start(3)
    first = cluster[1]
    ctl(first, "group", "create", 7, "1,2,3")
    write(first, "/v1/groups/7/kv/k")
    ctl(first, "backup", "save", tmp_path / "before")
    cluster[3].kill()
    cluster.wait_serving(1, [1, 2])
    eventually(lambda: first.request("DELETE", "/v1/groups/7").status in (202, 204, 404),
               "the deletion")

    assert "unreachable node 3" in restore(first, tmp_path / "before", "--only", 7, status=5)
    assert "node 3" in ctl(first, "group", "create", 7, "1,2", status=1)
    assert states(first) == []
    ctl(first, "backup", "save", tmp_path / "after")

    cluster[3].start().wait_ready()
    restore(first, tmp_path / "before", "--only", 7)
    assert first.ask("GET", "/v1/groups/7/kv/k").body == b"v"


def test_Restore_WhoseGroupIsRefusedAfterTheChecks_EndsItsRecord(
        new_cluster: NewCluster, tmp_path: pathlib.Path) -> None:
    node = one_node(new_cluster)
    ctl(node, "group", "create", 7, 1)
    write(node, "/v1/groups/7/kv/k")
    ctl(node, "backup", "save", tmp_path / "backup")
    ctl(node, "group", "delete", 7, "--yes")
    refusal = (200, "application/json", b'[{"id":7,"status":409,"detail":"it is still on node 3"}]')

    def refuse_group(method: str, path: str) -> tuple[int, str, bytes] | None:
        if method == "POST" and path.startswith("/v1/groups?"):
            ctl(node, "group", "delete", 7, "--yes")  # The proxy has passed the request on.
            return refusal
        return None

    with proxy(node, refuse_group) as front:
        said = restore(front, tmp_path / "backup", "--only", 7, status=4)
    assert "still on node 3" in said and states(node) == ["abandoned"], said
    restore(node, tmp_path / "backup", "--only", 7, "--again")
    assert node.ask("GET", "/v1/groups/7/kv/k").body == b"v"


@pytest.mark.long
def test_Restore_SpreadsTheEmptyRanges_BeforeItPausesPlacement(
        new_cluster: NewCluster, tmp_path: pathlib.Path) -> None:
    former = one_node(new_cluster)
    keys = [f"k{number:02}" for number in range(15)]
    assert former.ask("POST", "/v1/ranges/split", {"keys": keys}).status == 200
    eventually(lambda: len(former.ask("GET", "/v1/ranges").json()["ranges"]) == 16, "16 ranges")
    assert former.ask("PUT", "/v1/kv/a", b"the only value").status == 204
    ctl(former, "backup", "save", tmp_path / "backup")
    former.stop()

    cluster = new_cluster().start(6)
    during_load = []

    def look_at_placement(_: str, body: bytes) -> None:
        if b"the only value" in body:
            during_load.append(cluster[1].ask("GET", "/v1/placement").json())

    with relay(list(cluster), look_at_placement) as front:
        restore(front, tmp_path / "backup")
    assert during_load[0]["paused"]
    assert max(node["replicas"] for node in during_load[0]["nodes"]) <= 12  # The mean is 8.
