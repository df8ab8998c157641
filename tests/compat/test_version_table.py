"""The tables of docs/versions.md agree with src/base/cluster_version.h."""

import pathlib
import re

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[2]
HEADER = (ROOT / "src/base/cluster_version.h").read_text()
VERSIONS = {int(number): name for number, name in re.findall(r'\{(\d+), "([^"]+)"\}', HEADER)}

pytestmark = pytest.mark.smoke


def constant(name: str) -> str:
    return str(re.findall(rf'\b{name} = "?([\d.]+)"?;', HEADER)[0])


def table(first_column: str) -> list[list[str]]:
    page = (ROOT / "docs/versions.md").read_text()
    (text,) = (part for part in page.split("\n\n") if part.startswith(f"| {first_column} |"))
    return [line.strip("| ").split(" | ") for line in text.splitlines()[2:]]


def test_ClusterVersions_AreNumberedWithoutGaps_AndEachHasAFeature() -> None:
    assert list(VERSIONS) == list(range(1, len(VERSIONS) + 1))
    of_features = {int(number) for number in re.findall(r"^  k\w+ = (\d+),", HEADER, re.MULTILINE)}
    assert of_features == set(VERSIONS) - {1}


def test_Manual_ListsEachClusterVersion() -> None:
    oldest = int(constant("kOldestPeerVersion"))
    expected = [
        [str(number), release, "yes" if number >= oldest else "no"]
        for number, release in reversed(VERSIONS.items())
    ]
    assert [row[:3] for row in table("cluster version")] == expected


def test_Manual_GivesEachReleaseItsClusterVersion() -> None:
    releases = table("version")  # The newest comes first, so the oldest of a version wins.
    assert {int(row[2]): row[0] for row in releases} == VERSIONS
    assert constant("kIntermediateRelease") in (row[0] for row in releases)
