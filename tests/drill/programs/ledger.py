"""Makes numbered entries, and runs the manual's consumer, which copies them to SQLite.

The consumer is a child process, which this program starts with the database as its argument.
"""

import contextlib
import os
import pathlib
import random
import subprocess
import sys
import threading
import time

import multiraft
import recipes
from multiraft import Op
from reporting import SEED, announce_ready, call, report, stopping

FEED, ENTRY = "ledger", "ledger/entry"
ACCOUNTS, OPENING_BALANCE = ("ledger/0", "ledger/1", "ledger/2"), 1000
PAUSE_S, CHECKPOINT_S, POLL_S, LIFETIME_S = 0.5, 1, 0.1, 10
# The trigger runs in the consumer's transaction, so it records what has been applied.
JOURNAL = f"""
    CREATE TABLE journal (entry INTEGER);
    CREATE TRIGGER journal AFTER INSERT ON items WHEN NEW.key = CAST('{ENTRY}' AS BLOB) BEGIN
        INSERT INTO journal VALUES (CAST(CAST(NEW.value AS TEXT) AS INTEGER));
    END;
"""

sqlite_copy = recipes.load("sqlite_copy")


class Copy:
    """The database and its consumer. Only one thread may use it."""

    def __init__(self, path: pathlib.Path) -> None:
        self.path = path
        self.sql = sqlite_copy.connect(path)
        self.sql.executescript(JOURNAL)
        self.reported = 0  # Rows of the journal.
        self.start_consumer()

    def start_consumer(self) -> None:
        self.consumer = subprocess.Popen([sys.executable, __file__, self.path])
        self.kill_at = time.monotonic() + LIFETIME_S

    def kill_consumer(self) -> None:
        self.consumer.kill()
        self.consumer.wait()

    def supervise(self) -> None:
        if (status := self.consumer.poll()) is not None:
            self.start_consumer()
            raise ConnectionError(f"the consumer has exited with status {status}")

    def inspect(self) -> dict[str, int]:
        with self.sql:
            self.sql.execute("BEGIN")
            items = {k.decode(): int(value) for k, value in self.sql.execute("SELECT * FROM items")}
            query = "SELECT entry FROM journal WHERE rowid > ? ORDER BY rowid"
            entries = [entry for (entry,) in self.sql.execute(query, [self.reported])]
        self.reported += len(entries)
        if items:
            report(fact="copied", balances=[items.get(key, 0) for key in ACCOUNTS], entries=entries)
        return items

    def wait_for(self, entry: int) -> dict[str, int]:
        while (items := self.inspect()).get(ENTRY, -1) < entry:
            self.supervise()
            time.sleep(POLL_S)
        return items


def make_entries(db: multiraft.Client) -> None:
    chance = random.Random(SEED)
    while not stopping.wait(PAUSE_S):
        (source, target), amount = chance.sample(ACCOUNTS, 2), chance.randint(1, 300)
        with call("enter"):
            db.batch([Op.add(source, -amount), Op.add(target, amount), Op.add(ENTRY, 1)])


def last_entry(db: multiraft.Client) -> int:
    item = db.get(ENTRY)
    assert item
    return int(item.value)


def wait_for_feed(db: multiraft.Client) -> None:
    """The drill creates it once the cluster has been upgraded."""
    while not stopping.is_set():
        with contextlib.suppress(multiraft.Error), db.feed(FEED):
            return
        stopping.wait(PAUSE_S)


def main() -> None:
    with multiraft.Client() as db:
        db.batch([Op.put(ENTRY, "0"), *(Op.put(key, str(OPENING_BALANCE)) for key in ACCOUNTS)])
        announce_ready()
        clerk = threading.Thread(target=make_entries, args=[db])
        clerk.start()
        wait_for_feed(db)
        copy = Copy(pathlib.Path(os.environ["DRILL_DIRECTORY"], "ledger.sqlite"))
        while not stopping.wait(PAUSE_S):
            if time.monotonic() > copy.kill_at:
                copy.kill_consumer()
                copy.start_consumer()
            with call("copy"):
                copy.wait_for(last_entry(db))
        clerk.join()
        stored = {item.key.decode(): int(item.value) for item in db.scan("ledger/")}
        report(fact="compared", copied=copy.wait_for(stored[ENTRY]), stored=stored)
        copy.kill_consumer()


def consume(path: str) -> None:
    with multiraft.Client() as db:
        for _ in sqlite_copy.follow(db, FEED, sqlite_copy.connect(path), CHECKPOINT_S):
            pass


if __name__ == "__main__":
    if len(sys.argv) > 1:
        consume(sys.argv[1])
    else:
        main()
