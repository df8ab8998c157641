"""A recovery that a release has run loses no copy, and its groups get their voters back."""

import json

import pytest
from archives import start
from contents import get_json
from dates import NEXT_DAY, Clock
from harness import NOT_YET
from packing import BEFORE_0_5, load_expected, releases_since_0_3, unpack
from recoveries import (
    BACKUP,
    GROUP,
    KEYS,
    PORT,
    RECIPES,
    SMALL_GROUP,
    STORE,
    add_nodes,
    copies_of,
    wait_copies,
)
from store_history import add_store_node
from stores import Store

pytestmark = pytest.mark.parametrize(
    "release", releases_since_0_3(BACKUP), ids=lambda path: path.name
)


def target_at(node):
    return get_json(node, f"/v1/groups/{SMALL_GROUP}")["target_voters"]


def check_copies(cluster, clock, node):
    """The copies of the group, the range and the store must have the discarded writes."""

    def ctl(*words):
        return clock.ctl("--endpoints", cluster[1].url, *words)

    for copy in wait_copies(node):
        if copy["group"] == str(STORE):
            saved = cluster.folder / f"saved-{node.id}"
            store = Store(cluster, STORE + node.id, PORT + node.id, [1])
            ctl("set-aside", "export", node.id, copy["id"], saved)
            file = saved / f"group-{STORE}"
            ctl("group", "restore", store.group, 1, file, "--etcd-port", store.port)
            assert store.wait().get("k") == b"newest"
        else:
            rows = map(json.loads, ctl("set-aside", "read", node.id, copy["id"]).splitlines())
            assert list(rows) == ([] if copy["group"] == "1" else [{"key": "k", "value": "newest"}])


@pytest.mark.smoke("recovery-saved-*")
@pytest.mark.parametrize("recipe", RECIPES, ids=lambda recipe: recipe.name)
def test_RecoveredCluster_KeepsCopies_AndRegainsVoters(cluster, is_isolated, release, recipe):
    if not is_isolated:
        pytest.skip("the nodes use their former ports, and a network namespace needs root")
    unpack(release / f"{recipe.name}.tar.xz", cluster.folder)
    clock = Clock(cluster.folder, NEXT_DAY)
    one, two, three = add_nodes(cluster)
    is_old = release.name in BEFORE_0_5  # Such a cluster serves only with all of its nodes.
    start([one, two, three] if is_old else [one, two], NEXT_DAY)
    for old, new in zip(load_expected(cluster.folder)["copies"], copies_of(two), strict=True):
        assert old.items() <= new.items()
    assert target_at(one) == 3
    check_copies(cluster, clock, two)

    if not is_old:
        three.env = one.env
        three.start().wait_ready()
    check_copies(cluster, clock, three)
    assert one.ask("PUT", "/v1/placement", {"paused": False}).status == 200
    for group in (GROUP, SMALL_GROUP, STORE):
        cluster.wait_voters(group, [1, 2, 3])
    assert [three.ask("GET", path, again=NOT_YET).body for path in KEYS] == [b"old"] * 2
    assert Store(cluster, STORE, PORT, [3]).wait().get("k") == b"old"


@pytest.mark.smoke
def test_Backup_RestoresTargets(cluster, release):
    unpack(release / BACKUP, cluster.folder)
    node = add_store_node(cluster, [f"-restore={cluster.folder / 'backup'}"])
    start([node], NEXT_DAY)
    assert target_at(node) == 3
    assert [node.ask("GET", path).body for path in KEYS] == [b"old"] * 2
