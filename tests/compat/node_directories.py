"""Records an admin directory and a node directory at each step of a rotation with --clients.

`admin-N` and `node-N` are the directories after step N, where step 0 is `security init`. The
directories `old` and `new` have a certificate of the user admin from each of the two client CAs.
"""

import pathlib
import shutil

from dates import FUTURE, Clock
from packing import pack, recording_cluster

ARCHIVE = "node-directories.tar.xz"
STEPS = range(4)


def make(directory: pathlib.Path) -> None:
    clock, admin, node = Clock(directory, FUTURE), directory / "admin", directory / "node"
    clock.ctl("security", "init", admin)
    clock.ctl("security", "cert", admin, "--user", "admin", "--out", directory / "old")
    for step in STEPS:
        if step:
            clients = ["--clients"] if step == 1 else []
            clock.ctl("security", "rotate", admin, "--step", step, *clients)
        clock.ctl("security", "node", admin, "--out", node, "--hosts", "a.example.com")
        for path in (admin, node):
            shutil.copytree(path, f"{path}-{step}")
    clock.ctl("security", "cert", admin, "--user", "admin", "--out", directory / "new")


def record(out: pathlib.Path) -> None:
    with recording_cluster() as cluster:
        make(cluster.folder)
        names = [f"{kind}-{step}" for kind in ("admin", "node") for step in STEPS]
        pack(cluster.folder, [*names, "old", "new"], out / ARCHIVE)
