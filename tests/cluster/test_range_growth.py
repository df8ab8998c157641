"""Ranges that split by themselves: by size, by load, and not fast enough."""

import concurrent.futures
import os
import random
import threading

import pytest
from events import Events
from harness import eventually
from load import Load
from test_ranges import borders_of, nodes_of, put, ranges_of, split, wait_range

FLAGS = ["-log_segment_mb=13"]
KEYS = int(os.environ.get("MULTIRAFT_GROWTH_KEYS", "8000"))
RANGE_MB, VALUE_BYTES = (4, 32) if KEYS >= 500_000 else (1, 600)
WRITERS = 8
BATCH = 100
KILLS = 2 + KEYS // 100_000

long_run = pytest.mark.skipif(
    "MULTIRAFT_GROWTH_KEYS" not in os.environ, reason="takes long: set MULTIRAFT_GROWTH_KEYS"
)


def metric(node, name):
    lines = node.request("GET", "/metrics").text().splitlines()
    return next(float(line.split()[-1]) for line in lines if line.startswith(name + " "))


def ask(nodes, method, path, body=None, accept=lambda _: True):
    """The JSON of a successful answer, from whichever node gives one."""

    def attempt():
        try:
            answer = random.choice(nodes).request(method, path, body)
        except OSError:
            return None
        assert answer.status in (200, 429, 503, 504), answer
        return answer.status == 200 and accept(answer.json()) and answer.json()

    return eventually(attempt, f"{method} {path}", 90)


def scan(nodes, prefix):
    items, token = [], ""
    while token is not None:
        page = ask(nodes, "GET", f"/v1/kv?prefix={prefix}&limit=10000{token}")
        items += [(item["key"], item["value"]) for item in page["items"]]
        token = page.get("next_page_token") and f"&page_token={page['next_page_token']}"
    assert all(a[0] < b[0] for a, b in zip(items, items[1:])), "keys are out of order"
    return dict(items)


class Growth:
    """Writes keys that lie between those of `Load`, so that borders separate the latter."""

    def __init__(self, cluster):
        self.nodes = list(cluster)
        self.lock = threading.Lock()
        self.sent = {}
        self.acknowledged = {}
        self.etag = 0

    def write(self, first):
        values = random.Random(first)
        batch = {
            f"p{number * 2654435761 % 2**32:08x}": values.randbytes(VALUE_BYTES // 2).hex()
            for number in range(first, first + BATCH)
        }
        with self.lock:
            self.sent.update(batch)
        body = {"ops": [{"put": {"key": key, "value": value}} for key, value in batch.items()]}
        ask(self.nodes, "POST", "/v1/batch", body, self.all_written)
        with self.lock:
            self.acknowledged.update(batch)

    @staticmethod
    def all_written(answer):
        return all(result["status"] == 204 for result in answer["results"])

    def check(self):
        """A scan agrees with what was written, and the ETag of the last key has grown."""
        with self.lock:
            before = dict(self.acknowledged)
        found = scan(self.nodes, "p")
        with self.lock:
            assert not before.items() - found.items()
            assert not found.items() - self.sent.items()
        answer = ask(self.nodes, "POST", "/v1/txn", {"then": [{"put": {"key": "z", "value": ""}}]})
        etag = int(answer["results"][0]["put"]["etag"])
        assert etag > self.etag
        self.etag = etag


def test_KeyspaceGrowsWhileNodesAreKilled_NothingIsLost(new_cluster):
    cluster = new_cluster(flags=[*FLAGS, f"-range_max_mb={RANGE_MB}"]).start(3)
    wait_range(cluster)
    growth = Growth(cluster)
    batches = range(0, KEYS, BATCH)

    def splits_begun():
        return {n: n.log_path.read_text(errors="replace").count("is being split") for n in cluster}

    def victim(before, writes):
        """A node that has just begun a split; any node if no split is due."""
        for node, count in splits_begun().items():
            if count > before[node]:
                return node
        if not all(write.done() for write in writes):
            return None
        sizes = [range_.get("size_bytes", 2**60) for range_ in ranges_of(cluster[1])]
        return len(sizes) > 1 and max(sizes) <= RANGE_MB << 20 and random.choice(growth.nodes)

    with Load(cluster, clients=2, group=None) as load:
        with concurrent.futures.ThreadPoolExecutor(WRITERS) as writers:
            for part in range(KILLS):
                begun = splits_begun()
                writes = [writers.submit(growth.write, first) for first in batches[part::KILLS]]
                node = eventually(lambda b=begun, w=writes: victim(b, w), "a split", 120)
                node.kill()
                node.start().wait_ready()
                growth.check()
                for write in writes:
                    write.result()
        load.wait_progress()
    for node in cluster:
        eventually(lambda node=node: len(borders_of(node)) >= 3, "several ranges", 60)
        assert not scan([node], "p").items() ^ growth.acknowledged.items()
    growth.check()
    load.raise_errors()
    own = scan(growth.nodes, "own-")
    assert not [item for client in load.clients for item in client.kept.items() - own.items()]
    load.history.check(cluster.folder / "history.jsonl")
    print(f"{len(growth.acknowledged)} keys in {len(borders_of(cluster[1]))} ranges")


@long_run
def test_BusyRange_IsSplit_ButNotForOneHotKey(new_cluster):
    node = new_cluster(flags=[*FLAGS, "-split_ops=2"]).add(1).start().wait_ready()
    eventually(lambda: put(node, "hot", b"v").status == 204, "the first key")
    split(node, "m")

    def decided():
        for key in ["hot", "hot", "n", "o", "p", "q"]:
            node.request("GET", f"/v1/kv/{key}")
        hot = ranges_of(node)[0]
        by_load = metric(node, 'multiraft_range_automatic_splits_total{reason="load"}')
        return by_load and "one key" in str(hot.get("not_split")) and hot

    hot = eventually(decided, "a split of the upper range", 90)
    assert hot["end"] == "m" and hot["reads_per_s"] > 0
    assert borders_of(node)[2] in "opq"
    events = "/v1/events?limit=1000"
    eventually(lambda: "range split" in node.request("GET", events).text(), "an event")


@long_run
def test_RangeThatCannotSplit_RefusesPutsUntilItCan(new_cluster):
    cluster = new_cluster(flags=[*FLAGS, "-workers=1", "-range_max_mb=1"]).start(5)
    members = [cluster[node_id] for node_id in nodes_of(wait_range(cluster))]

    def registry_has_five_voters(node):
        return len(nodes_of(node.request("GET", "/v1/groups/0").json())) == 5

    for node in members:
        eventually(lambda node=node: len(nodes_of(ranges_of(node)[0])) == 3, "three voters")
        eventually(lambda node=node: registry_has_five_voters(node), "five voters")
    # The range keeps its majority, the registry does not.
    left = members[:2]
    down = [node for node in cluster if node not in left]
    for node in down:
        node.kill()

    def refuses(node):
        small = ranges_of(node)[0].get("size_bytes", 0) < 6 << 20
        answer = put(node, os.urandom(4).hex(), os.urandom(200_000 if small else 1))
        return answer.status == 429 and answer.json()["code"] == "range_too_large" and answer

    for node in left:
        answer = eventually(lambda node=node: refuses(node), "a refusal", 60)
        assert answer.json()["outcome"] == "not_applied"
        eventually(lambda node=node: ranges_of(node)[0].get("full"), "the range is shown as full")
        eventually(lambda node=node: node.request("DELETE", "/v1/kv/k").status == 204, "deletions")
    for node in down:
        node.start()
    for node in left:
        eventually(lambda node=node: put(node, "!", b"v").status == 204, "puts again", 60)


def test_WatchOfAllKeys_MissesNothingAcrossSplitsAndAFailure(new_cluster):
    cluster = new_cluster(flags=FLAGS).start(4)
    members = nodes_of(wait_range(cluster))
    inside = cluster[members[0]]
    outside = next(node for node in cluster if node.id not in members)
    written = set()

    def write():
        for key in "agnz":
            body = {"then": [{"put": {"key": key, "value": "v"}}]}
            written.add((key, int(ask([inside], "POST", "/v1/txn", body)["index"])))

    def watch(node, last_id=None):
        def attempt():
            events = Events(node, group=None, last_event_id=last_id)
            assert events.status in (200, 503)
            return events.status == 200 and events

        eventually(lambda: len(ranges_of(node)) > 1, "the node knows the split")
        return eventually(attempt, "a watch")

    def expect_all(events):
        seen = []
        while not written <= set(seen):
            (change,) = events.take()
            key, etag = change.data["key"], int(change.data["etag"])
            assert all(etag > earlier for same, earlier in seen if same == key), (change, seen)
            seen.append((key, etag))

    split(inside, "m")
    with watch(inside) as local, watch(outside) as remote:
        beginning = next(iter(remote)).id
        for border in "tfw":
            write()
            split(inside, border)
        write()
        cluster[members[1]].kill()
        write()
        expect_all(local)
        expect_all(remote)
    with watch(inside, beginning) as resumed:
        expect_all(resumed)


def test_SizeAndRates_AreShownByEveryNode(cluster):
    def measured(node):
        for each in cluster:
            put(each, "measured", b"v")
            each.request("GET", "/v1/kv/measured")
        found = node.request("GET", "/v1/ranges?key=measured").json()["ranges"]
        return found and found[0].get("writes_per_s") and found[0]["reads_per_s"] and found[0]

    for node in cluster:
        range_ = eventually(lambda node=node: measured(node), "rates")
        assert range_["size_bytes"] >= 0 and range_["not_split"] and not range_["full"]
