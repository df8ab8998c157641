"""A retry of a request that a release has applied and then forgotten is not applied again."""

import pytest
from archives import start
from contents import group_space
from dates import FUTURE, HOUR_S, NEXT_DAY
from horizons import LOGGED, SAVED, archive_of, increment, send
from packing import ENGINES, load_expected, releases_since_0_3, unpack

RELEASES = releases_since_0_3(archive_of(ENGINES[0]))
REFUSALS = {"forgotten": "idempotency_key_expired", "dropped": "response_expired"}


@pytest.mark.smoke
@pytest.mark.parametrize("engine", ENGINES)
@pytest.mark.parametrize("release", RELEASES, ids=lambda path: path.name)
def test_LateRetry_IsRefusedExactlyUpToTheHorizon(cluster, release, engine):
    unpack(release / archive_of(engine), cluster.folder)
    expected = load_expected(cluster.folder)
    node = cluster.add(1, flags=[f"-engine={engine}"])
    start([node], NEXT_DAY)
    for request in expected["remembered"]:
        replayed = node.ask(*request)
        assert replayed.headers["Idempotency-Replayed"] == "true", replayed
        assert replayed.json()["results"][0]["add"]["value"] == "2"
    for kind, code in REFUSALS.items():
        for request in expected[kind]:
            refused = node.ask(*request, again=(503,))
            assert (refused.status, refused.json()["code"]) == (504, code)

    # A group that had lost its horizon would refuse everything before its oldest remembered key.
    after_the_horizon_ms = int(FUTURE.timestamp() + HOUR_S) * 1000
    for group in (SAVED, LOGGED):
        send(node, increment(group, "delayed", after_the_horizon_ms))
        assert node.ask("GET", f"{group_space(group)}/kv/counter").body == b"3"
