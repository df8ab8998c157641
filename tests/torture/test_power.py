"""A simulated power failure must lose what was not synced, or it would prove nothing."""

import mmap
import os
import pathlib
import subprocess

import pytest
import scratch
from power import NoPowerFailures, PoweredDisks, isolate_mounts

BLOCK_BYTES = 4096
OLD = b"o" * BLOCK_BYTES
NEW = b"n" * BLOCK_BYTES


@pytest.fixture
def folder():
    made = scratch.create()
    yield made
    scratch.remove(made)


@pytest.fixture
def disks(folder):
    try:
        isolate_mounts()
        made = PoweredDisks(folder, 2)
    except NoPowerFailures as reason:
        pytest.skip(f"no power failures: {reason}")
    yield made
    made.close()


def overwrite(path, flags):
    """The file exists durably before, like a segment of the log."""
    path.write_bytes(OLD)
    subprocess.run(["sync", "--file-system", path], check=True)
    file = os.open(path, os.O_WRONLY | flags)
    with mmap.mmap(-1, BLOCK_BYTES) as aligned:
        aligned.write(NEW)
        os.write(file, aligned)
    os.close(file)


@pytest.mark.parametrize("flags", [0, os.O_DIRECT], ids=["buffered", "direct"])
def test_PowerFailure_KeepsOnlyTheSyncedWrite(disks, flags):
    unsynced, synced = (path / "file" for path in disks.paths)
    overwrite(unsynced, flags)
    overwrite(synced, flags | os.O_DSYNC)
    assert unsynced.read_bytes() == NEW
    disks.lose_power()
    assert (unsynced.read_bytes(), synced.read_bytes()) == (OLD, NEW)


def test_PowerFailure_UndoesARenameWhoseDirectoryWasNotSynced(disks):
    path = disks.paths[0]
    overwrite(path / "before", os.O_DSYNC)
    (path / "before").rename(path / "after")
    disks.lose_power()
    assert (path / "before").exists()
    assert not (path / "after").exists()


def test_Close_LeavesNoMountAndNoLoopDevice(folder, disks):
    disks.lose_power()
    disks.close()
    assert str(folder) not in pathlib.Path("/proc/self/mounts").read_text()
    for image in (disks.cache, *disks.disks):
        found = subprocess.run(["losetup", "-j", image.file], capture_output=True, check=True)
        assert not found.stdout
