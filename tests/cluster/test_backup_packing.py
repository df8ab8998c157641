"""Compressed, encrypted and plain backups, and everything that reads them."""

import os
import signal
import subprocess

from harness import BIN, PORTS, STEADY
from preload import preload
from stores import Store, start_with_stores
from test_backup import ctl
from test_backup_faults import one_node, proxy


def test_StoreFile_OfEachKindOfBackup_IsRestored(new_cluster, tmp_path):
    cluster = start_with_stores(new_cluster(flags=STEADY), 1)
    node, store = cluster[1], Store.create(cluster)
    store.put("k", b"secret" * 10_000)
    (tmp_path / "key").write_text(os.urandom(32).hex())
    (tmp_path / "key").chmod(0o600)
    key = ("--key-file", tmp_path / "key")
    kinds = {"plain": ("--uncompressed",), "compressed": (), "encrypted": key}
    for group, (name, flags) in enumerate(kinds.items(), 20):
        ctl(node, "backup", "save", tmp_path / name, *flags)
        file = tmp_path / name / f"group-{store.group}"
        assert file.read_bytes().startswith(b"MRMTBACK") == (name == "plain")
        copy = Store(cluster, group, PORTS.take(), [1])
        command = ("group", "restore", group, 1, file, "--etcd-port", copy.port)
        if name == "encrypted":
            assert "encrypted" in ctl(node, *command, status=1)
        ctl(node, *command, *(key if name == "encrypted" else ()))
        assert copy.wait().get("k") == b"secret" * 10_000
    assert (tmp_path / "plain/MANIFEST").read_text().startswith("multiraft backup 1\n")
    manifest = (tmp_path / "compressed/MANIFEST").read_text()
    assert manifest.startswith("multiraft backup 2 epoch\n") and "\nsnapshot " in manifest

    new = new_cluster(flags=STEADY).add(1).start([f"-restore={tmp_path / 'encrypted'}"])
    assert new.wait_exit() == 3
    assert "multiraftctl backup restore --key-file" in new.tail()


def test_TwoSavesIntoOnePlace_TheEarlierOneFails(new_cluster, tmp_path):
    node = one_node(new_cluster)
    ctl(node, "put", "k", "v")

    def overtake(_, target):
        if "snapshot=" in target:
            ctl(node, "backup", "save", tmp_path / "b")

    with proxy(node, overtake) as front:
        assert "another backup" in ctl(front, "backup", "save", tmp_path / "b", status=4)
    ctl(node, "backup", "verify", tmp_path / "b")


FREEZING_RENAME = """
#include <fcntl.h>
#include <signal.h>
#include <string.h>
int renameat(int, const char*, int, const char*);
int rename(const char* from, const char* to) {
  if (strstr(to, "/registry")) raise(SIGSTOP);
  return renameat(AT_FDCWD, from, AT_FDCWD, to);
}
"""


def test_SaveThatLosesItsTemporaryFile_SaysThatItWasReplaced(new_cluster, tmp_path):
    node = one_node(new_cluster)
    command = [BIN / "multiraftctl", "--endpoints", node.url, "backup", "save", tmp_path / "b"]
    env = os.environ | preload(tmp_path / "rename.so", FREEZING_RENAME)
    with subprocess.Popen(command, env=env, stderr=subprocess.PIPE, text=True) as first:
        assert os.WIFSTOPPED(os.waitpid(first.pid, os.WUNTRACED)[1])
        try:
            ctl(node, "backup", "save", tmp_path / "b")
        finally:
            first.send_signal(signal.SIGCONT)
        assert "another backup" in first.communicate()[1]
    assert first.returncode == 4
    ctl(node, "backup", "verify", tmp_path / "b")
