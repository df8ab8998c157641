"""The slower cluster tests on the packaged server. test_server.py runs the tier `smoke`."""

import pytest


@pytest.mark.parametrize("tier", ["ci", "long"])
def test_Server_PassesTheClusterTests(cluster_tests, tier):
    cluster_tests(tier)
