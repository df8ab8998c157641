"""Records three nodes after a recovery that has discarded acknowledged writes.

Node 1 has survived with the value "old". Node 2 has returned, and has set its copies with the value
"newest" aside. Node 3 has not returned yet, so only the registry's marks tell it to do the same.
Placement is paused, so that one group stays below its target number of voters.
"""

import dataclasses
import pathlib

from archives import end, save_states, start
from bucket import save_through_s3
from contents import Json, get_json, read_ranges
from dates import FUTURE, Clock
from harness import NOT_YET, Cluster, Node, eventually
from packing import EXPECTED, pack, recording_cluster, save_expected
from stores import Store, add_node

GROUP, SMALL_GROUP, STORE, PORT = 7, 8, 20, 23790
KEYS = ("/v1/kv/k", f"/v1/groups/{GROUP}/kv/k")
BACKUP = "recovery-backup.tar.xz"
# Elections after a loss would otherwise take most of the time.
FLAGS = ["-election_ms=1000"]


@dataclasses.dataclass(frozen=True)
class Recipe:
    name: str
    saved: bool  # The marks and targets are in the registry's snapshot, and not only in its log.


RECIPES = (Recipe("recovery-saved", saved=True), Recipe("recovery-logs-only", saved=False))


def add_nodes(cluster: Cluster, ids: tuple[int, ...] = (1, 2, 3)) -> list[Node]:
    """The ports are fixed, because a node must find the others when it returns."""
    for number in ids:
        node = add_node(cluster, number)
        node.flags += FLAGS
        node.raft_port, node.api_port = 8079 + number, 9089 + number
        node.join = cluster[1].raft_address if number > 1 else None
    return list(cluster)


def copies_of(node: Node) -> list[Json]:
    return list(get_json(node, f"/v1/nodes/{node.id}/set-aside")["copies"])


def wait_copies(node: Node) -> list[Json]:
    """Until the node has set aside GROUP, STORE and the range. 0.3.0 adds the empty group 1."""
    eventually(
        lambda: sum(copy["group"] != "1" for copy in copies_of(node)) == 3,
        f"node {node.id} sets its copies aside",
    )
    return copies_of(node)


def write(store: Store, node: Node, value: str) -> None:
    """Returns when the node's own replicas have the value."""
    for path in KEYS:
        assert node.ask("PUT", path, value.encode(), again=NOT_YET).status == 204
        local = f"{path}?consistency=local"
        eventually(lambda: node.request("GET", local).text() == value, f"node {node.id} has {path}")
    store.put("k", value, node.id)
    assert store.get("k", node.id) == value.encode()


def lose_the_newest_writes(cluster: Cluster) -> None:
    one, two, _ = nodes = add_nodes(cluster)
    start(nodes, FUTURE)
    cluster.wait_voters(1, [1, 2, 3])
    cluster.wait_registry(3)
    eventually(lambda: [r.voters for r in read_ranges(one)] == [(1, 2, 3)], "the first range")
    groups: list[Json] = [{"id": GROUP}, {"id": STORE, "etcd": {"port": PORT}}]
    for group in groups:
        assert one.ask("POST", "/v1/groups", {**group, "members": [1, 2, 3]}).status == 201
    store = Store(cluster, STORE, PORT, [1, 2, 3]).wait()
    write(store, one, "old")
    one.kill()
    write(store, two, "newest")
    cluster.kill_all()


def make(recipe: Recipe, cluster: Cluster, out: pathlib.Path) -> None:
    lose_the_newest_writes(cluster)
    directory, clock = cluster.folder, Clock(cluster.folder, FUTURE)
    one, two = cluster[1], cluster[2]
    eventually(one.start().is_listening, "node 1 responds")
    recover = ["unsafe", "recover", "--lost", "2,3", "--keep-nodes", "--yes"]
    clock.ctl("--endpoints", one.url, *recover)
    assert one.ask("PUT", "/v1/placement", {"paused": True}).status == 200
    small = {"id": SMALL_GROUP, "members": [1], "target_voters": 3}
    assert one.ask("POST", "/v1/groups", small).status == 201
    if recipe == RECIPES[0]:
        save_through_s3(clock, directory / "backup", "--endpoints", one.url)
        pack(directory, ["backup"], out / BACKUP)
    two.start().wait_ready()
    save_expected(directory, {"copies": wait_copies(two)})
    if recipe.saved:
        save_states(one)
    end([one, two], killed=True)
    pack(directory, [EXPECTED, "1", "2", "3"], out / f"{recipe.name}.tar.xz")


def record(out: pathlib.Path) -> None:
    for recipe in RECIPES:
        with recording_cluster() as cluster:
            make(recipe, cluster, out)
