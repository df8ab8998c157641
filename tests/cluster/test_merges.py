"""Ranges that merge: by request and by themselves, under load, and while nodes fail."""

import http.server
import random
import threading
import types

import pytest
from events import Events
from harness import STEADY, eventually
from load import Load
from test_placement import FAST, ctl, send, wait_layout
from test_ranges import FIRST_RANGE, put, ranges_of, wait_range


def split(node, *keys, **more):
    return send(node, "POST", "/v1/ranges/split", {"keys": keys, **more})["ranges"]


def merge(node, start=""):
    """Merges the range that begins there with the next one. Faults cancel merges."""
    before = eventually(lambda: [r for r in ranges_of(node) if r["start"] == start], "the range")[0]

    def merged():
        now = node.request("GET", f"/v1/ranges/{before['id']}")
        if now.status == 200 and now.json()["end"] != before["end"]:
            return now.json()
        answer = node.request("POST", f"/v1/ranges/{before['id']}/merge", timeout=70)
        assert answer.status in (200, 409, 503), answer
        return answer.status == 200 and answer.json()

    return eventually(merged, "the merge")


def borders(node):
    return [each["start"] for each in ranges_of(node)]


def total(cluster, name):
    return sum(node.metric(name) for node in cluster if node.is_alive())


def started(new_cluster, flags, count=3):
    cluster = new_cluster(flags=flags).start(count)
    wait_range(cluster)
    return cluster


@pytest.mark.smoke("rocksdb")
@pytest.mark.parametrize("engine", ["rocksdb", "memory"])
def test_Merge_KeepsKeysTagsAndAnswers_AlsoAcrossARestart(new_cluster, engine):
    cluster = started(new_cluster, [*STEADY, f"-engine={engine}"])
    node = cluster[1]
    right = split(node, "m")[0]
    for _ in range(30):
        tag = put(node, "z", b"old").headers["ETag"]
    once = put(node, "once", b"1", {"Idempotency-Key": "first"})
    assert put(node, "a", b"left").status == 204

    merged = merge(node)
    assert (merged["start"], merged["end"]) == ("", "") and merged["version"] > right["version"]
    assert node.request("GET", f"/v1/ranges/{right['id']}").status == 404
    for each in cluster:
        each.wait_logged("its data here is being deleted")
    assert total(cluster, 'multiraft_range_merges_total{outcome="merged"}') == 1
    assert total(cluster, "multiraft_range_frozen_seconds_count") >= 1
    eventually(lambda: total(cluster, "multiraft_ranges_frozen") == 0, "no range is frozen")
    cluster.kill_all()
    for each in cluster:
        each.start()
    cluster.wait_ready()

    assert node.ask("GET", "/v1/kv/z").headers["ETag"] == tag
    later = put(node, "z", b"new", {"If-Match": tag}).headers["ETag"]
    assert int(later.strip('"')) > int(tag.strip('"'))
    again = put(node, "once", b"1", {"Idempotency-Key": "first"})
    assert again.headers["ETag"] == once.headers["ETag"]
    both = {"then": [{"get": {"key": "a"}}, {"get": {"key": "z"}}]}
    assert node.request("POST", "/v1/txn", both).status == 200


def test_Merge_WithABusyRange_ForgetsNoIdempotencyKey(new_cluster):
    """Six answers of 8 MiB in each range: more than the 64 MiB that one range remembers."""
    node = new_cluster(flags=STEADY).start(1)[1]
    split(node, "m")

    def read_once(key, token):
        body = {"then": [{"get": {"key": key}}]}
        answer = node.ask("POST", "/v1/txn", body, {"Idempotency-Key": token})
        assert answer.status == 200, answer
        return answer.headers["Idempotency-Replayed"]

    for key in "za":
        assert put(node, key, b"v" * (8 << 20)).status == 204
        assert not any(read_once(key, f"{key}{n}") for n in range(6))
    merge(node)
    assert node.stop() == 0
    node.start().wait_ready()
    assert not read_once("a", "new")
    assert read_once("z", "z0") and read_once("a", "a0")


@pytest.mark.long
def test_Merge_ThatCannotBe_SaysWhyAndLeavesBothRangesServing(new_cluster):
    cluster = started(new_cluster, ["-election_ms=1000"])
    node = cluster[1]
    middle, right = split(node, "m", "t")
    left = ranges_of(node)[0]
    assert node.request("POST", "/v1/ranges/7/merge").status == 404
    assert send(node, "POST", "/v1/ranges/1/merge", status=404)["code"] == "no_such_group"
    last = node.request("POST", f"/v1/ranges/{right['id']}/merge")
    assert last.status == 409 and "no right neighbour" in last.json()["detail"]

    cluster[3].kill()
    operation = send(node, "POST", f"/v1/ranges/{left['id']}/merge?wait=0", status=202)["operation"]
    refusal = send(node, "POST", f"/v1/ranges/{middle['id']}/merge", status=409)
    assert (refusal["code"], refusal["group"]) == ("merging", middle["id"])
    ended = send(node, "GET", f"/v1/operations/{operation}?wait=60")
    assert (ended["kind"], ended["state"], ended["group"]) == ("merge_ranges", "failed", left["id"])
    assert send(node, "GET", f"/v1/groups/{left['id']}")["id"] == left["id"]
    assert total(cluster, 'multiraft_range_merges_total{outcome="cancelled"}') == 1
    assert total(cluster, 'multiraft_range_merges_total{outcome="merged"}') == 0
    assert "node 3 was not ready" in ended["detail"]
    assert borders(node) == ["", "m", "t"]
    assert node.ask("PUT", "/v1/kv/p", b"1").status == 204


def test_RangeOnOtherNodes_MovesFirst(new_cluster):
    cluster = started(new_cluster, [*FAST, "-placement=false"], count=4)
    node = cluster[1]
    right = split(node, "m")[0]
    had = {member["id"] for member in right["members"]}
    for key in "amz":
        assert node.ask("PUT", f"/v1/kv/{key}", key.encode()).status == 204
    spare = ({1, 2, 3, 4} - had).pop()
    send(node, "POST", f"/v1/ranges/{right['id']}/move", {"from": max(had), "to": spare})

    ctl(node, "range", "merge", str(ranges_of(node)[0]["id"]))
    # A node that has not heard of the merge yet would end its page at the old border.
    for each in (node, cluster[max(had)]):
        wait_layout(each, lambda layout: layout == {"": had}, "one range where the left one was")
    # This node got the right range by a snapshot, so it has the rows in two places.
    page = cluster[max(had)].ask("GET", "/v1/kv").json()
    assert [item["key"] for item in page["items"]] == ["a", "m", "z"]


def test_Backup_WhileASavedRangeAbsorbsTheNext_HasEachKeyOnce(new_cluster, tmp_path):
    node = new_cluster().add(1).start().wait_ready()
    for key in "amz":
        assert node.ask("PUT", f"/v1/kv/{key}", key.encode()).status == 204
    split(node, "m", "t")
    copies = []

    class MergesAfterTheFirstRange(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            self.rfile.read(int(self.headers.get("Content-Length", 0)))
            body = b'{"code":"no_space","outcome":"not_applied"}'
            self.send_response(507)
            self.send_header("Content-Type", "application/problem+json")
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        def do_GET(self):
            answer = node.request("GET", self.path)
            if self.path.endswith("/backup") and int(self.path.split("/")[3]) >= FIRST_RANGE:
                copies.append(self.path)
                if len(copies) == 1:
                    merge(node)
            self.send_response(answer.status)
            self.send_header("Content-Type", answer.headers.get("Content-Type", ""))
            self.send_header("Content-Length", str(len(answer.body)))
            self.end_headers()
            self.wfile.write(answer.body)

    with http.server.HTTPServer(("127.0.0.1", 0), MergesAfterTheFirstRange) as proxy:
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        url = f"http://127.0.0.1:{proxy.server_port}"
        # The proxy refuses snapshots, so the ranges are saved one by one.
        ctl(types.SimpleNamespace(url=url), "backup", "save", tmp_path / "backup", "--partial",
            "--parallel", "1", status=8)
        proxy.shutdown()
    assert copies.count(copies[0]) == 2  # Before the merge, and after it.
    assert len(list((tmp_path / "backup").glob("range-*"))) == 2
    ctl(node, "backup", "verify", tmp_path / "backup", status=8)


@pytest.mark.smoke
def test_WatchOfSeveralRanges_MissesNothingAcrossMerges(new_cluster):
    cluster = started(new_cluster, STEADY)
    node = cluster[1]
    split(node, "h", "p")
    written = {key: [] for key in "akz"}
    stop = threading.Event()

    def write():
        while not stop.wait(0.002):
            for key, values in written.items():
                if put(node, key, str(len(values)).encode()).status == 204:
                    values.append(str(len(values)))

    def more_writes():
        goal = len(written["z"]) + 20
        eventually(lambda: len(written["z"]) >= goal, "more writes")

    with Events(node, "?prefix=", group=None) as events:
        writer = threading.Thread(target=write)
        writer.start()
        try:
            for start in ("h", ""):
                more_writes()
                merge(node, start)
            more_writes()
        finally:
            stop.set()
            writer.join()
        seen = {key: [] for key in written}
        for event in events.take(sum(map(len, written.values()))):
            seen[event.data["key"]].append(event.data["value"])
    assert seen == written


def test_WatchFromBeforeAMerge_GetsTheLastChangesOfTheAbsorbedRange(new_cluster):
    node = new_cluster().add(1).start().wait_ready()
    eventually(lambda: put(node, "k", b"v").status == 204, "the first key")
    split(node, "m")
    since = put(node, "z", b"seen").headers["ETag"].strip('"')
    assert put(node, "z", b"not seen").status == 204
    merge(node)
    with Events(node, f"?prefix=z&from_index={since}", group=None) as events:
        assert events.take()[0].data["value"] == "not seen"


def test_SplitsAndMerges_UnderLoadAndKills_StayLinearizable(new_cluster, tmp_path):
    cluster = started(new_cluster, FAST)
    node = cluster[1]
    draw = random.Random(1)
    with Load(list(cluster), group=None, pause_s=0.002) as load:
        for turn in range(6):
            split(node, "own-3", f"shared-{turn % 4}")
            load.wait_progress()
            merge(node, "own-3")
            node.request("POST", f"/v1/ranges/{ranges_of(node)[0]['id']}/merge?wait=0")
            if turn % 2:
                victim = cluster[draw.choice([2, 3])]
                victim.kill()
                victim.start().wait_ready()
            eventually(lambda: not running(node), "the operation ends")
            while len(borders(node)) > 1:
                merge(node)
            load.wait_progress()
    load.check(node, tmp_path)


def running(node):
    operations = send(node, "GET", "/v1/operations")["operations"]
    return [each for each in operations if each["state"] == "running"]


def test_StickyBorder_NeedsANumberOfSeconds_AndYieldsToARequest(new_cluster):
    node = new_cluster().add(1).start().wait_ready()
    wrong = node.request("POST", "/v1/ranges/split", {"keys": ["m"], "sticky_seconds": -1})
    assert wrong.status == 400 and "sticky_seconds" in wrong.json()["detail"]
    eventually(lambda: put(node, "k", b"v").status == 204, "the first key")
    ctl(node, "range", "split", "m", "--sticky", "3600")
    assert borders(node) == ["", "m"]
    assert merge(node)["end"] == ""
