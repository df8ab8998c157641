"""Security changes while clients write: an open cluster is secured, secrets are replaced."""

import contextlib
import http.client
import itertools
import shutil
import signal
import ssl
import threading

import pytest
from cryptography import x509

import http_client
from certificates import Pair
from harness import BIN, STEADY, eventually
from security import Directory

LOADS = "multiraft_security_loads_total"
EXPIRY = 'multiraft_tls_certificate_expiry_timestamp_seconds{certificate="node"}'
REFUSED = "multiraft_gossip_packets_refused_total"
RECEIVED = "multiraft_gossip_packets_received_total"


class Writer(threading.Thread):
    """Writes through all nodes in turn, on new connections, and never repeats a request."""

    def __init__(self, cluster, paths=("/v1/kv/{}", "/v1/groups/1/kv/{}")):
        super().__init__(daemon=True)
        self.nodes = list(cluster)
        self.paths = paths
        self.connect = lambda node: http_client.connect(node.address, node.api_port, 20)
        self.between_requests = threading.Lock()
        self.written = []
        self.failures = []
        self.stopping = threading.Event()

    def run(self):
        for number in itertools.count():
            if self.stopping.wait(0.01):
                return
            with self.between_requests:
                node = self.nodes[number // len(self.paths) % len(self.nodes)]
                self.write(node, self.paths[number % len(self.paths)].format(number))

    def write(self, node, path):
        try:
            with contextlib.closing(self.connect(node)) as connection:
                answer = http_client.exchange(connection, "PUT", path, b"value")
            self.written.append(path) if answer.status == 204 else self.failures.append(answer)
        except (OSError, http.client.HTTPException) as error:
            self.failures.append(error)

    def wait_progress(self):
        goal = len(self.written) + 2 * len(self.nodes) * len(self.paths)
        eventually(lambda: len(self.written) >= goal or self.failures, "writes succeed")
        assert not self.failures

    @contextlib.contextmanager
    def without(self, node):
        """As a load balancer would do it."""
        with self.between_requests:
            self.nodes.remove(node)
        yield
        self.nodes.append(node)
        self.wait_progress()

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, failure, *_):
        self.stopping.set()
        self.join()
        if not failure:
            assert not self.failures
            for path in self.written[::10]:
                assert self.nodes[0].ask("GET", path).body == b"value"


def wait_healthy(cluster):
    for node in cluster:
        eventually(lambda n=node: n.request("GET", "/v1/health").json()["status"] == "ok", "health")


def wait_gossip_accepted(nodes):
    def accepted(node):
        lines = node.request("GET", "/metrics").text().splitlines()
        refused = [line for line in lines if line.startswith(REFUSED)]
        received = next(line for line in lines if line.startswith(RECEIVED))
        return float(received.split()[1]) - sum(float(line.split()[1]) for line in refused)

    for node, before in [(node, accepted(node)) for node in nodes]:
        eventually(lambda: accepted(node) > before, f"node {node.id} accepts a datagram")


def served_certificate(node):
    pem = ssl.get_server_certificate((node.address, node.api_port))
    return x509.load_pem_x509_certificate(pem.encode())


@pytest.mark.long
def test_TwoRollingRestarts_SecureAnOpenCluster(new_cluster):
    cluster = new_cluster(flags=[*STEADY, "-suspect_s=1"]).start(3)
    directory = Directory(cluster.folder / "security", BIN)
    with Writer(cluster) as writer:
        writer.connect = lambda node: http.client.HTTPConnection(node.address, node.api_port, 20)
        for mode in ("permissive", "strict"):
            for node in cluster:
                with writer.without(node):
                    assert node.stop() == 0
                    node.secure(directory, mode).start().wait_ready()
                    wait_healthy(cluster)
                assert node.request("GET", "/v1/cluster").json()["security"] == mode
                wait_gossip_accepted(cluster)
            writer.connect = lambda node: directory.connection(node.address, node.api_port, 20)
    assert not any("is dead" in node.log_path.read_text() for node in cluster)


def test_PermissiveNode_ForwardsToAnOpenOne_AndBack(new_cluster):
    cluster = new_cluster(flags=STEADY)
    first = cluster.add(1).start().wait_ready()
    directory = Directory(cluster.folder / "security", BIN)
    second = cluster.add(2, join=first).secure(directory).start()
    assert second.wait_exit() == 4
    second.wait_logged("-security_mode=permissive")
    second.secure(directory, "permissive").start().wait_ready()
    for group, member, other in ((7, first, second), (8, second, first)):
        assert member.ask("POST", "/v1/groups", {"id": group, "members": [member.id]}).status == 201
        path = f"/v1/groups/{group}/kv/key?forward=1"
        assert other.ask("PUT", path, b"value", again=(404, 503, 504)).status == 204


def test_Rotation_ReplacesEverySecret_NodeByNode(new_cluster):
    cluster = new_cluster(flags=[*STEADY, "-suspect_s=1"], security="strict")
    original = cluster.security
    clients = Directory(cluster.folder / "clients", BIN)
    shutil.copytree(original.path, clients.path, dirs_exist_ok=True)
    copies = {number: cluster.folder / f"copy-{number}" for number in (1, 2, 3)}
    for number, copy in copies.items():
        shutil.copytree(original.path, copy)
        node = cluster.add(number, cluster.nodes.get(1), [f"-security_dir={copy}"])
        node.secure(clients).start()
    cluster.wait_ready()
    cluster.wait_voters(1, copies)
    cluster.wait_placed(3)
    assert cluster[1].ask("POST", "/v1/groups", {"id": 7, "members": [1]}).status == 201
    for node in cluster:
        path = "/v1/groups/7/kv/a?forward=1"
        assert node.ask("PUT", path, b"", again=(404, 503, 504)).status == 204
    old = {file.name: file.read_text() for file in original.path.iterdir()}
    old_context = clients.context()

    with Writer(cluster, ("/v1/kv/{}", "/v1/groups/7/kv/{}?forward=1")) as writer:
        for step in (1, 2, 3):
            original.run("rotate", "--step", str(step))
            for node in cluster:
                shutil.copytree(original.path, copies[node.id], dirs_exist_ok=True)
                node.signal(signal.SIGHUP)
                eventually(lambda: node.metric(LOADS) == 1 + step, "the files are loaded")
                writer.wait_progress()
            with writer.between_requests:
                shutil.copytree(original.path, clients.path, dirs_exist_ok=True)
            wait_gossip_accepted(cluster)
        with writer.without(cluster[3]):
            assert cluster[3].stop() == 0
            cluster[3].start().wait_ready()
        wait_gossip_accepted(cluster)

    assert {file.name for file in original.path.iterdir()} == set(old)
    for name in ("ca.crt", "ca.key", "gossip.keys", "admin.token"):
        assert old[name] not in (original.path / name).read_text()
    with pytest.raises(ssl.SSLCertVerificationError):
        http.client.HTTPSConnection("127.0.0.1", cluster[1].api_port, context=old_context).connect()


def test_OwnCertificates_AreRenewedBySwappedLinks_AndBadOnesAreIgnored(new_cluster):
    cluster = new_cluster(flags=[*STEADY, "-peer_names=db.example"], security="strict")
    path, root, versions = cluster.security.path, Pair("root"), itertools.count()

    def publish(certificate, key):
        """As the kubelet updates a mounted secret."""
        folder = path / f"..{next(versions)}"
        folder.mkdir()
        (folder / "tls.crt").write_bytes(certificate.pem)
        (folder / "tls.key").write_bytes(key.key_pem)
        (path / "..next").symlink_to(folder.name)
        (path / "..next").rename(path / "..data")

    def reasons():
        return " ".join(cluster[1].request("GET", "/v1/health").json()["reasons"])

    (path / "ca.key").unlink()
    cluster.security.ca_file.write_bytes(root.pem)
    for name in ("tls.crt", "tls.key"):
        (path / name).symlink_to(f"..data/{name}")
    ending, renewed = Pair("db.example", root, days=13), Pair("db.example", root, days=90)
    publish(ending, ending)
    cluster.start(2)
    assert "expires at" in reasons()
    first_expiry = cluster[1].metric(EXPIRY)

    with Writer(cluster) as writer:
        publish(renewed, ending)
        cluster[1].wait_logged("tls.key does not match")
        assert "tls.key does not match" in reasons()
        assert cluster[1].metric("multiraft_security_files_rejected") == 1
        assert served_certificate(cluster[1]) == ending.certificate
        publish(renewed, renewed)
        for node in cluster:
            eventually(lambda: served_certificate(node) == renewed.certificate, "it is renewed")
        writer.wait_progress()
    assert cluster[1].metric(EXPIRY) - first_expiry == pytest.approx(77 * 86400, abs=60)
    wait_healthy(cluster)
