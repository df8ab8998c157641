"""After any restore, an operator cannot create a store where the clients of another one connect."""

import dataclasses
import json
import pathlib
import time
from collections.abc import Callable
from typing import Any

import pytest
from following import Location, seconds_of
from harness import PORTS, STEADY, Cluster, Node, eventually
from stores import Store, Tenant, add_node, start_with_stores
from test_etcd_recovery import ctl

NewCluster = Callable[..., Cluster]


@dataclasses.dataclass
class Saved:
    folder: pathlib.Path
    point: str  # In the continuous backup, before the port `later` was used.
    chosen: int  # The group and the port of a store.
    other: int
    deleted: int
    later: int


@pytest.fixture(scope="module")
def saved(new_shared_cluster: NewCluster) -> Saved:
    cluster = start_with_stores(new_shared_cluster(flags=STEADY), 1)
    node, folder = cluster[1], cluster.folder
    chosen, other, deleted = (Store.create(cluster) for _ in range(3))
    ctl(node, "put", "k", "v")
    ctl(node, "group", "delete", deleted.group, "--yes")
    ctl(node, "backup", "save", folder / "backup")
    chosen.etcdctl("snapshot", "save", folder / "store.db")
    with Location(folder / "continuous", folder) as location:
        location.follow([node], "--every", "100ms", "--groups-every", "1s")
        point, later = location.next_point(node), PORTS.take()
        # Only the former ports show that this has happened.
        for port in (later, other.port):
            ctl(node, "group", "set", other.group, "--etcd-port", port)
        changed = time.time()

        def is_saved() -> bool:
            plan = location.run(node, "inspect", "--at", location.next_point(node), "-o", "json")
            return seconds_of(json.loads(plan.stdout)["groups_until"]) > changed + 1

        eventually(is_saved, "the registry is saved again", interval_s=0.2)
    node.stop()
    return Saved(folder, point, chosen.port, other.port, deleted.port, later)


def assert_reserved(node: Node, tmp_path: pathlib.Path, ports: list[int]) -> None:
    node.ask("PUT", "/v1/auth/users/op", {"grants": [{"role": "operator"}]})
    token = node.ask("POST", "/v1/auth/users/op/tokens", {}).json()["token"]
    client_ca = Tenant(tmp_path / "tenant").authority.read_text()

    def create(port: int, headers: dict[str, str] | None) -> Any:
        etcd = {"port": port, "client_ca": client_ca}
        body = {"id": 100_000 + port, "members": [1], "etcd": etcd}
        return node.ask("POST", "/v1/groups", body, headers)

    operator = {"Authorization": f"Bearer {token}"}
    for port in ports:
        refused = create(port, operator)
        assert refused.status == 403 and "has belonged to a store" in refused.json()["detail"]
    assert create(PORTS.take(), operator).status == create(ports[0], None).status == 201


def admin_ctl(cluster: Cluster, *words: object) -> str:
    return str(ctl(cluster[1], "--security-dir", cluster.security.path, *words))


@pytest.fixture
def target(new_cluster: NewCluster) -> Cluster:
    return start_with_stores(new_cluster(flags=STEADY, security="strict"), 1)


@pytest.mark.smoke
def test_FullRestore_KeepsFormerPorts(
        saved: Saved, target: Cluster, tmp_path: pathlib.Path) -> None:
    admin_ctl(target, "backup", "restore", saved.folder / "backup", "--yes")
    target[1].kill()
    assert_reserved(target[1].start().wait_ready(), tmp_path, [saved.deleted])


def test_RestoreAtStartup_KeepsFormerPorts(
        saved: Saved, new_cluster: NewCluster, tmp_path: pathlib.Path) -> None:
    node = add_node(new_cluster(flags=STEADY, security="strict"), 1)
    node.start(["-restore", str(saved.folder / "backup")]).wait_ready()
    assert_reserved(node, tmp_path, [saved.deleted])


def test_PartialRestore_AlsoReservesThePortsOfTheOtherStores(
        saved: Saved, target: Cluster, tmp_path: pathlib.Path) -> None:
    admin_ctl(target, "backup", "restore", saved.folder / "backup", "--only", saved.chosen, "--yes")
    assert_reserved(target[1], tmp_path, [saved.deleted, saved.other])


@pytest.mark.parametrize("part", [(), ("--start", "k")], ids=["all", "span"])
def test_RestoreToAnEarlierTime_AlsoReservesThePortsUsedSince(
        saved: Saved, target: Cluster, tmp_path: pathlib.Path, part: tuple[str, ...]) -> None:
    words = ("backup", "restore", saved.folder / "continuous", "--at", saved.point, "--yes")
    admin_ctl(target, *words, *part)
    assert_reserved(target[1], tmp_path, [saved.deleted, saved.later])


def test_StoreOnANewPort_ReservesThePortOfItsFile(
        saved: Saved, target: Cluster, tmp_path: pathlib.Path) -> None:
    tenant = Tenant(tmp_path / "own")
    admin_ctl(target, "group", "restore", 7, 1, saved.folder / "store.db", "--etcd-port",
              PORTS.take(), "--client-ca", tenant.authority)
    assert_reserved(target[1], tmp_path, [saved.chosen])


def test_HeldUpgrade_RestoresTheData_AndNamesAPortThatItCannotRecord(
        saved: Saved, new_cluster: NewCluster) -> None:
    cluster = start_with_stores(new_cluster(flags=[*STEADY, "-hold_cluster_version=6"]), 1)
    said = ctl(cluster[1], "backup", "restore", saved.folder / "backup", "--yes")
    assert f"such as {saved.deleted}" in said
    Store(cluster, saved.chosen, saved.chosen, [1]).wait()
