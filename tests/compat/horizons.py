"""Records groups that have forgotten idempotency keys, or have dropped the results of a response.

A group's horizon is the time of the newest request that it has forgotten (ADR 0049). Group 7 has
all of this in its saved state, and group 8 only in its log.
"""

import pathlib

from archives import end, start
from contents import Json, group_space
from dates import FUTURE, NEXT_DAY
from harness import Cluster, Node
from packing import ENGINES, EXPECTED, pack, recording_cluster, save_expected
from writer import cluster_time

SAVED, LOGGED = 7, 8
LARGE_VALUE = bytes(1 << 20)
LARGE_RESPONSES = 70  # A group keeps 64 MiB of them.

Request = tuple[str, str, Json, dict[str, str]]


def archive_of(engine: str) -> str:
    return f"horizons-{engine}.tar.xz"


def stamped(group: int, name: str, time_ms: int | str, operation: Json) -> Request:
    headers = {"Idempotency-Key": name, "Idempotency-Time": str(time_ms)}
    return "POST", f"{group_space(group)}/txn", {"then": [operation]}, headers


def increment(group: int, name: str, time_ms: int | str) -> Request:
    return stamped(group, name, time_ms, {"add": {"key": "counter", "by": "1"}})


def send(node: Node, request: Request) -> Request:
    answer = node.ask(*request, again=(503,))
    assert answer.status == 200, answer
    return request


def drop_a_response(node: Node, group: int) -> Request:
    """Returns a request whose results the group no longer has."""
    assert node.ask("PUT", f"{group_space(group)}/kv/large", LARGE_VALUE).status == 204
    requests = [
        send(node, stamped(group, f"large-{n}", cluster_time(node), {"get": {"key": "large"}}))
        for n in range(LARGE_RESPONSES)
    ]
    # A group drops the oldest results, or the newest ones if all are less than a second old.
    return next(each for each in (requests[0], requests[-1]) if node.request(*each).status == 504)


def make(engine: str, cluster: Cluster, out: pathlib.Path) -> None:
    node, groups = cluster.add(1, flags=[f"-engine={engine}"]), (SAVED, LOGGED)
    start([node], FUTURE)
    for group in groups:
        assert node.ask("POST", "/v1/groups", {"id": group, "members": [1]}).status == 201
    forgotten = [send(node, increment(group, "first", cluster_time(node))) for group in groups]
    end([node], killed=False)

    start([node], NEXT_DAY)
    remembered, dropped = [], []
    for group in groups:  # One after the other, because RocksDB flushes all groups together.
        remembered.append(send(node, increment(group, "second", cluster_time(node))))
        # With RocksDB, that many bytes could cause a flush, and so leave nothing to replay.
        # With the memory engine, they would make the saved state very large.
        if (engine, group) in (("rocksdb", SAVED), ("memory", LOGGED)):
            dropped.append(drop_a_response(node, group))
        if group == SAVED:
            assert node.ask("POST", f"/v1/groups/{SAVED}/snapshot").status == 200
    end([node], killed=True)
    expected = {"forgotten": forgotten, "remembered": remembered, "dropped": dropped}
    save_expected(cluster.folder, expected)
    pack(cluster.folder, [EXPECTED, "1"], out / archive_of(engine))


def record(out: pathlib.Path) -> None:
    for engine in ENGINES:
        with recording_cluster() as cluster:
            make(engine, cluster, out)
