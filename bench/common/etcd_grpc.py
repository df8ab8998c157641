"""Load through gRPC for anything that speaks etcd's protocol."""

import contextlib
import re
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Sequence
from typing import Any

import load
from etcd_cluster import output_of
from protobuf import field

CALLS_PER_CONNECTION = 8
KEY, VALUE = b"key-000000000001", b"v" * load.VALUE_BYTES


def call_for(operation: str) -> tuple[str, bytes]:
    """Method and message for a "put" or "get" of the sizes that wrk uses."""
    key, value = field(1, KEY), field(2, VALUE)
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
             message: bytes, token: str = "") -> dict[str, float]:
    """Repeats one call of the service KV, about `calls` at a time, shared out among `ports`.

    Returns the rate, and the CPU time of system.pids() per successful call. With a `token`, the
    calls use TLS.
    """
    def call(port: int, *flags: str) -> tuple[int, int]:
        secure = (f"--base-uri=https://127.0.0.1:{port}", f"--header=token: {token}")
        return h2load(port, method, body, *flags, *(secure if token else ()))

    ports = ports[:calls]
    connections = max(1, round(calls / CALLS_PER_CONNECTION / len(ports)))
    streams = round(calls / len(ports) / connections)
    with body_file(message) as body:
        _, answer_bytes = call(ports[0], "-n1")
        flags = (f"-D{seconds}", f"-c{connections}", f"-m{streams}")
        before = load.cpu_seconds(system.pids())
        results = load.at_once(list(ports), lambda port: call(port, *flags))
        cpu_s = load.cpu_seconds(system.pids()) - before
    answered, received = map(sum, zip(*results))
    # A refusal has the status 200 as well, but no message.
    succeeded = min(answered, received // answer_bytes)
    return {"rate": succeeded / seconds, "cpu_us": cpu_s * 1e6 / succeeded,
            "failed": answered - succeeded}
