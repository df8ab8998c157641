"""An import that a release has begun skips only rows that the release has written."""

import pytest
from contents import SHARDED, read_items
from dates import NEXT_DAY, Clock
from imports import ARCHIVE, FILE, FINISHED, KEYS
from packing import load_expected, releases_since_0_4, releases_since_0_6, unpack


def start_at_former_endpoint(cluster, is_isolated, archive):
    if not is_isolated:
        pytest.skip("the import needs its former endpoint, and a network namespace needs root")
    unpack(archive, cluster.folder)
    expected, node = load_expected(cluster.folder), cluster.add(1)
    node.raft_port, node.api_port = 8080, int(expected["endpoint"].rpartition(":")[2])
    cluster.start_added()
    return node


def resume(cluster):
    endpoint, clock = load_expected(cluster.folder)["endpoint"], Clock(cluster.folder, NEXT_DAY)
    clock.ctl("--endpoints", endpoint, "import", cluster.folder / FILE, "--continue")


@pytest.mark.parametrize("release", releases_since_0_4(ARCHIVE), ids=lambda path: path.name)
def test_UnfinishedImport_IsContinuedInTheSameOrder(cluster, is_isolated, release):
    node = start_at_former_endpoint(cluster, is_isolated, release / ARCHIVE)
    resume(cluster)
    skipped = set(KEYS) - {key.decode() for key in read_items(node, SHARDED)}
    assert skipped and skipped <= set(load_expected(cluster.folder)["written"])


@pytest.mark.parametrize("release", releases_since_0_6(FINISHED), ids=lambda path: path.name)
def test_FinishedImport_IsNotRepeated(cluster, is_isolated, release):
    node = start_at_former_endpoint(cluster, is_isolated, release / FINISHED)
    assert node.ask("PUT", "/v1/kv/k", b"newer").status == 204
    resume(cluster)
    assert node.ask("GET", "/v1/kv/k").body == b"newer"
