"""The order in which packaging/container/rollout replaces pods, with a stand-in for kubectl.
test_kubernetes.py and test_chart_life.py run it against a real API server."""

import os
import subprocess

import pytest
from harness import ROOT, eventually, launch

# A pod is a file with its revision, its readiness, its phase and more fields of its status. The
# first stop of node 2 is refused, and a new pod is not ready at the first look. A file that is
# named after a verb makes its next use fail, and has the exit status and the message.
KUBECTL = r"""#!/bin/bash
if [[ -e $1 && $* != *'cluster status' ]]; then
  read -r status message <"$1"; rm "$1"; echo "$message" >&2; exit "$status"
fi
[[ $* =~ multiraft-[0-9] ]] && pod=${BASH_REMATCH[0]}
case "$*" in
  'get statefulset'*) echo db ;;
  get*/statefulsets/*)
    echo '{"metadata":{"generation":2},"spec":{"replicas":3},' \
      '"status":{"observedGeneration":2,"updateRevision":"new"}}' ;;
  get*)
    IFS=, read -r revision ready phase more <"$pod"
    printf '{"metadata":{"resourceVersion":"7","labels":{"controller-revision-hash":"%s"}},' \
      "$revision"
    printf '"spec":{},"status":{"phase":"%s","conditions":[{"type":"Ready","status":"%s"}]%s}}' \
      "$phase" "$ready" "${more:+,$more}"
    sed -i s/new,False/new,True/ "$pod" ;;
  create*/eviction | delete*)
    grep -q '"resourceVersion":"7"' && ! grep -q new,False multiraft-? || exit 1
    echo new,False, >"$pod"; echo "${1/create/evict}-${pod#*-}" >>log ;;
  *'cluster status')
    grep -q 0.4.0 "$pod" && echo "cluster version  5" || echo "cluster version  6" ;;
  *)
    echo "$9" >>log
    [[ $9 != 2 || $(grep -cx 2 log) -gt 1 ]] || exit 8 ;;
esac
"""
# Set this variable to try another version, such as the bash 3.2 of macOS.
SCRIPT = [os.environ.get("MULTIRAFT_BASH", "bash"), ROOT / "packaging/container/rollout"]


def with_pods(directory, pods):
    """Returns the environment in which the script finds these pods."""
    (directory / "kubectl").write_text(KUBECTL)
    (directory / "kubectl").chmod(0o755)
    assert os.access(directory / "kubectl", os.X_OK), "the real kubectl would run"
    for ordinal, pod in enumerate(pods):
        (directory / f"multiraft-{ordinal}").write_text(f"{pod}\n")
    return {"PATH": f"{directory}:{os.environ['PATH']}"}


def rollout(directory, env):
    return subprocess.run(SCRIPT, cwd=directory, env=env, capture_output=True, text=True,
                          timeout=120)


@pytest.mark.parametrize(
    ("pods", "steps"),
    [
        ("old,False old,True old,True", "1 delete-0 3 evict-2 2 2 evict-1"),
        ("old,True new,False new,True", "1 evict-0"),
        ("old,False,Pending new,True new,True", "delete-0"),
    ],
    ids=["a pod is down", "after an interruption", "a pod has never started"],
)
def test_Pods_AreStoppedOneByOne_EachAfterItsCheck(tmp_path, pods, steps):
    env = with_pods(tmp_path, pods.split())
    for _ in range(2):
        assert rollout(tmp_path, env).returncode == 0
        assert (tmp_path / "log").read_text().split() == steps.split()


def test_PodThatHasNeverStarted_IsReplacedWhileNoPodIsReady(tmp_path):
    env = with_pods(tmp_path, ["old,False,Pending", "new,False", "new,False"])
    assert rollout(tmp_path, env).returncode == 0
    assert (tmp_path / "log").read_text() == "delete-0\n"


@pytest.mark.parametrize(("verb", "failure", "steps"), [
    ("exec", "5 no leader", "1 evict-0"),
    ("create", "1 Error from server (TooManyRequests): it would violate the budget", "1 1 evict-0"),
    ("create", "1 Error from server (Conflict): the pod has changed", "1 1 evict-0"),
], ids=["a node cannot tell", "the budget refuses", "the pod has changed"])
def test_ExpectedRefusal_IsFollowedByAnotherCheck(tmp_path, verb, failure, steps):
    env = with_pods(tmp_path, ["old,True", "new,True", "new,True"])
    (tmp_path / verb).write_text(f"{failure}\n")
    assert rollout(tmp_path, env).returncode == 0
    assert (tmp_path / "log").read_text().split() == steps.split()


@pytest.mark.parametrize(("verb", "failure"), [
    ("exec", "1 Error from server (Forbidden): cannot create pods/exec"),
    ("exec", "7 permission denied"),
    ("exec", "127 multiraftctl: not found"),
    ("create", "1 Error from server (InternalError): more than one PodDisruptionBudget"),
    ("get", "1 Error from server (NotFound): no such StatefulSet"),
])
def test_UnknownError_EndsTheRollout(tmp_path, verb, failure):
    env = with_pods(tmp_path, ["old,True"] * 3)
    (tmp_path / verb).write_text(f"{failure}\n")
    done = rollout(tmp_path, env)
    assert done.returncode == 1 and failure.split(" ", 1)[1] in done.stderr
    assert {path.read_text() for path in tmp_path.glob("multiraft-?")} == {"old,True\n"}


def test_PodsThatAreTooOldForARollingUpgrade_AreLeftAlone(tmp_path):
    done = rollout(tmp_path, with_pods(tmp_path, ["0.4.0,True"] * 3))
    assert done.returncode == 1 and not (tmp_path / "log").exists()
    assert "kubectl delete pod multiraft-2 multiraft-1 multiraft-0" in done.stderr


@pytest.mark.parametrize(("status", "reason"), [
    ('"reason":"Unschedulable","message":"no room, or no zone"',
     "containers.md): no room, or no zone"),
    ('"initContainerStatuses":[{"name":"find-zone","lastState":{"terminated":{"exitCode":1}}}]',
     "run: kubectl logs multiraft-1 --container find-zone"),
], ids=["unschedulable", "without its zone"])
def test_PodThatCannotStart_IsNamedWithItsReason_BeforeThoseThatWaitForIt(tmp_path, status, reason):
    env = with_pods(tmp_path, ["new,,Running", f"new,,Pending,{status}", "new,,Running"])
    log = tmp_path / "output"
    process = launch(["env", "--chdir", tmp_path, *SCRIPT], log, env)
    try:
        eventually(lambda: reason in log.read_text(), reason)
    finally:
        process.kill()
        process.wait()
    assert log.read_text().startswith("waiting for multiraft-1, which cannot")
