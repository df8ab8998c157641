"""An upgrade must not merge away the boundaries that the old release knew."""

import pytest
from contents import get_json, read_ranges
from harness import BIN, Cluster, eventually
from old_release import OLD, needs_old_release

TINY_MERGES_VERSION = 5

pytestmark = needs_old_release


@pytest.mark.long
def test_BoundariesOfTheOldRelease_StayUntilTheyAreReleased(cluster: Cluster) -> None:
    cluster.flags += ["-election_ms=300", "-merge_after_s=1"]
    old = cluster.add(1)
    old.bin = OLD
    old.start().wait_ready()
    if get_json(old, "/v1/cluster")["cluster_version"] >= TINY_MERGES_VERSION:
        pytest.skip("the old release already records the origin of boundaries")
    assert old.ask("POST", "/v1/ranges/split", {"keys": ["d", "m"]}).status == 200
    new = cluster.add(2, join=old).start().wait_ready()
    release = ("POST", "/v1/ranges/release", {"keys": ["m"]})
    eventually(lambda: b"upgrade_needed" in new.request(*release).body, "the refusal")

    assert old.stop() == 0
    old.bin = BIN
    old.start().wait_ready()
    eventually(lambda: new.ask(*release).status == 204, "the cluster version has risen")
    eventually(lambda: len(read_ranges(new)) == 2, "the merge", 180)
    first = f"/v1/ranges/{read_ranges(new)[0].id}"
    eventually(lambda: "before the upgrade" in str(get_json(new, first)), "the other one stays")
