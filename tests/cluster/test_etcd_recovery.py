"""etcd stores through backups, moves, lost disks and lost majorities. No revision comes twice."""

import json
import shutil
import subprocess

import pytest
from harness import BIN, PORTS, eventually
from stores import Store, add_node, b64, start_with_stores
from test_histories import new_restore_flag, put_copies_back, save_copies
from test_lost_majority import has_registry_leader, reachable

FLAGS = ("-election_ms=500", "-heartbeat_ms=50")
STATE = {"endpoints", "revision", "used_bytes", "calls", "refusals"}


def ctl(node, *arguments, status=0):
    command = [BIN / "multiraftctl", "--endpoints", node.url, *map(str, arguments)]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == status, done
    return done.stdout + done.stderr


def settings_of(node, group):
    settings = node.ask("GET", f"/v1/groups/{group}").json()["etcd"]
    return {name: settings[name] for name in settings.keys() - STATE}


def assert_has_jumped(store, former_revision):
    """`former_revision` is the highest that any earlier store has given. Returns the new one."""
    revision = store.put("after", "1")
    assert former_revision + 1 < revision < 10**14
    old = store.post("kv/range", {"key": b64("k"), "revision": former_revision})[1]
    assert "has been compacted" in old["message"]
    return revision


@pytest.mark.smoke
def test_TheBackupOfACluster_KeepsSettingsKeysAndLeases(new_cluster, tmp_path):
    cluster = start_with_stores(new_cluster(flags=FLAGS), 1)
    store = Store.create(cluster, quota_bytes=50_000_000, progress_s=7)
    lease = store.call("lease/grant", {"TTL": 600})["ID"]
    store.call("kv/put", {"key": b64("k"), "value": b64("saved"), "lease": lease})
    largest = "L" * 4_000
    store.put(largest, b"x" * 1_500_000)
    store.put("deleted", "value")
    store.call("kv/deleterange", {"key": b64("deleted")})
    cluster[1].write(1, "native", "too")
    settings = settings_of(cluster[1], store.group)
    ctl(cluster[1], "backup", "save", tmp_path / "backup")
    verify = [BIN / "multiraftctl", "backup", "verify", tmp_path / "backup", "-o", "json"]
    files = json.loads(subprocess.check_output(verify))["files"]
    keys = {int(file["group"]): file["keys"] for file in files}
    assert (keys[1], keys[store.group]) == (1, 2)
    lost = store.put("k", "lost")

    only = ["backup", "restore", tmp_path / "backup", "--only", store.group, "--yes"]
    assert "needs a new one" in ctl(cluster[1], *only, status=4)
    ctl(cluster[1], "group", "delete", store.group, "--yes")
    ctl(cluster[1], *only)
    assert store.wait().get("k") == b"saved"
    lost = assert_has_jumped(store, lost)
    assert "nothing is loaded" in ctl(cluster[1], *only, "--continue")
    assert store.get("after") == b"1"
    assert cluster[1].stop() == 0

    second = new_cluster(flags=FLAGS)
    add_node(second, 1).start(["-restore", str(tmp_path / "backup")]).wait_ready()
    restored = Store(second, store.group, store.port, [1]).wait()
    assert settings_of(second[1], store.group) == settings
    assert (restored.get("k"), len(restored.get(largest))) == (b"saved", 1_500_000)
    assert second[1].read(1, "native").body == b"too\n"
    assert restored.call("lease/timetolive", {"ID": lease, "keys": True})["keys"] == [b64("k")]
    assert_has_jumped(restored, lost)


def test_TheSnapshotOfEtcdctl_BecomesANewStore(new_cluster, tmp_path):
    cluster = start_with_stores(new_cluster(flags=FLAGS), 1)
    node, store = cluster[1], Store.create(cluster, progress_s=7)
    revision = store.put("k", "saved")
    file, cut = tmp_path / "snapshot.db", tmp_path / "cut.db"
    store.etcdctl("snapshot", "save", file)
    cut.write_bytes(file.read_bytes()[:-1])
    assert "truncated" in ctl(node, "group", "restore", 8, "1", cut, status=1)
    assert "choose another port" in ctl(node, "group", "restore", 8, "1", file, status=4)

    copy = Store(cluster, 8, PORTS.take(), [1])
    assert copy.urls()[0] in ctl(node, "group", "restore", 8, "1", file, "--etcd-port", copy.port)
    assert copy.wait().get("k") == b"saved"
    assert "nothing is loaded" in ctl(node, "group", "restore", 8, "1", file, "--continue")
    assert settings_of(node, 8) == {**settings_of(node, store.group), "port": copy.port}
    jumped = assert_has_jumped(copy, revision)
    assert store.put("k", "goes on") == revision + 1

    # A second generation, from the route for any group.
    later = tmp_path / "later.db"
    later.write_bytes(node.ask("GET", "/v1/groups/8/backup").body)
    third = Store(cluster, 9, PORTS.take(), [1])
    ctl(node, "group", "restore", 9, "1", later, "--etcd-port", third.port)
    jumped = assert_has_jumped(third.wait(), jumped)

    # The first backup once more.
    fourth = Store(cluster, 10, PORTS.take(), [1])
    ctl(node, "group", "restore", 10, "1", file, "--etcd-port", fourth.port)
    assert_has_jumped(fourth.wait(), jumped)


def test_AStoreInRestoration_IsClosed_AlsoAfterARestart(new_cluster):
    cluster = start_with_stores(new_cluster(flags=FLAGS), 1)
    node, store = cluster[1], Store(cluster, 8, PORTS.take(), [1])
    body = {"id": 8, "members": [1], "etcd": {"port": store.port, "restoring": True}}
    assert node.ask("POST", "/v1/groups", body).status == 201
    assert node.ask("POST", "/v1/groups/0/snapshot").status == 200
    node.kill()
    node.start().wait_ready()
    assert "--continue" in node.request("GET", "/v1/health").text()
    assert not store.serves(1)
    assert node.ask("PUT", "/v1/groups/8/kv/k", b"v").status == 409
    assert node.ask("PATCH", "/v1/groups/8", {"etcd": {"restoring": False}}).status == 200
    assert store.wait().put("k", "v") == 2


def test_MovesAndANewDiskKeepTheRevision_ButATakeoverJumps(new_cluster):
    cluster = start_with_stores(new_cluster(flags=FLAGS))
    one, store = cluster[1], Store.create(cluster, [2, 3])
    revision = store.put("k", "old")
    assert one.ask("PUT", f"/v1/groups/{store.group}/members", [1, 2, 3]).status == 200
    store.nodes = [1, 2, 3]
    assert one.ask("GET", f"/v1/groups/{store.group}").json()["etcd"]["endpoints"] == store.urls()

    cluster[3].kill()
    shutil.rmtree(cluster[3].state_dir)
    cluster[3].start(["-replace_lost_disk"]).wait_ready()
    cluster.wait_voters(store.group, [1, 2, 3])
    cluster.wait_registry(3)
    assert store.wait().put("k", "new", 3) == revision + 1
    assert store.get("k", 1) == b"new"
    cluster_id = store.call("maintenance/status", {})["header"]["cluster_id"]

    cluster[2].kill()
    cluster[3].kill()
    eventually(
        lambda: not one.request("GET", "/v1/cluster").json()["registry_leader"],
        "the registry has lost its leader",
    )
    ctl(one, "unsafe", "recover", "--lost", "2,3", "--yes")
    assert store.wait([1]).get("k") == b"new"
    revision = assert_has_jumped(store, revision + 1)
    assert store.call("maintenance/status", {})["header"]["cluster_id"] != cluster_id

    one.kill()
    one.start(["-force_new_cluster"]).wait_ready()
    assert store.wait([1]).get("k") == b"new"
    assert_has_jumped(store, revision)


def test_AStoreThatTheRegistryHasForgotten_ServesOnceItIsCreatedAgain(new_cluster):
    cluster = start_with_stores(new_cluster(flags=FLAGS))
    one, two = cluster[1], cluster[2]
    one.stop()
    store = Store.create(cluster, [2])
    revision = store.put("k", "v")
    cluster.kill_all()
    one.start(["-force_new_registry"])
    eventually(lambda: reachable(one) and has_registry_leader(one), "a new registry")
    two.start()
    eventually(lambda: reachable(two) and has_registry_leader(two), "node 2 follows it")

    def rebuilt():
        ctl(one, "--timeout", "60", "unsafe", "rebuild-registry", "--yes")
        return store.group in [g["id"] for g in two.ask("GET", "/v1/groups").json()["groups"]]

    eventually(rebuilt, "the group is registered")
    assert "create the store again" in two.ask("PUT", f"/v1/groups/{store.group}/kv/k", b"v").text()
    create = ["group", "create", store.group, "2", "--etcd-port", store.port]
    assert "one of its members" in ctl(one, *create, status=1)
    ctl(two, *create)
    # Node 2 registers its address for stores again some time after the registry was rebuilt.
    eventually(lambda: store.urls()[0] in ctl(two, *create), "the store has its endpoint")
    assert store.wait().get("k") == b"v"
    revision = assert_has_jumped(store, revision)
    ctl(two, *create)
    assert store.put("k", "w") == revision + 1

    ctl(two, "group", "delete", store.group, "--yes")
    ctl(two, *create)
    assert store.wait().put("k", "another store") > revision + 1


def test_AQuotaOfALostRegistry_GivesWayToThatOfTheNewOne(new_cluster):
    cluster = start_with_stores(new_cluster(flags=FLAGS))
    one, two = cluster[1], cluster[2]
    store = Store.create(cluster, [2])
    path, put = f"/v1/groups/{store.group}", {"key": b64("k"), "value": b64("v")}

    def is_full():
        return "space exceeded" in store.post("kv/put", put)[1].get("message", "")

    store.put("k", "v")
    eventually(lambda: one.ask("GET", path).status == 200, "node 1 knows the store")
    one.stop()
    for quota in range(1, 40):
        assert two.ask("PATCH", path, {"etcd": {"quota_bytes": quota}}).status == 200
    eventually(is_full, "the store is full")
    cluster.kill_all()
    one.start(["-force_new_registry"])
    eventually(lambda: reachable(one) and has_registry_leader(one), "a new registry")
    two.start()
    eventually(lambda: reachable(two) and has_registry_leader(two), "node 2 follows it")

    eventually(lambda: store.wait().post("kv/put", put)[0] == 200, "the quota that is shown")
    assert two.ask("PATCH", path, {"etcd": {"quota_bytes": 1}}).status == 200
    eventually(is_full, "the changed quota")


@pytest.mark.parametrize("has_flag", [True, False])
def test_StartFromCopies_RaisesTheRevision_Once(new_cluster, tmp_path, has_flag):
    """In etcd-io/etcd#16028, the caches of Kubernetes did not notice a restore."""
    cluster = start_with_stores(new_cluster(flags=FLAGS), 1)
    store = Store.create(cluster)
    store.put("k", "saved")
    save_copies(cluster, tmp_path)
    lost = max(store.wait().put("k", "lost") for _ in range(3))
    put_copies_back(cluster, tmp_path)
    cluster[1].start([new_restore_flag()] if has_flag else [])
    first = store.wait().call("kv/range", {"key": b64("k")})
    assert int(first["header"]["revision"]) > lost and first["kvs"][0]["value"] == b64("saved")
    revision = assert_has_jumped(store, lost)
    cluster[1].kill()
    cluster[1].start()
    assert store.wait().put("k", "next") == revision + 1
