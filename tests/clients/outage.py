"""A group and a range that lose their majority with node 3, while all other keys keep theirs."""

from typing import Any

from harness import Cluster, eventually

GROUP = 8
RANGE_PREFIX = b"~fragile/"
PATHS = [f"/v1/groups/{GROUP}/kv/check?forward=1", f"/v1/kv/{RANGE_PREFIX.decode()}check"]


def add_fragile_keys(nodes: Cluster) -> None:
    def send(method: str, path: str, body: Any = None) -> Any:
        response = nodes[1].ask(method, path, body, again=(409, 503, 504))
        assert response.status in (200, 201), response
        return response.json()

    send("PUT", "/v1/placement", {"paused": True})
    send("POST", "/v1/groups", {"id": GROUP, "members": [2, 3]})
    (fragile,) = send("POST", "/v1/ranges/split", {"keys": [RANGE_PREFIX.decode()]})["ranges"]
    send("PUT", f"/v1/groups/{fragile['id']}/members", [2, 3])
    wait_served(nodes)


def wait_served(nodes: Cluster) -> None:
    for path in PATHS:
        assert nodes[1].ask("PUT", path, b"").status == 204


def begin(nodes: Cluster) -> None:
    """Returns once the leaders have stepped down. Until then, a write can really be in doubt."""
    nodes[3].kill()
    for path in PATHS:
        eventually(
            lambda: nodes[2].request("PUT", path, b"", {"Multiraft-Timeout": "500"}).status == 503,
            f"{path} is refused",
        )
    assert nodes[1].ask("PUT", "/v1/kv/healthy", b"").status == 204


def end(nodes: Cluster) -> None:
    if not nodes[3].is_alive():
        nodes[3].start().wait_ready()
    wait_served(nodes)
