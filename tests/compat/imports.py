"""Records an interrupted import of unsorted rows, whose progress counts them in sorted order."""

import json
import pathlib
import random

from contents import SHARDED, read_items
from dates import FUTURE, Clock
from exports import start_node
from interruption import interrupt
from packing import EXPECTED, pack, recording_cluster, save_expected

ARCHIVE, FILE = "import-unfinished.tar.xz", "rows.jsonl"
KEYS = [f"row/{number:04}" for number in range(8000)]  # Up to 4,000 rows are written at once.


def record(out: pathlib.Path) -> None:
    with recording_cluster() as cluster:
        clock, file = Clock(cluster.folder, FUTURE), cluster.folder / FILE
        node = start_node(cluster, clock)
        shuffled = random.Random(0).sample(KEYS, len(KEYS))
        file.write_text("".join(json.dumps({"key": key, "value": "v"}) + "\n" for key in shuffled))
        endpoint = interrupt(clock, node, KEYS[-1].encode(), "import", file)
        written = [key.decode() for key in read_items(node, SHARDED)]
        save_expected(cluster.folder, {"endpoint": endpoint, "written": written})
        pack(cluster.folder, [EXPECTED, FILE, f"{FILE}.imported"], out / ARCHIVE)
