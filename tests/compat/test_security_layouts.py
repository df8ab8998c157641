"""Each security directory of a release still connects nodes, and admits exactly its clients."""

import pytest
from dates import NEXT_DAY, Clock
from harness import STEADY, eventually
from packing import releases_with, unpack
from recorded_tls import RecordedDirectory, user_of
from security_layouts import ARCHIVE, LAYOUTS, TENANTS
from store_history import RecordedStore, add_store_node

GOSSIP = "multiraft_gossip_packets"


@pytest.fixture(params=releases_with(ARCHIVE), ids=lambda path: path.name)
def directory(request, cluster):
    unpack(request.param / ARCHIVE, cluster.folder)
    cluster.flags += [*STEADY, "-workers=1"]
    return cluster.folder


@pytest.fixture
def clock(directory):
    return Clock(directory, NEXT_DAY)


def start(node, clock, path):
    node.env = clock.env
    return node.secure(RecordedDirectory(path, path.parent / "clients/issued")).start().wait_ready()


def tokens_in(path):
    return (path / "admin.token").read_text().split() if (path / "admin.token").exists() else []


def gossip_counts(node):
    """The packets that the node has received and refused."""
    lines = node.request("GET", "/metrics").text().splitlines()
    return [
        sum(float(line.split()[-1]) for line in lines if line.startswith(f"{GOSSIP}_{kind}_total"))
        for kind in ("received", "refused")
    ]


@pytest.mark.smoke("*-init", "*-own-ca")
@pytest.mark.parametrize("layout", LAYOUTS, ids=lambda layout: layout.name)
def test_Layout_ConnectsNodes_AndAdmitsItsClients(cluster, directory, clock, layout):
    path = directory / layout.name
    node = start(cluster.add(1, flags=layout.flags), clock, path)
    assert user_of(node) is None
    for token in {token for each in LAYOUTS for token in tokens_in(directory / each.name)}:
        assert user_of(node, token=token) == ("admin" if token in tokens_in(path) else None)
    for name in ("issued", "intermediate", "own"):
        user = user_of(node, certificate=directory / "clients" / name)
        assert user == ("admin" if name in layout.certificates else None), name
    if tokens_in(path):
        assert "admin" in clock.ctl("--endpoints", node.url, "--security-dir", path, "whoami")

    peer = start(cluster.add(2, node, layout.flags), clock, directory / (layout.peer or path.name))
    node.write(1, "key", "value")
    assert peer.read(1, "key").body == b"value\n"
    for each in cluster:
        eventually(lambda: gossip_counts(each)[0], f"node {each.id} receives gossip")
        assert gossip_counts(each)[1] == 0


@pytest.mark.parametrize("done", [0, 1, 2])
def test_Rotation_IsCompletedByTodaysClient(cluster, directory, clock, done):
    path = directory / (f"rotation-{done}" if done else "init")
    for step in range(done + 1, 4):
        clock.ctl("security", "rotate", path, "--step", step)
    if done:  # The first step has chosen the new secrets.
        for name in ("ca.crt", "ca.key", "gossip.keys", "admin.token"):
            assert (path / name).read_text() == (directory / "rotation-3" / name).read_text()
    clock.ctl("security", "cert", path, "--user", "admin", "--out", directory)
    node = start(cluster.add(1), clock, path)
    assert user_of(node, token=tokens_in(path)[0]) == "admin"
    assert user_of(node, directory / "admin") == "admin"
    # The recorded rotations keep the client CA, whereas a new one replaces it.
    assert user_of(node, directory / "clients/issued") == ("admin" if done else None)


@pytest.mark.smoke
@pytest.mark.parametrize("tenant", TENANTS)
def test_ClientCaOfAStore_AdmitsItsClients(cluster, directory, clock, tenant):
    start(add_store_node(cluster, []), clock, directory / "init")
    RecordedStore(cluster, directory / tenant / "client").add_group(
        directory / tenant / "client-ca.crt"
    )
    clock.ctl("security", "cert", directory / "tenant", "--user", "second", "--out", directory)
    for client, issuer in (
        ("tenant/client", "tenant"),
        ("second", "tenant"),
        ("own-tenant/client", "own-tenant"),
    ):
        store = RecordedStore(cluster, directory / client)
        if issuer == tenant:
            store.put("key", client)
        else:
            assert not store.serves(1), client
