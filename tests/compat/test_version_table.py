"""The manual and the code agree with src/base/cluster_version.h and feature.h."""

import pathlib
import re

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[2]
HEADER = (ROOT / "src/base/cluster_version.h").read_text()
VERSIONS = {int(number): name for number, name in re.findall(r'\{(\d+), "([^"]+)"\}', HEADER)}
LIST = (ROOT / "src/base/feature.h").read_text()
FEATURES = {name: int(number) for name, number in re.findall(r"^  (k\w+) = (\d+),", LIST, re.M)}
# Only this code runs below the minimum version for serving.
BELOW_MINIMUM = (
    # State machines and their formats replay old logs.
    "registry/",
    "kv/",
    "legacy/",
    # These bring an old cluster to the minimum, if necessary by removals and recoveries.
    "cluster/",
    "service/node_service.cc",
    # Background work does not wait for the serving gate, and neither do its writes.
    "upkeep/",
    "keyspace/txn/forgets.cc",
    "service/node_writes.cc",
)

pytestmark = pytest.mark.smoke


def constant(name: str) -> str:
    return str(re.findall(rf'\b{name} = "?([\d.]+)"?;', HEADER)[0])


def table(first_column: str) -> list[list[str]]:
    page = (ROOT / "docs/versions.md").read_text()
    (text,) = (part for part in page.split("\n\n") if part.startswith(f"| {first_column} |"))
    return [line.strip("| ").split(" | ") for line in text.splitlines()[2:]]


def test_ClusterVersions_AreNumberedWithoutGaps_AndEachHasAFeature() -> None:
    assert list(VERSIONS) == list(range(1, len(VERSIONS) + 1))
    assert set(FEATURES.values()) == set(VERSIONS) - {1}


def test_Features_AreUsed_ButNotCheckedWhereTheyAreCertain() -> None:
    minimum = int(constant("kMinimumServingVersion"))
    used, needless = set(), []
    for path in (ROOT / "src").rglob("*"):
        name = str(path.relative_to(ROOT / "src"))
        if path.suffix not in (".cc", ".h") or name.endswith("_test.cc") or "/testing/" in name:
            continue
        for feature in re.findall(r"\bFeature::(k\w+)", re.sub("//.*", "", path.read_text())):
            used.add(feature)
            if FEATURES[feature] <= minimum and not name.startswith(BELOW_MINIMUM):
                needless.append(f"{name}: {feature}")
    assert not needless, "every cluster that serves has these features, so delete the checks"
    assert not set(FEATURES) - used, "delete these features from the table"


def test_Features_AreIncludedByNoHeader() -> None:
    headers = (ROOT / "src").rglob("*.h")
    including = [str(path) for path in headers if '#include "base/feature.h"' in path.read_text()]
    assert not including, "a new feature would recompile all their users; move the gate to a source"


def test_Manual_ListsEachClusterVersion() -> None:
    oldest = int(constant("kMinimumServingVersion"))
    expected = [
        [str(number), release, "yes" if number >= oldest else "no"]
        for number, release in reversed(VERSIONS.items())
    ]
    assert [row[:3] for row in table("cluster version")] == expected


def test_Manual_GivesEachReleaseItsClusterVersion() -> None:
    releases = table("version")  # The newest comes first, so the oldest of a version wins.
    assert {int(row[2]): row[0] for row in releases} == VERSIONS
    assert constant("kIntermediateRelease") in (row[0] for row in releases)
