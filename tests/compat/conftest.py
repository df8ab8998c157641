"""The fixtures of the cluster tests that these tests need too."""

import pytest

pytest.register_assert_rewrite("harness", "contents", "expected", "store_history", "users")

import isolation  # noqa: E402
from harness import Cluster  # noqa: E402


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
