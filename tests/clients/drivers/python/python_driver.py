"""The driver of the blocking Python client, or with --asyncio of AsyncClient."""

import asyncio
import base64
import dataclasses
import itertools
import json
import math
import sys
import threading
import time
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from datetime import datetime
from typing import Any

import multiraft
from multiraft._blocking_io import run

IS_ASYNC = "--asyncio" in sys.argv
Json = dict[str, Any]

named: dict[str, Any] = {}
output_lock = threading.Lock()


class Aborted(Exception):
    pass


class Cancelled(Exception):
    pass


async def result_of(call: Any) -> Any:
    return await call if IS_ASYNC else call


async def opened(handle: Any) -> Any:
    return await handle.__aenter__() if IS_ASYNC else handle


async def transact(db: Any, function: Callable[[Any], Any], local: bool = False) -> Any:
    own_kind = function if IS_ASYNC else lambda txn: run(function(txn))
    return await result_of(db.transact(own_kind, local=local))


async def scan(source: Any, take: int | None = None, **given: Any) -> list[Any]:
    if not IS_ASYNC:
        return list(itertools.islice(source.scan(**given), take))
    items = []
    async for item in source.scan(**given):
        items.append(item)
        if len(items) == take:
            break
    return items


def operations(steps: list[Json]) -> list[multiraft.Op]:
    return [getattr(multiraft.Op, step.pop("op"))(**step) for step in steps]


def comparison(fields: Json) -> Any:
    (kind,) = fields.keys() & {"exists", "value", "etag", "count"}
    if kind == "exists" and not fields.pop("exists"):
        kind = "absent"
    return getattr(multiraft.Compare, kind)(**fields)


def shown(result: Any) -> Any:
    """Etags and sums are strings in the protocol."""
    if isinstance(result, multiraft.TxnResult):
        return {"succeeded": result.succeeded, "results": shown(result.results)}
    if isinstance(result, list):
        return [shown(each) for each in result]
    return str(result) if type(result) is int else result


async def run_steps(db: Any, steps: list[Json], local: bool = False) -> Json:
    runs = 0

    async def take(txn: Any, reads: list[Any], op: str, catch: bool = False, **given: Any) -> None:
        if runs not in given.pop("runs", [1] if op in ("interfere", "abort") else [runs]):
            return
        try:
            match op:
                case "get":
                    item = await result_of(txn.get(**given))
                    reads.append(item and item.value)
                case "get_many":
                    reads.append(await result_of(txn.get_many(**given)))
                case "scan":
                    reads.append(await scan(txn, **given))
                case "put" | "delete" | "add" | "max" | "append":
                    getattr(txn, op)(**given)
                case "require":
                    txn.require(named[given["name"]])
                case "interfere":
                    await result_of((db.put if "value" in given else db.delete)(**given))
                case "abort":
                    raise Aborted
        except multiraft.Error:
            if not catch:
                raise

    async def function(txn: Any) -> Json:
        nonlocal runs
        runs += 1
        reads: list[Any] = []
        for step in steps:
            await take(txn, reads, **step)
        return {"runs": runs, "reads": reads}

    return dict(await transact(db, function, local))


def journal_hook(path: str, crash: bool) -> Callable[[str], Any]:
    async def hook(text: str) -> None:
        await asyncio.sleep(0)
        blocking_hook(text)

    def blocking_hook(text: str) -> None:
        with open(path, "a") as journal:
            print(text, file=journal)
        if crash:
            raise Aborted

    return hook if IS_ASYNC else blocking_hook


async def load(
    db: Any, key: bytes, seconds: float, workers: int, pause: float = 0, write: bool = False
) -> Json:
    start = time.monotonic()
    # Each worker counts for itself, because an increment is not atomic.
    done = [[0] * math.ceil(seconds) for _ in range(workers)]
    failures = []

    async def work(counts: list[int]) -> None:
        while time.monotonic() < start + seconds:
            try:
                await result_of(db.add(key) if write else db.get(key))
                if (elapsed := time.monotonic() - start) < seconds:
                    counts[int(elapsed)] += 1
            except multiraft.Error as error:
                failures.append(error.code)
            if pause and IS_ASYNC:
                await asyncio.sleep(pause)
            elif pause:
                time.sleep(pause)

    if IS_ASYNC:
        await asyncio.gather(*map(work, done))
    else:
        with ThreadPoolExecutor(workers) as threads:
            list(threads.map(run, map(work, done)))
    return {"done": [sum(second) for second in zip(*done)], "failed": len(failures)}


async def execute(op: str, client: str, group: Any = None, name: str = "", **given: Any) -> Any:
    async def transfer(txn: Any) -> None:
        for key, by in (given["from"], -given["amount"]), (given["to"], given["amount"]):
            txn.put(key, str(int((await result_of(txn.get(key))).value) + by))

    async def book(txn: Any) -> bool:
        if has_room := len(await scan(txn, prefix=given["prefix"])) < int(given["limit"]):
            txn.put(given["key"], b"")
        return has_room

    if op == "open":
        given["key"] = given.pop("key_file", None)
        named[client] = (multiraft.AsyncClient if IS_ASYNC else multiraft.Client)(**given)
        return None
    db = named[client] if group is None else named[client].group(group)
    if "journal" in given:
        db = db.with_retry_hook(journal_hook(given.pop("journal"), given.pop("crash", False)))
    if "snapshot" in given:
        db = named[given.pop("snapshot")]
    match op:
        case "close" | "get" | "get_many" | "count" | "delete" | "delete_prefix" | "delete_span":
            return await result_of(getattr(db, op)(**given))
        case "put" | "add" | "max" | "append" | "retry":
            return shown(await result_of(getattr(db, op)(**given)))
        case "scan":
            return await scan(db, **given)
        case "txn":
            compare = [comparison(each) for each in given.pop("compare", [])]
            branches = {branch: operations(steps) for branch, steps in given.items()}
            return shown(await result_of(db.txn(compare=compare, **branches)))
        case "batch":
            return shown(await result_of(db.batch(operations(given["steps"]))))
        case "book":
            return await transact(db, book, given.get("local", False))
        case "transact":
            return await run_steps(db, **given)
        case "transfer":
            await transact(db, transfer, given.get("local", False))
        case "watch":
            named[name] = await opened(db.watch(**given))
        case "feed":
            named[name] = await opened(db.feed(given.pop("feed"), **given))
        case "create_feed" | "delete_feed":
            await result_of(getattr(db, op)(given.pop("feed"), **given))
        case "share":
            named[name] = db.share(given.pop("prefix"), given.pop("count"), **given)
        case "next_part":
            claimed = await anext(named[name], None) if IS_ASYNC else next(named[name], None)
            if claimed:
                part, named[f"{name}/{claimed[0]}"] = claimed
                return part
        case "ack":
            await result_of(named[name].ack(**given))
        case "staleness":
            return None if math.isinf(staleness := named[name].staleness) else staleness
        case "snapshot":
            snapshot = named[name] = await opened(db.snapshot(**given))
            return {"id": snapshot.id, "position": snapshot.position, "time": snapshot.time}
        case "open_snapshot":
            named[name] = await result_of(db.open_snapshot(given.pop("text"), **given))
        case "detach":
            await result_of(named[name].detach())
        case "load":
            return await load(db, **given)
        case "next" if given.get("wait") is not None:
            return await result_of(named[name].next(given["wait"]))
        case "next":
            return await anext(named[name]) if IS_ASYNC else next(named[name])
        case "unwatch" | "release" | "unshare":
            await result_of(named[name].close())
        case "lock":
            named[name] = await result_of(db.lock(**given).acquire())
            return str(named[name].token)
        case "lost":
            return named[name].lost.is_set()
        case "unlock":
            await result_of(named[name].release())
        case _:
            raise ValueError(f"unknown operation {op}")


def from_json(fields: Json) -> Json:
    for name in fields.keys() & {"key", "value", "prefix", "start", "end", "from", "to"}:
        fields[name] = base64.b64decode(fields[name])
    for name in fields.keys() & {"if_match", "by", "etag", "at_least", "at_most"}:
        fields[name] = int(fields[name])
    if "number" in fields:
        fields["to"] = int(fields.pop("number"))
    for name in fields.keys() & {"keys", "parts"}:
        fields[name] = [base64.b64decode(key) for key in fields[name]]
    return fields


def to_json(value: Any) -> Any:
    if isinstance(value, bytes):
        return base64.b64encode(value).decode()
    if isinstance(value, datetime):
        return round(value.timestamp() * 1000)
    fields = {name: each for name, each in dataclasses.asdict(value).items() if each is not None}
    if fields.get("type") == "delete_span":
        return {"type": value.type, "start": value.start, "end": value.end, "etag": str(value.etag)}
    if not value.key:
        return {name: fields[name] for name in fields.keys() & {"type", "position", "time"}}
    return {**fields, "value": value.value, "etag": str(value.etag)}


async def execute_or_cancel(cancel_after: float | None = None, **request: Any) -> Any:
    """A thread cannot be cancelled, so the blocking driver only stops waiting for it."""
    if cancel_after is None:
        return await execute(**request)
    try:
        if IS_ASYNC:
            return await asyncio.wait_for(execute(**request), cancel_after)
        result: Future[Any] = Future()

        def work() -> None:
            try:
                result.set_result(run(execute(**request)))
            except Exception as error:
                result.set_exception(error)

        threading.Thread(target=work, daemon=True).start()
        return result.result(cancel_after)
    except TimeoutError:
        raise Cancelled from None


async def serve(request: Json) -> None:
    reply = {"id": request.pop("id")}
    try:
        reply["result"] = await execute_or_cancel(**request)
    except (multiraft.Error, Aborted, Cancelled) as error:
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
