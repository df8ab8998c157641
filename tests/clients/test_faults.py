"""All clients at once, while nodes fail. No error may reach the application."""

import collections
import random
import signal
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from fault_proxy import Fault, Page
from harness import eventually
from proxied_cluster import ProxiedCluster

COUNTERS = [b"counter/%d" % n for n in range(4)]
ACCOUNTS = [b"account/%02d" % n for n in range(16)]
FAULTS = [fault for fault in Fault if fault not in (Fault.SILENCE, Fault.REPLAY)]
FAULTS += [Page(502), Page(404)]
FAULT_RATE = 0.06
PHASE_DEADLINE_S = 120


@pytest.fixture(scope="module")
def failing_cluster(new_shared_cluster):
    made = ProxiedCluster(new_shared_cluster())
    yield made
    made.close()
    made.nodes.kill_all()


class Workload:
    """Each client counts, transfers, takes a lock, and watches the counters."""

    def __init__(self, clients, rng):
        self.rng = rng
        self.stopping = threading.Event()
        self.sums = {key: [] for key in COUNTERS}
        self.transfers = []
        self.tokens = []
        self.critical_section = threading.Lock()
        self.rounds = collections.Counter()
        self.seen = {db.watch(prefix=b"counter/"): {key: 0 for key in COUNTERS} for db in clients}
        self.jobs = [(job, db) for db in clients for job in (self.count, self.transfer)]
        self.pool = ThreadPoolExecutor(4 * len(clients))
        jobs = self.jobs + [(self.take_lock, db) for db in clients]
        self.workers = [self.pool.submit(self.repeat, *job) for job in jobs]
        self.watchers = [self.pool.submit(self.follow, watch) for watch in self.seen]

    def repeat(self, job, db):
        while not self.stopping.wait(0.05):
            job(db)
            self.rounds[job, db] += 1

    def count(self, db):
        key = self.rng.choice(COUNTERS)
        self.sums[key].append(int(db.add(key, by="1")))

    def transfer(self, db):
        (source, target), amount = self.rng.sample(ACCOUNTS, 2), self.rng.randint(1, 99)
        db.transfer(**{"from": source, "to": target, "amount": amount})
        self.transfers.append((source, target, amount))

    def take_lock(self, db):
        lock = db.handle()
        token = int(lock.lock(b"lock", ttl=300))
        assert self.critical_section.acquire(blocking=False), "two clients hold the lock"
        self.tokens.append(token)
        self.stopping.wait(0.2)
        self.critical_section.release()
        lock.unlock()

    def follow(self, watch):
        seen, deleted = self.seen[watch], 0
        while deleted < len(COUNTERS):
            event = watch.next()
            if event["type"] == "delete":
                deleted += 1
            else:
                seen[event["key"]] += 1
                assert int(event["value"]) == seen[event["key"]], watch.driver.language
        watch.unwatch()

    def wait_for_progress(self, phase):
        """The watches catch up too, because a restart erases the history of a node."""

        def wait(condition):
            def check():
                for future in self.workers + self.watchers:
                    assert not future.done(), future.result()
                return condition()

            eventually(check, f"progress {phase}", PHASE_DEADLINE_S)

        before = {job: self.rounds[job] for job in self.jobs}
        wait(lambda: all(self.rounds[job] >= count + 4 for job, count in before.items()))
        wait(lambda: all(self.sums.values()) and self.tokens)
        goal = {key: len(sums) for key, sums in self.sums.items()}
        wait(lambda: all(seen[key] >= goal[key] for seen in self.seen.values() for key in goal))


def test_Workload_WithKillsFreezesAndSplits_StaysExact(failing_cluster, drivers):
    cluster, seed = failing_cluster, random.randrange(1 << 32)
    print("seed", seed)
    rng = random.Random(seed)
    cluster.put_all(ACCOUNTS, "1000")
    clients = [cluster.open_at(cluster.proxies[0], d, timeout=PHASE_DEADLINE_S) for d in drivers]
    workload = Workload(clients, rng)
    try:
        # So far all clients use the first node, also for their watches.
        workload.wait_for_progress("without faults")
        cluster.nodes[1].signal(signal.SIGSTOP)
        workload.wait_for_progress("with a frozen node")
        cluster.nodes[1].signal(signal.SIGCONT)

        cluster.plan.splits_bundles = False
        cluster.plan.choose = lambda _: rng.choice(FAULTS) if rng.random() < FAULT_RATE else None
        cluster.plan.stream_bytes = lambda: int(2 ** rng.uniform(8, 18))
        for number in 1, 2:
            cluster.split(COUNTERS[number], ACCOUNTS[5 * number])
            workload.wait_for_progress("after a split")
            victim = cluster.nodes[number + 1]
            victim.kill()
            workload.wait_for_progress("with a killed node")
            victim.start().wait_ready()
    finally:
        workload.stopping.set()
        workload.pool.shutdown(wait=False)
        cluster.nodes[1].signal(signal.SIGCONT)
        cluster.heal()
    for worker in workload.workers:
        worker.result()
    for proxy in cluster.proxies:
        proxy.release_held()

    db = clients[0]
    balances = dict.fromkeys(ACCOUNTS, 1000)
    for source, target, amount in workload.transfers:
        balances[source] -= amount
        balances[target] += amount
    assert {item["key"]: int(item["value"]) for item in db.scan(prefix=b"account/")} == balances
    assert workload.tokens == sorted(set(workload.tokens))
    for key, sums in workload.sums.items():
        assert sorted(sums) == list(range(1, int(db.get(key)["value"]) + 1))
        db.delete(key)
    for watcher in workload.watchers:
        watcher.result()
    for seen in workload.seen.values():
        assert seen == {key: len(sums) for key, sums in workload.sums.items()}


@pytest.mark.smoke
def test_Watch_WhoseHistoryIsGone_FailsOrReportsTheDifference(failing_cluster, drivers):
    def changes(watch, count):
        return sorted((e["key"], e["value"]) for e in (watch.next() for _ in range(count)))

    cluster = failing_cluster
    clients = [driver.open(cluster.endpoints) for driver in drivers]
    plain = [db.watch(prefix=b"config/new") for db in clients]
    keys = [b"config/changed", b"config/deleted", b"config/same"]
    cluster.put_all(keys, "old")
    mirrors = [db.watch(prefix=b"config/", initial=True) for db in clients]
    for watch in mirrors:
        assert changes(watch, 3) == [(key, b"old") for key in keys]

    cluster.plan.choose = lambda request: Fault.DROP_REQUEST
    for proxy in cluster.proxies:
        proxy.break_connections()
    cluster.put_all([b"config/changed", b"config/new"], "new")
    cluster.ask("DELETE", "/v1/kv/config/deleted")
    # A node's history begins with the state that it has stored, so each one must apply this first.
    for node in cluster.nodes:
        assert node.ask("GET", "/v1/kv/config/deleted").status == 404
    for node in cluster.nodes:
        node.signal(signal.SIGTERM)
    for node in cluster.nodes:
        assert node.wait_exit() == 0
    for node in cluster.nodes:
        node.start()
    cluster.nodes.wait_ready()
    cluster.heal()

    for watch in plain:
        assert watch.failure("next").kind == "Compacted"
    for watch in mirrors:
        assert changes(watch, 3) == [(keys[0], b"new"), (keys[1], None), (b"config/new", b"new")]
    clients[0].put(b"config/last", b"1")
    for watch in mirrors:
        assert changes(watch, 1) == [(b"config/last", b"1")]
        watch.unwatch()
