"""Gives the writes of all benchmarks the idempotency keys that the client libraries send.

The environment variable SWITCH turns them off, also for the load generators that a benchmark
starts: those use idempotency_keys.lua and idempotency_keys.h. Importing this module adds the keys
to all requests of the test harness.
"""

import os
import pathlib
import re
import sys
import time

HERE = pathlib.Path(__file__).resolve().parent
sys.path.append(str(HERE.parents[1] / "tests/cluster"))  # Last, because it also has a load.py.

import http_client  # noqa: E402

SWITCH = "BENCH_IDEMPOTENCY_KEYS"
# Batches and management requests do not accept a key.
WRITE = re.compile(r"(PUT|DELETE) /v1(/groups/\d+)?/kv\b|POST /v1(/groups/\d+)?/txn\b|PUT /\d+$")

os.environ["LUA_PATH"] = f"{HERE}/?.lua;;"  # Lets the scripts of wrk find the Lua module.


def are_enabled() -> bool:
    return os.environ.get(SWITCH) != "0"


def enable(wanted: bool) -> None:
    os.environ[SWITCH] = str(int(wanted))


def headers(method: str, path: str) -> dict[str, str]:
    if not are_enabled() or not WRITE.match(f"{method} {path}"):
        return {}
    now_ms = time.time_ns() // 1_000_000
    return {"Idempotency-Key": os.urandom(16).hex(), "Idempotency-Time": str(now_ms)}


def header_lines(method: str, path: str) -> str:
    return "".join(f"{name}: {value}\r\n" for name, value in headers(method, path).items())


http_client.HEADER_SOURCES.append(headers)
