"""The cluster, the proxy and the applications together, with the means that steps use on them."""

import contextlib
import dataclasses
import json
import math
import pathlib
import random
import subprocess
import time
from collections.abc import Callable, Iterator

import checks
import invariants
from applications import APPLICATIONS, Process
from client_files import ClientFiles
from clock import SLOWDOWN
from deployment import PATIENCE_S, Finding, fetch
from follower import Follower
from harness import Node
from proxy import Proxy
from zoned_cluster import ZONES, ZonedCluster, server_flags

POLL_S = 0.25
# A fault may take this long to reach the applications. Calls after that show that they cope.
ONSET_S = 3
WAIT_GOAL_S = 5
# Snapshots and feeds need this cluster version, so a run that upgrades begins without them.
FEEDS_VERSION = 5
RESERVATIONS_VERSION = 6


@dataclasses.dataclass
class Settings:
    seed: int
    binaries: pathlib.Path
    first_binaries: pathlib.Path  # These differ from `binaries` if the drill upgrades.
    data_mb: int
    flags: list[str]


class Timer:
    """A checks.Clock that calls a function in each pause."""

    def __init__(self, in_pause: Callable[[], None]) -> None:
        self.in_pause = in_pause

    def now(self) -> float:
        return time.monotonic()

    def pause(self) -> None:
        self.in_pause()
        time.sleep(POLL_S)


class Rig:
    """Only the main thread may use it."""

    def __init__(self, settings: Settings) -> None:
        self.settings = settings
        self.began = time.monotonic()
        self.chance = random.Random(settings.seed)
        flags = [*server_flags(settings.data_mb), *settings.flags]
        self.cluster = ZonedCluster(settings.first_binaries, flags, self.chance, self.say)
        self.timer = Timer(self.check)
        self.outages = checks.Outages(time.monotonic)
        self.applications: list[Process] = []
        self.delay_line: subprocess.Popen[bytes] | None = None
        self.follower: Follower | None = None
        self.zone_losses = self.chance.randrange(len(ZONES))
        self.waits: dict[str, float] = {}  # The longest one of each application in this phase.
        self.restore_point_age_s = 0.0  # The highest one in this phase.
        self.longest_waits: dict[str, dict[str, float]] = {}  # Of each phase.

    def say(self, text: str) -> None:
        text = text.replace(f"{self.cluster.directory}/", "")
        print(f"{time.monotonic() - self.began:7.1f} s  {text}", flush=True)

    def start(self) -> None:
        """Adds the latency last, because that makes the set-up faster."""
        self.cluster.found()
        self.proxy = Proxy(self.cluster)
        self.clients = ClientFiles(self.cluster, self.proxy)
        boundaries = sorted(key for each in APPLICATIONS for key in each.boundaries)
        split = self.cluster.running[0].ask("POST", "/v1/ranges/split", {"keys": boundaries})
        if split.status != 200:
            raise Finding(f"the ranges cannot be split: {split}")
        shared = {
            "DRILL_SEED": str(self.settings.seed), "DRILL_DATA_MB": str(self.settings.data_mb),
            "DRILL_DIRECTORY": str(self.cluster.directory)}
        for application in APPLICATIONS:
            settings = shared | self.clients.admit(application)
            self.applications.append(Process(application, settings, self.cluster.directory))
        if self.cluster_version() < RESERVATIONS_VERSION:
            self.outages.reservations_since = math.inf
        self.create_feeds()
        self.wait_until(lambda: all(each.reports.is_ready for each in self.applications),
                        "the applications do not load their data",
                        PATIENCE_S + self.settings.data_mb)
        self.delay_line = self.cluster.network.add_latency(self.cluster.directory / "delay.log")
        self.say("the applications are running")

    def cluster_version(self) -> int:
        for node in self.cluster.running:
            if status := fetch(node, "/v1/cluster"):
                return int(status["cluster_version"])
        raise Finding("no node reports the cluster version")

    def has_feeds(self) -> bool:
        return self.cluster_version() >= FEEDS_VERSION

    def create_feeds(self) -> None:
        """Also starts the follower. Does nothing twice, or if the cluster cannot have feeds yet."""
        if not self.has_feeds():
            return
        for each in APPLICATIONS:
            if each.feed_prefix:
                self.cluster.run("feed", "create", each.name, each.feed_prefix, "--user", each.name)
        if not self.follower:
            self.follower = Follower(self.cluster, self.clients.admit_user("backup", "backup"))

    def check_export(self) -> None:
        if self.has_feeds():
            lines = self.cluster.run("export", "bank/").splitlines()
            rows = [json.loads(line) for line in lines if line.startswith("{")]
            invariants.check_export({row["key"]: row["value"] for row in rows})

    def check(self) -> None:
        """Raises a Finding for a violated invariant, a failed call or a process that has ended."""
        self.cluster.require_running()
        self.proxy.require_running()
        if self.follower:
            self.follower.require_running()
            age_s = self.outages.check_restore_point(self.follower.newest_restore_point())
            self.restore_point_age_s = max(self.restore_point_age_s, age_s)
        if self.delay_line and self.delay_line.poll() is not None:
            raise Finding("the delay line has exited; see delay.log")
        for application in self.applications:
            application.has_exited()
            calls = application.reports.take_calls()
            now = time.monotonic()
            waits = [min(call.ended, now) - call.began for call in calls]
            self.waits[application.name] = max([self.waits.get(application.name, 0), *waits])
            self.outages.check(calls)

    def wait_until(
        self, condition: Callable[[], object], failure: str, limit_s: float = PATIENCE_S
    ) -> None:
        end = time.monotonic() + limit_s
        while not condition():
            if time.monotonic() > end:
                raise Finding(f"{failure} (waited for {limit_s} s)")
            self.timer.pause()

    def pass_time(self, seconds: float) -> None:
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            self.timer.pause()

    def wait_for_applications(self, after_s: float = 0) -> None:
        """Waits until each one has finished its calls, and a call that began `after_s` from now."""
        moment = time.monotonic() + after_s
        for each in self.applications:
            self.wait_until(lambda: each.reports.has_worked_since(moment),
                            f"{each.name} makes no progress")

    @contextlib.contextmanager
    def phase(self, name: str) -> Iterator[None]:
        """Reports the longest wait of each application."""
        self.say(f"--- {name}")
        self.check()
        self.waits = {}
        self.restore_point_age_s = 0
        yield
        self.wait_for_applications()
        self.check()
        longest = self.longest_waits.setdefault(name, {})
        for application, wait_s in self.waits.items():
            longest[application] = max(longest.get(application, 0), wait_s)
        self.say("longest waits: " + ", ".join(f"{n} {s:.1f} s" for n, s in self.waits.items()))
        if self.follower:
            self.say(f"the newest restore point was at most {self.restore_point_age_s:.0f} s old")

    @contextlib.contextmanager
    def fault(self, nodes: list[Node], at_least_s: float = 0) -> Iterator[None]:
        """The body makes these nodes fail. Afterwards, this keeps the fault and then undoes it.

        A fault that health tolerates lasts until all applications work again, so that its end
        cannot cut their waits short.
        """
        reports, _ = checks.wait_steady(self.cluster, self.timer)
        is_tolerated = self.outages.begin_fault(reports, [*map(self.cluster.zone_of, nodes)])
        yield
        began = time.monotonic()
        if is_tolerated:
            self.wait_for_applications(ONSET_S)
        else:
            self.say("health does not tolerate this fault, so the applications may see errors")
        self.pass_time(began + at_least_s - time.monotonic())
        self.say("end of the fault")
        self.cluster.undo_faults()
        if not is_tolerated:
            checks.wait_steady(self.cluster, self.timer)
            self.outages.end()

    @contextlib.contextmanager
    def bounded_calls(self, limit_s: float) -> Iterator[None]:
        """No call that overlaps the body may take longer than this."""
        self.wait_for_applications()
        self.check()
        self.outages.call_limit_s = limit_s * SLOWDOWN
        yield
        self.wait_for_applications()
        self.check()
        self.outages.call_limit_s = checks.CALL_LIMIT_S

    def check_zone_loss(self, only_if_doubtful: bool = False) -> None:
        """The zones take turns, unless the voters show that the cluster depends on one."""
        self.zone_losses += 1
        in_turn = None if only_if_doubtful else ZONES[self.zone_losses % len(ZONES)]
        # The errors of applications are checked afterwards, because they say less about the cause.
        timer = Timer(self.cluster.require_running)
        if zone := checks.check_zone_loss(self.cluster, timer, in_turn):
            self.say(f"without zone {zone}, all groups accept writes and all survivors are ready")
            self.wait_for_applications()
            self.cluster.undo_faults()

    def finish(self) -> None:
        """Lets the applications check their final state, and then restores the backup."""
        busy_at = self.follower.await_point() if self.follower else 0
        for application in self.applications:
            application.finish()
        self.wait_until(lambda: all(each.has_exited() for each in self.applications),
                        "the applications do not finish", PATIENCE_S + self.settings.data_mb)
        self.check()
        if self.follower:
            self.follower.check_restores(busy_at)

    def table_of_waits(self) -> str:
        names = [application.name for application in self.applications]
        lines = [f"{'longest wait in seconds':24}" + "".join(f"{name:>9}" for name in names)]
        for phase, waits in self.longest_waits.items():
            cells = (f"{waits[name]:8.1f}{' *'[waits[name] > WAIT_GOAL_S]}" for name in names)
            lines.append(f"{phase:25}{''.join(cells)}".rstrip())
        lines.append(f"* marks a wait of more than {WAIT_GOAL_S} seconds.")
        return "\n".join(lines)

    def close(self, failed: bool) -> None:
        for process in (*(each.process for each in self.applications), self.delay_line):
            if process:
                process.kill()
                process.wait()
        if self.follower:
            self.follower.stop()
        self.cluster.close(failed)
