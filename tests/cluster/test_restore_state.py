"""A restore is a recorded state: interrupted, resumed, taken over, repeated and abandoned."""

import contextlib
import http.client
import http.server
import json
import re
import signal
import socket
import struct
import subprocess
import threading

import pytest
from contents import read_ranges
from harness import BIN, PORTS, STEADY, eventually
from stores import Store, start_with_stores
from test_backup import ctl
from test_backup_faults import one_node, write
from test_recovery import place

LARGE_KEYS = [f"large-{n:02}" for n in range(12)]  # Each fills one piece.
LAST_PIECE = b"last of all"


@contextlib.contextmanager
def relay(nodes, before=lambda path, body: None, kind_of_server=http.server.HTTPServer):
    """Passes requests to the first node that does not redirect them, and keeps the pieces of the
    backup. If before(path, body) returns a status and a code, the request gets those instead."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            sent = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            if self.path.endswith("/load"):
                server.pieces.append((self.path, sent))
            index = None
            if refusal := before(self.path, sent):
                status, body = refusal[0], b'{"code":"%s"}' % refusal[1].encode()
            else:
                responses = (node.request(self.command, self.path, sent or None) for node in nodes)
                response = next(each for each in responses if each.status != 307)
                status, body = response.status, response.body
                index = response.headers.get("multiraft-index")
            self.send_response_only(status)
            kind = "application/json" if status < 400 else "application/problem+json"
            self.send_header("Content-Type", kind)
            self.send_header("Content-Length", str(len(body)))
            if index:
                self.send_header("Multiraft-Index", index)
            self.end_headers()
            self.wfile.write(body)

        do_PUT = do_POST = do_GET

    with kind_of_server(("127.0.0.1", 0), Handler) as server:
        server.url = f"http://127.0.0.1:{server.server_port}"
        server.pieces = []
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        try:
            yield server
        finally:
            server.shutdown()


@pytest.fixture(scope="module")
def saved(new_shared_cluster):
    """A backup with group 7, a rule and two ranges. Its revisions exceed those of a new group."""
    node = one_node(new_shared_cluster)
    ctl(node, "group", "create", 7, 1)
    ctl(node, "rule", "set", "default", "--voters", 1)
    for _ in range(30):
        for path in ("/v1/groups/7/kv/k", "/v1/kv/a", "/v1/kv/n"):
            write(node, path)
    for key in LARGE_KEYS:
        assert node.ask("PUT", f"/v1/kv/{key}", bytes(1 << 20)).status == 204
    assert node.ask("PUT", "/v1/kv/z", LAST_PIECE).status == 204
    ctl(node, "range", "split", "m")
    eventually(lambda: len(node.ask("GET", "/v1/ranges").json()["ranges"]) == 2, "two ranges")
    directory = node.state_dir.parent / "backup"
    ctl(node, "backup", "save", directory)
    node.stop()
    return directory


def restore(node, saved, *flags, status=0):
    return ctl(node, "backup", "restore", saved, "--yes", *flags, status=status)


def interrupt(nodes, saved, *flags):
    """Runs a restore whose last piece does not arrive, and returns the path and body of that."""
    with relay(nodes, lambda _, body: LAST_PIECE in body and (400, "bad_request")) as front:
        assert "--continue" in restore(front, saved, "--parallel", 1, *flags, status=1)
    return front.pieces[-1]


def is_closed(node, method, path, body=None):
    response = node.request(method, path, body)
    return response.status == 503 and response.json()["code"] == "restoring"


def states(node):
    listed = json.loads(ctl(node, "backup", "status", "-o", "json"))
    return [each["state"] for each in listed["restores"]]


def test_InterruptedRestore_StaysClosed_Resumes_AndIsNotRepeated(new_cluster, saved, tmp_path):
    cluster = new_cluster().start(2)
    one, two = cluster[1], cluster[2]
    interrupt(cluster, saved)
    assert one.ask("POST", "/v1/groups/0/snapshot").status == 200
    one.kill()
    one.start()

    def refuses(node):
        with contextlib.suppress(OSError):
            assert node.request("GET", "/v1/kv/z").status != 404
            return is_closed(node, "GET", "/v1/kv/z")

    for node in cluster:
        eventually(lambda node=node: refuses(node), "the keys are closed")
        assert is_closed(node, "PUT", "/v1/groups/7/kv/k", b"v")
        assert node.request("GET", "/readyz").status == 503
        assert node.ask("GET", "/v1/kv/a").body == b"v"
    eventually(lambda: "restore of a backup" in two.request("GET", "/v1/health").text(), "health")
    assert one.ask("GET", "/v1/placement").json()["paused"]
    assert "has not finished" in ctl(two, "backup", "save", tmp_path / "half", status=4)
    assert "--continue" in restore(two, saved, status=4)
    assert "another backup or part" in restore(two, saved, "--only", 7, "--continue", status=4)

    with relay(cluster) as front:
        restore(front, saved, "--continue")
    assert not any(LARGE_KEYS[0].encode() in body for _, body in front.pieces)
    assert not is_closed(two, "GET", "/v1/kv/z")
    assert two.ask("GET", "/v1/kv?count_only=true").json()["count"] == len(LARGE_KEYS) + 3
    assert not one.wait_ready().ask("GET", "/v1/placement").json()["paused"]

    ctl(one, "del", "z")
    ctl(one, "placement", "pause")
    restore(two, saved, "--continue")
    assert (one.ask("GET", "/v1/kv/z").status, states(two)) == (404, ["finished"])
    restore(two, saved, "--again", "--merge")
    assert one.ask("GET", "/v1/kv/z").body == LAST_PIECE
    assert one.ask("GET", "/v1/placement").json()["paused"]


def test_PartialRestore_ClosesOnlyItsKeys_UntilItIsAbandoned(new_cluster, saved):
    node = one_node(new_cluster)
    ctl(node, "range", "split", "c")
    part = ("--start", "n", "--end", "zz")
    late_piece = interrupt([node], saved, *part)
    assert is_closed(node, "DELETE", "/v1/kv/n")
    assert re.search(r"\d{4}-\d\d-\d\dT", ctl(node, "backup", "status"))
    assert is_closed(node, "GET", "/v1/kv?start=d")
    assert is_closed(node, "DELETE", "/v1/kv?prefix=z")
    assert is_closed(node, "GET", "/v1/watch?prefix=z")
    for operations in ([{"get": {"key": "z"}}], [{"put": {"key": k, "value": ""}} for k in "az"]):
        assert is_closed(node, "POST", "/v1/txn", {"then": operations})
    for path in ("/v1/kv/a", "/v1/kv/m", "/v1/kv/zz", "/v1/groups/1/kv/z"):
        write(node, path)
    node.wait_ready()

    for _ in range(2):
        ctl(node, "backup", "abandon", "--yes")
    assert (node.ask("GET", "/v1/kv/z").status, states(node)) == (404, ["abandoned"])
    assert node.ask("POST", *late_piece).status == 409
    assert "abandoned" in restore(node, saved, *part, "--continue", status=4)
    restore(node, saved, *part)
    assert node.ask("GET", "/v1/kv/z").body == LAST_PIECE
    for wrong in ([], {"action": "end", "run": "2"}, {"action": "begin", "run": "2", "files": -1}):
        assert node.ask("POST", "/v1/restores", json.dumps(wrong).encode()).status == 400


def test_PartialRestores_WaitForTheirTurn(new_cluster, saved):
    node = one_node(new_cluster)

    def overtake(path, body):
        if path == "/v1/restores" and body and not states(node):
            interrupt([node], saved, "--start", "n")

    with relay([node], overtake) as front:
        command = [BIN / "multiraftctl", "--endpoints", front.url, "backup", "restore", saved]
        with subprocess.Popen([*command, "--yes", "--only", "7", "--other-cluster"],
                              stderr=subprocess.PIPE) as second:
            assert any(b"waiting for its turn" in line for line in second.stderr)
            restore(node, saved, "--start", "n", "--continue")
            assert second.wait() == 0
    assert states(node) == ["finished", "finished"]
    assert node.ask("GET", "/v1/groups/7/kv/k").body == b"v"


def test_NodeThatMissedTheBeginning_DoesNotServeTheKeys(new_cluster, saved):
    cluster = new_cluster().start(3)
    cluster.wait_placed(3)
    late = cluster[3]
    late.signal(signal.SIGSTOP)
    interrupt(cluster.others(late), saved, "--start", "n")
    connections = []
    for method, path in (("GET", "/v1/kv/z"), ("GET", "/v1/kv?prefix=z"), ("DELETE", "/v1/kv/z")):
        connections.append(http.client.HTTPConnection(late.address, late.api_port, timeout=60))
        connections[-1].request(method, path)
    late.signal(signal.SIGCONT)
    for connection in connections:
        with contextlib.closing(connection):
            assert connection.getresponse().status in (503, 504)


def closing_piece(floor):
    """A stamped load without rows that closes all keys."""
    return struct.pack("<BBHQHQHHH17x", 2, 12, 0, floor, 0, 0, 1, 0, 0)


def descriptor_tag_in_backup(node, group):
    """The client of 0.2.0 fails if this byte announces a restore mark."""
    backup = node.ask("GET", f"/v1/groups/{group}/backup").body
    return backup[backup.index(b"MKV1") + struct.calcsize("<4sHQQ")]


def test_RestoreThatTheRegistryLacks_ClosesTheKeys_UntilItIsRepeatedOrAbandoned(new_cluster, saved):
    cluster = new_cluster().start(3)
    cluster.wait_registry(3)
    node = cluster[1]
    ctl(node, "placement", "pause")
    ctl(node, "group", "create", 7, 1)
    place(node, read_ranges(node)[0].id, [1])
    ctl(node, "range", "split", "m")
    eventually(lambda: len(read_ranges(node)) == 2, "two ranges")
    upper = read_ranges(node)[1].id
    others = cluster.others(node)
    for other in others:
        other.kill()
    eventually(lambda: "registry_unavailable" in node.request("GET", "/v1/health").text(), "alone")

    def close(floor):
        for group in (7, upper):
            assert node.ask("POST", f"/v1/groups/{group}/load", closing_piece(floor)).status == 204

    requests = [
        ("GET", "/v1/kv/z?consistency=local", None, 404),
        ("GET", "/v1/groups/7/kv/k", None, 404),
        ("GET", "/v1/kv?prefix=z", None, 200),
        ("DELETE", "/v1/groups/7/kv/k", None, 204),
        ("POST", "/v1/txn", {"then": [{"get": {"key": "z"}}]}, 200),
        ("POST", "/v1/txn", {"then": [{"delete": {"key": key}} for key in "az"]}, 200),
    ]
    floor = 1 << 52  # Far above the number that a new run chooses.
    close(floor)
    for *request, _ in [*requests, ("GET", "/v1/watch?prefix=z", None)]:
        assert is_closed(node, *request), request
    assert node.request("GET", "/v1/groups/7/backup").status == 409
    write(node, "/v1/kv/a")
    assert node.ask("POST", "/v1/groups/7/snapshot").status == 200
    node.kill()
    eventually(node.start().is_listening, "the node responds")
    eventually(lambda: is_closed(node, "GET", "/v1/groups/7/kv/k"), "the keys are still closed")

    for other in others:
        other.start()
    cluster.wait_ready()
    for number, (*request, status) in enumerate(requests):
        close(floor + 2 * number)
        eventually(lambda request=request: is_closed(node, *request) and
                   states(node)[-1:] == ["unfinished"], "the restore is recorded again")
        assert is_closed(node, *request), request
        assert "lost the record" in node.request("GET", "/v1/health").text()
        ctl(node, "backup", "abandon", "--yes")
        assert node.ask(*request).status == status, request
    assert descriptor_tag_in_backup(node, 7) == 0
    close(floor + 100)
    part = ("--only", 7, "--start", "n", "--other-cluster")
    assert "--merge" in restore(node, saved, *part, status=4)
    restore(node, saved, *part, "--merge")
    assert node.ask("GET", "/v1/kv/z").body == LAST_PIECE


def test_InterruptedRestoreOfAStore_ContinuesOnlyWithItsFile(new_cluster, tmp_path):
    cluster = start_with_stores(new_cluster(flags=STEADY), 1)
    node, store = cluster[1], Store.create(cluster)
    older, newer = tmp_path / "older.db", tmp_path / "newer.db"
    for file in (older, newer):
        for key in LARGE_KEYS[:2]:
            store.put(key, bytes(1 << 20))
        store.put("k", file.stem)
        file.write_bytes(node.ask("GET", f"/v1/groups/{store.group}/backup").body)
    copy = Store(cluster, 8, PORTS.take(), [1])
    command = ("group", "restore", 8, 1, "--etcd-port", copy.port)
    with relay([node], lambda *_: len(front.pieces) > 3 and (400, "bad_request")) as front:
        ctl(front, *command, newer, status=1)
    assert descriptor_tag_in_backup(node, 8) == 0
    assert "another backup" in ctl(node, *command, older, "--continue", status=4)
    ctl(node, *command, newer, "--continue")
    assert copy.wait().get("k") == b"newer"

    # The second command overtakes the first while the store is still empty.
    copy = Store(cluster, 9, PORTS.take(), [1])
    command = ("group", "restore", 9, 1, "--etcd-port", copy.port, "--continue")

    def overtake(path, _):
        if path.endswith("/load") and len(first.pieces) == 1:
            with relay([node], lambda *_: len(second.pieces) > 2 and (400, "bad")) as second:
                ctl(second, *command, newer, status=1)

    with relay([node], overtake) as first:
        assert "another backup" in ctl(first, *command, older, status=4)
    ctl(node, *command, newer)
    assert copy.wait().get("k") == b"newer"


@pytest.mark.parametrize("pieces,error", [(0, "another backup"), (1, "created again")])
def test_StoreThatIsReplacedDuringItsRestore_StaysClosed(new_cluster, tmp_path, pieces, error):
    cluster = start_with_stores(new_cluster(flags=STEADY), 1)
    node, store = cluster[1], Store.create(cluster)
    for key in LARGE_KEYS[:2]:
        store.put(key, bytes(1 << 20))
    file = tmp_path / "store.db"
    file.write_bytes(node.ask("GET", f"/v1/groups/{store.group}/backup").body)
    command = ("group", "restore", 8, 1, "--etcd-port", PORTS.take(), file)
    replaced = threading.Event()

    def replace(*_):
        # Retries repeat a piece, so only different pieces are counted.
        if len(set(first.pieces)) < 3 or replaced.is_set():
            return
        replaced.set()
        ctl(node, "group", "delete", 8, "--yes")
        with relay([node], lambda *_: len(set(second.pieces)) > pieces and (400, "bad")) as second:
            ctl(second, *command, status=1)

    with relay([node], replace) as first:
        assert error in ctl(first, *command, status=4)
    assert node.ask("GET", "/v1/groups/8").json()["etcd"]["restoring"]


def test_RunThatWasTakenOver_BringsNoDeletedKeyBack(new_cluster, saved):
    node = one_node(new_cluster)
    interrupt([node], saved, "--start", "n")

    def overtake(_, body):
        if LAST_PIECE in body and states(node) == ["unfinished"]:
            restore(node, saved, "--start", "n", "--continue")
            ctl(node, "del", "z")

    with relay([node], overtake) as front:
        assert "too late" in restore(front, saved, "--start", "n", "--continue", status=4)
    assert [node.ask("GET", f"/v1/kv/{key}").status for key in "nz"] == [200, 404]


def test_Restore_KeepsNewerKeysWithLowerRevisions(new_cluster, saved):
    node = one_node(new_cluster)
    ctl(node, "group", "create", 7, 1)
    paths = ("/v1/groups/7/kv/k", "/v1/kv/z")
    for path in paths:
        assert node.ask("PUT", path, b"new").status == 204

    restore(node, saved, "--merge", "--other-cluster")
    assert [node.ask("GET", path).body for path in (*paths, "/v1/kv/n")] == [b"new", b"new", b"v"]
    assert not node.ask("GET", "/v1/placement").json()["paused"]


def test_RestoringNode_AsksSystemdForTime_AndReportsNoKeyAsMissing(new_cluster, saved, monkeypatch):
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.bind("")
        systemd.settimeout(60)
        monkeypatch.setenv("NOTIFY_SOCKET", "@" + systemd.getsockname()[1:].decode())
        node = new_cluster(flags=STEADY).add(1).start([f"-restore={saved}"])
        assert systemd.recv(4096).startswith(b"EXTEND_TIMEOUT_USEC=")

    def is_restored():
        with contextlib.suppress(OSError):
            status = node.request("GET", "/v1/groups/7/kv/k").status
            assert status != 404
            return status == 200

    eventually(is_restored, "the key is restored")
    assert states(node.wait_ready()) == ["finished"]
