"""Records three nodes that are killed in the middle of three transactions across ranges.

Each node holds the only replica of one range. Node 1 coordinates all transactions and has their
home keys. The transaction "committed" has its commit decision on node 1, but its keys on node 2 are
still locked. The other two have no decision, and their keys on node 3 are locked. "begun" also has
locks and a record on node 1, whereas "pending" has a ticket, so its home knows nothing of it.

From 0.5.0 on, all three read one key and add to one counter in each range, under shared locks.
From 0.6.0 on, some of the adds have rules, and the home is marked as contested.
Before 0.4.0 there is no "begun", and "pending" has the locks and the record on node 1.
"""

import concurrent.futures
import dataclasses
import json
import pathlib
import signal
import subprocess
from collections.abc import Sequence

from contents import Json, read_ranges
from dates import FUTURE, YEAR_S, Clock
from harness import BIN, Cluster, Node, eventually
from packing import BEFORE_0_3, BEFORE_0_4, BEFORE_0_5, BEFORE_0_6, EXPECTED
from packing import pack, recording_cluster, save_expected

BOUNDARIES = ["h", "q"]
PREFIXES = "aks"  # One in each range.
HIDDEN = {"sum": False}  # Only such adds share a lock.
PARTIAL_BACKUP = "transactions-partial-backup.tar.xz"


@dataclasses.dataclass(frozen=True)
class Recipe:
    name: str
    engine: str
    saved: bool  # The locks are in table files or saved states, and not only in the logs.


RECIPES = (
    Recipe("transactions-rocksdb", "rocksdb", saved=True),
    Recipe("transactions-memory", "memory", saved=True),
    Recipe("transactions-logs-only", "rocksdb", saved=False),
)


@dataclasses.dataclass(frozen=True)
class Workload:
    """What each transaction does in each range. Those of 0.2.0 change no counter."""

    has_counters: bool = True
    has_counts: bool = True  # From 0.4.0 on, each transaction also locks a span.
    has_shared_keys: bool = True
    has_rules: bool = True

    @staticmethod
    def of(release: pathlib.Path) -> "Workload":
        earlier = (BEFORE_0_3, BEFORE_0_4, BEFORE_0_5, BEFORE_0_6)
        return Workload(*(release.name not in old for old in earlier))

    @property
    def undecided(self) -> list[str]:
        return ["begun", "pending"] if self.has_counts else ["pending"]

    @property
    def locks(self) -> int:
        """Per transaction and range."""
        own = 3 + self.has_counters + self.has_counts
        return own + 2 * self.has_shared_keys + 3 * self.has_rules

    def values(self, names: Sequence[str], values: dict[str, str], counter: str) -> dict[str, str]:
        values = {**values, "counter": counter} if self.has_counters else values
        return {f"{p}/{n}/{key}": values[key] for p in PREFIXES for n in names for key in values}

    def values_before(self, *names: str) -> dict[str, str]:
        last = {"last": "1"} if self.has_rules else {}
        return self.values(names, {"replaced": "old", "deleted": "old", **last}, "40")

    def values_after(self, *names: str) -> dict[str, str]:
        return self.values(names, {"replaced": "new", "ttl": "new"}, "42")

    def shared_values(self, commits: int) -> dict[str, str]:
        values = {"read": "old", "sum": str(40 + 2 * commits)} if self.has_shared_keys else {}
        if self.has_rules:
            values |= {"bounded": str(40 - commits), "max": ("40", "50", "60")[min(commits, 2)]}
        return {f"{p}/shared/{key}": values[key] for p in PREFIXES for key in values}

    def request_of(self, name: str) -> tuple[str, str, Json, dict[str, str]]:
        body: Json = {"compare": [], "then": [], "else": []}
        for base, shared in ((f"{prefix}/{name}", f"{prefix}/shared") for prefix in PREFIXES):
            body["compare"].append({"key": f"{base}/replaced", "value": "old"})
            body["then"] += [
                {"put": {"key": f"{base}/replaced", "value": "new"}},
                {"delete": {"key": f"{base}/deleted"}},
                {"put": {"key": f"{base}/ttl", "value": "new", "ttl": YEAR_S}},
            ]
            if self.has_counters:
                body["then"].append({"add": {"key": f"{base}/counter", "by": "2"}})
            if self.has_counts:
                body["compare"].append({"prefix": f"{base}/span/", "count": 0})
            if self.has_shared_keys:
                body["compare"].append({"key": f"{shared}/read", "value": "old"})
                body["then"].append({"add": {"key": f"{shared}/sum", "by": "2", "sum": False}})
            if self.has_rules:
                body["then"] += [
                    {"add": {"key": f"{base}/last", "by": -1, "delete_at_zero": True, **HIDDEN}},
                    {"add": {"key": f"{shared}/bounded", "by": -1, "at_least": 0, **HIDDEN}},
                    {"max": {"key": f"{shared}/max", "to": 50 if name == "committed" else 60}},
                ]
            wrong = {"key": f"{base}/replaced", "value": "of the wrong branch"}
            body["else"].append({"put": wrong})
        if self.has_rules:
            body["then"][0]["put"]["contested"] = True
        # Only a transaction with an idempotency key gets a ticket.
        return "POST", "/v1/txn", body, {} if name == "begun" else {"Idempotency-Key": name}


WORKLOAD = Workload()


def rows_of(node: Node) -> tuple[int, int]:
    """The numbers of locks and of transaction records in the node's replicas."""
    locks, records = (node.metric(f"multiraft_transaction_{rows}") for rows in ("locks", "records"))
    return int(locks), int(records)


def wait_rows(node: Node, locks: int, records: int) -> None:
    what = f"node {node.id} has {locks} locks and {records} records"
    eventually(lambda: rows_of(node) == (locks, records), what)


def add_nodes(cluster: Cluster, recipe: Recipe) -> list[Node]:
    """The ports are fixed, because nodes 2 and 3 must find each other while node 1 is down."""
    for number in (1, 2, 3):
        node = cluster.add(number, flags=[f"-engine={recipe.engine}"])
        node.raft_port, node.api_port = 8079 + number, 9089 + number
        node.join = cluster[1].raft_address if number > 1 else None
    return list(cluster)


def start_with_one_range_each(cluster: Cluster, recipe: Recipe) -> list[Node]:
    nodes, clock = add_nodes(cluster, recipe), Clock(cluster.folder, FUTURE)
    first = nodes[0]
    for node in nodes:
        node.env = clock.env
        node.start().wait_ready()
        if node is first:
            eventually(lambda: read_ranges(first), "the first range")
            assert first.ask("PUT", "/v1/placement", {"paused": True}).status == 200
    cluster.wait_registry(3)
    split = {"keys": BOUNDARIES, "sticky_seconds": YEAR_S}
    assert first.ask("POST", "/v1/ranges/split", split).status == 200
    for shard, node in zip(read_ranges(first)[1:], nodes[1:]):
        move = {"from": 1, "to": node.id}
        answer = first.ask("POST", f"/v1/ranges/{shard.id}/move?force=true", move)
        assert answer.status == 200, answer
    eventually(lambda: [r.voters for r in read_ranges(first)] == [(1,), (2,), (3,)], "the moves")
    values = WORKLOAD.values_before("committed", *WORKLOAD.undecided) | WORKLOAD.shared_values(0)
    for key, value in values.items():
        assert first.ask("PUT", f"/v1/kv/{key}", value.encode()).status == 204
    return nodes


def logged_steps(node: Node) -> list[str]:
    """The steps of transactions in the log of a stopped node."""
    command = [f"{BIN}/multiraft-log", "dump", "-o", "json", f"-state_dir={node.state_dir}"]
    steps: list[str] = []

    def collect(fields: Json) -> Json:
        if "step" in fields:
            steps.append(fields["step"])
        return fields

    for line in subprocess.run(command, check=True, capture_output=True).stdout.splitlines():
        json.loads(line, object_hook=collect)
    return steps


def save_partial_backup(cluster: Cluster, out: pathlib.Path) -> None:
    """Without node 1, its range is missing, and the other two have undecided transactions."""
    others, backup = [cluster[2].start(), cluster[3].start()], cluster.folder / "backup"
    endpoints = ",".join(node.wait_ready().url for node in others)
    save = ["--endpoints", endpoints, "backup", "save", backup, "--partial"]
    Clock(cluster.folder, FUTURE).ctl(*save, status=8, timeout_s=5)
    assert (backup / "MANIFEST").read_text().count("\nundecided ") == 2
    pack(cluster.folder, ["backup"], out / PARTIAL_BACKUP)


def make(recipe: Recipe, cluster: Cluster, out: pathlib.Path) -> None:
    one, two, three = start_with_one_range_each(cluster, recipe)
    ranges = {shard.voters[0]: shard.id for shard in read_ranges(one)}

    def save(node: Node) -> None:
        if recipe.saved:
            assert node.ask("POST", f"/v1/groups/{ranges[node.id]}/snapshot").status == 200

    with concurrent.futures.ThreadPoolExecutor() as pool:
        # Node 3 delays the commit until node 2 has taken its locks and is frozen.
        three.signal(signal.SIGSTOP)
        committed = pool.submit(one.request, *WORKLOAD.request_of("committed"))
        wait_rows(two, WORKLOAD.locks, 0)
        save(two)
        two.signal(signal.SIGSTOP)
        three.signal(signal.SIGCONT)
        response = committed.result()
        assert response.status == 200 and response.json()["succeeded"], response
        wait_rows(one, 0, 1)
        wait_rows(three, 0, 0)

        # These transactions cannot commit, because they wait for their locks on node 2.
        undecided = [pool.submit(one.request, *WORKLOAD.request_of(n)) for n in WORKLOAD.undecided]
        wait_rows(one, WORKLOAD.locks, 2)
        wait_rows(three, 2 * WORKLOAD.locks, 0)
        save(one)
        save(three)
        cluster.kill_all()
        for each in undecided:
            assert each.exception(), each.result()

    # The logs prove that nothing was aborted, finished or forgotten in the last moment.
    steps = [logged_steps(node) for node in cluster]
    assert steps == [["decide", "begin"], ["lock"], ["lock", "finish", "lock", "lock"]], steps
    save_expected(cluster.folder, {"response": response.json()})
    pack(cluster.folder, [EXPECTED, "1", "2", "3"], out / f"{recipe.name}.tar.xz")
    if recipe == RECIPES[0]:
        save_partial_backup(cluster, out)


def record(out: pathlib.Path) -> None:
    for recipe in RECIPES:
        with recording_cluster() as cluster:
            make(recipe, cluster, out)
