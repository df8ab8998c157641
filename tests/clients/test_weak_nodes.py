"""Clients remember why they have left a node, and spread again when nodes return or are added."""

import itertools
import time

import pytest
from driver import at_once
from fault_proxy import Fault, problem
from harness import eventually
from zones import (
    SURVEY_REQUESTS, far, gone, near, open_at, survey_requests, used_by, uses_until,
    wait_until_used,
)

UNAVAILABLE = problem(503, "unavailable")
# With fewer, one of three nodes would too often be the favourite of none.
CLIENTS = 27


@pytest.mark.smoke
def test_Retry_AvoidsTheOtherAddressesOfItsNode(drivers, cluster, new_proxy, prefix):
    def check(driver):
        aliases = [new_proxy(cluster.nodes[1]) for _ in range(4)]
        proxies = [new_proxy(cluster.nodes[2], choose=far), *aliases]
        db = open_at(driver, proxies)
        uses_until(db, proxies, lambda: len(survey_requests(proxies[0])) >= SURVEY_REQUESTS)
        eventually(lambda: 0 not in used_by(db, proxies), f"{db.language} uses the near node")
        for alias in aliases:
            alias.plan.script(then=UNAVAILABLE)
        db.put(db.own(prefix), b"")
        assert sum(len(alias.plan.key_requests()) for alias in aliases) == 1, driver.language

    at_once(check, drivers)


# envoyproxy/envoy#28303
def test_Node_ThatKeepsStalling_CostsOneStall(drivers, zones):
    """It is ready all the time. At its second request, only an early hedge is faster than it."""

    def check(driver):
        def stall(request):
            if not request.is_for("kv"):
                return None
            times.append(time.monotonic())
            return Fault.SILENCE if len(times) == 1 else time.sleep(8)

        times = []
        proxies = zones(near, far)
        db = open_at(driver, proxies)
        wait_until_used(db, proxies, 0)
        proxies[0].plan.choose = stall
        assert used_by(db, proxies) == [0, 1], driver.language
        seen = len(survey_requests(proxies[0]))
        uses_until(db, proxies, lambda: len(survey_requests(proxies[0])) > seen)
        trial = eventually(
            lambda: (uses := used_by(db, proxies)) != [1] and uses, f"{db.language} returns", 180)
        assert trial == [0, 1] and times[1] - times[0] > 30, (driver.language, trial, times)
        assert used_by(db, proxies) == [1], driver.language

    at_once(check, drivers)


# envoyproxy/envoy#21142
def test_Node_ThatKeepsFailing_IsTriedEverMoreRarely(drivers, zones):
    def check(driver):
        def refuse(request):
            if not request.is_for("kv"):
                return None
            refusals.append(time.monotonic())
            return UNAVAILABLE

        def count_call():
            """A call asks the node again if the probe of the other one is late."""
            times.extend(refusals[:1])
            refusals.clear()
            return len(times) >= 4

        refusals, times = [], []
        proxies = zones(near, far)
        db = open_at(driver, proxies)
        wait_until_used(db, proxies, 0)
        proxies[0].plan.choose = refuse
        uses_until(db, proxies, count_call)
        pauses = [later - earlier for earlier, later in itertools.pairwise(times)]
        assert pauses[0] > 2 and pauses[1] > 4 and pauses[2] > 8, (driver.language, pauses)

    at_once(check, drivers)


def test_AvoidedNode_IsUsed_IfNoOtherServes(drivers, zones):
    def check(driver):
        proxies = zones(near, far)
        db = driver.open([proxy.address for proxy in proxies], timeout=12)
        wait_until_used(db, proxies, 0)
        proxies[0].plan.script(Fault.SILENCE)
        assert used_by(db, proxies) == [0, 1], driver.language
        proxies[1].plan.choose = gone
        assert 0 in used_by(db, proxies) and used_by(db, proxies) == [0], driver.language

    at_once(check, drivers)


def test_Clients_SpreadAgain_AfterARollingRestart_AndThenStay(drivers, zones):
    def check(driver):
        def call_all():
            for path, db in zip(paths, clients):
                if (index := used_by(db, proxies)[-1]) not in path[-1:]:
                    path.append(index)
            return [path[-1] for path in paths]

        proxies = zones(near, near, near)
        clients = [open_at(driver, proxies) for _ in range(CLIENTS)]
        for proxy in proxies:
            proxy.plan.choose = gone
            for db in clients:
                db.get(b"absent")
            proxy.plan.choose = near
        paths = [[] for _ in clients]
        eventually(lambda: len(set(call_all())) == 3, f"{driver.language} uses all nodes", 180)
        surveyed = len(survey_requests(proxies[0])) + CLIENTS * SURVEY_REQUESTS
        eventually(
            lambda: call_all() and len(survey_requests(proxies[0])) >= surveyed, "a survey", 180)
        # On a busy machine, a node may look clearly nearer once.
        returns = [path for path in paths if len(set(path)) < len(path)]
        assert len(returns) <= 3, (driver.language, paths)

    at_once(check, drivers)


@pytest.mark.long
def test_Node_ThatIsAdded_GetsClients(drivers, cluster, new_proxy):
    def check(driver):
        def list_members(document):
            document["nodes"] = [
                {**node, "api_address": members[node["id"]].address}
                for node in document["nodes"] if node["id"] in members]

        first, added = new_proxy(cluster.nodes[1], hides_nodes=False), new_proxy(cluster.nodes[2])
        members = {1: first}
        first.plan.edit_response = lambda response: response.with_nodes(list_members)
        clients = [open_at(driver, [first]) for _ in range(CLIENTS)]
        for db in clients:
            uses_until(db, [first], lambda: True)
        members[2] = added
        eventually(
            lambda: {used_by(db, [first, added])[-1] for db in clients} == {0, 1},
            f"{driver.language} uses both nodes", 300)

    at_once(check, drivers)
