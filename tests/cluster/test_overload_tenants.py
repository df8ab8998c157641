"""One user takes all that a limit allows, and another one still gets no error."""

import contextlib
import dataclasses
import http.client
from collections.abc import Iterator
from typing import Any

import bundles
import http_client
import pytest
from harness import STEADY, eventually
from overload import key_cases, testbed

MIB = 1 << 20
BUNDLE_CONNECTIONS = 400
BUNDLED = {
    "waiting reads": bundles.request("GET", f"/v1/kv/k{bundles.WAITING_READ}"),
    "reads": bundles.request("GET", "/v1/kv/k"),
    "writes": bundles.request("PUT", "/v1/kv/w", b"v" * 960),
}


@dataclasses.dataclass
class User:
    node: Any
    name: str
    stack: contextlib.ExitStack

    def __post_init__(self) -> None:
        path = f"/v1/auth/users/{self.name}"
        grants = [{"role": "writer", "group": "sharded"}]
        assert self.node.ask("PUT", path, {"grants": grants}).status == 200
        token = self.node.ask("POST", f"{path}/tokens").json()["token"]
        self.headers = {"Authorization": f"Bearer {token}"}

    def connect(self) -> http.client.HTTPConnection:
        connection = http_client.connect(self.node.address, self.node.api_port, 60)
        self.stack.callback(connection.close)
        connection.connect()
        return connection

    def request(self, method: str, path: str, body: bytes | None = None) -> Any:
        return http_client.exchange(self.connect(), method, path, body, self.headers)

    def denials(self, resource: str) -> float:
        labels = f'tenant="user:{self.name}",resource="{resource}"'
        return float(self.node.metric(f"multiraft_tenant_denials_total{{{labels}}}") or 0)

    def expect_to_be_served(self, value_bytes: int = 1) -> None:
        assert self.request("PUT", "/v1/kv/k", b"v" * value_bytes).status == 204
        assert self.request("GET", "/v1/kv/k").status == 200
        reads = BUNDLED["reads"].replace(b"/k ", b"/missing ") * key_cases.BUNDLE_REQUESTS
        response = self.request("POST", "/v1/bundle", reads)
        assert {part.status for part in bundles.parts_of(response.body)} == {404}


@pytest.fixture
def users(new_cluster: Any) -> Iterator[tuple[User, User]]:
    testbed.raise_descriptor_limit()
    flags = [*STEADY, f"-memory_mb={testbed.MEMORY_MIB}", "-workers=1"]
    node = new_cluster(flags=flags, security="strict").start(1)[1]
    with contextlib.ExitStack() as stack:
        greedy, quiet = User(node, "greedy", stack), User(node, "quiet", stack)
        greedy.expect_to_be_served()
        yield greedy, quiet


@pytest.mark.parametrize("shape", [
    pytest.param(shape, marks=() if shape == "waiting reads" else pytest.mark.long)
    for shape in BUNDLED
])
def test_FloodOfBundles_RefusesOnlyItsSender(users: tuple[User, User], shape: str) -> None:
    greedy, quiet = users
    connections = [greedy.connect() for _ in range(BUNDLE_CONNECTIONS)]
    for connection in connections:
        body = BUNDLED[shape] * key_cases.BUNDLE_REQUESTS
        connection.request("POST", "/v1/bundle", body, greedy.headers)
    if shape == "waiting reads":  # The others may be served as fast as they are sent.
        eventually(lambda: greedy.denials("requests"), "the bundles take all places")
    for _ in range(10):
        quiet.expect_to_be_served()
    for connection in connections:
        response = connection.getresponse()
        assert response.status in (200, 429)
        # A bundle is refused as a whole, or not for lack of places.
        assert response.status == 429 or b"requests are in progress" not in response.read()


@pytest.mark.long
def test_ConnectionsOfOneUser_LeaveSomeToOthers(users: tuple[User, User]) -> None:
    greedy, quiet = users
    limit = int(greedy.node.metric("multiraft_http_connections_max"))
    responses = (greedy.request("GET", "/v1/kv/k") for _ in range(limit))
    refusal = next(response for response in responses if response.status != 200)
    assert (refusal.status, refusal.json()["code"]) == (503, "too_many_connections")
    assert greedy.denials("connections") == 1
    quiet.expect_to_be_served()


@pytest.mark.smoke
def test_UnfinishedUploads_AreChargedToTheirSender(users: tuple[User, User]) -> None:
    greedy, quiet = users
    for size in [8 * MIB] * 20 + [MIB // 2] * 20:
        connection = greedy.connect()
        with contextlib.suppress(OSError):  # The node refuses the last ones, and closes.
            connection.request("PUT", "/v1/kv/large", bytes(size - 1),
                               greedy.headers | {"Content-Length": str(size)})
    eventually(lambda: greedy.denials("memory"), "the uploads take all memory")
    quiet.expect_to_be_served(MIB // 2)
