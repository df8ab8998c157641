"""The packaged server. scripts/check has not run it, because it comes from scripts/build_tuned."""

import contextlib
import os

import harness
import pytest
from roots import CHECKOUT, run

TUNED = CHECKOUT / "build/tuned/bin/multiraft"


def test_BothPackages_HaveTheTunedServer(packages, binaries, folder):
    if "MULTIRAFT_PACKAGES" in os.environ and not TUNED.exists():
        pytest.skip("the packages were built in another checkout")
    run("tar", "-xf", *packages.glob("*.tar.gz"), "-C", folder, "--strip-components=1")
    for name, server in (("tuned", TUNED), ("deb", binaries / "multiraft"),
                         ("archive", folder / "bin/multiraft")):
        run("objcopy", "-O", "binary", "--only-section=.text", server, folder / f"{name}.text")
        run("cmp", folder / "tuned.text", folder / f"{name}.text")
    # An interrupted scripts/build_tuned leaves the slow server of the training.
    assert b".gcda" not in TUNED.read_bytes()


def test_Server_KeepsAKeyWhenItsLeaderIsKilled(binaries, monkeypatch):
    monkeypatch.setattr(harness, "BIN", binaries)
    with contextlib.closing(harness.Cluster()) as cluster:
        leader = cluster.start(3).leader()
        assert leader.ask("PUT", "/v1/groups/1/kv/colour", b"blue").status == 204
        survivor = cluster.others(leader)[0]
        leader.kill()
        assert survivor.ask("GET", "/v1/groups/1/kv/colour").text() == "blue"


def test_Server_PassesTheSmokeTests(smoke_tests):
    smoke_tests()
