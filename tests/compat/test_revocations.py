"""The certificates that a release has revoked stay revoked, and all others stay valid."""

import pytest
from contents import get_json
from dates import NEXT_DAY, Clock
from harness import eventually
from packing import BEFORE_0_6, load_expected, releases_since_0_3, unpack
from recorded_tls import user_of, whoami
from revocations import BACKUP, REVOCATIONS, STATE, admin_options, start_secure, store_for
from store_history import add_store_node, empty_store
from users import bearer

pytestmark = pytest.mark.parametrize(
    "release", releases_since_0_3(STATE), ids=lambda path: path.name
)


@pytest.fixture
def clock(cluster):
    return Clock(cluster.folder, NEXT_DAY)


def check_certificates(cluster, expected):
    node, directory = cluster[1], cluster.folder
    listed = get_json(node, REVOCATIONS)["revocations"]
    for old, new in zip(expected["listed"]["revocations"], listed, strict=True):
        assert old.items() <= new.items()
    store_for(cluster, "tenant/client").wait()
    for name, is_admitted in {**expected["users"], **expected["nodes"]}.items():
        assert bool(whoami(node, directory / name)) == is_admitted, name
    for name, is_admitted in expected["tenants"].items():
        assert store_for(cluster, name).serves(1) == is_admitted, name


def check_former_ports(node, expected):
    """Only an admin may give the former port of a store to a new one."""
    for port, status in (*((port, 403) for port in expected["former_ports"]), (23839, 201)):
        store = empty_store(node, 39, port=port)
        assert node.ask("POST", "/v1/groups", store, bearer(expected["operator"])).status == status


@pytest.mark.smoke
def test_StateDirectory_KeepsRevocationsAndFormerPorts(cluster, clock, release):
    unpack(release / STATE, cluster.folder)
    expected = load_expected(cluster.folder)
    node = start_secure(add_store_node(cluster, []), clock)
    check_certificates(cluster, expected)
    [old], [new] = expected["listed"]["nodes"], get_json(node, REVOCATIONS)["nodes"]
    assert old.items() <= new.items()
    check_former_ports(node, expected)

    revoked = cluster.folder / "users/revoked-1/admin"
    clock.ctl(*admin_options(node), "security", "reinstate", f"{revoked}.crt")
    eventually(lambda: user_of(node, revoked) == "admin", "the certificate is valid again")


@pytest.mark.smoke
def test_Backup_RestoresRevocations(cluster, clock, release):
    unpack(release / BACKUP, cluster.folder)
    node = start_secure(add_store_node(cluster, []), clock)
    cluster.wait_placed(1)
    clock.ctl(*admin_options(node), "backup", "restore", cluster.folder / "backup", "--yes",
              "--add-users")
    expected = load_expected(cluster.folder)
    check_certificates(cluster, expected)
    if release.name not in BEFORE_0_6:
        check_former_ports(node, expected)
