"""The nodes of a drill, and the operator's command line."""

import pathlib
import random
import re
import shutil
import signal
import subprocess
import threading
import time
from collections.abc import Callable

from clock import SLOWDOWN
from contents import Json
from harness import Cluster, Node
from stores import add_node
from tcp_proxy import TcpProxy

COPIES = 3
NODE_IDS = range(1, 8)
POLL_S = 0.1
# How long any step may take. It only decides when a drill that is stuck says so.
PATIENCE_S = 90
# Short logs and slow snapshots make a few megabytes behave like a large group.
FLAGS = ("-workers=1", "-memory_mb=512", "-log_keep_entries=50", "-snapshot_mb_per_s=1")
RETRYABLE_STATUSES = (5, 6)
UNHEALTHY_STATUS = 8


class Finding(Exception):
    """The product has broken a promise, or a step of the manual does not work."""


def wait_until(condition: Callable[[], object], failure: str, limit_s: float = PATIENCE_S) -> None:
    end = time.monotonic() + limit_s * SLOWDOWN
    while not condition():
        if time.monotonic() > end:
            raise Finding(f"{failure} (waited for {limit_s} s)")
        time.sleep(POLL_S)


def fetch(node: Node, path: str, method: str = "GET", body: Json | None = None) -> Json:
    """The body of a successful response; empty after any failure."""
    try:
        response = node.request(method, path, body, timeout=5)
    except OSError:
        return {}
    return dict(response.json()) if response.status == 200 else {}


class Deployment:
    """Only the main thread may change it, because the processes end with their thread."""

    def __init__(
        self,
        binaries: pathlib.Path,
        flags: list[str],
        chance: random.Random,
        say: Callable[[str], None],
    ) -> None:
        self.binaries = binaries
        self.chance = chance
        self.say = say
        self.cluster = Cluster([*FLAGS, *flags], light=True)
        self.running: list[Node] = []  # It is replaced on each change, so any thread may read it.
        usage = subprocess.run([binaries / "multiraftctl", "--help"], capture_output=True)
        self.has_ok_to_stop = b"ok-to-stop" in usage.stdout
        self.sets_copies_aside = b"set-aside" in usage.stdout

    def pick(self, count: int) -> list[Node]:
        return self.chance.sample(self.running, count)

    def ids(self, nodes: list[Node] | None = None) -> str:
        return ",".join(str(node.id) for node in nodes or self.running)

    def add(self, *flags: str, node_id: int = 0) -> Node:
        """Starts a new machine, perhaps with the id of a former one. It founds a cluster if no
        other node is running."""
        unused = [number for number in NODE_IDS if number not in self.cluster.nodes]
        node_id = node_id or self.chance.choice(unused)
        node: Node = add_node(self.cluster, node_id, self.running[0] if self.running else None)
        node.bin = self.binaries
        self.start(node, *flags)
        return node

    def start(self, node: Node, *flags: str) -> None:
        self.say(f"start node {node.id} {' '.join(flags)}")
        node.start(flags)
        wait_until(node.is_listening, f"node {node.id} does not open its port")
        self.running = [*self.running, node]

    def wait_ready(self, but: Node | None = None) -> None:
        for node in self.running:
            if node is not but:
                wait_until(node.is_ready, f"node {node.id} does not become ready")

    def stop(self, node: Node) -> None:
        self.say(f"stop node {node.id}")
        node.signal(signal.SIGTERM)
        self.wait_exit(node)

    def wait_exit(self, node: Node) -> None:
        self.running = [other for other in self.running if other is not node]
        if status := node.wait_exit(PATIENCE_S):
            raise Finding(f"node {node.id} exits with status {status}")

    def kill(self, nodes: list[Node]) -> None:
        self.say(f"kill node {self.ids(nodes)}")
        self.running = [node for node in self.running if node not in nodes]
        for node in nodes:
            if not node.is_alive():
                raise Finding(f"node {node.id} has exited unexpectedly")
            node.kill()

    def discard(self, nodes: list[Node]) -> None:
        """Erases the disks of stopped nodes, and frees their ids."""
        for node in nodes:
            shutil.rmtree(node.state_dir)
            del self.cluster.nodes[node.id]

    def command_line(self, endpoints: str, words: tuple[object, ...]) -> list[str]:
        options = ["--endpoints", endpoints, "--timeout", str(PATIENCE_S)]
        return [str(self.binaries / "multiraftctl"), *options, *map(str, words)]

    def attempt(self, *words: object) -> tuple[int, str]:
        """Runs multiraftctl once, and returns its exit status and its output."""
        command = self.command_line(",".join(node.url for node in self.running), words)
        text = " ".join(map(str, words))
        try:
            done = subprocess.run(
                command, input="", capture_output=True, text=True, timeout=PATIENCE_S * SLOWDOWN
            )
        except subprocess.TimeoutExpired as late:
            raise Finding(f"`{text}` does not finish: {late.stdout!r} {late.stderr!r}") from None
        error = f": status {done.returncode} {done.stderr.strip()[-300:]}"
        self.say(f"multiraftctl {text}{error if done.returncode else ''}")
        return done.returncode, done.stdout + (done.stderr if done.returncode else "")

    def run(self, *words: object, done_if: str = "") -> str:
        """Runs a command that must succeed, and retries it while its exit status permits that.
        `done_if` is a pattern for the errors which say that an earlier run has done the work."""
        end = time.monotonic() + PATIENCE_S * SLOWDOWN
        while True:
            status, output = self.attempt(*words)
            if status == 0 or (done_if and re.search(done_if, output)):
                return output
            if status not in RETRYABLE_STATUSES or time.monotonic() > end:
                raise Finding(f"`{' '.join(map(str, words))}` exits with {status}: {output}")
            time.sleep(1)

    def interrupt(self, *words: object, requests_max: int, counted: bytes = b" HTTP/1.1") -> None:
        """Kills multiraftctl after a random number of the requests that contain `counted`."""
        left = requests = self.chance.randint(1, requests_max)
        reached = threading.Event()

        def passes(piece: bytes) -> bool:
            nonlocal left
            if reached.is_set():
                return False
            left -= counted in piece
            if left == 0:
                reached.set()
            return True

        with TcpProxy(self.running[0].api_port, lambda: passes) as proxy:
            command, quiet = self.command_line(proxy.address, words), subprocess.DEVNULL
            with subprocess.Popen(command, stdin=quiet, stdout=quiet, stderr=quiet) as process:
                try:
                    wait_until(
                        lambda: reached.is_set() or process.poll() is not None,
                        f"{command} does not finish",
                    )
                finally:
                    process.kill()
        ending = f"killed at request {requests}" if left == 0 else f"status {process.returncode}"
        self.say(f"multiraftctl {' '.join(map(str, words))}: {ending}")
