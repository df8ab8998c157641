"""etcd 3.5, and load through gRPC for anything that speaks its protocol."""

import contextlib
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Sequence
from typing import Any

import load
from protobuf import field

RELEASE = "trixie"  # Debian 13; Debian 12 has etcd 3.4.
CACHE = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache")
CALLS_PER_CONNECTION = 8


def output_of(*command: str | pathlib.Path, cwd: pathlib.Path | None = None) -> str:
    done = subprocess.run(command, capture_output=True, text=True, cwd=cwd, check=False)
    if done.returncode != 0:
        sys.exit(f"`{' '.join(map(str, command))}` failed:\n{done.stdout}{done.stderr}")
    return done.stdout


def unpack(folder: pathlib.Path) -> None:
    """From the mirror that apt uses, with package lists of its own. Nothing is installed."""
    mirrors = output_of("apt-get", "indextargets", "--format", "$(REPO_URI)", "Label: Debian")
    if not mirrors:
        sys.exit("apt knows no Debian mirror: run apt-get update, or set ETCD_35 to etcd 3.5")
    folder.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=folder.parent) as name:
        work = pathlib.Path(name)
        (work / "lists/partial").mkdir(parents=True)
        (work / "sources.list").write_text(f"deb {mirrors.split()[0]} {RELEASE} main\n")
        settings = [f"Dir::Etc::SourceList={work}/sources.list", "Dir::Etc::SourceParts=/dev/null",
                    f"Dir::State::Lists={work}/lists", f"Dir::Cache={work}",
                    "Acquire::Languages=none"]
        apt = ["apt-get", *(f"-o{setting}" for setting in settings)]
        output_of(*apt, "update")
        output_of(*apt, "download", f"etcd-server/{RELEASE}", cwd=work)
        output_of("dpkg-deb", "--extract", next(work.glob("*.deb")), work / "files")
        (work / "files").rename(folder)


def program() -> str:
    """The one that ETCD_35 names, the system's if it is 3.5, or one in the user's cache."""
    def is_35(path: str) -> bool:
        return "Version: 3.5." in output_of(path, "--version")

    if named := os.environ.get("ETCD_35"):
        if not shutil.which(named) or not is_35(named):
            sys.exit(f"ETCD_35 names '{named}', which is not etcd 3.5")
        return named
    if (installed := shutil.which("etcd")) and is_35(installed):
        return installed
    folder = CACHE / "multiraft/etcd-3.5"
    if not folder.exists():
        print(f"fetching etcd 3.5 into {folder}", file=sys.stderr)
        unpack(folder)
    return str(folder / "usr/bin/etcd")


class Etcd35(load.Etcd):
    name = "etcd 3.5"

    def __init__(self) -> None:
        self.program = program()
        super().__init__()


def call_for(operation: str) -> tuple[str, bytes]:
    """Method and message for a "put" or "get" of the sizes that wrk uses."""
    key = field(1, b"key-000000000001")
    value = field(2, b"v" * load.VALUE_BYTES)
    return ("Range", key) if operation == "get" else ("Put", key + value)


def h2load_command(port: int, method: str, body: str, *flags: str) -> list[str]:
    return ["h2load", *flags, "-d", body, "-H", "te: trailers",
            "-H", "content-type: application/grpc",
            f"http://127.0.0.1:{port}/etcdserverpb.KV/{method}"]


@contextlib.contextmanager
def body_file(message: bytes) -> Iterator[str]:
    with tempfile.NamedTemporaryFile() as body:
        body.write(b"\0" + len(message).to_bytes(4, "big") + message)
        body.flush()
        yield body.name


@contextlib.contextmanager
def steady_load(port: int, method: str, message: bytes, rate: int) -> Iterator[None]:
    """Repeats one call in the background, `rate` times per second."""
    with body_file(message) as body:
        command = h2load_command(port, method, body, "-D3600", f"--rps={rate}", "-m16")
        with subprocess.Popen(command, stdout=subprocess.DEVNULL) as process:
            try:
                yield
                if process.poll() is not None:
                    sys.exit(f"`{' '.join(command)}` has ended early")
            finally:
                process.kill()


def h2load(port: int, method: str, body: str, *flags: str) -> tuple[int, int]:
    """Returns the number of answers, and the bytes of their messages."""
    text = output_of(*h2load_command(port, method, body, *flags))
    found = re.search(r"(\d+) succeeded.*\((\d+)\) data", text, re.DOTALL)
    if not found or "0" in found.groups():
        sys.exit(f"no call of {method} has succeeded:\n{text}")
    return int(found[1]), int(found[2])


def run_load(system: Any, ports: Sequence[int], seconds: int, calls: int, method: str,
             message: bytes) -> dict[str, float]:
    """Repeats one call of the service KV, about `calls` at a time, shared out among `ports`.

    Returns the rate, and the CPU time of system.pids() per successful call.
    """
    ports = ports[:calls]
    connections = max(1, round(calls / CALLS_PER_CONNECTION / len(ports)))
    streams = round(calls / len(ports) / connections)
    with body_file(message) as body:
        _, answer_bytes = h2load(ports[0], method, body, "-n1")
        flags = (f"-D{seconds}", f"-c{connections}", f"-m{streams}")
        before = load.cpu_seconds(system.pids())
        results = load.at_once(list(ports), lambda port: h2load(port, method, body, *flags))
        cpu_s = load.cpu_seconds(system.pids()) - before
    answered, received = map(sum, zip(*results))
    # A refusal has the status 200 as well, but no message.
    succeeded = min(answered, received // answer_bytes)
    return {"rate": succeeded / seconds, "cpu_us": cpu_s * 1e6 / succeeded,
            "failed": answered - succeeded}
