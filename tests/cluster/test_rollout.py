"""The order in which packaging/container/rollout replaces pods, with a stand-in for kubectl."""

import os
import subprocess

import pytest
from harness import ROOT, eventually, launch

# A pod is a file with its revision and readiness. The first stop of node 2 is refused, and a new
# pod is not ready at the first look.
KUBECTL = """#!/bin/bash
case "$1 $2" in
  "get statefulset") echo 2,2,3,new ;;
  "get pod") cat "$3"; sed -i s/new,False/new,True/ "$3" ;;
  "delete pod") grep -q new,False multiraft-? && exit 1; echo new,False, >"$3"; echo "$3" >>log ;;
  *)
    if [[ $7 == cluster ]]; then
      grep -q 0.4.0 "$2" && echo "cluster version  5" || echo "cluster version  6"
      exit
    fi
    echo "$9" >>log
    [[ $9 != 2 || $(grep -cx 2 log) -gt 1 ]] || exit 8 ;;
esac
"""
SCRIPT = ROOT / "packaging/container/rollout"


def with_pods(directory, pods):
    """Returns the environment in which the script finds these pods."""
    (directory / "kubectl").write_text(KUBECTL)
    (directory / "kubectl").chmod(0o755)
    assert os.access(directory / "kubectl", os.X_OK), "the real kubectl would run"
    for ordinal, pod in enumerate(pods):
        (directory / f"multiraft-{ordinal}").write_text(f"{pod}\n")
    return {"PATH": f"{directory}:{os.environ['PATH']}"}


@pytest.mark.parametrize(
    ("pods", "steps"),
    [
        ("old,False old,True old,True", "1 multiraft-0 3 multiraft-2 2 2 multiraft-1"),
        ("old,True new,False new,True", "1 multiraft-0"),
        ("old,False,,Pending new,False new,False", "multiraft-0"),
    ],
    ids=["a pod is down", "after an interruption", "a pod has never started"],
)
def test_Pods_AreDeletedOneByOne_EachAfterItsCheck(tmp_path, pods, steps):
    env = with_pods(tmp_path, [f"{pod}," for pod in pods.split()])
    for _ in range(2):
        subprocess.run([SCRIPT], cwd=tmp_path, env=env, check=True, timeout=120)
        assert (tmp_path / "log").read_text().split() == steps.split()


def test_PodsThatAreTooOldForARollingUpgrade_AreLeftAlone(tmp_path):
    env = with_pods(tmp_path, ["0.4.0,True,"] * 3)
    done = subprocess.run([SCRIPT], cwd=tmp_path, env=env, capture_output=True, timeout=120)
    assert done.returncode == 1 and not (tmp_path / "log").exists()
    assert b"kubectl delete pod multiraft-2 multiraft-1 multiraft-0" in done.stderr


@pytest.mark.parametrize(("state", "reason"), [
    ("Pending,,no room, or no zone", "containers.md): no room, or no zone"),
    ("Pending,1,", "run: kubectl logs multiraft-1 --container find-zone"),
], ids=["unschedulable", "without its zone"])
def test_PodThatCannotStart_IsNamedWithItsReason_BeforeThoseThatWaitForIt(tmp_path, state, reason):
    env = with_pods(tmp_path, ["new,,,Running", f"new,,,{state}", "new,,,Running"])
    log = tmp_path / "output"
    process = launch(["env", "--chdir", tmp_path, SCRIPT], log, env)
    try:
        eventually(lambda: reason in log.read_text(), reason)
    finally:
        process.kill()
        process.wait()
    assert log.read_text().startswith("waiting for multiraft-1, which cannot")
