"""Transactions that a release has left unfinished end atomically, and release their keys."""

import pytest
from contents import SHARDED, read_items
from packing import load_expected, releases_with, unpack
from transactions import (
    LOCKS,
    RECIPES,
    add_nodes,
    request_of,
    values_after,
    values_before,
    wait_rows,
)

RELEASES = releases_with(f"{RECIPES[0].name}.tar.xz")


def values_at(node):
    return {key.decode(): item.value.decode() for key, item in read_items(node, SHARDED).items()}


@pytest.mark.parametrize("recipe", RECIPES, ids=lambda recipe: recipe.name)
@pytest.mark.parametrize("release", RELEASES, ids=lambda path: path.name)
def test_UnfinishedTransactions_EndAsTheirHomeDecides(cluster, is_isolated, release, recipe):
    if not is_isolated:
        pytest.skip("the nodes use their former ports, and a network namespace needs root")
    unpack(release / f"{recipe.name}.tar.xz", cluster.folder)
    response = load_expected(cluster.folder)["response"]
    home, *others = add_nodes(cluster, recipe)

    # Without the home nobody can know the decisions, so the locks must stay.
    for node in others:
        node.start()
    for node in others:
        node.wait_ready()
        wait_rows(node, LOCKS, 0)

    home.start().wait_ready()
    for node in cluster:
        wait_rows(node, 0, 0)
    for node in cluster:
        assert values_at(node) == {**values_after("committed"), **values_before("pending")}
    items = read_items(home, SHARDED)
    for operation, result in zip(request_of("committed")[2]["then"], response["results"]):
        if put := operation.get("put"):
            item = items[put["key"].encode()]
            assert (item.etag, bool(item.expires_at)) == (int(result["put"]["etag"]), "ttl" in put)

    # A retry learns the outcome of the committed transaction, and runs the aborted one again.
    replayed = others[0].ask(*request_of("committed"))
    assert (replayed.headers["Idempotency-Replayed"], replayed.json()) == ("true", response)
    assert others[0].ask(*request_of("pending")).json()["succeeded"]
    assert values_at(home) == {**values_after("committed"), **values_after("pending")}

    keys = [*values_before("committed"), *values_after("committed")]
    for key in keys:
        assert home.ask("PUT", f"/v1/kv/{key}", b"writable").status == 204
    assert values_at(home) == {**dict.fromkeys(keys, "writable"), **values_after("pending")}
