"""Clients that move money between accounts in several ranges, and check what they see.

A value is "BALANCE VERSION", and every write compares the old value and raises the version. So an
answer is wrong if it has an older version than any answer that had come when it was asked for, if
the balances of one moment do not add up, or if two moments each show a write that the other lacks.
"""

import collections
import http.client
import random
import threading
import uuid
from collections.abc import Sequence
from typing import Any

from harness import Node, eventually

ACCOUNTS = [f"bank/{number}" for number in range(8)]
BORDERS = ["bank/2", "bank/4", "bank/6"]
TOTAL = 100 * len(ACCOUNTS)
AUDIT = {"then": [{"get": {"key": account}} for account in ACCOUNTS]}

State = dict[str, str]


class Refused(Exception):
    """The request got no definite answer."""


def balance_of(value: str) -> int:
    return int(value.split()[0])


def version_of(value: str) -> int:
    return int(value.split()[1])


def changed(value: str, amount: int) -> str:
    return f"{balance_of(value) + amount} {version_of(value) + 1}"


def total_at(node: Node) -> int:
    answer = node.ask("POST", "/v1/txn", AUDIT)
    assert answer.status == 200, answer
    return sum(balance_of(result["get"]["value"]) for result in answer.json()["results"])


def has_transactions(node: Node) -> bool:
    return any(node.metric(f"multiraft_transaction_{rows}") for rows in ("locks", "records"))


class Bank:
    def __init__(self, nodes: Sequence[Node], clients: int = 4, pause_s: float = 0) -> None:
        self.nodes = nodes
        self.pause_s = pause_s
        self.counts: collections.Counter[str] = collections.Counter()
        self.failure: BaseException | None = None
        self.lock = threading.Lock()
        self.newest: State = {account: "100 0" for account in ACCOUNTS}
        self.moments: collections.deque[State] = collections.deque(maxlen=50)
        self.written: set[tuple[str, int]] = set()
        self.closing = threading.Event()
        self.threads = [threading.Thread(target=self.work, args=(n,)) for n in range(clients)]

    def open(self) -> None:
        node = self.nodes[0]
        puts = {"then": [{"put": {"key": k, "value": v}} for k, v in self.newest.items()]}
        assert node.ask("POST", "/v1/txn", puts, {"Idempotency-Key": "bank"}).status == 200
        assert node.ask("POST", "/v1/ranges/split", {"keys": BORDERS}).status == 200
        for thread in self.threads:
            thread.start()

    def stop(self) -> None:
        self.closing.set()
        for thread in self.threads:
            if thread.is_alive():
                thread.join()

    def check(self) -> None:
        if self.failure:
            raise AssertionError(f"the bank: {self.failure!r}") from self.failure

    def wait_transfers(self, more: int) -> None:
        goal = self.counts["transfer"] + more
        eventually(lambda: self.failure or self.counts["transfer"] >= goal, "money moves")
        self.check()

    def close(self) -> None:
        """All nodes must be up."""
        self.stop()
        self.check()
        for node in self.nodes:
            assert total_at(node) == TOTAL
        eventually(lambda: not any(map(has_transactions, self.nodes)), "no lock or record is left")

    def work(self, number: int) -> None:
        chance = random.Random(number)
        kinds = [self.transfer] * 4 + [self.audit, self.page, self.rewrite]
        while not self.closing.wait(self.pause_s):
            with self.lock:
                known = dict(self.newest)
            try:
                chance.choice(kinds)(chance.choice(self.nodes), chance.sample(ACCOUNTS, 3), known)
            except (Refused, OSError, http.client.HTTPException):
                self.closing.wait(0.02)
            except Exception as failure:
                self.failure = failure
                return

    def send(self, node: Node, method: str, path: str, body: Any = None, **fields: str) -> Any:
        headers = {name.replace("_", "-"): value for name, value in fields.items()}
        answer = node.request(method, path, body, headers)
        if answer.status in (429, 503, 504):
            raise Refused
        assert answer.status in (200, 204, 412), answer
        return answer

    def saw(self, kind: str, known: State, state: State, is_written: bool = False) -> None:
        """`state` was true at one moment of a request that began when `known` had been seen."""
        with self.lock:
            for key, value in state.items():
                assert version_of(value) >= version_of(known[key]), f"{kind}: {key} is stale"
                if version_of(value) == version_of(self.newest[key]):
                    assert value == self.newest[key], f"{kind}: two values of {key}"
                self.newest[key] = max(self.newest[key], value, key=version_of)
                if is_written:
                    assert (key, version_of(value)) not in self.written, f"{key} lost an update"
                    self.written.add((key, version_of(value)))
            for other in self.moments:
                steps = [version_of(state[k]) - version_of(other[k]) for k in state if k in other]
                assert min(steps, default=0) >= 0 or max(steps) <= 0, f"{state} beside {other}"
            if len(state) == len(ACCOUNTS):
                assert sum(map(balance_of, state.values())) == TOTAL, f"{kind}: {state}"
            self.moments.append(state)
            self.counts[kind] += 1

    def transfer(self, node: Node, keys: list[str], known: State) -> None:
        keys = keys[: 2 + version_of(known[keys[0]]) % 2]
        amounts = [1 - len(keys), 1, 1]
        after = {key: changed(known[key], amount) for key, amount in zip(keys, amounts)}
        body = {
            "compare": [{"key": key, "value": known[key]} for key in keys],
            "then": [{"put": {"key": key, "value": value}} for key, value in after.items()],
            "else": [{"get": {"key": key}} for key in keys],
        }
        # Only a transaction with an idempotency key takes the short commit.
        once = {"Idempotency_Key": uuid.uuid4().hex} if version_of(known[keys[1]]) % 3 else {}
        outcome = self.send(node, "POST", "/v1/txn", body, **once).json()
        if outcome["succeeded"]:
            return self.saw("transfer", known, after, is_written=True)
        found = {key: result["get"]["value"] for key, result in zip(keys, outcome["results"])}
        assert any(found[key] != known[key] for key in keys), f"{body} fails"
        self.saw("failed comparison", known, found)

    def audit(self, node: Node, _: list[str], known: State) -> None:
        results = self.send(node, "POST", "/v1/txn", AUDIT).json()["results"]
        self.saw("audit", known, {k: r["get"]["value"] for k, r in zip(ACCOUNTS, results)})

    def page(self, node: Node, keys: list[str], known: State) -> None:
        items = self.send(node, "GET", f"/v1/kv?start={keys[0]}&end=bank0").json()["items"]
        assert items[0]["key"] == keys[0], items
        self.saw("page", known, {item["key"]: item["value"] for item in items})

    def rewrite(self, node: Node, keys: list[str], known: State) -> None:
        key = keys[0]
        read = self.send(node, "GET", f"/v1/kv/{key}")
        self.saw("read", known, {key: read.text()})
        value = changed(read.text(), 0)
        put = self.send(node, "PUT", f"/v1/kv/{key}", value.encode(), If_Match=read.headers["ETag"])
        if put.status == 204:
            self.saw("put", known, {key: value}, is_written=True)
