"""Five real nodes, each in a network namespace of its own: what they know of each other, and where
they send clients. How long it took is printed (pytest -s), and must keep what is promised."""

import re
import secrets
import signal
import socket

import pytest

from clock import RunningClock
from harness import PORTS, eventually
from networks import Network

NODES = range(1, 6)

# Of a group's creation or its next leader, until every node sends clients to the right place.
NEWS_S = 2
# From when a node falls silent.
SUSPECTED_S = 4
DEAD_S = 13
# From the end of a partition, or of a node's pause.
HEALED_S = 10
# A node that is cut off from the registry waits for it for so long.
PATIENCE_S = 1


@pytest.fixture(scope="module")
def net():
    with Network(len(NODES)) as network:
        yield network


@pytest.fixture(scope="module")
def five_nodes(net, new_shared_cluster):
    """Nodes 1 to 5; groups: 1 on all of them."""
    cluster = new_shared_cluster(network=net).start(len(NODES))
    wait_states(cluster, {node_id: "live" for node_id in NODES})
    return cluster


@pytest.fixture
def five(five_nodes):
    """Once gossip has recovered from the previous test, which /v1/nodes does not wait for."""
    doubted = [f'multiraft_gossip_members{{state="{state}"}}' for state in ("suspect", "dead")]
    eventually(
        lambda: not any(n.metric(name) for n in five_nodes if n.is_alive() for name in doubted),
        "gossip considers all nodes live",
        60,
    )
    return five_nodes


@pytest.fixture
def clock():
    with RunningClock() as running:
        yield running


def states(node):
    answer = node.request("GET", "/v1/nodes")
    assert answer.status == 200, answer
    return {n["id"]: n["state"] for n in answer.json()["nodes"]}


def wait_states(cluster, wanted, seen_by=None):
    """Until each of these nodes (else: all that run) says so of each node in `wanted`."""
    watchers = [cluster[i] for i in seen_by] if seen_by else [n for n in cluster if n.is_alive()]

    def agreed():
        return all(wanted.items() <= states(node).items() for node in watchers)

    eventually(agreed, f"nodes {[n.id for n in watchers]} see {wanted}", 60)


def target_of(answer):
    """The node that an answer sends its client to."""
    assert answer.status == 307, answer
    return int(answer.headers["Location"].split("/")[2].split(":")[0].split(".")[3])


def create(cluster, group, ids, through=1):
    answer = cluster[through].ask("PUT", "/mgmt/groups", {"GroupID": group, "IDs": ids})
    assert answer.status == 200, answer


def knows(node, group):
    """It serves the group, or sends clients to who does."""
    answer = node.get(group, "key")
    return answer.status in (200, 307) or answer.json()["code"] == "no_such_key"


@pytest.mark.serial
def test_AnyNode_KnowsANewGroup_AndItsNextLeader(five, clock):
    create(five, 20, [1, 2, 3])
    since = clock.now()
    for node in five:
        eventually(lambda n=node: knows(n, 20), f"node {node.id} knows group 20")
    clock.expect_within("group known everywhere", since, NEWS_S)
    leader = eventually(lambda: five[1].leader_of(20), "group 20 has a leader")
    members = [five[i] for i in (1, 2, 3) if i != leader]
    five[leader].signal(signal.SIGSTOP)
    try:
        successor = eventually(
            lambda: next((n.id for n in members if n.leader_of(20) == n.id), None), "the next leader"
        )
        since = clock.now()
        for node_id in (4, 5):

            def is_sent_there(node=five[node_id]):
                answer = node.put(20, "key", "value")
                return answer.status == 307 and target_of(answer) == successor

            eventually(is_sent_there, f"node {node_id} sends writes to the next leader", 60)
        clock.expect_within("next leader known", since, NEWS_S)
        assert five[4].put(20, "key", "value").headers["Multiraft-Leader"] == str(successor)
    finally:
        five[leader].signal(signal.SIGCONT)
    wait_states(five, {leader: "live"})


@pytest.mark.serial
def test_KilledNode_IsSuspectedThenDead_AndLiveAfterItsRestart(five, clock):
    since = clock.now()
    five[4].kill()
    eventually(lambda: states(five[1])[4] == "suspect", "node 1 misses node 4", 60)
    clock.expect_within("suspected", since, SUSPECTED_S)
    wait_states(five, {4: "dead"})
    clock.expect_within("dead for all", since, DEAD_S)
    node = next(n for n in five[1].request("GET", "/v1/nodes").json()["nodes"] if n["id"] == 4)
    assert node["last_heard_ms"] > 0
    assert node["api_address"] == f"{five[4].address}:{five[4].api_port}"
    assert five[1].metric("multiraft_gossip_suspicions_total") > 0
    dead = 'multiraft_gossip_members{state="dead"}'
    eventually(lambda: five[1].metric(dead) == 1, "the metric counts the dead node")
    eventually(lambda: "node 4 is dead" in five[1].request("GET", "/v1/events").text(), "its event")
    five[4].start().wait_ready()
    since = clock.now()
    wait_states(five, {i: "live" for i in NODES})
    clock.expect_within("live again for all", since, HEALED_S)


@pytest.mark.long
@pytest.mark.serial
def test_StoppedNode_IsDead_UntilItGoesOn(five, clock):
    since = clock.now()
    five[3].signal(signal.SIGSTOP)
    try:
        eventually(lambda: states(five[1])[3] == "suspect", "node 1 misses node 3", 60)
        clock.expect_within("frozen node suspected", since, SUSPECTED_S)
        wait_states(five, {3: "dead"}, seen_by=(1, 2, 4, 5))
        clock.expect_within("frozen node dead for all", since, DEAD_S)
    finally:
        five[3].signal(signal.SIGCONT)
    since = clock.now()
    wait_states(five, {i: "live" for i in NODES})
    clock.expect_within("live again for all", since, HEALED_S)


@pytest.mark.long
@pytest.mark.serial
def test_Partition_BothSidesAnswer_AndAgreeOnceItIsOver(five, net, clock):
    create(five, 21, [1, 2])
    eventually(lambda: five[5].get(21, "key").status == 307, "node 5 knows group 21")
    since = clock.now()
    net.split((1, 2, 3))
    try:
        eventually(lambda: states(five[1])[5] == "suspect", "node 1 misses node 5", 60)
        wait_states(five, {4: "dead", 5: "dead"}, seen_by=(1, 2, 3))
        # Cut off from the registry, whose majority is on the other side.
        wait_states(five, {1: "dead", 2: "dead", 3: "dead", 4: "live", 5: "live"}, seen_by=(4, 5))
        clock.expect_within("both sides hold each other for dead", since, DEAD_S)
        group = five[5].request("GET", "/v1/groups/21")
        assert group.status == 200, group
        assert [m["id"] for m in group.json()["members"]] == [1, 2]
        assert group.json()["age_ms"] > 0
        assert "as of" in five[5].get(21, "key").json()["detail"]
    finally:
        net.heal()
    since = clock.now()
    wait_states(five, {i: "live" for i in NODES})
    clock.expect_within("views agree after the partition", since, HEALED_S)


@pytest.mark.serial
def test_NodeCutOffFromTheRegistry_HearsOfNewGroupsByGossip(five, net, clock):
    """Node 5 reaches node 4 alone, which passes on what happens among the others."""
    net.part((1, 2, 3), (5,))
    try:
        create(five, 22, [3, 4])
        since = clock.now()
        eventually(lambda: five[5].get(22, "key").status == 307, "node 5 has heard of group 22", 60)
        # The request during which the news arrives still waits for the registry.
        clock.expect_within("group known without the registry", since, NEWS_S + PATIENCE_S)
        assert target_of(five[5].get(22, "key")) in (3, 4)
    finally:
        net.heal()
    wait_states(five, {i: "live" for i in NODES})


def age_s(answer):
    """How long ago the node last heard from the registry, or 0 if the answer does not say."""
    age = re.search(r"as of (\d+) s ago", answer.json()["detail"])
    return int(age[1]) if age else 0


@pytest.mark.serial
def test_NodeThatReachesNobody_AnswersWhatItKnows_AndHowOldThatIs(five, net, clock):
    net.isolate(5)
    try:
        create(five, 24, [1, 2])
        for bound_s in (PATIENCE_S + 0.5, 0.5):
            since = clock.now()
            answer = five[5].get(24, "key")
            clock.expect_within("answer about a group that it cannot know", since, bound_s)
            assert answer.status == 503, answer
            assert "registry" in answer.json()["detail"]
            # Until then, each request waits for the rest of that time.
            eventually(lambda: age_s(five[5].get(24, "key")) >= PATIENCE_S, "it waits no longer")
        assert five[5].request("GET", "/v1/nodes").status == 200
    finally:
        net.heal()
    eventually(lambda: five[5].get(24, "key").status == 307, "node 5 knows group 24")
    wait_states(five, {i: "live" for i in NODES})


def refused(node, reason):
    return node.metric(f'multiraft_gossip_packets_refused_total{{reason="{reason}"}}')


def capture(interface, address):
    """What a packet of gossip to this address has in it."""
    every_protocol, headers_bytes = 3, 14 + 20 + 8  # Of Ethernet, IP and UDP.
    with socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(every_protocol)) as sniffer:
        sniffer.bind((interface, 0))
        sniffer.settimeout(30)
        while True:
            frame = sniffer.recv(2048)
            is_gossip = frame[headers_bytes : headers_bytes + 4] == b"MRGP"
            if is_gossip and frame[30:34] == socket.inet_aton(address):
                return frame[headers_bytes:]


def test_ForeignPackets_AreCountedAndIgnored(five, net):
    real = capture(net.outside(2), five[2].address)
    packets = {
        "garbage": b"garbage" * 20,
        "oversized": b"x" * 1401,
        "other_cluster": real[:6] + b"\x07" * 8 + real[14:],
        "wrong_key": real[:5] + b"\x01" + real[6:],  # As if it were sealed.
        "replayed": real,
    }
    before = {reason: refused(five[2], reason) for reason in packets}
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sender:
        sender.connect((five[2].address, five[2].raft_port))
        for packet in packets.values():
            sender.send(packet)
    for reason, count in before.items():
        eventually(
            lambda r=reason, c=count: refused(five[2], r) == c + 1, f"a packet refused as {reason}"
        )
    assert states(five[2]) == {i: "live" for i in NODES}


def test_RemovedNode_IsNeverNamedAgain(five):
    create(five, 23, [1, 2, 5])
    eventually(lambda: five[4].get(23, "key").status == 307, "node 4 knows group 23")
    groups = next(n for n in five[1].request("GET", "/v1/nodes").json()["nodes"] if n["id"] == 5)
    for group in groups["groups"]:
        five[1].remove_member(group, 5)

    def is_forgotten():
        for _ in range(20):
            assert target_of(five[4].get(23, "key")) in (1, 2)
        return all(5 not in states(five[i]) for i in (1, 2, 3, 4))

    assert five[5].wait_exit() == 0
    eventually(is_forgotten, "nobody lists node 5")
    assert is_forgotten()


def test_Key_IsReplaced_NodeByNode(new_cluster, tmp_path):
    """As docs/operate/deploy.md says: first known, then used, then alone."""
    old, new = secrets.token_hex(32), secrets.token_hex(32)
    keys = tmp_path / "keys"
    keys.write_text(old)
    cluster = new_cluster(flags=["-gossip_keys", str(keys)]).start(3)
    for lines in ([old, new], [new, old], [new]):
        keys.write_text("\n".join(lines))
        for node in cluster:
            assert node.stop() == 0
            node.start().wait_ready()
            wait_states(cluster, {i: "live" for i in (1, 2, 3)})
        for node in cluster:
            eventually(lambda n=node: n.metric("multiraft_gossip_acks_total") > 0, "an answer")
            assert refused(node, "wrong_key") == 0


@pytest.mark.smoke
def test_Facts_OfANodeWithItsOwnGossipPort_ReachTheOthers(new_cluster):
    cluster = new_cluster()
    first = cluster.add(1).start().wait_ready()
    flags = ["-labels", "zone=b,rack=7", "-gossip", f":{PORTS.take()}"]
    second = cluster.add(2, join=first, flags=flags).start().wait_ready()

    def facts():
        node = first.request("GET", "/v1/nodes/2").json()
        return node if node.get("labels") and int(node["disk"]["free_bytes"]) > 0 else None

    node = eventually(facts, "node 1 knows the facts of node 2")
    assert node["labels"] == {"zone": "b", "rack": "7"}
    assert int(node["disk"]["total_bytes"]) >= int(node["disk"]["free_bytes"])
    own = second.request("GET", "/v1/nodes/2").json()
    assert (node["version"], node["started"]) == (own["version"], own["started"])
    for name in ("acks", "packets_sent", "packets_received", "bytes_sent", "bytes_received"):
        eventually(lambda n=name: first.metric(f"multiraft_gossip_{n}_total") > 0, name)
