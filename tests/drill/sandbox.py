"""Runs a function in namespaces of its own for the network, mounts and processes.

Nothing in there can reach the machine's network, and the kernel ends all processes in there when
the function returns or this process is killed.
"""

import ctypes
import os
import pathlib
import signal
import subprocess
import sys
from collections.abc import Callable

import isolation

CLONE_NEWNS = 0x00020000
CLONE_NEWUSER = 0x10000000
CLONE_NEWPID = 0x20000000
PR_SET_PDEATHSIG = 1
INTERRUPTS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
LIBC = ctypes.CDLL(None, use_errno=True)


class CannotRun(Exception):
    """This machine or this user lacks something that the drill needs."""


def unshare(flags: int) -> None:
    if LIBC.unshare(flags) != 0:
        reason = os.strerror(ctypes.get_errno())
        raise CannotRun(f"it cannot create namespaces ({reason}); run it as root")


def become_root() -> None:
    user, group = os.geteuid(), os.getegid()
    unshare(CLONE_NEWUSER)
    try:
        pathlib.Path("/proc/self/setgroups").write_text("deny")
        pathlib.Path("/proc/self/uid_map").write_text(f"0 {user} 1")
        pathlib.Path("/proc/self/gid_map").write_text(f"0 {group} 1")
    except OSError as error:
        raise CannotRun(f"it cannot use a user namespace ({error}); run it as root") from None


def mount_private_directories() -> None:
    """`ip netns` keeps its namespaces below /run, where they would outlive a killed drill."""
    names = "/run/netns" if os.path.isdir("/run/netns") else "/run"
    for words in ("--make-rprivate /", "-t proc proc /proc", f"-t tmpfs drill {names}"):
        done = subprocess.run(["mount", *words.split()], capture_output=True, text=True)
        if done.returncode:
            raise CannotRun(f"`mount {words}` fails ({done.stderr.strip()}); run it as root")


def interrupt(number: int, _: object) -> None:
    """Ignores further signals, because they would interrupt the cleanup."""
    for each in INTERRUPTS:
        signal.signal(each, signal.SIG_IGN)
    raise SystemExit(128 + number)


def run(function: Callable[[], int]) -> int:
    """Returns the function's result. A CannotRun can be raised in either of two processes."""
    if os.geteuid() != 0:
        become_root()
    unshare(CLONE_NEWNS | CLONE_NEWPID)
    if not isolation.isolate():
        raise CannotRun("it cannot create a network namespace; run it as root")
    sys.stdout.flush()
    if child := os.fork():
        for number in INTERRUPTS:
            signal.signal(number, lambda received, _: os.kill(child, received))
        status = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
        return status if status >= 0 else 128 - status
    LIBC.prctl(PR_SET_PDEATHSIG, signal.SIGKILL)
    for number in INTERRUPTS:
        signal.signal(number, interrupt)
    mount_private_directories()
    sys.exit(function())
