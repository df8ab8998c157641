"""Stops one thread of a running node, while its other threads continue."""

import contextlib
import ctypes
import os
import pathlib
from collections.abc import Iterator

from harness import Node, eventually

SEIZE, INTERRUPT, RESUME, DETACH, ANY_THREAD = 0x4206, 0x4207, 7, 17, 0x40000000
# The system calls in which an event loop waits, and the one of a thread that may block.
POLLS = {"x86_64": {232, 281, 426, 441}, "aarch64": {22, 426, 441}}[os.uname().machine]
FUTEX = {"x86_64": {202}, "aarch64": {98}}[os.uname().machine]


class CannotTrace(Exception):
    """This user may not trace its child processes."""


def task_of(node: Node, name: str) -> pathlib.Path:
    """Waits until the thread exists."""
    assert node.process
    tasks = pathlib.Path(f"/proc/{node.process.pid}/task")

    def find() -> pathlib.Path | None:
        for each in tasks.iterdir():
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                if (each / "comm").read_text() == f"{name}\n":
                    return each
        return None

    return pathlib.Path(eventually(find, f"the thread {name} exists", interval_s=0.002))


def times_run(node: Node, name: str) -> int:
    return int((task_of(node, name) / "schedstat").read_text().split()[2])


@contextlib.contextmanager
def stalled_thread(node: Node, name: str, idle_calls: set[int] = POLLS) -> Iterator[None]:
    """Stops the thread in an idle call, so that it holds no lock."""
    task = task_of(node, name)
    thread = int(task.name)

    def ptrace(request: int) -> int:
        return int(ctypes.CDLL(None).ptrace(*map(ctypes.c_long, (request, thread, 0, 0))))

    def is_stopped_while_idle() -> bool:
        ptrace(INTERRUPT)
        os.waitpid(thread, ANY_THREAD)
        call, *arguments = (task / "syscall").read_text().split()
        # A loop also polls without a timeout in the middle of a worker's round.
        if int(call) in idle_calls and (int(call) not in POLLS or arguments[3] != "0x0"):
            return True
        ptrace(RESUME)
        return False

    if ptrace(SEIZE) != 0:
        raise CannotTrace("a child process cannot be traced")
    try:
        eventually(is_stopped_while_idle, f"the thread {name} is stopped")
        yield
    finally:
        ptrace(DETACH)
