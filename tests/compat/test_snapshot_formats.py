"""After an upgrade, scripts that save and restore stores with the old multiraftctl still work."""

import subprocess

from harness import BIN, PORTS, eventually
from old_release import OLD, needs_old_release
from snapshot_formats import format_of_file
from stores import Store, add_node

pytestmark = needs_old_release


def test_ExistingStore_KeepsItsFormat_AndTheOldClientSavesNewStores(cluster, tmp_path):
    node = add_node(cluster, 1)
    node.bin = OLD
    node.start().wait_ready()
    store = Store.create(cluster)
    store.put("k", "v")
    node.stop()
    node.bin = BIN
    node.start().wait_ready()
    other = {"id": 9, "members": [1], "etcd": {"port": PORTS.take(), "snapshot_format": "etcd"}}
    eventually(lambda: node.ask("POST", "/v1/groups", other).status < 300, "another store")

    def old_ctl(*words):
        subprocess.run([OLD / "multiraftctl", "--endpoints", node.url, *words], check=True)

    copy = Store(cluster, 8, PORTS.take(), [1])
    store.wait().etcdctl("snapshot", "save", tmp_path / "store.db")
    assert format_of_file((tmp_path / "store.db").read_bytes()) == "etcd"
    old_ctl("group", "restore", "8", "1", tmp_path / "store.db", "--etcd-port", str(copy.port))
    assert copy.wait().get("k") == b"v"
    old_ctl("backup", "save", tmp_path / "backup")
