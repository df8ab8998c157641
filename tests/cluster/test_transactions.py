"""Transactions across ranges: through every node, under faults, and in backups."""

import concurrent.futures
import json
import signal
import subprocess

import pytest
from bank import TOTAL, Bank, has_transactions, total_at
from harness import BIN, STEADY, eventually
from test_backup import ctl
from test_lost_majority import has_registry_leader
from test_ranges import nodes_of, ranges_of
from test_router import outside_of, split

MIB = 1 << 20


def puts(*keys, value="v"):
    return {"then": [{"put": {"key": key, "value": value}} for key in keys]}


def transact(node, body, headers=None):
    answer = node.request("POST", "/v1/txn", body, headers, timeout=60)
    assert answer.status == 200, answer
    return answer.json()


@pytest.fixture(scope="module")
def nodes(new_shared_cluster):
    """The first has no replica. The ranges have borders at h and p."""
    cluster = new_shared_cluster(flags=[*STEADY, "-placement=off"]).start(4)
    outside = outside_of(cluster)
    split(outside, "h", "p")
    return [outside, *(node for node in cluster if node is not outside)]


@pytest.mark.smoke
def test_BothBranches_AnswerAsInOneRange(nodes):
    for node in nodes:
        written = transact(node, puts("x", "a", "k", value=str(node.id)))["results"]
        for key, result in zip("xak", written):
            assert nodes[1].request("GET", f"/v1/kv/{key}").headers["ETag"][1:-1] == (
                result["put"]["etag"]
            )
        body = {
            "compare": [{"key": "k", "etag": written[2]["put"]["etag"]}],
            "then": [
                {"delete": {"key": "k"}},
                {"put": {"key": "a", "value": "new", "ttl": 900}},
                {"get": {"key": "a"}},
            ],
            "else": [{"get": {"key": "x"}}, {"get": {"key": "k"}}],
        }
        first, second = transact(node, body), transact(node, body)
        assert first["succeeded"] and not second["succeeded"]
        assert first["results"][0] == {"delete": {"deleted": True}}
        assert first["results"][2]["get"]["value"] == "new"
        assert [r["get"].get("value") for r in second["results"]] == [str(node.id), None]
        assert int(node.request("GET", "/v1/kv/a").headers["Multiraft-Expires-In"]) > 800


@pytest.mark.smoke
def test_CommandLine_RunsATransactionAcrossRanges(nodes, tmp_path):
    (tmp_path / "txn").write_text(json.dumps(puts("a", "z", value="typed")))
    assert json.loads(ctl(nodes[0], "txn", tmp_path / "txn"))["succeeded"]
    assert [nodes[1].request("GET", f"/v1/kv/{key}").body for key in "az"] == [b"typed"] * 2


@pytest.mark.smoke
def test_IdempotencyKey_IsKnownOnBothPaths(nodes):
    once = {"Idempotency-Key": "once"}
    body = puts("s/1", "s/3")
    first = transact(nodes[0], body, once)
    split(nodes[0], "s/2")
    assert transact(nodes[0], body, once) == first
    assert nodes[1].request("POST", "/v1/txn", puts("s/1", "b"), once).status == 422
    across = {"Idempotency-Key": "across"}
    second = transact(nodes[1], body, across)
    merge = f"/v1/ranges/{ranges_of(nodes[0])[-2]['id']}/merge"
    eventually(lambda: nodes[1].request("POST", merge).status == 200, "a merge")
    again = nodes[2].ask("POST", "/v1/txn", body, across)
    assert (again.json(), again.headers["Idempotency-Replayed"]) == (second, "true")


def test_AppliedTransaction_IsReplayed_AfterItsReadsHaveGrownTooLarge(nodes):
    body = puts("b/grown")
    body["then"] += [{"get": {"key": key}} for key in ("k/grown", "x/grown")]
    first = transact(nodes[0], body, {"Idempotency-Key": "grown"})
    for key in ("k/grown", "x/grown"):
        assert nodes[0].request("PUT", f"/v1/kv/{key}", b"g" * 5 * MIB).status == 204
    for node in nodes:
        assert transact(node, body, {"Idempotency-Key": "grown"}) == first
        assert node.request("POST", "/v1/txn", body, {"Idempotency-Key": "new"}).status == 413


def test_LargestTransaction_Works_AndLargerReadsAreRefused(nodes):
    small = [f"{'bjr'[number % 3]}/{number}" for number in range(1023)]
    body = puts(*small, value="s" * 4000)
    body["then"] += puts("b/large", value="l" * 8 * MIB)["then"]
    assert len(transact(nodes[0], body)["results"]) == 1024
    assert len(nodes[0].request("GET", "/v1/kv/b/large").body) == 8 * MIB
    assert nodes[0].request("PUT", "/v1/kv/r/large", b"l" * 5 * MIB).status == 204
    reads = {"then": [{"get": {"key": key}} for key in ("b/large", "r/large")]}
    assert nodes[0].request("POST", "/v1/txn", reads).status == 413
    eventually(lambda: not any(map(has_transactions, nodes)), "no lock is left")


@pytest.mark.smoke
def test_Watch_ShowsEachValueWithItsEtag(nodes):
    start = transact(nodes[0], puts("a", "w/key"))["results"][1]["put"]["etag"]
    etags = [transact(nodes[0], puts("a", "w/key"))["results"][1]["put"]["etag"] for _ in range(3)]
    for node in nodes[:2]:
        command = [BIN / "multiraftctl", "--endpoints", node.url, "-o", "json", "watch", "w/key"]
        with subprocess.Popen([*command, "--from-index", start], stdout=subprocess.PIPE) as watch:
            events = [json.loads(watch.stdout.readline()) for _ in range(4)]
            watch.kill()
        assert [event["etag"] for event in events] == [start, *etags]
        assert all(int(event["index"]) > int(event["etag"]) for event in events[1:])


def test_Cut_KeepsEachStateAcrossAMergeAndASplit_AndSendsItOnce(nodes):
    split(nodes[1], "u")
    transact(nodes[1], puts("w/key"))
    kept = nodes[0].ask("POST", "/v1/ranges/cut").json()["ranges"]
    merge = f"/v1/ranges/{kept[-2]['id']}/merge"
    eventually(lambda: nodes[1].request("POST", merge).status == 200, "a merge")
    assert nodes[1].ask("PUT", "/v1/kv/v", b"after the cut").status == 204
    path = "/v1/groups/{id}/backup?view={view}&keeper={keeper}".format(**kept[-1])
    keeper = next(node for node in nodes if node.id == kept[-1]["keeper"])
    assert next(node for node in nodes if node is not keeper).request("GET", path).status == 307
    split(nodes[1], "w")
    state = keeper.request("GET", path)
    assert state.status == 200 and b"w/key" in state.body and b"after the cut" not in state.body
    assert keeper.request("GET", path).status == 409
    assert keeper.request("GET", path.partition("&")[0]).status == 400


def test_ClientsOnTwoKeys_GetNoError(nodes):
    def client(number):
        node = nodes[number % len(nodes)]
        for _ in range(4):
            transact(node, puts(*(("c", "y") if number % 3 else ("y", "c")), value=str(number)))
            assert node.request("PUT", "/v1/kv/y0", b"v").status == 204
            both = transact(node, {"then": [{"get": {"key": "c"}}, {"get": {"key": "y"}}]})
            assert len({result["get"]["value"] for result in both["results"]}) == 1
            assert node.request("GET", "/v1/kv/y").status == 200

    with concurrent.futures.ThreadPoolExecutor(16) as pool:
        list(pool.map(client, range(16)))


def test_Bank_KeepsItsTotal_UnderFaultsAndInBackups(new_cluster, tmp_path):
    cluster = new_cluster(flags=["-placement=off"]).start(4)
    outside = outside_of(cluster)
    member = next(node for node in cluster if node is not outside)
    bank = Bank(list(cluster))
    try:
        bank.open()
        bank.wait_transfers(20)
        ctl(outside, "backup", "save", tmp_path / "b")
        for node in (outside, member):
            node.kill()
            bank.wait_transfers(10)
            node.start().wait_ready()
        merge = f"/v1/ranges/{ranges_of(member)[1]['id']}/merge"
        eventually(lambda: member.request("POST", merge).status == 200, "a merge")
        bank.wait_transfers(10)
        kinds = ("audit", "page", "put")
        eventually(lambda: bank.failure or all(map(bank.counts.get, kinds)), f"each of {kinds}")
        bank.close()
    finally:
        bank.stop()
    restored = new_cluster(flags=STEADY).start(1)[1]
    ctl(restored, "backup", "restore", tmp_path / "b", "--yes")
    assert not has_transactions(restored)
    assert total_at(restored) == TOTAL


def test_UnsafeRecovery_EndsTheTransactionsThatItFinds(new_cluster):
    cluster = new_cluster(flags=["-election_ms=500", "-heartbeat_ms=50"]).start(3)
    one, lost = cluster[1], [cluster[2], cluster[3]]
    eventually(lambda: nodes_of(ranges_of(one)[0]) == [1, 2, 3], "three replicas")
    split(one, "m")
    eventually(lambda: [len(r["members"]) for r in ranges_of(one)] == [3, 3], "two ranges")

    def stopped_with_locks():
        sent = [pool.submit(lost[0].request, "POST", "/v1/txn", puts("a", "z")) for _ in range(8)]
        concurrent.futures.wait(sent, return_when=concurrent.futures.FIRST_COMPLETED)
        for node in lost:
            node.signal(signal.SIGSTOP)
        has_locks = one.metric("multiraft_transaction_locks") > 0
        for node in lost:
            node.signal(signal.SIGKILL if has_locks else signal.SIGCONT)
        return has_locks

    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        eventually(stopped_with_locks, "the majority is lost while keys are locked")
    eventually(lambda: not has_registry_leader(one), "the registry has lost its leader")
    ctl(one, "unsafe", "recover", "--lost", "2,3", "--yes")
    assert one.ask("POST", "/v1/txn", puts("z", "a", value="after")).status == 200
    assert [one.ask("GET", f"/v1/kv/{key}").body for key in "az"] == [b"after"] * 2
    eventually(lambda: not has_transactions(one), "no lock or record is left")


def test_FrozenCoordinator_LosesItsLocks(nodes):
    outside, member = nodes[:2]

    def swept():
        return sum(node.metric("multiraft_transactions_swept_total") for node in nodes[1:])

    def locks_when_frozen():
        """Nothing if no lock was swept: steps that were already sent may have released them all."""
        before = swept()
        sent = [pool.submit(outside.request, "POST", "/v1/txn", body) for _ in range(4)]
        concurrent.futures.wait(sent, return_when=concurrent.futures.FIRST_COMPLETED)
        outside.signal(signal.SIGSTOP)
        try:
            shown = [member.request("GET", f"/v1/ranges/{id_}").json() for id_ in ids]
            assert member.ask("PUT", "/v1/kv/m", b"free").status == 204
            eventually(lambda: not any(map(has_transactions, nodes[1:])), "no lock is left")
        finally:
            outside.signal(signal.SIGCONT)
        concurrent.futures.wait(sent)
        locks = [lock for each in shown for lock in each.get("locks", {}).get("oldest", [])]
        return swept() > before and locks

    body = puts("d", "m", "z")
    ids = [range_["id"] for range_ in ranges_of(member)]
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        locks = eventually(locks_when_frozen, "the locks of a frozen coordinator are swept")
    assert {(lock["home"], lock["coordinator"]) for lock in locks} == {("d", outside.id)}
