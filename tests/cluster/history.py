"""Snapshots of the keyspace and change feeds, as their clients use them."""

import http.client
import random
import threading
from collections.abc import Sequence
from typing import Any

from bank import ACCOUNTS, TOTAL, balance_of, version_of
from contents import SHARDED, Item, Json, bytes_of, get_json, query_of, read_items, read_ranges
from events import Event, Events
from harness import Cluster, Node, eventually
from http_client import Answer

CHECKPOINT = "100ms"
Headers = dict[str, str] | None


def problem_of(answer: Answer) -> tuple[int, str]:
    return answer.status, answer.json().get("code") if answer.status >= 400 else ""


def values_of(items: dict[bytes, Item]) -> dict[str, str]:
    return {key.decode(): (item.value or b"").decode() for key, item in items.items()}


class Snapshot:
    """Released at the end of a `with` block."""

    def __init__(self, node: Node, headers: Headers = None, **body: Any) -> None:
        answer = node.ask("POST", "/v1/snapshots", body, headers, deadline_s=90)
        assert answer.status == 201, answer
        self.node = node
        self.fields: Json = answer.json()
        self.id: str = self.fields["id"]
        self.position: str = self.fields["position"]
        self.path = f"/v1/snapshots/{self.id}"

    def items(self, node: Node, **parameters: bytes | str | int) -> dict[bytes, Item]:
        return read_items(node, SHARDED, snapshot=self.id, **parameters)

    def values(self, node: Node) -> dict[str, str]:
        return values_of(self.items(node))

    def get(self, node: Node, key: bytes, headers: Headers = None) -> Answer:
        target = f"/v1/kv?{query_of(key=key, snapshot=self.id)}"
        answer: Answer = node.ask("GET", target, None, headers)
        return answer

    def count(self, node: Node, **parameters: str) -> int:
        query = query_of(snapshot=self.id, count_only="true", **parameters)
        return int(get_json(node, f"/v1/kv?{query}")["count"])

    def release(self) -> None:
        assert self.node.ask("DELETE", self.path).status == 204

    def __enter__(self) -> "Snapshot":
        return self

    def __exit__(self, kind: object, *_: object) -> None:
        if kind is None:
            self.release()


def create_feed(node: Node, name: str, **body: str) -> Json:
    answer = node.ask("PUT", f"/v1/feeds/{name}", body)
    assert answer.status == 200, answer
    feed: Json = answer.json()
    return feed


def acknowledge(node: Node, name: str, position: str | int, headers: Headers = None) -> Answer:
    answer: Answer = node.ask("POST", f"/v1/feeds/{name}/ack", {"position": position}, headers)
    return answer


def watch_from(node: Node, position: str | int | None, **span: bytes | str) -> Events:
    """A watch with checkpoints. It is refused only for a lasting reason."""
    query = "?" + query_of(checkpoint=CHECKPOINT, **span)

    def opened() -> Events | None:
        events = Events(node, query, group=None, position=position)
        if events.status not in (429, 503):
            return events
        events.close()
        return None

    events: Events = eventually(opened, f"node {node.id} starts the watch", interval_s=0.1)
    return events


def take_through_checkpoint(events: Events, changes: int) -> tuple[list[Event], Event]:
    """Exactly this many changes, and the checkpoint that follows them."""
    assert events.status == 200, events.response.read()
    taken: list[Event] = []
    while True:
        (event,) = events.take()
        if event.kind == "checkpoint" and len(taken) >= changes:
            assert len(taken) == changes, taken[changes:]
            return taken, event
        if event.kind != "checkpoint":
            assert event.kind in ("put", "delete"), event
            taken.append(event)


def changes_by_key(changes: list[Event]) -> dict[str, list[str | None]]:
    """The values of each key in order, with None for a deletion."""
    values: dict[str, list[str | None]] = {}
    for change in changes:
        values.setdefault(change.data["key"], []).append(change.data.get("value"))
    return values


def start_with_outsider(cluster: Cluster, borders: Sequence[str]) -> Cluster:
    """Starts four nodes. Nodes 1 to 3 have all ranges, and placement is paused."""
    cluster.start(3)
    eventually(lambda: read_ranges(cluster[1])[0].voters == (1, 2, 3), "the range has grown")
    assert cluster[1].ask("PUT", "/v1/placement", {"paused": True}).status == 200
    cluster.add(4, join=cluster[1]).start()
    if borders:
        split(cluster[1], *borders)
    cluster[4].wait_ready()
    for node in cluster:
        eventually(lambda: len(read_ranges(node)) == len(borders) + 1, "all nodes know the ranges")
    return cluster


def split(node: Node, *keys: str) -> None:
    answer = node.ask("POST", "/v1/ranges/split", {"keys": keys}, timeout=120)
    assert answer.status == 200, answer


def merge(node: Node, border: str) -> None:
    """Removes this boundary. Faults cancel merges, so it may take several attempts."""

    def has_border() -> bool:
        return any(each.start == border.encode() for each in read_ranges(node))

    def merged() -> bool:
        for left in (each for each in read_ranges(node) if each.end == border.encode()):
            answer = node.request("POST", f"/v1/ranges/{left.id}/merge", timeout=70)
            assert answer.status in (200, 202, 409, 429, 503, 504), answer
            if answer.status == 200:
                eventually(lambda: not has_border(), f"node {node.id} knows the merge")
        return not has_border()

    eventually(has_border, f"node {node.id} knows the boundary {border}")
    eventually(merged, f"the merge at {border}", 90, interval_s=0.1)


def move(cluster: Cluster, key: str) -> Node:
    """Moves a replica of the key's range to the node that has none, and returns that node."""

    def voters() -> tuple[int, tuple[int, ...]]:
        found = [each for each in read_ranges(cluster[1]) if each.start <= key.encode()][-1]
        return found.id, found.voters

    eventually(lambda: len(voters()[1]) == 3, "the range has three voters")
    range_id, before = voters()
    (target,) = (node for node in cluster if node.id not in before)
    body = {"from": before[0], "to": target.id}

    def moved() -> bool:
        cluster[1].request("POST", f"/v1/ranges/{range_id}/move?force=true", body, timeout=70)
        return set(voters()[1]) == {*before[1:], target.id}

    eventually(moved, f"a replica has moved to node {target.id}", 90, interval_s=0.1)
    node: Node = target
    return node


def restart_all(cluster: Cluster) -> None:
    """With kill -9."""
    cluster.kill_all()
    for node in cluster:
        node.start()
    cluster.wait_ready()


def check_total(state: dict[str, str], what: str) -> None:
    assert sorted(state) == ACCOUNTS, f"{what}: {state}"
    assert sum(map(balance_of, state.values())) == TOTAL, f"{what}: {state}"


class BankConsumer:
    """Follows a feed of the bank through any node, and checks that it gets each change once.

    Every write raises the version of its account by one, which shows lost and repeated changes.
    After a broken stream it continues at its last event with an id, or at its last checkpoint, as
    after a crash.
    """

    FEED = "bank"
    PREFIX = "bank/"

    def __init__(self, nodes: Sequence[Node]) -> None:
        self.nodes = nodes
        create_feed(nodes[0], self.FEED, prefix=self.PREFIX)
        with Snapshot(nodes[-1], prefix=self.PREFIX) as snapshot:
            self.checkpoint = self.progress = (snapshot.position, snapshot.values(nodes[0]))
        self.checkpoints = 0
        self.failure: BaseException | None = None
        self.closing = threading.Event()
        self.thread = threading.Thread(target=self.work, daemon=True)
        self.thread.start()

    def work(self) -> None:
        chance = random.Random(0)
        checkpoints, patience = 0, 1
        while not self.closing.wait(0.05):
            # A consumer that is behind gets no checkpoint until it has read its whole backlog.
            patience = 2 * patience if self.checkpoints == checkpoints else 1
            checkpoints = self.checkpoints
            self.progress = chance.choice([self.progress, self.checkpoint])
            try:
                self.follow(chance.choice(self.nodes), patience * chance.choice([10, 100, 1000]))
            except (OSError, http.client.HTTPException):
                continue
            except Exception as failure:
                self.failure = failure
                return

    def follow(self, node: Node, events_max: int) -> None:
        position, state = self.progress[0], dict(self.progress[1])
        query = "?" + query_of(prefix=self.PREFIX, checkpoint=CHECKPOINT)
        with Events(node, query, group=None, position=position) as events:
            if events.status in (429, 503):
                return
            assert events.status == 200, (node.id, position, events.response.read())
            for _, event in zip(range(events_max), events):
                if self.closing.is_set() or event.kind == "lagging":
                    return
                if event.kind == "put":
                    key, value = bytes_of(event.data, "key").decode(), event.data["value"]
                    is_next = version_of(value) == version_of(state[key]) + 1
                    assert is_next, f"node {node.id}, from {position}: {event} follows {state}"
                    state[key] = value
                    continue
                assert event.kind in ("progress", "checkpoint"), event
                self.progress = (str(event.id), dict(state))
                if event.kind == "checkpoint":
                    check_total(state, f"node {node.id}, {event}")
                    self.checkpoint = self.progress
                    self.checkpoints += 1
                    answer = node.request("POST", "/v1/feeds/bank/ack", {"position": event.id})
                    assert answer.status in (204, 429, 503, 504), answer

    def check(self) -> None:
        if self.failure:
            raise AssertionError(f"the consumer: {self.failure!r}") from self.failure

    def wait_for(self, known: dict[str, str]) -> None:
        """Until a checkpoint includes these versions."""

        def reached() -> bool:
            self.check()
            state = self.checkpoint[1]
            return all(version_of(state[key]) >= version_of(known[key]) for key in known)

        eventually(reached, f"a checkpoint includes {known}", 90)

    def stop(self) -> None:
        """The thread ends with its next event."""
        self.closing.set()
