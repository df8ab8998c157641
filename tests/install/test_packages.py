"""What scripts/package puts into the packages."""

import os
import pathlib
import re
import socket
import subprocess

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[2]
BUILD = pathlib.Path(os.environ.get("MULTIRAFT_BUILD_DIR", ROOT / "build/release"))
PROGRAMS = ("multiraft", "multiraftctl", "multiraft-log")
RUNTIME = ("libstdc++.so.6", "libgcc_s.so.1")
# A runtime that was built for an older glibc also names libdl and libpthread.
GLIBC = {"libc.so.6", "libm.so.6", "libresolv.so.2", "libdl.so.2", "libpthread.so.0"}


def run(*command, **options):
    done = subprocess.run(command, capture_output=True, text=True, **options)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


@pytest.fixture(scope="module")
def unpacked(tmp_path_factory):
    """A folder with the packages, and with their contents in programs, library and archive."""
    folder = tmp_path_factory.mktemp("packages")
    (folder / "multiraft_0.0.1_amd64.deb").touch()
    run(ROOT / "scripts/package", "--built", BUILD, "--out", folder, "--fast")
    for name, pattern in (("programs", "multiraft_*"), ("library", "libmultiraft-dev_*")):
        (deb,) = folder.glob(pattern)
        run("dpkg-deb", "--raw-extract", deb, folder / name)
    (folder / "archive").mkdir()
    run("tar", "-xf", *folder.glob("*.tar.gz"), "-C", folder / "archive", "--strip-components=1")
    yield folder
    run("rm", "-r", folder)


def test_Checksums_MatchAllThreePackages(unpacked):
    assert run("sha256sum", "--check", "SHA256SUMS", cwd=unpacked).count(": OK") == 3


@pytest.mark.parametrize("tree", ["programs/usr", "archive"])
def test_Programs_ComeWithWhatAnOperatorNeeds(unpacked, tree):
    for name in (
        *(f"share/man/man1/{program}.1.gz" for program in PROGRAMS),
        "lib/sysusers.d/multiraft.conf",
        "share/bash-completion/completions/multiraftctl",
        "share/multiraft/container/start-node",
        "share/multiraft/backup.env",
        "share/multiraft/container/backup.yaml",
        "share/multiraft/chart/Chart.yaml",
        "share/multiraft/chart/templates/nodes.yaml",
        "share/multiraft/grafana/multiraft.json",
        "share/doc/multiraft/CHANGELOG.md",
        "share/doc/multiraft/html/index.html",
        "share/doc/multiraft/html/api/python.html",
        "share/doc/multiraft/html/assets/search-index.js",
        "share/doc/multiraft/html/assets/minisearch-license.txt",
        "share/doc/multiraft/openapi.json",
        "share/doc/multiraft/third-party/rocksdb/LICENSE.Apache",
    ):
        assert (unpacked / tree / name).stat().st_size > 0, name
    alerts = (unpacked / tree / "share/multiraft/prometheus/multiraft.rules.yml").read_text()
    in_chart = unpacked / tree / "share/multiraft/chart/multiraft.rules.yml"
    assert not in_chart.is_symlink() and in_chart.read_text() == alerts
    script = in_chart.with_name("rollout")
    assert not script.is_symlink() and "--in-pod" in script.read_text()
    assert os.access(script, os.X_OK)
    pages = set(re.findall(r"docs/[\w/-]+\.md", alerts))
    assert pages and all((unpacked / tree / "share/doc/multiraft" / p).exists() for p in pages)


@pytest.mark.parametrize("tree, prefix", [("programs/usr", "/usr"), ("archive", "/usr/local")])
def test_Unit_StartsTheProgramOfItsPrefix(unpacked, tree, prefix):
    unit = (unpacked / tree / "lib/systemd/system/multiraft.service").read_text()
    assert f"\nExecStart={prefix}/bin/multiraft -config " in unit
    assert "-state_dir ${STATE_DIRECTORY}" in unit
    follower = (unpacked / tree / "lib/systemd/system/multiraft-backup.service").read_text()
    assert f"\nExecStart={prefix}/bin/multiraftctl backup follow " in follower
    sample = (unpacked / tree / "share/multiraft/backup.env").read_text()
    assert all(f"\n{name}=" in sample for name in re.findall(r"\$\{?(\w+)", follower))
    user = re.search(r"\nUser=(.*)", follower)[1]
    assert f"\nu {user} " in (unpacked / tree / "lib/sysusers.d/multiraft.conf").read_text()


@pytest.mark.parametrize("program", ["multiraft", "multiraft-log"])
def test_ManualPage_NamesEveryFlag(unpacked, program):
    page = run("zcat", unpacked / f"programs/usr/share/man/man1/{program}.1.gz")
    flags = re.findall(r"(?m)^  (-\w+)", run(BUILD / "bin" / program, "-help"))
    assert len(flags) >= 4
    assert [flag for flag in flags if "\\" + flag not in page] == []


@pytest.mark.parametrize("program", PROGRAMS)
def test_Program_NamesTheVersionOfThePackageAndItsCommit(unpacked, program):
    version = re.search("Version: (.*)", (unpacked / "programs/DEBIAN/control").read_text())[1]
    assert "-" not in version, "dpkg would sort it after the release that it precedes"
    version = version.replace("~", "-")
    asked = "version" if program == "multiraftctl" else "-version"
    commit = r"[0-9a-f]{12}(-modified)?" if (ROOT / ".git").exists() else r"\w+"
    for tree in ("programs/usr", "archive"):
        said = run(unpacked / tree / "bin" / program, asked)
        assert re.fullmatch(rf"{program} {re.escape(version)} \(commit {commit}\)\n", said)


@pytest.mark.parametrize("program", PROGRAMS)
def test_Program_IsStripped_AndHasTheCodeThatWasTested(unpacked, program, tmp_path):
    def code_of(path):
        run("objcopy", "-O", "binary", "--only-section=.text", path, tmp_path / "code")
        return (tmp_path / "code").read_bytes()

    tested = code_of(BUILD / "bin" / program)
    for tree in ("programs/usr", "archive"):
        packed = unpacked / tree / "bin" / program
        assert not re.search(r"\.symtab|\.debug_", run("readelf", "--sections", "--wide", packed))
        same = code_of(packed) == tested
        assert tested and same


@pytest.mark.parametrize("program", PROGRAMS)
def test_Program_IsHardened(unpacked, program):
    facts = run("readelf", "--wide", "--segments", "--dynamic", "--dyn-syms",
                unpacked / "programs/usr/bin" / program)
    for sign in ("GNU_RELRO", r"Flags:.* NOW", r"Flags:.* PIE", "GNU_STACK.* RW ",
                 "__stack_chk_fail", r"printf_chk"):
        assert re.search(sign, facts), sign


def test_Library_FitsIntoASharedObject(unpacked, tmp_path):
    archives = sorted((unpacked / "library/usr/lib").glob("*.a"))
    run("c++", "-shared", "-fuse-ld=lld", "-Wl,-z,text,--whole-archive", *archives,
        "-Wl,--no-whole-archive", "-o", tmp_path / "all.so")


@pytest.mark.parametrize("program", PROGRAMS)
def test_ProgramOfTheArchive_LoadsOnlyGlibcFromTheSystem(unpacked, program):
    loaded = re.findall(r"(\S+) => (\S+)", run("ldd", unpacked / "archive/bin" / program))
    outside = {name for name, path in loaded if not path.startswith(str(unpacked / "archive"))}
    assert "libc.so.6" in outside and outside <= GLIBC


@pytest.mark.parametrize("tree", ["programs/usr", "archive"])
@pytest.mark.parametrize("program", PROGRAMS)
def test_Program_LoadsThePackagedRuntime(unpacked, tree, program):
    loaded = dict(re.findall(r"(\S+) => (\S+)", run("ldd", unpacked / tree / "bin" / program)))
    for name in RUNTIME:
        assert pathlib.Path(loaded[name]).resolve() == unpacked / tree / "lib/multiraft" / name


@pytest.mark.parametrize("tree", ["programs/usr", "archive"])
def test_Runtime_IsStripped_AndHasNoSearchPath_AndHasItsLicence(unpacked, tree):
    for name in RUNTIME:
        facts = run("readelf", "--wide", "--sections", "--dynamic",
                    unpacked / tree / "lib/multiraft" / name)
        assert not re.search(r"\.symtab|\.debug_|RPATH|RUNPATH", facts)
    notices = unpacked / tree / "share/doc/multiraft/third-party/gcc"
    assert re.search(r"(?s)of GCC (\d+\.\d+\.\d+)\..*https://\S+/gcc-\1/",
                     (notices / "NOTICE").read_text())
    assert "Version 3, 29 June 2007" in (notices / "COPYING3").read_text()
    assert "GCC RUNTIME LIBRARY EXCEPTION" in (notices / "COPYING.RUNTIME").read_text()


def test_Package_CarriesOnlyTheRuntime_AndDependsOnTheOtherLibraries(unpacked):
    carried = {path.name for path in (unpacked / "programs/usr/lib/multiraft").iterdir()}
    assert carried == set(RUNTIME)
    depends = re.search("Depends: (.*)", (unpacked / "programs/DEBIAN/control").read_text())[1]
    assert "libc6 (>= " in depends and "libssl3" in depends
    assert "libstdc++" not in depends and "libgcc" not in depends


def test_Libcurl_IsADependency_AndIsInTheArchive(unpacked):
    assert re.search("Depends: .*libcurl4", (unpacked / "programs/DEBIAN/control").read_text())
    # Nothing listens there, and a backup in S3 is the only thing that loads the library.
    with socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))
        done = subprocess.run(
            [unpacked / "archive/bin/multiraftctl", "backup", "verify", "s3://bucket/prefix",
             "--s3-endpoint", f"http://127.0.0.1:{unused.getsockname()[1]}"],
            env={"AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "secret",
                 "AWS_MAX_ATTEMPTS": "1", "LD_DEBUG": "files"},
            capture_output=True, text=True, check=False)
    loaded = re.findall(r"calling init: (\S+)", done.stderr)
    outside = {path.rpartition("/")[2] for path in loaded if not path.startswith(str(unpacked))}
    assert any(path.endswith("/libcurl.so.4") for path in loaded)
    assert all(name in GLIBC or name.startswith("ld-") for name in outside)
    assert "(1 attempt)" in done.stderr


def test_Archive_HasTheNoticesOfItsLibraries(unpacked):
    notices = unpacked / "archive/share/doc/multiraft/third-party"
    sources = re.findall(r"(?m)^([\w.+-]+)=", (notices / "SOURCES").read_text())
    assert {"abseil", "jemalloc", "libisal", "nghttp2", "openssl", "protobuf"} <= set(sources)
    assert all((notices / source).stat().st_size > 0 for source in sources)


def test_SampleConfiguration_IsSecure_AndSurvivesUpgrades(unpacked, tmp_path):
    programs = unpacked / "programs"
    assert (programs / "DEBIAN/conffiles").read_text() == "/etc/multiraft/multiraft.conf\n"
    sample = (programs / "etc/multiraft/multiraft.conf").read_text()
    assert "\nsecurity_dir = /etc/multiraft/security\n" in sample
    run(programs / "usr/bin/multiraftctl", "security", "init", tmp_path / "security")
    run(programs / "usr/bin/multiraft", "-config", programs / "etc/multiraft/multiraft.conf",
        "-state_dir", tmp_path, "-security_dir", tmp_path / "security", "-check_config")


def test_Library_HasAllHeaders_AndDependsOnWhatItLinks(unpacked):
    library = unpacked / "library"
    headers = {path.name for path in (library / "usr/include/multiraft").iterdir()}
    assert headers == {path.name for path in (ROOT / "include/multiraft").iterdir()}
    depends = re.search("Depends: (.*)", (library / "DEBIAN/control").read_text())[1].split(", ")
    assert {"libabsl-dev", "libisal-dev", "libssl-dev", "liburing-dev"} <= set(depends)


def test_TwoPackages_ShareNoFile(unpacked):
    programs, library = ({path.relative_to(tree) for path in tree.rglob("*") if path.is_file()}
                         for tree in (unpacked / "programs/usr", unpacked / "library/usr"))
    assert not programs & library


@pytest.mark.parametrize("options, said", [
    (["--built", ROOT / "docs"], "build it first"),
    (["--built", BUILD, "--suffix", "a b"], "--suffix must be"),
])
def test_WrongOptions_AreRefused(options, said, tmp_path):
    done = subprocess.run([ROOT / "scripts/package", "--out", tmp_path, *options],
                          capture_output=True, text=True)
    assert done.returncode == 1 and said in done.stderr
