"""A mistake in a cluster with a continuous backup, for the tests of `backup rollback`."""

import pathlib
import shlex
import subprocess
from collections.abc import Iterator, Mapping
from typing import Any

import pytest
from contents import SHARDED, key_path, read_items
from following import Location
from harness import Node
from history import split, values_of
from test_backup import ctl
from test_backup_faults import one_node

SAVED = {"orders/1": "kept", "orders/2": "old", "orders/3": "deleted"}
MISTAKE = {"orders/1": "kept", "orders/2": "wrong", "orders/4": "added"}
OTHERS = {"orders": "new", "orders0": "new"}


def write_all(node: Node, values: Mapping[str, str]) -> None:
    for key, value in values.items():
        assert node.ask("PUT", key_path(SHARDED, key.encode()), value.encode()).status == 204


def state(node: Node, prefix: str = "o") -> dict[str, str]:
    return values_of(read_items(node, SHARDED, prefix=prefix))


def run_printed(node: Node, command: str, *options: object, status: int = 0) -> str:
    """Runs a command that multiraftctl has printed."""
    program, *words = shlex.split(command)
    assert program == "multiraftctl"
    return str(ctl(node, *words, "--yes", *options, status=status))


class Mistake:
    """A followed node whose orders were SAVED at one moment, and are MISTAKE now."""

    def __init__(self, node: Node, location: Location, directory: pathlib.Path) -> None:
        self.node, self.location, self.directory = node, location, directory
        write_all(node, SAVED | {"orders": "old"})
        split(node, "orders/2", "p")
        location.follow([node])
        self.moment = location.next_point(node)
        assert node.ask("DELETE", "/v1/kv/orders/3").status == 204
        write_all(node, MISTAKE | OTHERS)
        location.next_point(node)

    def roll_back(self, *options: object, status: int = 0) -> "subprocess.CompletedProcess[str]":
        return self.location.run(self.node, "rollback", "--at", self.moment, "--prefix", "orders/",
                                 *options, status=status)

    def restore(self, *options: object, status: int = 0) -> "subprocess.CompletedProcess[str]":
        return self.location.run(self.node, "restore", "--at", self.moment, "--prefix", "orders/",
                                 *options, status=status)


@pytest.fixture(name="mistake")
def new_mistake(new_cluster: Any, tmp_path: pathlib.Path) -> Iterator[Mistake]:
    with Location(tmp_path / "backup", tmp_path) as location:
        yield Mistake(one_node(new_cluster), location, tmp_path / "backup")
