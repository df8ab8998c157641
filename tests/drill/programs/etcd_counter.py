"""Increments a counter in an etcd store through the JSON gateway, while etcdctl watches it.

etcd's clients leave retries of writes to the application. This one retries on the next endpoint,
which is safe because each increment compares the key's version.
"""

import base64
import http.client
import itertools
import json
import os
import pathlib
import ssl
import subprocess
import sys
import threading
import time
from typing import Any

from reporting import announce_ready, call, report, stopping

KEY = "counter"
PAUSE_S = 0.3
# Short attempts get past the nodes of a silent zone, and long ones succeed on a busy machine.
ATTEMPT_TIMEOUTS_S = (1.5, 1.5, 3)
LATER_TIMEOUT_S = 8
CALL_TIMEOUT_S = 30
WATCH_TIMEOUT_S = 60
RETRYABLE_STATUSES = (408, 429, 503, 504)


def b64(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


def endpoints() -> list[str]:
    return pathlib.Path(os.environ["DRILL_STORE_ENDPOINTS_FILE"]).read_text().split(",")


class Counter:
    def __init__(self) -> None:
        self.value = 0
        self.attempts = 0  # Of the next increment.
        self.turns = itertools.count(int(os.environ["DRILL_SEED"]))
        self.connection: http.client.HTTPSConnection | None = None

    def connect(self) -> http.client.HTTPSConnection:
        tls = ssl.create_default_context(cafile=os.environ["ETCDCTL_CACERT"])
        tls.load_cert_chain(os.environ["ETCDCTL_CERT"], os.environ["ETCDCTL_KEY"])
        urls = endpoints()
        address = urls[next(self.turns) % len(urls)].removeprefix("https://")
        return http.client.HTTPSConnection(address, context=tls)

    def post(self, path: str, body: object) -> Any:
        end = time.monotonic() + CALL_TIMEOUT_S
        timeouts = iter(ATTEMPT_TIMEOUTS_S)
        while True:
            self.attempts += 1
            self.connection = self.connection or self.connect()
            self.connection.timeout = next(timeouts, LATER_TIMEOUT_S)
            if self.connection.sock:
                self.connection.sock.settimeout(self.connection.timeout)
            try:
                self.connection.request("POST", path, json.dumps(body))
                response = self.connection.getresponse()
                text = response.read()
                if response.status == 200:
                    return json.loads(text)
                failure = f"{response.status} {text!r}"
                is_retryable = response.status in RETRYABLE_STATUSES
            except (OSError, http.client.HTTPException) as error:
                failure, is_retryable = repr(error), True
            print(f"{time.time():.3f} {self.connection.host}: {failure}", file=sys.stderr)
            self.connection.close()
            self.connection = None
            if not is_retryable or time.monotonic() > end:
                raise ConnectionError(failure)
            time.sleep(0.05)

    def increment(self) -> None:
        response = self.post("/v3/kv/txn", {
            "compare": [{"key": b64(KEY), "target": "VERSION", "version": self.value}],
            "success": [{"request_put": {"key": b64(KEY), "value": b64(str(self.value + 1))}}],
            "failure": [{"request_range": {"key": b64(KEY)}}],
        })
        found = self.value
        if not response.get("succeeded"):
            stored = response["responses"][0]["response_range"].get("kvs")
            found = int(stored[0]["version"]) if stored else 0
        report(fact="incremented", found=found, attempts=self.attempts)
        self.value, self.attempts = self.value + 1, 0


class Watcher:
    """Restarts etcdctl if it exits, and when its endpoints or CAs change, which it reads once."""

    def __init__(self) -> None:
        self.value = 0
        self.revision = 0
        self.start()

    @staticmethod
    def read_settings() -> tuple[list[str], str]:
        return endpoints(), pathlib.Path(os.environ["ETCDCTL_CACERT"]).read_text()

    def start(self) -> None:
        self.settings = self.read_settings()
        self.process = subprocess.Popen(
            ["etcdctl", "--endpoints", ",".join(self.settings[0]), "--write-out=json", "watch", KEY,
             f"--rev={self.revision + 1}"],
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE)
        self.reader = threading.Thread(target=self.read, daemon=True)
        self.reader.start()

    def read(self) -> None:
        assert self.process.stdout
        for line in self.process.stdout:
            is_complete = line.startswith(b"{") and line.endswith(b"\n")
            for event in is_complete and json.loads(line)["Events"] or []:
                self.revision = event["kv"]["mod_revision"]
                value = int(base64.b64decode(event["kv"]["value"]))
                report(fact="watched", value=value)
                self.value = value

    def stop(self) -> None:
        self.process.kill()
        self.process.wait()
        self.reader.join()

    def keep_running(self) -> None:
        if self.process.poll() is not None or self.settings != self.read_settings():
            self.stop()
            self.start()


def main() -> None:
    counter, watcher = Counter(), Watcher()
    announce_ready()
    while not stopping.wait(PAUSE_S):
        watcher.keep_running()
        with call("increment"):
            counter.increment()
    end = time.monotonic() + WATCH_TIMEOUT_S
    while watcher.value < counter.value and time.monotonic() < end:
        watcher.keep_running()
        time.sleep(PAUSE_S)
    watcher.stop()
    report(fact="stopped")


if __name__ == "__main__":
    main()
