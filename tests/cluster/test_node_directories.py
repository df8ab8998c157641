"""Nodes that hold no CA key and no token, and the commands that write and rotate their files."""

import contextlib
import http.client
import os
import shutil
import signal
import ssl
import subprocess

import pytest
import yaml
from cryptography import x509

import http_client
from certificates import Pair
from harness import BIN, ROOT, STEADY, eventually
from security import Directory

CLIENT_EXPIRY = 'multiraft_tls_certificate_expiry_timestamp_seconds{certificate="client"}'
NODE_FILES = {"ca.crt", "client-ca.crt", "tls.crt", "tls.key", "gossip.keys", "admin.token.sha256"}


def ctl(*arguments, status=0):
    command = [BIN / "multiraftctl", *map(str, arguments)]
    done = subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)
    assert done.returncode == status, done
    return done.stdout + done.stderr


def contents(path):
    return {file.name: file.read_bytes() for file in path.iterdir()}


def directory_of(cluster, number):
    return cluster.folder / f"security-{number}"


def add_node(cluster, number, *flags):
    path = directory_of(cluster, number)
    cluster.security.run("node", "--out", path, "--hosts", f"node{number}.example")
    return cluster.add(number, cluster.nodes.get(1), [f"-security_dir={path}", *flags])


def update(cluster, node, *options):
    def loads():
        return node.log_path.read_text().count("security files loaded")

    before = loads()
    cluster.security.run("node", "--out", directory_of(cluster, node.id), *options)
    node.signal(signal.SIGHUP)
    eventually(lambda: loads() > before, "the node loads its files")


def is_admitted(node, certificate=None, token=None):
    tls = ssl.create_default_context(cafile=node.security.ca_file)
    if certificate:
        tls.load_cert_chain(f"{certificate}.crt", f"{certificate}.key")
    connection = http.client.HTTPSConnection(node.address, node.api_port, timeout=30, context=tls)
    headers = {"Authorization": f"Bearer {token}"} if token else {}
    with contextlib.closing(connection), contextlib.suppress(OSError):
        response = http_client.exchange(connection, "GET", "/v1/auth/whoami", None, headers)
        return response.status == 200
    return False


def reasons(node):
    return " ".join(node.ask("GET", "/v1/health").json()["reasons"])


@pytest.fixture(scope="module")
def pair(new_shared_cluster):
    cluster = new_shared_cluster(flags=STEADY, security="strict")
    for number in (1, 2):
        add_node(cluster, number)
    return cluster.start_added()


def test_NodeDirectory_HasNoSecretOfTheAdmin_AndARenewalKeepsKeyAndHosts(tmp_path):
    admin, out = Directory(tmp_path / "admin", BIN), tmp_path / "node"
    admin.run("node", "--out", out, "--hosts", "a.example, 192.0.2.1,2001:db8::1")
    first = contents(out)
    assert set(first) == NODE_FILES
    assert all(path.stat().st_mode & 0o077 == 0 for path in (out, *out.iterdir()))
    for name in ("ca.key", "client-ca.key", "admin.token"):
        assert (admin.path / name).read_bytes().strip() not in b"".join(first.values())

    admin.run("node", "--out", out)
    assert {name for name, data in contents(out).items() if data != first[name]} == {"tls.crt"}
    certificate = x509.load_pem_x509_certificate(contents(out)["tls.crt"])
    names = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    hosts = ["a.example", "192.0.2.1", "2001:db8::1", "localhost", "127.0.0.1", "::1"]
    assert [str(name.value) for name in names] == hosts


def test_Mistakes_AreExplained_AndChangeNothing(tmp_path):
    admin, out, new = Directory(tmp_path / "admin", BIN), tmp_path / "node", tmp_path / "new"
    admin.run("node", "--out", out, "--hosts", "a")
    assert "NOT replaced" in ctl("security", "rotate", admin.path, "--keep-clients")
    before = contents(admin.path), contents(out)
    for words, status, text in (
        (["node", admin.path, "--out", admin.path, "--hosts", "a"], 4, "neither empty"),
        (["node", admin.path, "--out", new], 2, "give --hosts"),
        (["node", admin.path, "--out", new, "--hosts", "a:9090"], 2, "without ports"),
        (["node", out, "--out", new, "--hosts", "a"], 2, "is a node directory"),
        (["cert", out, "--out", new, "--user", "admin"], 2, "is a node directory"),
        (["rotate", out], 2, "is a node directory"),
        (["rotate", admin.path, "--step", 1], 4, "the next step"),
        (["rotate", admin.path, "--clients"], 4, "started without the client CA"),
        (["rotate", admin.path, "--clients", "--keep-clients"], 2, "give either"),
    ):
        assert text in ctl("security", *words, status=status)
    assert (contents(admin.path), contents(out)) == before and not new.exists()
    admin.run("rotate")
    assert "missed a rotation step" in ctl("security", "node", admin.path, "--out", out)


def test_OwnCa_KeepsItsCertificates_InARotation(tmp_path):
    admin, out = Directory(tmp_path / "admin", BIN), tmp_path / "node"
    root, company = Pair("root"), Pair("company")
    (admin.path / "ca.key").unlink()
    admin.ca_file.write_bytes(root.pem)
    issued = contents(admin.path)["client-ca.crt"]
    (admin.path / "client-ca.crt").write_bytes(issued + company.pem)
    assert "your own CA" in ctl("security", "node", admin.path, "--out", out)
    Pair("a.example", root).write(out)
    before = contents(out)
    for _ in range(3):
        admin.run("rotate")
        admin.run("node", "--out", out)
    after = contents(out)
    unchanged = {name for name in after if after[name] == before[name]}
    assert unchanged == {"ca.crt", "tls.crt", "tls.key"}
    assert company.pem in after["client-ca.crt"] and issued not in after["client-ca.crt"]


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can write to another user's directory")
def test_Root_KeepsOwnerAndMode(tmp_path):
    def owners(path):
        stats = [file.stat() for file in path.iterdir()]
        return {(each.st_uid, each.st_gid, each.st_mode & 0o777) for each in stats}

    admin, out = Directory(tmp_path / "admin", BIN), tmp_path / "node"
    out.mkdir()
    os.chown(out, 65532, 65532)
    for file in admin.path.iterdir():
        os.chown(file, 65534, 65533)
        file.chmod(0o440)
    for _ in range(3):
        admin.run("rotate")
        admin.run("node", "--out", out, "--hosts", "a")
        assert owners(admin.path) == {(65534, 65533, 0o440)}
        assert owners(out) == {(65532, 65532, 0o600)}


def test_Compose_GivesEachNodeOnlyItsOwnDirectory(tmp_path):
    nodes = yaml.safe_load((ROOT / "packaging/container/compose.yaml").read_text())["services"]
    writer = nodes.pop("security")
    command = [word.replace("/etc/multiraft", str(tmp_path)) for word in writer["command"]]
    for _ in range(2):
        subprocess.run(command, env={"PATH": f"{BIN}:{os.environ['PATH']}"}, check=True)
    places = dict(volume.split(":/etc/multiraft/") for volume in writer["volumes"])
    keys = set()
    for node in nodes.values():
        (volume,) = {each.split(":")[0] for each in node["volumes"]} & set(places)
        files = contents(tmp_path / places[volume])
        assert set(files) == NODE_FILES
        keys.add(files["tls.key"])
    assert len(keys) == len(nodes)


def test_BackupAndRestore_NeedOnlyANodeDirectory(pair, new_cluster, tmp_path):
    on_node = ("--endpoints", pair[2].url, "--security-dir", directory_of(pair, 2))
    ctl(*on_node, "put", "colour", "blue")
    ctl(*on_node, "user", "set", "ada", "monitor")
    ctl(*on_node, "backup", "save", tmp_path / "backup")
    new = new_cluster(flags=STEADY, security="strict")
    flags = f"-restore={tmp_path / 'backup'}", "-restore_users=yes"
    node = add_node(new, 1, *flags).start().wait_ready()
    assert node.ask("GET", "/v1/kv/colour").body == b"blue"
    assert node.ask("GET", "/v1/auth/users/ada").status == 200


def test_CertificateThatExpires_IsReportedByAllNodes_UntilItIsRenewed(pair):
    update(pair, pair[2], "--days", "13")
    eventually(lambda: "security node" in reasons(pair[2]), "node 2 says what to do")
    eventually(lambda: "security files: 2" in reasons(pair[1]), "node 1 names node 2")
    update(pair, pair[2])
    eventually(lambda: "expire" not in reasons(pair[1]) + reasons(pair[2]), "the warning ends")


def test_ClientCertificateThatExpires_IsInMetricsAndLog(pair, tmp_path):
    issuer, trusted = Pair("company"), pair.security.path / "client-ca.crt"
    before = trusted.read_bytes()
    trusted.write_bytes(before + issuer.pem)
    update(pair, pair[1])
    Pair("admin", issuer, days=13, age_days=350).write(tmp_path)
    assert is_admitted(pair[1], tmp_path / "tls")
    pair[1].wait_logged("of the CA /CN=company")
    assert pair[1].metric(CLIENT_EXPIRY)
    assert "company" not in reasons(pair[1])
    trusted.write_bytes(before)


def test_Rotation_LeavesNothingUsefulInOldCopies(pair, tmp_path):
    old_admin = shutil.copytree(pair.security.path, tmp_path / "admin")
    old_node = shutil.copytree(directory_of(pair, 2), tmp_path / "node")
    ctl("security", "cert", old_admin, "--user", "admin", "--out", tmp_path)
    old = [{"token": pair.security.token}]
    old += [{"certificate": path} for path in (tmp_path / "admin", old_node / "tls")]
    assert not is_admitted(pair[1], token=(old_node / "admin.token.sha256").read_text().split()[-1])
    shutil.copy(old_admin / "admin.token", directory_of(pair, 1))
    eventually(lambda: "does not need: admin.token" in reasons(pair[1]), "the token is reported")

    for step in (1, 2, 3):
        pair.security.run("rotate", "--step", str(step))
        for node in pair:
            update(pair, node)
            node.write(1, "step", str(step))
            assert [is_admitted(node, **each) for each in old] == [step < 3] * len(old)

    (directory_of(pair, 1) / "admin.token").unlink()
    for before, after in ((old_admin, pair.security.path), (old_node, directory_of(pair, 2))):
        assert set(contents(before)) == set(contents(after))
        assert all(data not in contents(after)[name] for name, data in contents(before).items())
    assert pair[2].stop() == 0
    assert pair[2].start().wait_ready().read(1, "step").body == b"3\n"
    certificate = pair.security.client_certificate("admin")[0].with_suffix("")
    eventually(lambda: is_admitted(pair[2], certificate), "a new client certificate works")
