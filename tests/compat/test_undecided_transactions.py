"""Transactions that a release has left unfinished end atomically, and release their keys."""

import pytest
from contents import SHARDED, read_items
from dates import NEXT_DAY, Clock
from exports import start_node
from harness import eventually
from packing import BEFORE_0_5, load_expected, releases_since_0_3, releases_with, unpack
from transactions import PARTIAL_BACKUP, RECIPES, Workload, add_nodes, wait_rows

RELEASES = releases_with(f"{RECIPES[0].name}.tar.xz")


def values_at(node):
    return {key.decode(): item.value.decode() for key, item in read_items(node, SHARDED).items()}


@pytest.mark.smoke("*-rocksdb")
@pytest.mark.parametrize("recipe", RECIPES, ids=lambda recipe: recipe.name)
@pytest.mark.parametrize("release", RELEASES, ids=lambda path: path.name)
def test_UnfinishedTransactions_EndAsTheirHomeDecides(cluster, is_isolated, release, recipe):
    if not is_isolated:
        pytest.skip("the nodes use their former ports, and a network namespace needs root")
    unpack(release / f"{recipe.name}.tar.xz", cluster.folder)
    response, workload = load_expected(cluster.folder)["response"], Workload.of(release)
    undecided = workload.undecided
    values_before, values_after = workload.values_before, workload.values_after
    shared = workload.shared_values
    home, *others = add_nodes(cluster, recipe)

    # Without the home nobody can know the decisions, so the locks must stay.
    for node in others:
        node.start()
    for node, transactions in zip(others, (1, len(undecided))):
        eventually(node.is_listening, f"node {node.id} listens")
        if release.name not in BEFORE_0_5:  # An older cluster serves only with all of its nodes.
            node.wait_ready()
        wait_rows(node, transactions * workload.locks, 0)

    home.start().wait_ready()
    for node in cluster:
        wait_rows(node, 0, 0)
    for node in cluster:
        assert values_at(node) == values_after("committed") | values_before(*undecided) | shared(1)
    items = read_items(home, SHARDED)
    operations = workload.request_of("committed")[2]["then"]
    for operation, result in zip(operations, response["results"]):
        if put := operation.get("put"):
            item = items[put["key"].encode()]
            assert (item.etag, bool(item.expires_at)) == (int(result["put"]["etag"]), "ttl" in put)

    # A retry learns the outcome of the committed transaction, and runs the aborted ones again.
    replayed = others[0].ask(*workload.request_of("committed"))
    assert (replayed.headers["Idempotency-Replayed"], replayed.json()) == ("true", response)
    for name in undecided:
        assert others[0].ask(*workload.request_of(name)).json()["succeeded"]
    assert values_at(home) == values_after("committed", *undecided) | shared(1 + len(undecided))

    keys = [*values_before("committed"), *values_after("committed"), "k/committed/span/new"]
    keys += shared(0)
    for key in keys:
        assert home.ask("PUT", f"/v1/kv/{key}", b"writable").status == 204
    assert values_at(home) == {**dict.fromkeys(keys, "writable"), **values_after(*undecided)}


@pytest.mark.smoke
@pytest.mark.parametrize("release", releases_since_0_3(PARTIAL_BACKUP), ids=lambda path: path.name)
def test_PartialBackup_RestoresLockedKeysWithTheirEarlierValues(cluster, release):
    unpack(release / PARTIAL_BACKUP, cluster.folder)
    clock = Clock(cluster.folder, NEXT_DAY)
    node = start_node(cluster, clock)
    restore = ["--endpoints", node.url, "backup", "restore", cluster.folder / "backup", "--yes"]
    manifest = (cluster.folder / "backup/MANIFEST").read_text().splitlines()
    undecided = next(line.split()[1] for line in manifest if line.startswith("undecided "))
    clock.ctl(*restore, "--only", undecided, status=4)
    clock.ctl(*restore, "--partial")

    def in_range(prefix, values):
        return {key: value for key, value in values.items() if key.startswith(prefix)}

    workload = Workload.of(release)
    # Only the third range had learned of the commit.
    assert values_at(node) == {
        **in_range("k", workload.values_before("committed") | workload.shared_values(0)),
        **in_range("s", workload.values_after("committed") | workload.shared_values(1)),
        **in_range(("k", "s"), workload.values_before(*workload.undecided)),
    }
