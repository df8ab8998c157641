"""The installed library owns nothing of the process that embeds it. The programs are in hosts/."""

import os
import re
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
BUILD = Path(os.environ.get("MULTIRAFT_BUILD_DIR", ROOT / "build/release"))
HOSTS = Path(__file__).resolve().parent / "hosts"
# No matter how slow the machine is, longer than this is a program that hangs.
PROGRAM_SECONDS_MAX = 180
LINKER = ["-fuse-ld=lld"] if shutil.which("ld.lld") else []


def run(*command: str | Path, status: int = 0, **variables: str) -> str:
    """Returns what the command has written to standard output and standard error."""
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          env=os.environ | variables, timeout=PROGRAM_SECONDS_MAX)
    assert done.returncode == status, done.stdout
    return done.stdout


class Installation:
    def __init__(self, folder: Path) -> None:
        self.folder = folder
        run("cmake", "--install", BUILD, "--component", "library", "--prefix", folder)
        self.archives = sorted(folder.rglob("*.a"))
        path = str(next(folder.rglob("multiraft.pc")).parent)
        self.options = run("pkg-config", "--cflags", "multiraft", PKG_CONFIG_PATH=path).split()
        self.libraries = run("pkg-config", "--libs", "multiraft", PKG_CONFIG_PATH=path).split()

    def compile(self, name: str) -> Path:
        result = self.folder / f"{name}.o"
        if not result.exists():
            run("c++", *self.options, "-fPIC", "-c", HOSTS / f"{name}.cc", "-o", result)
        return result

    def link(self, name: str, *arguments: str) -> Path:
        result = self.folder / name
        run("c++", *LINKER, "-Wl,--strip-debug", self.compile(name), *arguments, "-o", result)
        return result


@pytest.fixture(scope="module")
def installed(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Installation]:
    folder = tmp_path_factory.mktemp("installation")
    yield Installation(folder)
    shutil.rmtree(folder)


@pytest.fixture(scope="module")
def modes(installed: Installation) -> Path:
    return installed.link("modes", *installed.libraries)


@pytest.fixture(autouse=True)
def working_directory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    monkeypatch.chdir(tmp_path)
    run(BUILD / "bin/multiraftctl", "security", "init", "security")
    yield
    shutil.rmtree(tmp_path)


@pytest.mark.parametrize("mode", [
    "node_in_a_global", "scan_during_exit", "exit_with_running_nodes", "exit_in_a_callback",
    "change_directory", "signals", "child_exits", "child_starts_a_node", "restart_beside_a_worker",
    "start_repeatedly", "closed_standard_descriptors", "exceptions", "taken_port_beside_forks",
])
def test_Program_ExitsNormallyAndPrintsNothing(modes: Path, mode: str) -> None:
    assert run(modes, mode) == ""


def test_ConstructorOfAGlobal_CanStartANode(modes: Path) -> None:
    assert run(modes, "node_before_main", START_BEFORE_MAIN="1") == ""


def test_WorkerThatOutlivesItsParent_HoldsNeitherDirectoryNorPort(modes: Path) -> None:
    with subprocess.Popen([modes, "crash_beside_a_worker"], stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE, text=True) as parent:
        assert parent.wait(PROGRAM_SECONDS_MAX) == 0
        assert parent.stdout is not None
        run(modes, "start_at_address", ADDRESS=parent.stdout.readline().strip())


@pytest.mark.parametrize("mode", ["lost_disk", "lost_disk_with_listener"])
def test_DiskFailure_IsExplainedBeforeTheExit(modes: Path, mode: str) -> None:
    output = run(modes, mode, status=5)
    assert "multiraft: the process exits with status 5 after a disk failure" in output
    assert str(Path.cwd() / "state") in output


def test_RemovedNodeWithoutAListener_SaysSo(modes: Path) -> None:
    assert "the node was removed from its cluster" in run(modes, "removal")


def test_SharedObject_CanBeLoadedAndClosedRepeatedly(installed: Installation) -> None:
    # A shared object that exported the unique symbols of C++ would never be unloaded anyway.
    Path("exports").write_text("{ global: run_node; local: *; };")
    plugin = installed.link("plugin", "-shared", "-Wl,--version-script=exports,--no-undefined",
                            *installed.libraries)
    assert run(installed.link("loader"), plugin) == ""


@pytest.mark.parametrize("first", ["program", "multiraft"])
def test_OwnRocksDbBoostAndOpenSsl_WorkBesideANode(installed: Installation, first: str) -> None:
    if not Path("/usr/include/rocksdb/db.h").exists():
        pytest.skip("librocksdb-dev is missing: run scripts/deps test")
    own = ["-lrocksdb", "-lssl", "-lcrypto"]
    libraries = own + installed.libraries if first == "program" else installed.libraries + own
    assert run(installed.link("own_libraries", *libraries)) == ""


def symbols(archive: Path, kind: str) -> set[str]:
    lines = run("nm", "--extern-only", "--portability", kind, archive).splitlines()
    return {line.split()[0] for line in lines if " " in line}


def test_Archives_DefineOnlyOurSymbols(installed: Installation) -> None:
    # A mangled name is ours if one of our namespaces occurs anywhere in it, or if protoc has named
    # it after one of our files. The inline functions of the libraries that we share are allowed.
    ours = re.compile(r"\d+multiraft|_etcd_2fapi_2f")
    shared = re.compile(r"_Z(T[VISCTHW]|GV)?Z*N?[KVRO]*"
                        r"(S[tabsiod]|9__gnu_cxx|4absl|6google8protobuf)"
                        r"|_ZT[IS]P?F|_Z(nw|na|dl|da)m?Pv|DW\.ref\.|__clang_call_terminate")
    foreign = re.compile(r"(?<![a-z_])(7rocksdb|5boost)")
    for archive in installed.archives:
        names = symbols(archive, "--defined-only")
        assert len(names) > 1000
        others = [name for name in names
                  if foreign.search(name) or not (ours.search(name) or shared.match(name))]
        assert not others, "\n".join(sorted(others)[:50])


def test_Archives_RunNothingAtExit_AndNothingAfterTheProgramsConstructors(
    installed: Installation,
) -> None:
    """A static object needs a constant initializer and no destructor, or must be created with
    `new` when it is first used."""
    for archive in installed.archives:
        assert not symbols(archive, "--undefined-only") & {"__cxa_atexit", "atexit", "on_exit"}
        sections = set(re.findall(r"\] (\S+)", run("readelf", "--sections", "--wide", archive)))
        assert ".text" in sections
        assert not sections & {".init_array", ".fini_array"}
