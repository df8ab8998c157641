"""Records a recovery that has filled a lost range from a remnant (ADR 0053).

Node 5 misses two splits, and the last of the three ranges is then lost with nodes 3 and 4. Node 5
saves its old state as a remnant, and loads the lost keys from it through the new range's log.
"""

import pathlib

from archives import end, start
from contents import SHARDED, read_items, read_ranges
from dates import FUTURE, Clock
from expected import Expected
from harness import Cluster, Node, eventually
from packing import EXPECTED, pack, recording_cluster, save_expected
from recoveries import add_nodes, copies_of
from writer import Writer

ARCHIVE = "recovery-remnant.tar.xz"
SURVIVORS = (1, 2, 5)
VALUES = {b"a": b"old", b"n": b"new", b"z": b"old"}


def values_at(node: Node) -> dict[bytes, bytes | None]:
    return {key: item.value for key, item in read_items(node, SHARDED).items()}


def place(node: Node, position: int, members: list[int]) -> None:
    path = f"/v1/groups/{read_ranges(node)[position].id}/members"
    answer = node.ask("PUT", path, members, again=(202, 409, 503))
    assert answer.status == 200, answer


def make(cluster: Cluster, out: pathlib.Path) -> None:
    one, two, three, four, five = nodes = add_nodes(cluster, (1, 2, 3, 4, 5))
    start(nodes, FUTURE)
    cluster.wait_voters(1, list(cluster.nodes))
    cluster.wait_placed(3)
    cluster.wait_registry(5)
    writer = Writer(one, Expected(), "remnants")
    writer.send(200, "PUT", "/v1/placement", {"paused": True})
    place(one, 0, [3, 4, 5])
    writer.put_together(SHARDED, dict.fromkeys(VALUES, b"old"))
    eventually(lambda: five.request("GET", "/v1/kv/z?consistency=local").body == b"old", "the copy")
    assert five.stop() == 0
    for boundary in (b"m", b"t"):
        writer.split(boundary)
    place(one, 1, [1, 2])
    writer.put(SHARDED, b"n", b"new")
    writer.put(SHARDED, b"z", b"lost")
    end([three, four], killed=True)

    eventually(five.start().is_listening, "node 5 responds")
    eventually(lambda: five.request("GET", "/v1/cluster").json().get("registry_leader"), "a leader")
    recover = ["unsafe", "recover", "--lost", "3,4", "--yes"]
    Clock(cluster.folder, FUTURE).ctl("--endpoints", one.url, *recover)
    assert values_at(one) == VALUES
    [remnant] = [copy for copy in copies_of(five) if copy["reason"] == "missed_split"]
    end([one, two, five], killed=True)
    save_expected(cluster.folder, {"remnant": remnant})
    pack(cluster.folder, [EXPECTED, *map(str, SURVIVORS)], out / ARCHIVE)


def record(out: pathlib.Path) -> None:
    with recording_cluster() as cluster:
        make(cluster, out)
