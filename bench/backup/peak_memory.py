"""The peak memory of a child process."""

import contextlib
import pathlib
import re
import subprocess
import time


def watch_memory(process: "subprocess.Popen[str]") -> float:
    """The peak in MiB. That of getrusage() would include the memory of this program."""
    peak_kib = 0
    while process.poll() is None:
        with contextlib.suppress(OSError):
            status = pathlib.Path(f"/proc/{process.pid}/status").read_text()
            if found := re.search(r"VmHWM:\s*(\d+)", status):
                peak_kib = int(found[1])
        time.sleep(0.01)
    return peak_kib / 1024
