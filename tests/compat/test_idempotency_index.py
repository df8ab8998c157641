"""Every request in the index of a release is recognized, so that no retry is applied twice."""

import pytest
from dates import FUTURE, Clock
from exports import start_node
from history import split
from idempotency_index import ARCHIVE, increment
from packing import load_expected, releases_since_0_4, unpack


@pytest.mark.parametrize("release", releases_since_0_4(ARCHIVE), ids=lambda path: path.name)
def test_InlineResponses_AreReplayed_AlsoAfterASplit(cluster, release):
    unpack(release / ARCHIVE, cluster.folder)
    expected = load_expected(cluster.folder)
    node = start_node(cluster, Clock(cluster.folder, FUTURE))

    def check_replays():
        for number in range(expected["requests"]):
            replayed = node.ask(*increment(number, expected["time_ms"]))
            assert replayed.headers["Idempotency-Replayed"] == "true", replayed
            assert replayed.json()["results"][0]["add"]["value"] == str(number + 1)

    check_replays()
    split(node, "b")
    check_replays()
    assert int(node.ask("GET", "/v1/kv/counter").body) == expected["requests"]
