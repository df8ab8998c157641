"""Fixtures: the packages, roots with them, and Compose."""

import os
import pathlib
import re
import shlex
import shutil
import subprocess
import tempfile

import pytest
from roots import CACHE, CHECKOUT, Root, Sandbox, run


def temporary_folder():
    folder = pathlib.Path(tempfile.mkdtemp(prefix="multiraft-release-"))
    folder.chmod(0o755)
    yield folder
    shutil.rmtree(folder)


folder = pytest.fixture(temporary_folder, name="folder")
session_folder = pytest.fixture(temporary_folder, name="session_folder", scope="session")


@pytest.fixture(scope="session")
def packages():
    if given := os.environ.get("MULTIRAFT_PACKAGES"):
        return pathlib.Path(given).resolve()
    run(CHECKOUT / "scripts/package")
    return CHECKOUT / "build/packages"


@pytest.fixture(scope="session")
def later_package(packages, session_folder):
    """A folder with the package of the programs under a higher version."""
    tree, later = session_folder / "tree", session_folder / "later"
    run("dpkg-deb", "--raw-extract", *packages.glob("multiraft_*.deb"), tree)
    control = tree / "DEBIAN/control"
    control.write_text(re.sub(r"(?m)^Version: .*", r"\g<0>+1", control.read_text()))
    later.mkdir()
    run("dpkg-deb", "-Znone", "--build", tree, later)
    return later


@pytest.fixture
def binaries(packages, folder):
    run("dpkg-deb", "--extract", *packages.glob("multiraft_*.deb"), folder / "deb")
    return folder / "deb/usr/bin"


@pytest.fixture
def smoke_tests(binaries):
    """Runs the smoke tier of the cluster tests on the packaged binaries."""
    for name in ("linearizability_check", "storage_tool"):
        tool = CHECKOUT / "build/release/bin" / name
        assert tool.exists(), f"{tool} is missing: run scripts/check first"
        (binaries / name).symlink_to(tool)

    # run() would keep only the end of the output, which does not say why a test has failed.
    return lambda: subprocess.run(
        [CHECKOUT / "scripts/cluster_tests", "--tier", "smoke"], check=True,
        stdin=subprocess.DEVNULL, env={**os.environ, "MULTIRAFT_BIN_DIR": str(binaries)})
