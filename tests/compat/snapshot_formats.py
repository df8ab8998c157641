"""Gives etcd stores each snapshot format in each way, and checks which format a store saves."""

from contents import Json, get_json
from harness import Node
from store_history import empty_store

# What a snapshot file of each format has at this offset.
MAGIC = {"multiraft": (0, b"MRMTBACK"), "etcd": (16, b"\xed\xda\x0c\xed")}


def format_of_file(content: bytes) -> str:
    [name] = [name for name, (at, magic) in MAGIC.items() if content.startswith(magic, at)]
    return name


def format_of_store(node: Node, group: int | str) -> str:
    return str(get_json(node, f"/v1/groups/{group}")["etcd"]["snapshot_format"])


def set_format(node: Node, group: int, name: str) -> None:
    answer = node.ask("PATCH", f"/v1/groups/{group}", {"etcd": {"snapshot_format": name}})
    assert answer.status == 200, answer


def write_formats(node: Node, round_: int) -> Json:
    """Creates empty stores, and returns the format that each of them ends up with."""
    formats: Json = {}
    histories = (["multiraft"], ["multiraft", "etcd"], ["etcd", "multiraft"])
    for group, (first, *changes) in enumerate(histories, 30 + 10 * round_):
        store = empty_store(node, group, port=23800 + group, snapshot_format=first)
        answer = node.ask("POST", "/v1/groups", store)
        assert answer.status == 201, answer
        for name in changes:
            set_format(node, group, name)
        formats[str(group)] = [first, *changes][-1]
    return formats
