"""An open cluster on several machines is upgraded by the steps of the changelog."""

import itertools
import subprocess
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest
from harness import BIN, Cluster, eventually
from networks import Network
from old_release import OLD, needs_old_release, old_version

pytestmark = needs_old_release


@pytest.fixture
def machines(request: Any) -> Iterator[Any]:
    if old_version() >= (0, 6, 0):
        pytest.skip("this release needs no such steps")
    failed_before = request.session.testsfailed
    with Network(3) as network:
        made = Cluster(light=True, network=network)
        yield made
        made.close(failed=request.session.testsfailed > failed_before)


def write(nodes: list[Any], acknowledged: list[int], stop: threading.Event) -> None:
    """Repeats each write on the next node until one acknowledges it."""
    for node in itertools.cycle(nodes):
        number = len(acknowledged)
        try:
            answer = node.request("PUT", f"/v1/kv/k{number}", b"%d" % number, timeout=2)
        except OSError:
            answer = None
        assert answer is None or answer.status in (204, 429, 503, 504), answer
        if answer is not None and answer.status == 204:
            acknowledged.append(number)
        if stop.wait(0.02):
            return


def check_config(node: Any) -> Any:
    command = [*node.command(), "-check_config"]
    variables = [f"{name}={text}" for name, text in node.env.items()]
    return subprocess.run(["env", *variables, *command], capture_output=True, text=True)


def test_OpenCluster_IsUpgradedUnderLoad_AlsoIfTheVariableIsForgotten(machines: Any) -> None:
    for number in (1, 2, 3):
        machines.add(number, machines[1] if number > 1 else None).bin = OLD
    nodes = list(machines.start_added())
    acknowledged: list[int] = []
    stop = threading.Event()

    def wait_for_writes() -> None:
        goal = len(acknowledged) + 10
        eventually(lambda: load.done() or len(acknowledged) >= goal, "the cluster takes writes")
        assert not load.done(), load.exception()

    def restart(node: Any, binaries: Any) -> None:
        node.bin = binaries
        node.start().wait_ready()
        eventually(lambda: node.ask("GET", "/v1/health").json()["status"] == "ok", "health")
        wait_for_writes()

    with ThreadPoolExecutor(1) as pool:
        load = pool.submit(write, nodes, acknowledged, stop)
        try:
            wait_for_writes()
            # Without step 1, the check fails, and so does the start, which leaves the way back.
            first = nodes[0]
            first.bin, first.env = BIN, {"MULTIRAFT_INSECURE": "false"}
            check = check_config(first)
            assert check.returncode == 2 and "MULTIRAFT_INSECURE=true" in check.stderr, check
            assert first.stop() == 0
            assert first.start().wait_exit() == 2
            assert "MULTIRAFT_INSECURE=true" in first.tail()
            wait_for_writes()
            for node in nodes:
                node.env = {"MULTIRAFT_INSECURE": "true"}
            restart(first, OLD)

            for node in nodes:
                node.bin = BIN
                assert check_config(node).returncode == 0
                assert node.stop() == 0
                restart(node, BIN)
        finally:
            stop.set()
        load.result()

    for number, node in zip(acknowledged, itertools.cycle(nodes)):
        assert node.ask("GET", f"/v1/kv/k{number}").body == b"%d" % number
