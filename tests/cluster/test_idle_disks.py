"""A cluster that nobody uses writes nothing to its disks."""

import pathlib
from collections.abc import Callable

import pytest
from harness import STEADY, Cluster, eventually
from history import Snapshot, create_feed, split

Sample = dict[pathlib.Path | int, object]


def sample(cluster: Cluster) -> Sample:
    """The times of all files and directories, and the count of each node's log writes."""
    seen: Sample = {}
    for node in cluster:
        seen[node.id] = node.metric("multiraft_log_batches_total")
        for path in (node.state_dir, *node.state_dir.rglob("*")):
            try:
                seen[path] = path.stat().st_mtime_ns
            except FileNotFoundError:
                seen[path] = object()
    return seen


@pytest.mark.real_disk
@pytest.mark.parametrize(
    ("writer", "quiet_s"),
    [
        ("pwrite", 5),
        pytest.param("auto", 5, marks=pytest.mark.smoke),
        # Longer than all periodic work, except for the daily comparison of replicas.
        pytest.param("auto", 130, marks=pytest.mark.long),
    ],
)
def test_IdleCluster_WithRangesAndPins_StopsWriting(
    new_cluster: Callable[..., Cluster], writer: str, quiet_s: int
) -> None:
    flags = [*STEADY, "-workers=2", "-log_segment_mb=13", f"-log_writer={writer}"]
    cluster = new_cluster(flags=flags).start(3)
    node = cluster[1]
    split(node, *"bcdefgh")
    create_feed(node, "all")
    Snapshot(node, ttl=3600)
    for key in "abcdefgh" * 2:
        assert node.ask("PUT", f"/v1/kv/{key}", b"value").status == 204
    assert node.ask("PUT", "/v1/kv/later?ttl=3600", b"value").status == 204
    node.write(1, "key", "value")
    samples: list[Sample] = [{}]

    def is_unchanged() -> bool:
        samples.append(sample(cluster))
        before, now = samples[-2:]
        print("changed:", sorted(str(name) for name in now if before.get(name) != now[name]))
        return before == now

    eventually(is_unchanged, "no file changes", 60 + 3 * quiet_s, interval_s=quiet_s)
    assert all(each.metric("multiraft_log_backlog_bytes") == 0 for each in cluster)
