"""Holds most of the data. It reads and revises random documents, which are rarely in a cache."""

import asyncio
import hashlib
import os
import random

import multiraft
from reporting import SEED, announce_ready, call, report, stopping

SHELVES = 16
DOCUMENT_BYTES = 4096
DOCUMENTS_PER_WRITE = 48
PAUSE_S = 0.2


def contents(key: str, version: int) -> bytes:
    """They start with the version, and do not compress."""
    head = version.to_bytes(4, "big")
    return head + hashlib.shake_128(head + key.encode()).digest(DOCUMENT_BYTES - len(head))


def inspect(key: str, value: bytes) -> int:
    version = int.from_bytes(value[:4], "big")
    report(fact="read", key=key, version=version, is_intact=value == contents(key, version))
    return version


async def load(db: multiraft.AsyncClient, keys: list[str]) -> None:
    for first in range(0, len(keys), DOCUMENTS_PER_WRITE):

        async def store(txn: multiraft.AsyncTransaction) -> None:
            for key in keys[first:first + DOCUMENTS_PER_WRITE]:
                txn.put(key, contents(key, 0))

        await db.transact(store)


async def visit(db: multiraft.AsyncClient, key: str, revises: bool) -> None:
    item = None
    with call("get"):
        item = await db.get(key)
        version = inspect(key, item.value if item else b"")
    if item and revises:
        with call("put") as result:
            await db.put(key, contents(key, version + 1), if_match=item.etag)
        report(fact="revised", key=key, outcome=result.outcome)


async def main() -> None:
    per_shelf = (int(os.environ["DRILL_DATA_MB"]) << 20) // DOCUMENT_BYTES // SHELVES
    shelves = [[f"archive/{shelf:02}/{n:06}" for n in range(per_shelf)] for shelf in range(SHELVES)]
    chance = random.Random(SEED)
    async with multiraft.AsyncClient() as db:
        for keys in shelves:
            await load(db, keys)
        announce_ready()
        while not stopping.is_set():
            await visit(db, chance.choice(chance.choice(shelves)), chance.random() < 0.3)
            await asyncio.sleep(PAUSE_S)
        found = 0
        async for item in db.scan("archive/"):
            inspect(item.key.decode(), item.value)
            found += 1
        report(fact="scanned", found=found, stored=SHELVES * per_shelf)


if __name__ == "__main__":
    asyncio.run(main())
