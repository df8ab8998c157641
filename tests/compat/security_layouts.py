"""Records a security directory of each layout in docs/security.md, and credentials of its clients.

The archive has one directory per layout, the CAs of two stores, and client certificates in
`clients`. All client certificates of the nodes' API are those of the user admin.
"""

import dataclasses
import datetime
import pathlib
import shutil

from certificates import Pair
from dates import FUTURE, Clock
from packing import pack, recording_cluster

ARCHIVE = "security.tar.xz"
OWN_DAYS = (FUTURE - datetime.datetime.now(datetime.UTC)).days + 365


@dataclasses.dataclass(frozen=True)
class Layout:
    name: str
    certificates: tuple[str, ...] = ("issued",)  # Those in `clients` that a node must admit.
    peer: str = ""  # The layout of a second node, if it is not the same.
    flags: tuple[str, ...] = ()


OWN_CA = ("-peer_names=*.db.example.com",)
LAYOUTS = (
    Layout("init", peer="rotation-1"),
    Layout("rotation-1", peer="rotation-2"),
    Layout("rotation-2", peer="rotation-3"),
    Layout("rotation-3"),
    Layout("without-client-ca", certificates=()),
    Layout("without-admin-token"),
    Layout("own-ca", flags=OWN_CA),
    Layout("own-ca-rotation-1", peer="own-ca", flags=OWN_CA),
    Layout("intermediate-cas", ("intermediate",), flags=OWN_CA),
    Layout("changing-cas", ("issued", "own"), peer="own-ca", flags=OWN_CA),
    Layout("mounted-secret"),
)
TENANTS = ("tenant", "own-tenant")


def own(name: str, issuer: Pair | None = None, is_ca: bool = False) -> Pair:
    return Pair(name, issuer, OWN_DAYS, is_ca)


def make(directory: pathlib.Path) -> None:
    clock, clients = Clock(directory, FUTURE), directory / "clients"

    def copy(source: str, name: str, without: tuple[str, ...] = ()) -> pathlib.Path:
        shutil.copytree(directory / source, directory / name, ignore=lambda *_: without)
        return directory / name

    clock.ctl("security", "init", directory / "init")
    clock.ctl("security", "cert", directory / "init", "--user", "admin", "--out", clients)
    for suffix in ("crt", "key"):
        (clients / f"admin.{suffix}").rename(clients / f"issued.{suffix}")
    for step, source in enumerate(("init", "rotation-1", "rotation-2"), 1):
        scope = ["--keep-clients"] if step == 1 else []  # node_directories.py replaces them.
        clock.ctl("security", "rotate", copy(source, f"rotation-{step}"), "--step", step, *scope)
    copy("init", "without-client-ca", without=("client-ca.crt", "client-ca.key"))
    copy("init", "without-admin-token", without=("admin.token", "client-ca.key"))

    root = own("root")
    path = copy("init", "own-ca", without=("ca.key",))
    (path / "ca.crt").write_bytes(root.pem)
    node = own("one.db.example.com", root)
    node.write(path)
    (path / "tls.crt").write_bytes(node.pem)
    clock.ctl("security", "rotate", copy("own-ca", "own-ca-rotation-1"), "--step", 1)

    # Nodes and clients have intermediate CAs below the same root.
    path = copy("own-ca", "intermediate-cas", without=("client-ca.key",))
    of_nodes, of_clients = own("nodes", root, is_ca=True), own("clients", root, is_ca=True)
    node = own("one.db.example.com", of_nodes)
    node.write(path)
    (path / "tls.crt").write_bytes(node.pem + of_nodes.pem)
    (path / "client-ca.crt").write_bytes(of_clients.pem)
    own("admin", of_clients).write(clients, "intermediate")

    # The first step in replacing both CAs: each file lists the new one as well.
    path = copy("own-ca", "changing-cas", without=("client-ca.key",))
    of_clients = own("next clients")
    for name, added in (("ca.crt", own("next root")), ("client-ca.crt", of_clients)):
        (path / name).write_bytes((path / name).read_bytes() + added.pem)
    own("admin", of_clients).write(clients, "own")

    # Kubernetes mounts a Secret as symbolic links into a directory that it can swap.
    files = copy("init", "mounted-secret/..1")
    (files.parent / "..data").symlink_to(files.name)
    for file in files.iterdir():
        (files.parent / file.name).symlink_to(f"..data/{file.name}")

    clock.ctl("security", "tenant", directory / "tenant")
    path, of_store = directory / "own-tenant", own("store")
    path.mkdir()
    (path / "client-ca.crt").write_bytes(of_store.pem)
    own("client", of_store).write(path, "client")


def record(out: pathlib.Path) -> None:
    with recording_cluster() as cluster:
        make(cluster.folder)
        names = [*(layout.name for layout in LAYOUTS), *TENANTS, "clients"]
        pack(cluster.folder, names, out / ARCHIVE)
