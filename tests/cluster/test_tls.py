"""Secure nodes: who can connect, what others see, and what real clients need."""

import contextlib
import http.client
import http.server
import json
import os
import pathlib
import re
import resource
import shutil
import signal
import socket
import ssl
import stat
import subprocess
import threading

import pytest

import http_client
from certificates import BOTH_USAGES, Pair
from clock import SANITIZED
from harness import BIN, PORTS, STEADY, curl, eventually, launch, run_to_exit
from security import Directory

EXPIRY = 'multiraft_tls_certificate_expiry_timestamp_seconds{certificate="node"}'
REFUSED = "multiraft_tls_connections_refused_total"
# scripts/deps only unpacks Prometheus, because its package would start a service on port 9090.
CACHE = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache")
PROMETHEUS = shutil.which("prometheus") or shutil.which(CACHE / "multiraft/prometheus")


@pytest.fixture(scope="module")
def secure(new_shared_cluster):
    flags = [*STEADY, "-tls_names=db.example,*.db.example,192.0.2.7", "-memory_mb=512"]
    return new_shared_cluster(flags=flags, security="strict").start(3)


def ctl(*arguments, env=None):
    command = [BIN / "multiraftctl", *map(str, arguments)]
    environment = {**os.environ, **(env or {})}
    return subprocess.run(command, capture_output=True, text=True, timeout=60, env=environment)


def plain_get(node, path):
    with contextlib.closing(http.client.HTTPConnection(node.address, node.api_port)) as connection:
        connection.request("GET", path)
        response = connection.getresponse()
        return response.status, response.read().decode()


def own_directory(path, root, leaf):
    """As cert-manager would fill it."""
    directory = Directory(path, BIN)
    (path / "ca.key").unlink()
    directory.ca_file.write_bytes(root.pem)
    leaf.write(path)
    return directory


def first_answer(port, certificate=None, version=ssl.TLSVersion.TLSv1_3):
    """What a raft port says to 64 bytes of nonsense; raises SSLError if TLS refuses them."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    context.maximum_version = version
    if certificate:
        context.load_cert_chain(*certificate)
    with socket.create_connection(("127.0.0.1", port), timeout=20) as plain:
        with context.wrap_socket(plain) as connection:
            connection.sendall(b"x" * 64)
            return connection.recv(4)


# --- The directory ---------------------------------------------------------------------------


@pytest.mark.smoke
def test_Init_WritesPrivateFiles_AndNeverOverwrites(tmp_path):
    path = tmp_path / "new" / "security"
    assert ctl("security", "init", path, env={"MULTIRAFTCTL_SECURITY_DIR": path}).returncode == 0
    before = {file.name: file.read_bytes() for file in path.iterdir()}
    names = {"ca.crt", "ca.key", "client-ca.crt", "client-ca.key", "gossip.keys", "admin.token"}
    assert set(before) == names
    assert {stat.S_IMODE(file.stat().st_mode) for file in path.iterdir()} == {0o600}
    again = ctl("security", "init", path)
    assert again.returncode == 4 and "not empty" in again.stderr
    assert ctl("security", "cert", path, "--user", "ca", "--out", path).returncode == 4
    assert ctl("security", "cert", path, "--user", "../x", "--out", path).returncode == 2
    assert ctl("security", "rotate", path, "--step", "2").returncode == 4
    assert {file.name: file.read_bytes() for file in path.iterdir()} == before


def test_BadFileAtStart_IsStatus2_WithFileAndCause(tmp_path):
    root = Pair("root")
    good, other = Pair("a.example", root), Pair("b.example", Pair("other root"))
    expired = Pair("a.example", root, days=-1)
    server_only = Pair("a.example", root, usages=BOTH_USAGES[:1])
    cases = [
        ({}, "ca.crt has the CA .*root.* -peer_names"),
        ({"tls.key": other.key_pem}, "tls.key does not match"),
        ({"tls.crt": expired.pem, "tls.key": expired.key_pem}, "tls.crt has expired"),
        ({"tls.crt": other.pem, "tls.key": other.key_pem}, "tls.crt .* not in ca.crt"),
        ({"tls.crt": server_only.pem, "tls.key": server_only.key_pem}, "tls.crt .*clientAuth"),
        ({"tls.crt": b"hello"}, "tls.crt is not PEM"),
        ({"ca.crt": root.pem + root.pem[:300]}, "ca.crt has a damaged"),
        ({"client-ca.crt": root.pem}, "tls.crt .*client-ca.crt covers it"),
        ({"tls.crt": None, "tls.key": None}, "ca.key is missing"),
        ({"tls.crt": None, "tls.key": None, "ca.key": other.key_pem}, "ca.key does not match"),
        ({"gossip.keys": None}, "gossip.keys is missing"),
        ({"admin.token": b"secret\n"}, "admin.token .* fewer than 32"),
    ]
    for number, (files, expected) in enumerate(cases):
        path = own_directory(tmp_path / str(number), root, good).path
        for name, content in files.items():
            (path / name).write_bytes(content) if content else (path / name).unlink()
        flags = [f"-state_dir={tmp_path / 'state'}", "-id=1", f"-security_dir={path}"]
        flags += ["-raft=127.0.0.1:0", "-api=127.0.0.1:0"]
        for more in ([], ["-check_config"]):
            status, said = run_to_exit(flags + more)
            assert status == 2 and re.search(expected, said), said
    assert not (tmp_path / "state").exists()
    status, said = run_to_exit([*flags[:2], "-security_mode=strict", "-check_config"])
    assert status == 2 and "needs -security_dir" in said


def test_InsecureNode_WarnsBeyondLoopback_AndSurvivesSighup(new_cluster):
    for host, warns in (("", True), ("127.0.0.1", False)):
        node = new_cluster(host=host, flags=["-bootstrap", "-insecure"]).add(1).start().wait_ready()
        node.signal(signal.SIGHUP)
        assert node.request("GET", "/v1/cluster").json()["security"] == "off"
        assert node.stop() == 0
        assert node.log_path.read_text().count("anybody on the network") == warns


# --- Nodes -----------------------------------------------------------------------------------


def test_NodeWithoutTlsOrOfAnotherAuthority_EndsWithStatus4(secure, new_cluster):
    for mode, why, logged in (
        (None, "only accepts TLS", "does not speak TLS"),
        ("strict", "not in ca.crt", "does not accept our certificate"),
        ("permissive", "not in ca.crt", "does not accept our certificate"),
    ):
        stranger = new_cluster(security=mode).add(9, join=secure[1]).start()
        assert stranger.wait_exit() == 4
        stranger.wait_logged(why)
        secure[1].wait_logged(logged)
    secure[1].wait_nodes([1, 2, 3])


def test_RaftPort_AcceptsOnlyValidCertificatesOfNodes(new_cluster, tmp_path):
    root = Pair("root")
    middle = Pair("middle", root, is_authority=True)
    directory = own_directory(tmp_path / "own", root, Pair("n1.db.example", middle))
    # The worst case: whatever the authority of clients issues also leads to the root.
    of_clients = Pair("clients", root, is_authority=True)
    (directory.path / "client-ca.crt").write_bytes(of_clients.pem)
    cluster = new_cluster(flags=["-peer_names=*.db.example"])
    node = cluster.add(1).secure(directory).start().wait_ready()

    good = Pair("n2.db.example", middle).write(tmp_path, "good")
    assert first_answer(node.raft_port, good) == b"MRWF"
    for pair, logged in (
        (None, "presented no certificate"),
        (Pair("n2.db.example", middle, days=-1), "has expired"),
        (Pair("n2.db.example", Pair("root")), "a CA that is not in ca.crt"),
        (Pair("n2.db.example", of_clients), "that of a client"),
        (Pair("web.example", middle), "matches -peer_names"),
    ):
        with pytest.raises(ssl.SSLError, match="alert"):
            first_answer(node.raft_port, pair and pair.write(tmp_path, "bad"))
        node.wait_logged(logged)
    with pytest.raises(ssl.SSLError, match="protocol version"):
        first_answer(node.raft_port, good, ssl.TLSVersion.TLSv1_2)

    # It trusts the cluster, and learns of its refusal only after its part of the handshake.
    outsider = own_directory(tmp_path / "outsider", root, Pair("web.example", middle))
    stranger = new_cluster(flags=["-peer_names=*.example,*.db.example"]).add(2, join=node)
    stranger.secure(outsider).start()
    assert stranger.wait_exit() == 4
    stranger.wait_logged("does not accept our certificate")


def test_LargestValuesSnapshotsAndForwarding_PassThroughTls(new_cluster):
    cluster = new_cluster(flags=[*STEADY, "-workers=2", "-log_keep_entries=1"], security="strict")
    first, second = cluster.start(2)
    value = os.urandom(8 << 20)
    assert first.ask("POST", "/v1/groups", {"id": 7, "members": [1]}).status == 201
    path = "/v1/groups/7/kv/large"
    assert second.ask("PUT", path + "?forward=1", value).status == 204
    assert second.ask("GET", path + "?forward=1").body == value
    assert first.ask("POST", "/v1/groups/7/snapshot").status == 200
    assert first.ask("POST", "/v1/groups/7/members", {"id": 2}).status < 300
    local = path + "?consistency=local"
    eventually(lambda: second.request("GET", local).body == value, "node 2 has the value")
    eventually(lambda: second.metric("multiraft_snapshots_installed_total") > 0, "by a snapshot")
    assert first.metric(REFUSED) == second.metric(REFUSED) == 0


def test_Restore_WorksOnAStrictNode(secure, new_cluster, tmp_path):
    secure[1].write(1, "saved", "value")
    admin = ["--endpoints", secure[1].url, "--security-dir", secure.security.path]
    saved = ctl(*admin, "backup", "save", tmp_path / "backup")
    assert saved.returncode == 0, saved.stderr
    flags = [f"-restore={tmp_path / 'backup'}", "-restore_users=yes"]
    restored = new_cluster(security="strict").add(1, flags=flags)
    assert restored.start().wait_ready().read(1, "saved").text().strip() == "value"


@pytest.mark.parametrize("security", [None, "strict"])
def test_Capture_ShowsValuesOnlyInAnOpenCluster(separate_cluster, security):
    cluster, network = separate_cluster(2, ["-labels=zone=visible-label"], security=security)
    every_protocol = 3
    with socket.socket(socket.AF_PACKET, socket.SOCK_RAW, 0) as capture:
        capture.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 8 << 20)
        capture.bind((network.outside(2), every_protocol))
        capture.setblocking(False)
        packets = []

        def has_captured_gossip():
            with contextlib.suppress(BlockingIOError):
                while True:
                    packets.append(capture.recv(1 << 17))
            return any(b"MRGP" in packet for packet in packets)

        assert cluster[1].ask("POST", "/v1/groups", {"id": 7, "members": [1]}).status == 201
        secrets = [b"raft-secret", b"forwarded-secret"]
        cluster[1].write(1, "key", secrets[0].decode())
        assert cluster[2].ask("PUT", "/v1/groups/7/kv/key?forward=1", secrets[1]).status == 204
        eventually(has_captured_gossip, "a datagram")
    seen = b"".join(packets)
    assert [secret in seen for secret in secrets] == [not security] * 2
    assert {packet[packet.find(b"MRGP") + 5] for packet in packets if b"MRGP" in packet} == {
        1 if security else 0
    }
    if security:
        token = cluster.security.token.encode()
        assert token not in seen and b"MRWF" not in seen and b"HTTP/" not in seen
        written = [file for node in cluster for file in (node.log_path, *node.state_dir.rglob("*"))]
        for file in written:
            with contextlib.suppress(FileNotFoundError, IsADirectoryError):
                assert token not in file.read_bytes(), file


def test_ClientWithMoreConnectionsThanPlaces_GetsThrough(new_cluster):
    cluster = new_cluster(security="strict")
    node = cluster.add(1)
    command = node.command()
    node.command = lambda: ["prlimit", "--nofile=1024", *command]  # 64 places.
    node.start().wait_ready()

    def connect():
        return socket.create_connection(("127.0.0.1", node.api_port), 20)

    # Like a load generator: it serves its connections in order, and opens each lost one again.
    waiting = [connect() for _ in range(200)]
    for _ in range(600):
        with contextlib.suppress(OSError), waiting.pop(0) as connection:
            cluster.security.context().wrap_socket(connection, server_hostname="localhost").close()
            return
        waiting.append(connect())
    raise AssertionError("no handshake was completed")


def test_HalfOpenHandshakes_CauseNoElection_AndLittleMemory(secure):
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    output = ssl.MemoryBIO()
    with pytest.raises(ssl.SSLWantReadError):
        secure.security.context().wrap_bio(ssl.MemoryBIO(), output, False, "x").do_handshake()
    hello = output.read()
    # A hello that announces 128 KiB, of which one record arrives.
    long_hello = b"\x16\x03\x01\x40\x00\x01\x01\xff\xff" + bytes(16380)
    leader = secure.leader()

    def peak_mib():
        status = pathlib.Path(f"/proc/{leader.process.pid}/status").read_text()
        return int(re.findall(r"VmHWM:\s*(\d+)", status)[0]) >> 10

    term = leader.put(1, "key", "before").headers["Multiraft-Term"]
    before_mib, refused = peak_mib(), leader.metric(REFUSED)
    with contextlib.ExitStack() as connections:
        for number in range(6000):
            port = (leader.raft_port, leader.api_port)[number % 2]
            connection = socket.create_connection(("127.0.0.1", port), 20, ("127.0.0.2", 0))
            with contextlib.suppress(ConnectionError):
                connections.enter_context(connection).sendall((hello, long_hello, b"")[number % 3])
            if number % 1500 == 0:
                assert leader.put(1, "key", "during").status == 204
        eventually(lambda: leader.metric(REFUSED) > refused + 1000, "connections are dropped")
        assert leader.put(1, "key", "after").headers["Multiraft-Term"] == term
    print(f"peak memory: {before_mib} MiB, then {peak_mib()} MiB")
    assert peak_mib() - before_mib < 64 or SANITIZED  # Sanitizers need memory of their own.
    assert leader.log_path.read_text().count("TLS connection refused") < 100


# --- Clients ---------------------------------------------------------------------------------


@pytest.mark.smoke
def test_PlainHttp_OnlyReachesTheProbes(secure):
    for path in ("/livez", "/readyz"):
        assert plain_get(secure[1], path) == (200, "ok\n")
    for path in ("/readyz?verbose", "/metrics", "/v1/cluster", "/1/key", "/livez/../1/key"):
        status, body = plain_get(secure[1], path)
        assert status == 400 and "https" in body, path
    assert secure[1].request("GET", "/v1/cluster").json()["security"] == "strict"


@pytest.mark.smoke
def test_Curl_WithTokenOrCertificate(secure):
    node, directory = secure[2], secure.security
    trust = ["--cacert", directory.ca_file]
    token = ["-H", f"Authorization: Bearer {directory.token}"]
    certificate, key = directory.client_certificate("admin")
    url = f"{node.url}/v1/kv/curl"
    assert curl(*trust, *token, "-X", "PUT", "-d", "value", url)[:2] == (0, 204)
    for more in ([*token, "--tls-max", "1.2"], ["--cert", certificate, "--key", key]):
        assert curl(*trust, *more, url) == (0, 200, "value")
    assert curl(url)[0] == 60  # The authority is unknown.
    for name, code in (("db.example", 0), ("a.db.example", 0), ("other.example", 60)):
        host = f"{name}:{node.api_port}"
        assert curl(*trust, "--resolve", f"{host}:127.0.0.1", f"https://{host}/livez")[0] == code


def test_OpensslClient_VerifiesTheNode_AndSeesACleanEnd(secure):
    command = ["openssl", "s_client", "-connect", f"127.0.0.1:{secure[1].api_port}", "-ign_eof"]
    command += ["-CAfile", secure.security.ca_file, "-verify_return_error", "-x509_strict"]
    request = "GET /livez HTTP/1.0\r\n\r\n"
    for more, works in (
        (["-verify_ip", "192.0.2.7"], True),
        (["-tls1_2", "-verify_hostname", "localhost"], True),
        (["-tls1_1", "-cipher", "ALL:@SECLEVEL=0"], False),
    ):
        done = subprocess.run(command + more, input=request, capture_output=True, text=True)
        assert (done.returncode == 0 and "200 OK" in done.stdout) == works, done.stderr


@pytest.mark.skipif(not shutil.which("node"), reason="needs Node.js")
def test_NodeJs_Fetches(secure):
    secure[1].write(1, "js", "value")
    script = """fetch(process.argv[1], {headers: {Authorization: 'Bearer ' + process.env.TOKEN}})
        .then(answer => answer.text()).then(console.log)"""
    env = {"NODE_EXTRA_CA_CERTS": str(secure.security.ca_file), "TOKEN": secure.security.token}
    command = ["node", "-e", script, f"{secure[1].url}/v1/groups/1/kv/js"]
    done = subprocess.run(command, capture_output=True, text=True, env={**os.environ, **env})
    assert done.stdout == "value\n", done.stderr


@pytest.mark.skipif(not PROMETHEUS, reason="needs Prometheus: run scripts/deps")
def test_Prometheus_Scrapes(secure, tmp_path):
    job = {
        "job_name": "multiraft",
        "scrape_interval": "1s",
        "scheme": "https",
        "tls_config": {"ca_file": str(secure.security.ca_file)},
        "authorization": {"credentials_file": str(secure.security.path / "admin.token")},
        "static_configs": [{"targets": [f"127.0.0.1:{secure[1].api_port}"]}],
    }
    (tmp_path / "config.yml").write_text(json.dumps({"scrape_configs": [job]}))
    port = PORTS.take()
    command = [PROMETHEUS, f"--config.file={tmp_path}/config.yml"]
    command += [f"--storage.tsdb.path={tmp_path}/data", f"--web.listen-address=127.0.0.1:{port}"]

    def stored():
        with contextlib.suppress(OSError):
            path = f"/api/v1/query?query={http_client.quote(EXPIRY)}"
            response = http_client.request(port, "GET", path)
            return response.status == 200 and response.json()["data"]["result"]

    with launch(command, tmp_path / "log") as prometheus:
        try:
            assert float(eventually(stored, "a sample")[0]["value"][1]) == secure[1].metric(EXPIRY)
        finally:
            prometheus.kill()


def test_Ctl_TakesCredentialsFromOptionsAndVariables(secure, tmp_path):
    directory = secure.security
    at = ["--endpoints", f"localhost:{secure[3].api_port}"]
    certificate, key = directory.client_certificate("admin")
    trust = ["--cacert", directory.ca_file]
    variables = {"MULTIRAFTCTL_CACERT": directory.ca_file}
    with_key = {**variables, "MULTIRAFTCTL_CERT": certificate, "MULTIRAFTCTL_KEY": key}
    admin = [*at, "--security-dir", directory.path]
    assert ctl(*admin, "put", "ctl", "value").returncode == 0
    for options, env in (
        ([*trust, "--token-file", directory.path / "admin.token"], None),
        ([*trust, "--cert", certificate, "--key", key], None),
        ([], {**variables, "MULTIRAFTCTL_TOKEN": directory.token}),
        ([], with_key),
    ):
        assert ctl(*at, "get", "ctl", *options, env=env).stdout.strip() == "value"
    # This command has a --key of its own.
    assert ctl(*at, "range", "list", "--key", "ctl", env=with_key).returncode == 0
    assert ctl(*admin, "bench", "get", "--seconds=1", "--connections=2").returncode == 0

    foreign = Directory(tmp_path / "foreign", BIN)
    bad_certificate, bad_key = foreign.client_certificate("admin")
    for options, status, why in (
        (at, 2, "https"),
        ([*at, "--security-dir", foreign.path], 5, "its certificate is not accepted"),
        ([*at, *trust, "--cert", bad_certificate, "--key", bad_key], 5, "our certificate"),
        ([*at, *trust, "--cert", certificate, "--key", bad_key], 2, "does not match"),
        ([*admin, "--endpoints", f"127.0.0.3:{secure[3].api_port}"], 5, "address mismatch"),
        ([*admin, "--endpoints", f"http://{at[1]}"], 2, "need TLS"),
    ):
        done = ctl(*options, "put", "ctl", "other")
        assert done.returncode == status and why in done.stderr, done.stderr


def test_Ctl_DropsItsTokenAtARedirectToAnotherPort(tmp_path):
    root = Pair("root")
    directory = own_directory(tmp_path / "own", root, Pair("localhost", root))
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(directory.path / "tls.crt", directory.path / "tls.key")
    seen, locations = [], []

    class Redirector(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            seen.append(self.headers["Authorization"])
            self.send_response(307)
            self.send_header("Location", locations.pop(0))
            self.send_header("Content-Length", "0")
            self.end_headers()

    with contextlib.ExitStack() as stack:
        ports = []
        for _ in range(2):
            server = stack.enter_context(http.server.HTTPServer(("127.0.0.1", 0), Redirector))
            server.socket = context.wrap_socket(server.socket, server_side=True)
            threading.Thread(target=server.serve_forever, args=[0.02], daemon=True).start()
            stack.callback(server.shutdown)
            ports.append(server.server_port)
        first, second = (f"127.0.0.1:{port}" for port in ports)
        locations += [f"https://{first}/same", f"https://{second}/other", f"http://{first}/plain"]
        assert ctl("--endpoints", first, "--security-dir", directory.path, "get", "key").returncode
    assert seen == [f"Bearer {directory.token}"] * 2 + [None]
