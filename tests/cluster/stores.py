"""Clusters with etcd stores, and two clients for them: the JSON gateway and etcdctl.

Node n serves stores at 127.0.0.(10+n). Ports come from PORTS, so files may run side by side.
"""

import base64
import http.client
import json
import os
import pathlib
import ssl
import subprocess
from typing import Any

from clock import SLOWDOWN
from harness import BIN, PORTS, eventually

Json = dict[str, Any]

TOO_MANY_REQUESTS = "etcdserver: too many requests"


def etcd_host(node_id: int) -> str:
    return f"127.0.0.{10 + node_id}"


def b64(data: str | bytes) -> str:
    return base64.b64encode(data.encode() if isinstance(data, str) else data).decode()


def add_node(cluster: Any, node_id: int, join: Any = None) -> Any:
    """A node with ports for stores that is not started yet."""
    return cluster.add(node_id, join=join, flags=["-etcd", etcd_host(node_id)])


def start_with_stores(cluster: Any, count: int = 3) -> Any:
    """Like Cluster.start(), with ports for stores."""
    first = add_node(cluster, 1)
    for node_id in range(2, count + 1):
        add_node(cluster, node_id, first)
    return cluster.start_added()


class Tenant:
    """An authority and a client certificate, made by `multiraftctl security tenant`."""

    def __init__(self, folder: pathlib.Path) -> None:
        command = [str(BIN / "multiraftctl"), "security", "tenant", str(folder)]
        subprocess.run(command, check=True, stdout=subprocess.DEVNULL)
        self.authority = folder / "client-ca.crt"
        self.certificate = folder / "client.crt"
        self.key = folder / "client.key"


class Store:
    """A store that exists, and the nodes through which it is used."""

    def __init__(
        self, cluster: Any, group: int, port: int, nodes: list[int], tenant: Tenant | None = None
    ) -> None:
        self.cluster = cluster
        self.group = group
        self.port = port
        self.nodes = nodes
        self.tenant = tenant

    @classmethod
    def create(
        cls,
        cluster: Any,
        members: list[int] | None = None,
        tenant: Tenant | None = None,
        **settings: int | str,
    ) -> "Store":
        """Waits until all members serve it. Its group has the number of its port."""
        port = PORTS.take()
        members = members or [node.id for node in cluster]
        etcd: Json = {"port": port, **settings}
        if tenant:
            etcd["client_ca"] = tenant.authority.read_text()
        group = {"id": port, "members": members, "etcd": etcd}
        answer = cluster[members[0]].ask("POST", "/v1/groups", group)
        assert answer.status in (200, 201), answer
        return cls(cluster, port, port, members, tenant).wait()

    def address(self, node_id: int) -> str:
        return f"{etcd_host(node_id)}:{self.port}"

    def urls(self, nodes: list[int] | None = None) -> list[str]:
        scheme = "https" if self.tenant else "http"
        return [f"{scheme}://{self.address(node_id)}" for node_id in nodes or self.nodes]

    def wait(self, nodes: list[int] | None = None) -> "Store":
        for node_id in nodes or self.nodes:
            eventually(lambda: self.serves(node_id), f"node {node_id} serves store {self.group}")
        return self

    def serves(self, node_id: int) -> bool:
        try:
            return self.post("kv/range", {"key": b64("any")}, node_id, timeout=3)[0] == 200
        except (OSError, http.client.HTTPException):
            return False

    def connect(self, node_id: int, timeout: float = 20) -> http.client.HTTPConnection:
        host = etcd_host(node_id)
        timeout *= SLOWDOWN
        if not self.tenant:
            return http.client.HTTPConnection(host, self.port, timeout=timeout)
        tls = ssl.create_default_context(cafile=self.cluster.security.ca_file)
        tls.load_cert_chain(self.tenant.certificate, self.tenant.key)
        return http.client.HTTPSConnection(host, self.port, timeout=timeout, context=tls)

    def post(
        self, path: str, body: Json, node_id: int | None = None, timeout: float = 20
    ) -> tuple[int, Json]:
        """One call of the gateway, such as post("kv/range", ...): its status and answer."""
        connection = self.connect(node_id or self.nodes[0], timeout)
        try:
            connection.request("POST", f"/v3/{path}", json.dumps(body))
            answer = connection.getresponse()
            return answer.status, json.loads(answer.read())
        finally:
            connection.close()

    def call(self, path: str, body: Json, node_id: int | None = None) -> Json:
        """A call that must succeed. It is retried while the store is unavailable or overloaded."""

        def definite() -> tuple[int, Json] | None:
            status, response = self.post(path, body, node_id)
            # A full quota also has the status 429, but no retry would help.
            if status == 503 or response.get("message") == TOO_MANY_REQUESTS:
                return None
            return status, response

        status, answer = eventually(definite, f"an answer to {path}")
        assert status == 200, answer
        return dict(answer)

    def put(self, key: str, value: str | bytes, node_id: int | None = None) -> int:
        """Returns the revision."""
        answer = self.call("kv/put", {"key": b64(key), "value": b64(value)}, node_id)
        return int(answer["header"]["revision"])

    def get(self, key: str, node_id: int | None = None) -> bytes | None:
        found = self.call("kv/range", {"key": b64(key)}, node_id).get("kvs")
        return base64.b64decode(found[0].get("value", "")) if found else None

    def etcdctl_command(self, *words: object, nodes: list[int] | None = None) -> list[str]:
        command = ["etcdctl", "--endpoints", ",".join(self.urls(nodes))]
        command += [f"--{kind}-timeout={20 * SLOWDOWN}s" for kind in ("dial", "command")]
        if self.tenant:
            command += [f"--cacert={self.cluster.security.ca_file}"]
            command += [f"--cert={self.tenant.certificate}", f"--key={self.tenant.key}"]
        return command + [str(word) for word in words]

    def etcdctl(
        self, *words: object, nodes: list[int] | None = None, stdin: str = "", status: int = 0
    ) -> str:
        """What etcdctl prints; if `status` is not 0, what it prints as an error."""
        done = subprocess.run(
            self.etcdctl_command(*words, nodes=nodes),
            input=stdin,
            capture_output=True,
            text=True,
            env=without_proxy(),
            timeout=60 * SLOWDOWN,
            check=False,
        )
        assert done.returncode == status, done
        return done.stderr if status else done.stdout


def without_proxy() -> dict[str, str]:
    """The environment for etcd's clients, which would send even loopback through a proxy."""
    return {name: text for name, text in os.environ.items() if not name.lower().endswith("_proxy")}
