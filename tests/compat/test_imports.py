"""An import that a release has begun skips only rows that the release has written."""

import pytest
from contents import SHARDED, read_items
from dates import NEXT_DAY, Clock
from imports import ARCHIVE, FILE, KEYS
from packing import load_expected, releases_since_0_4, unpack


@pytest.mark.parametrize("release", releases_since_0_4(ARCHIVE), ids=lambda path: path.name)
def test_UnfinishedImport_IsContinuedInTheSameOrder(cluster, is_isolated, release):
    if not is_isolated:
        pytest.skip("the import needs its former endpoint, and a network namespace needs root")
    unpack(release / ARCHIVE, cluster.folder)
    expected, node = load_expected(cluster.folder), cluster.add(1)
    node.raft_port, node.api_port = 8080, int(expected["endpoint"].rpartition(":")[2])
    cluster.start_added()
    resume = ["--endpoints", expected["endpoint"], "import", cluster.folder / FILE, "--continue"]
    Clock(cluster.folder, NEXT_DAY).ctl(*resume)
    skipped = set(KEYS) - {key.decode() for key in read_items(node, SHARDED)}
    assert skipped and skipped <= set(expected["written"])
