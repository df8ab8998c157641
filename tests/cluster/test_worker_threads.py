"""A node uses as few threads as its load needs, and one stuck thread holds up only one worker."""

import contextlib
import http.client
from concurrent.futures import ThreadPoolExecutor

import pytest
from degraded_states import stalled_worker
from harness import eventually
from http_client import connect, exchange


def writes(connection: http.client.HTTPConnection) -> bool:
    try:
        return bool(exchange(connection, "PUT", "/v1/groups/2/kv/key", b"value").status < 300)
    except TimeoutError:
        return False


@pytest.mark.smoke
def test_Workers_LeaveAThreadThatIsStuck_AndGatherAgain(new_cluster):
    # With io_uring, a write that the stopped thread has submitted would not complete.
    node = new_cluster(flags=["-workers=4", "-log_writer=pwrite"]).add(1).start().wait_ready()
    # The group belongs to the last worker, and the workers get the connections in turn.
    assert node.ask("POST", "/v1/groups", {"id": 2, "members": [1]}).status == 201
    node.write(2, "key", "value")
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(contextlib.closing(connect(node.address, node.api_port, 4)))
                   for _ in range(4)]
        assert all(map(writes, clients))
        with stalled_worker(node), ThreadPoolExecutor(len(clients)) as pool:
            assert sorted(pool.map(writes, clients)) == [False, True, True, True]
    eventually(lambda: node.metric("multiraft_worker_threads") == 1, "the workers gather", 90)
