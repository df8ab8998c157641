"""What an earlier release makes of today's backups, and today's client of its nodes."""

import subprocess

from harness import BIN, eventually
from old_release import OLD, needs_old_release, old_version

pytestmark = needs_old_release


def run(programs, node, *words):
    command = [programs / "multiraftctl", "--endpoints", node.url, *map(str, words)]
    return subprocess.run(command, capture_output=True, text=True, check=False)


def test_OldRelease_RestoresABackupOfItsCluster_ThatTheNewCommandHasSaved(cluster, tmp_path):
    node = cluster.add(1)
    node.bin = OLD
    node.start().wait_ready()
    eventually(lambda: node.request("PUT", "/v1/kv/k", b"v").status == 204, "the keyspace")
    (tmp_path / "key").write_text("ab" * 32)
    key = ("--key-file", tmp_path / "key")
    for name, flags in (("plain", ()), ("encrypted", key)):
        saved = run(BIN, node, "backup", "save", tmp_path / name, *flags)
        assert saved.returncode == 0, saved.stderr
    for programs, name, flags in ((OLD, "plain", ()), (BIN, "encrypted", key)):
        assert node.ask("DELETE", "/v1/kv/k").status == 204
        restored = run(programs, node, "backup", "restore", tmp_path / name, "--start=k", "--yes",
                       *flags)
        assert restored.returncode == 0, restored.stderr
        assert node.ask("GET", "/v1/kv/k").body == b"v"


def test_OldRelease_ReadsAnUncompressedBackup_AndReadsOrExplainsAnother(cluster, tmp_path):
    node = cluster.add(1).start().wait_ready()
    eventually(lambda: node.request("PUT", "/v1/kv/k", b"v").status == 204, "the keyspace")
    for name, flags in (("plain", ["--uncompressed"]), ("compressed", [])):
        assert run(BIN, node, "backup", "save", tmp_path / name, *flags).returncode == 0
    compressed = tmp_path / "compressed"
    if old_version() < (0, 6, 0):  # These know no epochs.
        assert "a newer version" in run(OLD, node, "backup", "inspect", compressed).stderr
    else:
        assert run(OLD, node, "backup", "verify", compressed).returncode == 0
    assert run(OLD, node, "backup", "verify", tmp_path / "plain").returncode == 0
