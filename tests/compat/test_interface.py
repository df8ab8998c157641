"""Everything that a release has offered is still there."""

import contextlib
import os
import re
import subprocess

import pytest
from harness import ROOT, eventually
from interface import Tour
from packing import releases_with, unpack

# b6a4667 turned these into strings, and programs rely on that by now.
INDEXES = re.compile(
    r"(GET /v1/groups\S* 200 field \S*\.(commit|applied|first_index|last_index|match|next)) number"
)
# This has always been a whole number, and its schema now says so.
WHOLE_NUMBERS = re.compile(r"(route .*\.cpu_percent) number")
# These were second names. The changelog of 0.6.0 names the ones that remain.
REMOVED = re.compile(
    r"/v1/.*\.members\[\]\.progress |metric multiraft_log_(waits_for_room|sync_seconds_total) "
)


@pytest.fixture(scope="module")
def tour():
    with contextlib.ExitStack() as stack:
        yield Tour(stack)


@pytest.mark.smoke
@pytest.mark.parametrize("release", releases_with("interface.txt"), ids=lambda path: path.name)
def test_Interface_HasLostNothing(tour, release):
    lines = (release / "interface.txt").read_text().splitlines()
    missing = {INDEXES.sub(r"\1 string", line) for line in lines if not REMOVED.search(line)}
    missing = {WHOLE_NUMBERS.sub(r"\1 integer", line) for line in missing} - tour.facts
    assert len(lines) > 400

    def is_complete():
        missing.difference_update(tour.look())
        return not missing

    with contextlib.suppress(AssertionError):
        eventually(is_complete, "all is there", 90)
    assert not missing, "\n".join(["these are gone:", *sorted(missing)])


@pytest.mark.long("85f7587", "b6a4667")
@pytest.mark.parametrize("release", releases_with("examples.tar.xz"), ids=lambda path: path.name)
def test_ExamplesOfTheRelease_CompileWithTodaysHeaders(cluster, release):
    unpack(release / "examples.tar.xz", cluster.folder)
    sources = sorted(cluster.folder.glob("examples/*.cc"))
    assert len(sources) >= 4
    compiler = [os.environ.get("CXX", "c++"), "-std=c++20", "-fsyntax-only", f"-I{ROOT}/include"]
    subprocess.run([*compiler, *sources], check=True)
