"""The order in which scripts/quickstart builds and starts, with a stand-in for the compiler."""

import os
import subprocess

import pytest
from harness import BIN, ROOT

# "Builds" a target by linking today's binary, and notes whether a node was serving at that time.
CMAKE = """#!/bin/bash
[[ $1 == --build ]] || exit 0
serving=idle
if read -r _ port 2>/dev/null <"$STATE/ports"; then
  curl -fsS -o /dev/null "http://127.0.0.1:$port/readyz" 2>/dev/null && serving=serving
fi
for target in "$@"; do
  [[ $target == multiraft* ]] || continue
  [[ $target != "${FAIL_AT:-}" ]] || exit 1
  ln -sf "$BIN/$target" build/release/bin
  echo "$target $serving" >>"$STATE.built"
done
"""


class Checkout:
    def __init__(self, directory):
        self.root, self.state = directory / "checkout", directory / "state"
        for name in "scripts", "tools", "build/release/bin":
            (self.root / name).mkdir(parents=True)
        for name in "quickstart", "build_rocksdb":
            (self.root / "scripts" / name).symlink_to(ROOT / "scripts" / name)
        (self.root / "scripts/deps").symlink_to("/bin/true")
        (self.root / "tools/cmake").write_text(CMAKE)
        (self.root / "tools/cmake").chmod(0o755)

    def quickstart(self, *arguments, **variables):
        environment = {**os.environ, "PATH": f"{self.root}/tools:{os.environ['PATH']}",
                       "BIN": str(BIN.resolve()), "STATE": str(self.state), "no_proxy": "*",
                       "MULTIRAFT_WORKERS": "1", "MULTIRAFT_LOG_SEGMENT_MB": "13", **variables}
        command = [self.root / "scripts/quickstart", *arguments, "--state", self.state]
        return subprocess.run(command, env=environment, capture_output=True, text=True, timeout=120)

    def built(self):
        return self.state.with_suffix(".built").read_text().splitlines()


@pytest.fixture
def checkout(tmp_path):
    made = Checkout(tmp_path)
    yield made
    made.quickstart("clean")


@pytest.mark.smoke
def test_FirstStart_ServesBeforeItBuildsTheTools_AndSaysHowLongItTakes(checkout):
    done = checkout.quickstart()
    assert done.returncode == 0, done.stderr
    assert checkout.built() == ["multiraft idle", "multiraftctl serving", "multiraft-log serving"]
    assert "the first start builds the server, in about" in done.stdout


def test_Start_AfterTheToolsWereInterrupted_BuildsOnlyThem(checkout):
    assert checkout.quickstart(FAIL_AT="multiraftctl").returncode != 0
    done = checkout.quickstart()
    assert done.returncode == 0, done.stderr
    assert "node 1 is already running" in done.stdout
    assert checkout.built() == ["multiraft idle", "multiraftctl serving", "multiraft-log serving"]


def test_SecureFirstStart_BuildsTheToolsFirst_BecauseTheyWriteTheCertificates(checkout):
    done = checkout.quickstart("--secure")
    assert done.returncode == 0, done.stderr
    assert checkout.built() == ["multiraft idle", "multiraftctl idle", "multiraft-log idle"]


def test_Start_WhoseServerDoesNotBuild_FailsAndStartsNothing(checkout):
    assert checkout.quickstart(FAIL_AT="multiraft").returncode != 0
    assert not list(checkout.state.glob("*.pid"))
