"""The interfaces that bench/calls/run compares, and the jobs that they run."""

import contextlib
import dataclasses
import json
import os
import pathlib
import resource
import select
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from typing import Protocol

import load
import sharded
from deployed import Deployment

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[1]
NAMES = ("embedded", "go", "typescript", "python", "ctl")
FEED = "application.calls"


@dataclasses.dataclass(frozen=True)
class Input:
    """Keys with values of this size. For a tuple, pairs of an integer and a text of this size."""

    count: int
    value_bytes: int
    prefix: str = ""

    def rows(self) -> list[tuple[str, str]]:
        """The workloads form the same ones."""
        value = "v" * self.value_bytes
        return [(f"{self.prefix}{number:06}", value) for number in range(self.count)]


class Interface(Protocol):
    def has(self, call: str) -> bool: ...

    def cpu_seconds(self) -> float: ...

    def run(self, call: str, given: Input, seconds: float = 0) -> int:
        """Makes the call at least once, and repeats it for so long. Returns the number of calls."""


class Library:
    """A workload program, which reads a job per line and prints its number of calls."""

    def __init__(self, process: "subprocess.Popen[str]") -> None:
        self.process = process

    def has(self, call: str) -> bool:
        return call not in ("import", "export")

    def cpu_seconds(self) -> float:
        return float(load.cpu_seconds([self.process.pid]))

    def run(self, call: str, given: Input, seconds: float = 0) -> int:
        assert self.process.stdout
        print(call, given.prefix, given.count, given.value_bytes, seconds, file=self.process.stdin,
              flush=True)
        return int(self.process.stdout.readline() or sys.exit(f"{call} has failed"))


class Ctl:
    """multiraftctl, with a process for each call."""

    def __init__(self, system: Deployment) -> None:
        self.system = system
        self.stream: subprocess.Popen[bytes] | None = None

    def has(self, call: str) -> bool:
        return call not in ("transact", "transact_scan", "pack", "unpack")

    def cpu_seconds(self) -> float:
        ended = resource.getrusage(resource.RUSAGE_CHILDREN)
        running = float(load.cpu_seconds([self.stream.pid] if self.stream else []))
        return ended.ru_utime + ended.ru_stime + running

    def run(self, call: str, given: Input, seconds: float = 0) -> int:
        if call in ("open_watch", "open_feed"):
            self._open(["watch", given.prefix] if call == "open_watch" else ["feed", "read", FEED],
                       given)
        elif call == "events":
            self._await_lines(f"put\t{given.prefix}0", given.count)
        elif call == "close":
            self.close()
        else:
            return self._repeat(*_command(call, given), seconds)
        return 1

    def close(self) -> None:
        if self.stream:
            with self.stream:
                self.stream.terminate()
        self.stream = None

    def _repeat(self, words: list[str], text: str, seconds: float) -> int:
        with tempfile.TemporaryFile("w+") as file:
            file.write(text)
            done, end = 0, time.monotonic() + seconds
            while not done or time.monotonic() < end:
                file.seek(0)
                result = subprocess.run([self.system.bin_dir / "multiraftctl", *words], stdin=file,
                                        stdout=subprocess.DEVNULL, stderr=subprocess.PIPE)
                assert result.returncode == 0, result.stderr
                done += 1
        return done

    def _open(self, words: list[str], given: Input) -> None:
        self.stream = subprocess.Popen([self.system.bin_dir / "multiraftctl", *words],
                                       stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
        if words[0] == "feed":
            return self._await_lines("checkpoint", 1)
        # A watch shows that it has begun only by printing a change.
        while not select.select([self.stream.stdout], [], [], 0.05)[0]:
            sharded.put_batch(self.system.cluster[1], [(given.prefix + "ready", "")])

    def _await_lines(self, beginning: str, count: int) -> None:
        assert self.stream and self.stream.stdout
        while count:
            line = self.stream.stdout.readline() or sys.exit("multiraftctl has exited")
            count -= line.startswith(beginning.encode())


def _command(call: str, given: Input) -> tuple[list[str], str]:
    """Returns the arguments of multiraftctl, and its standard input."""
    prefix, rows = given.prefix, given.rows()
    key, value = rows[0]
    items = [{"key": key, "value": value} for key, value in rows]
    if call == "import":
        return ["import", "-"], "".join(json.dumps(item) + "\n" for item in items)
    if call == "get_many":
        return ["txn", "-"], json.dumps({"then": [{"get": {"key": key}} for key, _ in rows]})
    if call in ("batch", "txn"):
        compare = [{"key": key, "exists": True} for key, _ in rows if call == "txn"]
        puts = [{"put": item} for item in items]
        return ["txn", "-"], json.dumps({"compare": compare, "then": puts})
    return {
        "get": ["get", key],
        "get_local": ["get", key, "--consistency=local"],
        "put": ["put", key, "-"],
        "delete": ["del", key],
        "add": ["add", key, "1"],
        "add_bounded": ["add", key, "1", "--at-most=1000000000"],
        "max": ["max", key, "1"],
        "append": ["append", prefix, "-"],
        "lock": ["lock", key, "--", "true"],
        "scan": ["scan", prefix],
        "count": ["scan", prefix, "--count"],
        "delete_span": ["del", "--start", prefix, "--end", prefix + "~"],
        "snapshot": ["scan", prefix, "--snapshot"],
        "export": ["export", prefix],
    }[call], value


def _build(name: str, system: Deployment) -> list[str | pathlib.Path]:
    """Returns the command of a library's workload."""
    if name == "python":
        source = ROOT / "clients/python/src"
        return ["env", f"PYTHONPATH={source}", sys.executable, HERE / "workload.py"]
    if name == "typescript":
        subprocess.run([ROOT / "scripts/build_typescript_client"], check=True)
        return ["node", HERE / "workload.mjs"]
    if name == "go":
        program = ROOT / "build/clients/go-calls"
        subprocess.run(["go", "build", "-buildvcs=false", "-o", program], cwd=HERE / "go",
                       check=True)
        return [program]
    security = system.cluster.security
    return [system.bin_dir / "bench_library_node", "calls", system.cluster[1].raft_address,
            security.path if security else ""]


@contextlib.contextmanager
def started(name: str, system: Deployment) -> Iterator[Interface]:
    # The client libraries read the same variables as multiraftctl.
    os.environ["MULTIRAFTCTL_ENDPOINTS"] = ",".join(node.url for node in system.cluster)
    if system.token:
        os.environ["MULTIRAFTCTL_CACERT"] = str(system.ca_file)
        os.environ["MULTIRAFTCTL_TOKEN_FILE"] = str(system.token_file)
    if name == "ctl":
        with contextlib.closing(Ctl(system)) as ctl:
            yield ctl
    else:
        with subprocess.Popen(_build(name, system), stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                              text=True) as process:
            try:
                yield Library(process)
            finally:
                process.kill()
