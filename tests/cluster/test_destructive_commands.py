"""Commands that delete or give up data refuse where they could do more than the user agreed to."""

import json
import os
import pathlib
import pty
import subprocess
from collections.abc import Callable

import pytest
from following import SHORT, Location
from harness import BIN, Cluster
from test_backup_faults import one_node, proxy
from test_backup_retention import HURRIED

NewCluster = Callable[..., Cluster]


@pytest.mark.smoke
@pytest.mark.parametrize("command", ["recover", "rebuild-registry"])
def test_UnsafeCommand_WhosePlanChangesDuringTheQuestion_ChangesNothing(
        new_cluster: NewCluster, command: str) -> None:
    plans = [{"groups": [{"id": group} for group in groups], "silent": [], "holes": [],
              "overlaps": []} for groups in ([7], [7, 8])]

    def next_plan(_: str, path: str) -> tuple[int, str, bytes] | None:
        if not path.startswith("/v1/unsafe/"):
            return None
        return 200, "application/json", json.dumps(plans.pop(0)).encode()

    keyboard, terminal = pty.openpty()
    os.write(keyboard, b"yes\n")
    with proxy(one_node(new_cluster), next_plan) as front:
        done = subprocess.run([BIN / "multiraftctl", "--endpoints", front.url, "unsafe", command],
                              stdin=terminal, capture_output=True, text=True, check=False)
    os.close(keyboard)
    os.close(terminal)
    assert (done.returncode, plans) == (4, []) and "the new plan" in done.stderr, done


def test_Expire_KeepsOlderPoints_WhileANewerFileIsDamaged(
        new_cluster: NewCluster, tmp_path: pathlib.Path) -> None:
    node = one_node(new_cluster)
    with Location(tmp_path / "backup", tmp_path) as location:
        follower = location.follow([node], *HURRIED, "--keep", "30d")
        location.wait_logged(follower, "saved the base", times=4)
        follower.terminate()
        follower.wait()
    oldest = location.points(node)[0]
    (max(tmp_path.glob("backup/bases/*/MANIFEST")).parent / "registry").unlink()
    words = ("expire", "--keep=1s", SHORT, "--yes")
    assert "--accept-damage" in location.run(node, *words, status=4).stderr
    assert location.points(node)[0] == oldest
    location.run(node, *words, "--accept-damage")
    assert location.points(node)[0] > oldest
