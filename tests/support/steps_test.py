"""scripts/steps.sh must never report success for a check that has failed or has not run."""

import os
import pathlib
import signal
import subprocess

import pytest

STEPS = pathlib.Path(__file__).resolve().parents[2] / "scripts/steps.sh"


def start(folder, script):
    return subprocess.Popen(
        ["bash", "-c", f"set -uo pipefail; logs=build/check; source '{STEPS}'\n{script}\nfinish"],
        cwd=folder,
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    )


def run(folder, script):
    process = start(folder, script)
    output, _ = process.communicate(timeout=60)
    return process.returncode, output


def beside_other_steps(body):
    return f"lane() {{ {body}; }}; start_in_background lane; step front true; await_background"


@pytest.mark.parametrize(
    ("script", "status", "summary"),
    [
        ("step a true; logged_step b true", 0, "2 passed, 0 failed"),
        ("step a false; step b true", 1, "1 passed, 1 failed"),
        ("logged_step a false; step b true", 1, "1 passed, 1 failed"),
        (beside_other_steps("logged_step a true"), 0, "2 passed, 0 failed"),
        (beside_other_steps("logged_step a false; logged_step b true"), 1, "2 passed, 1 failed"),
        (beside_other_steps("kill -KILL $BASHPID"), 1, "1 passed, 1 failed"),
    ],
)
def test_ExitStatus_FollowsTheSteps(tmp_path, script, status, summary):
    found, output = run(tmp_path, script)
    assert (found, output.splitlines()[-1]) == (status, summary), output


def test_Failure_ThatCannotBeWrittenToTheTable_FailsTheRun(tmp_path):
    status, output = run(tmp_path, "step a true; trap '' XFSZ; ulimit -f 0; step b false")
    assert status == 1, output


def test_ScriptThatEndsEarly_Fails(tmp_path):
    status, output = run(tmp_path, "step a true; exit 0")
    assert status == 1
    assert "ended before its last step" in output


def test_VariablesThatSelectTests_DoNotReachTheSteps(tmp_path, monkeypatch):
    monkeypatch.setenv("GTEST_FILTER", "None")
    assert run(tmp_path, "step a printenv GTEST_FILTER")[0] == 1


def test_SecondRun_IsRefused_AndTheFirstKeepsItsResults(tmp_path):
    first = start(tmp_path, "step a false; echo waiting; read -r")
    assert "waiting\n" in first.stdout
    status, output = run(tmp_path, "step b true")
    assert status == 2
    assert "another check is running" in output
    assert "0 passed, 1 failed" in first.communicate("\n", timeout=60)[0]
    assert first.returncode == 1


def test_ProcessThatAStepLeftBehind_DoesNotBlockTheNextRun(tmp_path):
    os.mkfifo(tmp_path / "never")
    leave = "leave() { cat never >/dev/null 2>&1 & echo $! >pid; }; step a leave"
    assert run(tmp_path, leave)[0] == 0
    try:
        status, output = run(tmp_path, "step b true")
    finally:
        os.kill(int((tmp_path / "pid").read_text()), signal.SIGKILL)
    assert (status, output.splitlines()[-1]) == (0, "1 passed, 0 failed")
