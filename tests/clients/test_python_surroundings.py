"""The Python client amid forks, signals and event loops, against a server that the test scripts."""

import os
import subprocess
import sys
import textwrap
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import multiraft
import pytest


class Handler(BaseHTTPRequestHandler):
    """The value of every key is the port of the connection that asks for it."""

    protocol_version = "HTTP/1.1"

    def do_GET(self):
        is_key = self.path.startswith("/v1/kv")
        is_swapped = is_key and self.server.swaps and self.server.swaps.pop()
        body = b"%d" % self.client_address[1] if is_key else b'{"code":"forbidden"}'
        body = b"of another request" if is_swapped else body
        self.send_response_only(200 if is_key or self.path == "/livez" else 403)
        self.send_header("X-Request-Id", "other" if is_swapped else self.headers["X-Request-Id"])
        self.send_header("Multiraft-Served-By", "1")
        self.send_header("ETag", '"1"')
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *arguments):
        pass


@pytest.fixture
def node():
    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        server.swaps, server.address = [], f"127.0.0.1:{server.server_port}"
        threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
        yield server
        server.shutdown()


def output_of(program, *arguments):
    source = os.path.dirname(os.path.dirname(multiraft.__file__))
    command = [sys.executable, "-c", textwrap.dedent(program), *arguments]
    return subprocess.check_output(command, env={"PYTHONPATH": source}, text=True, timeout=90)


def test_Client_AfterAForkWithoutPythonsHooks_OpensItsOwnConnection(node):
    program = """
        import ctypes, os, sys, multiraft
        with multiraft.Client(sys.argv[1]) as db:
            port = db.get("k").text
            if ctypes.PyDLL(None).fork():
                os.wait()
            print(db.get("k").text == port, flush=True)
    """
    assert output_of(program, node.address).split() == ["False", "True"]


def test_Response_ToAnotherRequest_IsDiscarded(node):
    node.swaps.append(True)
    with multiraft.Client(node.address) as db:
        assert db.get("k").text.isdecimal()
