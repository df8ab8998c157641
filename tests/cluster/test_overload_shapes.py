"""Every route and gRPC method has a case, and none of its shapes harms a node or its neighbours.

The cases are in overload/. bench/overload/run sends the same shapes for longer and with more data.
"""

import pytest
from clock import SLOWDOWN, THREAD_SANITIZED
from harness import STEADY_ELECTION_MS
from overload import burst, catalog, testbed
from overload.shape import Fixed

FLOODS = catalog.floods(testbed.SHORT)
FLOOD_IN_CI = "all shapes at once, forwarded"
# Its first deletion can exceed the deadline of a request, which no flag extends.
TOO_SLOW_FOR_TSAN = "DELETE /v1/kv: long keys, under abandoned pins, direct"
assert FLOOD_IN_CI in FLOODS and TOO_SLOW_FOR_TSAN in FLOODS


@pytest.mark.smoke
@pytest.mark.parametrize(
    "served, cases",
    [(catalog.routes, catalog.REST_CASES), (catalog.grpc_methods, catalog.GRPC_CASES)],
    ids=["routes", "grpc"],
)
def test_EverythingThatIsServed_HasACase(served, cases):
    assert not served() - cases.keys(), "add shapes or a fixed cost in tests/cluster/overload"
    assert not cases.keys() - served(), "these cases name nothing that is served"
    for name, case in cases.items():
        assert case.reason if isinstance(case, Fixed) else case, f"the case of {name} is empty"


@pytest.fixture(scope="module")
def bed(new_shared_cluster):
    # With ThreadSanitizer, one response of the largest size blocks a worker for seconds.
    flags = [f"-election_ms={STEADY_ELECTION_MS * SLOWDOWN}", *testbed.FLAGS]
    return testbed.Testbed(lambda: new_shared_cluster(flags=flags), testbed.SHORT)


@pytest.mark.serial
@pytest.mark.parametrize("title", [
    pytest.param(title, marks=() if title == FLOOD_IN_CI else pytest.mark.long) for title in FLOODS
])
def test_Flood_HarmsNoNode(bed, title):
    result = burst.run(bed, FLOODS[title])
    print(f"peaks {result.peaks_mib} MiB, {result.served} served, {result.refused} refused")
    if THREAD_SANITIZED and title == TOO_SLOW_FOR_TSAN and result.faults() and not result.crashes:
        pytest.xfail(f"too slow under ThreadSanitizer: {result.faults()}")
    assert not result.faults(), "\n".join(result.faults())
