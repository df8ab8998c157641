"""The node directories of a release still work, and its rotation of the client CA can be ended."""

import pytest
from dates import NEXT_DAY, Clock
from harness import STEADY
from node_directories import ARCHIVE, STEPS
from packing import releases_since_0_3, unpack
from recorded_tls import RecordedDirectory, user_of


@pytest.fixture(params=releases_since_0_3(ARCHIVE), ids=lambda path: path.name)
def directory(request, cluster):
    unpack(request.param / ARCHIVE, cluster.folder)
    cluster.flags += [*STEADY, "-workers=1"]
    return cluster.folder


@pytest.fixture
def clock(directory):
    return Clock(directory, NEXT_DAY)


def start(node, clock, path):
    """The test's requests use the node's own certificate, as multiraftctl does on a node."""
    node.env = clock.env
    return node.secure(RecordedDirectory(path, path / "tls")).start().wait_ready()


def check_admitted(node, directory, step):
    for age, token_step, is_valid in (("old", 0, step < 3), ("new", 3, step > 0)):
        user = "admin" if is_valid else None
        token = (directory / f"admin-{token_step}/admin.token").read_text().strip()
        assert user_of(node, token=token) == user, age
        assert user_of(node, certificate=directory / age / "admin") == user, age


@pytest.mark.smoke("*-0")
@pytest.mark.parametrize("step", STEPS)
def test_NodeDirectory_ConnectsNodes_AndAdmitsItsClients(cluster, directory, clock, step):
    node = start(cluster.add(1), clock, directory / f"node-{step}")
    check_admitted(node, directory, step)
    peer = start(cluster.add(2, node), clock, directory / f"node-{step + 1 if step < 3 else 2}")
    clock.ctl("--endpoints", node.url, "--security-dir", node.security.path, "put", "k", "v")
    assert peer.ask("GET", "/v1/kv/k").body == b"v"


@pytest.mark.parametrize("done", [1, 2])
def test_RotationWithClients_IsCompletedByTodaysClient(cluster, directory, clock, done):
    admin, path = directory / f"admin-{done}", directory / f"node-{done}"
    for step in range(done + 1, 4):
        clock.ctl("security", "rotate", admin, "--step", step)
        clock.ctl("security", "node", admin, "--out", path)
    for name in ("ca.key", "client-ca.crt", "client-ca.key", "gossip.keys", "admin.token"):
        assert (admin / name).read_text() == (directory / "admin-3" / name).read_text()
    check_admitted(start(cluster.add(1), clock, path), directory, 3)
