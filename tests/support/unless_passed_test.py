"""scripts/unless_passed must leave out only what has passed with the same inputs."""

import os
import pathlib
import shutil
import subprocess

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[2]
# It notes its run, and then runs the commands that the test has put into a variable.
PROGRAM = r"""
#include <stdlib.h>
#include "base/commit.h"
int from_library();
int main(int, char** words) {
  setenv("NAME", words[1], 1);
  setenv("DATA", DATA, 1);
  setenv("COMMIT", multiraft::built_commit(), 1);
  return from_library() + (system("echo $NAME >>$RUNS; eval \"$ACTION\"") != 0);
}
"""
SKIP = """echo '<testsuites><testcase name="t"><skipped message="no root"/></testcase>
</testsuites>' >$MULTIRAFT_RESULTS_DIR/program.xml"""


class Checkout:
    def __init__(self, path):
        self.path = path
        for name in "build/results", "data":
            (path / name).mkdir(parents=True)
        for name in "data/named", "embedded", "other":
            self.write(name, "first")
        self.write(".gitignore", "/build/")
        self.write("build/CMakeCache.txt", f"CMAKE_HOME_DIRECTORY:INTERNAL={path}\n")
        self.write("build/CTestTestfile.cmake", f"""
            add_test(a {path}/build/program a {path}/data)
            add_test(b {path}/build/program b)
            add_test(script /bin/sh -c "echo script >>$RUNS")""")
        self.call("git", "init", "-q")
        self.build_library("")
        self.build()

    def write(self, name, text):
        (self.path / name).write_text(text)

    def call(self, *command):
        subprocess.run(command, cwd=self.path, check=True, capture_output=True)

    def build_library(self, more):
        self.write("build/library.cc", f"int from_library() {{ return 0; }} {more}")
        self.call("c++", "-shared", "-fPIC", "build/library.cc", "-o", "../library.so")

    def build(self, data="embedded"):
        self.write("build/program.cc", PROGRAM)
        self.call("cmake", f"-DROOT={self.path}", "-DOUTPUT=build/commit.cc", "-P",
                  ROOT / "cmake/MultiraftCommit.cmake")
        self.call("c++", "-O2", "-g1", f"-I{ROOT}/src", f'-DDATA="{self.path}/{data}"',
                  "build/program.cc", "build/commit.cc", f"-L{self.path.parent}", "-l:library.so",
                  f"-Wl,-rpath,{self.path.parent}", "-o", "build/program")

    def run(self, *words, **variables):
        """Returns whether it has succeeded, and what has run."""
        runs = self.path / "build/runs"
        runs.write_text("")
        done = subprocess.run([ROOT / "scripts/unless_passed", *words], cwd=self.path, env={
            **os.environ, "XDG_CACHE_HOME": str(self.path.parent), "RUNS": str(runs),
            "MULTIRAFT_RESULTS_DIR": str(self.path / "build/results"), "STEP_NOTE": "build/note",
            **variables})
        return done.returncode == 0, " ".join(sorted(runs.read_text().split()))

    def step(self, *options, **variables):
        return self.run(*options, "data", "build/program", "--", "build/program", "a", **variables)

    def ctest(self, *options, **variables):
        return self.run(*options, "--ctest", "build", "--", "--tests-regex", ".", **variables)


@pytest.fixture
def checkout(tmp_path):
    return Checkout(tmp_path / "first")


def test_ChangedInput_RunsWhatDependsOnIt(checkout):
    for change, expected in [
        (lambda: None, "a b script"),
        (lambda: checkout.write("other", "second"), "script"),
        (lambda: checkout.write("data/named", "second"), "a script"),
        (lambda: checkout.write("data/new", ""), "a script"),
        (lambda: checkout.write("embedded", "second"), "a b script"),
        (lambda: checkout.build_library("int more;"), "a b script"),
        (lambda: checkout.build(data="other"), "a b script"),
    ]:
        change()
        assert checkout.ctest() == (True, expected)
        assert checkout.step() == (True, "" if expected == "script" else "a")
    assert checkout.ctest(MULTIRAFT_TEST_STRIDE="7") == (True, "a b script")


def test_OtherCommit_RunsNothingAgain_AndTheTableSaysSo(checkout):
    checkout.ctest()
    checkout.call("git", "add", ".")
    checkout.call("git", "-c", "user.name=t", "-c", "user.email=t@example.com", "commit", "-m", "a")
    checkout.write("other", "second")
    checkout.build()
    assert b"-modified" in (checkout.path / "build/program").read_bytes()
    assert checkout.ctest() == (True, "script")
    assert (checkout.path / "build/note").read_text() == "2 of 3 had already passed"


def test_OtherCheckout_SharesThePasses(checkout):
    command = "data", "--", "sh", "-c", "echo step >>$RUNS"
    assert checkout.run(*command) == (True, "step")
    checkout.path = shutil.move(checkout.path, checkout.path.with_name("second"))
    assert checkout.run(*command) == (True, "")


@pytest.mark.parametrize("action, succeeds", [
    ("false", False),
    ("kill -KILL $PPID", False),
    ("echo second >$DATA", True),
    (SKIP, True),
], ids=["failure", "killed", "input changed meanwhile", "unexpected skip"])
def test_DoubtfulRun_IsNoPass(checkout, action, succeeds):
    for run, everything in (checkout.step, "a"), (checkout.ctest, "a b script"):
        assert run(ACTION=action) == (succeeds, everything)
        checkout.write("embedded", "first")
        assert run() == (True, everything)


def test_Failure_KeepsThePassesOfOtherTests_AndItsReport(checkout):
    assert checkout.ctest(ACTION="[ $NAME = a ]") == (False, "a b script")
    assert checkout.ctest() == (True, "b script")
    assert len(list(checkout.path.glob("build/results/*.xml"))) == 2


def test_Again_RunsWhatHasPassed_AndAFailureErasesThePass(checkout):
    checkout.step()
    assert checkout.step("--again", ACTION="false") == (False, "a")
    assert checkout.step() == (True, "a")


def test_MissingInputOrTest_IsRefused(checkout):
    assert checkout.run("renamed", "--", "true") == (False, "")
    assert checkout.run("--ctest", "build", "--", "--tests-regex", "renamed") == (False, "")


def test_InputThatGitDoesNotList_IsRefused(checkout):
    assert checkout.run("other", "--", "true") == (True, "")
    checkout.write(".gitignore", "/build/\n/other")
    assert checkout.run("other", "--", "true") == (False, "")
    assert checkout.run("*.typo", "--", "true") == (False, "")


def test_FullCache_DropsTheOldestPasses(checkout):
    passes = checkout.path.parent / "multiraft/passed"
    passes.mkdir(parents=True)
    for number in range(5000):
        (passes / str(number)).touch()
        os.utime(passes / str(number), (number, number))
    checkout.step()
    assert len(list(passes.iterdir())) == 5000 and not (passes / "0").exists()
    assert checkout.step() == (True, "")
