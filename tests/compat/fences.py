"""Records a node with write fences: of lost keys, of a killed rollback, and of other holders.

The archive also has a bucket with a complete backup, the copy that undoes the rollback, and a
backup that lacks the lost keys.
"""

import base64
import dataclasses
import pathlib

from archives import end, save_states, start
from bucket import download
from contents import SHARDED, Json, get_json, read_ranges
from dates import FUTURE, Clock
from expected import Expected
from harness import Cluster, Node, eventually
from interruption import interrupt
from packing import EXPECTED, pack, recording_cluster, save_expected
from s3_mock import MockS3
from writer import Writer

BUCKET, COMPLETE, LACKING = "bucket", "s3://backups/complete", "s3://backups/lacking"
LOST_SPAN = ("--start=h", "--end=k")
SAVED = {"orders/1": "saved", "orders/2": "saved"}
MISTAKE = {"orders/2": "wrong", "orders/3": "wrong"}


@dataclasses.dataclass(frozen=True)
class Recipe:
    name: str
    engine: str
    saved: bool  # The fences are in table files or saved states, and not only in the logs.


RECIPES = (
    Recipe("fences-rocksdb", "rocksdb", saved=True),
    Recipe("fences-memory", "memory", saved=True),
    Recipe("fences-logs-only", "rocksdb", saved=False),
)


def fences_of(node: Node) -> list[Json]:
    listed = get_json(node, "/v1/fences")["fences"]
    return [{name: value for name, value in each.items() if name != "now"} for each in listed]


def replace_orders(writer: Writer, orders: dict[str, str]) -> None:
    writer.delete_prefix(SHARDED, b"orders/")
    writer.put_together(SHARDED, {key.encode(): value.encode() for key, value in orders.items()})


def lose_keys(cluster: Cluster, clock: Clock) -> None:
    node, lost = cluster[1], cluster.add(2, cluster[1])
    assert node.ask("PUT", "/v1/placement", {"paused": True}).status == 200
    start([lost], FUTURE)
    move = f"/v1/ranges/{read_ranges(node)[1].id}/move?force=true"
    assert node.ask("POST", move, {"from": 1, "to": 2}).status == 200
    eventually(lambda: read_ranges(node)[1].voters == (2,), "node 2 has the only copy")
    lost.kill()
    clock.ctl("--endpoints", node.url, "unsafe", "recover", "--lost", "2", "--yes")


def set_fences(writer: Writer) -> None:
    """One fence is lifted, and the other is taken over."""

    def create(prefix: str, holder: str) -> str:
        fence = writer.send(200, "POST", "/v1/fences", {"prefix": prefix, "holder": holder})
        return f"/v1/fences/{fence.json()['id']}"

    writer.send(204, "DELETE", create("lifted/", "finished") + "?holder=finished")
    takeover = {"holder": "new", "replaces": "former", "note": "kept"}
    writer.send(200, "POST", create("w/", "former"), takeover)


def make(recipe: Recipe, cluster: Cluster, s3: MockS3, out: pathlib.Path) -> None:
    node = cluster.add(1, flags=[f"-engine={recipe.engine}"])
    start([node], FUTURE)
    cluster.wait_placed(1)
    clock, writer = Clock(cluster.folder, FUTURE, s3), Writer(node, Expected(), "fences")
    for boundary in (b"h", b"k", b"orders/2"):
        writer.split(boundary)
    writer.put_together(SHARDED, {b"i": b"lost", b"w/1": b"readable"})
    replace_orders(writer, SAVED)
    clock.ctl("--endpoints", node.url, "backup", "save", COMPLETE)
    lose_keys(cluster, clock)
    clock.ctl("--endpoints", node.url, "backup", "save", LACKING, status=8)
    replace_orders(writer, MISTAKE)
    set_fences(writer)
    rollback = ["backup", "rollback", COMPLETE, "--prefix", "orders/", "--yes"]
    interrupt(clock, node, base64.b64encode(b"orders/2"), *rollback)
    fences = fences_of(node)
    assert sorted(fence["phase"] for fence in fences) == ["all", "all", "writes"], fences
    assert any("/undo/" in key for key in s3.objects)
    if recipe.saved:
        save_states(node)
    end([node], killed=True)
    download(s3, cluster.folder / BUCKET)
    save_expected(cluster.folder, {"fences": fences})
    pack(cluster.folder, [EXPECTED, BUCKET, "1"], out / f"{recipe.name}.tar.xz")


def record(out: pathlib.Path) -> None:
    for recipe in RECIPES:
        with recording_cluster() as cluster, MockS3() as s3:
            make(recipe, cluster, s3, out)
