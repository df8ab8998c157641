"""multiraftctl refuses what it would ignore, and accepts a script's common settings."""

import json
import os
import pathlib
import subprocess

import pytest
from harness import BIN, Node
from test_backup import ctl
from test_backup_faults import one_node
from test_cli_feeds import NewCluster


def run(node: Node, *words: str) -> "subprocess.CompletedProcess[str]":
    return subprocess.run([BIN / "multiraftctl", "--endpoints", node.url, *words],
                          capture_output=True, text=True, check=False)


@pytest.mark.smoke
def test_IgnoredOptionsAndWildcards_AreRefused_BeforeAnythingHappens(
        new_cluster: NewCluster, tmp_path: pathlib.Path) -> None:
    node = one_node(new_cluster)
    ctl(node, "put", "orders/1", "open")
    assert "--group" in ctl(node, "backup", "follow", tmp_path / "b", "--group", 1, status=2)
    assert "--group" in ctl(node, "backup", "save", tmp_path / "b", "--group", 1, status=2)
    assert "no wildcard" in ctl(node, "export", "orders/*", "--file", tmp_path / "e", status=2)
    assert not list(tmp_path.glob("[be]*"))
    for words in ["scan"], ["del", "--prefix"]:
        assert "no wildcard" in run(node, *words, "orders/*").stderr

    ctl(node, "put", "orders/*all", "literal")
    literal = run(node, "export", "orders/*")
    assert json.loads(literal.stdout)["key"] == "orders/*all" and not literal.stderr
    assert ctl(node, "get", "orders/1") == "open"


def test_CommandWithoutACluster_DoesNotReadTheCredentials(tmp_path: pathlib.Path) -> None:
    environment = os.environ | {
        "MULTIRAFTCTL_CACERT": str(tmp_path / "later/ca.crt"), "MULTIRAFTCTL_GROUP": "7",
        "MULTIRAFTCTL_OUTPUT": "json", "MULTIRAFTCTL_TIMEOUT": "5"}
    for words in ["version"], ["security", "init", str(tmp_path / "later")]:
        done = subprocess.run([BIN / "multiraftctl", "--token-file", tmp_path / "none", *words],
                              capture_output=True, text=True, env=environment, check=True)
        assert json.loads(done.stdout)
