"""Runs real nodes on this machine: processes, ports, readiness, logs.

Every process is started from the main thread and ends with it (PDEATHSIG), every port is chosen
free, and every wait is for a condition with a deadline that fails the test loudly.
"""

import os
import pathlib
import random
import re
import signal
import socket
import subprocess
import time

import http_client
import scratch
from clock import SLOWDOWN
from security import Directory

ROOT = pathlib.Path(__file__).resolve().parents[2]
BIN = pathlib.Path(os.environ.get("MULTIRAFT_BIN_DIR", ROOT / "build/release/bin"))

# Generous: they only decide how long a broken build takes to say so.
READY_DEADLINE_S = 30
STOP_DEADLINE_S = 10  # This one is a promise of the command line interface.
PROGRESS_DEADLINE_S = 30

# For clusters in which no node fails: a busy machine does not make their leaders change.
STEADY_ELECTION_MS = 4000
STEADY = (f"-election_ms={STEADY_ELECTION_MS}",)

# Answers of a member during an election, or before it has its replica of a new group.
NOT_YET = (307, 503, 504)

NOT_A_FOUNDER = re.compile(r"--?(join|force_new_|config)")


def eventually(condition, what, deadline_s=PROGRESS_DEADLINE_S, interval_s=0.02):
    """Returns the first true value of condition(); fails after the deadline."""
    deadline_s *= SLOWDOWN
    end = time.monotonic() + deadline_s
    while True:
        value = condition()
        if value:
            return value
        if time.monotonic() > end:
            raise AssertionError(f"not within {deadline_s} s: {what}")
        time.sleep(interval_s)


def is_overloaded(answer):
    """A busy machine can cause this refusal for any request, which has then not been applied."""
    return answer.status == 429 and (not answer.body or b'"overloaded"' in answer.body)


def reserve(kind, numbers):
    """Reserves one of `numbers` within this network namespace: (number, reservation).

    The reservation is a socket with an abstract name. It lasts until it is closed or the process
    ends, and leaves no file behind.
    """
    reservation = socket.socket(socket.AF_UNIX)
    for number in random.SystemRandom().sample(numbers, len(numbers)):
        try:
            reservation.bind(f"\0multiraft-test-{kind}-{number}")
            return number, reservation
        except OSError:
            continue
    raise AssertionError(f"every {kind} is reserved")


def is_free(port):
    """For TCP and for UDP: gossip uses the number of the Raft port."""
    for protocol in (socket.SOCK_STREAM, socket.SOCK_DGRAM):
        with socket.socket(socket.AF_INET, protocol) as probe:
            try:
                probe.bind(("0.0.0.0", port))
            except OSError:
                return False
    return True


class Ports:
    """Free ports below the range that the kernel gives to outgoing connections.

    They come from reserved blocks, because the port of a node that is down looks free to others.
    """

    BLOCKS = range(12000, 32000, 100)

    def __init__(self):
        self.reservations = []
        self.unused = iter(())

    def take(self):
        while True:
            for port in self.unused:
                if is_free(port):
                    return port
            first, reservation = reserve("port block", self.BLOCKS)
            self.reservations.append(reservation)
            self.unused = iter(range(first, first + self.BLOCKS.step))


PORTS = Ports()


class Node:
    """One server process and what outlives it: ports, state directory, log."""

    def __init__(self, folder, node_id, flags=(), host="127.0.0.1", network=None, light=False):
        self.id = node_id
        self.namespace = network.namespace(node_id) if network else None
        if network:
            host = network.address(node_id)
        self.address = network.address(node_id) if network else "127.0.0.1"
        self.raft_port = PORTS.take()
        self.api_port = PORTS.take()
        self.host = host  # "" starts it with `:PORT`, else with HOST:PORT.
        self.state_dir = folder / str(node_id)
        self.log_path = folder / f"{node_id}.log"
        self.flags = list(flags)
        self.light = light  # See Cluster.
        self.bin = BIN  # The folder of its program.
        self.env = {}  # Further environment variables.
        self.join = None
        self.initializes = True  # Whether start() does what `multiraft -init` would, if needed.
        self.security = None  # See secure().
        self.security_mode = None
        self.process = None

    @property
    def raft_address(self):
        return f"{self.host}:{self.raft_port}"

    @property
    def url(self):
        return f"{'https' if self.security else 'http'}://{self.address}:{self.api_port}"

    def secure(self, directory, mode="strict"):
        """From its next start on; requests of the harness use TLS and the admin's token."""
        self.security = http_client.SECURE_PORTS[self.api_port] = directory
        self.security_mode = mode
        return self

    def command(self):
        command = ["ip", "netns", "exec", self.namespace] if self.namespace else []
        command += [
            str(self.bin / "multiraft"),
            f"-state_dir={self.state_dir}",
            "-raft",
            self.raft_address,
            "-api",
            f"{self.host}:{self.api_port}",
            "-id",
            str(self.id),
        ]
        if self.join:
            command += ["-join", self.join]
        if self.security:
            command += [f"-security_dir={self.security.path}"]
            command += [f"-security_mode={self.security_mode}"]
        return command + self.flags

    def start(self, extra=()):
        assert self.process is None or self.process.poll() is not None
        command = self.command() + list(extra)
        if self.light and not self.state_dir.exists():
            # A founder waits a second for nodes of a cluster whose disk it may have lost. A node
            # that is started for the first time has lost none.
            if self.process is None and not any(map(NOT_A_FOUNDER.match, map(str, command))):
                command.append("-bootstrap")
            # The server keeps a reserve file that it finds, and otherwise writes 256 MiB of zeros.
            # Small disks are mounted at the state directory, so they get a real one.
            self.state_dir.mkdir(parents=True)
            (self.state_dir / "reserve").touch()
        if self.initializes and self.needs_init(list(map(str, command))):
            # This saves a process, and earlier releases ignore the file.
            self.state_dir.mkdir(parents=True, exist_ok=True)
            (self.state_dir / "init").touch()
        env = {"MULTIRAFT_LOG_SEGMENT_MB": "13"} if self.light else {}  # A flag overrides it.
        if self.namespace and self.security_mode != "strict":
            env["MULTIRAFT_INSECURE"] = "true"  # Earlier releases would refuse the flag.
        self.process = launch(command, self.log_path, {**env, **self.env})
        return self

    def needs_init(self, command):
        if "-replace_lost_disk" in command:
            return True
        is_founder = not self.join and not (self.state_dir / "node").exists()
        return is_founder and self.host not in ("", "127.0.0.1")

    def is_alive(self):
        return self.process is not None and self.process.poll() is None

    def is_ready(self):
        return self.passes("/readyz")

    def is_listening(self):
        return self.passes("/livez")

    def passes(self, probe):
        assert self.is_alive(), f"node {self.id} ended with {self.process.poll()}\n{self.tail()}"
        try:
            return self.request("GET", probe, timeout=2).status == 200
        except OSError:
            return False

    def wait_ready(self, deadline_s=READY_DEADLINE_S):
        eventually(self.is_ready, f"node {self.id} ready", deadline_s)
        return self

    def wait_exit(self, deadline_s=PROGRESS_DEADLINE_S):
        deadline_s *= SLOWDOWN
        try:
            return self.process.wait(deadline_s)
        except subprocess.TimeoutExpired:
            raise AssertionError(f"node {self.id} runs on after {deadline_s} s") from None

    def signal(self, number):
        self.process.send_signal(number)

    def kill(self):
        if self.is_alive():
            self.process.kill()
            self.process.wait()

    def stop(self):
        """SIGTERM; returns the exit status."""
        self.signal(signal.SIGTERM)
        return self.wait_exit(STOP_DEADLINE_S)

    def wait_logged(self, text):
        """Lines reach the log some time after the answers that they belong to."""
        eventually(
            lambda: text in self.log_path.read_text(errors="replace"),
            f"node {self.id} logs {text!r}",
        )

    def tail(self, lines=25):
        try:
            text = self.log_path.read_text(errors="replace").splitlines()
        except OSError:
            return "(no log)"
        return "\n".join(f"  [{self.id}] {line}" for line in text[-lines:])

    # --- HTTP --------------------------------------------------------------------------------

    def request(self, method, path, body=None, headers=None, timeout=10):
        return http_client.request(
            self.api_port, method, path, body, headers, timeout, host=self.address
        )

    def put(self, group, key, value):
        return self.request("PUT", f"/{group}", {"Key": key, "Value": value})

    def get(self, group, key):
        return self.request("GET", f"/{group}/{http_client.quote(key)}")

    def delete(self, group, key):
        return self.request("DELETE", f"/{group}/{http_client.quote(key)}")

    def ask(self, method, path, body=None, headers=None, timeout=40, again=(503, 504),
            deadline_s=PROGRESS_DEADLINE_S):
        """The first definite response: retries while an election or an overload is in the way.

        After a 504 it may have been applied. Pass again=(503,) if applying it twice matters.
        """
        end = time.monotonic() + deadline_s * SLOWDOWN
        while True:
            answer = self.request(method, path, body, headers, timeout)
            if answer.status not in again and not is_overloaded(answer):
                return answer
            assert time.monotonic() < end, f"node {self.id}, {method} {path}: still {answer}"
            print(f"node {self.id}, {method} {path} is repeated after {answer.body[:300]!r}")
            time.sleep(0.1)

    def write(self, group, key, value):
        """A put that has to be acknowledged, though not at the first attempt."""
        answer = self.ask("PUT", f"/{group}", {"Key": key, "Value": value}, again=NOT_YET)
        assert answer.status == 204, answer

    def read(self, group, key):
        """The first definite answer to a get. A stale or missing value gets no second chance."""
        return self.ask("GET", f"/{group}/{http_client.quote(key)}", again=NOT_YET)

    def metric(self, name):
        """The value of one series, such as 'multiraft_range_merges_total{outcome="merged"}'."""
        lines = self.request("GET", "/metrics").text().splitlines()
        values = [line[len(name) + 1 :] for line in lines if line.startswith(name + " ")]
        assert values, f"node {self.id} has no metric {name}"
        return float(values[0])

    def members(self, group):
        answer = self.request("GET", f"/{group}/mgmt/nodes")
        assert answer.status == 200, answer
        return answer.json()

    def remove_member(self, group, node_id):
        """Retries only after a 503, because a second removal of the same member returns 404."""
        answer = self.ask("DELETE", f"/{group}/mgmt/nodes/{node_id}", again=(503,))
        assert answer.status == 200, answer

    def wait_nodes(self, ids):
        """Until it lists exactly these nodes. The list follows the registry and gossip."""
        eventually(
            lambda: [n["id"] for n in self.request("GET", "/v1/nodes").json()["nodes"]] == ids,
            f"node {self.id} lists the nodes {ids}",
        )

    def leader_of(self, group):
        """The id of the leader that this node knows of, or None."""
        answer = self.request("GET", f"/{group}/mgmt/nodes")
        if answer.status != 200:
            return None
        return next((m["id"] for m in answer.json() if m.get("leader")), None)


def launch(command, log_path, env=None):
    """A process that ends with this one, even if this one is killed."""
    log_path.parent.mkdir(parents=True, exist_ok=True)
    with open(log_path, "ab") as log:
        return subprocess.Popen(
            ["setpriv", "--pdeathsig", "KILL", "--", *command],
            stdin=subprocess.DEVNULL,
            stdout=log,
            stderr=subprocess.STDOUT,
            env=None if env is None else {**os.environ, **env},
        )


class Cluster:
    """A folder of nodes. close() ends them and removes it.

    `light` nodes are cheap to start: their state is in memory if possible, with the smallest log
    segments and an empty reserve file, and the first one creates its cluster without waiting. Other
    nodes run on a disk as they would for a user.
    With `security`, "strict" or "permissive", they share a new security directory.
    """

    def __init__(self, flags=(), host="127.0.0.1", network=None, light=False, security=None):
        self.folder = scratch.create(on_disk=not light)
        self.security_mode = security
        self.security = Directory(self.folder / "security", BIN) if security else None
        self.light = light
        self.flags = list(flags)
        self.host = host
        self.network = network  # networks.Network: each node in a namespace of its own.
        self.nodes = {}

    def __getitem__(self, node_id):
        return self.nodes[node_id]

    def __iter__(self):
        return iter(self.nodes.values())

    def add(self, node_id, join=None, flags=()):
        """A node that is not started yet. `join` is a node, or None for the first one."""
        flags = self.flags + list(flags)
        node = Node(self.folder, node_id, flags, self.host, self.network, self.light)
        node.join = join.raft_address if join else None
        if self.security:
            node.secure(self.security, self.security_mode)
        self.nodes[node_id] = node
        return node

    def start(self, count=3):
        """`count` nodes at once, all in group 1. Group 0 and the first range are complete."""
        first = self.add(1)
        for node_id in range(2, count + 1):
            self.add(node_id, join=first)
        return self.start_added()

    def start_added(self):
        """Like start(), for nodes that were added with the ids from 1 on."""
        for node in self:
            node.start()
        return self.wait_formed()

    def wait_formed(self):
        """Until groups 0 and 1 and the only range of a new cluster have their voters.

        They grow independently. Until then, the loss of one node or disk can stop any of them.
        """
        count = len(self.nodes)
        has_zones = any("zone=" in str(flag) for node in self for flag in node.flags)
        self.wait_ready()
        if count == 2:
            self.wait_pair(1)
        elif has_zones:
            # Uneven zones leave some nodes as learners.
            self.wait_members(1, count)
        else:
            self.wait_voters(1, range(1, count + 1))
        if count >= 3 and not has_zones:
            self.wait_range_voters()
        self.wait_placed(min(count, 3))
        if count >= 3:
            self.wait_registry(5 if count >= 5 else 3)
        return self

    def wait_pair(self, group):
        """Until nodes 1 and 2 are the members. From cluster version 7 on, node 2 is a learner."""

        def has_both(node):
            answer = node.request("GET", f"/{group}/mgmt/nodes")
            members = answer.json() if answer.status == 200 else []
            return [m["id"] for m in members] == [1, 2] and any(m.get("leader") for m in members)

        eventually(lambda: has_both(self[1]) and has_both(self[2]), f"group {group} has both nodes")

    def give_both_a_vote(self, group=1):
        """Makes the group depend on nodes 1 and 2."""
        self.wait_pair(group)
        if any(member["type"] != "voter" for member in self[1].members(group)):
            answer = self[1].ask("PUT", f"/v1/groups/{group}/members", [1, 2])
            assert answer.status in (200, 202), answer
        self.wait_voters(group, [1, 2])
        return self

    def wait_members(self, group, count):
        """Until the group has that many members, and at least three of them vote."""

        def complete():
            members = self[1].request("GET", f"/v1/groups/{group}").json().get("members", [])
            voters = sum(member["type"] == "voter" for member in members)
            return len(members) == count and voters >= min(count, 3)

        eventually(complete, f"group {group} has {count} members")

    def wait_registry(self, voters):
        """Until group 0 has that many voters. Before that, one failure can stop it."""

        def grown():
            members = self[1].request("GET", "/v1/groups/0").json().get("members", [])
            return sum(member["type"] == "voter" for member in members) >= voters

        eventually(grown, f"group 0 has {voters} voters")

    def wait_ready(self):
        for node in self:
            node.wait_ready()

    def wait_range_voters(self):
        """A range has one voter and two learners before it promotes both of them."""

        def promoted():
            answer = self[1].request("GET", "/v1/ranges")
            if answer.status != 200:
                return answer.status == 404  # Benchmarks compare with builds that have no ranges.
            return all(sum(member["type"] == "voter" for member in each["members"]) >= 3
                       for each in answer.json()["ranges"])

        eventually(promoted, "three voters in each range")

    def wait_placed(self, replicas):
        """Until ranges have confirmed that many replicas to the registry, each in its role."""

        def placed():
            answer = self[1].request("GET", "/v1/placement")
            if answer.status != 200:
                return answer.status == 404  # Benchmarks compare with builds that have no ranges.
            nodes = answer.json()["nodes"]
            return sum(node["replicas"] - node["incoming"] for node in nodes) >= replicas

        eventually(placed, f"{replicas} replicas of ranges")

    def wait_voters(self, group, ids):
        """Until every node of `ids` says that exactly these are voters and who leads."""
        wanted = list(ids)

        def agreed():
            for node_id in wanted:
                try:
                    answer = self[node_id].request("GET", f"/{group}/mgmt/nodes")
                except ConnectionError:  # It is starting, perhaps after giving up its replicas.
                    return False
                if answer.status != 200:
                    return False
                members = answer.json()
                if [m["id"] for m in members if m["type"] == "voter"] != wanted:
                    return False
                if not any(m.get("leader") for m in members):
                    return False
            return True

        eventually(agreed, f"group {group} has voters {wanted}")

    def wait_serving(self, group, ids):
        """Until these members serve a new group. Its creation only waits for a majority."""
        path = f"/v1/groups/{group}/kv?limit=1"
        for node_id in ids:
            eventually(
                lambda node=self[node_id]: node.request("GET", path).status == 200,
                f"node {node_id} serves group {group}",
            )

    def leader(self, group=1):
        """The node that leads, once a live one says so and is it itself."""

        def find():
            for node in self:
                if node.is_alive() and node.leader_of(group) == node.id:
                    return node
            return None

        return eventually(find, f"group {group} has a leader")

    def followers(self, group=1):
        return self.others(self.leader(group))

    def others(self, node):
        """The running nodes except this one. Unlike followers(), it does not look for the leader
        again, which may have changed since the caller got it."""
        return [other for other in self if other is not node and other.is_alive()]

    def kill_all(self):
        """kill -9 for all, without a pause in between."""
        for node in self:
            if node.is_alive():
                node.process.kill()
        for node in self:
            node.process.wait()

    def close(self, failed=False):
        for node in self:
            if node.is_alive():
                node.signal(signal.SIGCONT)  # A stopped process would not even take SIGKILL's wait.
                node.process.kill()
                node.process.wait()
        if failed:
            for node in self:
                print(node.tail())
        scratch.remove(self.folder, failed)


def run_to_exit(flags, env=None, deadline_s=PROGRESS_DEADLINE_S):
    """A server that is expected to end by itself: (exit status, what it said)."""
    done = subprocess.run(
        [str(BIN / "multiraft"), *flags],
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        timeout=deadline_s * SLOWDOWN,
        env=None if env is None else {**os.environ, **env},
        check=False,
    )
    return done.returncode, done.stdout.decode(errors="replace")


def curl(*arguments):
    """curl as a person types it: (exit status of curl, HTTP status, body)."""
    done = subprocess.run(
        ["curl", "-sS", "--max-time", str(20 * SLOWDOWN), "-w", "\n%{http_code}", *arguments],
        capture_output=True,
        text=True,
        check=False,
    )
    body, _, status = done.stdout.rpartition("\n")
    return done.returncode, int(status or 0), body
