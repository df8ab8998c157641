"""Reads the JUnit reports that pytest, GoogleTest and ctest have left in a directory."""

import fnmatch
import pathlib
import sys
from collections.abc import Iterator
from typing import NamedTuple
from xml.etree import ElementTree

EXPECTED_SKIPS = pathlib.Path(__file__).resolve().parent.parent / "tests/expected_skips"


class Case(NamedTuple):
    runner: str
    element: ElementTree.Element

    @property
    def name(self) -> str:
        """ctest repeats the name as the class name, and a skipped file has no class name."""
        parts = (self.element.get("classname"), self.element.get("name"))
        return ".".join(dict.fromkeys(filter(None, parts)))


def runner_of(root: ElementTree.Element) -> str:
    if root.tag == "testsuite":
        return "ctest"
    return "googletest" if root.find("testsuite[@name='pytest']") is None else "pytest"


def read_report(report: pathlib.Path) -> Iterator[Case]:
    try:
        root = ElementTree.parse(report).getroot()
    except ElementTree.ParseError as error:
        sys.exit(f"{report} is not a JUnit report ({error}); run its tests again")
    runner = runner_of(root)
    return (Case(runner, element) for element in root.iter("testcase"))


def read_cases(directory: pathlib.Path) -> Iterator[Case]:
    """Exits with a message if there is no report, or if one is incomplete."""
    reports = sorted(directory.glob("*.xml"))
    if not reports:
        sys.exit(f"there are no reports in {directory}; run the tests with scripts/check")
    return (case for report in reports for case in read_report(report))


class Skip(NamedTuple):
    test: str
    reason: str


def read_patterns(path: pathlib.Path) -> list[Skip]:
    patterns = []
    for number, line in enumerate(path.read_text().splitlines(), 1):
        if not line.strip() or line.startswith("#"):
            continue
        test, _, reason = (part.strip() for part in line.partition("|"))
        if not test or not reason:
            sys.exit(f"{path}:{number}: write a line as 'TEST | REASON'")
        patterns.append(Skip(test, reason))
    return patterns


def skip_of(case: Case) -> Skip | None:
    skipped = case.element.find("skipped")
    if skipped is not None and skipped.get("type") != "pytest.xfail":
        reason = skipped.get("message", "")
        if reason.startswith("SKIP_"):  # ctest names its rule; the test printed the reason.
            reason = case.element.findtext("system-out", "")
        elif reason == "collection skipped":  # pytest skipped a whole file.
            reason = skipped.text or reason
    elif case.element.get("status") in ("notrun", "disabled"):
        reason = "the test is disabled"
    else:
        return None
    return Skip(case.name, " ".join(reason.split()) or "no reason given")


def is_expected(skip: Skip, patterns: list[Skip]) -> bool:
    return any(fnmatch.fnmatchcase(skip.test, pattern.test) and pattern.reason in skip.reason
               for pattern in patterns)
