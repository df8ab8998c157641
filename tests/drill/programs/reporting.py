"""How the Python programs report to the drill. ../README.md describes the lines."""

import contextlib
import dataclasses
import itertools
import json
import os
import sys
import threading
import traceback
from collections.abc import Iterator

import multiraft

SEED = os.environ["DRILL_SEED"]
OUTPUT_LOCK = threading.Lock()
NUMBERS = itertools.count()
stopping = threading.Event()


def report(**fields: object) -> None:
    with OUTPUT_LOCK:
        print(json.dumps(fields), flush=True)


@dataclasses.dataclass
class Result:
    outcome: str = "applied"


@contextlib.contextmanager
def call(name: str) -> Iterator[Result]:
    """Reports the body as one call. It reports an error of the cluster instead of raising it."""
    number, result = next(NUMBERS), Result()
    report(begin=number, call=name)
    try:
        yield result
    except (multiraft.Error, ConnectionError) as error:
        is_unknown = isinstance(error, (multiraft.OutcomeUnknown, ConnectionError))
        result.outcome = "unknown" if is_unknown else "not_applied"
        report(end=number, error=f"{type(error).__name__}: {error}")
    else:
        report(end=number)


def announce_ready() -> None:
    """Sets `stopping` at the end of the input. An exception in any thread ends the process."""

    def wait() -> None:
        sys.stdin.read()
        stopping.set()

    def fail(failure: threading.ExceptHookArgs) -> None:
        traceback.print_exception(failure.exc_value)
        os._exit(1)

    threading.excepthook = fail
    threading.Thread(target=wait, daemon=True).start()
    report(ready=True)
