"""Two nodes lose their link, but both reach the third, so every group keeps its leader."""

import concurrent.futures

from contents import read_ranges
from harness import eventually
from history import split

LOCKS = "multiraft_transaction_locks"


def test_Locks_WhoseLeaderCannotReachTheirHome_AreReleased(separate_cluster):
    cluster, network = separate_cluster(3, ["-election_ms=2000"])
    one, two, three = cluster
    assert one.ask("PUT", "/v1/placement", {"paused": True}).status == 200
    split(one, "m")
    eventually(lambda: len(read_ranges(two)) == 2, "the coordinator knows the ranges")
    for shard, key, leader in zip(read_ranges(two), "az", (one, two)):
        transfer = ("POST", f"/v1/groups/{shard.id}/leader", {"id": leader.id})
        eventually(lambda: any(n.ask(*transfer).status == 200 for n in cluster), "the transfer")
        assert two.ask("PUT", f"/v1/kv/{key}", b"old").status == 204

    # Node 2 locks "z", and then can neither commit nor abort at the home, which node 1 leads.
    network.part([1], [2])
    body = {"then": [{"put": {"key": key, "value": "new"}} for key in "az"]}
    with concurrent.futures.ThreadPoolExecutor() as pool:
        sent = pool.submit(two.request, "POST", "/v1/txn", body, {"Idempotency-Key": "k"}, 120)
        eventually(lambda: three.metric(LOCKS) == 1, "the key is locked")
        eventually(lambda: three.metric(LOCKS) == 0, "the lock is released", 45, interval_s=0.1)
        network.heal()
        sent.result()
    assert three.ask("POST", "/v1/txn", body, {"Idempotency-Key": "k"}).status == 200
    assert [three.ask("GET", f"/v1/kv/{key}").body for key in "az"] == [b"new", b"new"]
