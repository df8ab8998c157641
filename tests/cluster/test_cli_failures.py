"""multiraftctl against a scripted server, which fails exactly where a test wants it to."""

import http.server
import json
import subprocess
import threading

import pytest
from harness import BIN

FAILURE, NOT_FOUND, UNKNOWN, NOT_ALLOWED = 1, 3, 6, 7
NO_ANSWER = ""


def answer(status, **fields):
    body = json.dumps(fields)
    return f"HTTP/1.1 {status} X\r\nConnection: close\r\nContent-Length: {len(body)}\r\n\r\n{body}"


def stream(*events, breaks=True):
    head = "HTTP/1.1 200 OK\r\nConnection: close\r\nTransfer-Encoding: chunked\r\n\r\n"
    chunks = "".join(f"{len(event):x}\r\n{event}\r\n" for event in events)
    return head + chunks + ("" if breaks else "0\r\n\r\n")


def put(index, key):
    return f'id: {index}\nevent: put\ndata: {{"key":"{key}","value":"v"}}\n\n'


def progress(index):
    return f"id: {index}\nevent: progress\ndata: {{}}\n\n"


def run(command, *answers):
    """Answers one request after the other. Returns the ended process and the requests."""
    requests, left = [], iter(answers)

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.rfile.read(int(self.headers.get("Content-Length", 0)))
            requests.append(self)
            self.wfile.write(next(left, NO_ANSWER).encode())

        do_PUT = do_POST = do_DELETE = do_GET

    with http.server.HTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        try:
            ctl = [BIN / "multiraftctl", "--endpoints", f"127.0.0.1:{server.server_port}"]
            ctl += ["-g", "1", *command.split()]
            return subprocess.run(ctl, capture_output=True, text=True, timeout=60), requests
        finally:
            server.shutdown()


def test_Watch_ThatBreaksWithinAnIndex_PrintsEveryChangeOnce():
    lagging = "event: lagging\ndata: {}\n\n"
    done, requests = run(
        "watch --from-index 3",
        stream(put(5, "a"), put(7, "b"), put(7, "c")),
        stream(progress(6), lagging, breaks=False),  # A member that is behind.
        stream(put(7, "b")),
        stream(put(7, "b"), put(7, "c"), put(7, "d"), lagging),
        stream(put(8, "e"), breaks=False),
        stream(put(9, "f"), progress(9)),
        answer(410),
    )
    assert done.stdout.splitlines() == [f"put\t{key}\tv" for key in "abcdef"]
    assert "from_index=3" in requests[0].path
    assert [int(r.headers["Last-Event-ID"]) for r in requests[1:]] == [6, 6, 6, 7, 8, 9]
    assert done.returncode == FAILURE


def test_Watch_AsYaml_PrintsADocumentPerChange():
    done, _ = run("watch -o yaml", stream(put(5, "a")), answer(410))
    assert done.stdout == '---\nkey: a\nvalue: v\nevent: put\nindex: "5"\n'


@pytest.mark.parametrize("poll", [NO_ANSWER, answer(404)], ids=["silence", "404"])
def test_Change_WhosePollFails_IsUnknown_AndNamesItsOperation(poll):
    done, _ = run("member add 4", answer(202, operation="12"), poll)
    assert done.returncode == UNKNOWN
    assert "operation wait 12" in done.stderr and "nothing was changed" not in done.stderr


def test_ExitStatus_FollowsTheAnswer():
    for command, given, status in [
        ("put k v", NO_ANSWER, UNKNOWN),
        ("put k v", answer(504), UNKNOWN),
        ("put k v", answer(401), NOT_ALLOWED),
        ("put k v", answer(403), NOT_ALLOWED),
        ("group create 7 1", answer(202, id=7), UNKNOWN),
        ("operation wait 12", answer(404), NOT_FOUND),
    ]:
        assert run(command, given)[0].returncode == status, (command, given)


@pytest.mark.parametrize("command", ["group create 7 1", "group delete 7 --yes"])
def test_LongTimeout_AsksForNoLongerWaitThanServersAllow(command):
    _, (request,) = run(f"--timeout 1000 {command}", answer(200))
    assert request.path.endswith("?wait=300000ms")
