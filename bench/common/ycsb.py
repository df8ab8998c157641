"""Drives bench_ycsb, the load generator for multiraft, PostgreSQL and etcd."""

import contextlib
import json
import os
import pathlib
import subprocess
import sys
from collections.abc import Iterator, Sequence
from typing import Any

import harness

DIRECTORIES = (harness.BIN, harness.ROOT / "build/release/bin")


def program() -> pathlib.Path:
    for directory in DIRECTORIES:
        if (path := pathlib.Path(directory, "bench_ycsb")).exists():
            return path
    sys.exit("bench_ycsb is missing; run: cmake --build --preset release --target bench_ycsb")


def boundaries(prefix: str, ranges: int) -> list[str]:
    """The keys that divide the records or the accounts into equal parts."""
    return [f"{prefix}-{(i << 64) // ranges:016x}" for i in range(1, ranges)]


class Client:
    def __init__(self, process: "subprocess.Popen[str]") -> None:
        self.process = process

    def run(self, **job: int) -> dict[str, float]:
        """The arguments are the fields of Job in bench/ycsb/client.cc."""
        assert self.process.stdin and self.process.stdout
        words = (f"{name}={value}" for name, value in job.items())
        print(*words, file=self.process.stdin, flush=True)
        line = self.process.stdout.readline()
        if not line:
            sys.exit("bench_ycsb has failed; see its message above")
        result = json.loads(line)
        error = result.pop("error")
        if not result["succeeded"]:
            sys.exit(f"no request has succeeded: {error}")
        if result["failed"]:
            print(f"  note: {result['failed']} failed, the last with: {error[:200]}", flush=True)
        return dict(result)


@contextlib.contextmanager
def connected(protocol: str, ports: Sequence[int], connections: int,
              system: Any = None) -> Iterator[Client]:
    """The client uses the `ca_file`, `token` and `headers` of `system`, if there is one."""
    command = [str(word) for word in (program(), protocol, connections, *ports)]
    settings = {"BENCH_CA_FILE": str(system.ca_file or ""), "BENCH_TOKEN": system.token,
                "BENCH_HEADERS": system.headers} if system else {}
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
                          env={**os.environ, **settings}) as process:
        try:
            yield Client(process)
        finally:
            process.kill()
