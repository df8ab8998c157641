"""The continuous backup of the drill, and its restore into new clusters."""

import contextlib
import datetime
import json
import os
import subprocess
import time
from collections.abc import Iterator

import invariants
from contents import SHARDED, describe_difference, group_space, read_items
from deployment import PATIENCE_S, Finding, wait_until
from following import if_known
from harness import Cluster, Node, launch
from zoned_cluster import EXPLICIT_GROUP, ZonedCluster

INTERVALS = ("--every", "2s", "--base-every", "2m", "--groups-every", "10s", "--keep", "5m")
INSPECTION_S = 3


def time_text(seconds: float) -> str:
    return datetime.datetime.fromtimestamp(seconds, datetime.timezone.utc).isoformat()


class Follower:
    def __init__(self, cluster: ZonedCluster, settings: dict[str, str]) -> None:
        """`settings` has the variables that it connects with."""
        self.cluster = cluster
        key = cluster.directory / "backup.key"
        key.write_text(os.urandom(32).hex())
        self.location = (str(cluster.directory / "continuous"), "--key-file", str(key))
        command = [str(cluster.binaries / "multiraftctl"), "backup", "follow", *self.location]
        command += [*INTERVALS, *if_known(cluster.binaries, "follow", "--allow-short-keep")]
        self.process = launch(command, cluster.directory / "follower.log", settings)
        self.newest = self.inspected = time.monotonic()

    def require_running(self) -> None:
        if (status := self.process.poll()) is not None:
            raise Finding(f"the follower has exited with status {status}; see follower.log")

    def stop(self) -> None:
        self.process.kill()
        self.process.wait()

    def newest_restore_point(self) -> float:
        """On the monotonic clock. Until the first one, it is the start of the follower."""
        if time.monotonic() - self.inspected >= INSPECTION_S:
            if times := self.restorable():
                age_s = time.time() - datetime.datetime.fromisoformat(times["keys"]).timestamp()
                self.newest = time.monotonic() - age_s
            self.inspected = time.monotonic()
        return self.newest

    def restorable(self) -> dict[str, str]:
        """The times that a restore to the present would return to; empty if there are none."""
        done = subprocess.run(
            [str(self.cluster.binaries / "multiraftctl"), "--output", "json", "backup", "inspect",
             *self.location, "--at", time_text(time.time())],
            capture_output=True, text=True, timeout=PATIENCE_S, check=False)
        if done.returncode:
            return {}
        return {key: json.loads(done.stdout)[key] for key in ("keys", "groups_from")}

    def covers(self, moment: float) -> bool:
        """True if keys and groups of a restore to the present would both be from after `moment`."""
        self.require_running()
        times = self.restorable().values()
        return bool(times) and datetime.datetime.fromisoformat(min(times)).timestamp() > moment

    def await_point(self) -> float:
        """The time of a restore point after this call. Any other time may lie in a gap."""
        began = point = time.time()

        def has_point() -> bool:
            nonlocal point
            self.require_running()
            if times := self.restorable():
                point = datetime.datetime.fromisoformat(times["keys"]).timestamp()
            return point > began

        wait_until(has_point, "the follower makes no restore point")
        return point

    @contextlib.contextmanager
    def restored(self, *options: str) -> Iterator[Node]:
        """A new secure cluster of one node, whose certificate is from the former CA."""
        target = Cluster(["-workers=1", "-etcd=127.0.0.1"], light=True)
        target.security = self.cluster.admin
        target.security_mode = "strict"
        directory = target.folder / "security"
        self.cluster.admin.run("node", "--out", str(directory), "--hosts", "127.0.0.1")
        node = target.add(1, flags=[f"-security_dir={directory}"])
        node.bin = self.cluster.binaries
        try:
            node.start().wait_ready()
            users = if_known(self.cluster.binaries, "restore", "--add-users")
            words = ("backup", "restore", *self.location, "--yes", *users, *options)
            done = subprocess.run(self.cluster.command_line(node.url, words), text=True,
                                  capture_output=True, timeout=10 * PATIENCE_S, check=False)
            if done.returncode:
                raise Finding(f"the restore exits with {done.returncode}: {done.stderr}")
            yield node
        finally:
            target.close()

    def check_restores(self, busy_at: float) -> None:
        """The applications have ended, and were still working at `busy_at`."""
        source, ended = self.cluster.running[0], time.time()
        source.ask("PUT", "/v1/kv/ended", b"")
        wait_until(lambda: self.covers(ended), "the follower does not catch up")
        self.stop()
        self.cluster.run("backup", "verify", *self.location)
        with self.restored("--at", time_text(busy_at)) as node:
            items = read_items(node, SHARDED)
            invariants.check_restored({key.decode(): i.value or b"" for key, i in items.items()})
        with self.restored() as node:
            for space in SHARDED, group_space(EXPLICIT_GROUP):
                ours, theirs = (
                    {key: item for key, item in read_items(each, space).items()
                     if not item.expires_at} for each in (source, node))
                if ours != theirs:
                    raise Finding(f"the restore differs: {describe_difference(ours, theirs)}")
            wait_until(lambda: self.counter_at(node) is not None, "the restored store is closed")
            if self.counter_at(node) != self.counter_at(source):
                raise Finding("the restored store has another counter")
        self.cluster.say("the restored clusters keep the invariants")

    def counter_at(self, node: Node) -> str | None:
        with contextlib.suppress(OSError):
            status, body = self.cluster.call_store(node, "range", "counter")
            if status == 200:
                return str(json.loads(body)["kvs"][0]["value"])
        return None
