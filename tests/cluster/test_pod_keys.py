"""Each pod of the StatefulSet gets a key of its own, and sees no other."""

import os
import shutil
import subprocess

import pytest
import yaml

from harness import BIN, ROOT, eventually
from security import Directory
from test_identity import revoked

CONTAINER = ROOT / "packaging/container"
PATH = f"{BIN}:{os.environ['PATH']}"
(POD,) = (each["spec"]["template"]["spec"]
          for each in yaml.safe_load_all((CONTAINER / "kubernetes.yaml").read_text())
          if each["kind"] == "StatefulSet")


def issue_keys(admin, root, *hosts):
    subprocess.run([CONTAINER / "issue-keys", admin.path, root / "shared", root / "keys", *hosts],
                   env={"PATH": PATH, "NODE_KEYS": "3"}, check=True)
    return {path.stem: path.read_bytes() for path in (root / "keys").glob("*.key")}


def pick_key(root, ordinal):
    """Runs the init container next to the two Secrets, and returns its security directory."""
    (container,) = (each for each in POD["initContainers"] if each["name"] == "pick-key")
    directory = root / f"security-{ordinal}"
    directory.mkdir(exist_ok=True)
    subprocess.run(container["command"], cwd=directory, check=True, capture_output=True,
                   env={"PATH": PATH, "POD": f"multiraft-{ordinal}"})
    return directory


def test_NodeRemove_RevokesTheOnlyKeyThatThePodHasSeen(new_cluster, tmp_path):
    assert "keys" not in [mount["name"] for mount in POD["containers"][0]["volumeMounts"]]
    cluster = new_cluster(flags=["-workers=1"], security="strict")
    keys = issue_keys(cluster.security, tmp_path, "multiraft")
    assert len(set(keys.values())) == 3
    assert not [path for path in (tmp_path / "shared").iterdir() if b"PRIVATE" in path.read_bytes()]
    for ordinal in (0, 1):
        flags = [f"-security_dir={pick_key(tmp_path, ordinal)}"]
        cluster.add(ordinal + 1, cluster.nodes.get(1), flags).start().wait_ready()
    eventually(lambda: len(cluster[1].ask("GET", "/v1/auth/revocations").json()["nodes"]) == 2,
               "both nodes have reported their keys")
    subprocess.run([BIN / "multiraftctl", "--endpoints", cluster[1].url, "--security-dir",
                    tmp_path / "security-0", "node", "remove", "2", "--yes"], check=True)
    assert len(revoked(cluster[1])) == 1


def test_Keys_ChangeOnlyWhenTheyAreDeleted_OrTheCaChanges(tmp_path):
    admin = Directory(tmp_path / "admin", BIN)
    first = issue_keys(admin, tmp_path, "multiraft")
    (tmp_path / "keys/multiraft-1.key").unlink()
    admin.run("rotate")
    second = issue_keys(admin, tmp_path)
    assert [pod for pod in first if first[pod] != second[pod]] == ["multiraft-1"]
    admin.run("rotate")
    assert not set(issue_keys(admin, tmp_path).values()) & set(second.values())


def test_PodWithoutItsOwnKey_UsesASharedOne_OrDoesNotStart(tmp_path):
    admin = Directory(tmp_path / "admin", BIN)
    admin.run("node", "--out", tmp_path / "shared", "--hosts", "multiraft")
    shared = (tmp_path / "shared/tls.key").read_bytes()
    assert (pick_key(tmp_path, 0) / "tls.key").read_bytes() == shared
    own = issue_keys(admin, tmp_path)["multiraft-0"]
    assert (pick_key(tmp_path, 0) / "tls.key").read_bytes() == own != shared
    assert (tmp_path / "shared/tls.key").read_bytes() == shared

    shutil.rmtree(tmp_path / "shared")
    issue_keys(admin, tmp_path)
    with pytest.raises(subprocess.CalledProcessError) as failure:
        pick_key(tmp_path, 3)
    assert b"has no multiraft-3.key" in failure.value.stderr
