"""The five nodes of a run: their flags, and what must be read from a process before it ends."""

import contextlib
import pathlib
import re
import signal
import subprocess

import scratch
from aging import table_files
from contents import assert_no_reported_difference
from harness import Cluster, Node
from model import require
from networks import Network
from power import PoweredDisks

# How long anything may take. It only decides when a run that is stuck says so.
PATIENCE_S = 180
NODES = 5
MEMORY_MB = 512
FLAGS = (
    f"-memory_mb={MEMORY_MB}",
    "-workers=2",
    "-leases",
    "-range_max_mb=2",
    "-log_keep_entries=50",  # A node that was away often needs snapshots.
    "-compare_every_s=5",
)
COUNTERS = {
    "read from a cold cache": "multiraft_cold_reads_total",
    "snapshot installed": "multiraft_snapshots_installed_total",
    "request forwarded to a range": "multiraft_router_forwards_total",
    "equal hashes of replicas": "multiraft_states_equal_total",
}


def can_age(programs: pathlib.Path) -> bool:
    """Older programs lack the flags for that."""
    usage = subprocess.run([programs / "multiraft", "-help"], capture_output=True, check=True)
    return b"-engine_table_kb" in usage.stdout


class Servers:
    """For the main thread, with which the processes end."""

    def __init__(
        self,
        programs: pathlib.Path,
        flags: list[str],
        disk_mb: int = 0,
        secure: bool = False,
        network: Network | None = None,
    ) -> None:
        self.programs = programs
        self.flags = [*FLAGS, *flags]
        self.security_mode = "strict" if secure else None
        self.network = network
        self.cluster = Cluster(
            self.flags, "127.0.0.1", network, light=True, security=self.security_mode
        )
        self.nodes: list[Node] = []
        self.has_small_disks = disk_mb > 0
        self.disks = contextlib.ExitStack()
        for number in range(1, NODES + 1):
            node = self.cluster.add(number, self.cluster.nodes.get(1))
            node.bin = programs
            self.nodes.append(node)
            if disk_mb:
                self.disks.enter_context(scratch.small_disk(node.state_dir, disk_mb))
        self.powered_disks: PoweredDisks | None = None
        self.peak_memory_mb = 0
        self.peak_files = 0
        self.peak_table_bytes = 0
        self.counts = dict.fromkeys(COUNTERS, 0)

    def use_powered_disks(self) -> None:
        """Before the first start."""
        self.powered_disks = PoweredDisks(self.cluster.folder, len(self.nodes))
        self.disks.callback(self.powered_disks.close)
        for node, path in zip(self.nodes, self.powered_disks.paths, strict=True):
            node.state_dir = path / "state"

    def start(self, nodes: list[Node]) -> None:
        for node in nodes:
            node.start()
        for node in nodes:
            node.wait_ready(PATIENCE_S)

    def start_cluster(self) -> None:
        self.start(self.nodes)
        self.cluster.wait_voters(1, range(1, NODES + 1))
        self.cluster.wait_placed(3)
        self.cluster.wait_registry(NODES)

    def have_transactions_across_ranges(self) -> bool:
        """Older programs have none."""
        return "multiraft_transaction_locks" in self.nodes[0].request("GET", "/metrics").text()

    def inspect(self, node: Node) -> None:
        assert node.process
        require(node.is_alive(), f"node {node.id} has ended with {node.process.returncode}")
        assert_no_reported_difference(node)
        status = pathlib.Path(f"/proc/{node.process.pid}/status").read_text()
        memory_mb = int(re.findall(r"VmHWM:\s*(\d+) kB", status)[0]) >> 10
        self.peak_memory_mb = max(self.peak_memory_mb, memory_mb)
        self.peak_files = max(self.peak_files, table_files(node))
        table_bytes = int(node.metric("multiraft_engine_disk_bytes"))
        self.peak_table_bytes = max(self.peak_table_bytes, table_bytes)

    def account(self, node: Node) -> None:
        """Once per process, since its counters end with it."""
        self.inspect(node)
        for name, metric in COUNTERS.items():
            self.counts[name] += int(node.metric(metric))

    def stop(self, node: Node) -> None:
        self.account(node)
        node.signal(signal.SIGTERM)
        status = node.wait_exit(PATIENCE_S)
        require(status == 0, f"node {node.id} stops with status {status}")

    def kill(self, nodes: list[Node]) -> None:
        for node in nodes:
            self.account(node)
        for node in nodes:
            node.signal(signal.SIGKILL)
        for node in nodes:
            node.wait_exit(PATIENCE_S)

    def close(self, failed: bool) -> None:
        for node in self.nodes:
            node.kill()
        self.disks.close()
        self.cluster.close(failed)
