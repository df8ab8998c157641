"""A company's CAs below one root, nodes that use them, and probes that show a certificate."""

import contextlib
import functools
import http.client
import json
import pathlib
import shutil
import signal
import socket
import ssl
import subprocess
import tempfile
from typing import Any

from certificates import Pair
from harness import BIN, PORTS, eventually
from stores import b64, etcd_host

NODE_NAME = "node.db.example"
LOADS = "multiraft_security_loads_total"


class Company:
    """Only the root is in ca.crt, so every certificate of the company chains to that file."""

    def __init__(self, cluster: Any) -> None:
        self.cluster = cluster
        self.root = Pair("root")
        self.nodes, self.users = self.ca("nodes"), self.ca("users")
        path = cluster.security.path
        for name in ("ca.key", "client-ca.key"):
            (path / name).unlink()
        (path / "ca.crt").write_bytes(self.root.pem)
        (path / "client-ca.crt").write_bytes(self.users.pem)

    def ca(self, name: str, issuer: Pair | None = None) -> Pair:
        return Pair(name, issuer or self.root, is_authority=True)

    def node_pair(self) -> Pair:
        return Pair(NODE_NAME, self.nodes)

    def directory(self, node_id: int) -> pathlib.Path:
        return pathlib.Path(self.cluster.folder) / f"security-{node_id}"

    def add_node(self, node_id: int, pair: Pair | None = None, serves_stores: bool = True) -> Any:
        path = self.directory(node_id)
        shutil.copytree(self.cluster.security.path, path)
        (pair or self.node_pair()).write(path)
        flags = [f"-security_dir={path}", "-peer_names=*.db.example"]
        if serves_stores:
            flags.append(f"-etcd={etcd_host(node_id)}")
        return self.cluster.add(node_id, self.cluster.nodes.get(1), flags)

    def start_node(self, node_id: int, pair: Pair | None = None) -> Any:
        return self.add_node(node_id, pair).start().wait_ready()

    def reload(self, node: Any, files: dict[str, bytes], refusal: str = "") -> None:
        """Waits until the node has loaded the files, or has logged the expected refusal."""
        loads = node.metric(LOADS)
        for name, content in files.items():
            (self.directory(node.id) / name).write_bytes(content)
        node.signal(signal.SIGHUP)
        if refusal:
            node.wait_logged(refusal)
            assert node.metric(LOADS) == loads
        else:
            eventually(lambda: node.metric(LOADS) > loads, "the files are loaded")

    def create_store(self, ca: Pair, served_by: list[Any] | None = None) -> int:
        """Its only member is node 1. Returns its port, which is also its group."""
        port: int = PORTS.take()
        group = {"id": port, "members": [1], "etcd": {"port": port, "client_ca": ca.pem.decode()}}
        response = self.cluster[1].ask("POST", "/v1/groups", group)
        assert response.status in (200, 201), response
        for node in served_by or self.cluster:
            eventually(lambda: store_admits(node, port, Pair("probe", ca)), "the store serves")
        return port

    def ctl(self, *words: object, status: int | None = 0) -> str:
        """Returns stdout and stderr."""
        options = ["--endpoints", self.cluster[1].url, "--security-dir", self.cluster.security.path]
        return run_ctl([*options, *words], status)

    def ctl_as(self, cert: pathlib.Path, key: pathlib.Path, *words: object, status: int = 0) -> str:
        """The same with a client certificate. The words must name the endpoints."""
        options = ["--cacert", self.cluster.security.ca_file, "--cert", cert, "--key", key]
        return run_ctl([*options, *words], status)


def run_ctl(words: list[object], status: int | None) -> str:
    command = [str(word) for word in (BIN / "multiraftctl", *words)]
    done = subprocess.run(command, capture_output=True, text=True, timeout=180, check=False)
    assert status in (None, done.returncode), done
    return done.stdout + done.stderr


@functools.lru_cache(maxsize=8)
def showing(pair: Pair | None) -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    if pair:
        with tempfile.TemporaryDirectory() as directory:
            context.load_cert_chain(*pair.write(pathlib.Path(directory)))
    return context


def connect(host: str, port: int, pair: Pair | None) -> http.client.HTTPSConnection:
    return http.client.HTTPSConnection(host, port, timeout=30, context=showing(pair))


def send(connection: http.client.HTTPSConnection, path: str, body: Any = None) -> tuple[int, Any]:
    """The status is 0 if the node refuses or closes the connection."""
    try:
        connection.request("POST" if body else "GET", path, body and json.dumps(body))
        response = connection.getresponse()
        return response.status, json.loads(response.read())
    except (ssl.SSLError, ConnectionError):
        return 0, None


def api_identity(node: Any, pair: Pair | None) -> str | None:
    """The user's name, "node", or None if the API port does not serve this certificate."""
    with contextlib.closing(connect(node.address, node.api_port, pair)) as connection:
        status, body = send(connection, "/v1/auth/whoami")
    return str(body["user"] or "node") if status == 200 else None


def store_admits(node: Any, port: int, pair: Pair | None, mark: bytes = b"") -> bool:
    """With a `mark`, the connection claims to be relayed by a node."""
    with contextlib.closing(connect(etcd_host(node.id), port, pair)) as connection:
        try:
            connection.send(mark)
        except (ssl.SSLError, ConnectionError):
            return False
        return send(connection, "/v3/kv/range", {"key": b64("k"), "serializable": True})[0] == 200


def raft_admits(node: Any, pair: Pair | None) -> bool:
    with socket.create_connection((node.address, node.raft_port), timeout=30) as plain:
        plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        try:
            with showing(pair).wrap_socket(plain) as connection:
                connection.sendall(b"x" * 64)
                return connection.recv(4) == b"MRWF"
        except (ssl.SSLError, ConnectionError):
            return False
