"""A node under the limits of a control group, and on a name with several addresses.

Files of the test stand in for those of the system, in a mount namespace of the node.
"""

import os
import pathlib
import shlex
import socket

import http_client
import pytest
from harness import eventually, launch

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="mount namespaces need root")

SMALL = str(600 << 20)
ONE_PROCESSOR = {"cpu/a/cpu.cfs_quota_us": "50000", "cpu/a/cpu.cfs_period_us": "100000"}


def start_with(node, mounts):
    """`mounts`: path in the node's view -> the test's file or directory."""
    script = "".join(f"mount --bind {shlex.quote(str(own))} {at}; " for at, own in mounts.items())
    node.state_dir.mkdir()
    (node.state_dir / "reserve").touch()
    if node.needs_init(node.command()):
        (node.state_dir / "init").touch()
    command = ["unshare", "-m", "sh", "-ec", script + 'exec "$@"', "sh", *node.command()]
    node.process = launch([*command, "-log_segment_mb=13"], node.log_path)
    return node.wait_ready()


@pytest.mark.skipif(len(os.sched_getaffinity(0)) < 2, reason="needs two processors")
@pytest.mark.parametrize(
    ("membership", "files", "is_limited"),
    [
        ("0::/a/b", {"a/b/cpu.max": "max 100000", "a/memory.high": "max"}, False),
        ("0::/a/b", {"a/b/cpu.max": "150000 100000"}, False),
        ("0::/a/b", {"a/cpu.max": "100000 100000"}, True),
        ("0::/a/b", {"a/b/memory.high": SMALL}, True),
        ("4:memory:/a/b", {"memory/a/memory.limit_in_bytes": SMALL}, True),
        ("5:cpuset:/x\n3:cpu,cpuacct:/a", ONE_PROCESSOR, True),
    ],
)
def test_ControlGroup_LimitsTheWorkers(new_cluster, tmp_path, membership, files, is_limited):
    for name, text in {"own": membership, **files}.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text + "\n")
    mounts = {"/sys/fs/cgroup": tmp_path, "/proc/$$/cgroup": tmp_path / "own"}
    node = start_with(new_cluster().add(1), mounts)
    threads = pathlib.Path(f"/proc/{node.process.pid}/task").glob("*/comm")
    assert any(path.read_text() == "worker-1\n" for path in threads) != is_limited


def test_Name_IsListenedOnAtEveryAddress(new_cluster, tmp_path):
    own = ["127.0.0.1", "127.0.0.2"]
    lines = [f"{address} both\n" for address in (*own, own[0])]
    (tmp_path / "hosts").write_text("".join(lines))
    (tmp_path / "host.conf").write_text("multi on\n")
    mounts = {"/etc/hosts": tmp_path / "hosts", "/etc/host.conf": tmp_path / "host.conf"}
    node = start_with(new_cluster(host="both").add(1), mounts)
    for address in own:
        assert http_client.request(node.api_port, "GET", "/livez", host=address).status == 200
        socket.create_connection((address, node.raft_port), timeout=10).close()

    def gossip_addresses():
        with open("/proc/net/udp") as table:
            return [row for row in table if row.split()[1].endswith(f":{node.raft_port:04X}")]

    eventually(lambda: len(gossip_addresses()) == len(own), "gossip on both addresses")
