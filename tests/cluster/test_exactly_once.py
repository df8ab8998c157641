"""Compare-and-set, transactions and idempotency keys while leaders are killed, paused and cut off."""

import http.client
import random
import signal
import threading
import uuid

import pytest
from harness import eventually
from settings import STORAGES

KEYS = "/v1/groups/1/kv"
TXN = "/v1/groups/1/txn"
# Not applied, or unknown: with an idempotency key the same request is sent again.
AGAIN = {408, 429, 503, 504}


class Client(threading.Thread):
    """Repeats a step until `stopping` is set. Each request is repeated, at some node, until it
    has a definite answer."""

    def __init__(self, cluster, number, step):
        super().__init__(daemon=True)
        self.nodes = list(cluster)
        self.random = random.Random(number)
        self.node = self.nodes[number % len(self.nodes)]
        self.step = step
        self.stopping = threading.Event()
        self.done = 0
        self.error = None

    def run(self):
        try:
            while not self.stopping.is_set():
                self.done += self.step(self)
        except BaseException as error:  # Reported by the thread that waits for us.
            self.error = error

    def request(self, method, path, body=None, headers=None):
        headers = dict(headers or {})
        if method != "GET":
            headers["Idempotency-Key"] = str(uuid.UUID(int=self.random.getrandbits(128)))
        while True:
            try:
                answer = self.node.request(method, path, body, headers, timeout=1)
                if answer.status not in AGAIN:
                    return answer
            except (OSError, http.client.HTTPException):
                pass
            self.node = self.random.choice(self.nodes)
            self.stopping.wait(0.02)


def run_with_faults(cluster, network, step, clients=4, kills=3, steps_between=60):
    threads = [Client(cluster, number, step) for number in range(clients)]
    for thread in threads:
        thread.start()

    def progress():
        goal = sum(thread.done for thread in threads) + steps_between
        eventually(
            lambda: any(thread.error for thread in threads)
            or sum(thread.done for thread in threads) >= goal,
            f"{steps_between} more steps",
        )

    for _ in range(kills):
        progress()
        leader = cluster.leader()
        leader.kill()
        progress()
        leader.start().wait_ready()
    leader = cluster.leader()
    leader.signal(signal.SIGSTOP)
    progress()
    leader.signal(signal.SIGCONT)
    progress()
    network.isolate(cluster.leader().id)
    progress()
    network.heal()
    progress()
    for thread in threads:
        thread.stopping.set()
    for thread in threads:
        thread.join()
        if thread.error is not None:
            raise thread.error
    return sum(thread.done for thread in threads)


@pytest.mark.long("aged")
def test_CountersByCompareAndSet_LoseNothing(separate_cluster, stored_cluster):
    cluster, network = stored_cluster(3, make=separate_cluster)
    counters = [f"{KEYS}/counter-{i}" for i in range(2)]
    for counter in counters:
        assert cluster[1].ask("PUT", counter, b"0").status == 204

    def increment(client):
        counter = client.random.choice(counters)
        now = client.request("GET", counter)
        assert now.status == 200, now
        guard = {"If-Match": now.headers["ETag"]}
        answer = client.request("PUT", counter, str(int(now.body) + 1).encode(), guard)
        assert answer.status in (204, 412), answer
        return answer.status == 204

    increments = run_with_faults(cluster, network, increment)
    total = sum(int(cluster[2].ask("GET", counter).body) for counter in counters)
    assert total == increments


@pytest.mark.long("memory", "aged")
@pytest.mark.parametrize("storage", STORAGES)
def test_Bank_KeepsItsTotal(separate_cluster, stored_cluster):
    cluster, network = stored_cluster(3, make=separate_cluster)
    accounts = [f"account-{i}" for i in range(5)]
    total = 100 * len(accounts)
    opening = [{"put": {"key": account, "value": "100"}} for account in accounts]
    assert cluster[1].ask("POST", TXN, {"then": opening}).status == 200
    everything = {"then": [{"get": {"key": account}} for account in accounts]}

    def transfer(client):
        answer = client.request("POST", TXN, everything)
        assert answer.status == 200, answer
        states = [result["get"] for result in answer.json()["results"]]
        assert sum(int(state["value"]) for state in states) == total
        source, target = client.random.sample(range(len(accounts)), 2)
        amount = client.random.randint(1, 50)
        if int(states[source]["value"]) < amount:
            return 0
        body = {
            "compare": [
                {"key": accounts[i], "etag": states[i]["etag"]} for i in (source, target)
            ],
            "then": [
                {
                    "put": {
                        "key": accounts[i],
                        "value": str(int(states[i]["value"]) + change),
                    }
                }
                for i, change in ((source, -amount), (target, amount))
            ],
        }
        answer = client.request("POST", TXN, body)
        assert answer.status == 200, answer
        return answer.json()["succeeded"]

    assert run_with_faults(cluster, network, transfer) > 0
    for node in cluster:
        results = node.ask("POST", TXN, everything).json()["results"]
        assert sum(int(result["get"]["value"]) for result in results) == total
