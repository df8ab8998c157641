"""Every verb that changes something, over HTTP and by multiraftctl, on three and five nodes under
load, one of which dies in the middle."""

import json
import subprocess
import urllib.parse

import http_client
import pytest
from harness import BIN, eventually
from load import Load
from test_lost_registry import voters_of

GROUP = 7
MEMBERS = f"/v1/groups/{GROUP}/members"


def voter(node):
    return {"id": node, "type": "voter"}


# What to type, and the same as a request. Group 7 begins on nodes 1, 2 and 3.
BEFORE_A_NODE_DIES = [
    ("member add 4 --learner", "POST", MEMBERS, {"id": 4, "type": "learner"}),
    ("member promote 4", "PATCH", f"{MEMBERS}/4", {"type": "voter"}),
    ("leader transfer 3", "POST", f"/v1/groups/{GROUP}/leader", {"id": 3}),
]
AFTER_NODE_3_DIED = [
    ("leader transfer 2", "POST", f"/v1/groups/{GROUP}/leader", {"id": 2}),
    ("member set 1,2,4", "PUT", MEMBERS, [voter(1), voter(2), voter(4)]),
    ("member demote 4", "PATCH", f"{MEMBERS}/4", {"type": "learner"}),
    ("member remove 4", "DELETE", f"{MEMBERS}/4", None),
    ("member add 5", "POST", MEMBERS, voter(5)),
    ("snapshot take", "POST", f"/v1/groups/{GROUP}/snapshot", None),
    ("node drain 1", "POST", "/v1/nodes/1/drain", None),
    ("node undrain 1", "DELETE", "/v1/nodes/1/drain", None),
    ("group create 8 1,2,4", "POST", "/v1/groups", {"id": 8, "members": [1, 2, 4]}),
    ("group delete 8 --yes", "DELETE", "/v1/groups/8", None),
    ("range split m", "POST", "/v1/ranges/split", {"keys": ["m"]}),
    ("node remove 3 --yes", "DELETE", "/v1/nodes/3", None),
]
# On three nodes, group 7 begins on nodes 1 and 2.
BEFORE_ONE_OF_THREE_DIES = [
    ("member add 3 --learner", "POST", MEMBERS, {"id": 3, "type": "learner"}),
    ("member promote 3", "PATCH", f"{MEMBERS}/3", {"type": "voter"}),
    ("member remove 3", "DELETE", f"{MEMBERS}/3", None),
    ("member add 3", "POST", MEMBERS, voter(3)),
    ("leader transfer 3", "POST", f"/v1/groups/{GROUP}/leader", {"id": 3}),
]
AFTER_ONE_OF_THREE_DIED = [
    ("leader transfer 2", "POST", f"/v1/groups/{GROUP}/leader", {"id": 2}),
    ("member demote 3", "PATCH", f"{MEMBERS}/3", {"type": "learner"}),
    ("member set 1,2", "PUT", MEMBERS, [voter(1), voter(2)]),
    ("snapshot take", "POST", f"/v1/groups/{GROUP}/snapshot", None),
    ("node drain 1", "POST", "/v1/nodes/1/drain", None),
    ("node undrain 1", "DELETE", "/v1/nodes/1/drain", None),
    ("group create 8 1,2", "POST", "/v1/groups", {"id": 8, "members": [1, 2]}),
    ("group delete 8 --yes", "DELETE", "/v1/groups/8", None),
    ("range split m", "POST", "/v1/ranges/split", {"keys": ["m"]}),
    ("node remove 3 --yes", "DELETE", "/v1/nodes/3", None),
]


def by_command_line(cluster, verb, *_):
    command = [BIN / "multiraftctl", "--endpoints", cluster[1].url + "," + cluster[2].url]
    command += ["-g", str(GROUP)] if verb.startswith(("member", "leader", "snapshot")) else []
    command += ["--timeout", "60", *verb.split()]
    done = subprocess.run(command, capture_output=True, text=True, stdin=subprocess.DEVNULL)
    return done.returncode == 0, done


def by_http(cluster, _, method, path, body):
    answer = cluster[1].request(method, path, body, timeout=70)
    while answer.status == 307:
        there = urllib.parse.urlsplit(answer.headers["Location"])
        answer = http_client.request(there.port, method, there.path, body, timeout=70)
    return answer.status // 100 == 2, answer


def do(cluster, send, steps):
    for step in steps:
        last = []

        def succeeds(step=step, last=last):
            # What was certainly not done, over an election say, may be asked for again.
            done, answer = send(cluster, *step)
            last[:] = [answer]
            return done

        try:
            eventually(succeeds, step[0])
        except AssertionError as error:
            raise AssertionError(f"{step}: {last}") from error


@pytest.mark.long("by_command_line")
@pytest.mark.parametrize("send", [by_http, by_command_line])
def test_EveryVerb_OnFiveNodesUnderLoad_WhileOneDies(new_cluster, tmp_path, send):
    cluster = new_cluster(flags=["-election_ms", "500"]).start(5)
    made = cluster[1].ask("POST", "/v1/groups", {"id": GROUP, "members": [1, 2, 3]})
    assert made.status in (200, 201), made

    with Load([cluster[1], cluster[2]], group=GROUP) as load:
        load.wait_progress()
        do(cluster, send, BEFORE_A_NODE_DIES)
        cluster.wait_voters(GROUP, [1, 2, 3, 4])
        cluster[3].kill()
        do(cluster, send, AFTER_NODE_3_DIED)
        cluster.wait_voters(GROUP, [1, 2, 5])
        load.wait_progress()
    load.check(cluster[2], tmp_path)
    cluster[5].wait_nodes([1, 2, 4, 5])

    def all_ended():
        listed = cluster[1].request("GET", "/v1/operations").json()["operations"]
        return all(operation["state"] != "running" for operation in listed)

    eventually(all_ended, "all operations have ended")
    assert json.loads(cluster[1].request("GET", "/v1/ranges").body)["ranges"]


@pytest.mark.long("by_http")
@pytest.mark.parametrize("send", [by_http, by_command_line])
def test_EveryVerb_OnThreeNodesUnderLoad_WhileOneDies(new_cluster, tmp_path, send):
    cluster = new_cluster(flags=["-election_ms", "500"]).start(3)
    eventually(lambda: voters_of(cluster[1]) == [1, 2, 3], "group 0 has three voters")

    def voters_of_ranges():
        ranges = cluster[1].request("GET", "/v1/ranges").json().get("ranges", [])
        return [sum(m["type"] == "voter" for m in r["members"]) for r in ranges]

    eventually(lambda: voters_of_ranges() == [3], "the first range can lose a node")
    do(cluster, send, [("group create 7 1,2", "POST", "/v1/groups", {"id": 7, "members": [1, 2]})])
    with Load([cluster[1], cluster[2]], group=GROUP) as load:
        load.wait_progress()
        do(cluster, send, BEFORE_ONE_OF_THREE_DIES)
        cluster.wait_voters(GROUP, [1, 2, 3])
        cluster[3].kill()
        do(cluster, send, AFTER_ONE_OF_THREE_DIED)
        cluster.wait_voters(GROUP, [1, 2])
        load.wait_progress()
    load.check(cluster[2], tmp_path)
    cluster[1].wait_nodes([1, 2])
