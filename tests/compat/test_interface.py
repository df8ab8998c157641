"""Everything that a release has offered is still there."""

import contextlib
import os
import pathlib
import re
import subprocess
import tarfile

import pytest
from harness import BIN, ROOT, Cluster, eventually
from interface import Tour

TESTDATA = pathlib.Path(__file__).parent / "testdata"
# b6a4667 turned these into strings, and programs rely on that by now.
INDEXES = re.compile(
    r"(GET /v1/groups\S* 200 field \S*\.(commit|applied|first_index|last_index|match|next)) number"
)


@pytest.fixture(scope="module")
def tour():
    cluster = Cluster(host="127.0.0.1", light=True)
    with contextlib.closing(cluster):
        yield Tour(cluster, BIN)


@pytest.mark.parametrize("release", ["17b2f40", "b6a4667"])
def test_Interface_HasLostNothing(tour, release):
    lines = (TESTDATA / release / "interface.txt").read_text().splitlines()
    missing = {INDEXES.sub(r"\1 string", line) for line in lines} - tour.facts
    assert len(lines) > 400

    def is_complete():
        missing.difference_update(tour.look())
        return not missing

    with contextlib.suppress(AssertionError):
        eventually(is_complete, "all is there")
    assert not missing, "\n".join(["these are gone:", *sorted(missing)])


def test_ExamplesOfTheRelease_CompileWithTodaysHeaders(cluster):
    with tarfile.open(TESTDATA / "b6a4667/examples.tar.xz") as tar:
        tar.extractall(cluster.folder)
    sources = sorted(cluster.folder.glob("examples/*.cc"))
    assert len(sources) == 4
    compiler = [os.environ.get("CXX", "c++"), "-std=c++20", "-fsyntax-only", f"-I{ROOT}/include"]
    subprocess.run([*compiler, *sources], check=True)
