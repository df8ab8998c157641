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


@pytest.fixture
def debian12(folder):
    return Root.cached("bookworm").copy(folder / "root")


class Image:
    """The result of the Containerfile's instructions. A root of debootstrap stands for its base."""

    def __init__(self, context, path):
        self.environment = {}
        text = (CHECKOUT / "packaging/container/Containerfile").read_text().replace("\\\n", "")
        for instruction, rest in re.findall(r"(?m)^([^#\s]+) (.*)", text):
            if instruction == "FROM":
                assert rest == "debian:12-slim"
                self.root = Root.cached("bookworm").copy(path)
            elif instruction == "COPY":
                pattern, target = rest.split()
                run("cp", *context.glob(pattern), path / target.lstrip("/"))
            elif instruction == "RUN":
                sandbox = Sandbox(environment=self.environment, network="host")
                run(*self.root.command(["sh", "-c", rest], sandbox))
            elif instruction == "ENV":
                self.environment |= dict(word.split("=", 1) for word in shlex.split(rest))
            elif instruction == "USER":
                self.user = rest
            elif instruction == "CMD":
                self.words = re.findall(r'"(.*?)"', rest)
            else:
                assert instruction == "EXPOSE"

    def command(self, words=None, environment=(), **sandbox):
        environment = self.environment | dict(environment)
        return self.root.command(words or self.words, Sandbox(
            environment=environment, user=self.user, read_only=True, **sandbox))


@pytest.fixture(scope="session")
def image(packages, session_folder):
    return Image(packages, session_folder / "image")


@pytest.fixture(scope="session")
def tool():
    """Gives the path of a program of Compose."""
    prefix = CACHE / "compose"

    def find(name):
        if not (prefix / "bin" / name).exists():
            if found := shutil.which(name):
                return found
            assert shutil.which("micromamba"), f"install {name}, or micromamba to get it"
            run("micromamba", "create", "--yes", "--prefix", prefix, "--override-channels",
                "--channel", "conda-forge", "docker-compose")
        return prefix / "bin" / name

    return find
