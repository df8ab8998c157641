"""Where the nodes of a benchmark keep their state."""

import contextlib
import pathlib
import subprocess
import tempfile

KINDS = ("disk", "fast", "memory")
DISK = "/var/tmp"  # Many systems keep /tmp in memory.
MEMORY = "/dev/shm"
FAST_DISK_BYTES = 32 << 30  # A sparse file: only what is written takes memory.


def run(*command):
    return subprocess.run(command, check=True, capture_output=True, text=True).stdout


@contextlib.contextmanager
def fast_disk(folder):
    """ext4 on a loop device in `folder`: the kernel does all its work, but no device is slow."""
    image, mounted = folder / "image", folder / "mounted"
    mounted.mkdir()
    with open(image, "wb") as file:
        file.truncate(FAST_DISK_BYTES)
    try:
        run("mkfs.ext4", "-q", "-E", "lazy_itable_init=1,lazy_journal_init=1", image)
        run("mount", "-o", "loop,noinit_itable", image, mounted)
    except (OSError, subprocess.CalledProcessError) as error:
        raise SystemExit(
            f"no fast disk: {error}\nA loop device needs root. Use --storage memory instead, or "
            "--dir with a folder on a fast device."
        ) from None
    try:
        yield mounted
    finally:
        run("umount", "--lazy", mounted)


@contextlib.contextmanager
def use(kind, disk_folder):
    """Puts all temporary folders, and with them the state of all nodes, on one of KINDS."""
    parent = pathlib.Path(disk_folder if kind == "disk" else MEMORY).resolve()
    parent.mkdir(parents=True, exist_ok=True)
    with contextlib.ExitStack() as stack:
        folder = stack.enter_context(tempfile.TemporaryDirectory("", "multiraft-bench-", parent))
        if kind == "fast":
            folder = stack.enter_context(fast_disk(pathlib.Path(folder)))
        file_system, device = run("df", "--output=fstype,source", folder).split()[-2:]
        print(f"state in {folder} ({file_system} on {device})", flush=True)
        stack.callback(setattr, tempfile, "tempdir", tempfile.tempdir)
        tempfile.tempdir = str(folder)
        yield
