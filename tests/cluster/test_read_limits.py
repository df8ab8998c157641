"""Files and streams that are huge or endless are refused while they are read, in little memory."""

import contextlib
import os
import pathlib
import re
import socket
import subprocess
import threading

import pytest
from clock import SANITIZED
from harness import BIN, eventually
from scratch import small_disk

# Sanitizers need memory of their own.
MEMORY_CAP = [] if SANITIZED else ["prlimit", f"--data={512 << 20}"]
FAILURE, USAGE, UNAVAILABLE = 1, 2, 5
CHUNKED = b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"
UNTIL_CLOSED = b"HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n"


def run(program, *words, directory, **options):
    done = subprocess.run([*MEMORY_CAP, BIN / program, *words], cwd=directory, timeout=60,
                          capture_output=True, text=True, **options)
    return done.returncode, done.stdout + done.stderr


@pytest.fixture(params=["2 GiB", "endless"])
def huge(request, tmp_path):
    """A directory in which `huge` and `MANIFEST` are far too large, and have no line end."""
    for name in ("huge", "MANIFEST"):
        if request.param == "endless":
            (tmp_path / name).symlink_to("/dev/zero")
        else:
            (tmp_path / name).write_text("some text")
            os.truncate(tmp_path / name, 2 << 30)
    return tmp_path


@pytest.mark.parametrize("line, status, message", [
    ("put k -", USAGE, "a value has at most 8388608 bytes"),
    ("txn -", USAGE, "a transaction has at most"),
    ("txn huge", USAGE, "a transaction has at most"),
    ("import -", USAGE, "the limit is 50 MiB"),
    ("import huge --format csv", USAGE, "the limit is 50 MiB"),
    ("import huge --format jsonl", USAGE, "the limit is 50 MiB"),
    ("export --file huge --continue", USAGE, "not from such an export"),
    ("group create 7 1 --etcd-port 2379 --client-ca huge", USAGE, "has at most 1048576 bytes"),
    ("--token-file huge get k", USAGE, "larger than 1 MiB"),
    ("--cacert huge get k", USAGE, "larger than 1 MiB"),
    ("backup inspect .", FAILURE, "larger than"),
    ("backup verify .", FAILURE, "larger than"),
    ("backup restore .", FAILURE, "larger than"),
    ("group restore 7 1 huge --etcd-port 2379", FAILURE, "offset 0"),
])
def test_Ctl_RefusesAHugeFile(cluster, huge, line, status, message):
    endpoint = f"127.0.0.1:{cluster[1].api_port}"
    with open(huge / "huge", "rb") as file:
        found, said = run("multiraftctl", "--endpoints", endpoint, *line.split(), directory=huge,
                          stdin=file)
    assert found == status and message in said, said


def test_Ctl_StoresTheLargestValueUnderTheSameCap(cluster, tmp_path):
    words = ["--endpoints", cluster[1].url, "put", "largest", "-"]
    assert run("multiraftctl", *words, directory=tmp_path, input="x" * (8 << 20)) == (0, "")
    assert run("multiraftctl", *words, directory=tmp_path, input="x" * (8 << 20) + "x")[0] == USAGE


def test_Import_OfAnEndlessPipe_StopsAtTheFirstBadRow(tmp_path):
    with subprocess.Popen(["yes", "{not json"], stdout=subprocess.PIPE) as source:
        status, said = run("multiraftctl", "import", "-", directory=tmp_path, stdin=source.stdout)
    assert status == USAGE and "line 1" in said


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root to mount a small disk")
def test_Import_OfAnEndlessPipe_LeavesHalfOfTheDisk(tmp_path):
    row = '{"key":"a","value":"' + "x" * 999 + '"}'
    with small_disk(tmp_path / "disk", mib=8), \
            subprocess.Popen(["yes", row], stdout=subprocess.PIPE) as source:
        status, said = run("multiraftctl", "import", "-", directory=tmp_path, stdin=source.stdout,
                           env={**os.environ, "TMPDIR": str(tmp_path / "disk")})
    limit = re.search(r"half of the free space, (\d+) bytes", said)
    assert status == USAGE and limit, said
    assert 7 << 19 <= int(limit[1]) <= 4 << 20  # ThreadSanitizer keeps a small file in TMPDIR.


def test_Import_WithAnEmptyTmpdir_CopiesToTheDefault():
    with subprocess.Popen([BIN / "multiraftctl", "import", "-"], stdin=subprocess.PIPE,
                          env={**os.environ, "TMPDIR": ""}) as process:

        def copies():
            with contextlib.suppress(OSError):
                links = map(os.readlink, pathlib.Path(f"/proc/{process.pid}/fd").iterdir())
                return [link for link in links if "/multiraftctl-" in link]

        try:
            assert eventually(copies, "the copy is open")[0].startswith("/var/tmp/")
        finally:
            process.kill()


@pytest.mark.parametrize("flag", ["-config", "-gossip_keys"])
def test_Server_RefusesAHugeFile(huge, flag):
    status, said = run("multiraft", "-check_config", "-id=1", "-state_dir=state", flag, "huge",
                       directory=huge)
    assert status == USAGE and "larger than 1 MiB" in said, said


def test_LogTool_RefusesAHugeNodeFile(tmp_path):
    (tmp_path / "node").touch()
    os.truncate(tmp_path / "node", 2 << 30)
    status, said = run("multiraft-log", "inspect", ".", directory=tmp_path)
    assert status != 0 and "larger than 256 MiB" in said, said


@contextlib.contextmanager
def endless_server(head, filler):
    """Responds to every request with `head`, and then with `filler` until the client leaves."""

    def serve():
        with contextlib.suppress(OSError):
            while True:
                client, _ = listener.accept()
                with contextlib.suppress(OSError), client:
                    client.recv(65536)
                    client.sendall(head)
                    while True:
                        client.sendall(filler * (65536 // len(filler)))

    with socket.create_server(("127.0.0.1", 0)) as listener:
        threading.Thread(target=serve, daemon=True).start()
        yield f"127.0.0.1:{listener.getsockname()[1]}"
        listener.shutdown(socket.SHUT_RDWR)


@pytest.mark.parametrize("line, head, filler, status, message", [
    ("get k", UNTIL_CLOSED, b"x", UNAVAILABLE, "longer than 134217728 bytes"),
    ("get k", b"HTTP/1.1 200 OK\r\nName: ", b"x", UNAVAILABLE, "header limit"),
    ("get k", CHUNKED + b"1;", b"x", UNAVAILABLE, "chunk header is too long"),
    ("scan", b'HTTP/1.1 200 OK\r\nContent-Length: 40000000\r\n\r\n{"items":[', b"0,", FAILURE,
     "is too large: a JSON document"),
    ("watch", UNTIL_CLOSED, b"x", FAILURE, "event that is too large"),
    ("watch", UNTIL_CLOSED, b"data: " + b"x" * 99 + b"\n", FAILURE, "event that is too large"),
    ("watch", UNTIL_CLOSED, b"event: put\ndata: " + b"x" * 999 + b"\n\n", FAILURE, "too large"),
], ids=["body", "head", "chunk", "json", "line", "event", "unconfirmed"])
def test_Ctl_RefusesAnEndlessResponse(tmp_path, line, head, filler, status, message):
    with endless_server(head, filler) as endpoint:
        words = ["--endpoints", endpoint, *line.split()]
        found, said = run("multiraftctl", *words, directory=tmp_path)
    assert found == status and message in said, said


@pytest.mark.skipif(SANITIZED, reason="sanitizers need memory of their own")
def test_Ctl_WithoutMemory_NamesNoFlagOfTheServer():
    with endless_server(UNTIL_CLOSED, b"x") as endpoint:
        done = subprocess.run(["prlimit", f"--data={100 << 20}", BIN / "multiraftctl",
                               "--endpoints", endpoint, "get", "k"], capture_output=True, text=True)
    assert done.returncode == FAILURE and "multiraftctl: out of memory" in done.stderr, done
