"""The checks that compare health with what happens. invariants.py has those of the applications."""

import collections
import dataclasses
import math
from collections.abc import Callable, Iterable, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Protocol

from contents import Json
from deployment import Finding

# Health can be two seconds old, so only a status that lasts longer describes the present.
STEADY_S = 3
# These limits only decide when a drill that is stuck says so. Waiting cannot hide a lost majority.
HEALTHY_LIMIT_S = 180
WRITABLE_LIMIT_S = 30
CALL_LIMIT_S = 60
# These are slow without any fault, and get this much beyond a lower limit. The ledger waits for a
# new process and its checkpoint, and the shop's audit loses conflicts until it gets its turn.
SLOW_CALLS_S = {("ledger", "copy"): 10, ("shop", "audit"): 5}
# Twice the goal for distant nodes, because a fault also costs the follower its connection.
RESTORE_POINT_LIMIT_S = 40


@dataclasses.dataclass
class Group:
    kind: str  # "registry", "range", "explicit" or "etcd".
    id: int
    voters: dict[int, str]  # The zone of each voter.
    first_key: bytes = b""

    def __str__(self) -> str:
        voters = " ".join(f"{node}{zone}" for node, zone in sorted(self.voters.items()))
        return f"{self.kind} {self.id} ({voters})"

    def needs(self, zone: str) -> bool:
        return 2 * sum(other != zone for other in self.voters.values()) <= len(self.voters)


class Cluster(Protocol):
    def health_reports(self) -> list[Json]:
        """One for each running node, which is empty if the node does not respond."""

    def groups(self) -> list[Group]:
        """All groups that are in use, or none if the request fails."""

    def kill_zone(self, zone: str) -> None: ...

    def try_write(self, group: Group) -> str:
        """Returns the error, or nothing after a success. Several threads call this at once."""

    def unready_nodes(self) -> list[int]: ...


class Clock(Protocol):
    def now(self) -> float: ...

    def pause(self) -> None: ...


def is_ok(reports: list[Json]) -> bool:
    return all(report.get("status") == "ok" for report in reports)


def wait_steady(cluster: Cluster, clock: Clock) -> tuple[list[Json], list[Group]]:
    """Waits until all nodes have reported `ok` for STEADY_S, and returns their last reports.

    The groups are read before those reports, so health was `ok` before and after that moment.
    """
    end = clock.now() + HEALTHY_LIMIT_S
    ok_since = math.inf
    last_bad: list[Json] = []
    while True:
        groups = cluster.groups() if clock.now() - ok_since >= STEADY_S else []
        reports = cluster.health_reports()
        if not is_ok(reports):
            ok_since, last_bad = math.inf, reports
        elif groups:
            return reports, groups
        else:
            ok_since = min(ok_since, clock.now())
        if clock.now() > end:
            reasons = {text for bad in last_bad for text in bad.get("reasons", ["no response"])}
            raise Finding(f"health does not stay ok within {HEALTHY_LIMIT_S} s: {sorted(reasons)}")
        clock.pause()


def zone_tolerance(report: Json) -> int:
    """Releases without the field promise by the status alone that a zone may fail."""
    return int(report.get("zone_failure_tolerance", report.get("status") == "ok"))


def tolerates(reports: list[Json], zones: Sequence[str]) -> bool:
    """Says whether any node promises that nodes may fail. `zones` has an item for each of them."""
    return any(
        len(zones) <= report.get("failure_tolerance", 0)
        or len(set(zones)) <= zone_tolerance(report)
        for report in reports
    )


def weakest_zone(groups: list[Group]) -> str | None:
    """The zone that has a majority of the registry, or else of the most groups, if there is one."""
    needed: collections.Counter[str] = collections.Counter()
    for group in groups:
        for zone in set(group.voters.values()):
            if group.needs(zone):
                needed[zone] += len(groups) if group.kind == "registry" else 1
    return max(sorted(needed), key=needed.__getitem__) if needed else None


def check_zone_loss(cluster: Cluster, clock: Clock, default_zone: str | None) -> str | None:
    """Kills a zone once health is `ok`. All groups must accept writes, and all survivors be ready.

    The voters show which zone the cluster is least likely to survive. If they show none, this kills
    `default_zone`. It returns the zone that it has killed.
    """
    reports, groups = wait_steady(cluster, clock)
    if not all(zone_tolerance(report) >= 1 for report in reports):
        raise Finding("health is ok in three zones, but its zone_failure_tolerance is 0")
    zone = weakest_zone(groups) or default_zone
    if zone is None:
        return None
    cluster.kill_zone(zone)
    end = clock.now() + WRITABLE_LIMIT_S
    while True:
        with ThreadPoolExecutor(max(len(groups), 1)) as pool:
            errors = list(pool.map(cluster.try_write, groups))
        refusals = [f"{group}: {error}" for group, error in zip(groups, errors) if error]
        groups = [group for group, error in zip(groups, errors) if error]
        # Readiness is read after the writes, when the survivors have noticed the loss.
        unready = cluster.unready_nodes()
        if not groups and not unready:
            return zone
        if clock.now() > end:
            raise Finding(
                f"health was ok, but {WRITABLE_LIMIT_S} s after the loss of zone {zone}, "
                f"{len(unready)} survivors are not ready and {len(groups)} groups accept no writes"
                + "".join(f"\n  node {node} is not ready" for node in unready)
                + "".join(f"\n  {refusal}" for refusal in refusals))
        clock.pause()


@dataclasses.dataclass
class Call:
    """What an application waits for, with all the retries of its library."""

    application: str
    name: str
    began: float
    ended: float = math.inf
    error: str = ""


class Outages:
    """The periods in which applications may see errors, because health has promised nothing."""

    def __init__(self, now: Callable[[], float]) -> None:
        self.now = now
        self.periods: list[tuple[float, float]] = []
        self.reservations_since = -math.inf  # Infinite while the cluster is below version 6.
        self.call_limit_s: float = CALL_LIMIT_S  # It is lower while a node is weak.

    def begin_fault(self, reports: list[Json], zones: Sequence[str]) -> bool:
        """Returns whether health tolerates the fault. Otherwise an outage lasts until end()."""
        if tolerates(reports, zones):
            return True
        self.periods.append((self.now(), math.inf))
        return False

    def end(self) -> None:
        self.periods = [(began, min(ended, self.now())) for began, ended in self.periods]

    def may_starve(self, call: Call) -> bool:
        """Without reservations, the shop's slow audit can lose against orders until its timeout."""
        is_audit = (call.application, call.name) == ("shop", "audit")
        return is_audit and call.began < self.reservations_since

    def check(self, calls: Iterable[Call]) -> None:
        """Rejects a call that has failed, or that hangs, outside of all outages."""
        for call in calls:
            waited_s = min(call.ended, self.now()) - call.began
            extra_s = SLOW_CALLS_S.get((call.application, call.name), 0)
            limit_s = min(self.call_limit_s + extra_s, CALL_LIMIT_S)
            if waited_s <= limit_s and (not call.error or self.may_starve(call)):
                continue
            if not any(call.began <= last and first <= call.ended for first, last in self.periods):
                raise Finding(
                    f"{call.application} sees an error although health tolerates the fault: "
                    f"`{call.name}` after {waited_s:.1f} s: "
                    f"{call.error or f'no result within {limit_s} s'}")

    def check_restore_point(self, newest: float) -> float:
        """Rejects a restore point that is too old. Returns its age since the last outage."""
        age_s = self.now() - max([newest, *(ended for _, ended in self.periods)])
        if age_s > RESTORE_POINT_LIMIT_S:
            raise Finding(f"the backup has had no restore point for {age_s:.0f} s, although health "
                          "tolerates all faults of that time; see follower.log")
        return max(age_s, 0)
