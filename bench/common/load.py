"""What the benchmarks share: clusters under load, wrk, and the CPU time of servers."""

import concurrent.futures
import contextlib
import json
import os
import pathlib
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from typing import Any

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parents[1] / "tests/cluster"))

import harness  # noqa: E402
import http_client  # noqa: E402
import idempotency_keys  # noqa: E402, F401
from harness import eventually  # noqa: E402

KEYS = 1000
VALUE_BYTES = 128
NODES = 3
GROUPS_PER_REQUEST = 1000
SLOW_REQUEST_S = 120


class Multiraft:
    """Three nodes of the program in `bin_dir`; `wrapper` is a command to run each of them with."""

    kind = "multiraft"
    token = ""  # Of the user that sends the load, if that is not the admin.
    headers = ""  # Further lines for each request of the load.

    def __init__(self, name, bin_dir, flags=(), wrapper=(), security=None):
        self.name = name
        self.bin_dir = pathlib.Path(bin_dir)
        self.wrapper = list(wrapper)
        harness.BIN = self.bin_dir  # For its multiraftctl.
        self.cluster = harness.Cluster(flags=flags, security=security)
        assert self.cluster.folder.parent.samefile(tempfile.gettempdir()), "not on the chosen disk"
        self.groups = 1

    def start(self, nodes=NODES):
        # The harness starts what lies in its BIN; nodes are started one system after the other.
        harness.BIN = self.bin_dir
        command_of = harness.Node.command
        if self.wrapper:
            harness.Node.command = lambda node: self.wrapper + command_of(node)
        try:
            self.cluster.start(nodes)
        finally:
            harness.Node.command = command_of

    def pids(self):
        return [node.process.pid for node in self.cluster]

    def ports(self):
        """The leader's first."""
        leader = self.cluster.leader()
        others = [node for node in self.cluster if node is not leader]
        return [node.api_port for node in [leader, *others]]

    def grow(self, count):
        """Creates those of the groups 1 to `count` that do not exist yet, on all nodes."""
        members = [node.id for node in self.cluster]
        while self.groups < count:
            ids = range(self.groups + 1, min(count, self.groups + GROUPS_PER_REQUEST) + 1)
            body = [{"id": group, "members": members} for group in ids]
            answer = self.cluster[1].request("POST", "/v1/groups", body, timeout=SLOW_REQUEST_S)
            assert answer.status == 200, answer
            assert all(group["status"] < 300 for group in answer.json()), answer
            self.groups = ids[-1]
        self.wait_led()

    def wait_led(self):
        def knows_all_leaders(node):
            values = metrics(node)
            has_all = values["multiraft_groups"] > self.groups
            return has_all and values["multiraft_groups_without_leader"] == 0

        what = f"{self.groups} groups have leaders"
        eventually(lambda: all(map(knows_all_leaders, self.cluster)), what, SLOW_REQUEST_S)

    def groups_by_leader(self, count):
        """The groups 1 to `count` by the node that leads them."""

        def listed():
            led = {}
            path = first_page = f"/v1/groups?limit={min(count + 1, GROUPS_PER_REQUEST)}"
            while sum(map(len, led.values())) < count:
                page = self.cluster[1].request("GET", path, timeout=SLOW_REQUEST_S).json()
                for group in page["groups"]:
                    if 1 <= int(group["id"]) <= count:
                        led.setdefault(group.get("leader"), []).append(int(group["id"]))
                path = f"{first_page}&page_token={page.get('next_page_token')}"
            return all(led) and {self.cluster[leader]: groups for leader, groups in led.items()}

        return eventually(listed, f"{count} groups have leaders", SLOW_REQUEST_S)

    def close(self):
        self.cluster.close()


@contextlib.contextmanager
def running(*systems):
    with contextlib.ExitStack() as stack:
        for system in systems:
            stack.callback(system.close)
            system.start()
        yield


def in_turns(systems, rounds):
    """The order of each round. It alternates, so that no system always follows another one."""
    return [systems[::-1] if number % 2 else systems for number in range(rounds)]


def at_once(systems: list[Any], run: Callable[[Any], Any]) -> list[Any]:
    """run(system) for all at the same time: CPU times compare well even on a busy machine."""
    with concurrent.futures.ThreadPoolExecutor(len(systems)) as pool:
        return list(pool.map(run, systems))


def metrics(node):
    lines = node.request("GET", "/metrics", timeout=SLOW_REQUEST_S).text().splitlines()
    pairs = (line.rsplit(" ", 1) for line in lines if not line.startswith("#"))
    return {name: float(value) for name, value in pairs}


def cpu_seconds(pids):
    """User and kernel time together. The ticks of /proc would be too coarse for idle nodes."""
    # The number of the clock is what clock_getcpuclockid(3) returns, which Python lacks.
    return sum(time.clock_gettime(~pid << 3 | 2) for pid in pids)


def wrk(ports, seconds, connections, *script_arguments, token=None, headers=""):
    """The connections are shared out among `ports`, a thread of wrk for each.

    Requests to a secure node carry `token`, or else that of the admin.
    """
    threads = min(len(ports), connections)
    # wrk leaves requests that exceed its timeout out of the latencies.
    command = ["wrk", f"-t{threads}", f"-c{connections}", f"-d{seconds}s", "--timeout=6s"]
    security = http_client.SECURE_PORTS.get(ports[0])
    url = f"{'https' if security else 'http'}://127.0.0.1:{ports[0]}"
    command += ["-s", str(HERE / "requests.lua"), url, "--"]
    command += map(str, script_arguments)
    environment = {**os.environ, "PORTS": ",".join(map(str, ports))}
    environment["BENCH_HEADERS"] = headers
    environment["BENCH_TOKEN"] = token or (security.token if security else "")
    done = subprocess.run(command, capture_output=True, text=True, check=True, env=environment)
    result = json.loads(done.stdout.strip().splitlines()[-1])
    if result["refused"] or result["broken"]:
        print(f"  note: {result['refused']} refused, {result['broken']} broken", file=sys.stderr)
    return result


def fill(system, connections=16):
    """Writes every key once at least, however busy the machine is."""
    seconds = 2
    while True:
        done = wrk(system.ports()[:1], seconds, connections, system.kind, "fill", KEYS, VALUE_BYTES)
        if done["requests"] >= KEYS + connections:
            return
        seconds *= 2


def run_load(system, ports, seconds, connections, *script_arguments):
    """One run: rate, latencies, and the CPU time of all servers per successful request."""
    before = cpu_seconds(system.pids())
    sender = {"token": system.token, "headers": system.headers} if hasattr(system, "token") else {}
    result = wrk(ports, seconds, connections, *script_arguments, **sender)
    succeeded = max(1, result["requests"] - result["refused"])
    return {
        "rate": succeeded / result["seconds"],
        **{name: result[name] for name in ("p50_us", "p99_us", "p999_us")},
        "cpu_us": (cpu_seconds(system.pids()) - before) * 1e6 / succeeded,
        "failed": result["refused"] + result["broken"],
    }


def ports_of(system: Any, through: str) -> list[int]:
    leader, *followers = system.ports()
    return {"leader": [leader], "follower": followers[:1], "spread": [leader, *followers]}[through]


def measure(system, operation, through, connections, seconds):
    """run_load() on one group."""
    ports = ports_of(system, through)
    return run_load(system, ports, seconds, connections, system.kind, operation, KEYS, VALUE_BYTES)


def middle(results, field):
    return statistics.median(result[field] for result in results)


def use_folder(folder):
    """Where the state of all nodes goes."""
    if folder:
        pathlib.Path(folder).mkdir(parents=True, exist_ok=True)
        tempfile.tempdir = folder


def require(*tools):
    if missing := [tool for tool in tools if shutil.which(tool) is None]:
        sys.exit(f"{', '.join(missing)} missing; run scripts/deps build bench")


def servers(arguments, program="multiraft"):
    """NAME=FOLDER of --server, or the release build of this checkout."""
    pairs = [argument.split("=", 1) for argument in arguments] or [["multiraft", harness.BIN]]
    if any(len(pair) != 2 for pair in pairs):
        sys.exit("write --server as NAME=FOLDER")
    for _, folder in pairs:
        if not (pathlib.Path(folder) / program).exists():
            sys.exit(f"no {program} in {folder}; build it first")
    return pairs
