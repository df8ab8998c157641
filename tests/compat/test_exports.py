"""The exports of a release are imported whole, and today's exports have the same rows."""

import csv
import json

import pytest
from contents import SHARDED, read_items
from dates import FUTURE, NEXT_DAY, Clock
from expected import Expected
from exports import ARCHIVE, FILES, MANY_KEYS, OF_SNAPSHOT, UNFINISHED, start_node, write_many_keys
from packing import EXPECTED, load_expected, releases_since_0_3, releases_since_0_6, releases_with
from packing import unpack
from writer import Writer

# An import sends the remaining time, so a key expires later by the duration of its request.
DELAY_S_MAX = 600


def rows_of(path):
    """Only whether a row has an expiry time is kept, because an import moves that time a little."""
    with path.open(newline="", encoding="utf-8-sig") as file:
        rows = list(csv.DictReader(file) if path.suffix == ".csv" else map(json.loads, file))
    return [{**row, "expires_at": bool(row.get("expires_at"))} for row in rows]


@pytest.mark.smoke
@pytest.mark.parametrize("name", FILES)
@pytest.mark.parametrize("release", releases_with(ARCHIVE), ids=lambda path: path.name)
def test_Export_IsImportedWhole(cluster, release, name):
    unpack(release / ARCHIVE, cluster.folder)
    expected = Expected.load(cluster.folder / EXPECTED).spaces[SHARDED]
    clock = Clock(cluster.folder, NEXT_DAY)
    node = start_node(cluster, clock)
    clock.ctl("--endpoints", node.url, "import", cluster.folder / name)
    found = read_items(node, SHARDED)
    assert found.keys() == expected.keys()
    for key, item in expected.items():
        assert found[key].value == item.value, key
        assert found[key].expires_at == pytest.approx(item.expires_at, abs=DELAY_S_MAX), key

    again = cluster.folder / f"again-{name}"
    clock.ctl("--endpoints", node.url, "export", "--file", again)
    recorded = [row for row in rows_of(cluster.folder / name) if row.get("key") != "expired"]
    for old, new in zip(recorded, rows_of(again), strict=True):
        assert old.items() <= new.items()


@pytest.mark.smoke
@pytest.mark.parametrize("release", releases_since_0_3(UNFINISHED), ids=lambda path: path.name)
def test_UnfinishedExport_IsNotImported_AndIsContinued(cluster, release):
    unpack(release / UNFINISHED, cluster.folder)
    clock = Clock(cluster.folder, NEXT_DAY)
    node = start_node(cluster, clock)
    write_many_keys(Writer(node, Expected(), "exports"), b"today")
    for file in (cluster.folder / name for name in FILES):
        clock.ctl("--endpoints", node.url, "import", f"{file}.partial", status=2)
        export = ["--endpoints", node.url, "export", "--file", file, "--continue", "--no-snapshot"]
        clock.ctl(*export, "many", status=2)  # Only FILE.partial.source has the right prefix.
        clock.ctl(*export, "many/")
        rows = rows_of(file)
        assert [row["key"] for row in rows] == MANY_KEYS
        assert (rows[0]["value"], rows[-1]["value"]) == ("recorded", "today")


@pytest.mark.parametrize("release", releases_since_0_6(OF_SNAPSHOT), ids=lambda path: path.name)
def test_UnfinishedExportOfASnapshot_IsContinuedAtItsInstant(cluster, release):
    unpack(release / OF_SNAPSHOT, cluster.folder)
    clock, file = Clock(cluster.folder, FUTURE), cluster.folder / "pinned.csv"
    node, snapshot = start_node(cluster, clock), load_expected(cluster.folder)["snapshot"]
    write_many_keys(Writer(node, Expected(), "exports"), b"today")
    export = ["export", "many/", "--file", file, "--snapshot-id", snapshot, "--continue"]
    clock.ctl("--endpoints", node.url, *export)
    rows = [(row["key"], row["value"]) for row in rows_of(file)]
    assert rows == [(key, "recorded") for key in MANY_KEYS]
