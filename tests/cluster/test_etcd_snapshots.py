"""Snapshot files in etcd's format: those of real etcd versions, and those that a store gives.

tests/etcd/record_snapshot has recorded the files, and tests/compat has a snapshot of 0.2.0.
"""

import gzip
import io
import json
import os
import struct
import zipfile

import pytest
from harness import PORTS, ROOT, eventually
from stores import Store, b64
from test_etcd_recovery import ctl

VERSIONS = ("3.4.16", "3.5.30")


def recorded(name):
    return gzip.decompress((ROOT / f"tests/etcd/testdata/{name}.gz").read_bytes())


@pytest.fixture
def restore(store_cluster, tmp_path):
    """Returns the new store, or the error if `status` is not 0."""

    def run(data, *flags, status=0, port=None):
        port, file = port or PORTS.take(), tmp_path / "restored.db"
        file.write_bytes(data)
        words = ["group", "restore", port, "1,2", file, "--etcd-port", port, *flags]
        output = ctl(store_cluster[1], *words, status=status)
        if status == 0:
            return Store(store_cluster, port, port, [1, 2]).wait()
        assert store_cluster[1].ask("GET", f"/v1/groups/{port}").status == 404
        return output

    return run


def listing(store):
    return json.loads(store.etcdctl("get", "--prefix", "", "-w", "json"))


def snapshot(store, file, node=1):
    store.wait([node]).etcdctl("snapshot", "save", file, nodes=[node])
    return file.read_bytes()


@pytest.mark.parametrize("version", VERSIONS)
def test_FileOfEtcd_KeepsKeysLeasesAndUsers_AlsoThroughAnExport(restore, tmp_path, version):
    expected = json.loads(recorded(f"{version}.json"))
    [lease] = [str(kv["lease"]) for kv in expected["kvs"] if "lease" in kv]
    first = restore(recorded(f"{version}.db"))
    second = restore(snapshot(first, tmp_path / "relayed.db", node=3))
    for store in (first, second):
        assert listing(store)["kvs"] == expected["kvs"]
        old = {"key": b64("large"), "revision": expected["header"]["revision"]}
        assert "has been compacted" in store.post("kv/range", old)[1]["message"]
        assert store.call("auth/user/get", {"name": "root"})["roles"] == ["reader"]
        assert store.call("auth/role/get", {"role": "reader"})["perm"][0]["range_end"] == b64("z")
        assert 3000 < int(store.call("lease/timetolive", {"ID": lease})["TTL"]) <= 3600
        store.call("lease/revoke", {"ID": lease})
        assert store.get("leased") is None


def test_Export_PassesTheChecksOfEtcd_AndAFullStoreIsRestored(store_cluster, restore, tmp_path):
    store, file = Store.create(store_cluster, quota_bytes=1_000_000), tmp_path / "saved.db"
    assert "kvs" not in listing(restore(snapshot(store, file)))
    for number in range(30):
        store.put(f"key-{number % 20}", os.urandom(20_000))
    store.put("L" * 4_000, os.urandom(1_500_000))
    store.call("kv/deleterange", {"key": b64("key-3")})
    expected = listing(store)
    assert listing(restore(snapshot(store, file, node=2)))["kvs"] == expected["kvs"]
    status = json.loads(store.etcdctl("snapshot", "status", file, "-w", "json"))
    assert status["revision"] == expected["header"]["revision"]
    # A watch that resumes in etcd at the last revision must get its deletion.
    deletion = struct.pack(">QcQc", status["revision"], b"_", 0, b"t")
    assert file.read_bytes().count(deletion + b"\n\x05key-3") == 1
    store.etcdctl("snapshot", "restore", file, "--data-dir", tmp_path / "etcd")

    # Once etcd has used the database, the store's port and quota no longer apply.
    used = tmp_path / "etcd/member/snap/db"
    words = ["group", "restore", 99, 1, used, "--skip-hash-check"]
    assert "--etcd-port" in ctl(store_cluster[1], *words, status=1)
    assert listing(restore(used.read_bytes(), "--skip-hash-check"))["kvs"] == expected["kvs"]


@pytest.mark.smoke
def test_CompressedFile_IsRestored_AndLeavesNoTemporaryFile(restore, tmp_path, monkeypatch):
    scratch, data, archive = tmp_path / "scratch", recorded("3.5.30.db"), io.BytesIO()
    with zipfile.ZipFile(archive, "w", zipfile.ZIP_DEFLATED) as writer:
        writer.writestr("cluster.rkestate", "{}")
        writer.writestr("backup/snapshot", data)
    monkeypatch.setenv("TMPDIR", str(scratch))
    assert "set TMPDIR" in restore(archive.getvalue(), status=1)
    scratch.mkdir()
    for packed in (archive.getvalue(), gzip.compress(data)):
        assert "truncated" in restore(packed[:-10], status=1)
        assert restore(packed).get("key-20") == b"again"
    assert not list(scratch.iterdir())


def test_EtcdThatWasCompacted_GivesAdvice_UnlessTheSettingIsGiven(store_cluster, tmp_path):
    file = tmp_path / "etcd.db"
    file.write_bytes(recorded("3.5.30.db"))
    for flags in ([], ["--compact-after", 0]):
        port = PORTS.take()
        words = ["group", "restore", port, 1, file, "--etcd-port", port, *flags]
        output = ctl(store_cluster[1], *words)
        assert (f"group set {port} --compact-after" in output) == (not flags)


def test_BadFile_IsRefusedWithItsCause_BeforeAnythingChanges(restore):
    good = recorded("3.5.30.db")
    for data, cause in [
        (good[:8192], "truncated after 2 of"),
        (good[:-1], "checksum is truncated"),
        (good[:-32], "--skip-hash-check"),
        (good.replace(b"again", b"agaIn"), "does not match"),
        (b"\1" + good[1:], "does not match"),
        (good[:40], "meta pages"),
    ]:
        assert cause in restore(data, status=1)
    assert "--quota-bytes" in restore(good, "--quota-bytes", 20_000, status=1)
    assert "snapshot_format" in restore(good, "--snapshot-format", "zip", status=1)


@pytest.mark.parametrize("version", VERSIONS)
def test_EtcdWithAuthentication_NeedsAFlag(restore, version):
    data = recorded(f"{version}-auth.db")
    assert "--ignore-auth" in restore(data, status=4)
    assert restore(data, "--ignore-auth").get("key-20") == b"again"


def test_RestoreThatWasInterrupted_Continues(store_cluster, restore):
    port = PORTS.take()
    closed = {"id": port, "members": [1, 2], "etcd": {"port": port, "restoring": True}}
    assert store_cluster[1].ask("POST", "/v1/groups", closed).status in (200, 201)
    assert restore(recorded("3.5.30.db"), "--continue", port=port).get("key-20") == b"again"


def test_FileOfAnUnfinishedRestore_NeedsAFlag(store_cluster, tmp_path):
    node, port, file = store_cluster[1], PORTS.take(), tmp_path / "partial"
    closed = {"id": port, "members": [1], "etcd": {"port": port, "restoring": True}}
    assert node.ask("POST", "/v1/groups", closed).status in (200, 201)
    target = f"/v1/groups/{port}/backup"
    eventually(lambda: node.ask("GET", target).status == 200, "a backup of the closed store")
    file.write_bytes(node.ask("GET", target).body)
    copy = PORTS.take()
    words = ("group", "restore", copy, 1, file, "--etcd-port", copy)
    assert "keys may be missing" in ctl(node, *words, status=4)
    ctl(node, *words, "--partial")


def test_Setting_ChoosesTheFormat(store_cluster, restore, tmp_path):
    store, file = Store.create(store_cluster, snapshot_format="multiraft"), tmp_path / "saved.db"
    store.put("k", "v")
    assert snapshot(store, file).startswith(b"MRMTBACK")
    assert restore(file.read_bytes()).get("k") == b"v"
    assert restore(gzip.compress(file.read_bytes())).get("k") == b"v"
    ctl(store_cluster[1], "group", "set", store.group, "--snapshot-format", "etcd")
    eventually(lambda: snapshot(store, file)[16:20] == b"\xed\xda\x0c\xed", "etcd's format")
    backup = store_cluster[1].ask("GET", f"/v1/groups/{store.group}/backup")
    assert backup.body.startswith(b"MRMTBACK")
