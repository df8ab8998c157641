"""Writes and reads the archives in testdata."""

import contextlib
import json
import os
import pathlib
import struct
import sys
import tarfile
from collections.abc import Iterator, Sequence
from typing import Any

from harness import STEADY, Cluster
from raft_wire import crc32c

TESTDATA = pathlib.Path(__file__).parent / "testdata"
EXPECTED = "expected.json"
BEFORE_0_3 = ("17b2f40", "b6a4667", "85f7587")
BEFORE_0_4 = (*BEFORE_0_3, "4b7b4aa")
BEFORE_0_5 = (*BEFORE_0_4, "5abda7d")
BEFORE_0_6 = (*BEFORE_0_5, "fd1ecbc")
ENGINES = ("rocksdb", "memory")


def releases() -> list[pathlib.Path]:
    """The directories in testdata, and the one that `dry_run` has recorded."""
    unreleased = os.environ.get("MULTIRAFT_RECORDING")
    return sorted(TESTDATA.glob("*/")) + ([pathlib.Path(unreleased)] if unreleased else [])


def releases_with(name: str) -> list[pathlib.Path]:
    """The directories of the releases for which this file was recorded."""
    found = [release for release in releases() if (release / name).exists()]
    assert found, f"no release in {TESTDATA} has {name}"
    return found


def releases_except(earlier: Sequence[str], name: str) -> list[pathlib.Path]:
    """The directories of all other releases, each of which must have this file."""
    found = [release for release in releases() if release.name not in earlier]
    for release in found:
        assert (release / name).exists(), f"{release} lacks {name}; record all parts"
    return found


def releases_since_0_3(name: str) -> list[pathlib.Path]:
    return releases_except(BEFORE_0_3, name)


def releases_since_0_4(name: str) -> list[pathlib.Path]:
    return releases_except(BEFORE_0_4, name)


def releases_since_0_6(name: str) -> list[pathlib.Path]:
    return releases_except(BEFORE_0_6, name)


@contextlib.contextmanager
def recording_cluster(flags: Sequence[str] = ()) -> Iterator[Cluster]:
    """A cluster without nodes. If the recording fails, the logs of its nodes are printed."""
    cluster = Cluster([*STEADY, "-workers=2", *flags], light=True)
    try:
        yield cluster
    finally:
        cluster.close(failed=sys.exc_info()[0] is not None)


def pack(directory: pathlib.Path, names: list[str], archive: pathlib.Path) -> None:
    def anonymous(entry: tarfile.TarInfo) -> tarfile.TarInfo:
        if entry.isfile():
            content = (directory / entry.name).read_bytes()
            assert bytes(directory) not in content, f"{entry.name} contains a path of this machine"
        entry.mtime, entry.uid, entry.gid, entry.uname, entry.gname = 0, 0, 0, "", ""
        return entry

    with tarfile.open(archive, "w:xz") as tar:
        for name in names:
            tar.add(directory / name, name, filter=anonymous)
    print(f"{archive}: {archive.stat().st_size} bytes")


def clear_identity(epoch_file: pathlib.Path) -> None:
    """Sets the file's recorded inode and time of birth to "unknown" (docs/formats/meta.md)."""
    content = epoch_file.read_bytes()
    assert content.startswith(b"RMFTEPCH\1\0\0\0"), f"{epoch_file} has an unknown format"
    cleared = content[:-20] + bytes(16)
    epoch_file.write_bytes(cleared + struct.pack("<I", crc32c(cleared)))


def unpack(archive: pathlib.Path, directory: pathlib.Path, as_copy: bool = False) -> None:
    """By default, nodes take the state directories for their own, as in an upgrade.

    A start from copies would begin an epoch, which drops all pins and the history of stores.
    """
    with tarfile.open(archive) as tar:
        tar.extractall(directory)
        for name in tar.getnames():
            if name.endswith("/epoch") and not as_copy:
                clear_identity(directory / name)


def save_expected(directory: pathlib.Path, expected: Any) -> None:
    (directory / EXPECTED).write_text(json.dumps(expected, indent=1))


def load_expected(directory: pathlib.Path) -> Any:
    return json.loads((directory / EXPECTED).read_text())
