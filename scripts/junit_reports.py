"""Reads the JUnit reports that pytest, GoogleTest and ctest have left in a directory."""

import pathlib
import sys
from collections.abc import Iterator
from typing import NamedTuple
from xml.etree import ElementTree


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


def read_cases(directory: pathlib.Path) -> Iterator[Case]:
    """Exits with a message if there is no report, or if one is incomplete."""
    reports = sorted(directory.glob("*.xml"))
    if not reports:
        sys.exit(f"there are no reports in {directory}; run the tests with scripts/check")
    for report in reports:
        try:
            root = ElementTree.parse(report).getroot()
        except ElementTree.ParseError as error:
            sys.exit(f"{report} is not a JUnit report ({error}); run its tests again")
        runner = runner_of(root)
        yield from (Case(runner, element) for element in root.iter("testcase"))
