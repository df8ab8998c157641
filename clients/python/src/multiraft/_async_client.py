"""The asyncio interface. A write whose task is cancelled may still be applied."""

from __future__ import annotations

import inspect
from collections.abc import AsyncIterator, Awaitable, Callable, Generator, Iterable
from datetime import datetime
from typing import Any, Self, TypeVar

from ._async_io import AsyncRuntime
from ._caller import Caller
from ._credentials import FilePath
from ._expiry import AsyncLostEvent
from ._feed import Consumer, FeedMode, create_feed, delete_feed
from ._keys import LOCAL, Keys
from ._lock import Lease
from ._operations import Compare, Op, TxnResult
from ._settings import Settings
from ._share import Worker
from ._snapshot import DEFAULT_TTL, View
from ._span import checked_span
from ._transact import transact
from ._transaction import BaseTransaction, Run, Scan
from ._values import Data, Event, Item, checked_int, watch_parameters
from ._watch import Watcher
from .errors import InvalidRequest

T = TypeVar("T")


class AsyncKeyspace:
    """The keys of the sharded keyspace or of an explicit group. Text is stored as UTF-8."""

    def __init__(self, keys: Keys) -> None:
        self._keys = keys

    async def get(self, key: Data, *, local: bool = False) -> Item | None:
        """Returns None if there is no such key.

        With `local`, it reads the nearest replica, whose data may be stale.
        """
        return await self._keys.get(key, None, LOCAL if local else {})

    async def get_many(self, keys: Iterable[Data]) -> list[Item | None]:
        """Reads up to 1,024 keys from one consistent state, and returns them in the same order."""
        return await self._keys.get_many(keys)

    async def put(
        self,
        key: Data,
        value: Data,
        *,
        ttl: int | None = None,
        if_match: int | None = None,
        if_absent: bool = False,
        keep_ttl: bool = False,
    ) -> int:
        """Returns the new etag. With `ttl`, the key is deleted after that many seconds.

        With `keep_ttl`, an existing key keeps its expiry time, and `ttl` applies only to a new key.
        """
        return await self._keys.put(key, value, ttl, if_match, if_absent, keep_ttl)

    async def delete(self, key: Data, *, if_match: int | None = None) -> bool:
        """Returns whether the key existed."""
        return await self._keys.delete(key, if_match)

    async def delete_prefix(self, prefix: Data) -> None:
        """Deletes the keys with this prefix, one range at a time. It must not be empty."""
        await self._keys.delete_prefix(prefix)

    async def delete_span(self, start: Data, end: Data) -> None:
        """Deletes the keys from `start` up to but not including `end`, one range at a time."""
        await self._keys.delete_span(start, end)

    async def add(
        self,
        key: Data,
        by: int = 1,
        *,
        ttl: int | None = None,
        at_least: int | None = None,
        at_most: int | None = None,
        delete_at_zero: bool = False,
    ) -> int:
        """Adds to a counter atomically, and returns the sum. `ttl` applies only to a new key.

        It raises ConditionFailed with the code out_of_bounds if it would raise the counter above
        `at_most`, or lower it below `at_least`. With `delete_at_zero`, a sum of 0 deletes the key.
        """
        add = Op.add(
            key, by, ttl=ttl, at_least=at_least, at_most=at_most, delete_at_zero=delete_at_zero
        )
        return await self._keys.add(add)

    async def max(self, key: Data, to: int) -> None:
        """Raises a counter to `to` unless it is higher already, and creates a missing one."""
        await self._keys.txn("max", (), [Op.max(key, to)])

    async def append(self, prefix: Data, value: Data, *, ttl: int | None = None) -> bytes:
        """Writes a new entry of the log with this prefix, and returns its key.

        Keys rise in the order of commits, so a reader can continue after the last one it has seen.
        """
        return await self._keys.append(prefix, value, ttl)

    async def txn(
        self,
        *,
        compare: Iterable[Compare] = (),
        then: Iterable[Op] = (),
        otherwise: Iterable[Op] = (),
    ) -> TxnResult:
        """Atomically runs `then` if all comparisons are true, and `otherwise` if not."""
        return await self._keys.txn("txn", compare, then, otherwise)

    async def batch(self, operations: Iterable[Op]) -> list[Any]:
        """Runs up to 1,024 operations atomically and in order, and returns their results."""
        return (await self._keys.txn("batch", (), operations)).results

    async def retry(self, text: str, *, same_user: bool = False) -> Any:
        """Completes the write in the `retry_text` of an OutcomeUnknown, which is applied only once.

        It returns or raises what the first call would have. For transact() it returns None, or
        raises ConditionFailed if that has not committed. The client needs the credentials of the
        first call, unless you promise with `same_user` that its own belong to the same user.
        """
        return await self._keys.retry(text, same_user)

    def with_retry_hook(self, hook: Callable[[str], object]) -> AsyncKeyspace:
        """Returns these keys with a `hook` that gets the retry text before each write is sent.

        Store the text durably, and pass it to retry() after a crash. In transact(), the text of
        each commit replaces the one before. If the hook raises an exception, nothing is sent.
        """

        async def call(text: str) -> None:
            if inspect.isawaitable(result := hook(text)):
                await result

        return AsyncKeyspace(self._keys.with_hook(call))

    async def count(
        self, prefix: Data | None = None, *, start: Data | None = None, end: Data | None = None
    ) -> int:
        """Returns the number of keys that scan() would yield. It counts one range at a time."""
        return await self._keys.count(checked_span(prefix, start, end))

    def scan(
        self,
        prefix: Data | None = None,
        *,
        start: Data | None = None,
        end: Data | None = None,
        limit: int | None = None,
        reverse: bool = False,
        keys_only: bool = False,
        local: bool = False,
    ) -> AsyncIterator[Item]:
        """Yields the keys in byte order, without `end`. The timeout applies to each page.

        `start` and `end` can narrow a prefix. With `keys_only`, the values are empty.
        With `local`, it reads the nearest replicas, whose data may be stale.
        Inside transact(), use the scan of the transaction, because this one is not protected.
        """
        span = checked_span(prefix, start, end)
        pages = self._keys.pages(span, limit, reverse, keys_only, LOCAL if local else {})

        async def items() -> AsyncIterator[Item]:
            while pages.has_more():
                for item in await pages.next():
                    yield item

        return items()

    def watch(
        self,
        prefix: Data | None = None,
        *,
        key: Data | None = None,
        start: Data | None = None,
        end: Data | None = None,
        initial: bool = False,
        position: str | None = None,
        status: bool = False,
    ) -> AsyncWatch:
        """Reports every change after `async with` has entered it, or its iteration has begun.

        With `initial`, the existing keys come first, as puts. `position` starts the watch at a
        snapshot or at an earlier "progress" event. Only with `status` there are also the events
        "synced" (the existing keys are complete), "connected", "disconnected" and "progress".
        """
        span = watch_parameters(key, prefix, start, end)
        watcher = Watcher(self._keys, span, initial, position, status)
        return AsyncWatch(watcher)

    def snapshot(
        self,
        prefix: Data | None = None,
        *,
        start: Data | None = None,
        end: Data | None = None,
        ttl: int = DEFAULT_TTL,
    ) -> AsyncSnapshot:
        """Returns the keys as they are when `async with` enters the result, or it is awaited.

        The snapshot expires if it cannot be renewed for `ttl` seconds.
        """
        return AsyncSnapshot(View(self._keys, prefix, start, end, ttl))

    async def open_snapshot(self, id: str, *, ttl: int | None = None) -> AsyncSnapshot:
        """Opens a snapshot by its `id`, in any process, and renews it if you give a `ttl`.

        It is not renewed after that, and stays in the cluster unless you close it.
        """
        return AsyncSnapshot(await View.by_id(self._keys, id, ttl))

    async def create_feed(
        self,
        name: str,
        prefix: Data | None = None,
        *,
        start: Data | None = None,
        end: Data | None = None,
        compact: bool = False,
        parts: Iterable[Data] = (),
    ) -> None:
        """Creates a feed, unless the same one exists. After any error, you can call it again.

        The name must begin with that of your user and a dot. `parts` has up to 63 ascending keys
        that divide the feed, so that each part can have its own consumer.
        """
        await create_feed(self._keys, name, prefix, start, end, compact, parts)

    async def delete_feed(self, name: str) -> None:
        """Deletes a feed, if it exists. After any error, you can call it again."""
        await delete_feed(self._keys, name)

    def feed(
        self,
        name: str,
        *,
        position: str | None = None,
        part: int | None = None,
        checkpoint: float | None = None,
        compact: bool = False,
        status: bool = False,
        exclusive: bool = False,
        take_over: bool = False,
        peek: bool = False,
    ) -> AsyncFeed:
        """Reports each change after `position` once, and a checkpoint every `checkpoint` seconds.

        Without a position, the existing keys come first, as puts. At each checkpoint, you have a
        state that existed at one instant. After Compacted, start again without a position.

        A compact feed needs `compact`, which says that you handle the event "delete_span".
        `status` adds "progress" (a position between checkpoints), "idle", "connected" and
        "disconnected". With `exclusive` or `compact`, you become the feed's only consumer, or get
        FeedInUse; `take_over` replaces the other one instead. `peek` reads without any effect.

        A feed with parts needs `part`, from 0 up, which implies `exclusive`. A part has "progress"
        events, and checkpoints only if you set `checkpoint`. Otherwise that defaults to 5.
        """
        mode = FeedMode(compact, status, exclusive, take_over, peek)
        return AsyncFeed(Consumer(self._keys, name, position, checkpoint, mode, part))

    async def transact(
        self, function: Callable[[AsyncTransaction], Awaitable[T]], *, local: bool = False
    ) -> T:
        """Runs `function` as a serializable transaction, and returns its result.

        After a conflict the function runs again, so it should have no other effects.

        With `local`, the first run reads the nearest replicas. The transaction stays strictly
        serializable, because a stale read is a conflict.
        """

        async def call(current: Run) -> T:
            result = function(AsyncTransaction(current))
            if not hasattr(result, "__await__"):
                current.check_result(result)
                raise InvalidRequest("AsyncClient.transact needs an async function")
            return await result

        return await transact(self._keys, call, local)

    def lock(self, key: Data, *, ttl: int = 15, wait: float | None = None) -> AsyncLock:
        """Returns a lock that is not held yet. `async with` waits for it, up to `wait` seconds."""
        return AsyncLock(self._keys, key, ttl, wait)

    def share(self, prefix: Data, parts: int, *, ttl: int = 15) -> AsyncShare:
        """Divides the numbers below `parts` evenly among the workers that use this prefix.

        It yields each part that this worker gets, with a lock that is held. Keep iterating, and do
        the work in another task. When `lock.lost` is set, stop, and release the lock.
        """
        return AsyncShare(Worker(self._keys, prefix, parts, ttl, AsyncLock))


class AsyncClient(AsyncKeyspace):
    """A client of one cluster. The tasks of one event loop can share it.

    Without `endpoints`, the MULTIRAFTCTL_* variables supply the missing arguments. `ca`, `cert` and
    `key` are paths of PEM files. `timeout` limits each call with its retries; the default is 30 s.
    The files, including `token_file`, are read again when they change. `cluster` is the id of the
    only cluster that the client may use. With `discovery=False`, it uses only its endpoints.
    """

    def __init__(
        self,
        endpoints: str | Iterable[str] | None = None,
        *,
        cluster: str | None = None,
        discovery: bool = True,
        token: str | None = None,
        token_file: FilePath | None = None,
        ca: FilePath | None = None,
        cert: FilePath | None = None,
        key: FilePath | None = None,
        timeout: float | None = None,
    ) -> None:
        settings = Settings(
            endpoints, cluster=cluster, discovery=discovery, token=token, token_file=token_file,
            ca=ca, cert=cert, key=key, timeout=timeout,
        )
        super().__init__(Keys(Caller(settings, AsyncRuntime), settings.group))

    def group(self, group: int) -> AsyncKeyspace:
        """Returns the keys of an explicit group, which share the connections of this client."""
        return AsyncKeyspace(Keys(self._keys.caller, checked_int("a group", group, 1)))

    async def close(self) -> None:
        """Releases locks and snapshots, ends watches and feeds, and closes the connections."""
        await self._keys.caller.close()

    async def __aenter__(self) -> AsyncClient:
        return self

    async def __aexit__(self, *exception: object) -> None:
        await self.close()


class AsyncTransaction(BaseTransaction):
    """The argument of a function that transact() runs."""

    async def get(self, key: Data) -> Item | None:
        """Also sees the writes of this transaction, whose etag is 0."""
        return await self._run.get(key)

    async def get_many(self, keys: Iterable[Data]) -> list[Item | None]:
        """Like get() for each key, but with one request."""
        return await self._run.get_many(keys)

    def scan(
        self,
        prefix: Data | None = None,
        *,
        start: Data | None = None,
        end: Data | None = None,
        limit: int | None = None,
        reverse: bool = False,
        keys_only: bool = False,
    ) -> AsyncIterator[Item]:
        """Also sees the writes that this transaction has made before the call.

        The function runs again if a key appears, changes or disappears in the part that it has
        iterated over.
        """
        scan = Scan(self._run, checked_span(prefix, start, end), limit, reverse, keys_only)

        async def items() -> AsyncIterator[Item]:
            while item := await scan.next():
                yield item

        return items()


class AsyncWatch:
    """An iterator over changes, for one reader at a time."""

    def __init__(self, watcher: Watcher) -> None:
        self._watcher = watcher

    def __aiter__(self) -> AsyncWatch:
        return self

    async def __anext__(self) -> Event:
        event = await self._watcher.next()
        if event is None:
            raise StopAsyncIteration
        return event

    async def next(self, wait: float | None = None) -> Event | None:
        """Returns None if no event comes within `wait` seconds. The watch continues after that."""
        return await self._watcher.next_within(wait)

    async def close(self) -> None:
        """Ends the iteration, also for a reader that is waiting."""
        self._watcher.close()

    async def __aenter__(self) -> Self:
        await self._watcher.open()
        return self

    async def __aexit__(self, *exception: object) -> None:
        await self.close()


class AsyncSnapshot:
    """Keys as they were at one instant. It is renewed in the background until it is closed."""

    def __init__(self, view: View) -> None:
        self._view = view

    def __del__(self) -> None:
        self._view.abandon()

    @property
    def id(self) -> str:
        """Names the snapshot for open_snapshot(), HTTP and multiraftctl."""
        return self._view.id

    @property
    def position(self) -> str:
        """A watch of the same keys can start here, to get exactly the later changes."""
        return self._view.instant[0]

    @property
    def time(self) -> datetime:
        """The cluster's time of the snapshot, in UTC."""
        return self._view.instant[1]

    async def get(self, key: Data) -> Item | None:
        """Returns None if there was no such key."""
        return await self._view.get(key)

    async def count(
        self, prefix: Data | None = None, *, start: Data | None = None, end: Data | None = None
    ) -> int:
        """Returns the number of keys that scan() would yield."""
        return await self._view.count(prefix, start, end)

    def scan(
        self,
        prefix: Data | None = None,
        *,
        start: Data | None = None,
        end: Data | None = None,
        limit: int | None = None,
        reverse: bool = False,
        keys_only: bool = False,
    ) -> AsyncIterator[Item]:
        """Yields the keys of the snapshot, or a part of them, like the scan of the client."""
        pages = self._view.pages(prefix, start, end, limit, reverse, keys_only)

        async def items() -> AsyncIterator[Item]:
            while pages.has_more():
                for item in await self._view.next_page(pages):
                    yield item

        return items()

    async def close(self) -> None:
        """Releases the snapshot. If the cluster is unavailable, the snapshot expires instead."""
        await self._view.close()

    async def detach(self) -> None:
        """Closes this object, but leaves the snapshot for open_snapshot() until its ttl ends."""
        await self._view.detach()

    def __await__(self) -> Generator[Any, None, AsyncSnapshot]:
        return self.__aenter__().__await__()

    async def __aenter__(self) -> AsyncSnapshot:
        await self._view.open()
        return self

    async def __aexit__(self, *exception: object) -> None:
        await self.close()


class AsyncFeed(AsyncWatch):
    """An iterator over the changes and checkpoints of a feed, for one reader at a time."""

    def __init__(self, consumer: Consumer) -> None:
        super().__init__(consumer)
        self._consumer = consumer

    @property
    def staleness(self) -> float:
        """The seconds since the last "checkpoint" or "idle" was current, or else infinity."""
        return self._consumer.staleness

    async def ack(self, position: str) -> None:
        """Lets the cluster forget the changes up to a position, once you have stored it.

        If the cluster is unavailable, this returns within 5 s, and retries in the background.
        """
        await self._consumer.ack(position)

    async def close(self) -> None:
        """Ends the iteration, also for a reader that is waiting. The feed stays in the cluster."""
        await self._consumer.finish()


class AsyncLock:
    """A lock that is renewed in the background. The event `lost` is set if that fails."""

    def __init__(self, keys: Keys, key: Data, ttl: int, wait: float | None) -> None:
        self.lost = AsyncLostEvent()
        self._lease = Lease(keys, key, ttl, wait, self.lost)

    @property
    def token(self) -> int:
        """The fencing token, which is higher for each new holder."""
        return self._lease.token

    async def acquire(self) -> AsyncLock:
        """Waits for the lock. Raises LockTaken if it is still taken after `wait` seconds."""
        await self._lease.acquire()
        return self

    async def release(self) -> None:
        """If the cluster is unavailable, this logs a warning and lets the lock expire."""
        await self._lease.release()

    async def __aenter__(self) -> AsyncLock:
        return await self.acquire()

    async def __aexit__(self, *exception: object) -> None:
        await self.release()


class AsyncShare:
    """An iterator over the parts that a worker gets, for one reader at a time."""

    def __init__(self, worker: Worker[AsyncLock]) -> None:
        self._worker = worker

    def __aiter__(self) -> AsyncShare:
        return self

    async def __anext__(self) -> tuple[int, AsyncLock]:
        claimed = await self._worker.next()
        if claimed is None:
            raise StopAsyncIteration
        return claimed

    async def close(self) -> None:
        """Ends the iteration, also for a reader that is waiting, and makes the locks lost."""
        await self._worker.close()

    async def __aenter__(self) -> AsyncShare:
        return self

    async def __aexit__(self, *exception: object) -> None:
        await self.close()
