"""A range that a release has filled from a remnant keeps its keys, and so does the remnant."""

import json

import pytest
from archives import start
from dates import NEXT_DAY, Clock
from packing import load_expected, releases_since_0_3, unpack
from recoveries import add_nodes, copies_of
from remnants import ARCHIVE, SURVIVORS, VALUES, values_at


@pytest.mark.smoke
@pytest.mark.parametrize("release", releases_since_0_3(ARCHIVE), ids=lambda path: path.name)
def test_RefilledRange_Serves_AndItsRemnantIsReadable(cluster, is_isolated, release):
    if not is_isolated:
        pytest.skip("the nodes use their former ports, and a network namespace needs root")
    unpack(release / ARCHIVE, cluster.folder)
    remnant = load_expected(cluster.folder)["remnant"]
    start(add_nodes(cluster, SURVIVORS), NEXT_DAY)
    for node in cluster:
        assert values_at(node) == VALUES
    assert any(remnant.items() <= copy.items() for copy in copies_of(cluster[5]))
    read = ["--endpoints", cluster[1].url, "set-aside", "read", 5, remnant["id"]]
    rows = map(json.loads, Clock(cluster.folder, NEXT_DAY).ctl(*read).splitlines())
    assert {"key": "z", "value": "old"} in rows
    assert cluster[1].ask("PUT", "/v1/kv/z", b"writable").status == 204
