"""A node that gets SIGTERM finishes its transactions, because their locks block other clients."""

import concurrent.futures
import http.client
import uuid

import pytest
from harness import STEADY, eventually
from test_router import split

CLIENTS = 8
COUNTERS = ("a/count", "z/count")


@pytest.mark.parametrize("has_idempotency_key", [False, True])
def test_Sigterm_LetsTheTransactionsInProgressCommit(new_cluster, has_idempotency_key):
    stopping, other, _ = new_cluster(flags=[*STEADY, "-placement=off"]).start(3)
    split(stopping, "m")
    body = {"then": [{"add": {"key": key, "by": 1}} for key in COUNTERS]}
    responses = []

    def add_until_it_is_gone():
        while True:
            headers = {"Idempotency-Key": uuid.uuid4().hex} if has_idempotency_key else None
            try:
                responses.append(stopping.request("POST", "/v1/txn", body, headers, timeout=60))
            except (OSError, http.client.HTTPException):
                return

    with concurrent.futures.ThreadPoolExecutor(CLIENTS) as pool:
        clients = [pool.submit(add_until_it_is_gone) for _ in range(CLIENTS)]
        try:
            eventually(lambda: len(responses) > 5 * CLIENTS, "the clients are running")
        finally:
            assert stopping.stop() == 0
        for client in clients:
            client.result()

    assert [response for response in responses if response.status != 200] == []
    for key in COUNTERS:
        assert int(other.ask("GET", f"/v1/kv/{key}").body) == len(responses)
