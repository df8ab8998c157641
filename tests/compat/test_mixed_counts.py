"""Counts and `keep_ttl` wait for the cluster version, so that no old replica has to apply them."""

from contents import compare_replicas, get_json, read_ranges
from harness import BIN, STEADY, eventually
from old_release import OLD, needs_old_release

COUNT_VERSION = 5
PATHS = ("/v1/txn", "/v1/groups/1/txn")

pytestmark = needs_old_release


def puts(keys, **more):
    return [{"put": {"key": key, "value": "new", **more}} for key in keys]


BODIES = [
    *({"compare": [{"start": "b", "end": end, "count": 0}], "then": then}
      for end in "cy" for then in ([], puts("a"), puts("az"))),
    *({branch: puts(keys, keep_ttl=True)} for branch in ("then", "else") for keys in ("a", "az")),
]


def make_leader(cluster, node, group):
    def leads():
        leader = get_json(node, f"/v1/groups/{group}")["leader"]
        if leader and leader != node.id:
            cluster[leader].request("POST", f"/v1/groups/{group}/leader", {"id": node.id})
        return leader == node.id

    eventually(leads, f"node {node.id} leads group {group}")


def check_refused(old, new):
    for path in PATHS:
        for body in BODIES:
            assert old.request("POST", path, body).status == 400, body
            for headers in {}, {"Idempotency-Key": "refused"}:
                response = new.ask("POST", path, body, headers, again=())
                # A new replica may serve a read, which does not enter the log.
                if response.status == 200 and body.get("then") == [] and not headers:
                    assert response.json()["succeeded"]
                    continue
                found = response.status, response.json().get("code")
                assert found == (503, "upgrade_needed"), (new.id, path, body, response.body)
    batch = new.ask("POST", "/v1/batch", {"ops": puts("az", keep_ttl=True)}, again=()).json()
    for result in batch.get("results", [batch]):
        assert (result["status"], result.get("code")) == (503, "upgrade_needed")
    for space in "/v1", "/v1/groups/1":
        assert get_json(old, f"{space}/kv?count_only=true") == {"count": 0}


def test_CountAndKeepTtl_AreRefusedUntilAllNodesAreUpgraded(cluster):
    cluster.flags += STEADY
    old = cluster.add(1)
    old.bin = OLD
    new = cluster.add(2, join=old)
    cluster.add(3, join=old)
    cluster.start_added()
    assert old.ask("POST", "/v1/ranges/split", {"keys": ["m"]}).status == 200
    eventually(lambda: [r.voters for r in read_ranges(new)] == [(1, 2, 3)] * 2, "two ranges")
    assert old.ask("PUT", "/v1/placement", {"paused": True}).status == 200
    forwarder = cluster.add(4, join=old).start().wait_ready()
    cluster.wait_voters(1, [1, 2, 3, 4])

    if get_json(old, "/v1/cluster")["cluster_version"] < COUNT_VERSION:
        groups = [1, *(each.id for each in read_ranges(new))]
        for leader in old, new:
            for group in groups:
                make_leader(cluster, leader, group)
            check_refused(old, new)
            check_refused(old, forwarder)
    # The old replica would not understand a short commit either.
    assert new.ask("POST", "/v1/txn", {"then": puts("az")}).status == 200
    assert [old.ask("GET", f"/v1/kv/{key}").text() for key in "az"] == ["new"] * 2
    compare_replicas(cluster)

    assert old.stop() == 0
    old.bin = BIN
    old.start().wait_ready()
    for path in PATHS:
        for body in BODIES:
            assert old.ask("POST", path, body).json()["succeeded"], body
    compare_replicas(cluster)
