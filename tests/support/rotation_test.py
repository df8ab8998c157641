"""scripts/check --ci, in a checkout whose other scripts only note that they were called."""

import os
import pathlib
import shutil
import subprocess

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[2]
STUB = """#!/bin/bash
[[ $0 != */unless_passed ]] || while [[ $1 != -- ]]; do shift; done
echo "${0##*/} $*" >>build/calls
[[ $* != *"${FAILING:-no failure}"* ]]
"""
CONSOLE = "unless_passed -- scripts/check_console"
CLUSTER = "unless_passed -- scripts/cluster_tests --tier ci {}tests/cluster"


class Checkout:
    def __init__(self, path):
        self.path = path
        for name in "scripts", "tools", "build":
            (path / name).mkdir()
        for name in *(f"scripts/{each}" for each in os.listdir(ROOT / "scripts")), "tools/cmake":
            (path / name).write_text(STUB)
            (path / name).chmod(0o755)
        for name in "check", "steps.sh":
            shutil.copy(ROOT / "scripts" / name, path / "scripts")
        self.git("init", "-q", "--initial-branch=main")
        self.commit("source")

    def git(self, *words):
        subprocess.run(["git", "-c", "user.name=test", "-c", "user.email=test@example.com", *words],
                       cwd=self.path, check=True)

    def commit(self, name):
        (self.path / name).parent.mkdir(parents=True, exist_ok=True)
        with (self.path / name).open("a") as file:
            file.write("more")
        self.git("add", name)
        self.git("commit", "-qm", name)

    def calls(self, *words, status=0, **variables):
        (self.path / "build/calls").write_text("")
        done = subprocess.run([self.path / "scripts/check", *words], env={
            **os.environ, "PATH": f"{self.path}/tools:{os.environ['PATH']}",
            "XDG_CACHE_HOME": str(self.path / "cache"), **variables})
        assert done.returncode == status
        return set((self.path / "build/calls").read_text().splitlines())


@pytest.fixture
def checkout(tmp_path):
    return Checkout(tmp_path)


def test_SixCommits_RunAllThatTheFullCheckRuns(checkout):
    calls = set()
    for _ in range(6):
        checkout.commit("source")
        calls |= checkout.calls("--ci")
    full = checkout.calls("--full")
    assert full - calls == {CLUSTER.format("")}
    assert calls - full == {CLUSTER.format(f"--part {share}/5 ") for share in range(1, 6)}


def test_FailedStep_RunsInEveryPart_UntilItPasses(checkout):
    checkout.calls("--part", "6", FAILING="check_console", status=1)
    checkout.calls("--part", "1", FAILING="check_console", status=1)
    assert CONSOLE in checkout.calls("--part", "2")
    assert CONSOLE not in checkout.calls("--part", "2")


def test_TouchedTests_RunOutOfTurn(checkout):
    checkout.commit("console/page")
    assert CONSOLE in checkout.calls("--part", "1")
    checkout.git("checkout", "-qb", "change")
    checkout.commit("tests/cluster/test_a.py")
    checkout.commit("source")
    calls = checkout.calls("--part", "1")
    assert CLUSTER.format("") + "/test_a.py" in calls and CONSOLE not in calls
    checkout.calls("--part", "1", FAILING="test_a.py", status=1)
