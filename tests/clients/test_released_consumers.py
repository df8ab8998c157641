"""The Python library and the SQLite recipe of 0.5.0, on today's server and as they are upgraded."""

import contextlib
import sqlite3
import subprocess
import sys

import multiraft
import pytest
import recipes
from harness import ROOT, STEADY

RELEASE = "fd1ecbc"
# It ends at the first checkpoint with the given count.
CONSUMER = """
import sys
import multiraft, sqlite_copy
sql = sqlite_copy.connect("copy.sqlite")
with multiraft.Client(timeout=120) as db:
    for _ in sqlite_copy.follow(db, "stock", sql, 0.1):
        if (b"stock/count", sys.argv[1].encode()) in sql.execute("SELECT * FROM items").fetchall():
            break
"""
JOURNAL = """
    CREATE TABLE journal (value);
    CREATE TRIGGER journal AFTER INSERT ON items BEGIN
        INSERT INTO journal VALUES (CAST(CAST(NEW.value AS TEXT) AS INTEGER));
    END;
"""


@pytest.fixture
def released(tmp_path):
    """A checkout of the release, with only its library and its recipes."""
    command = ["git", "-C", ROOT, "archive", RELEASE, "clients/python", "docs/use/recipes.md"]
    archive = subprocess.run(command, capture_output=True)
    if archive.returncode != 0:
        pytest.skip(f"this clone does not have commit {RELEASE}; run 'git fetch --unshallow'")
    (directory := tmp_path / "released").mkdir()
    subprocess.run(["tar", "-x", "-C", directory], input=archive.stdout, check=True)
    return directory


def test_Consumer_Of_0_5_0_MissesNoChange_AtAnyStepOfItsUpgrade(new_cluster, released, tmp_path):
    def consume(library, recipe):
        page = "sqlite-copy.md" if recipe == ROOT else "recipes.md"
        blocks = recipes.blocks_of(recipe / "docs/use" / page)
        [module] = (block for block in blocks if block.startswith("# sqlite_copy.py"))
        (tmp_path / "sqlite_copy.py").write_text(module)
        environment = {"MULTIRAFTCTL_ENDPOINTS": node.url,
                       "PYTHONPATH": str(library / "clients/python/src")}
        subprocess.run([sys.executable, "-B", "-c", CONSUMER, db.get("stock/count").text],
                       cwd=tmp_path, env=environment, timeout=300, check=True)

    def count_and_restart():
        for _ in range(3):
            db.add("stock/count")
        node.kill()
        node.start().wait_ready()

    node = new_cluster(flags=STEADY).start(1)[1]
    assert node.ask("POST", "/v1/ranges/split", {"keys": ["stock/m"]}).status == 200
    assert node.ask("PUT", "/v1/feeds/stock", {"prefix": "stock/"}).status == 200
    with multiraft.Client([node.url], timeout=120) as db:
        db.put("stock/count", "0")
        consume(released, released)
        with contextlib.closing(sqlite3.connect(tmp_path / "copy.sqlite")) as sql:
            sql.executescript(JOURNAL)
            for library, recipe in (released, released), (ROOT, released), (ROOT, ROOT):
                count_and_restart()
                consume(library, recipe)
            assert [value for (value,) in sql.execute("SELECT * FROM journal")] == [*range(1, 10)]

            count_and_restart()
            compact = {"prefix": "stock/", "compact": True}
            assert node.ask("PUT", "/v1/feeds/stock", compact).status == 200
            consume(ROOT, ROOT)
            assert sql.execute("SELECT * FROM items").fetchall() == [(b"stock/count", b"12")]
