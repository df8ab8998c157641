"""The comparison `count`, puts with `keep_ttl`, and the short commit across ranges.

A docstring that names an issue of another system says which of its faults the test looks for.
"""

import itertools
from concurrent.futures import ThreadPoolExecutor

import pytest
from bank import has_transactions
from contents import (
    SHARDED, bytes_field, compare_replicas, get_json, group_space, read_items, read_ranges,
)
from harness import STEADY, eventually
from test_gossip import wait_states
from test_router import split, wait_border
from test_users import new_user

KEY_BYTES, ITEMS, RANGES = 4096, 1024, 64
GROUP = group_space(7)
NUMBERS = itertools.count()


def put(key, value="v", **more):
    return {"put": {"key": key, "value": value, **more}}


def delete(key):
    return {"delete": {"key": key}}


def add(key, by=1):
    return {"add": {"key": key, "by": by}}


def start_alone(cluster):
    """Node 1 keeps all replicas, also when other nodes join."""
    node = cluster.start(1)[1]
    assert node.ask("PUT", "/v1/placement", {"paused": True}).status == 200
    assert node.ask("POST", "/v1/groups", {"id": 7, "members": [1]}).status < 300
    return node


class Space:
    """The sharded keyspace or a group, as one node serves it."""

    def __init__(self, node, base=SHARDED, headers=None):
        self.node, self.base, self.headers = node, base, headers or {}
        self.query = "" if base == SHARDED else "?forward=1"

    def send(self, compare=(), then=(), otherwise=(), key=None):
        """Only writes get an idempotency key, because it would turn a read into a write."""
        once = {"Idempotency-Key": key or str(next(NUMBERS))} if then or otherwise else {}
        body = {"compare": compare, "then": then, "else": otherwise}
        return self.node.ask("POST", f"{self.base}/txn{self.query}", body, self.headers | once)

    def succeeds(self, *arguments, **options):
        response = self.send(*arguments, **options)
        assert response.status == 200, response
        return response.json()["succeeded"]

    def write(self, *operations):
        for first in range(0, len(operations), ITEMS):
            assert self.succeeds(then=operations[first:first + ITEMS])

    def get(self, key):
        return self.node.ask("GET", f"{self.base}/kv/{key}{self.query}")

    def ttl(self, key):
        response = self.get(key)
        assert response.status == 200, response
        seconds = response.headers["Multiraft-Expires-In"]
        return seconds and int(seconds)

    def assert_count(self, count, **span):
        """Transactions that only read take another path than those that write."""
        for guess in {0, max(count - 1, 0), count, min(count + 1, ITEMS)}:
            for then in [], [delete("s/none")]:
                assert self.succeeds([{**span, "count": guess}], then) == (guess == count), span


@pytest.fixture(scope="module")
def clusters(new_shared_cluster):
    """The nodes without replicas of a cluster with one range, and of one with four."""
    forwarders = []
    for boundaries in [], ["s/h", "s/m", "s/p"]:
        cluster = new_shared_cluster(flags=STEADY)
        first = start_alone(cluster)
        if boundaries:
            split(first, *boundaries)
        forwarders.append(cluster.add(2, join=first).start().wait_ready())
    return forwarders


@pytest.fixture(params=["group", "one-range", "ranges"])
def space(request, clusters):
    """It has no keys."""
    node = clusters[request.param == "ranges"]
    made = Space(node, GROUP if request.param == "group" else SHARDED)
    yield made
    query = made.query.replace("?", "&")
    assert node.ask("DELETE", f"{made.base}/kv?start=%00{query}").status == 204


@pytest.mark.smoke
def test_Count_IncludesItsStart_AndExcludesItsEnd(space):
    space.write(*map(put, ["s", "s/", "s/a", "s/h", "s/p", "s/z", "s0"]))
    space.assert_count(5, prefix="s/")
    space.assert_count(1, start="s/h", end="s/p")
    space.assert_count(2, start="s/h", end="s/p\0")
    space.assert_count(0, start="s/h\0", end="s/p")


def test_Count_WithOpenBounds_SeesTheLowestAndTheHighestKey(space):
    """etcd#8514: an empty bound did not mean all keys. etcd#22116: an empty span is special."""
    space.assert_count(0, prefix="")
    highest = b"\xff" * KEY_BYTES
    space.write(*({"put": {**bytes_field("key", key), "value": ""}} for key in (b"\0", highest)))
    for span in {"prefix": ""}, {"start": ""}, {"end": ""}:
        space.assert_count(2, **span)
    space.assert_count(1, end="s/z")
    space.assert_count(1, **bytes_field("prefix", b"\xff"))
    space.assert_count(1, **bytes_field("prefix", highest))
    space.assert_count(1, **bytes_field("start", highest), **bytes_field("end", highest + b"\0"))


def test_Counts_ThatOverlap_AreAddedSeparately(space):
    """foundationdb#3220: results were mixed up when a resolver got only some of the spans."""
    space.write(*map(put, ["s/a", "s/b", "s/i", "s/x", "s/y", "s/z"]))
    compare = [
        {"start": "s/p", "count": 3}, {"prefix": "s/", "count": 6}, {"end": "s/j", "count": 3},
        {"start": "s/b", "end": "s/y", "count": 3}, {"prefix": "s/", "count": 6},
    ]
    assert space.succeeds([{"key": "s/i", "value": "v"}, *compare], [put("s/i")])
    for wrong in compare:
        changed = [{**each, "count": each["count"] - (each is wrong)} for each in compare]
        assert not space.succeeds(changed, [put("s/never")])
    assert space.get("s/never").status == 404


def test_Count_IgnoresTheWritesOfItsTransaction(space):
    """foundationdb#126: keys that a transaction wrote were left out of its conflict range."""
    space.write(put("s/a"), put("s/z"))
    writes = [delete("s/a"), put("s/z"), put("s/i"), put("s/n")]
    assert not space.succeeds([{"prefix": "s/", "count": 3}], writes, [put("else")])
    assert space.succeeds([{"prefix": "s/", "count": 2}], writes)
    space.assert_count(4, prefix="")


@pytest.mark.smoke("ranges")
def test_Inserts_IntoAnEmptySpan_HaveOneWinner(space):
    """cockroach#50816: the parts of a read across ranges did not hold at the same time."""
    def insert(key):
        compare = [{"key": key, "exists": False}, {"prefix": "s/", "count": 0}]
        return space.succeeds(compare, [put(key)])

    keys = [f"s/{letter}" for letter in "abijnoyz"]
    with ThreadPoolExecutor(len(keys)) as pool:
        for _ in range(5):
            [winner] = itertools.compress(keys, list(pool.map(insert, keys)))
            assert space.succeeds([{"prefix": "s/", "count": 1}], [delete(winner)])


def test_Retries_GetTheFirstResult_ThoughTheCountHasChanged(space):
    """tikv#12369: a retry that met a newer lock reported a committed transaction as failed."""
    key = str(next(NUMBERS))

    def send(_):
        request = [{"prefix": "s/", "count": 0}], [add("s/a"), add("s/z")], [put("s/else")]
        return space.send(*request, key=key).json()

    with ThreadPoolExecutor(6) as pool:
        first, *others = pool.map(send, range(12))
    assert first["succeeded"] and others == [first] * 11
    assert [space.get(key).text() for key in ("s/a", "s/z")] == ["1", "1"]
    space.assert_count(2, prefix="s/")


def test_Conflicts_WithoutIdempotencyKeys_ApplyEachTransactionOnce(clusters):
    """tikv#9884 and cockroach#46341: the fallback from a fast commit was not idempotent."""
    node, keys = clusters[1], ["once", "s/once", "zonce"]

    def send(number):
        body = {"then": [add(keys[(number + step) % 3]) for step in range(3)]}
        response = node.ask("POST", "/v1/txn", body, again=(503,))
        assert response.status == 200, response
        return [int(result["add"]["value"]) for result in response.json()["results"]]

    with ThreadPoolExecutor(6) as pool:
        sums = sorted(pool.map(send, range(30)))
    Space(node).write(*map(delete, keys))
    assert sums == [[number] * 3 for number in range(1, 31)]


def test_FailedAdd_InAnyRange_ChangesNothing(space):
    for text, other in ("s/a", "s/z"), ("s/z", "s/a"):
        space.write(put(text, "text"), delete(other))
        response = space.send([{"prefix": "s/", "count": 1}], [put(other), put("s/i"), add(text)])
        assert (response.status, response.json()["code"]) == (422, "not_a_number")
        space.assert_count(1, prefix="s/")


def test_MalformedRequests_Return400(space):
    """etcd#15294: empty and inverted spans were accepted."""
    comparisons = [
        {"count": 0}, {"prefix": "s/"}, {"key": "s/a", "count": 0}, {"prefix": 1, "count": 0},
        {"prefix": "s/", "exists": True}, {"prefix_base64": "!", "count": 0},
        {"start": "b", "end": "b", "count": 0}, {"start": "z", "end": "a", "count": 0},
        *({"prefix": "s/", "count": count} for count in (-1, 0.5, None, True, [0], "many")),
        *({"prefix": "s/", "count": 0, **more} for more in (
            {"key": "s/a"}, {"exists": True}, {"prefix_base64": "cw=="}, {"limit": 1})),
    ]
    for comparison in comparisons:
        assert space.send([comparison], [put("s/a")], [put("s/z")]).status == 400, comparison
    for operation in (put("s/z", keep_ttl="yes"), put("s/z", keep_ttl=True, ttl=-1),
                      {"delete": {"key": "s/z", "keep_ttl": True}}):
        assert space.send(then=[put("s/a"), operation]).status == 400, operation
    space.assert_count(0, prefix="")


def test_Counts_BeyondALimit_NameIt_AndChangeNothing(space):
    def refusal(*compare):
        response = space.send(compare, [put("then")], [put("else")])
        assert response.status in (400, 413), response
        return response.status, response.json()["detail"].replace(",", "")

    space.write(*(put(f"s/{'ainz'[number % 4]}{number}") for number in range(ITEMS)))
    for counts in [ITEMS + 1], [ITEMS, 1], [1 << 32], [1 << 31] * 2:
        status, detail = refusal(*({"prefix": "s/", "count": count} for count in counts))
        assert status == 413 and str(ITEMS) in detail, (counts, detail)
    assert "8 KiB" in refusal(*({"prefix": f"s/{n}/", "count": 0} for n in range(513)))[1]
    assert "8 counts" in refusal(*[{"prefix": "s/", "count": 0}] * 9)[1]
    for bound, size in ("prefix", KEY_BYTES + 1), ("start", KEY_BYTES + 1), ("end", KEY_BYTES + 2):
        refusal({bound: "x" * size, "count": 0})
    space.assert_count(ITEMS, prefix="")
    empty = [{"prefix": f"s/{'bjy'[number % 3]}{number}/", "count": 0} for number in range(500)]
    assert space.succeeds(empty, [put("s/more")])
    assert not space.succeeds([{"prefix": "s/", "count": ITEMS}])


def test_Scan_IsChargedOnceForEachValue(new_cluster):
    space = Space(start_alone(new_cluster(flags=STEADY)))
    keys = [f"s/{number}" for number in range(5)]
    for key in keys:
        assert space.node.ask("PUT", f"/v1/kv/{key}", b"v" * (7 << 20)).status == 204
    scan = [{"prefix": "s/", "count": 5}, *({"key": key, "exists": True} for key in keys)]
    assert space.succeeds(scan, [put("done")])
    assert space.send(scan * 2, [put("done")]).status == 413


def test_Spans_OverTooManyRanges_NameTheLimit_AndLeaveNoLock(new_cluster):
    space = Space(start_alone(new_cluster(flags=STEADY)))
    split(space.node, *(f"r/{number:02}" for number in range(RANGES)))
    assert space.succeeds([{"start": "r/00", "count": 0}], [put("r/30")])
    for compare in [{"prefix": "r/"}], [{"end": "r/30"}, {"start": "r/30"}]:
        for writes in [], [put("never")]:
            response = space.send([{**span, "count": 0} for span in compare], writes, writes)
            assert (response.status, response.json()["code"]) == (413, "too_large")
            assert str(RANGES) in response.json()["detail"]
    assert space.get("never").status == 404
    eventually(lambda: not has_transactions(space.node), "no lock is left")


def test_Count_NeedsTheRightToReadItsWholeSpan(new_cluster):
    """etcd#5578 checked only the first key of a span, and etcd#6369 misjudged its end."""
    cluster = new_cluster(flags=STEADY, security="strict")
    split(start_alone(cluster), "b/m")
    for base, name in (SHARDED, "sharded"), (GROUP, "7"):
        grants = [{"role": role, "group": name, "prefix": prefix}
                  for role, prefix in (("reader", "b/"), ("writer", "d/"))]
        space = Space(cluster[1], base, new_user(cluster, f"user-{name}", grants))
        for span in ({"prefix": "b"}, {"prefix": ""}, {"start": "b/"}, {"end": "b0"},
                     {"start": "b/", "end": "b0\0"}, {"start": "b/", "end": "d0"}):
            for then in [], [put("d/never")]:
                assert space.send([{**span, "count": 0}], then).status == 403, span
        assert space.send(then=[put("b/never", keep_ttl=True)]).status == 403
        for span in {"prefix": "d/"}, {"prefix": "b/"}, {"start": "b/", "end": "b0"}:
            assert space.succeeds([{**span, "count": 0}], [put("d/key")])


@pytest.mark.smoke
def test_KeepTtl_KeepsTheExpiryOrItsAbsence(space):
    """lettuce#1234: a key that was missing became permanent, so `ttl` applies in that case."""
    for first, second in ("s/a", "s/z"), ("s/y", "s/b"):
        space.write(put(first, ttl=9000), put(second))
        keys = [first, second, f"{first}-new"]
        space.write(*(put(key, "new", keep_ttl=True, ttl=900) for key in keys))
        space.write(*(put(key, "newer", keep_ttl=True) for key in reversed(keys)))
        assert [space.get(key).text() for key in keys] == ["newer"] * 3
        assert 0 < space.ttl(keys[2]) <= 900 < space.ttl(first) <= 9000
        assert space.ttl(second) is None


def test_KeepTtl_SeesEarlierOperations(space):
    """redis#128: a replaced key passed its expiry on to the new one."""
    deleted, created = ["s/a", "s/z"], ["s/b", "s/y"]
    space.write(*(put(key, ttl=9000) for key in deleted))
    space.write(*map(delete, deleted), *(put(key, ttl=9000) for key in created),
                *(put(key, keep_ttl=True) for key in deleted + created))
    assert [bool(space.ttl(key)) for key in deleted + created] == [False, False, True, True]


def test_ExpiredKeys_AreNotCounted_AndKeepTtlDoesNotRecreateThem(space):
    """redis#1026: a command revived a key that had expired."""
    keys = ["s/a", "s/z"]
    space.write(*(put(key, ttl=1) for key in keys))
    space.write(*(put(key, "new", keep_ttl=True, ttl=1) for key in keys))
    eventually(lambda: all(space.get(key).status == 404 for key in keys), "the keys expire")
    space.assert_count(0, prefix="s/")
    for missing, other in keys, reversed(keys):
        for then in [], [put(other)], [put(missing + "2")]:
            refusal = space.send(then=[*then, put(missing, keep_ttl=True)])
            assert (refusal.status, refusal.json()["code"]) == (412, "precondition_failed"), refusal
    batch = space.node.ask("POST", "/v1/batch", {"ops": [put("gone", keep_ttl=True)]}).json()
    assert batch["results"][0]["status"] == 412, batch
    space.assert_count(0, prefix="s/")

    absent = [{"key": key, "exists": False} for key in keys]
    assert space.succeeds(absent, [put(key, keep_ttl=True) for key in keys])
    assert [space.ttl(key) for key in keys] == [None, None]


def test_KeptTtl_IsTheSameOnAllReplicas_AfterACrash(new_cluster):
    """redis#7483 lost the expiry on replicas, and eloqkv#504 in the replay of the log."""
    def expiries():
        return {key: item.expires_at for key, item in read_items(cluster[1], SHARDED).items()}

    cluster = new_cluster().start(3)
    space = Space(cluster[1])
    split(space.node, "m")
    space.write(*(put(key, ttl=9000) for key in "abcyz"))
    before = expiries()
    for keys in "az", "b":
        space.write(*(put(key, "new", keep_ttl=True) for key in keys))

    def batch_is_applied():
        batch = {"ops": [put(key, "new", keep_ttl=True) for key in "cy"]}
        results = space.node.ask("POST", "/v1/batch", batch).json()["results"]
        return all(result["status"] == 204 for result in results)

    eventually(batch_is_applied, "the batch")
    cluster.kill_all()
    for node in cluster:
        node.start()
    cluster.wait_ready()
    assert all(before.values()) and expiries() == before
    assert [space.get(key).text() for key in "abcyz"] == ["new"] * 5
    compare_replicas(cluster)


def test_Count_AmongManyDeletedKeys_IsExact_AfterARestart(new_cluster):
    node = start_alone(new_cluster(flags=STEADY))
    space = Space(node)
    split(node, "s/m")
    keys = [f"s/{letter}{number:05}" for letter in "az" for number in range(6 * ITEMS)]
    space.write(*map(put, keys), put("s/b"), put("s/zz"))
    flush = node.ask("POST", f"/v1/groups/{read_ranges(node)[0].id}/snapshot")
    assert flush.status < 300, flush
    space.write(*map(delete, keys[:len(keys) // 2]))
    assert node.ask("DELETE", "/v1/kv?start=s/z&end=s/zz").status == 204
    node.kill()
    node.start().wait_ready()
    space.assert_count(0, prefix="s/a")
    space.assert_count(1, prefix="s/z")
    space.assert_count(2, prefix="s/")


def test_Transfer_TakesThreeEntries_AndAShareOfAForget(new_cluster):
    node = start_alone(new_cluster(flags=STEADY))
    split(node, "m")
    groups = [f"/v1/groups/{each.id}" for each in read_ranges(node)]

    def entries():
        eventually(lambda: not has_transactions(node), "all transactions have ended")
        return sum(int(get_json(node, group)["commit"]) for group in groups)

    def transfer(_):
        number = next(NUMBERS)
        Space(node).write(add(f"a{number}", -1), add(f"z{number}"))

    def entries_per_transfer():
        before = entries()
        with ThreadPoolExecutor(4) as pool:
            list(pool.map(transfer, range(40)))
        return (entries() - before) / 40

    # On a busy machine, fewer forgets share an entry, and a late transfer needs a second attempt.
    eventually(lambda: 3 <= entries_per_transfer() <= 3.5, "about three entries per transfer")


def test_HomeWithoutAMajority_LocksNoKeyOfAHealthyRange(new_cluster):
    cluster = new_cluster()
    node = start_alone(cluster)
    split(node, "m")
    for node_id in 2, 3:
        cluster.add(node_id, join=node).start().wait_ready()
    cluster.wait_registry(3)
    wait_border(cluster, "m")
    move = f"/v1/ranges/{read_ranges(node)[0].id}/move?force=true"
    assert node.ask("POST", move, {"from": 1, "to": 2}).status in (200, 202)
    survivors = [node, cluster[3]]
    for each in survivors:
        eventually(lambda: [r.voters for r in read_ranges(each)] == [(2,), (1,)], "the move")
    cluster[2].kill()
    # Until a node has noticed the failure, its transactions may still take locks.
    wait_states(cluster, {2: "dead"})

    def transfer(coordinator):
        body, once = {"then": [put("a"), put("z")]}, {"Idempotency-Key": str(next(NUMBERS))}
        return coordinator.request("POST", "/v1/txn", body, once, timeout=60)

    with ThreadPoolExecutor(2) as pool:
        transfers = [pool.submit(transfer, each) for each in survivors]

        def have_ended():
            assert not has_transactions(node)
            return all(each.done() for each in transfers)

        eventually(have_ended, "the transactions fail", 90, 0.1)
    assert [each.result().status for each in transfers] == [503, 503]
    assert Space(node).succeeds([{"start": "m", "count": 0}], [put("z")])
