"""The Python workloads of bench/clients/run: workload.py [--asyncio] ENDPOINT..."""

import asyncio
import contextlib
import http.client
import json
import re
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import multiraft

VALUE = b"v" * 128
BARE = {"bare get": ("GET", b""), "bare put": ("PUT", VALUE)}


class Job:
    def __init__(self, line: str) -> None:
        fields = json.loads(line)
        self.op, self.limit, self.tasks = fields["op"], fields.get("limit"), fields.get("tasks", 0)
        self.end = time.monotonic() + fields.get("seconds", 0)
        self.durations: list[float] = []
        self.errors: list[Exception] = []
        self.scanned = 0

    def calls(self) -> Iterator[None]:
        """Measures the body of the caller's loop until the job's time is over."""
        while (began := time.monotonic()) < self.end:
            yield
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


def serve_blocking(endpoints: list[str]) -> None:
    connections: dict[int, http.client.HTTPConnection] = {}

    def repeat(task: int) -> None:
        connection = connections.setdefault(task, http.client.HTTPConnection(endpoints[0]))
        with job.task():
            for _ in job.calls():
                if job.op == "get":
                    db.get("key")
                elif job.op == "put":
                    db.put("key", VALUE)
                else:
                    method, body = BARE[job.op]
                    connection.request(method, "/v1/kv/key", body or None)
                    response = connection.getresponse()
                    response.read()
                    assert response.status < 300, response.status

    with multiraft.Client(endpoints) as db, ThreadPoolExecutor(1024) as pool:
        for job in map(Job, sys.stdin):
            if job.op == "scan":
                job.scanned = sum(1 for _ in db.scan(prefix="scan/", limit=job.limit))
            list(pool.map(repeat, range(job.tasks)))
            job.report()


async def serve_asyncio(endpoints: list[str]) -> None:
    streams: dict[int, Any] = {}

    async def bare(task: int, method: str, body: bytes) -> None:
        """asyncio has no HTTP client, so this is the least that a program can do on its streams."""
        if task not in streams:
            host, port = endpoints[0].split(":")
            streams[task] = await asyncio.open_connection(host, int(port))
        reader, writer = streams[task]
        fields = f"Host: {endpoints[0]}\r\nContent-Length: {len(body)}\r\n"
        writer.write(f"{method} /v1/kv/key HTTP/1.1\r\n{fields}\r\n".encode() + body)
        head = await reader.readuntil(b"\r\n\r\n")
        assert head.startswith(b"HTTP/1.1 2"), head
        if length := re.search(rb"Content-Length: (\d+)", head):
            await reader.readexactly(int(length[1]))

    async def repeat(task: int) -> None:
        with job.task():
            for _ in job.calls():
                if job.op == "get":
                    await db.get("key")
                elif job.op == "put":
                    await db.put("key", VALUE)
                else:
                    await bare(task, *BARE[job.op])

    async with multiraft.AsyncClient(endpoints) as db:
        for job in map(Job, sys.stdin):
            if job.op == "scan":
                async for _ in db.scan(prefix="scan/", limit=job.limit):
                    job.scanned += 1
            await asyncio.gather(*map(repeat, range(job.tasks)))
            job.report()


if __name__ == "__main__":
    if sys.argv[1] == "--asyncio":
        asyncio.run(serve_asyncio(sys.argv[2:]))
    else:
        serve_blocking(sys.argv[1:])
