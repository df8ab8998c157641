"""Certificates and their rights in a recovery and in a restore."""

import pytest

from certificates import Pair
from credentials import NODE_NAME, Company, api_identity, raft_admits, store_admits
from harness import eventually
from test_identity import revoked, wait_reported


@pytest.fixture
def company(new_cluster):
    return Company(new_cluster(flags=["-workers=1"], security="strict"))


@pytest.mark.long
def test_RestartedSurvivor_IsRecoveredWithItsOwnCertificate(company, tmp_path):
    own, lost, tenant = company.node_pair(), company.node_pair(), company.ca("tenant")
    node, *others = (company.start_node(*each) for each in enumerate((own, lost, lost), 1))
    company.cluster.wait_formed()
    wait_reported(node, [own, lost, lost])
    store = company.create_store(tenant)
    leaked = Pair("admin", company.users)
    company.ctl("user", "set", "ann", "admin")
    company.ctl("security", "revoke", leaked.fingerprint)
    node.write(1, "key", "value")
    company.cluster.kill_all()

    node.start()
    eventually(lambda: node.is_listening() and api_identity(node, own), "the node admits itself")
    certificate, key = own.write(tmp_path)
    as_node = ("--cert", certificate, "--key", key)
    output = company.ctl(*as_node, "unsafe", "recover", "--lost", "2,3", "--yes")
    assert "may have returned" in output
    node.wait_ready()
    assert node.read(1, "key").body == b"value\n"
    assert api_identity(node, Pair("ann", company.users)) == "ann"
    assert api_identity(node, leaked) is None
    eventually(lambda: store_admits(node, store, Pair("client", tenant)), "the store serves")

    assert not raft_admits(node, lost)
    # Together they are a majority of the old groups, and each calls the other a member.
    assert node.stop() == 0
    for other in others:
        other.start()
    for other in others:
        other.wait_ready()
    node.start().wait_ready()
    assert [other.wait_exit() for other in others] == [4, 4]
    assert [other.start().wait_exit() for other in others] == [4, 4]


def test_Recovery_RevokesLostKeys_ButNotThatOfASurvivor(company):
    shared, own = company.node_pair(), company.node_pair()
    pairs = [shared, shared, own]
    node, twin, lost = (company.start_node(*each) for each in enumerate(pairs, 1))
    company.cluster.wait_formed()
    wait_reported(node, pairs)
    node.write(1, "key", "value")
    assert lost.read(1, "key").body == b"value\n"
    twin.kill()
    lost.kill()

    output = company.ctl("unsafe", "recover", "--lost", "2,3", "--yes")
    assert "the key of node 3 is revoked" in output and "node 2 may keep its access" in output
    assert revoked(node) == {own.fingerprint}
    eventually(lambda: not raft_admits(node, own), "the key is refused")
    assert lost.start().wait_exit() == 4
    lost.wait_logged("recovered without it")
    lost.join = None
    assert lost.start(["-force_new_cluster"]).wait_ready().read(1, "key").body == b"value\n"
    assert revoked(lost) == {shared.fingerprint}


def test_RestoredStore_DoesNotShareACaWithUsersOrNodes(company, tmp_path):
    node = company.start_node(1)
    of_users, of_nodes, tenant = (company.ca(name) for name in ("first", "second", "tenant"))
    stores = [company.create_store(ca) for ca in (of_users, of_nodes)]
    company.ctl("backup", "save", tmp_path / "backup")
    for store in stores:
        company.ctl("group", "delete", store, "--yes")
    company.reload(node, {"client-ca.crt": of_users.pem})
    company.reload(node, {"ca.crt": company.root.pem + of_nodes.pem})

    for store in stores:
        output = company.ctl("backup", "restore", tmp_path / "backup", "--only", store, "--yes",
                             "--add-users")
        assert api_identity(node, Pair("admin", of_users)) == "admin"
        assert raft_admits(node, Pair(NODE_NAME, of_nodes))
        assert f"store {store} was restored without its client_ca" in output
        assert not store_admits(node, store, Pair("client", of_users))
        (tmp_path / "tenant.crt").write_bytes(tenant.pem)
        company.ctl("group", "set", store, "--client-ca", tmp_path / "tenant.crt")
        eventually(lambda: store_admits(node, store, Pair("client", tenant)), "the store serves")
