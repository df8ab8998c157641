"""An application uses its client, and is then forked by its web server. See README.md."""

import contextlib
import itertools
import os
import signal
import subprocess

import http_client
import pytest
from driver import DRIVERS, at_once, environment_with, languages
from fault_proxy import Fault, Plan
from harness import PORTS, eventually

SERVERS = [path for name in languages() for path in sorted((DRIVERS / name).glob("servers/*"))]
NOT_INSTALLED = 127
VISITORS = 8


@pytest.fixture(params=SERVERS, ids=lambda path: f"{path.parts[-3]}-{path.name}")
def web_server(request):
    """Runs the server. The function that it yields returns the text of a page."""

    @contextlib.contextmanager
    def running(**settings):
        def try_visit(path):
            if server.poll() == NOT_INSTALLED:
                pytest.skip(f"needs {request.param.name}: run scripts/deps")
            assert server.poll() is None
            with contextlib.suppress(ConnectionRefusedError):
                return http_client.request(port, "GET", path, timeout=120)

        def visit(path):
            response = eventually(lambda: try_visit(path), "the server listens")
            assert response.status == 200, response
            visit.workers.add(response.headers["Worker"])
            return response.text()

        port, visit.workers = PORTS.take(), set()
        server = subprocess.Popen(
            ["setpriv", "--pdeathsig", "INT", "--", request.param, str(port)],
            env=environment_with({**settings, "TIMEOUT": "90"}),
            stdin=subprocess.DEVNULL,
            start_new_session=True,
        )
        try:
            yield visit
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(server.pid, signal.SIGKILL)
            server.wait()

    return running


def visit_all_at_once(visit, node, prefix):
    """The first visitors are already waiting when the workers start."""

    def visitor(name):
        profile = visit(f"/get/{base}{name}")
        return profile, visit(f"/claim/{seat}/{name}"), visit(f"/add/{seat}-visits")

    base = prefix.decode().strip("/") + "-"
    names = [f"user{n}" for n in range(VISITORS)]
    for number in itertools.count():
        seat = f"{base}seat-{os.urandom(4).hex()}"
        profiles, claims, sums = zip(*at_once(visitor, names))
        assert list(profiles) == names
        owner = node.ask("GET", f"/v1/kv/{seat}").text()
        assert list(claims) == ["won" if name == owner else "lost" for name in names]
        assert sorted(map(int, sums)) == list(range(1, VISITORS + 1))
        if len(visit.workers) > 1:
            return
        assert number < 100, "only one worker serves requests"


def store_profiles(node, prefix):
    for n in range(VISITORS):
        path = f"/v1/kv/{prefix.decode().strip('/')}-user{n}"
        assert node.ask("PUT", path, b"user%d" % n).status == 204


def test_Workers_ShareNoConnectionAndNoId_AndFailOver(web_server, cluster, prefix):
    store_profiles(cluster.nodes[1], prefix)
    with web_server(ENDPOINTS=",".join(cluster.endpoints)) as visit:
        visit_all_at_once(visit, cluster.nodes[1], prefix)
        before_fork, *of_workers = cluster.plan.key_requests()
        assert before_fork.connection not in {request.connection for request in of_workers}
        ids = [request.header("X-Request-Id") for request in cluster.plan.requests]
        assert all(ids) and len(set(ids)) == len(ids)

        # Failing over must not depend on a thread that the fork has left behind.
        (used,) = (proxy for proxy in cluster.proxies if proxy.address == of_workers[-1].via)
        used.plan = Plan(choose=lambda request: Fault.SILENCE)
        visit_all_at_once(visit, cluster.nodes[1], prefix)


def test_Workers_WithTls_GetTheirOwnResponses(web_server, secure_node, prefix):
    store_profiles(secure_node, prefix)
    address, directory = f"localhost:{secure_node.api_port}", str(secure_node.security.path)
    for _ in range(3):  # Only the first requests after a start can meet an inherited connection.
        with web_server(ENDPOINTS=address, SECURITY_DIR=directory) as visit:
            visit_all_at_once(visit, secure_node, prefix)
