"""The Python workloads of bench/clients/run: workload.py [--asyncio] SETUP"""

import asyncio
import contextlib
import json
import random
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import multiraft
import psycopg

SETUP = json.loads(sys.argv[-1])
KEYS = [f"key-{number:05}" for number in range(SETUP["keys"])]
VALUE = "v" * 128
SELECT = "SELECT value FROM records WHERE key = %s"
UPDATE = "UPDATE records SET value = %s WHERE key = %s"
SQL_OPTIONS = {"conninfo": SETUP["postgres"], "autocommit": True, "prepare_threshold": 0}


class Job:
    def __init__(self, line: str) -> None:
        fields = json.loads(line)
        self.op, self.limit, self.tasks = fields["op"], fields.get("limit"), fields.get("tasks", 0)
        self.end = time.monotonic() + fields.get("seconds", 0)
        self.durations: list[float] = []
        self.errors: list[Exception] = []
        self.scanned = 0

    def calls(self) -> Iterator[str]:
        """Yields random keys and measures the caller's loop, until the job's time is over."""
        while (began := time.monotonic()) < self.end:
            yield random.choice(KEYS)
            self.durations.append(time.monotonic() - began)

    @contextlib.contextmanager
    def task(self) -> Iterator[None]:
        try:
            yield
        except multiraft.Error as error:
            print(error, file=sys.stderr)
            self.errors.append(error)

    def report(self) -> None:
        result = {"count": self.scanned + len(self.durations), "errors": len(self.errors)}
        print(json.dumps({**result, "slowest_s": max(self.durations, default=0)}), flush=True)


def serve_blocking() -> None:
    cursors: dict[int, Any] = {}

    def repeat(task: int) -> None:
        if job.op.startswith("sql") and task not in cursors:
            cursors[task] = psycopg.connect(**SQL_OPTIONS).cursor()
        with job.task():
            for key in job.calls():
                if job.op == "get":
                    assert db.get(key)
                elif job.op == "put":
                    db.put(key, VALUE)
                elif job.op == "sql get":
                    assert cursors[task].execute(SELECT, (key,)).fetchone()
                else:
                    cursors[task].execute(UPDATE, (VALUE, key))

    db = multiraft.Client(SETUP["endpoints"], **SETUP["credentials"])
    with db, ThreadPoolExecutor(1024) as pool:
        for job in map(Job, sys.stdin):
            if job.op == "scan":
                job.scanned = sum(1 for _ in db.scan(prefix="scan/", limit=job.limit))
            list(pool.map(repeat, range(job.tasks)))
            job.report()


async def serve_asyncio() -> None:
    cursors: dict[int, Any] = {}

    async def repeat(task: int) -> None:
        if job.op.startswith("sql") and task not in cursors:
            cursors[task] = (await psycopg.AsyncConnection.connect(**SQL_OPTIONS)).cursor()
        with job.task():
            for key in job.calls():
                if job.op == "get":
                    assert await db.get(key)
                elif job.op == "put":
                    await db.put(key, VALUE)
                elif job.op == "sql get":
                    assert await (await cursors[task].execute(SELECT, (key,))).fetchone()
                else:
                    await cursors[task].execute(UPDATE, (VALUE, key))

    async with multiraft.AsyncClient(SETUP["endpoints"], **SETUP["credentials"]) as db:
        # The client's timers must run between jobs, as they would in an application.
        while line := await asyncio.to_thread(sys.stdin.readline):
            job = Job(line)
            if job.op == "scan":
                async for _ in db.scan(prefix="scan/", limit=job.limit):
                    job.scanned += 1
            await asyncio.gather(*map(repeat, range(job.tasks)))
            job.report()


if __name__ == "__main__":
    if sys.argv[1] == "--asyncio":
        asyncio.run(serve_asyncio())
    else:
        serve_blocking()
