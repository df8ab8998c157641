"""Ranges that split by themselves: by size, by load, and not fast enough."""

import contextlib
import os
import random
import threading
from concurrent.futures import ThreadPoolExecutor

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
SECTIONS = 7  # A prime, so that every round of writes reaches all sections.
KILLS = 2 + KEYS // 100_000

long_run = pytest.mark.skipif(
    "MULTIRAFT_GROWTH_KEYS" not in os.environ, reason="takes long: set MULTIRAFT_GROWTH_KEYS"
)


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
    """Writes one section of keys after each shared key of `Load`, so that borders separate them."""

    def __init__(self, cluster):
        self.nodes = list(cluster)
        self.lock = threading.Lock()
        self.sent = [{} for _ in range(SECTIONS)]
        self.acknowledged = [{} for _ in range(SECTIONS)]
        self.etags = [{0} for _ in range(SECTIONS)]

    def write(self, number):
        """A batch of new keys. It also overwrites one key of its section, whose ETag must grow."""
        section = number % SECTIONS
        prefix = f"shared-{section}/{number * 2654435761 % 2**32:08x}"
        values = random.Random(number)
        batch = {f"{prefix}{i:03}": values.randbytes(VALUE_BYTES // 2).hex() for i in range(BATCH)}
        with self.lock:
            self.sent[section].update(batch)
            highest = max(self.etags[section])
        puts = [(f"shared-{section}~", ""), *batch.items()]
        body = {"ops": [{"put": {"key": key, "value": value}} for key, value in puts]}
        answer = ask(self.nodes, "POST", "/v1/batch", body, self.all_written)
        etag = int(answer["results"][0]["etag"])
        with self.lock:
            self.acknowledged[section].update(batch)
            assert etag > highest and etag not in self.etags[section]
            self.etags[section].add(etag)

    @staticmethod
    def all_written(answer):
        statuses = {result["status"] for result in answer["results"]}
        assert statuses <= {204, 429, 503, 504}
        return statuses == {204}

    def check(self, section, nodes):
        """A scan has all that was acknowledged before it, and nothing that was never sent."""
        with self.lock:
            before = dict(self.acknowledged[section])
        found = scan(nodes, f"shared-{section}/")
        with self.lock:
            lost = [key for key, value in before.items() if found.get(key) != value]
            foreign = [key for key, value in found.items() if self.sent[section].get(key) != value]
        assert not lost[:10] and not foreign[:10]


def test_KeyspaceGrowsWhileNodesAreKilled_NothingIsLost(new_cluster):
    cluster = new_cluster(flags=[*FLAGS, f"-range_max_mb={RANGE_MB}"]).start(3)
    wait_range(cluster)
    growth = Growth(cluster)
    batches = range(KEYS // BATCH)
    kills_at_a_split = 0

    def splits_begun():
        return {n: n.log_path.read_text(errors="replace").count("is being split") for n in cluster}

    def splitting(before):
        return [node for node, count in splits_begun().items() if count > before[node]]

    def is_split_at(key):
        with contextlib.suppress(OSError):
            node = random.choice(growth.nodes)
            return node.request("POST", "/v1/ranges/split", {"keys": [key]}).status == 200

    def await_split(part, writes):
        """The nodes that have just begun a split. Asks for one if none comes by itself in time."""
        begun = splits_begun()
        eventually(lambda: splitting(begun) or writes[len(writes) // 2].done(), "writes", 120)
        if not splitting(begun):
            key = f"shared-{part % SECTIONS}/{part:04x}"
            asked = operator.submit(eventually, lambda: is_split_at(key), "a split by request")
            eventually(lambda: splitting(begun) or asked.done(), "a split")
        return splitting(begun)

    def sizes():
        return [range_.get("size_bytes", 2**60) for range_ in ranges_of(cluster[1])]

    with Load(cluster, clients=4, group=None, shared_keys=SECTIONS, pause_s=0.01) as load:
        with ThreadPoolExecutor(WRITERS) as writers, ThreadPoolExecutor(1) as operator:
            for part in range(KILLS):
                writes = [writers.submit(growth.write, number) for number in batches[part::KILLS]]
                leaders = await_split(part, writes)
                kills_at_a_split += bool(leaders)
                # In turns the leader of the split, and any node.
                node = random.choice(leaders if leaders and part % 2 == 0 else growth.nodes)
                node.kill()
                growth.check(part % SECTIONS, growth.nodes)
                node.start().wait_ready()
                for write in writes:
                    write.result()
        eventually(lambda: max(sizes()) <= RANGE_MB << 20, "no range is too large", 120)
        # The histories must cover a time in which the shared keys are in several ranges.
        eventually(
            lambda: any("shared-0" < b <= f"shared-{SECTIONS - 1}" for b in borders_of(cluster[1])),
            "a border between the shared keys",
        )
        load.wait_progress()
    assert kills_at_a_split > 0
    assert sum(map(len, growth.acknowledged)) == KEYS
    for node in cluster:
        eventually(lambda node=node: len(borders_of(node)) >= 3, "several ranges", 60)
        for section in range(SECTIONS):
            growth.check(section, [node])
    load.raise_errors()
    own = scan(growth.nodes, "own-")
    assert not [item for client in load.clients for item in client.kept.items() - own.items()]
    load.history.check(cluster.folder / "history.jsonl")
    print(f"{KEYS} keys in ranges of these sizes: {sizes()}")
    print(f"{kills_at_a_split} of {KILLS} kills at a split; {len(load.history.lines)} operations")


@long_run
def test_BusyRange_IsSplit_ButNotForOneHotKey(new_cluster):
    node = new_cluster(flags=[*FLAGS, "-split_ops=2"]).add(1).start().wait_ready()
    eventually(lambda: put(node, "hot", b"v").status == 204, "the first key")
    split(node, "m")

    def decided():
        for key in ["hot", "hot", "n", "o", "p", "q"]:
            node.request("GET", f"/v1/kv/{key}")
        hot = ranges_of(node)[0]
        by_load = node.metric('multiraft_range_automatic_splits_total{reason="load"}')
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
    # A replica that moves leaves its history behind, so only the killed node might have it.
    ask([inside], "PUT", "/v1/placement", {"paused": True})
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
