"""The manual's copy in SQLite, while its consumer is killed at chosen points."""

import itertools
import signal
import subprocess
import sys

import multiraft
import pytest
import recipes
from harness import ROOT, STEADY, eventually
from multiraft import Op

ACCOUNTS = [f"stock/{number:04}" for number in range(1200)]
# The trigger runs in the consumer's transaction, so it records what has been applied.
JOURNAL = """
    CREATE TABLE journal (value BLOB);
    CREATE TRIGGER journal AFTER INSERT ON items WHEN NEW.key = CAST('stock/moves' AS BLOB) BEGIN
        INSERT INTO journal VALUES (NEW.value);
    END;
"""
# The consumer kills itself before a step, or ends at the first checkpoint with the given move.
CONSUMER = """
import itertools, signal, sys
import multiraft, sqlite_copy

def die_at(function):
    calls = itertools.count(1)
    def wrapper(*arguments, **named):
        if next(calls) == int(sys.argv[3]):
            signal.raise_signal(signal.SIGKILL)
        return function(*arguments, **named)
    return wrapper

if sys.argv[2] in ("collect", "apply"):
    setattr(sqlite_copy, sys.argv[2], die_at(getattr(sqlite_copy, sys.argv[2])))
elif sys.argv[2] == "ack":
    multiraft.Feed.ack = die_at(multiraft.Feed.ack)
# Each piece of the stream is then followed by a position, however fast the machine is.
multiraft._feed.PROGRESS_SECONDS = 0
sql = sqlite_copy.connect("copy.sqlite")
with multiraft.Client(timeout=120) as db:
    for _ in sqlite_copy.follow(db, "stock", sql, 0.1):
        if (b"stock/moves", sys.argv[1].encode()) in sql.execute("SELECT * FROM items").fetchall():
            break
"""


class Shop:
    def __init__(self, node, db, directory):
        self.node, self.db, self.directory = node, db, directory
        self.moves = 0
        self.pairs = zip(itertools.cycle(ACCOUNTS[:7]), itertools.cycle(ACCOUNTS[-5:]))
        for half in ACCOUNTS[:600], ACCOUNTS[600:]:
            db.batch([Op.put("stock/moves", "0"), *(Op.put(key, "10") for key in half)])
        (directory / "sqlite_copy.py").write_text(recipes.MODULES["sqlite_copy"])
        self.sql = recipes.load("sqlite_copy").connect(directory / "copy.sqlite")
        self.sql.executescript(JOURNAL)

    def move(self, count):
        for source, target in itertools.islice(self.pairs, count):
            *_, self.moves = self.db.batch(
                [Op.add(source, -1), Op.add(target, 1), Op.add("stock/moves")])

    def close_account(self, key):
        self.db.batch([Op.delete(key), Op.add(ACCOUNTS[0], 10)])
        self.move(1)

    def consume(self, step="", call=0):
        environment = {"MULTIRAFTCTL_ENDPOINTS": self.node.url,
                       "PYTHONPATH": str(ROOT / "clients/python/src")}
        done = subprocess.run([sys.executable, "-c", CONSUMER, str(self.moves), step, str(call)],
                              cwd=self.directory, env=environment, timeout=300)
        assert done.returncode == (-signal.SIGKILL if step else 0)
        copy = self.copy()
        assert not copy or sum(map(int, copy.values())) - int(copy[b"stock/moves"]) == 12_000
        if not step:
            assert copy == {item.key: item.value for item in self.db.scan("stock/")}

    def copy(self):
        return dict(self.sql.execute("SELECT * FROM items"))

    def journal(self):
        return [int(value) for (value,) in self.sql.execute("SELECT * FROM journal ORDER BY rowid")]


@pytest.fixture
def shop(new_cluster, tmp_path):
    node = new_cluster(flags=[*STEADY, "-history_max_mb=1"]).start(1)[1]
    assert node.ask("POST", "/v1/ranges/split", {"keys": ["stock/0600"]}).status == 200
    with multiraft.Client([node.url], timeout=120) as db:
        made = Shop(node, db, tmp_path)
        assert node.ask("PUT", "/v1/feeds/stock", {"prefix": "stock/"}).status == 200
        yield made


def test_Copy_AppliesEachChangeOnce_WhereverItsConsumerIsKilled(shop):
    # risingwavelabs/risingwave#10249: a crash in the first copy must not lose the rest of it.
    for step, call in ("collect", 500), ("apply", 1100):
        shop.consume(step, call)
        assert shop.copy() == {}
    shop.close_account(ACCOUNTS[100])
    shop.consume("ack", 1)
    # That ack may have been for a part of the first copy, whose rest would get newer values.
    shop.consume()
    for step, call in ("collect", 5), ("apply", 1), ("apply", 8), ("ack", 1), ("apply", 12):
        shop.move(4)
        shop.consume(step, call)
    shop.close_account(ACCOUNTS[101])
    shop.node.kill()
    shop.node.start().wait_ready()
    shop.consume()
    # The first copy has the move 0 if it has stored a position before the first move.
    assert shop.journal() in (list(range(first, shop.moves + 1)) for first in (0, 1))


def test_Copy_OfACompactFeed_ContinuesItsFirstCopy_AndFollowsALargeDeletion(shop):
    def pending():
        return {key for (key,) in shop.sql.execute("SELECT key FROM pending")}

    compact = {"prefix": "stock/", "compact": True}
    assert shop.node.ask("PUT", "/v1/feeds/stock", compact).status == 200
    for first in range(0, 6000, 500):
        shop.db.batch([Op.put(f"stock/x/{first + n:04}", "0" * 1000) for n in range(500)])
    shop.consume("collect", 3000)
    first_part = pending()
    assert 1 < len(first_part) < 3000 and shop.copy() == {}
    shop.consume("collect", 3000)
    assert pending() > first_part and len(pending()) > 3000
    shop.close_account(ACCOUNTS[100])
    shop.consume()

    shop.db.delete_prefix("stock/x/")
    shop.db.put("stock/x/0007", "0")
    shop.close_account(ACCOUNTS[101])
    shop.node.kill()
    shop.node.start().wait_ready()
    shop.consume("apply", 2)
    shop.consume()
    assert len(shop.copy()) == len(ACCOUNTS)


def test_Copy_InAnotherFile_IsRefused_UnlessItTakesOver(shop, tmp_path):
    recipe = recipes.load("sqlite_copy")
    first = recipe.follow(shop.db, "stock", shop.sql, 0.1)
    next(first)
    other = recipe.connect(tmp_path / "other.sqlite")
    with pytest.raises(multiraft.FeedInUse):
        next(recipe.follow(shop.db, "stock", other))
    next(recipe.follow(shop.db, "stock", other, take_over=True))
    assert dict(other.execute("SELECT * FROM items")) == shop.copy()
    with pytest.raises(multiraft.FeedTakenOver):
        list(first)
    with pytest.raises(multiraft.FeedInUse):
        next(recipe.follow(shop.db, "stock", shop.sql))


@pytest.mark.long
def test_Copy_WhoseFeedWasLost_IsReplacedInOneTransaction(shop):
    def fill():
        shop.db.put("stock/large", bytes(400_000))
        return shop.node.ask("GET", "/v1/feeds/stock").json()["state"] == "lost"

    shop.consume()
    before = shop.copy()
    shop.close_account(ACCOUNTS[100])
    eventually(fill, "the feed exceeds its history", interval_s=0.2)
    shop.db.delete("stock/large")
    shop.consume("apply", 1100)
    assert shop.copy() == before
    shop.move(2)
    shop.consume()
    shop.move(2)
    shop.consume()
    assert shop.journal() in ([0, 3, 4, 5], [0, 1, 2, 3, 4, 5])
