"""Watch positions from the future or from another history, and the documented ways back in time.

After each of those, new ETags must be above all earlier ones, because they are also the fencing
tokens of locks. An earlier position must return 410, even after the new history has grown past it.
"""

import dataclasses
import pathlib
import shutil
import time
from collections.abc import Callable

import pytest
from events import Events
from harness import STEADY, Cluster, Node, eventually
from test_backup import ctl
from test_router import outside_of, split, wait_border

NewCluster = Callable[..., Cluster]
# The group, and a key. The keyspace is split between its two keys.
KEYS = [(None, "a"), (None, "z"), (1, "k")]
# The group, and the query: of one range, of several, and of an explicit group.
WATCHES = [(None, "?key=a"), (None, "?prefix="), (1, "?forward=1")]


def write(node: Node, group: int | None, key: str) -> int:
    path = f"/v1/kv/{key}" if group is None else f"/v1/groups/{group}/kv/{key}?forward=1"
    answer = node.ask("PUT", path, b"v")
    assert answer.status == 204, answer
    return int(answer.headers["ETag"].strip('"'))


def write_all(node: Node, rounds: int = 1) -> list[int]:
    """The last ETag of each of the KEYS."""
    return [max(write(node, group, key) for _ in range(rounds)) for group, key in KEYS]


def open_watch(node: Node, group: int | None, query: str, **options: object) -> Events:
    def attempt() -> Events | None:
        events = Events(node, query, group, **options)
        if events.status != 503:
            return events
        events.close()
        return None

    return eventually(attempt, f"node {node.id} serves or refuses the watch {query}")


def status_of(node: Node, group: int | None, query: str, **options: object) -> int:
    with open_watch(node, group, query, **options) as events:
        return events.status


def position_of(node: Node, group: int | None, query: str) -> tuple[int | str, str]:
    """The present position, and the name of its history."""
    with open_watch(node, group, query) as events:
        return next(iter(events)).id, events.response.headers["Multiraft-History"]


@dataclasses.dataclass
class Seen:
    """What clients remember of a history. Their positions are plain, like those of 0.3.0."""

    etags: list[int]
    positions: list[int | str]

    @classmethod
    def after_writes(cls, node: Node) -> "Seen":
        return cls(write_all(node, 10), [position_of(node, *watch)[0] for watch in WATCHES])

    def assert_left_behind(self, node: Node) -> None:
        for before, after in zip(self.etags, write_all(node), strict=True):
            assert after > before
        write_all(node, 30)
        for watch, position in zip(WATCHES, self.positions, strict=True):
            assert status_of(node, *watch, last_event_id=position) == 410, (watch, position)


def start_split(new_cluster: NewCluster, size: int, *flags: str) -> Cluster:
    cluster = new_cluster(flags=flags).start(size)
    split(cluster[1], "m")
    wait_border(cluster, "m")
    write_all(cluster[1])
    return cluster


def save_copies(cluster: Cluster, directory: pathlib.Path) -> None:
    cluster.kill_all()
    for node in cluster:
        shutil.copytree(node.state_dir, directory / str(node.id))
    for node in cluster:
        node.start()
    cluster.wait_ready()


def put_copies_back(cluster: Cluster, directory: pathlib.Path) -> None:
    cluster.kill_all()
    for node in cluster:
        shutil.rmtree(node.state_dir)
        shutil.copytree(directory / str(node.id), node.state_dir)


def revision_by_clock(unix_s: float) -> int:
    """As in src/kv/revision_floor.h."""
    return int((unix_s - 1_577_836_800) * 1000) * 4096


def new_restore_flag() -> str:
    now = int(time.time())
    eventually(lambda: int(time.time()) > now, "the next second")
    return f"-restored_at={now + 1}"


@pytest.fixture(scope="module")
def four(new_shared_cluster: NewCluster) -> tuple[Node, Node]:
    """A member of all ranges and of group 7, and the node that has none of them."""
    cluster = new_shared_cluster(flags=[*STEADY, "-placement=off"]).start(4)
    outside = outside_of(cluster)
    member = cluster.others(outside)[0]
    split(member, "m")
    wait_border(cluster, "m")
    assert member.ask("POST", "/v1/groups", {"id": 7, "members": [member.id]}).status == 201
    return member, outside


def test_PositionFromTheFuture_IsGone_ThroughEveryNode(four: tuple[Node, Node]) -> None:
    for node in four:
        for group, key, query in [(None, "a", "?key=a"), (7, "k", "?forward=1")]:
            etag = write(node, group, key)
            assert status_of(node, group, query, last_event_id=etag) == 200
            assert status_of(node, group, query, last_event_id=etag + 1000) == 410
            assert status_of(node, group, f"{query}&from_index={etag + 1000}") == 410
        low, high = write(node, None, "a"), write(node, None, "z")
        assert status_of(node, None, "", last_event_id=f"{low}.bQ.{high}") == 200
        assert status_of(node, None, "", last_event_id=f"{low}.bQ.{high + 1000}") == 410


def test_History_IsTheSameOnAllNodes_AndIdsCanCarryIt(four: tuple[Node, Node]) -> None:
    for group, query in [(None, "?key=a"), (None, "?prefix="), (7, "?forward=1")]:
        position, history = position_of(four[0], group, query + "&with_history=true")
        assert str(position).startswith(f"{history}:")
        write(four[0], group, "a")
        with open_watch(four[1], group, query, last_event_id=position) as events:
            assert events.response.headers["Multiraft-History"] == history
            assert events.take()[0].data["key"] == "a"
        assert status_of(four[1], group, query, last_event_id=f"0{position}") == 410


def test_GroupThatIsCreatedAgain_HasAnotherHistory(four: tuple[Node, Node]) -> None:
    member = four[0]
    assert member.ask("POST", "/v1/groups", {"id": 8, "members": [member.id]}).status == 201
    write(member, 8, "k")
    position, history = position_of(member, 8, "")
    assert member.ask("DELETE", "/v1/groups/8").status == 204
    assert member.ask("POST", "/v1/groups", {"id": 8, "members": [member.id]}).status == 201
    while write(member, 8, "k") <= int(position):
        pass
    headers = {"Multiraft-History": history}
    for node in four:
        eventually(lambda node=node: position_of(node, 8, "?forward=1")[1] != history, "a new name")
        assert status_of(node, 8, "?forward=1", last_event_id=position, headers=headers) == 410


def test_Copies_AreRaised_EachTimeTheyAreRestored(
    new_cluster: NewCluster, tmp_path: pathlib.Path
) -> None:
    cluster = start_split(new_cluster, 3)
    save_copies(cluster, tmp_path)
    seen = Seen.after_writes(cluster[1])

    # The first start is interrupted, and node 1 does not get the flag again.
    put_copies_back(cluster, tmp_path)
    flag = new_restore_flag()
    eventually(cluster[1].start([flag]).is_listening, "node 1 listens")
    assert cluster[1].request("PUT", "/v1/kv/a", b"early").status == 503
    cluster[1].kill()
    for node in cluster:
        node.start([] if node.id == 1 else [flag])
    eventually(cluster[1].is_listening, "node 1 listens")
    seen.assert_left_behind(cluster[1])
    cluster.wait_ready()

    seen = Seen.after_writes(cluster[2])
    put_copies_back(cluster, tmp_path)
    flag = new_restore_flag()
    for node in cluster:
        node.flags.append(flag)
        node.start()
    cluster.wait_ready()
    seen.assert_left_behind(cluster[3])

    # The flag is left in the configuration.
    etags = write_all(cluster[1])
    cluster[1].kill()
    cluster[1].start().wait_ready().wait_logged("-restored_at is ignored")
    for before, after in zip(etags, write_all(cluster[1]), strict=True):
        assert before < after < before + 100


def test_ForcedNewCluster_FromACopy_LeavesTheFormerOneBehind(
    new_cluster: NewCluster, tmp_path: pathlib.Path
) -> None:
    cluster = start_split(new_cluster, 1)
    node = cluster[1]
    save_copies(cluster, tmp_path)
    for is_first in (True, False):
        former = node.request("GET", "/livez").headers["Multiraft-Cluster"]
        history = position_of(node, None, "")[1]
        seen = Seen.after_writes(node)
        put_copies_back(cluster, tmp_path)
        node.start(["-force_new_cluster", *([] if is_first else [new_restore_flag()])]).wait_ready()
        seen.assert_left_behind(node)
        # A group that is ahead of the clock would be above the floor of the next start.
        assert max(write_all(node)) < revision_by_clock(time.time() + 60)
        assert position_of(node, None, "")[1] != history
        refused = node.request("PUT", "/v1/kv/a", b"v", {"Multiraft-Cluster": former})
        assert (refused.status, refused.json()["code"]) == (421, "wrong_cluster")
        assert refused.headers["Multiraft-Cluster"] == node.ask("GET", "/v1/cluster").json()["id"]


def test_RestoredBackup_LeavesTheFormerClusterBehind(
    new_cluster: NewCluster, tmp_path: pathlib.Path
) -> None:
    node = start_split(new_cluster, 1)[1]
    ctl(node, "backup", "save", tmp_path / "backup")
    for _ in range(2):
        seen = Seen.after_writes(node)
        node.kill()
        node = new_cluster().start(1)[1]
        ctl(node, "backup", "restore", tmp_path / "backup", "--yes")
        seen.assert_left_behind(node)


def test_RestoredGroup_LeavesTheDeletedOneBehind(
    new_cluster: NewCluster, tmp_path: pathlib.Path
) -> None:
    node = new_cluster().start(1)[1]
    assert node.ask("POST", "/v1/groups", {"id": 7, "members": [1]}).status == 201
    write(node, 7, "k")
    ctl(node, "backup", "save", tmp_path / "backup")
    etag = max(write(node, 7, "k") for _ in range(10))
    assert node.ask("DELETE", "/v1/groups/7").status == 204
    ctl(node, "backup", "restore", tmp_path / "backup", "--only", 7, "--yes")
    assert min(write(node, 7, "k") for _ in range(30)) > etag
    assert status_of(node, 7, "", last_event_id=etag) == 410


def test_Recovery_FromALaggingCopy_LeavesTheLostWritesBehind(new_cluster: NewCluster) -> None:
    cluster = start_split(new_cluster, 3)
    cluster[1].kill()
    seen = Seen.after_writes(cluster[2])
    cluster.kill_all()
    eventually(cluster[1].start().is_listening, "node 1 listens")
    ctl(cluster[1], "unsafe", "recover", "--lost", "2,3", "--yes")
    seen.assert_left_behind(cluster[1])


@pytest.mark.parametrize("forces_new_cluster", [False, True])
def test_Recovery_FromACopyThatMissedARestore_LeavesThatRestoreBehind(
    new_cluster: NewCluster, tmp_path: pathlib.Path, forces_new_cluster: bool
) -> None:
    cluster = start_split(new_cluster, 3)
    ctl(cluster[2], "put", "x", "saved")
    ctl(cluster[2], "backup", "save", tmp_path / "backup")
    ctl(cluster[2], "del", "x")
    cluster[1].kill()
    write_all(cluster[2])
    ctl(cluster[2], "backup", "restore", tmp_path / "backup", "--start=x", "--end=y", "--yes")
    seen = Seen.after_writes(cluster[2])
    assert max(seen.etags) > 2**40
    cluster.kill_all()
    if forces_new_cluster:
        cluster[1].start(["-force_new_cluster"]).wait_ready()
    else:
        eventually(cluster[1].start().is_listening, "node 1 listens")
        ctl(cluster[1], "unsafe", "recover", "--lost", "2,3", "--yes")
    seen.assert_left_behind(cluster[1])


def test_ForcedRegistry_KeepsTheHistoryOfTheKeys(new_cluster: NewCluster) -> None:
    cluster = new_cluster().start(3)
    node = cluster[1]
    assert node.ask("POST", "/v1/groups", {"id": 7, "members": [1]}).status == 201
    etag = write(node, 7, "k")
    history = position_of(node, 7, "")[1]
    cluster.kill_all()
    eventually(node.start(["-force_new_registry"]).is_listening, "node 1 listens")
    assert write(node, 7, "k") > etag
    assert position_of(node, 7, "")[1] == history
