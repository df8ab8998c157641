"""Transactions whose home range is unreachable, or far away."""

import contextlib
import time
from typing import Any

import pytest
from harness import STEADY, eventually
from overload import testbed
from tcp_proxy import TcpProxy

pytestmark = pytest.mark.long
ONE_WAY_S = 0.15
OTHER_ZONE_S = 0.02  # The latency that a proxy adds to one link.


def puts(*keys: str) -> dict[str, Any]:
    return {"then": [{"put": {"key": key, "value": ""}} for key in keys]}


def test_LockOfAnUnreachableHome_RefusesItsWaiters_UntilTheHomeReturns(new_cluster: Any) -> None:
    bed = testbed.Testbed(lambda: new_cluster(flags=[*STEADY, *testbed.FLAGS]), testbed.SHORT)
    home = bed.ask("GET", "/v1/ranges")["ranges"][0]["id"]
    bed.ask("POST", "/v1/ranges/split", {"keys": ["m"]})
    key = testbed.LOCKED_KEY
    requests = [("GET", f"/v1/kv/{key}", None), ("GET", f"/v1/kv?start={key}&end=e", None),
                ("PUT", f"/v1/kv/{key}", b""), ("POST", "/v1/txn", puts(key)),
                ("POST", "/v1/txn", puts(key, "z"))]
    bed.set_locked(True)
    for node in bed.nodes:
        def is_named(node: Any = node) -> bool:
            return f"its home, range {home}," in node.request(*requests[0]).text()

        eventually(is_named, "the node has noticed that the home is unreachable")
        for request in requests:
            response = node.request(*request)
            assert (response.status, response.json()["code"]) == (503, "unavailable")
            assert f"its home, range {home}," in response.json()["detail"]
        assert node.request("POST", "/v1/txn", puts("c", "z")).status == 200
    assert bed.leader.ask("POST", "/v1/snapshots", {"start": "e"}).status == 201
    bed.set_locked(False)
    for node in bed.nodes:
        for request in requests[2:] + requests[:2]:
            assert node.ask(*request).status in (200, 204)


def test_LocalRead_AtANodeWithoutAReplica_AvoidsTheDistantLeader(new_cluster: Any) -> None:
    cluster = new_cluster(flags=[*STEADY, "-gossip=off", "-placement=off"])
    forwarded: list[bytes] = []

    def delay(sent: bytes) -> bool:
        forwarded.append(sent)
        time.sleep(OTHER_ZONE_S)
        return True

    far = cluster.add(1)
    with TcpProxy(far.raft_port, lambda: delay) as proxy:
        far.flags.append(f"-advertise_raft={proxy.address}")
        far.start().wait_ready()
        for node_id in 2, 3, 4:
            cluster.add(node_id, far).start().wait_ready()

        def avoids_it() -> bool:
            forwarded.clear()
            cluster[4].ask("PUT", "/v1/kv/a-write", b"")  # It teaches the node who leads.
            for _ in range(6):
                cluster[4].ask("GET", "/v1/kv/a-local-read?consistency=local")
            sent = b"".join(forwarded)
            return b"a-write" in sent and b"a-local-read" not in sent

        eventually(avoids_it, "local reads go to the near replicas")


def test_DistantHome_CostsNoSecondAttempt(new_cluster: Any) -> None:
    cluster = new_cluster(flags=[*STEADY, "-gossip=off", "-merge=false"])
    is_distant = False

    def delay(_: bytes) -> bool:
        time.sleep(ONE_WAY_S if is_distant else 0)
        return True

    with contextlib.ExitStack() as stack:
        for node_id, join in (1, None), (2, 1):
            node = cluster.add(node_id, join and cluster[join], [f"-labels=node={node_id}"])
            proxy = stack.enter_context(TcpProxy(node.raft_port, lambda: delay))
            node.flags.append(f"-advertise_raft={proxy.address}")
            node.start().wait_ready()
        near = cluster[1]
        near.ask("PUT", "/v1/placement/rules/default", {"voters": 1, "constraints": ["node=1"]})
        near.ask("PUT", "/v1/placement/rules/home",
                 {"end": "m", "priority": 1, "voters": 1, "constraints": ["node=2"]})

        def members() -> list[list[int]]:
            ranges = near.ask("GET", "/v1/ranges").json()["ranges"]
            return [[member["id"] for member in each["members"]] for each in ranges]

        eventually(lambda: members() == [[2], [1]], "the ranges follow their rules", 90)
        is_distant = True

        def near_revision() -> int:
            return int(near.ask("GET", "/v1/kv/z").headers["Multiraft-Index"])

        def has_one_attempt() -> bool:
            members()  # This asks the other node, so that no recent response vouches for the home.
            before = near_revision()
            once = {"Idempotency-Key": f"transfer-{before}"}
            assert near.ask("POST", "/v1/txn", puts("a", "z"), once).status == 200
            return near_revision() - before == 2  # The lock and its finish.

        eventually(lambda: all(has_one_attempt() for _ in range(3)), "the limit has grown", 60)
