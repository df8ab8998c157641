"""Who a certificate is on each port, and how it is withdrawn."""

import contextlib
import http.client
import shutil
import socket
import ssl
import struct

import pytest

from certificates import BOTH_USAGES, Pair
from credentials import (
    NODE_NAME,
    Company,
    api_identity,
    connect,
    raft_admits,
    send,
    showing,
    store_admits,
)
from harness import PORTS, STEADY, eventually, run_to_exit
from stores import b64, etcd_host

REVOCATIONS = "/v1/auth/revocations"
SERVER_ONLY, CLIENT_ONLY = BOTH_USAGES[:1], BOTH_USAGES[1:]

# What each kind of peer gets. Everything else must be refused.
NOBODY = {}
NODE = {"raft": True, "api": "node", "store, as a relay": True}
USER = {"api": NODE_NAME}
TENANT = {"store": True, "store, as a relay": True, "store, through a relay": True}
NEIGHBOUR = {"other store": True}


@pytest.fixture
def company(new_cluster):
    return Company(new_cluster(flags=[*STEADY, "-workers=1"], security="strict"))


def add_user(node, name):
    assert node.ask("PUT", f"/v1/auth/users/{name}", {"grants": [{"role": "admin"}]}).status == 200


def revoke(nodes, pair):
    """A node responds once it enforces the revocation."""
    for node in nodes:
        assert node.ask("PUT", f"{REVOCATIONS}/{pair.fingerprint}").status == 204


def revoked(node):
    listed = node.ask("GET", REVOCATIONS).json()["revocations"]
    return {each["fingerprint"] for each in listed if each["state"] == "revoked"}


def wait_reported(node, pairs):
    def reported():
        return [each["fingerprint"] for each in node.ask("GET", REVOCATIONS).json()["nodes"]]

    eventually(lambda: reported() == [pair.fingerprint for pair in pairs], "nodes report keys")


def relay_mark(store):
    return b"\0mrrelay" + struct.pack("<Q", store)


def set_client_ca(node, store, pem):
    return node.ask("PATCH", f"/v1/groups/{store}", {"etcd": {"client_ca": pem.decode()}})


@pytest.mark.long
def test_EveryCredential_GetsOnlyWhatTheTableAllows(company):
    member, relay = company.start_node(1), company.start_node(2)
    ca = company.ca
    tenant, replaced, deleted = ca("tenant"), ca("replaced"), ca("deleted", company.users)
    neighbour, revoked_ca = ca("neighbour", tenant), ca("revoked", tenant)
    store, other = company.create_store(replaced), company.create_store(neighbour)
    assert member.ask("DELETE", f"/v1/groups/{company.create_store(deleted)}").status < 300
    assert set_client_ca(member, store, tenant.pem).status == 200
    eventually(lambda: store_admits(relay, store, Pair("c", tenant)), "the new CA counts")
    # One name fits both -peer_names and an admin, so that only the issuer makes a difference.
    add_user(member, NODE_NAME)
    revoke(company.cluster, revoked_ca)

    def rights_of(pair):
        found = {
            "raft": raft_admits(member, pair),
            "api": api_identity(member, pair),
            "store": store_admits(member, store, pair),
            "store, as a relay": store_admits(member, store, pair, relay_mark(store)),
            "store, through a relay": store_admits(relay, store, pair),
            "other store": store_admits(member, other, pair),
        }
        return {port: result for port, result in found.items() if result}

    issuers = {
        "the root": (company.root, NODE),
        "the CA of nodes": (company.nodes, NODE),
        "a CA below that of nodes": (ca("sub", company.nodes), NOBODY),
        "the CA of users": (company.users, USER),
        "a CA below that of users": (ca("sub", company.users), NOBODY),
        "the tenant": (tenant, TENANT),
        "the tenant's CA named like that of nodes": (ca("nodes", tenant), TENANT),
        "the tenant's CA named like that of users": (ca("users", tenant), TENANT),
        "a revoked CA of the tenant": (revoked_ca, NOBODY),
        "another store's CA below the tenant's": (neighbour, NEIGHBOUR),
        "a replaced client_ca": (replaced, NOBODY),
        "the CA of a deleted store": (deleted, NOBODY),
        "a CA named like that of nodes": (ca("nodes"), NOBODY),
        "another root of the same name": (Pair("root"), NOBODY),
        "a node": (company.node_pair(), NOBODY),
    }
    assert rights_of(None) == NOBODY
    for name, (issuer, rights) in issuers.items():
        valid, padded = Pair(NODE_NAME, issuer), Pair(NODE_NAME, issuer)
        padded.chain = padded.pem + company.nodes.pem + company.users.pem + issuer.chain
        of_clients = NOBODY if rights is NODE else rights
        of_stores = NOBODY if rights is USER else of_clients
        shapes = {
            "valid": (valid, rights),
            "other signature": (valid.with_other_signature(), rights),
            "sends other CAs along": (padded, rights),
            "clientAuth only": (Pair(NODE_NAME, issuer, usages=CLIENT_ONLY), of_clients),
            "serverAuth only": (Pair(NODE_NAME, issuer, usages=SERVER_ONLY), NOBODY),
            "other name": (Pair("web.example", issuer), of_stores),
            "is a CA": (ca(NODE_NAME, issuer), of_stores),
            "expired": (Pair(NODE_NAME, issuer, days=-1), NOBODY),
        }
        for shape, (pair, expected) in shapes.items():
            assert rights_of(pair) == expected, (name, shape)
        if rights:
            revoke(company.cluster, valid)
            assert rights_of(valid) == rights_of(valid.with_other_signature()) == NOBODY, name


def test_CaWithTwoPurposes_IsRefusedWithBothNames(company):
    node, tenant = company.start_node(1), company.ca("tenant")
    status, said = run_to_exit([*node.command()[1:], "-check_config"])
    assert status == 0 and "the CAs of stores were not checked" in said, said
    store, root, users = company.create_store(tenant), company.root.pem, company.users.pem
    for pem, purpose in (
        (tenant.chain, "of nodes (ca.crt)"),
        (company.nodes.pem, "of nodes (tls.crt)"),
        (company.users.with_other_signature().pem, "of users (client-ca.crt)"),
        (Pair(NODE_NAME, company.root).pem, "of a node"),
    ):
        group = {"id": 7, "members": [1], "etcd": {"port": PORTS.take(), "client_ca": pem.decode()}}
        for response in (set_client_ca(node, store, pem), node.ask("POST", "/v1/groups", group)):
            assert response.status == 400
            assert purpose in response.text() and "clients of a store" in response.text()

    of_store = f"is also in the client_ca of store {store}"
    for for_nodes, for_users, refusal in (
        (root + users, users, "for users, and ca.crt names it for nodes"),
        (root, users + tenant.pem, f"of users (client-ca.crt) {of_store}"),
        (root + tenant.pem, users, f"of nodes (ca.crt) {of_store}"),
    ):
        company.reload(node, {"ca.crt": for_nodes, "client-ca.crt": for_users}, refusal)
        status, said = run_to_exit([*node.command()[1:], "-check_config"])
        assert status == 2 and refusal in said, said

    # A node must start to resolve a conflict with the registry. The CA keeps its lower purpose.
    node.kill()
    node.start().wait_ready()
    client = Pair(NODE_NAME, tenant)
    eventually(lambda: store_admits(node, store, client), "the store serves")
    assert not raft_admits(node, client) and api_identity(node, client) is None
    eventually(lambda: of_store in node.request("GET", "/v1/health").text(), "health names it")
    node.wait_logged("If you only change or delete the store")

    successor = company.ca("next nodes")
    renewed = Pair(NODE_NAME, successor)
    files = {"ca.crt": root, "tls.crt": renewed.chain, "tls.key": renewed.key_pem}
    company.reload(node, files, "add the old and the new issuer to ca.crt")
    company.reload(node, {"ca.crt": root + company.nodes.pem + successor.pem})
    assert raft_admits(node, renewed) and raft_admits(node, company.node_pair())


def open_watch(connection, path, body=None):
    connection.request("POST" if body else "GET", path, body)
    response = connection.getresponse()
    assert response.status == 200
    return response


def read_to_end(watch):
    """Raises TimeoutError if the stream stays open."""
    with contextlib.closing(watch), pytest.raises((http.client.IncompleteRead, ConnectionError)):
        watch.read()


def test_OpenConnections_EndWithTheirCertificate(company, tmp_path):
    member, relay, tenant = company.start_node(1), company.start_node(2), company.ca("tenant")
    store = company.create_store(tenant)
    first, second = Pair("admin", company.users), Pair("admin", company.users)
    client = Pair("client", tenant)
    with contextlib.ExitStack() as stack:

        def opened(pair, host=relay.address, port=relay.api_port):
            return stack.enter_context(contextlib.closing(connect(host, port, pair)))

        kept = {pair: opened(pair) for pair in (first, second)}
        assert all(send(each, "/v1/auth/whoami")[0] == 200 for each in kept.values())
        watches = {pair: open_watch(opened(pair), "/v1/groups/1/watch") for pair in kept}
        create = f'{{"create_request":{{"key":"{b64("k")}"}}}}'
        store_watches = [
            open_watch(opened(client, etcd_host(node.id), store), "/v3/watch", create)
            for node in (member, relay)
        ]
        for pair in (first, client):
            assert pair.fingerprint in company.ctl("security", "revoke", pair.write(tmp_path)[0])
        for watch in (watches[first], *store_watches):
            read_to_end(watch)
        assert send(kept[first], "/v1/auth/whoami")[0] == 0
        assert send(kept[second], "/v1/auth/whoami")[0] == 200

        company.reload(relay, {"client-ca.crt": company.ca("next users").pem})
        assert send(kept[second], "/v1/auth/whoami")[0] == 0
        read_to_end(watches[second])
    assert api_identity(relay, Pair(NODE_NAME, company.users)) is None

    assert "client" in company.ctl("security", "revocations")
    company.ctl("security", "reinstate", first.fingerprint)
    company.ctl("security", "reinstate", first.fingerprint, status=3)
    absent = member.ask("DELETE", f"/v1/auth/revocations/{first.fingerprint}")
    assert absent.json()["code"] == "no_such_revocation"
    assert api_identity(member, first) == "admin"
    assert "no certificate" in company.ctl("security", "revoke", tmp_path / "tls.key", status=2)
    for key, body, status in (
        ("abc", None, 400),
        (first.fingerprint, {"note": "x" * 129}, 400),
        (first.fingerprint, {"note": 1}, 400),
        (company.nodes.fingerprint, None, 409),
    ):
        assert member.ask("PUT", f"{REVOCATIONS}/{key}", body).status == status

    # A resumed session would skip the check of the certificate.
    for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3):
        context, session = showing(first), None
        context.maximum_version = version
        for _ in range(2):
            plain = socket.create_connection((member.address, member.api_port), timeout=30)
            with context.wrap_socket(plain, session=session) as connection:
                connection.sendall(b"GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n")
                assert connection.recv(100) and not connection.session_reused
                session = connection.session


def test_NodeRemove_RevokesOnlyTheNodesOwnCertificates(company):
    shared, former, renewed, absent = (company.node_pair() for _ in range(4))
    pairs = [shared, shared, former, absent]
    first, twin, third, fourth = (company.start_node(*each) for each in enumerate(pairs, 1))
    company.cluster.wait_formed()
    wait_reported(first, pairs)
    company.reload(third, {"tls.crt": renewed.chain, "tls.key": renewed.key_pem})
    wait_reported(first, [shared, shared, renewed, absent])
    assert "node 3 uses" in company.ctl("security", "revoke", renewed.fingerprint, status=1)

    assert fourth.stop() == 0
    company.ctl("node", "remove", 4, "--yes")
    for node in (first, twin, third):
        eventually(lambda: not raft_admits(node, absent), "the certificate is refused")
    assert fourth.start().wait_exit() == 4
    fourth.wait_logged("has revoked this node's certificate")

    # The others cannot know that node 4 has stopped, and it would accept the key of node 3.
    said = company.ctl("node", "remove", 3, "--yes", status=8)
    assert "will be revoked" in said and "have not confirmed it: 4." in said
    assert third.wait_exit() == 0
    assert "keeps its access" in company.ctl("node", "remove", 2, "--yes", status=8)
    assert twin.wait_exit() == 0
    assert revoked(first) == {pair.fingerprint for pair in (former, renewed, absent)}
    assert [api_identity(first, pair) for pair in (shared, former, renewed)] == ["node", None, None]
    company.reload(first, {"tls.crt": absent.chain, "tls.key": absent.key_pem}, "crt is revoked")


def test_WithdrawnRights_StayWithdrawnAfterACrashAndARestore(company, tmp_path):
    first, second = company.start_node(1), company.start_node(2)
    tenant = company.ca("tenant")
    store = company.create_store(tenant)
    admin, leaked, missed = (Pair("admin", company.users) for _ in range(3))
    leaked_node = company.node_pair()
    add_user(first, "ann")
    token = first.ask("POST", "/v1/auth/users/ann/tokens").json()["token"]

    def status_of_token():
        headers = {"Authorization": f"Bearer {token}"}
        return second.request("GET", "/v1/auth/whoami", None, headers).status

    eventually(lambda: status_of_token() == 200, "the token works")
    revoke(company.cluster, leaked)
    revoke(company.cluster, leaked_node)
    company.ctl("backup", "save", tmp_path / "backup")
    second.kill()
    assert first.ask("DELETE", "/v1/auth/users/ann").status == 204
    revoke([first], missed)
    first.kill()

    second.start()
    eventually(second.is_listening, "node 2 listens")
    assert not raft_admits(second, leaked_node)
    of_node = company.node_pair()
    eventually(lambda: api_identity(second, of_node) == "node", "nodes get in without group 0")
    assert [api_identity(second, pair) for pair in (leaked, missed)] == [None, None]
    assert status_of_token() == 503
    assert not store_admits(second, store, Pair("client", tenant))
    second.wait_logged("has not heard from group 0")
    first.start()
    company.cluster.wait_ready()
    assert api_identity(second, missed) is None and status_of_token() == 401

    company.cluster.kill_all()
    (first.state_dir / "trust").write_bytes(b"damaged")
    assert first.start().wait_exit() == 2
    first.wait_logged("trust is damaged")
    shutil.rmtree(first.state_dir)
    first.start().wait_ready()
    said = company.ctl("backup", "restore", tmp_path / "backup", "--add-users", "--yes")
    assert "may have returned" in said
    assert revoked(first) == {leaked.fingerprint, leaked_node.fingerprint}
    assert [api_identity(first, pair) for pair in (admin, leaked)] == ["admin", None]
