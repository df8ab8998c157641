"""The fixtures of the cluster tests that these tests need too."""

import pytest

pytest.register_assert_rewrite("harness", "contents", "expected", "store_history", "users")

import isolation  # noqa: E402
from harness import Cluster  # noqa: E402


def pytest_collection_modifyitems(items):
    """Drops the tests of data that no release has recorded yet, which only `dry_run` can run.

    Their list of releases is empty, so pytest would skip them, and CI fails on such a skip.
    """

    def has_data(item):
        reasons = (mark.kwargs.get("reason", "") for mark in item.iter_markers("skip"))
        return not any(reason.startswith("got empty parameter set") for reason in reasons)

    items[:] = filter(has_data, items)


@pytest.fixture(scope="session", autouse=True)
def is_isolated():
    """Whether the tests have a network of their own."""
    return isolation.isolate()


@pytest.fixture
def cluster(request):
    """A cluster without nodes."""
    failed_before = request.session.testsfailed
    made = Cluster(light=True)
    yield made
    made.close(failed=request.session.testsfailed > failed_before)
