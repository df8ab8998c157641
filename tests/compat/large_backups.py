"""Records a node with so many ranges that its backups have pieces, and a bucket with those backups.

The boundaries are long, so that the change files of the continuous backup have patches.
"""

import ctypes
import pathlib

from archives import end
from backup_locations import BUCKET, follow, location_of
from bucket import download
from change_log import ChangeLog
from contents import read_ranges
from dates import FUTURE, Clock
from exports import start_node
from harness import Cluster
from history import split
from interruption import interrupt
from packing import EXPECTED, pack, recording_cluster, save_expected
from s3_mock import MockS3, Request, Response, error_response

ARCHIVE = "large-backups.tar.xz"
BOUNDARIES = [f"c/{number:02}/" + "x" * 400 for number in range(31)]
CONTINUOUS = "continuous"
UNFINISHED = "unfinished"  # It was killed in its last piece.
REPLACED = "replaced"  # It has replaced such a backup, so its MANIFEST has version 3.
DRAFTED = "drafted"  # It lacks only its MANIFEST.


class RefusingS3(MockS3):
    def serve(self, request: Request) -> Response:
        if request.method == "PUT" and request.path.endswith(f"/{DRAFTED}/MANIFEST"):
            return error_response(403, "AccessDenied")
        return super().serve(request)


def has_patch(packed: bytes) -> bool:
    """Whether this is a change file of version 3 (docs/formats/backup-storage.md)."""
    frame = packed[69:][:int.from_bytes(packed[64:68], "little")]
    content = ctypes.create_string_buffer(frame, 1 << 20)  # It stays so if it is not compressed.
    capacity, size = ctypes.c_size_t(len(content)), ctypes.c_size_t(len(frame))
    ctypes.CDLL("libzstd.so.1").ZSTD_decompress(content, capacity, frame, size)
    return content.raw.startswith(b"MRMTCHNG\3")


def make(cluster: Cluster, s3: MockS3, out: pathlib.Path) -> None:
    directory, clock = cluster.folder, Clock(cluster.folder, FUTURE, s3)
    node = start_node(cluster, clock)
    log = ChangeLog(node)
    split(node, *BOUNDARIES)
    for key in BOUNDARIES:  # A position has an entry for each range only if their revisions differ.
        log.put({key: "first"})
    with location_of(CONTINUOUS, directory, s3, clock) as location:
        point = follow(location, node, log, clock)
    assert any(has_patch(content) for key, content in s3.objects.items() if "/changes/" in key)

    last_range = f"/{read_ranges(node)[-1].id}/backup".encode()
    for name in (REPLACED, UNFINISHED):
        interrupt(clock, node, last_range, "backup", "save", f"s3://backups/{name}", "--parallel=1")
    location_of(REPLACED, directory, s3, clock).run(node, "save")
    location_of(DRAFTED, directory, s3, clock).run(node, "save", status=1)
    end([node], killed=True)
    assert s3.objects[f"{REPLACED}/MANIFEST"].startswith(b"multiraft backup 3")
    assert {f"{UNFINISHED}/pieces/saved-0", f"{DRAFTED}/pieces/DRAFT"} <= s3.objects.keys()
    download(s3, directory / BUCKET)
    save_expected(directory, {"changes": log.changes, "point": point})
    pack(directory, [EXPECTED, BUCKET, "1"], out / ARCHIVE)


def record(out: pathlib.Path) -> None:
    with recording_cluster() as cluster, RefusingS3() as s3:
        make(cluster, s3, out)
