"""Disks that can lose their power, and with it everything that was not synced.

Each disk is ext4 in an image file, and these files are in one more ext4 image. The page cache of
that outer file system plays the volatile cache of the drives: a flush of an inner loop device syncs
its image file, and nothing else makes a write durable. With a single layer, a write with O_DIRECT
would survive without any sync, and that is how nodes write their logs.
"""

import ctypes
import fcntl
import os
import pathlib
import struct
import subprocess

from harness import eventually

# The images are sparse. Nodes behave differently when less than 2 GiB are free.
DISK_BYTES = 8 << 30
CLONE_NEWNS = 0x20000
EXT4_IOC_SHUTDOWN = 0x8004587D
EXT4_GOING_FLAGS_NOLOGFLUSH = 2


class NoPowerFailures(Exception):
    """This machine cannot simulate power failures."""


def run(*command: str | pathlib.Path) -> None:
    try:
        subprocess.run(command, check=True, capture_output=True, text=True)
    except FileNotFoundError:
        raise NoPowerFailures(f"{command[0]} is not installed") from None
    except subprocess.CalledProcessError as error:
        raise NoPowerFailures(f"{command[0]} has failed: {error.stderr.strip()}") from None


def isolate_mounts() -> None:
    """Gives this process a mount namespace. Call it before any thread starts.

    The kernel then removes the mounts and their loop devices even if the process is killed. No
    foreign process can inherit a mount either, which would keep it alive across a power failure.
    """
    if os.geteuid() != 0:
        raise NoPowerFailures("it needs root and loop devices")
    if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNS) != 0:
        raise NoPowerFailures(f"no mount namespace: {os.strerror(ctypes.get_errno())}")
    run("mount", "--make-rslave", "/")


class Image:
    """An ext4 file system in a file, mounted at `path`."""

    def __init__(self, path: pathlib.Path, file: pathlib.Path, size_bytes: int) -> None:
        self.path = path
        self.file = file
        path.mkdir()
        with open(file, "wb") as opened:
            opened.truncate(size_bytes)
        # A new file reads as zeros, so nothing has to be initialized.
        run("mkfs.ext4", "-q", "-E", "lazy_itable_init=1,lazy_journal_init=1,nodiscard", file)

    def mount(self) -> None:
        # Without `discard`, the image would keep every block that was ever written.
        run("mount", "-o", "loop,discard,noinit_itable", self.file, self.path)

    def unmount(self) -> None:
        """A loop device releases its file a moment after its own file system is unmounted."""

        def is_unmounted() -> bool:
            subprocess.run(["umount", self.path], capture_output=True, check=False)
            # The table of mounts is asked, because a file system without power answers nothing.
            found = subprocess.run(["findmnt", "-M", self.path], capture_output=True, check=False)
            return found.returncode != 0

        eventually(is_unmounted, f"{self.path} is unmounted")

    def shut_down(self) -> None:
        """The file system stops at once, and writes neither its data nor its journal."""
        directory = os.open(self.path, os.O_RDONLY | os.O_DIRECTORY)
        try:
            # On any other file system, this would stop the machine's own disk.
            device = os.fstat(directory).st_dev
            loop = pathlib.Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/loop")
            if not loop.exists() or not self.file.samefile(
                (loop / "backing_file").read_text().rstrip("\n")
            ):
                raise AssertionError(f"{self.file} is not mounted at {self.path}")
            fcntl.ioctl(directory, EXT4_IOC_SHUTDOWN, struct.pack("I", EXT4_GOING_FLAGS_NOLOGFLUSH))
        finally:
            os.close(directory)


class PoweredDisks:
    """`count` disks in `folder` with one power supply. Call isolate_mounts() first."""

    def __init__(self, folder: pathlib.Path, count: int) -> None:
        self.cache = Image(folder / "drives", folder / "drives.img", (count + 1) * DISK_BYTES)
        self.disks: list[Image] = []
        try:
            self.cache.mount()
            for number in range(1, count + 1):
                file = self.cache.path / f"{number}.img"
                self.disks.append(Image(folder / f"disk-{number}", file, DISK_BYTES))
            run("sync", "--file-system", self.cache.path)
            for disk in self.disks:
                disk.mount()
        except BaseException:
            self.close()
            raise

    @property
    def paths(self) -> list[pathlib.Path]:
        return [disk.path for disk in self.disks]

    def lose_power(self) -> None:
        """The disks come back with what was durable. No process may have a file open on them."""
        self.cache.shut_down()
        self.close()
        for image in (self.cache, *self.disks):
            image.mount()

    def close(self) -> None:
        """Unmounting also frees the loop devices."""
        for image in (*self.disks, self.cache):
            image.unmount()
