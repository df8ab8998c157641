"""Records the files of `multiraftctl export` in both formats, finished and interrupted."""

import pathlib

from archives import end
from contents import SHARDED, read_ranges
from dates import FUTURE, HOUR_S, YEAR_S, Clock
from expected import Expected
from harness import Cluster, Node, eventually
from history import Snapshot
from interruption import interrupt
from packing import EXPECTED, pack, recording_cluster, save_expected
from writer import ODD_KEYS, Writer

ARCHIVE = "exports.tar.xz"
UNFINISHED = "exports-unfinished.tar.xz"
OF_SNAPSHOT = "export-of-snapshot.tar.xz"
MANY_KEYS = [f"many/{number:04}" for number in range(1100)]  # An export reads 1,000 per request.
FILES = ("keys.jsonl", "keys.csv")
# Text that CSV must quote, protect from spreadsheets, or encode in base64.
ODD_TEXTS = (
    *("=1+1", "'=1", "+1", "-x", "@x", "\t=1", "a;=1", "'tis"),
    *(" ", '"', ",", "a\nb", "a\r\nb", "\ufeff", "Århus", "\\x41", "key"),
)


def start_node(cluster: Cluster, clock: Clock) -> Node:
    node: Node = cluster.add(1)
    node.env = clock.env
    node.start().wait_ready()
    eventually(lambda: read_ranges(node), "the first range")
    return node


def write_many_keys(writer: Writer, value: bytes) -> None:
    for first in range(0, len(MANY_KEYS), 100):
        writer.put_together(SHARDED, {key.encode(): value for key in MANY_KEYS[first:][:100]})


def record_unfinished(writer: Writer, clock: Clock, out: pathlib.Path) -> None:
    directory = writer.node.state_dir.parent
    write_many_keys(writer, b"recorded")
    for name in FILES:
        (directory / name).unlink()
        interrupt(clock, writer.node, b"page_token", "export", "many/", "--file", directory / name)
    files = [f"{name}.partial{suffix}" for name in FILES for suffix in ("", ".source")]
    pack(directory, files, out / UNFINISHED)


def record_of_snapshot(node: Node, clock: Clock, out: pathlib.Path) -> None:
    """The archive also has the node, which has the snapshot."""
    directory, snapshot = node.state_dir.parent, Snapshot(node, prefix="many/", ttl=HOUR_S)
    export = ["export", "many/", "--file", directory / "pinned.csv", "--snapshot-id", snapshot.id]
    interrupt(clock, node, b"page_token", *export)
    end([node], killed=True)
    save_expected(directory, {"snapshot": snapshot.id})
    files = [EXPECTED, "1", "pinned.csv.partial", "pinned.csv.partial.source"]
    pack(directory, files, out / OF_SNAPSHOT)


def record(out: pathlib.Path) -> None:
    with recording_cluster() as cluster:
        clock, expected = Clock(cluster.folder, FUTURE), Expected()
        node = start_node(cluster, clock)
        writer = Writer(node, expected, "exports")
        for text in ODD_TEXTS:
            writer.put(SHARDED, text.encode(), text.encode())
        for key in ODD_KEYS:
            writer.put(SHARDED, key, bytes(range(256)))
        writer.put(SHARDED, b"empty", b"")
        writer.put(SHARDED, b"large", b"0123456789" * 7000)
        writer.put(SHARDED, b"ttl", b"for a year", YEAR_S)
        writer.put(SHARDED, b"ttl\xff", b"\xff for half a year", YEAR_S // 2)
        writer.send(204, "PUT", f"/v1/kv/expired?ttl={HOUR_S}", b"an import must skip it")
        for name in FILES:
            clock.ctl("--endpoints", node.url, "export", "--file", cluster.folder / name)
        expected.save(cluster.folder / EXPECTED)
        pack(cluster.folder, [EXPECTED, *FILES], out / ARCHIVE)
        record_unfinished(writer, clock, out)
        record_of_snapshot(node, clock, out)
