"""scripts/check --release, in a checkout whose slow commands only note that they were called."""

import os
import pathlib
import re
import shutil
import subprocess

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[2]
SCRIPTS = ("check", "check_long", "long_record.sh", "steps.sh")
SLOW = ("scripts/sanitize", "scripts/fuzz", "scripts/drill", "scripts/check_release",
        "tests/compat/upgrade", "build/release/bin/multiraft_sim", "build/release/bin/backup_sim",
        "build/release/bin/raft_sim")
# The signal goes to the whole process group, as that of Ctrl-C does, and is handled as by pytest.
STUB = """#!/bin/bash
call="${0##*/} $*"
echo "$call" >>build/calls
trap 'exit 2' INT
[[ $call != "${INTERRUPTED:-none}"* ]] || kill -INT 0
[[ $call != "${FAILING:-none}"* ]]
"""


class Checkout:
    def __init__(self, path):
        self.path = path
        for name, text in {**dict.fromkeys(SLOW, STUB), "scripts/deps": "#!/bin/sh\n",
                           "tools/cmake": "#!/bin/sh\n"}.items():
            (path / name).parent.mkdir(parents=True, exist_ok=True)
            (path / name).write_text(text)
            (path / name).chmod(0o755)
        for name in SCRIPTS:
            shutil.copy(ROOT / "scripts" / name, path / "scripts")
        (path / "tests/long_checks").write_text("# A heading.\n")
        self.git("init", "-q")
        self.commit("first")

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
    checkout.check("--release", "--list")
    return [line.split()[0] for line in checkout.output.splitlines()[1:]]


def test_Release_RunsEachKindOnce_WithinTwoHours(checkout, parts):
    assert checkout.check("--release") == (0, parts)
    calls = (checkout.path / "build/calls").read_text()
    assert {line.split()[0] for line in calls.splitlines()} == set(map(os.path.basename, SLOW))
    assert "sanitize asan" in calls and "sanitize tsan" in calls
    last_release = re.search(r"last_release=(\w+)", (ROOT / "scripts/build_released").read_text())
    assert f"upgrade {last_release[1]}" in calls and calls.count("upgrade ") == 2
    assert sum(int(checkout.row(name)[1]) for name in parts) == int(checkout.row("total")[1]) <= 120
    assert checkout.check("--release") == (0, [])
    assert {checkout.row(name)[2] for name in parts} == {"passed on this code"}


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
    assert checkout.check("--release", "mutants") == (2, [])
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
