"""Credentials that are given as files are read again when they change."""

import itertools
import os
import shutil
import ssl
import time

import pytest
from driver import at_once, outcome
from harness import STEADY, eventually

VERSIONS = itertools.count()


def overwrite(directory, files):
    for name, contents in files.items():
        (directory / name).write_bytes(contents)


def rename(directory, files):
    """All files have the same time of modification, as in a reproducible image."""
    for name, contents in files.items():
        (directory / "next").write_bytes(contents)
        os.utime(directory / "next", (1, 1))
        (directory / "next").rename(directory / name)


def relink(directory, files):
    """As Kubernetes updates a secret: the files are links that lead through the link ..data."""
    version = directory / f"..{next(VERSIONS)}"
    version.mkdir()
    overwrite(version, files)
    (directory / "..next").symlink_to(version.name)
    (directory / "..next").rename(directory / "..data")
    for name in files:
        if not (directory / name).is_symlink():
            (directory / name).symlink_to(f"..data/{name}")


@pytest.fixture(scope="module")
def node(new_shared_cluster):
    """The users ada and bob may write the keys that begin with their names."""
    node = new_shared_cluster(flags=STEADY, security="strict").start(1)[1]
    for user in "ada", "bob":
        grants = [{"role": "writer", "group": "sharded", "prefix": user}]
        assert node.ask("PUT", f"/v1/auth/users/{user}", {"grants": grants}).status == 200
    yield node
    node.kill()


def issue(node, user):
    """Returns the files of new credentials, and the id of their token."""
    directory = node.state_dir.with_name(f"issued-{next(VERSIONS)}")
    node.security.run("cert", "--user", user, "--out", str(directory))
    created = node.ask("POST", f"/v1/auth/users/{user}/tokens", {}).json()
    files = {
        "ca.crt": node.security.ca_file.read_bytes(),
        "token": created["token"].encode() + b"\n",
        "tls.crt": (directory / f"{user}.crt").read_bytes(),
        "tls.key": (directory / f"{user}.key").read_bytes(),
    }
    return files, created["id"]


def open_clients(drivers, node, directory):
    """Returns the clients that use the token, and those that use the certificate."""
    ca, token, cert, key = (str(directory / n) for n in ("ca.crt", "token", "tls.crt", "tls.key"))
    endpoints = [f"localhost:{node.api_port}"]
    return ([driver.open(endpoints, ca=ca, token_file=token) for driver in drivers],
            [driver.open(endpoints, ca=ca, cert=cert, key_file=key) for driver in drivers])


def write(clients, key):
    at_once(lambda db: db.put(key, b""), clients)


def wait_until_allowed(clients, key):
    def wait(db):
        eventually(lambda: outcome(db.begin("put", key, b"")) == "ok", f"{db.language} may write")

    at_once(wait, clients)


def break_connections(node):
    assert node.stop() == 0
    node.start().wait_ready()


@pytest.mark.parametrize("replace", [
    overwrite, rename, pytest.param(relink, marks=pytest.mark.smoke),
])
def test_TokenAndCertificate_ThatAreReplaced_AreUsed(drivers, node, tmp_path, replace):
    files, token_id = issue(node, "ada")
    replace(tmp_path, files)
    with_token, with_certificate = open_clients(drivers, node, tmp_path)
    write(with_token + with_certificate, b"ada")

    # A 401 makes a client look at the file immediately, so no call fails.
    replace(tmp_path, issue(node, "ada")[0])
    assert node.ask("DELETE", f"/v1/auth/users/ada/tokens/{token_id}").status == 204
    write(with_token, b"ada")

    # These replace credentials that are still valid, on connections that are still open.
    replace(tmp_path, issue(node, "bob")[0])
    wait_until_allowed(with_token + with_certificate, b"bob")
    for db in with_token + with_certificate:
        assert db.failure("put", b"ada", b"").kind == "Forbidden"


def test_Files_ThatAreIncomplete_LeaveTheLastValidOnesInUse(drivers, node, tmp_path):
    overwrite(tmp_path, issue(node, "ada")[0])
    clients = sum(open_clients(drivers, node, tmp_path), [])
    write(clients, b"ada")
    new, _ = issue(node, "bob")
    halves = {name: contents[:len(contents) // 2] for name, contents in new.items()}
    for damage in (
        lambda: overwrite(tmp_path, {"tls.crt": new["tls.crt"]}),  # It does not match the key yet.
        lambda: overwrite(tmp_path, {**halves, "token": b""}),
        lambda: [(tmp_path / name).unlink() for name in new],
    ):
        damage()
        time.sleep(1.1)  # Clients look at the files at most once a second.
        break_connections(node)
        write(clients, b"ada")
    overwrite(tmp_path, new)
    wait_until_allowed(clients, b"bob")


def test_Rotation_AsTheManualDescribesIt_NeedsNoRestart(drivers, node, tmp_path):
    def is_accepted(token):
        headers = {"Authorization": f"Bearer {token}"}
        return node.request("GET", "/v1/auth/whoami", headers=headers).status == 200

    def has_new_certificate():
        return ssl.get_server_certificate(("127.0.0.1", node.api_port)) != old_certificate

    def distribute_secrets():
        overwrite(tmp_path, issue(node, "ada")[0])
        shutil.copy(security.path / "admin.token", tmp_path / "token")

    security = node.security
    distribute_secrets()
    old_token = security.token
    old_certificate = ssl.get_server_certificate(("127.0.0.1", node.api_port))
    clients = sum(open_clients(drivers, node, tmp_path), [])
    write(clients, b"ada")

    security.run("rotate", "--step", "1", "--clients")
    shutil.copy(security.ca_file, tmp_path)
    write(clients, b"ada")

    security.run("rotate", "--step", "2")
    eventually(lambda: has_new_certificate() and is_accepted(security.token), "step 2 is in force")
    distribute_secrets()
    write(clients, b"ada")

    security.run("rotate", "--step", "3")
    eventually(lambda: not is_accepted(old_token), "step 3 is in force")
    write(clients, b"ada")
    break_connections(node)
    write(clients, b"ada")
