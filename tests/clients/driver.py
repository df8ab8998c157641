"""The suite's side of the driver protocol, which README.md describes."""

import base64
import functools
import itertools
import json
import os
import pathlib
import subprocess
import threading
from collections.abc import Callable, Iterable, Mapping, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any, TypeVar

DRIVERS = pathlib.Path(__file__).parent / "drivers"
# This only decides when a broken client is reported. The first reply may follow a build.
REPLY_DEADLINE_S = 300

Item = TypeVar("Item")


def languages() -> list[str]:
    chosen = os.environ.get("MULTIRAFT_CLIENTS")
    return chosen.split(",") if chosen else sorted(run.parent.name for run in DRIVERS.glob("*/run"))


def at_once(function: Callable[[Item], Any], items: Iterable[Item]) -> list[Any]:
    """Runs a thread for each item. All failures are printed, and the first one is raised."""
    listed = list(items)
    with ThreadPoolExecutor(len(listed)) as pool:
        futures = [pool.submit(function, item) for item in listed]
    errors = [error for future in futures if (error := future.exception())]
    for error in errors:
        print("failed:", repr(error))
    if errors:
        raise errors[0]
    return [future.result() for future in futures]


def step(op: str, *key_and_value: bytes, **arguments: Any) -> dict[str, Any]:
    """One of the steps of `transact`, or an operation of `txn` or `batch`."""
    return {"op": op, **dict(zip(("key", "value"), key_and_value)), **arguments}


def outcome(reply: Future[Any]) -> str:
    """Waits for the reply, and returns "ok" or the kind of its error."""
    try:
        reply.result(REPLY_DEADLINE_S)
    except ClientError as error:
        return error.kind
    return "ok"


def environment_with(settings: Mapping[str, str]) -> dict[str, str]:
    """The environment of this process, with exactly these MULTIRAFTCTL_ variables."""
    kept = {name: text for name, text in os.environ.items() if not name.startswith("MULTIRAFTCTL_")}
    return kept | {"MULTIRAFTCTL_" + name: text for name, text in settings.items()}


class ClientError(Exception):
    def __init__(self, language: str, error: dict[str, str]) -> None:
        super().__init__(language, error)
        self.kind = error["kind"]
        self.message = error["message"]
        self.code = error.get("code")
        self.request_id = error.get("request_id")
        self.retry_text = error.get("retry_text") or None


def decode_fields(fields: dict[str, Any]) -> dict[str, Any]:
    def decode(text: Any) -> Any:
        return base64.b64decode(text) if isinstance(text, str) else text

    if "key" in fields:
        fields.update(key=decode(fields["key"]), value=decode(fields.get("value")))
    if fields.get("type") == "delete_span":
        fields.update(start=decode(fields["start"]), end=decode(fields["end"]))
    if "reads" in fields:
        fields["reads"] = [decode(text) for text in fields["reads"]]
    return fields


class Driver:
    """The process of one language. Threads can share it."""

    def __init__(
        self, language: str, settings: Mapping[str, str] = {}, wrapper: Sequence[str] = ()
    ) -> None:
        """Only the main thread may start a driver, because it ends with the thread that did."""
        self.language = language
        self.clients: list[Client] = []
        self.numbers = itertools.count(1)
        self.pending: dict[int, Future[Any]] = {}
        self.input_lock = threading.Lock()
        self.process = subprocess.Popen(
            ["setpriv", "--pdeathsig", "KILL", "--", *wrapper, DRIVERS / language / "run"],
            env=environment_with(settings),
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
        )
        threading.Thread(target=self.read_replies, daemon=True).start()

    def read_replies(self) -> None:
        assert self.process.stdout
        for line in self.process.stdout:
            reply = json.loads(line, object_hook=decode_fields)
            future = self.pending.pop(reply["id"])
            if reply.get("error"):
                future.set_exception(ClientError(self.language, reply["error"]))
            else:
                future.set_result(reply.get("result"))
        for future in list(self.pending.values()):
            future.set_exception(AssertionError(f"the driver for {self.language} has exited"))

    def send(self, request: dict[str, Any]) -> Future[Any]:
        assert self.process.stdin
        number = request["id"] = next(self.numbers)
        future = self.pending[number] = Future()
        line = json.dumps(request, default=lambda data: base64.b64encode(data).decode())
        with self.input_lock:
            self.process.stdin.write(line.encode() + b"\n")
            self.process.stdin.flush()
        return future

    def open(
        self, endpoints: list[str] | None, timeout: float | None = 90, **options: Any
    ) -> "Client":
        client = Client(self, client=f"client-{next(self.numbers)}")
        client.open(endpoints=endpoints, timeout=timeout, **options)
        self.clients.append(client)
        return client

    def close_clients(self) -> None:
        while self.clients:
            # A client may report that it could not release its locks.
            result = outcome(self.clients.pop().begin("close"))
            assert result in ("ok", "Unavailable", "OutcomeUnknown"), self.language

    def stop(self) -> None:
        assert self.process.stdin
        self.close_clients()
        self.process.stdin.close()
        assert self.process.wait(REPLY_DEADLINE_S) == 0


class Client:
    """A client in a driver, or one of its handles. Each operation of the protocol is a method."""

    def __init__(self, driver: Driver, **fields: Any) -> None:
        self.driver = driver
        self.fields = fields

    @property
    def language(self) -> str:
        return self.driver.language

    def own(self, prefix: bytes) -> bytes:
        """A key that no other client uses."""
        return prefix + f"{self.language}/{self.fields['client']}".encode()

    def group(self, group: int) -> "Client":
        return Client(self.driver, **self.fields, group=group)

    def handle(self) -> "Client":
        """Adds a new name for a watch, a feed, a snapshot or a lock."""
        return Client(self.driver, **self.fields, name=f"handle-{next(self.driver.numbers)}")

    def watch(self, **arguments: Any) -> "Client":
        handle = self.handle()
        handle.call("watch", **arguments)
        return handle

    def feed(self, feed: str, **arguments: Any) -> "Client":
        handle = self.handle()
        handle.call("feed", feed=feed, **arguments)
        return handle

    def append(self, prefix: bytes, value: bytes, **arguments: Any) -> bytes:
        return base64.b64decode(self.call("append", prefix=prefix, value=value, **arguments))

    def snapshot(self, **arguments: Any) -> tuple["Client", dict[str, Any]]:
        """Returns a handle that reads the new snapshot, and its position and time."""
        handle = self.handle()
        instant = handle.call("snapshot", **arguments)
        return Client(self.driver, **handle.fields, snapshot=handle.fields["name"]), instant

    def through(self, kind: str) -> list[dict[str, Any]]:
        """The next events of a watch or a feed, up to and including one of this type."""
        events = [self.call("next")]
        while events[-1]["type"] != kind:
            events.append(self.call("next"))
        return events

    def changes(self, count: int) -> list[tuple[str, bytes, bytes | None]]:
        """The next events of a watch."""
        events = [self.call("next") for _ in range(count)]
        return [(event["type"], event["key"], event["value"]) for event in events]

    def count_to(self, key: bytes, last: int) -> None:
        """Increments a new key, and checks that each call is applied once."""
        for count in range(1, last + 1):
            assert self.call("add", key, by="1") == str(count), self.language

    def begin(self, op: str, *key_and_value: bytes, **arguments: Any) -> Future[Any]:
        arguments.update(zip(("key", "value"), key_and_value))
        return self.driver.send({"op": op, **self.fields, **arguments})

    def call(self, op: str, *key_and_value: bytes, **arguments: Any) -> Any:
        return self.begin(op, *key_and_value, **arguments).result(REPLY_DEADLINE_S)

    def failure(self, op: str, *key_and_value: bytes, **arguments: Any) -> ClientError:
        try:
            result = self.call(op, *key_and_value, **arguments)
        except ClientError as error:
            return error
        raise AssertionError(f"{self.driver.language}: {op} has returned {result!r}")

    def __getattr__(self, op: str) -> Callable[..., Any]:
        if op.startswith("_"):
            raise AttributeError(op)
        return functools.partial(self.call, op)
