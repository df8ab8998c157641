"""The checks at the end of a run, when the clients have stopped and all nodes are up."""

from bank import ACCOUNTS
from clock import SANITIZED
from contents import (
    SHARDED,
    assert_equal_copies,
    get_json,
    read_copies,
    read_groups,
    read_items,
    read_ranges,
    wait_compared,
)
from harness import Node, eventually
from keyspace import SHORT_TTLS
from model import Model, Violation, end_of, require
from servers import MEMORY_MB, PATIENCE_S, Servers

TABLE_FILES_MIN = 100
# Table files also hold overwritten data, idempotency keys, and ranges that have moved away.
TABLE_BYTES_PER_BYTE_MAX = 10


def settle(node: Node, has_small_disks: bool) -> None:
    """Until no replica is on its way, and none will be."""
    assert node.ask("PUT", "/v1/placement", {"paused": True}).status == 200

    def is_quiet() -> bool:
        operations = get_json(node, "/v1/operations?limit=10000")["operations"]
        return all(operation["state"] != "running" for operation in operations)

    eventually(is_quiet, "all operations have ended", PATIENCE_S)
    reasons: list[str] = []

    def is_healthy() -> bool:
        reasons[:] = map(str, get_json(node, "/v1/health")["reasons"])
        return all(has_small_disks and "disk" in reason for reason in reasons)

    try:
        eventually(is_healthy, "health is ok", PATIENCE_S)
    except AssertionError as error:
        raise Violation(f"{error}; it says {reasons}") from None


def compare_through(node: Node, models: list[Model]) -> None:
    for space in sorted({model.space for model in models}):
        items = read_items(node, space, forward=int(space != SHARDED))
        if space == SHARDED:
            for account in ACCOUNTS:  # The bank checks them.
                items.pop(account.encode(), None)
        ours = [model for model in models if model.space == space]
        try:
            for model in ours:
                model.observe_region(items)
            known = sum(len(model.keys) for model in ours)
            require(len(items) <= known + sum(len(m.ghosts) for m in ours), "it has foreign keys")
        except Violation as violation:
            raise Violation(f"{space} through node {node.id}: {violation}") from None


def wait_expired(node: Node, models: list[Model]) -> None:
    def have_expired() -> bool:
        compare_through(node, models)
        return not any(v.ttl in SHORT_TTLS for model in models for v in model.versions.values())

    eventually(have_expired, "all keys with a short time to live are gone", PATIENCE_S)


def compare_copies(nodes: list[Node], models: list[Model]) -> int:
    """Each replica's own copy with the model and with the others. Returns their number."""
    count = 0
    for shard in read_groups(nodes[0]) + read_ranges(nodes[0]):
        copies = read_copies(nodes, shard)
        assert_equal_copies(shard, copies)
        count += len(copies)
        for node, items in copies.items():
            for model in (model for model in models if model.space == shard.space):
                start = max(shard.start, model.region)
                end = min(shard.end or b"\xff", end_of(model.region))
                try:
                    ours = {key: item for key, item in items.items() if start <= key < end}
                    model.observe_all(start, end, ours)
                except Violation as violation:
                    raise Violation(f"group {shard.id} on node {node}: {violation}") from None
    return count


def check_data(servers: Servers, models: list[Model]) -> str:
    nodes = servers.nodes
    settle(nodes[0], servers.has_small_disks)
    wait_expired(nodes[0], models)
    for node in nodes:
        compare_through(node, models)
    replicas = compare_copies(nodes, models)
    wait_compared(nodes, PATIENCE_S)
    keys = sum(len(model.keys) for model in models)
    return f"{keys} keys are right through each node, and in each of {replicas} replicas"


def check_resources(servers: Servers, models: list[Model], aged: bool) -> str:
    for node in servers.nodes:
        servers.account(node)
    data_bytes = sum(len(v.value) for model in models for v in model.versions.values())
    summary = (
        f"{data_bytes >> 10} KiB of values; a node had at most {servers.peak_files} table files, "
        f"{servers.peak_table_bytes >> 10} KiB in them, and {servers.peak_memory_mb} MiB of memory "
        f"(-memory_mb={MEMORY_MB})"
    )
    if not SANITIZED:  # Sanitizers need memory of their own.
        require(servers.peak_memory_mb <= MEMORY_MB, f"too much memory: {summary}")
    if aged:
        require(servers.peak_files >= TABLE_FILES_MIN, f"the data has not aged: {summary}")
        bound = TABLE_BYTES_PER_BYTE_MAX * data_bytes
        require(servers.peak_table_bytes <= bound, f"the files grow without the data: {summary}")
    return summary
