"""Gives little data the shape of a large, old database: many files and levels, and a cold cache."""

import base64
import random
import string

from contents import Json, compare_replicas, get_json, group_space
from harness import NOT_YET, Cluster, Node, eventually

AGED = (
    "-engine_buffer_kb=64",
    "-engine_table_kb=8",
    "-engine_files=32",
    "-cache_mb=1",
)
BALLAST_GROUP = 99
FILES_MIN = 64


def table_files(node: Node) -> int:
    return sum(1 for _ in (node.state_dir / "kv").glob("*.sst"))


def filler(chance: random.Random, size: int) -> bytes:
    """Text that hardly compresses."""
    return base64.b64encode(chance.randbytes(size))[:size]


def write_ballast(node: Node, space: str, keys: list[str], value_bytes: int = 1000) -> None:
    """Writes the keys in random order, so that table files overlap and are compacted."""
    chance = random.Random(space)
    keys = chance.sample(keys, len(keys))
    for first in range(0, len(keys), 50):
        puts: list[Json] = [
            {"put": {"key": key, "value": filler(chance, value_bytes).decode()}}
            for key in keys[first:first + 50]
        ]
        answer = node.ask("POST", f"{space}/txn", {"then": puts}, again=NOT_YET)
        assert answer.status == 200, answer


def age(cluster: Cluster, spaces: list[str]) -> None:
    """Ages a cluster that runs with AGED, and restarts it.

    BALLAST_GROUP keeps its keys. `spaces` end up empty, with deleted keys in many files.
    """
    first, ids = cluster[1], list(cluster.nodes)
    assert first.ask("POST", "/v1/groups", {"id": BALLAST_GROUP, "members": ids}).status < 300
    cluster.wait_serving(BALLAST_GROUP, ids)
    letters = string.ascii_lowercase
    for space in spaces:
        write_ballast(first, space, [f"{c}{n or ''}" for c in letters for n in range(10)])
    write_ballast(first, group_space(BALLAST_GROUP), [f"{n:04}" for n in range(1100)])
    for node in cluster:
        eventually(lambda: table_files(node) >= FILES_MIN, f"node {node.id} has many table files")
    for space in spaces:
        assert first.ask("DELETE", f"{space}/kv?start=%00").status == 204
    compare_replicas(cluster)  # All have applied the deletions.
    for node in cluster:
        assert node.stop() == 0
    for node in cluster:
        node.start()
    cluster.wait_ready()
    cluster.wait_voters(1, ids)
    cluster.wait_serving(BALLAST_GROUP, ids)


def newest_table_file(node: Node) -> int:
    return max(int(file.stem) for file in (node.state_dir / "kv").glob("*.sst"))


def cool(node: Node) -> None:
    """Moves what an aged node has applied to table files whose blocks are not cached."""
    ballast, newest = group_space(BALLAST_GROUP), newest_table_file(node)

    def is_flushed() -> bool:
        for value in (bytes(70_000), b""):  # One fills the write buffer, the next finds it full.
            response = node.ask("PUT", f"{ballast}/kv/filler", value, again=NOT_YET)
            assert response.status == 204, response
        get_json(node, f"{ballast}/kv?count_only=true")  # Opens more files than may stay open.
        return newest_table_file(node) > newest

    eventually(is_flushed, f"node {node.id} writes a table file")
