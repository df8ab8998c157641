"""The pytest plugin of scripts/cluster_tests: selects a tier, and starts the longest files first.

A test is in the tier `long` or `smoke` if it has that mark, and otherwise in `ci`. The arguments of
a mark are glob patterns that restrict it to some cases of a parametrized test, as in
`@pytest.mark.long("aged")`. A case with both marks is in `long`.
"""

import argparse
import contextlib
import fnmatch
import hashlib
import json
import os
import pathlib
import re
from collections.abc import Generator
from typing import Any, NamedTuple

import pytest
from xdist.scheduler import LoadFileScheduling  # type: ignore

ROOT = pathlib.Path(__file__).resolve().parents[2]
MARKS = ("long", "smoke")
REMEMBERED_TESTS_MAX = 10_000


class Part(NamedTuple):
    number: int
    total: int

    def has(self, file: pathlib.Path) -> bool:
        """A file stays in its part when other files are added or removed."""
        digest = hashlib.sha256(file.name.encode()).hexdigest()
        return int(digest, 16) % self.total == self.number - 1


def parse_part(text: str) -> Part:
    found = re.fullmatch(r"(\d+)/(\d+)", text)
    if not found or not 1 <= int(found[1]) <= int(found[2]):
        raise argparse.ArgumentTypeError(f"{text!r} is not a part; write 1/2 for the first of two")
    return Part(int(found[1]), int(found[2]))


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--tier", choices=("smoke", "ci", "long"), help="run only this tier")
    parser.addoption("--part", type=parse_part, default=Part(1, 1), metavar="I/N",
                     help="divide the files into N parts, and run only part I")
    parser.addoption("--durations-file", type=pathlib.Path, metavar="FILE",
                     default=ROOT / "build/pytest_durations.json",
                     help="where the durations of earlier runs are kept")


def matches(item: pytest.Item, pattern: str) -> bool:
    return fnmatch.fnmatchcase(item.name.partition("[")[2].removesuffix("]"), pattern)


def tier_of(item: pytest.Item) -> str:
    for name in MARKS:
        for mark in item.iter_markers(name):
            if not mark.args or any(matches(item, pattern) for pattern in mark.args):
                return name
    return "ci"


def stale_patterns(items: list[pytest.Item]) -> list[str]:
    """After a case has been renamed, its old name would silently move it to another tier."""
    is_used: dict[str, bool] = {}
    for item in items:
        for name in MARKS:
            for pattern in (each for mark in item.iter_markers(name) for each in mark.args):
                place = f"{name}({pattern!r}) of {item.nodeid.partition('[')[0]}"
                is_used[place] = is_used.get(place, False) or matches(item, pattern)
    return [place for place, used in is_used.items() if not used]


def pytest_make_collect_report() -> Generator[None, Any, None]:
    """The report of a file has all its cases, even if the command line selects only some."""
    report = (yield).get_result()
    items = [node for node in report.result if isinstance(node, pytest.Item)]
    if stale := stale_patterns(items):
        report.outcome = "failed"
        report.longrepr = f"no case matches {', '.join(stale)}; correct the mark"


pytest.hookimpl(hookwrapper=True)(pytest_make_collect_report)  # As a decorator, it has no types.


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    tier, part = config.getoption("tier"), config.getoption("part")
    chosen: list[pytest.Item] = []
    others: list[pytest.Item] = []
    for item in items:
        (chosen if tier in (None, tier_of(item)) and part.has(item.path) else others).append(item)
    config.hook.pytest_deselected(items=others)
    items[:] = chosen


class Durations:
    """The seconds that each test took in its last run. They only decide the order of files."""

    def __init__(self, config: pytest.Config) -> None:
        self.file: pathlib.Path = config.getoption("durations_file")
        self.suite = config.rootpath.name
        self.earlier = self.read()
        self.measured: dict[str, float] = {}

    def read(self) -> dict[str, float]:
        try:
            return {test: float(s) for test, s in json.loads(self.file.read_text()).items()}
        except (OSError, ValueError, TypeError, AttributeError):
            return {}

    def of(self, test: str) -> float | None:
        return self.earlier.get(f"{self.suite}/{test}")

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        test = f"{self.suite}/{report.nodeid}"
        self.measured[test] = self.measured.get(test, 0) + report.duration

    def pytest_sessionfinish(self) -> None:
        # The file is read again, because another suite may have finished in the meantime.
        kept = [pair for pair in self.read().items() if pair[0] not in self.measured]
        newest = [*kept, *self.measured.items()][-REMEMBERED_TESTS_MAX:]
        unfinished = self.file.with_suffix(f".{os.getpid()}")
        with contextlib.suppress(OSError):
            self.file.parent.mkdir(parents=True, exist_ok=True)
            unfinished.write_text(json.dumps(dict(newest)))
            unfinished.replace(self.file)


class LongestFileFirst(LoadFileScheduling):  # type: ignore[misc]
    """Keeps the short files for the end, so that all workers finish at about the same time."""

    def cost(self, file: str) -> tuple[bool, float]:
        """Files that have never run come first, and their size stands for their duration."""
        durations = self.config.pluginmanager.get_plugin("durations_of_tests")
        known = [s for test in self.workqueue[file] if (s := durations.of(test)) is not None]
        if not known:
            return True, (self.config.rootpath / file).stat().st_size
        return False, sum(known)

    def _assign_work_unit(self, node: Any) -> None:
        self.workqueue.move_to_end(max(self.workqueue, key=self.cost), last=False)
        super()._assign_work_unit(node)


def pytest_configure(config: pytest.Config) -> None:
    if not hasattr(config, "workerinput"):  # The workers send their reports to this process.
        config.pluginmanager.register(Durations(config), "durations_of_tests")


def pytest_xdist_make_scheduler(config: pytest.Config, log: Any) -> LongestFileFirst:
    return LongestFileFirst(config, log)
