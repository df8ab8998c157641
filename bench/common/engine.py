"""The CPU time that servers spend on RocksDB's flushes and compactions."""

import contextlib
import pathlib


def engine_cpu_seconds(pids: list[int]) -> float:
    total_ns = 0
    for thread in (each for pid in pids for each in pathlib.Path(f"/proc/{pid}/task").iterdir()):
        with contextlib.suppress(OSError):  # The thread has exited.
            if (thread / "comm").read_text().startswith("rocksdb"):
                total_ns += int((thread / "schedstat").read_text().split()[0])
    return total_ns / 1e9
