"""Records an interrupted import of unsorted rows, and an import that has finished.

The progress of the first counts the rows in sorted order. The mark of the second names its cluster.
"""

import json
import pathlib
import random

from archives import end
from contents import SHARDED, read_items
from dates import FUTURE, Clock
from exports import start_node
from interruption import interrupt
from packing import EXPECTED, pack, recording_cluster, save_expected

ARCHIVE, FILE = "import-unfinished.tar.xz", "rows.jsonl"
FINISHED = "import-finished.tar.xz"
KEYS = [f"row/{number:04}" for number in range(8000)]  # Up to 4,000 rows are written at once.


def record_finished(out: pathlib.Path) -> None:
    with recording_cluster() as cluster:
        clock, file = Clock(cluster.folder, FUTURE), cluster.folder / FILE
        node = start_node(cluster, clock)
        file.write_text(json.dumps({"key": "k", "value": "imported"}) + "\n")
        endpoint = f"{node.address}:{node.api_port}"
        clock.ctl("--endpoints", endpoint, "import", file, "--continue")
        end([node], killed=True)
        save_expected(cluster.folder, {"endpoint": endpoint})
        pack(cluster.folder, [EXPECTED, "1", FILE, f"{FILE}.imported"], out / FINISHED)


def record(out: pathlib.Path) -> None:
    record_finished(out)
    with recording_cluster() as cluster:
        clock, file = Clock(cluster.folder, FUTURE), cluster.folder / FILE
        node = start_node(cluster, clock)
        shuffled = random.Random(0).sample(KEYS, len(KEYS))
        file.write_text("".join(json.dumps({"key": key, "value": "v"}) + "\n" for key in shuffled))
        endpoint = interrupt(clock, node, KEYS[-1].encode(), "import", file)
        written = [key.decode() for key in read_items(node, SHARDED)]
        save_expected(cluster.folder, {"endpoint": endpoint, "written": written})
        pack(cluster.folder, [EXPECTED, FILE, f"{FILE}.imported"], out / ARCHIVE)
