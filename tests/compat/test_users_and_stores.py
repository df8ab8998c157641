"""The users and the etcd stores of a release keep their rights, their history and their leases."""

import pytest
from archives import wait_newest_version
from dates import FUTURE, NEXT_DAY, Clock
from expected import record_etags
from harness import eventually
from packing import load_expected, releases_with, unpack
from recorded_tls import tls_context
from snapshot_formats import format_of_store
from store_history import GROUP, check_history, check_restored, check_store_writes
from users import check_feeds, check_idempotency_keys, check_users, list_snapshots, write_users
from users_and_stores import BACKUP, RECIPES, SNAPSHOT, start_node

pytestmark = pytest.mark.parametrize("release", releases_with(BACKUP), ids=lambda path: path.name)


@pytest.fixture
def clock(cluster):
    return Clock(cluster.folder, NEXT_DAY)


def check_only_the_tenant_is_admitted(store, clock):
    security = store.node.security
    clock.ctl("security", "cert", security.path, "--user", "admin", "--out", store.cluster.folder)
    admitted = store.tls
    store.tls = tls_context(security.ca_file, store.cluster.folder / "admin")
    assert not store.serves(1)
    store.tls = admitted


@pytest.mark.smoke("secure-rocksdb-*")
@pytest.mark.parametrize("recipe", RECIPES, ids=lambda recipe: recipe.name)
def test_StateDirectory_KeepsUsersAndStore(cluster, clock, release, recipe):
    unpack(release / f"{recipe.name}.tar.xz", cluster.folder)
    expected = load_expected(cluster.folder)
    store = start_node(cluster, Clock(cluster.folder, FUTURE), [f"-engine={recipe.engine}"]).wait()
    node, users = store.node, expected["users"]
    if etags := expected.get("etags"):
        eventually(lambda: record_etags(node) == etags, f"the ETags are {etags}")
    if recipe.secure:
        check_feeds(node, users)
        check_idempotency_keys(node, users)
        check_users(node, users, is_next_day=False)
        check_only_the_tenant_is_admitted(store, clock)
    if snapshots := expected.get("snapshots"):
        eventually(lambda: list_snapshots(node) == snapshots, f"the snapshots are {snapshots}")
    check_history(store, expected["store"])
    # The stores of 0.2.0 have no such setting, and keep their only format.
    formats = expected.get("formats", {GROUP: "multiraft"})
    assert {group: format_of_store(node, group) for group in formats} == formats

    check_store_writes(store)
    keys = store.keys_at()
    if recipe.secure:
        wait_newest_version(node)
        write_users(node, users, "upgraded")
    node.kill()
    node.env = clock.env
    node.start().wait_ready()
    assert store.wait().keys_at() == keys
    if recipe.secure:
        check_users(node, users)


@pytest.mark.smoke
def test_Backup_RestoresUsersAndStore(cluster, clock, release):
    unpack(release / BACKUP, cluster.folder)
    expected = load_expected(cluster.folder)
    store = start_node(cluster, clock, [])
    admin = ["--endpoints", store.node.url, "--security-dir", store.node.security.path]
    clock.ctl("backup", "verify", cluster.folder / "backup")
    clock.ctl(*admin, "backup", "restore", cluster.folder / "backup", "--add-users", "--yes")
    assert store.node.ask("GET", "/v1/kv/shop/once").body == b"once"
    check_users(store.node, expected["users"])
    check_restored(store.wait(), expected["store"])
    check_only_the_tenant_is_admitted(store, clock)
    check_store_writes(store)


@pytest.mark.smoke
def test_SnapshotFile_BecomesAStore(cluster, clock, release):
    unpack(release / SNAPSHOT, cluster.folder)
    store = start_node(cluster, clock, [])
    snapshots = sorted(cluster.folder.glob("store*.db"))  # One for each format of the release.
    assert snapshots
    for snapshot in snapshots:
        clock.ctl("--endpoints", store.node.url, "group", "restore", store.group, 1, snapshot,
                  "--keep-client-ca")
        check_restored(store.wait(), load_expected(cluster.folder)["store"])
        check_store_writes(store)
        assert store.node.ask("DELETE", f"/v1/groups/{store.group}").status == 204
        store.group += 1
