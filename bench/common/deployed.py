"""multiraft as the production checklist recommends it, for the comparisons with other systems.

Three nodes in three zones use TLS, the load comes from a user with the role `writer`, and a backup
agent keeps a continuous backup with its default options. postgres.py and etcd_cluster.py have the
counterparts. With --plain, each of the three leaves out TLS, users and the backup.
"""

import argparse
import contextlib
import os
import pathlib
import subprocess
import sys
from collections.abc import Iterable, Sequence
from typing import Any

import harness
import load
import sharded
from delay_relay import Relay

ZONES = "abc"
# The client libraries send these with every request.
LIBRARY_HEADERS = "Multiraft-Leader-Wait: 250\r\nMultiraft-Timeout: 29500\r\n"


def add_flag(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--plain", action="store_true",
                        help="run all systems without TLS, users and backups")


class Deployment(load.Multiraft):
    """The keyspace is split at `boundaries`, and the nodes lead its ranges in turn.

    If it `is_distant`, the nodes reach each other through `relay`, which also leads to their APIs.
    """

    kind = "keyspace"

    def __init__(self, name: str, bin_dir: str, flags: Iterable[str], *, is_plain: bool,
                 boundaries: Sequence[str] = (), is_distant: bool = False) -> None:
        super().__init__(name, bin_dir, [*sharded.FIXED, *flags],
                         security=None if is_plain else "strict")
        self.boundaries = boundaries
        self.is_distant = is_distant
        self.relay: Relay | None = None
        self.agent: subprocess.Popen[bytes] | None = None
        self.ca_file: pathlib.Path | None = None
        self.token_file: pathlib.Path | None = None
        self.headers = LIBRARY_HEADERS

    def start(self, nodes: int = load.NODES) -> None:
        harness.BIN = self.bin_dir
        for number in range(nodes):
            zone = ZONES[number % len(ZONES)]
            self.cluster.add(number + 1, self.cluster.nodes.get(1), [f"-labels=zone={zone}"])
        if self.is_distant:
            self.relay = Relay(port for node in self.cluster
                               for port in (node.raft_port, node.api_port))
            for node in self.cluster:
                node.flags.append(f"-advertise_raft=127.0.0.1:{self.relay.ports[node.raft_port]}")
        self.cluster.start_added()
        sharded.wait_replicated(self.cluster)
        sharded.split(self.cluster[1], self.boundaries)
        sharded.spread_leaders(self.cluster)
        cluster_id = sharded.must(self.cluster[1], "GET", "/readyz").headers["Multiraft-Cluster"]
        self.headers += f"Multiraft-Cluster: {cluster_id}\r\n"
        if self.cluster.security:
            self.ca_file = self.cluster.security.ca_file
            self.token_file = self._create_user("application", "writer:sharded")
            self.token = self.token_file.read_text().strip()
            self._start_backup()

    def ports(self) -> list[int]:
        """That of the first range's leader comes first."""
        leader = self.cluster[sharded.ranges(self.cluster[1])[0]["leader"]]
        return [node.api_port for node in (leader, *self.cluster.others(leader))]

    def pids(self) -> list[int]:
        """Includes the backup agent, because its CPU time belongs to the cost of a write."""
        if not self.agent:
            return list(super().pids())
        self._require_agent()
        return [*super().pids(), self.agent.pid]

    def client_options(self) -> dict[str, Any]:
        """The credentials, by their names in the Python library."""
        return {"ca": str(self.ca_file), "token_file": str(self.token_file)} if self.token else {}

    def close(self) -> None:
        if self.agent:
            self.agent.kill()
            self.agent.wait()
        super().close()
        if self.relay:
            self.relay.close()

    def _ctl(self, token_file: pathlib.Path, *words: object) -> list[str]:
        endpoints = ",".join(node.url for node in self.cluster)
        options = ("--endpoints", endpoints, "--cacert", self.ca_file, "--token-file", token_file)
        return [str(word) for word in (self.bin_dir / "multiraftctl", *options, *words)]

    def _create_user(self, name: str, grant: str) -> pathlib.Path:
        """Returns the file with its token."""
        assert self.cluster.security
        admin = self.cluster.security.path / "admin.token"
        subprocess.run(self._ctl(admin, "user", "set", name, grant), check=True,
                       stdout=subprocess.DEVNULL)
        token_file = pathlib.Path(self.cluster.folder, f"{name}.token")
        token_file.touch(0o600)
        token_file.write_bytes(subprocess.check_output(self._ctl(admin, "token", "create", name)))
        return token_file

    def _start_backup(self) -> None:
        location = self.cluster.folder / "backups"
        command = self._ctl(self._create_user("agent", "backup"), "backup", "follow", location)
        self.agent = harness.launch(command, self.cluster.folder / "agent.log",
                                    {"TMPDIR": os.fspath(self.cluster.folder)})

        def has_base() -> bool:
            self._require_agent()
            return any(location.glob("changes/*/SAVED"))

        # Writes are more expensive while a base is being saved.
        harness.eventually(has_base, "the first base of the backup", load.SLOW_REQUEST_S)

    def _require_agent(self) -> None:
        if self.agent and self.agent.poll() is not None:
            sys.exit("the backup agent has exited:\n"
                     + (self.cluster.folder / "agent.log").read_text()[-2000:])


def of_each_build(options: argparse.Namespace, boundaries: Sequence[str] = (),
                  is_distant: bool = False) -> list[Deployment]:
    return [Deployment(name, path, options.flag, is_plain=options.plain, boundaries=boundaries,
                       is_distant=is_distant) for name, path in load.servers(options.server)]


class CpuMeter:
    """Counts the CPU time of a system from now on. PostgreSQL's processes come and go."""

    def __init__(self, system: Any) -> None:
        self.system = system
        self.before = self._by_pid()

    def seconds(self) -> float:
        return sum(now - self.before.get(pid, 0) for pid, now in self._by_pid().items())

    def _by_pid(self) -> dict[int, float]:
        times = {}
        for pid in self.system.pids():
            with contextlib.suppress(OSError):
                times[pid] = load.cpu_seconds([pid])
        return times
