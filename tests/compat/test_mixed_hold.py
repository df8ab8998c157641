"""An upgrade is tried with its cluster version held, undone, repeated and finalized."""

import concurrent.futures
import contextlib
import itertools
import pathlib
import shutil
import signal
import subprocess
import threading
from collections.abc import Iterator

import multiraft
import pytest
from bank import TOTAL, Bank, total_at
from contents import SHARDED, compare_replicas, get_json, group_space, read_items, read_ranges
from following import Location, if_known
from harness import BIN, Cluster, Node, eventually
from history import BankConsumer, merge, split, values_of
from old_release import OLD, needs_old_release, old_version
from packing import recording_cluster
from security import Directory
from test_version_table import VERSIONS

HOLD = "MULTIRAFT_HOLD_CLUSTER_VERSION"
GROUP = 7
# Short logs make the nodes send Raft snapshots, and the comparisons hash the rows of both releases.
FLAGS = ["-workers=1", "-log_keep_entries=10", "-compare_every_s=2", "-heartbeat_ms=50",
         "-election_ms=1500"]

pytestmark = needs_old_release


class Writes:
    """An application of the client library. Each of its writes must succeed, and apply once."""

    def __init__(self, db: multiraft.Client) -> None:
        self.db = db
        self.rounds = 0
        self.closing = threading.Event()
        self.pool = concurrent.futures.ThreadPoolExecutor(1)
        self.running = self.pool.submit(self.work)

    def work(self) -> None:
        for number in itertools.count(1):
            if self.closing.wait(0.02):
                return
            self.db.put(f"log/{number:06}", "written")
            assert self.db.add("counter") == number
            assert self.db.group(GROUP).add("counter") == number
            self.db.transact(self.advance)
            self.rounds = number

    @staticmethod
    def advance(txn: multiraft.Transaction) -> None:
        """The two keys are in different ranges."""
        item = txn.get("a/transactions")
        txn.put("a/transactions", str(int(item.value) + 1 if item else 1))
        txn.add("z/transactions")

    def wait_progress(self) -> None:
        goal = self.rounds + 2
        eventually(lambda: self.running.done() or self.rounds >= goal, "further writes", 90)
        if self.running.done():
            self.running.result()

    def stop(self) -> None:
        self.closing.set()
        self.pool.shutdown()

    def check(self, node: Node) -> None:
        self.stop()
        self.running.result()
        values = values_of(read_items(node, SHARDED))
        for key in ("counter", "a/transactions", "z/transactions"):
            assert values[key] == str(self.rounds), key
        assert sum(key.startswith("log/") for key in values) == self.rounds
        assert values_of(read_items(node, group_space(GROUP)))["counter"] == str(self.rounds)


class Trial:
    """A secure cluster of the old release, with everything that it offers in use."""

    def __init__(self, cluster: Cluster, stack: contextlib.ExitStack) -> None:
        self.security = cluster.security = Directory(cluster.folder / "security", OLD)
        cluster.security_mode = "strict"
        for number in (1, 2, 3):
            cluster.add(number, cluster.nodes.get(1), FLAGS).bin = OLD
        self.nodes: list[Node] = list(cluster.start_added())
        self.first = self.nodes[0]
        self.first.join = self.nodes[1].raft_address
        self.ctl("group", "create", str(GROUP), "1,2,3")
        self.bank = Bank(self.nodes, clients=1, pause_s=0.05)
        stack.callback(self.bank.stop)
        self.bank.open()
        self.db = stack.enter_context(multiraft.Client(
            [node.url for node in self.nodes], token=self.security.token, ca=self.security.ca_file,
            timeout=90))
        self.writes = Writes(self.db)
        stack.callback(self.writes.stop)
        self.consumer = BankConsumer(self.nodes)
        stack.callback(self.consumer.stop)
        self.location = stack.enter_context(Location(
            cluster.folder / "backup", cluster.folder, ["--security-dir", self.security.path]))
        self.replace_follower(OLD)

    def ctl(self, *words: str) -> str:
        endpoints = ",".join(node.url for node in self.nodes)
        command = [str(BIN / "multiraftctl"), "--security-dir", str(self.security.path),
                   "--endpoints", endpoints, *words]
        done = subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)
        assert done.returncode == 0, done
        return done.stdout

    def versions(self) -> set[int]:
        return {get_json(node, "/v1/cluster")["cluster_version"] for node in self.nodes}

    def wait_held_by(self, holders: str) -> None:
        def is_shown() -> bool:
            health = get_json(self.first, "/v1/health")
            shown = [each["summary"].partition(": ")[2] for each in health["problems"]
                     if each["code"] == "version_held"]
            return health["status"] == "ok" and "".join(shown) == holders

        eventually(is_shown, f"the cluster is healthy, and held by {holders or 'no node'}", 90)

    def restart(self, node: Node, binaries: pathlib.Path, loses_disk: bool = False) -> None:
        """The steps of the manual."""
        self.ctl("node", "drain", str(node.id))
        self.ctl("node", "ok-to-stop", str(node.id), "--wait")
        assert node.stop() == 0
        if loses_disk:
            shutil.rmtree(node.state_dir)
        node.bin = binaries
        node.start(["-replace_lost_disk"] if loses_disk else [])
        eventually(node.is_listening, f"node {node.id} listens")
        self.ctl("node", "undrain", str(node.id))
        node.wait_ready()
        self.writes.wait_progress()
        self.bank.wait_transfers(1)

    def replace_follower(self, binaries: pathlib.Path) -> None:
        for follower in self.location.followers[-1:]:
            assert follower.poll() is None
            follower.terminate()
            assert follower.wait(60) in (0, -signal.SIGTERM, 128 + signal.SIGTERM)
        self.location.bin = binaries
        self.location.follow(self.nodes, "--every", "200ms", "--groups-every", "1s")
        self.location.next_point(self.first)

    def change_state(self, name: str) -> None:
        """Leaves all kinds of records in the ranges and in the registry."""
        self.db.batch([multiraft.Op.put(f"{name}/{n}", "v" * 5000, ttl=3600) for n in range(50)])
        split(self.first, f"{name}/2", f"{name}/4")
        self.db.delete_prefix(f"{name}/1")
        merge(self.first, f"{name}/2")
        self.db.group(1).put("stage", name)
        self.ctl("user", "set", name, "monitor")
        self.db.snapshot(prefix=f"{name}/").detach()
        self.db.batch([multiraft.Op.put(f"{name}/{n}", "w") for n in range(30, 50)])

    def save_states(self) -> None:
        """Writes table files and snapshots. The requests of one node share a flush."""
        groups = [0, 1, GROUP, *(shard.id for shard in read_ranges(self.first))]
        with concurrent.futures.ThreadPoolExecutor(len(self.nodes) * len(groups)) as pool:
            saves = [pool.submit(node.ask, "POST", f"/v1/groups/{group}/snapshot")
                     for node in self.nodes for group in groups]
        assert all(save.result().status < 300 for save in saves)

    def wait_saved(self) -> str:
        """Returns a restore point that has all acknowledged writes, also those of the groups."""
        sets = self.first.state_dir.parent / "backup/groups"
        begun = set(sets.glob("*"))
        # The first new set may have read the groups before it got its directory.
        eventually(lambda: len({path.parent for path in sets.glob("*/MANIFEST")} - begun) >= 2,
                   "new copies of the groups", 90)
        return self.location.next_point(self.first)

    @contextlib.contextmanager
    def restored(self, point: str, binaries: pathlib.Path) -> Iterator[Node]:
        with recording_cluster() as fresh:
            fresh.security, fresh.security_mode = self.security, "strict"
            target = fresh.add(1)
            target.bin = binaries
            users = if_known(self.location.bin, "restore", "--add-users")
            self.location.run(target.start().wait_ready(), "restore", "--yes", "--at", point,
                              *users)
            assert total_at(target) == TOTAL
            yield target


def old_cluster_version() -> int:
    return max(number for number, release in VERSIONS.items()
               if tuple(map(int, release.split()[0].split("."))) <= old_version())


def skip_if_nothing_can_be_held() -> None:
    if old_cluster_version() == max(VERSIONS):
        pytest.skip("this test needs a release with an earlier cluster version")


@pytest.fixture
def trial(cluster: Cluster) -> Iterator[Trial]:
    skip_if_nothing_can_be_held()
    with contextlib.ExitStack() as stack:
        yield Trial(cluster, stack)


def test_HeldUpgrade_IsUndone_Repeated_AndFinalized_WithoutAFailedWrite(trial: Trial) -> None:
    one, two, three = nodes = trial.nodes
    (held,) = trial.versions()
    for node in nodes:
        node.env[HOLD] = str(held)  # It stays during the downgrade.
        trial.restart(node, BIN)
    trial.wait_held_by("1, 2, 3")
    assert f"hold the cluster version at {held}" in trial.ctl("cluster", "status")
    trial.replace_follower(BIN)
    trial.change_state("held")
    trial.save_states()
    point = trial.wait_saved()
    written = read_items(one, SHARDED, prefix="held/")
    assert trial.versions() == {held}

    # Node 3 gets all its state from the new release, in Raft snapshots. The others read their own.
    trial.restart(three, OLD, loses_disk=True)
    trial.restart(two, OLD)
    trial.restart(one, OLD)
    trial.replace_follower(OLD)
    assert read_items(one, SHARDED, prefix="held/") == written
    trial.location.run(one, "verify")
    with trial.restored(point, OLD) as target:
        assert values_of(read_items(target, SHARDED, prefix="held/")) == values_of(written)
        assert values_of(read_items(target, group_space(1))) == {"stage": "held"}
    trial.change_state("undone")

    # One node is enough for the hold, so the setting can be forgotten on the others.
    del one.env[HOLD], two.env[HOLD]
    for node in (three, two, one):
        trial.restart(node, BIN)
    trial.replace_follower(BIN)
    trial.wait_held_by("3")
    assert trial.versions() == {held}

    del three.env[HOLD]
    trial.restart(three, BIN)
    newest = get_json(one, "/v1/cluster")["supported_versions"]["max"]
    eventually(lambda: trial.versions() == {newest}, "the newest cluster version")
    trial.wait_held_by("")
    trial.change_state("final")

    trial.writes.wait_progress()
    trial.writes.check(two)
    trial.bank.close()
    compare_replicas(nodes)
    accounts = values_of(read_items(one, SHARDED, prefix="bank/"))
    trial.consumer.wait_for(accounts)
    assert trial.consumer.checkpoint[1] == accounts
    eventually(lambda: get_json(one, "/v1/backups")["backups"][0].get("location_id"),
               "the follower converts its location")
    with trial.restored(trial.wait_saved(), BIN) as target:
        for space in (SHARDED, group_space(1), group_space(GROUP)):
            copy = values_of(read_items(target, space))
            copy.pop("tick", None)
            assert copy == values_of(read_items(one, space))
    trial.location.run(one, "verify")
    bases = list((one.state_dir.parent / "backup/bases").iterdir())
    assert len(bases) == 1, "a follower could not continue after its predecessor"


def test_NodeOfThisRelease_JoinsAnOldCluster_WithAHold_AndWithoutAnInitialGroup(
        cluster: Cluster) -> None:
    skip_if_nothing_can_be_held()
    old = cluster.add(1)
    old.bin = OLD
    held = get_json(old.start().wait_ready(), "/v1/cluster")["cluster_version"]
    new = cluster.add(2, old, ["-initial_group_id=0", f"-hold_cluster_version={held}"]).start()
    cluster.wait_voters(1, [1, 2])
    assert old.stop() == 0
    old.bin = BIN
    old.start().wait_ready()
    eventually(lambda: "version_held" in str(get_json(old, "/v1/health")), "the hold is shown")
    assert get_json(new, "/v1/cluster")["cluster_version"] == held


def test_OldNode_JoinsAClusterThatWasCreatedWithAHold(cluster: Cluster) -> None:
    held = old_cluster_version()
    new = cluster.add(1, flags=["-initial_group_id=0", f"-hold_cluster_version={held}"]).start()
    assert new.wait_ready().ask("PUT", "/v1/kv/colour", b"blue").status == 204
    old = cluster.add(2, new)
    old.bin = OLD
    assert old.start().wait_ready().ask("GET", "/v1/kv/colour").text() == "blue"


def test_LocationThatThisReleaseBegins_IsContinuedByTheOldOne(
        cluster: Cluster, tmp_path: pathlib.Path) -> None:
    node = cluster.add(1, flags=[f"-hold_cluster_version={old_cluster_version()}"])
    node.start().wait_ready()
    with Location(tmp_path / "backup", tmp_path) as location:
        for binaries in (BIN, OLD):
            location.bin = binaries
            follower = location.follow([node])
            location.next_point(node)
            follower.terminate()
            follower.wait()
        location.run(node, "verify")
        assert len(location.inspect(node)["archives"]) == 1
