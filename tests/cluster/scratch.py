"""Directories for the files of tests: in memory where possible, because disks stall."""

import contextlib
import os
import pathlib
import re
import shutil
import subprocess
import tempfile

PREFIX = "multiraft-test-"
TMPFS = "/dev/shm"
# Far more than tests write: nodes behave differently when less than 2 GiB are free.
AMPLE_BYTES = 6 << 30
EVIDENCE = ("log", "*.log", "*.jsonl")


def tmpfs_has_space():
    """The size of a tmpfs is only a limit, so the memory behind it counts as well."""
    if not os.access(TMPFS, os.W_OK):
        return False
    available_kib = re.search(r"MemAvailable: *(\d+)", pathlib.Path("/proc/meminfo").read_text())[1]
    return min(shutil.disk_usage(TMPFS).free, int(available_kib) << 10) >= AMPLE_BYTES


def create(on_disk=False):
    parent = None
    if not on_disk:
        parent = os.environ.get("MULTIRAFT_TEST_DIR") or (TMPFS if tmpfs_has_space() else None)
    return pathlib.Path(tempfile.mkdtemp(prefix=PREFIX, dir=parent))


def remove(folder, failed=False):
    """After a failure, logs and histories are first copied to the temporary directory."""
    files = [file for name in EVIDENCE for file in folder.glob(name) if file.is_file()]
    if failed and files:
        kept = tempfile.mkdtemp(prefix=PREFIX)
        for file in files:
            shutil.copy(file, kept)
        print(f"logs and histories of {folder} are kept in {kept}")
    shutil.rmtree(folder, ignore_errors=True)


@contextlib.contextmanager
def small_disk(path, mib=48, inodes=None):
    """Mounts a tmpfs of that size, which needs root."""
    path.mkdir(parents=True, exist_ok=True)
    options = f"size={mib}m" + (f",nr_inodes={inodes}" if inodes else "")
    subprocess.run(["mount", "-t", "tmpfs", "-o", options, "multiraft-test", str(path)], check=True)
    try:
        yield
    finally:
        subprocess.run(["umount", "-l", str(path)], check=True)
