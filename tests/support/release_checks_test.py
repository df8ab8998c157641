"""scripts/check --release, in a checkout whose slow commands only note that they were called."""

import os
import pathlib
import re
import shutil
import subprocess

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[2]
SCRIPTS = ("check_long", "long_record.sh", "steps.sh")
SLOW = (*(f"scripts/{name}" for name in ("sanitize", "fuzz", "drill", "check_release", "mutate",
                                         "cluster_tests", "pytest", "crash_test", "torture")),
        *(f"build/release/bin/{name}" for name in ("multiraft_sim", "backup_sim", "raft_sim",
                                                   "merge_sim", "lost_majority_test")),
        "tests/compat/dry_run", "tests/compat/upgrade",
        "tests/etcd/kubernetes", "tools/ctest", "scripts/build_released")
# The signal goes to the whole process group, as that of Ctrl-C does, and is handled as by pytest.
STUB = """#!/bin/bash
call="${0##*/} $*"
echo "$call" >>build/calls
trap 'exit 2' INT
[[ $call != "${INTERRUPTED:-none}"* ]] || kill -INT 0
[[ $call != "${FAILING:-none}"* ]]
"""
CHECK = STUB.replace("\n", '\n[[ $1 == --full ]] || exec "$0.real" "$@"\n', 1)


class Checkout:
    def __init__(self, path):
        self.path = path
        for name, text in {**dict.fromkeys(SLOW, STUB), "scripts/deps": "#!/bin/sh\n",
                           "tools/cmake": "#!/bin/sh\n", "scripts/check": CHECK}.items():
            (path / name).parent.mkdir(parents=True, exist_ok=True)
            (path / name).write_text(text)
            (path / name).chmod(0o755)
        for name in SCRIPTS:
            shutil.copy(ROOT / "scripts" / name, path / "scripts")
        shutil.copy(ROOT / "scripts/check", path / "scripts/check.real")
        self.set_version("0.6.0")
        (path / "tests/long_checks").write_text("# A heading.\n")
        self.git("init", "-q")
        self.commit("first")

    def set_version(self, version):
        (self.path / "CMakeLists.txt").write_text(f"project(multiraft VERSION {version})\n")

    def names(self, mode):
        self.check(mode, "--list")
        return [line.split()[0] for line in self.output.splitlines()[1:]]

    def git(self, *words):
        subprocess.run(["git", "-c", "user.name=test", "-c", "user.email=test@example.com", *words],
                       cwd=self.path, check=True)

    def commit(self, text):
        (self.path / "source").write_text(text)
        self.git("add", "source", "scripts", "tests")
        self.git("commit", "-qm", text)

    def check(self, *words, **variables):
        """Returns the exit status, and the checks that it has started."""
        (self.path / "build/calls").write_text("")
        environment = {**os.environ, "PATH": f"{self.path}/tools:{os.environ['PATH']}", **variables}
        # A test that runs in the background inherits SIGINT as ignored.
        done = subprocess.run(["env", "--default-signal=INT", self.path / "scripts/check", *words],
                              env=environment, text=True, capture_output=True,
                              start_new_session=True)
        self.output = done.stdout + done.stderr
        started = re.findall(r"^=== (\S+)", done.stdout, re.M)
        return done.returncode, [name for name in started if name not in ("dependencies", "build")]

    def row(self, name):
        """Minutes, allowance and state."""
        table = self.output.partition("release check")[2]
        return re.search(rf"^{name} +(\S+) +(\d+) +(.*)", table, re.M).groups()


@pytest.fixture
def checkout(tmp_path):
    return Checkout(tmp_path)


@pytest.fixture
def parts(checkout):
    return checkout.names("--release")


def test_Release_RunsEachPartOnce(checkout, parts):
    assert checkout.check("--release") == (0, parts)
    calls = (checkout.path / "build/calls").read_text()
    for call in ("check --full", "sanitize asan", "sanitize tsan", "mutate --quick",
                 "mutate --clusters", "cluster_tests --tier long\n", "long tests/clients",
                 "long tests/compat"):
        assert call in calls
    assert sum(int(checkout.row(name)[1]) for name in parts) == int(checkout.row("total")[1])
    assert checkout.check("--release") == (0, [])
    assert {checkout.row(name)[2] for name in parts} == {"passed on this code"}


def test_SixReleases_RunEveryLongCheck(checkout):
    names = set()
    for minor in range(6, 12):
        checkout.set_version(f"0.{minor}.0")
        names.update(checkout.names("--release"))
    assert names == set(checkout.names("--long"))


def test_EveryFileOfTests_IsRunByACheck():
    """A file is named by CMake or by a check, or it is in a directory that a check names."""
    def output(*command):
        return subprocess.check_output(command, cwd=ROOT, text=True)

    long_checks = output("scripts/check", "--long", "--list")
    commands = long_checks + (ROOT / "scripts/check").read_text()
    paths = re.findall(r"scripts/pytest .*?(tests/[\w/]+)(?=\s)", commands)
    paths += [f"tests/{suite}/" for suite in ("cluster", "clients", "compat")]
    for parts in re.findall(r"scripts/check_release (.*)", long_checks):
        paths += [f"tests/release/test_{part}.py" for part in parts.split()]
    lists = output("git", "grep", "-h", r"\.py", "--", "*CMakeLists.txt")
    files = output("git", "ls-files", ":(glob)**/test_*.py", "*_test.py").split()
    assert [file for file in files if not file.startswith(tuple(paths))
            and f"/{os.path.basename(file)}" not in lists] == []
    for suite in "cluster", "clients", "compat":
        assert f"with_servers {suite} smoke" in commands and f"with_servers {suite} ci" in commands


def test_InterruptedRun_Stops_AndContinuesWithThatPart(checkout, parts):
    at = parts.index("sanitized-short")
    assert checkout.check("--release", INTERRUPTED="sanitize asan") == (130, parts[:at + 1])
    assert checkout.check("--release") == (0, parts[at:])


@pytest.mark.parametrize("call, part", [
    ("multiraft_sim --keep-going --minutes", "simulation-short"), ("raft_sim", "simulation-short"),
    ("fuzz 8", "fuzz-short"), ("fuzz 120", "fuzz-short"),
])
def test_Part_ThatFailsAfterItHasPassed_FailsTheRunUntilItPasses(checkout, call, part):
    assert checkout.check("--release")[0] == 0
    assert checkout.check("--release", part, FAILING=call) == (1, [part])
    assert checkout.row(part)[2] == "FAILED"
    assert checkout.check("--release", FAILING=call) == (1, [part])


def test_LateFix_RepeatsTheNamedParts_AndShowsWhereTheOthersPassed(checkout, parts):
    checkout.check("--release")
    checkout.commit("a fix")
    assert checkout.check("--release", "fuzz", "packages") == (0, ["fuzz-short", "packages"])
    assert checkout.row("packages")[2] == "passed on this code"
    assert checkout.row("tsan-short")[2].startswith("passed only on ")
    assert checkout.check("--release")[1] == [
        name for name in parts if name not in ("fuzz-short", "packages")]


def test_Table_NamesPartsThatAreSlowOrHaveNeverPassed(checkout):
    with (checkout.path / "tests/long_checks").open("a") as record:
        record.write("packages 0123456789ab 2020-01-01 59\n")
    assert checkout.check("--release", "fuzz")[0] == 0
    minutes, _, state = checkout.row("packages")
    assert (minutes, state) == ("59", "passed only on 0123456789ab, over its allowance")
    assert checkout.row("tsan-short")[::2] == ("-", "has never passed")


def test_UncommittedCodeAndOtherNames_AreRefused(checkout):
    assert checkout.check("--release", "drills") == (2, [])
    assert "--release --list" in checkout.output
    (checkout.path / "source").write_text("changed")
    assert checkout.check("--release") == (2, [])
    assert "commit your changes" in checkout.output


def test_PackagesOfARun_DoNotCountItsRecordAsAChange(checkout):
    def commit_in_the_version():
        output = checkout.path / "build/commit.cc"
        subprocess.run(["cmake", f"-DROOT={checkout.path}", f"-DOUTPUT={output}", "-P",
                        ROOT / "cmake/MultiraftCommit.cmake"], check=True)
        return output.read_text()

    checkout.check("--release", "fuzz")
    assert "-modified" not in commit_in_the_version()
    (checkout.path / "source").write_text("changed")
    assert "-modified" in commit_in_the_version()
