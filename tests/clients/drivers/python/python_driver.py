"""The driver of the blocking Python client, or with --asyncio of AsyncClient."""

import asyncio
import base64
import dataclasses
import json
import sys
import threading
from collections.abc import Callable
from typing import Any

import multiraft
from multiraft._blocking_io import run

IS_ASYNC = "--asyncio" in sys.argv
Json = dict[str, Any]

named: dict[str, Any] = {}
output_lock = threading.Lock()


class Aborted(Exception):
    pass


async def result_of(call: Any) -> Any:
    return await call if IS_ASYNC else call


async def transact(db: Any, function: Callable[[Any], Any]) -> Any:
    return await result_of(db.transact(function if IS_ASYNC else lambda txn: run(function(txn))))


async def run_steps(db: Any, steps: list[Json]) -> Json:
    runs = 0

    async def function(txn: Any) -> Json:
        nonlocal runs
        runs += 1
        reads = []
        for step in steps:
            match step["op"]:
                case "get":
                    item = await result_of(txn.get(step["key"]))
                    reads.append(item and item.value)
                case "put":
                    txn.put(step["key"], step["value"])
                case "delete":
                    txn.delete(step["key"])
                case "interfere" if runs == 1:
                    await result_of(db.put(step["key"], step["value"]))
                case "abort" if runs == 1:
                    raise Aborted
        return {"runs": runs, "reads": reads}

    return dict(await transact(db, function))


async def execute(op: str, client: str, group: Any = None, name: str = "", **given: Any) -> Any:
    async def transfer(txn: Any) -> None:
        for key, by in (given["from"], -given["amount"]), (given["to"], given["amount"]):
            txn.put(key, str(int((await result_of(txn.get(key))).value) + by))

    if op == "open":
        named[client] = (multiraft.AsyncClient if IS_ASYNC else multiraft.Client)(**given)
        return None
    db = named[client] if group is None else named[client].group(group)
    match op:
        case "close" | "get" | "delete":
            return await result_of(getattr(db, op)(**given))
        case "put" | "add":
            return str(await result_of(getattr(db, op)(**given)))
        case "scan":
            return [item async for item in db.scan(**given)] if IS_ASYNC else [*db.scan(**given)]
        case "transact":
            return await run_steps(db, given["steps"])
        case "transfer":
            await transact(db, transfer)
        case "watch":
            named[name] = await db.watch(**given).__aenter__() if IS_ASYNC else db.watch(**given)
        case "next":
            return await anext(named[name]) if IS_ASYNC else next(named[name])
        case "unwatch":
            await result_of(named.pop(name).close())
        case "lock":
            named[name] = await result_of(db.lock(**given).acquire())
            return str(named[name].token)
        case "lost":
            return named[name].lost.is_set()
        case "unlock":
            await result_of(named.pop(name).release())
        case _:
            raise ValueError(f"unknown operation {op}")


def from_json(fields: Json) -> Json:
    for name in fields.keys() & {"key", "value", "prefix", "start", "end", "from", "to"}:
        fields[name] = base64.b64decode(fields[name])
    for name in fields.keys() & {"if_match", "by"}:
        fields[name] = int(fields[name])
    return fields


def to_json(value: Any) -> Any:
    if isinstance(value, bytes):
        return base64.b64encode(value).decode()
    return {**dataclasses.asdict(value), "etag": str(value.etag)}


async def serve(request: Json) -> None:
    reply = {"id": request.pop("id")}
    try:
        reply["result"] = await execute(**request)
    except (multiraft.Error, Aborted) as error:
        reply["error"] = {"kind": type(error).__name__, "message": str(error), **vars(error)}
    except Exception as error:
        reply["error"] = {"kind": "Other", "message": repr(error)}
    with output_lock:
        print(json.dumps(reply, default=to_json), flush=True)


def main() -> None:
    loop = asyncio.new_event_loop()
    threading.Thread(target=loop.run_forever, daemon=True).start()
    for line in sys.stdin:
        serving = serve(json.loads(line, object_hook=from_json))
        if IS_ASYNC:
            asyncio.run_coroutine_threadsafe(serving, loop)
        else:
            threading.Thread(target=run, args=[serving], daemon=True).start()


if __name__ == "__main__":
    main()
