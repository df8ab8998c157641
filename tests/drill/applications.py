"""The table of applications, and their processes. README.md describes what a program reports."""

import dataclasses
import json
import os
import pathlib
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterable

import invariants
from checks import Call
from deployment import Finding
from harness import ROOT
from stores import without_proxy
from zoned_cluster import EXPLICIT_GROUP

PROGRAMS = pathlib.Path(__file__).with_name("programs")
PYTHON_PATH = f"{ROOT}/clients/python/src:{ROOT}/tests/clients"
GO_PROGRAM = ROOT / "build/drill/applications"


@dataclasses.dataclass(frozen=True)
class Application:
    name: str  # Also the name of its user.
    command: tuple[object, ...]
    invariants: Callable[[], invariants.Invariants]
    grants: str = ""  # A client of the store has no user.
    boundaries: tuple[str, ...] = ()  # Ranges are split at these keys.
    # By default, it reaches only nginx and has a token. Otherwise it reaches the nodes, and has a
    # client certificate.
    is_direct: bool = False
    feed_prefix: str = ""  # It gets a feed with its own name, once the cluster can have one.


APPLICATIONS = (
    Application("bank", (sys.executable, PROGRAMS / "bank.py"), invariants.Bank,
                "writer:sharded:bank/", ("bank/", "bank/1", "bank/2")),
    Application("queue", ("node", PROGRAMS / "queue.mjs"), invariants.Queue,
                "writer:sharded:queue/", ("queue/", "queue/pending/")),
    Application("cache", (GO_PROGRAM, "cache"), invariants.Cache,
                "writer:sharded:cache/", ("cache/", "cache/1")),
    Application("lock", (GO_PROGRAM, "lock"), invariants.Lock,
                f"writer:{EXPLICIT_GROUP},monitor", is_direct=True),
    Application("archive", (sys.executable, PROGRAMS / "archive.py"), invariants.Archive,
                "writer:sharded:archive/,monitor",
                tuple(f"archive/{shelf:02}" for shelf in range(1, 16)), is_direct=True),
    Application("index", (sys.executable, PROGRAMS / "user_index.py"), invariants.Index,
                "writer:sharded:users/", ("users/city/Oslo/3", "users/id/")),
    Application("jobs", (sys.executable, PROGRAMS / "job_workers.py"), invariants.Queue,
                "writer:sharded:jobs/", ("jobs/input/",)),
    Application("ledger", (sys.executable, PROGRAMS / "ledger.py"), invariants.Ledger,
                "writer:sharded:ledger/", ("ledger/1",), feed_prefix="ledger/"),
    Application("shop", (sys.executable, PROGRAMS / "shop.py"), invariants.Shop,
                "writer:sharded:shop/", ("shop/", "shop/settings/", "shop/totals/")),
    Application("files", (sys.executable, PROGRAMS / "files.py"), invariants.Files,
                "writer:sharded:files/", ("files/", "files/log/", "files/modified", "files/used/")),
    Application("etcd", (sys.executable, PROGRAMS / "etcd_counter.py"), invariants.EtcdCounter,
                is_direct=True),
)


def build_programs() -> None:
    subprocess.run([ROOT / "scripts/build_typescript_client"], check=True)
    subprocess.run(["go", "build", "-buildvcs=false", "-o", str(GO_PROGRAM), "."], check=True,
                   cwd=PROGRAMS / "go", env={**os.environ, "GOPROXY": "off"})


class Reports:
    """What one application has reported. One thread feeds it while another one asks."""

    def __init__(self, application: Application, now: Callable[[], float]) -> None:
        self.name = application.name
        self.invariants = application.invariants()
        self.now = now
        self.lock = threading.Lock()
        self.is_ready = False
        self.violation = ""
        self.open: dict[int, Call] = {}
        self.ended: list[Call] = []  # Since the last take_calls().
        self.last_success_began = 0.0

    def feed(self, line: str) -> None:
        try:
            with self.lock:
                self.record(json.loads(line))
        except Finding as finding:
            self.violation = self.violation or f"an invariant of {self.name} is violated: {finding}"
        except (ValueError, TypeError, LookupError, AttributeError) as error:
            self.violation = self.violation or f"{self.name} reports {line[:200]!r}: {error!r}"

    def record(self, fields: dict[str, object]) -> None:
        match fields:
            case {"ready": True}:
                self.is_ready = True
            case {"begin": int(number), "call": str(name)}:
                self.open[number] = Call(self.name, name, self.now())
            case {"end": int(number)}:
                call = self.open.pop(number)
                call.ended, call.error = self.now(), str(fields.get("error") or "")
                self.ended.append(call)
                if not call.error:
                    self.last_success_began = max(self.last_success_began, call.began)
            case _:
                getattr(self.invariants, str(fields.pop("fact")))(**fields)

    def take_calls(self) -> list[Call]:
        """Returns the open calls, and those that have ended since the last time."""
        if self.violation:
            raise Finding(self.violation)
        with self.lock:
            calls = self.ended + [dataclasses.replace(call) for call in self.open.values()]
            self.ended = []
        return calls

    def has_worked_since(self, moment: float) -> bool:
        """All calls from before that moment have ended, and a later one has succeeded."""
        with self.lock:
            is_waiting = any(call.began < moment for call in self.open.values())
            return not is_waiting and self.last_success_began >= moment


class Process:
    """A running application. Its reports are kept in NAME.jsonl, and its messages in NAME.log."""

    def __init__(
        self, application: Application, settings: dict[str, str], directory: pathlib.Path
    ) -> None:
        self.name = application.name
        self.reports = Reports(application, time.monotonic)
        inherited = {name: text for name, text in without_proxy().items()
                     if not name.startswith(("MULTIRAFTCTL_", "ETCDCTL_"))}
        with open(directory / f"{self.name}.log", "ab") as log:
            self.process = subprocess.Popen(
                [str(word) for word in application.command],
                env={**inherited, "PYTHONPATH": PYTHON_PATH, **settings},
                stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, text=True)
        self.reader = threading.Thread(
            target=self.read, args=(self.process.stdout, directory / f"{self.name}.jsonl"),
            daemon=True)
        self.reader.start()
        self.is_finishing = False

    def read(self, lines: Iterable[str], path: pathlib.Path) -> None:
        with path.open("w", buffering=1) as history:
            for line in lines:
                history.write(f'{{"time":{time.time():.3f},{line[1:]}')
                self.reports.feed(line)

    def finish(self) -> None:
        assert self.process.stdin
        self.is_finishing = True
        self.process.stdin.close()

    def has_exited(self) -> bool:
        """Raises a Finding unless it was asked to finish, and has reported its final state."""
        if self.reader.is_alive() or (status := self.process.poll()) is None:
            return False
        if status or not (self.is_finishing and self.reports.invariants.is_complete):
            early = f"{self.name} has exited early with status {status}; see {self.name}.log"
            raise Finding(self.reports.violation or early)
        return True
