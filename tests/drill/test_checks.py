"""The checks of health reject planted violations, and accept what the product may do."""

import pytest
from checks import (
    CALL_LIMIT_S, RESTORE_POINT_LIMIT_S, STEADY_S, Call, Group, Outages, check_zone_loss, tolerates,
    weakest_zone)
from deployment import Finding

OK = {"status": "ok", "failure_tolerance": 1, "zone_failure_tolerance": 1}
OK_WITHOUT_ZONES = {"status": "ok", "failure_tolerance": 1}
DEGRADED = {"status": "degraded", "failure_tolerance": 1, "zone_failure_tolerance": 0}
SPREAD = Group("range", 10, {1: "a", 2: "b", 3: "c"})
IN_ZONE_B = Group("etcd", 7, {2: "b", 5: "b", 3: "c"})
REGISTRY_IN_ZONE_A = Group("registry", 0, {1: "a", 2: "b", 4: "a", 5: "b", 7: "a"})


class FakeCluster:
    """It is also the clock. A group with a majority accepts writes after an election."""

    def __init__(self, *groups, health=lambda now: OK):
        self.layout = lambda now: list(groups)
        self.health = health
        self.time = 0
        self.killed = self.killed_at = None
        self.election_s = 2
        self.unready = []

    def now(self):
        return self.time

    def pause(self):
        self.time += 0.5

    def health_reports(self):
        return [OK_WITHOUT_ZONES, self.health(self.time)]

    def groups(self):
        return self.layout(self.time)

    def kill_zone(self, zone):
        self.killed, self.killed_at = zone, self.time

    def try_write(self, group):
        survivors = [zone for zone in group.voters.values() if zone != self.killed]
        has_leader = self.time >= self.killed_at + self.election_s
        return "" if has_leader and len(survivors) > len(group.voters) / 2 else "status 503"

    def unready_nodes(self):
        return self.unready if self.time >= self.killed_at + self.election_s else []

    def check(self, default_zone="c"):
        return check_zone_loss(self, self, default_zone)


@pytest.mark.parametrize("health", [OK, OK_WITHOUT_ZONES])
def test_ZoneLoss_SpreadGroups_PassAfterTheZoneWasReallyKilled(health):
    cluster = FakeCluster(SPREAD, health=lambda now: health)
    assert cluster.check() == cluster.killed == "c"
    assert cluster.killed_at >= STEADY_S


@pytest.mark.parametrize("health", [OK, OK_WITHOUT_ZONES])
@pytest.mark.parametrize("default_zone", ["c", None])
def test_ZoneLoss_MajorityInOneZone_IsRejected(health, default_zone):
    cluster = FakeCluster(SPREAD, IN_ZONE_B, health=lambda now: health)
    with pytest.raises(Finding, match=r"(?s)zone b.* 1 groups.*etcd 7 \(2b 3c 5b\)"):
        cluster.check(default_zone)


def test_ZoneLoss_SpreadGroupThatElectsNoLeader_IsRejected():
    cluster = FakeCluster(SPREAD)
    cluster.election_s = 1000
    with pytest.raises(Finding, match="range 10"):
        cluster.check()


def test_ZoneLoss_SurvivorThatBecomesUnready_IsRejected():
    cluster = FakeCluster(SPREAD)
    cluster.unready = [2]
    with pytest.raises(Finding, match="node 2 is not ready"):
        cluster.check()


def test_ZoneLoss_OkWithoutZoneTolerance_IsRejected():
    with pytest.raises(Finding, match="zone_failure_tolerance is 0"):
        FakeCluster(SPREAD, health=lambda now: {**OK, "zone_failure_tolerance": 0}).check()


@pytest.mark.parametrize("bad", [DEGRADED, {}])
def test_ZoneLoss_StaleOkOfOneNode_IsNotTakenAsAPromise(bad):
    cluster = FakeCluster(health=lambda now: bad if STEADY_S <= now < 20 else OK)
    cluster.layout = lambda now: [IN_ZONE_B if now < 20 else SPREAD]
    assert cluster.check() == "c"
    assert cluster.killed_at >= 20 + STEADY_S


def test_ZoneLoss_HealthThatNeverRecovers_IsRejected():
    cluster = FakeCluster(SPREAD, health=lambda now: {**DEGRADED, "reasons": ["zone b"]})
    with pytest.raises(Finding, match="does not stay ok.*zone b"):
        cluster.check()
    assert cluster.killed is None


def test_WeakestZone_PrefersThatOfTheRegistry():
    assert weakest_zone([IN_ZONE_B, IN_ZONE_B, REGISTRY_IN_ZONE_A]) == "a"
    assert weakest_zone([Group("range", 11, {1: "a", 2: "b", 3: "c", 6: "c"})]) == "c"
    assert weakest_zone([SPREAD]) is None


@pytest.mark.parametrize("report, zones, expected", [
    (OK, "a", True), (OK, "aa", True), (OK, "ab", False),
    (OK_WITHOUT_ZONES, "aa", True), (OK_WITHOUT_ZONES, "ab", False),
    (DEGRADED, "a", True), (DEGRADED, "aa", False),
    ({**DEGRADED, "zone_failure_tolerance": 1}, "aa", True),
    ({**OK, "failure_tolerance": 2}, "ab", True),
])
def test_Tolerates_FollowsHealth(report, zones, expected):
    assert tolerates([report], zones) == expected


def test_Errors_DuringAToleratedFault_AreRejected():
    outages = Outages(lambda: 10)
    assert outages.begin_fault([OK], "aa")
    outages.check([Call("bank", "transfer", 1, 9), Call("bank", "audit", 2)])
    with pytest.raises(Finding, match="bank sees an error.*`transfer`.*Unavailable"):
        outages.check([Call("bank", "transfer", 9, 10, "Unavailable")])


def test_Errors_AreExcusedOnlyForCallsThatOverlapAnOutage():
    now = 10
    outages = Outages(lambda: now)
    assert not outages.begin_fault([OK], "ab")
    now = 20
    outages.end()
    now = 30
    outages.end()
    outages.check([Call("bank", "audit", 5, 11, "error"), Call("bank", "audit", 19, 25, "error")])
    for began, ended in ((5, 9), (21, 22)):
        with pytest.raises(Finding):
            outages.check([Call("bank", "audit", began, ended, "error")])


def test_Errors_OfTheSlowAudit_AreExcusedOnlyWithoutReservations():
    outages = Outages(lambda: 100)
    outages.reservations_since = 20
    outages.check([Call("shop", "audit", 19, 49, "conflict")])
    for call in (Call("shop", "audit", 21, 51, "conflict"), Call("shop", "audit", 19),
                 Call("shop", "order", 1, 9, "conflict"), Call("bank", "audit", 1, 9, "conflict")):
        with pytest.raises(Finding):
            outages.check([call])


def test_Errors_CallThatHangs_IsRejected():
    with pytest.raises(Finding, match="no result"):
        Outages(lambda: CALL_LIMIT_S + 2).check([Call("cache", "write and follow", 1)])


def test_SlowCall_IsRejectedOnlyUnderALowerLimit() -> None:
    outages = Outages(lambda: 100)
    slow = Call("bank", "transfer", 1, 6.2)
    outages.check([slow])
    outages.call_limit_s = 4.5
    outages.check([Call("bank", "transfer", 1, 5), Call("ledger", "copy", 90)])
    for call in slow, Call("bank", "audit", 95):
        with pytest.raises(Finding, match="no result within 4.5 s"):
            outages.check([call])


def test_OldRestorePoint_IsExcusedOnlyByAnOutage() -> None:
    clock = FakeCluster()
    outages = Outages(lambda: clock.time)
    assert outages.begin_fault([OK], ["a"])
    clock.time = RESTORE_POINT_LIMIT_S + 1
    assert outages.check_restore_point(2) == RESTORE_POINT_LIMIT_S - 1
    with pytest.raises(Finding, match="no restore point"):
        outages.check_restore_point(0)
    assert not outages.begin_fault([OK], ["a", "b"])
    clock.time += 100
    assert outages.check_restore_point(0) == 0
    outages.end()
    clock.time += RESTORE_POINT_LIMIT_S + 1
    with pytest.raises(Finding, match="no restore point"):
        outages.check_restore_point(0)
