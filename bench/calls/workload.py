"""The Python workload of bench/calls/run, which describes its jobs."""

import itertools
import sys
import time
from collections import deque
from collections.abc import Callable, Iterable

import multiraft
from multiraft import Compare, Op

SUBSPACE = multiraft.Subspace("tuples/")


def drain(items: Iterable[object]) -> None:
    deque(items, maxlen=0)


class Workload:
    events: multiraft.Watch

    def __init__(self, db: multiraft.Client) -> None:
        self.db = db

    def call(self, name: str, prefix: str, count: int, size: int) -> Callable[[], object]:
        db, value = self.db, b"v" * size
        keys = [f"{prefix}{number:06}" for number in range(count)]
        pairs = range(count if name.endswith("pack") else 0)
        elements = [each for number in pairs for each in (number * 1000, value.decode())]
        packed = SUBSPACE.pack(elements)

        def puts() -> list[Op]:
            return [Op.put(key, value) for key in keys]

        def rewrite(read: Callable[[multiraft.Transaction], object]) -> None:
            def body(txn: multiraft.Transaction) -> None:
                read(txn)
                for key in keys:
                    txn.put(key, value)

            db.transact(body)

        def scan_snapshot() -> None:
            with db.snapshot(prefix) as snapshot:
                drain(snapshot.scan())

        def open_watch() -> None:
            self.events = db.watch(prefix)

        def open_feed() -> None:
            self.events = db.feed("application.calls")
            self.await_events("checkpoint", 1)

        calls: dict[str, Callable[[], object]] = {
            "get": lambda: db.get(keys[0]),
            "get_local": lambda: db.get(keys[0], local=True),
            "put": lambda: db.put(keys[0], value),
            "delete": lambda: db.delete(keys[0]),
            "add": lambda: db.add(keys[0]),
            "add_bounded": lambda: db.add(keys[0], at_most=10**9),
            "max": lambda: db.max(keys[0], 1),
            "append": lambda: db.append(prefix, value),
            "lock": lambda: db.lock(keys[0]).acquire().release(),
            "get_many": lambda: db.get_many(keys),
            "batch": lambda: db.batch(puts()),
            "txn": lambda: db.txn(compare=map(Compare.exists, keys), then=puts()),
            "transact": lambda: rewrite(lambda txn: txn.get_many(keys)),
            "transact_scan": lambda: rewrite(lambda txn: drain(txn.scan(prefix))),
            "scan": lambda: drain(db.scan(prefix)),
            "count": lambda: db.count(prefix),
            "delete_span": lambda: db.delete_span(prefix, prefix + "~"),
            "snapshot": scan_snapshot,
            "open_watch": open_watch,
            "open_feed": open_feed,
            "events": lambda: self.await_events("put", count),
            "close": lambda: self.events.close(),
            "pack": lambda: SUBSPACE.pack(elements),
            "unpack": lambda: SUBSPACE.unpack(packed),
        }
        return calls[name]

    def await_events(self, kind: str, count: int) -> None:
        drain(itertools.islice((event for event in self.events if event.type == kind), count))


def main() -> None:
    with multiraft.Client() as db:
        workload = Workload(db)
        for name, prefix, count, size, seconds in map(str.split, sys.stdin):
            call = workload.call(name, prefix, int(count), int(size))
            done, end = 0, time.monotonic() + float(seconds)
            while not done or time.monotonic() < end:
                call()
                done += 1
            print(done, flush=True)


if __name__ == "__main__":
    main()
