"""Each flag of a restore grants one permission, and a command without it changes nothing."""

import pathlib
import subprocess
from collections.abc import Callable

import pytest
from contents import SHARDED, read_items
from harness import BIN, PORTS, STEADY, Cluster, Node
from stores import Store, start_with_stores
from test_backup import ctl
from test_backup_faults import one_node
from test_restore_state import relay, restore, states

NewCluster = Callable[..., Cluster]


def contents(node: Node) -> dict[bytes, bytes]:
    return {key: item.value for key, item in read_items(node, SHARDED).items()}


def grants_by_user(node: Node) -> dict[str, tuple[str, int]]:
    """The role of each user's first grant, and the number of its tokens."""
    return {user["name"]: (user["grants"][0]["role"], user["tokens"])
            for user in node.ask("GET", "/v1/auth/users").json()["users"]}


@pytest.fixture(scope="module")
def nights(new_shared_cluster: NewCluster) -> list[pathlib.Path]:
    """Two backups of a cluster with two users."""
    node = one_node(new_shared_cluster, "strict")
    for name in ("shop", "tester"):
        ctl(node, "user", "set", name, "admin")
        ctl(node, "token", "create", name)
    backups = [node.state_dir.parent / night for night in ("monday", "tuesday")]
    for backup in backups:
        ctl(node, "put", "last", backup.name)
        ctl(node, "put", backup.name, "saved")
        ctl(node, "backup", "save", backup)
    node.stop()
    return backups


# As in pingcap/tidb#35744, a full restore must not land in a cluster that is in use.
@pytest.mark.smoke
def test_ScriptThatAlwaysContinues_RestoresOnce_AndNeverMixesTwoBackups(
        new_cluster: NewCluster, nights: list[pathlib.Path]) -> None:
    monday, tuesday = nights
    staging = one_node(new_cluster, "strict")
    restore(staging, monday, "--continue", "--add-users")
    ctl(staging, "del", "monday")
    ctl(staging, "user", "remove", "tester")
    restore(staging, monday, "--continue", "--add-users")
    for backup, flag in (tuesday, "--continue"), (tuesday, "--again"), (monday, "--again"):
        said = restore(staging, backup, flag, status=4)
        assert "--merge" in said and "--other-cluster" not in said
    assert (contents(staging), states(staging)) == ({b"last": b"monday"}, ["finished"])

    assert "undo" in restore(staging, tuesday, "--merge", "--add-users", status=4)
    restore(staging, tuesday, "--merge")
    assert contents(staging) == {b"last": b"monday", b"monday": b"saved", b"tuesday": b"saved"}
    assert grants_by_user(staging).keys() == {"shop"}


def test_UnrelatedClusterInUse_NeedsEachPermission_AndKeepsItsUsers(
        new_cluster: NewCluster, nights: list[pathlib.Path]) -> None:
    production = one_node(new_cluster, "strict")
    ctl(production, "group", "create", 9, 1)
    ctl(production, "-g", 9, "put", "order", "paid")
    ctl(production, "user", "set", "shop", "monitor")
    flags = {"--merge", "--other-cluster", "--add-users"}
    for missing in flags:
        said = restore(production, nights[0], "--continue", *flags - {missing}, status=4)
        assert {flag for flag in flags if flag in said} == {missing}
    for dry in (), ("--dry-run",):
        assert "--other-cluster" in restore(production, nights[0], "--start", "m", *dry, status=4)
    assert not contents(production) and not states(production)

    restore(production, nights[0], "--start", "m", "--other-cluster")
    assert (contents(production), len(grants_by_user(production))) == ({b"monday": b"saved"}, 1)
    restore(production, nights[0], *flags)
    assert grants_by_user(production) == {"shop": ("monitor", 1), "tester": ("admin", 1)}


def test_Restore_RefusesWhatItWouldIgnoreOrCannotFind(
        new_cluster: NewCluster, nights: list[pathlib.Path]) -> None:
    node = one_node(new_cluster, "strict")
    assert "--group" in restore(node, nights[0], "--group", 7, status=2)
    assert "no users" in restore(node, nights[0], "--start", "m", "--add-users", status=4)
    assert "none of the chosen keys" in restore(node, nights[0], "--start", "x", status=3)
    assert not contents(node) and not states(node)
    # A new cluster may already have the user of its backup agent.
    ctl(node, "user", "set", "own", "backup")
    restore(node, nights[0], "--add-users")


def test_NewCluster_GetsTheSavedUsersOnlyByChoice(
        new_cluster: NewCluster, nights: list[pathlib.Path]) -> None:
    node = one_node(new_cluster, "strict")
    for flags in (), ("--continue",), ("--dry-run",):
        said = restore(node, nights[0], *flags, status=4)
        assert "--add-users" in said and "--no-users" in said
    restore(node, nights[0], "--add-users", "--no-users", status=2)
    assert not states(node)
    with relay([node], lambda path, body: b"saved" in body and (400, "bad_request")) as front:
        restore(front, nights[0], "--no-users", status=1)
    assert "--no-users" in restore(node, nights[0], "--continue", status=4)
    restore(node, nights[0], "--continue", "--no-users")
    assert contents(node)[b"monday"] == b"saved" and not grants_by_user(node)


def test_OpenCluster_RefusesTokensBeforeItLoadsAKey(
        new_cluster: NewCluster, nights: list[pathlib.Path]) -> None:
    node = one_node(new_cluster)
    said = restore(node, nights[0], "--add-users", status=4)
    assert "secure cluster" in said and "--no-users" in said
    assert not contents(node) and not states(node)
    restore(node, nights[0], "--no-users")
    assert contents(node)[b"monday"] == b"saved" and not grants_by_user(node)


def test_OwnSavedBackup_BringsBackNoUser_AndAClientCaOnlyByChoice(
        new_cluster: NewCluster, tmp_path: pathlib.Path) -> None:
    node = start_with_stores(new_cluster(flags=STEADY, security="strict"), 1)[1]

    def run(*words: object, status: int = 0) -> str:
        return ctl(node, "--security-dir", node.security.path, *words, status=status)

    run("user", "set", "leaver", "admin")
    run("security", "tenant", tmp_path / "tenant")
    run("group", "create", 7, 1, "--etcd-port", PORTS.take(),
        "--client-ca", tmp_path / "tenant/client-ca.crt")
    run("backup", "save", tmp_path / "saved")
    run("user", "remove", "leaver")
    run("group", "delete", 7, "--yes")
    words = ("backup", "restore", tmp_path / "saved", "--yes")
    assert "the cluster that was saved" in run(*words, "--merge", "--add-users", status=4)
    said = run(*words, "--only", 7, status=4)
    assert "revoked" in said and "--add-users" in said
    assert node.ask("GET", "/v1/groups/7").status == 404
    run(*words, "--only", 7, "--add-users")
    assert node.ask("GET", "/v1/groups/7").json()["etcd"]["client_ca"]
    assert not grants_by_user(node)


def test_RestoreAtTheStart_NeedsTheSameChoice(
        new_cluster: NewCluster, nights: list[pathlib.Path], tmp_path: pathlib.Path) -> None:
    flag = f"-restore={nights[0]}"
    refused = subprocess.run(
        [BIN / "multiraft", f"-state_dir={tmp_path / 'state'}", "-id=1", flag,
         f"-raft=127.0.0.1:{PORTS.take()}", f"-api=127.0.0.1:{PORTS.take()}"],
        capture_output=True, text=True, timeout=60, check=False)
    assert refused.returncode != 0 and "-restore_users=yes" in refused.stderr
    assert not (tmp_path / "state/node").exists()
    for choice, users in ("no", set()), ("yes", {"shop", "tester"}):
        cluster = new_cluster(flags=STEADY, security="strict")
        node = cluster.add(1, flags=[flag, f"-restore_users={choice}"])
        assert grants_by_user(node.start().wait_ready()).keys() == users


def test_StoreOfAnotherCluster_TrustsItsClientCaOnlyByChoice(
        new_cluster: NewCluster, tmp_path: pathlib.Path) -> None:
    def secure_node() -> Node:
        return start_with_stores(new_cluster(flags=STEADY, security="strict"), 1)[1]

    def run(node: Node, *words: object, status: int = 0) -> str:
        return ctl(node, "--security-dir", node.security.path, *words, status=status)

    former, saved = secure_node(), tmp_path / "saved"
    run(former, "security", "tenant", tmp_path / "tenant")
    run(former, "group", "create", 7, 1, "--etcd-port", PORTS.take(),
        "--client-ca", tmp_path / "tenant/client-ca.crt")
    run(former, "backup", "save", saved)
    former.stop()
    node = secure_node()
    words = ("backup", "restore", saved, "--yes")
    for part in (), ("--only", 7):
        assert "client CA" in run(node, *words, *part, status=4)
    from_file = ("group", "restore", 8, 1, saved / "group-7", "--etcd-port", PORTS.take())
    assert "--keep-client-ca" in run(node, *from_file, status=4)
    run(node, *words, "--no-users")
    assert "client_ca" not in node.ask("GET", "/v1/groups/7").json()["etcd"]
    run(node, "group", "delete", 7, "--yes")
    run(node, *words, "--only", 7, "--add-users")
    run(node, *from_file, "--keep-client-ca")
    for store in 7, 8:
        assert node.ask("GET", f"/v1/groups/{store}").json()["etcd"]["client_ca"]


def test_ContinuedRestoreOfAStore_AcceptsOnlyTheStoreThatItHasMade(
        new_cluster: NewCluster, tmp_path: pathlib.Path) -> None:
    cluster = start_with_stores(new_cluster(flags=STEADY), 1)
    node, original = cluster[1], Store.create(cluster)
    monday, tuesday = tmp_path / "monday.db", tmp_path / "tuesday.db"
    for file in monday, tuesday:
        original.put(file.stem, "saved")
        file.write_bytes(node.ask("GET", f"/v1/groups/{original.group}/backup").body)
    copy = Store(cluster, 8, PORTS.take(), [1])

    def resume(store: Store, file: pathlib.Path, status: int) -> None:
        ctl(node, "group", "restore", store.group, 1, file, "--etcd-port", store.port,
            "--continue", status=status)

    resume(copy, monday, 0)
    copy.wait().put("later", "kept")
    resume(copy, monday, 0)
    resume(copy, tuesday, 4)
    resume(original, monday, 4)
    assert copy.get("later") == b"kept"
