"""Lets the server of 17b2f40 write state directories, and packs them.

That release has none of the routes that archives.py uses, so it has a history of its own.
"""

import argparse
import contextlib
import dataclasses
import json
import pathlib
import shutil
import sys
import urllib.parse
from typing import Any

import isolation
import scratch
from harness import NOT_YET, Cluster, Node, eventually
from packing import pack

FLAGS = ["-workers=2", "-log_segment_mb=9", "-election_ms=2000"]
# A disk of less than 1 GiB keeps only one old segment, so little has to be written to retire one.
DISK_MIB = 300
LARGE_GROUP = 2**61 + 7


@dataclasses.dataclass(frozen=True)
class OldRecipe:
    name: str
    engine: str
    killed: bool
    nodes: int = 1
    fills_segments: bool = False
    saves_states: bool = True


OLD_RECIPES = (
    OldRecipe("rocksdb-stopped", "rocksdb", killed=False),
    OldRecipe("rocksdb-killed", "rocksdb", killed=True, fills_segments=True),
    OldRecipe("memory-stopped", "memory", killed=False, fills_segments=True),
    OldRecipe("memory-killed", "memory", killed=True),
    OldRecipe("logs-only", "rocksdb", killed=True, saves_states=False),
    OldRecipe("three-nodes", "rocksdb", killed=True, nodes=3),
    OldRecipe("four-nodes", "memory", killed=True, nodes=4),
)


def path_of(group: int, key: bytes) -> str:
    return f"/v1/groups/{group}/kv/{urllib.parse.quote(key, safe='')}"


class History:
    """Changes a cluster, and notes what it has acknowledged."""

    def __init__(self, cluster: Cluster, programs: pathlib.Path) -> None:
        self.cluster = cluster
        self.programs = programs
        self.disks = contextlib.ExitStack()
        self.keys: dict[int, dict[str, tuple[str, int]]] = {1: {}}
        self.voters: dict[int, list[int]] = {1: []}

    def add_node(self, number: int, group: int = 1) -> Node:
        first = self.cluster.nodes.get(1)
        node: Node = self.cluster.add(number, None, [f"-initial_group_id={group}"])
        node.bin, node.raft_port, node.api_port = self.programs, 8079 + number, 9089 + number
        node.join = first and first.raft_address
        self.disks.enter_context(scratch.small_disk(node.state_dir, DISK_MIB))
        (node.state_dir / "reserve").touch()
        self.voters[group].append(number)
        node.start()
        return node

    def settle(self) -> None:
        for group, voters in self.voters.items():
            self.cluster.wait_voters(group, voters)

    def create(self, group: int, nodes: list[int]) -> None:
        answer = self.cluster[1].ask("PUT", "/mgmt/groups", {"GroupID": group, "IDs": nodes})
        assert answer.status == 200, answer
        self.keys[group], self.voters[group] = {}, nodes
        self.cluster.wait_voters(group, nodes)

    def send(self, group: int, method: str, key: bytes, body: bytes | None = None) -> Any:
        node = self.cluster[self.voters[group][0]]
        answer = node.ask(method, path_of(group, key), body, again=NOT_YET)
        assert answer.status in (200, 204), answer
        return answer

    def put(self, group: int, key: bytes, value: bytes) -> None:
        self.send(group, "PUT", key, value)
        etag = int(self.send(group, "GET", key).headers["ETag"].strip('"'))
        self.keys[group][key.hex()] = (value.hex(), etag)

    def delete(self, group: int, key: bytes) -> None:
        self.send(group, "DELETE", key)
        del self.keys[group][key.hex()]

    def write_round(self, name: bytes, groups: list[int]) -> None:
        for group in groups:
            for key in (b"again", b"\0\xff" + name, name + b"/gone", name + b"k" * 4000):
                self.put(group, key, b"%d \0\xfe %s" % (group, name))
            self.put(group, name + b"/empty", b"")
            self.delete(group, name + b"/gone")

    def save_states(self, node: Node) -> None:
        """The release has no route for that, but cuts all logs when its disk is nearly full."""

        def is_cut() -> bool:
            groups = [0, *(g for g, voters in self.voters.items() if node.id in voters)]
            told = [node.request("GET", f"/v1/groups/{g}").json() for g in groups]
            return all(group["first_index"] > group["last_index"] for group in told)

        filler = node.state_dir / "filler"
        filler.write_bytes(bytes(shutil.disk_usage(node.state_dir).free - (6 << 20)))
        eventually(is_cut, f"node {node.id} cuts its logs", 60)
        filler.unlink()
        eventually(lambda: node.metric("multiraft_disk_state") == 0, "the disk has space")

    def fill_segments(self, node: Node) -> None:
        """Until a segment was retired, and what other groups had in it was written again."""
        while node.metric("multiraft_log_entries_rewritten_total") == 0 or (
            node.metric("multiraft_log_segments_recycled_total") == 0
        ):
            for _ in range(20):
                self.send(1, "PUT", b"ballast", b"b" * 20_000)
        self.send(1, "DELETE", b"ballast")


def write_one_node(history: History, recipe: OldRecipe) -> None:
    node = history.add_node(1).wait_ready()
    for group in (2, 3, LARGE_GROUP):
        history.create(group, [1])
    history.write_round(b"1", list(history.keys))
    if recipe.saves_states:
        history.save_states(node)
    history.create(5, [1])
    history.write_round(b"2", list(history.keys))
    history.delete(2, b"1/empty")
    history.create(6, [1])  # It stays empty.
    if recipe.fills_segments:
        history.fill_segments(node)
    history.write_round(b"3", [1, 2])


def write_cluster(history: History, recipe: OldRecipe) -> None:
    """Each node has saved the registry at another index; node 2 only when it joined."""
    cluster = history.cluster
    for number in (1, 2, 3):
        history.add_node(number).wait_ready()
    history.settle()
    for group, nodes in ((2, [1, 2, 3]), (3, [2])):
        history.create(group, nodes)
    history.write_round(b"1", [1, 2, 3])
    history.save_states(cluster[1])

    history.add_node(9, group=2).wait_ready()  # It comes and goes.
    history.settle()
    assert cluster[1].ask("DELETE", "/2/mgmt/nodes/9").status == 200
    assert cluster.nodes.pop(9).wait_exit() == 0
    history.voters[2].remove(9)
    cluster[3].kill()  # It loses its disk, and gets new replicas.
    for name in ("node", "peers"):
        (cluster[3].state_dir / name).unlink()
    for name in ("log", "kv", "snap"):
        shutil.rmtree(cluster[3].state_dir / name, ignore_errors=True)
    cluster[3].start().wait_ready()
    history.settle()
    cluster.wait_registry(3)
    history.write_round(b"2", [1, 2, 3])
    history.save_states(cluster[3])
    for group in (4, 5):
        history.create(group, [1, 3])
    history.write_round(b"3", [1, 2, 3, 4, 5])

    # Without node 3 the groups 4 and 5 have no majority, so their changes stay pending.
    assert cluster[3].stop() == 0
    history.write_round(b"4", [1, 2, 3])
    before = cluster[1].request("GET", "/v1/groups/0").json()["commit"]
    with contextlib.suppress(TimeoutError):
        cluster[1].request("DELETE", "/5/mgmt/nodes/1", timeout=3)
    assert cluster[1].request("GET", "/v1/groups/0").json()["commit"] > before
    history.voters[5].remove(1)
    if recipe.nodes == 4:
        history.add_node(4, group=4)
        cluster[1].wait_nodes([1, 2, 3, 4])
        eventually(cluster[4].is_listening, "node 4 listens")
        cluster[4].wait_nodes([1, 2, 3, 4])


def make(recipe: OldRecipe, history: History, out: pathlib.Path) -> None:
    cluster = history.cluster
    (write_one_node if recipe.nodes == 1 else write_cluster)(history, recipe)
    if recipe.killed:
        cluster.kill_all()
    else:
        assert cluster[1].stop() == 0
    expected = {"keys": history.keys, "voters": history.voters}
    (cluster.folder / "expected.json").write_text(json.dumps(expected))
    pack(cluster.folder, ["expected.json", *map(str, cluster.nodes)], out / f"{recipe.name}.tar.xz")


def main() -> None:
    parser = argparse.ArgumentParser("tests/compat/generate first", description=__doc__)
    parser.add_argument("programs", type=pathlib.Path, help="folder of multiraft")
    parser.add_argument("out", type=pathlib.Path, help="folder for the archives")
    arguments = parser.parse_args()
    if not (arguments.programs / "multiraft").is_file():
        parser.error(f"there is no {arguments.programs / 'multiraft'}")
    if not isolation.isolate():
        parser.error("it needs root, for a network namespace and small disks")
    arguments.out.mkdir(parents=True, exist_ok=True)
    for recipe in OLD_RECIPES:
        cluster = Cluster([*FLAGS, f"-engine={recipe.engine}"], light=True)
        history = History(cluster, arguments.programs.resolve())
        try:
            make(recipe, history, arguments.out)
        finally:
            for node in cluster:
                node.kill()
            history.disks.close()
            cluster.close(failed=sys.exc_info()[0] is not None)


if __name__ == "__main__":
    main()
