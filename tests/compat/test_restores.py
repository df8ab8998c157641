"""The restores of a release keep their state, and today's binaries finish the interrupted ones."""

import pytest
from contents import SHARDED, get_json, read_items
from dates import NEXT_DAY, Clock
from packing import load_expected, releases_since_0_3, unpack
from restores import (
    HALF_IMPORTED,
    IMPORTED,
    RECIPES,
    UNFINISHED_PART,
    import_command,
    restored_etag,
    start_with_stores,
    store_of,
    value_of,
)

RELEASES = releases_since_0_3(f"{RECIPES[0].name}.tar.xz")


def contents_of(store):
    return {"keys": store.keys_at(), "leases": store.leases(), "accounts": store.accounts()}


def check_backup_is_resumed(node, clock, backup, recorded):
    for old, new in zip(recorded, get_json(node, "/v1/restores")["restores"], strict=True):
        assert old.items() <= new.items()
    assert node.ask("GET", "/v1/kv/n").body == value_of("n")
    for request in (("GET", "/v1/kv/z"), ("PUT", "/v1/kv/n", b"refused")):
        refused = node.request(*request)
        assert (refused.status, refused.json()["code"]) == (503, "restoring")
    assert node.ask("PUT", "/v1/kv/a", b"open since the restore was abandoned").status == 204

    restore = ["--endpoints", node.url, "backup", "restore", backup, "--yes", "--continue"]
    clock.ctl(*restore, *UNFINISHED_PART)
    clock.ctl(*restore)  # The full restore has finished, so it must not bring "b" back.
    states = [each["state"] for each in get_json(node, "/v1/restores")["restores"]]
    assert states == ["finished", "abandoned", "finished"]
    assert node.ask("PUT", "/v1/kv/n", b"open").status == 204
    assert {key: item.value for key, item in read_items(node, SHARDED).items()} == {
        b"a": b"open since the restore was abandoned",
        b"n": b"open",
        b"z": value_of("z"),
    }
    assert node.ask("GET", "/v1/groups/1/kv/k").body == value_of("k")


def check_import_is_resumed(cluster, clock, recorded):
    complete, half = store_of(cluster, IMPORTED).wait(), store_of(cluster, HALF_IMPORTED)
    assert complete.revision() == recorded["revision"]
    assert not half.serves(1)

    def resume(name, status):
        command = import_command(HALF_IMPORTED, cluster.folder / name)
        clock.ctl("--endpoints", cluster[1].url, *command, "--continue", status=status)

    resume("other.db", status=4)  # Only the checksum in the store's restore mark can tell.
    resume("etcd.db", status=0)
    for store in (complete, half.wait()):
        assert contents_of(store) == recorded["contents"]
        [lease] = store.leases()
        store.call("lease/revoke", {"ID": lease})
        assert store.get("leased") is None


@pytest.mark.smoke("*-rocksdb")
@pytest.mark.parametrize("recipe", RECIPES, ids=lambda recipe: recipe.name)
@pytest.mark.parametrize("release", RELEASES, ids=lambda path: path.name)
def test_InterruptedRestores_StayClosed_AndAreResumed(cluster, release, recipe):
    unpack(release / f"{recipe.name}.tar.xz", cluster.folder)
    expected, clock = load_expected(cluster.folder), Clock(cluster.folder, NEXT_DAY)
    node = start_with_stores(cluster, clock, recipe)
    if "epoch" in expected:
        assert restored_etag(node) == expected["etag"]
        assert expected["epoch"].items() <= get_json(node, "/v1/cluster")["epoch"].items()
    check_backup_is_resumed(node, clock, cluster.folder / "backup", expected["restores"])
    check_import_is_resumed(cluster, clock, expected["store"])
