"""Records feeds that workers share or that await a new copy, and the files of `feed read`.

The first round ends up in the saved states, and the second one only in the log.
"""

import contextlib
import pathlib
import subprocess
import time
from collections.abc import Iterator

from archives import end, save_states
from change_log import ChangeLog
from contents import Json
from dates import FUTURE, Clock
from exports import start_node
from feed_copy import FeedCopy
from harness import BIN, Cluster, Node, eventually
from history import create_feed, split
from packing import EXPECTED, pack, recording_cluster, save_expected
from pins import END, ROUNDS, lose_feed

ARCHIVE = "consumers.tar.xz"
PARTS = ("a", "m", "t")  # The key of each part, after the name of its feed.
READER, POSITION_FILE = "reader", "position"
# They fill a pipe many times, so that the reader is killed within its first copy.
READER_KEYS = [f"{READER}/{number:04}" for number in range(2000)]


def leave_workers_behind(log: ChangeLog, name: str) -> list[Json]:
    """Each worker has acknowledged the value "1" of its key, and has missed "2" and "3"."""
    node, keys = log.writer.node, [f"{name}/{part}" for part in PARTS]
    split(node, keys[1])
    log.writer.send(200, "PUT", f"/v1/feeds/{name}", {"prefix": f"{name}/", "parts": keys[1:]})
    log.put(dict.fromkeys(keys, "1"))
    workers = [FeedCopy(name, part=part) for part in range(len(PARTS))]
    for worker in workers:
        assert worker.open(node).status == 200
        worker.catch_up(node)
        assert worker.acknowledge(node).status == 204
    for value in "23":
        log.put(dict.fromkeys(keys, value))
    return [{"position": worker.position, "session": worker.session} for worker in workers]


def has_alarm(node: Node, feed: str) -> bool:
    return bool(node.metric(f'multiraft_feed_lost{{feed="{feed}"}}'))


@contextlib.contextmanager
def reader(clock: Clock, node: Node) -> Iterator[Iterator[list[str]]]:
    """Runs `feed read`, yields the fields of its lines, and kills it."""
    file = node.state_dir.with_name(POSITION_FILE)
    command = [f"{BIN}/multiraftctl", f"--endpoints={node.url}", "feed", "read", READER]
    command += [f"--position-file={file}", "--checkpoint=100ms"]
    env = clock.command_env
    with subprocess.Popen(command, env=env, stdout=subprocess.PIPE, text=True) as process:
        try:
            yield (line.rstrip("\n").split("\t") for line in process.stdout or ())
        finally:
            process.kill()


def read_through(lines: Iterator[list[str]], kind: str) -> list[list[str]]:
    taken = []
    for line in lines:
        taken.append(line)
        if line[0] == kind:
            return taken
    raise AssertionError(f"feed read has exited without a line {kind!r}")


def interrupt_first_copy(clock: Clock, node: Node) -> Json:
    """The reader has printed a key after its stored position, and that key is then deleted."""
    for first in range(0, len(READER_KEYS), 500):
        puts = [{"put": {"key": key, "value": "v" * 1000}} for key in READER_KEYS[first:][:500]]
        assert node.ask("POST", "/v1/batch", {"ops": puts}).status == 200
    create_feed(node, READER, prefix=f"{READER}/")
    with reader(clock, node) as lines:
        printed = read_through(lines, "put")
        time.sleep(1.1)  # Positions are offered once per second, and the full pipe stops the copy.
        printed += read_through(lines, "progress")
        deleted = read_through(lines, "put")[-1][1]
    assert node.ask("DELETE", f"/v1/kv/{deleted}").status == 204
    covered = sum(line[0] == "put" for line in printed)
    assert [line[1] for line in printed if line[0] == "put"] == READER_KEYS[:covered]
    return {"position": printed[-1][1], "covered": covered, "deleted": deleted}


def make(cluster: Cluster, out: pathlib.Path) -> None:
    directory, clock = cluster.folder, Clock(cluster.folder, FUTURE)
    node = start_node(cluster, clock)
    log = ChangeLog(node)
    split(node, END)
    for name in ROUNDS:  # A loss would also hit the feeds that were restarted before it.
        lose_feed(node, f"restarted-{name}")
    workers: Json = {}
    for name in ROUNDS:
        if workers:
            save_states(node)
        log.writer.send(204, "POST", f"/v1/feeds/restarted-{name}/restart")
        eventually(lambda: has_alarm(node, f"restarted-{name}"), "the feed awaits a new copy")
        workers[name] = leave_workers_behind(log, name)
    save_expected(directory, {"workers": workers, "reader": interrupt_first_copy(clock, node)})
    end([node], killed=True)
    files = [POSITION_FILE + suffix for suffix in ("", ".consumer", ".progress", ".copy")]
    pack(directory, [EXPECTED, "1", *files], out / ARCHIVE)


def record(out: pathlib.Path) -> None:
    with recording_cluster(["-history_max_mb=1"]) as cluster:
        make(cluster, out)
