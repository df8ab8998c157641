"""Records a range whose responses are only in RocksDB's index of idempotency keys (ADR 0064).

Such an index cannot be built again. It has enough keys for a table of hashes and a buffer.
"""

import pathlib

from archives import end, save_states
from dates import FUTURE, Clock
from exports import start_node
from horizons import Request, send
from packing import EXPECTED, pack, recording_cluster, save_expected
from writer import cluster_time

ARCHIVE = "idempotency-index.tar.xz"
SAVED, LOGGED = 1500, 20


def increment(number: int, time_ms: str) -> Request:
    """The index packs hexadecimal keys, and stores others as they are."""
    key = f"{number:032x}" if number % 2 else f"request-{number}"
    body = {"then": [{"add": {"key": "counter", "by": "1"}}]}
    return "POST", "/v1/txn", body, {"Idempotency-Key": key, "Idempotency-Time": time_ms}


def record(out: pathlib.Path) -> None:
    with recording_cluster() as cluster:
        node = start_node(cluster, Clock(cluster.folder, FUTURE))
        time_ms = cluster_time(node)
        for number in range(SAVED + LOGGED):
            if number == SAVED:
                save_states(node)
            send(node, increment(number, time_ms))
        end([node], killed=True)
        save_expected(cluster.folder, {"time_ms": time_ms, "requests": SAVED + LOGGED})
        pack(cluster.folder, [EXPECTED, "1"], out / ARCHIVE)
